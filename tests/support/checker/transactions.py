"""Histories of transactions: written by hand, small and random, or from a simulated database."""

import random
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from gong.checker import find_model
from gong.history import Event, Operation, pair
from gong.history.event import KINDS

LISTS = find_model("txn-list-append")
REGISTERS = find_model("txn-rw-register")

Step = tuple[str, int, list[list[Any]]]
"""An event: its type, its process and its micro-operations."""


def operations_of(steps: list[Step] | Iterator[Step]) -> list[Operation]:
    events: Iterator[Event] = (
        KINDS[kind](process=process, f="txn", value=value) for kind, process, value in steps
    )
    return pair(enumerate(events, start=1)).operations


def requested(micros: list[list[Any]]) -> list[list[Any]]:
    return [[f, key, None if f in ("r", "rp") else value] for f, key, value in micros]


def written(*transactions: str, concurrent: bool = True) -> list[Operation]:
    """Build a history from strings such as `"a x 1, r y [1 2]"` and `"info 0: w x 1, r y nil"`.

    By default each transaction is ok and has its own process. They all overlap, or else none do.
    """
    calls: list[Step] = []
    returns: list[Step] = []
    for number, text in enumerate(transactions):
        head, _, body = text.rpartition(":")
        kind, process = head.split() or ("ok", 100 + number)
        micros = []
        for micro in body.split(","):
            f, key, value = micro.split(maxsplit=2)
            numbers = [int(word) for word in value.strip("[]").split() if word != "nil"]
            result = numbers if value.startswith("[") else numbers[0] if numbers else None
            micros.append(["append" if f == "a" else f, key, result])
        calls.append(("invoke", int(process), requested(micros)))
        (returns if concurrent else calls).append((kind, int(process), micros))
    return operations_of(calls + returns)


def small_history(seed: int, *, has_lists: bool, size_max: int = 5) -> list[Operation]:
    """Return a few transactions of a database that is faulty in a way that the seed chooses."""
    rng = random.Random(seed)
    if seed % 4 == 3:
        return forked_history(
            seed,
            rng.choice((4, 4, size_max, size_max, size_max, size_max + 1)),
            has_lists=has_lists,
        )
    keys, size = "xyz"[: rng.choice((1, 2, 2, 3, 3))], rng.randint(2, size_max)
    values = iter(range(1, 100))
    txns: list[list[list[Any]]] = [
        [
            ["r", key, None]
            if rng.random() < 0.5
            else ["append" if has_lists else "w", key, next(values)]
            for key in rng.choices(keys, k=rng.randint(1, 4))
        ]
        for _ in range(size)
    ]
    kinds = rng.choices(("ok", "fail", "info"), (10, 1, 2), k=size)
    took_effect = [k == "ok" or rng.random() < (0.7 if k == "info" else 0.2) for k in kinds]
    stale, skewed, damaged = (rng.choice((0, *odds)) for odds in ((0.4, 0.9), (0, 0.4), (0, 0.15)))
    for at, txn in enumerate(txns):
        snapshot = rng.randint(0, at) if rng.random() < stale else at
        for position, (f, key, _) in enumerate(txn):
            if f != "r":
                continue
            start = (
                rng.randint(0, at + (rng.random() < 0.2) * 2) if rng.random() < skewed else snapshot
            )
            visible = [m for n, other in enumerate(txns[:start]) if took_effect[n] for m in other]
            found = [m[2] for m in visible + txn[:position] if m[0] != "r" and m[1] == key]
            if rng.random() < damaged:
                _damage(found, rng)
            txn[position][2] = found if has_lists else found[-1] if found else None
    return operations_of(interleaved(txns, kinds, rng))


def forked_history(seed: int, size: int, *, has_lists: bool, keys: int = 4) -> list[Operation]:
    """Return transactions that each see only some of the earlier ones, but all that those saw.

    No read is wrong on its own, so the verdict depends on long cycles and on the order of writes.
    """
    rng = random.Random(seed)
    txns: list[list[list[Any]]] = []
    views: list[set[int]] = []
    odds, is_causal = rng.choice((0.2, 0.5, 0.8)), rng.random() < 0.7
    for at in range(size):
        reads, writes = rng.choice(((2, 0), (2, 0), (0, 1), (0, 1), (1, 1), (1, 1), (1, 2), (2, 1)))
        chosen = rng.sample(range(keys), reads + writes)
        seen = {other for other in range(at) if rng.random() < odds or other < at - 6}
        views.append(seen.union(*(views[other] for other in seen if is_causal)))
        txn: list[list[Any]] = []
        for key in chosen[:reads]:
            versions = [n for n in range(at) if any(m[0] != "r" and m[1] == key for m in txns[n])]
            found = [n for n in versions if n <= max(views[at].intersection(versions), default=-1)]
            txn.append(["r", key, found if has_lists else found[-1] if found else None])
        txns.append(txn + [["append" if has_lists else "w", key, at] for key in chosen[reads:]])
    return operations_of(interleaved(txns, ["ok"] * size, rng))


def _damage(found: list[int], rng: random.Random) -> None:
    match rng.randrange(8):
        case 0:
            found.append(rng.randint(1, 8))
        case 1 | 2:
            rng.shuffle(found)
        case 3 if found:
            del found[rng.randrange(len(found))]
        case _:
            del found[-1:]


def interleaved(txns: list[list[list[Any]]], kinds: list[str], rng: random.Random) -> list[Step]:
    """Give each transaction an interval near its position, and reuse idle processes at random."""
    blur, length = rng.choice((0, 1, 4)), rng.choice((0.5, 2, 5))
    starts = [at + rng.uniform(-blur, blur) for at in range(len(txns))]
    points = [(start, at, "invoke") for at, start in enumerate(starts)]
    points += [(start + rng.uniform(0.1, length), at, kinds[at]) for at, start in enumerate(starts)]
    steps: list[Step] = []
    idle: list[int] = []
    processes = {}
    for _, at, kind in sorted(points):
        if kind == "invoke":
            processes[at] = idle.pop() if idle and rng.random() < 0.6 else at
        elif kind != "info":
            idle.append(processes[at])
        steps.append((kind, processes[at], txns[at] if kind == "ok" else requested(txns[at])))
    return steps


def concurrently(running: list[Iterator[Step | None]], rng: random.Random) -> Iterator[Step]:
    """Let random clients take a step until all have ended. A step may yield no event."""
    while running:
        client = rng.choice(running)
        try:
            if (step := next(client)) is not None:
                yield step
        except StopIteration:
            running.remove(client)


@dataclass
class Database:
    """A multi-version database with concurrent clients, under the workload of Elle's generator.

    | `isolation`    | behaviour                                                                |
    |----------------|--------------------------------------------------------------------------|
    | serializable   | a transaction takes effect atomically, at some point before its response |
    | standby        | the same, but a read-only transaction sees a state that lags behind      |
    | snapshot       | reads see the state at the begin, and the first committer wins           |
    | read-committed | each read sees the latest committed state                                |
    """

    isolation: str = "serializable"
    has_lists: bool = True
    seed: int = 0
    clients: int = 10
    keys: int = 10
    writes_per_key: int | None = 32
    """The number of writes after which a new key replaces a key."""
    length_max: int = 4
    unknown: float = 0.01
    """The share of transactions whose response is lost. Half of them commit."""
    _versions: dict[int, list[tuple[int, int]]] = field(default_factory=dict)
    """The values of each key, each after the number of the commit that wrote it."""
    _commits: int = 0

    def run(self, transactions: int) -> Iterator[Step]:
        rng = random.Random(self.seed)
        requests = self._requests(rng, transactions)
        return concurrently([self._client(n, requests, rng) for n in range(self.clients)], rng)

    def _requests(self, rng: random.Random, transactions: int) -> Iterator[list[list[Any]]]:
        live, writes, write = (
            list(range(self.keys)),
            [0] * self.keys,
            "append" if self.has_lists else "w",
        )
        for _ in range(transactions):
            micros: list[list[Any]] = []
            for slot in rng.choices(range(self.keys), k=rng.randint(1, self.length_max)):
                if rng.random() < 0.5:
                    micros.append(["r", live[slot], None])
                    continue
                writes[slot] += 1
                micros.append([write, live[slot], writes[slot]])
                if writes[slot] == self.writes_per_key:
                    live[slot], writes[slot] = max(live) + 1, 0
            yield micros

    def _client(
        self, process: int, requests: Iterator[list[list[Any]]], rng: random.Random
    ) -> Iterator[Step | None]:
        """Yield the events of a client, and None wherever the other clients may take a step."""
        for request in requests:
            yield "invoke", process, request
            snapshot = self._commits
            if self.isolation == "standby" and all(f == "r" for f, _, _ in request):
                snapshot = max(0, snapshot - rng.randrange(30))
            done: list[list[Any]] = []
            for f, key, value in request:
                if self.isolation in ("snapshot", "read-committed"):
                    yield None
                if self.isolation == "read-committed":
                    snapshot = self._commits
                done.append([f, key, self._read(key, snapshot, done) if f == "r" else value])
            is_lost = rng.random() < self.unknown
            is_committed = (not is_lost or rng.random() < 0.5) and self._commit(done, snapshot)
            yield None
            if is_lost:
                yield "info", process, request
                process += self.clients
            else:
                yield ("ok", process, done) if is_committed else ("fail", process, request)

    def _read(self, key: int, snapshot: int, done: list[list[Any]]) -> list[int] | int | None:
        own = [value for f, other, value in done if f != "r" and other == key]
        versions = self._versions.get(key, [])
        if self.has_lists:
            return [value for commit, value in versions if commit <= snapshot] + own
        return own[-1] if own else next((v for at, v in reversed(versions) if at <= snapshot), None)

    def _commit(self, done: list[list[Any]], snapshot: int) -> bool:
        writes = [(key, value) for f, key, value in done if f != "r"]
        for at, (f, key, result) in enumerate(done):
            latest = self._versions.get(key, [(0, 0)])[-1][0]
            if f != "r" and self.isolation == "snapshot" and latest > snapshot:
                return False
            is_own = f == "r" and any(g != "r" and other == key for g, other, _ in done[:at])
            if is_own and result != self._read(key, self._commits, done[:at]):
                return False  # the key's write lock would have kept the other transaction waiting
        self._commits += 1
        for key, value in writes:
            self._versions.setdefault(key, []).append((self._commits, value))
        return True
