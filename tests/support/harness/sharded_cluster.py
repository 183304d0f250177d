"""A sharded cluster in memory, whose elections and outages are known exactly."""

from dataclasses import dataclass
from random import Random

import trio

import gong


class NoLeader(Exception):
    pass


@dataclass(frozen=True, kw_only=True)
class Truth:
    replicas: tuple[tuple[int, ...], ...]
    """The nodes of each shard, beginning with its first leader."""
    names_shards: bool
    """Whether `leads` returns shards or a boolean."""
    has_shard_of: bool = False
    without_failover: frozenset[int] = frozenset()
    election_s: float = 2.0
    hiccup: str = ""
    """How `leads` fails on the other leaders early in an election: it "raises" or "denies"."""

    @classmethod
    def draw(cls, seed):
        random = Random(seed)
        shards, names_shards = random.randint(2, 4), seed % 2 == 0
        if names_shards and random.random() < 0.5:  # a node may lead several shards
            replicas = [random.sample([1, 2, 3], 3) for _ in range(shards)]
        else:
            nodes = random.sample(range(1, 2 * shards + 1), 2 * shards)
            replicas = [nodes[shard::shards] for shard in range(shards)]
        broken = ([], [random.randrange(shards)], range(shards))[seed // 2 % 3]
        return cls(
            replicas=tuple(map(tuple, replicas)),
            names_shards=names_shards,
            has_shard_of=random.random() < 0.7,
            without_failover=frozenset(broken),
            election_s=random.choice([1.5, 2.5]),
            hiccup=random.choice(["", "raises", "denies"]),
        )

    @property
    def nodes(self):
        return max(map(max, self.replicas))

    def system(self):
        return (WithShardOf if self.has_shard_of else Sharded)(self)


class Client:
    def __init__(self, system):
        self.system, self.served_by = system, None

    async def get(self, key):
        await self._respond(key)
        return self.system.values.get(key)

    async def put(self, key, value):
        await self._respond(key)
        self.system.values[key] = value

    async def close(self):
        """A client without this would be closed in a thread."""

    async def _respond(self, key):
        await trio.sleep(0.01)
        leader = self.system.leader_of(self.system.place(key))
        self.served_by = leader and f"n{leader}"
        if leader is None:
            raise NoLeader


class Sharded(gong.System):
    async_library, definite, unique_keys, value_bytes_max = "trio", (NoLeader,), False, 0

    def __init__(self, truth):
        self.truth, self.values, self.down = truth, {}, {}
        self.terms = [[nodes[0]] for nodes in truth.replicas]
        """The leaders of each shard, in order."""
        self.lost = []
        """The shards that lost their leaders in each kill."""
        self.most_leaders_down = 0

    def place(self, key):
        return int(key[1:]) % len(self.terms)

    def leader_of(self, shard):
        leader = self.terms[shard][-1]
        if leader not in self.down:
            return leader
        others = [node for node in self.truth.replicas[shard] if node not in self.down]
        is_over = trio.current_time() >= self.down[leader] + self.truth.election_s
        if not (others and is_over) or shard in self.truth.without_failover:
            return None
        self.terms[shard].append(others[0])
        return others[0]

    def _led_by(self, node):
        return [shard for shard in range(len(self.terms)) if self.leader_of(shard) == node]

    async def client(self, node):
        return Client(self)

    async def kill(self, node):
        self.lost.append(self._led_by(node.number))
        self.down[node.number] = trio.current_time()
        down = {leaders[-1] for leaders in self.terms} & {*self.down}
        self.most_leaders_down = max(self.most_leaders_down, len(down))

    async def start(self, node):
        del self.down[node.number]

    async def is_healthy(self, node):
        return node.number not in self.down

    async def leads(self, node):
        shards = self._led_by(node.number)
        if any(0.3 < trio.current_time() - at < 0.8 for at in self.down.values()):
            if self.truth.hiccup == "raises":
                raise ConnectionResetError
            if self.truth.hiccup == "denies":
                shards = []
        return shards if self.truth.names_shards else bool(shards)


class WithShardOf(Sharded):
    def shard_of(self, key):
        return self.place(key)
