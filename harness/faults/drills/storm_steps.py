"""The steps of which a storm consists, and the faults that they have left in place.

`storm` proposes the steps. A replay performs the stored ones, and needs only this module.
"""

from collections.abc import Sequence
from functools import partial
from itertools import combinations, count, permutations, product
from math import inf
from random import Random
from typing import Annotated, Final, Literal

import trio
from msgspec import Meta

from gong.harness.cluster.network.interface import Ability, Network
from gong.harness.cluster.network.partitions import Cut, alone, apart, cut_links
from gong.harness.cluster.network.traffic import taps_of
from gong.harness.concurrency.waiting import notify, until
from gong.harness.faults.actions.partition_steps import describe_cuts
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.drills.drill import Drill
from gong.harness.faults.drills.storm_aims import AIMS, AT_EVENTS, POWER_CUT, Aim, Aims
from gong.harness.faults.drills.timing import DELAY_MIN_S, heartbeat_s
from gong.harness.faults.drills.tour import HAND_OVER
from gong.harness.faults.fault import Actions, Need
from gong.harness.faults.moments.messages import Numbering
from gong.harness.faults.moments.traffic import wait_messages
from gong.harness.faults.plan import Seconds
from gong.harness.streams import stream

type _Aim = Literal["leader", "former leader", "follower", "target", "event", "peer"]
type _Count = Annotated[int, Meta(ge=0, le=1000)]
type _Size = Annotated[int, Meta(ge=0)]

STEPS: Final = 12
"""The faults of a short trial, including the steps that heal one."""
LENGTHS: Final = (STEPS, 2 * STEPS)
"""The floods and the reads of a trial cost about twice as much as those faults, so a long trial injects
more for each CPU second. But its later faults may repair what the earlier ones have damaged."""
SHAPES: Final = ("partition-one", "partition-half", "partition-bridge", "partition-one-way")
OF_LEADERS: Final = {
    "partition-leader": "partition-one",
    "kill-leader": "kill",
    "pause-leader": "pause",
}
"""The kinds that hit only a leader, each with the kind that includes it."""
OF_LINKS: Final = (*SHAPES, "partition-leader", "slow", "break")
KINDS: Final = (
    *OF_LINKS,
    "kill",
    "kill-leader",
    "kill-all",
    "pause",
    "pause-leader",
    "clock-jump",
)
"""The kinds of fault that a storm can draw."""
_BEATS_MIN: Final = 5
"""A failover is taken to last at least so many heartbeats, even in a system without leaders."""
_WAIT: Final = 3
"""A step waits for so many failovers. The other times of a storm are in that unit too."""
FLOOD_WAITS: Final = 5
"""A flood delays the next step by at most so many of those waits."""
_DELAYS: Final = (0.01, 0.04, 0.1, 0.2)
"""The longest delay of a link. With the last, many votes are split."""
_KEYS_MAX: Final = 32
"""Each node is asked for all keys of a trial, so its further writes replace or delete values."""


class StormSteps(Drill):
    """Performs a storm's trials. A step replaces the previous fault of its kind."""

    needs = (Need.REQUESTS, Need.KILL, Need.PAUSE, Ability.CUT, Ability.SLOW)
    has_parts = counts_traffic = True
    affects = "traffic"

    @property
    def actions(self) -> Actions:
        """An action for each kind of fault, one that heals a fault, and those that send requests."""
        kinds = (*KINDS, POWER_CUT) if Need.DISK in self.needs else KINDS
        faults = {kind: partial(self._strike, kind) for kind in kinds}
        requests: Actions = {
            "values": self._choose_values,
            "serve": self._serve,
            "read": self._read,
        }
        return {**faults, **requests, "heal": self._heal_one, HAND_OVER: self._hand_over}

    def _begin_trial(self, cluster: ClusterControl) -> None:
        self._cluster = cluster
        self._cuts: list[Cut] = []
        self._delays_s: dict[Cut, float] = {}
        self._down: list[int] = []
        self._paused: list[int] = []
        self._starting: list[int] = []
        self._starts: dict[int, trio.CancelScope] = {}
        """The wait for the health of each node that has been started alone."""
        self._started_by = -inf
        """A step that waits for the starting nodes does so until this time."""
        self._replaced: list[int] = []
        self._present: Sequence[int] | None = cluster.nodes
        """The nodes that were viable after the last change, or None once the walk has ended."""
        self._returns, self._has_returned = 0, False
        """How often a node has returned, and whether one did so in the last step."""
        self._aims = Aims(cluster)
        self._sizes: Sequence[int] = ()
        self._has_stalled = False
        self._leader = self._former = self._reader = cluster.nodes[0]

    async def perform_trial(self, cluster: ClusterControl, random: Random) -> None:
        """Perform the steps, heal everything, and read again what the trial has written."""
        own = stream(random.random(), "trial")  # a replay draws nothing for its steps
        self._begin_trial(cluster)
        self._load_share = own.choice((0, 0.5))
        """The writes of the load reuse a few keys, which shows a request that is applied twice."""
        with trio.move_on_at(cluster.deadline):
            self._beat_s = await heartbeat_s(cluster, self.ledger.timeout_s)
            self._has_leaders = bool(await cluster.leaders()) or cluster.has_leaders
            # Further faults might free a cluster that is stuck, and so hide that from the checks.
            server = await self._find_server(self.ledger.patience_s + _WAIT * self._wait_s, own)
            if not (server or await self.ledger.hold_majority(cluster.nodes, own)):
                return
            async with trio.open_nursery() as self._restarts:
                async with trio.open_nursery() as self._requests:
                    taps, events = taps_of(cluster.network), cluster.stats.events
                    self._numbering = Numbering(taps, events, self._requests, self._arrives)
                    await self._set_links()
                    await super().perform_trial(cluster, random)
                    self._requests.cancel_scope.cancel()
                await self.heal(cluster)
                # A node that is starting may become healthy only when it has all its peers again.
                await cluster.set_links(None)
                await cluster.resume()
                self._present = None
                if self._starting:
                    await self._restart(waits=False)
            await self.heal_and_read(cluster, own)

    async def heal(self, cluster: ClusterControl) -> None:
        """Set the clocks to the true time."""
        for node in cluster.nodes if cluster.has_clocks else ():
            cluster.clock(node).set(0)

    @property
    def _failover_s(self) -> float:
        return max([_BEATS_MIN * self._beat_s, *self._cluster.stats.elections_s])

    @property
    def _wait_s(self) -> float:
        return round(_WAIT * self._failover_s, 3)

    def _viable(self) -> list[int]:
        """Return the nodes that can exchange messages with a majority."""
        nodes = self._cluster.nodes
        running = [node for node in nodes if node not in (*self._down, *self._paused)]

        def reach(node: int) -> int:
            return sum({(node, peer), (peer, node)}.isdisjoint(self._cuts) for peer in running)

        return [node for node in running if 2 * reach(node) > len(nodes)]

    def _arrives(self, source: int, target: int) -> bool:
        return (source, target) not in self._cuts and target not in (*self._down, *self._paused)

    def _note_change(self) -> None:
        """Number the messages that follow if a node has returned, or if the leader has been lost."""
        if (before := self._present) is None:
            return
        self._present = viable = self._viable()
        for node in self._cluster.nodes:
            if node in viable and node not in before:
                self._note_return(node)
            elif node in before and node not in viable:
                if node == self._leader and viable:
                    self._numbering.note_loss(node, self._wait_s)
                else:
                    self._numbering.note_absence(node)

    def _note_return(self, node: int) -> None:
        self._returns += 1
        self._numbering.note_return(node, self._wait_s)

    def _follow_leader(self, random: Random, *, is_at_election: bool = True) -> None:
        """Note which node leads. If there are shards, any leader will do. Asking would take time."""
        cluster = self._cluster
        if cluster.event and is_at_election:
            leaders = [cluster.host_of(cluster.event.node)]
            # A new leader may serve a read before it knows what has been committed.
            self._requests.start_soon(self.ledger.read_latest, leaders[0])
        else:
            leaders = self._viable_leaders()
        self._note_leader(random.choice(leaders or [self._leader]))

    def _viable_leaders(self) -> list[int]:
        """Leave out a leader that was replaced, until gong has seen it give up its claim."""
        cluster = self._cluster
        claims = [n for n in cluster.nodes if any(map(cluster.leads, cluster.colocated(n)))]
        self._replaced = [node for node in self._replaced if node in claims]
        return [node for node in self._viable() if node in claims and node not in self._replaced]

    def _note_leader(self, node: int) -> None:
        if node != self._leader:
            if self._leader not in self._viable():
                self._replaced.append(self._leader)
            self._former, self._leader = self._leader, node

    async def _choose_values(
        self, _cluster: ClusterControl, _random: Random, *, sizes: list[_Size]
    ) -> None:
        """Give each further value one of these lengths, as far as the system allows."""
        self._sizes = sizes
        await self._aims.look()

    async def _write(self, node: int, random: Random) -> bool:
        if random.random() < self._load_share:
            return await self.ledger.write_from_load(node)
        size = random.choice(self._sizes) if self._sizes else 0
        if len(keys := self.ledger.new_keys) >= _KEYS_MAX:
            return await self.ledger.overwrite(node, random, size=size, among=keys)
        return await self.ledger.write(node, random, size=size)

    async def _find_server(self, within_s: float, random: Random) -> int | None:
        """Return the first node that serves a write. A write that hangs does not delay the next."""
        servers, began = list[int](), trio.current_time()

        async def probe(node: int) -> None:
            if await self._write(node, random):
                servers.append(node)
                probing.cancel_scope.cancel()

        with trio.move_on_after(within_s):
            async with trio.open_nursery() as probing:
                first = random.randrange(len(self._cluster.nodes))
                to_leaders, to_any = count(first), count(first)
                for turn in count(first):
                    # Every third write goes to any node, because a claim to lead may be stale.
                    leaders = self._viable_leaders() if turn % 3 else []
                    nodes = leaders or self._viable() or [*self._cluster.nodes]
                    place = next(to_leaders if leaders else to_any)
                    probing.start_soon(probe, nodes[place % len(nodes)])
                    await trio.sleep(max(self._failover_s, trio.current_time() - began) / 4)
        if servers:
            self._note_leader(random.choice(self._viable_leaders() or servers))
        return servers[0] if servers else None

    async def _serve(
        self,
        cluster: ClusterControl,
        random: Random,
        *,
        within_s: Seconds,
        may_cut: bool = False,
        writes: _Count = 0,
        writers: _Count = 4,
        awaited: _Count | None = None,
        is_timed: bool = False,
        waits: bool = True,
    ) -> None:
        """Wait for a write, and read from the nodes that may have missed it or an earlier one.

        Then send a flood of `writes`. The next step comes when the `awaited` ones have been served.
        Unless the step `waits`, it only writes, and the next one comes at once.
        """
        self._follow_leader(random)
        await self._aims.look()
        if not waits:
            self._requests.start_soon(self._only_write, within_s, writes, writers, random)
            return
        began = trio.current_time()
        server = await self._find_server(within_s, random)
        if is_timed:
            cluster.stats.elections_s.append(trio.current_time() - began if server else 0.0)
        if (server := server or await self._hold(random, may_cut=may_cut)) is None:
            return
        for node in dict.fromkeys((self._former, random.choice(cluster.nodes))):
            if node not in (server, *self._down):
                self._requests.start_soon(self.ledger.read_latest, node)
        await trio.sleep(self._beat_s / 10)  # the next fault must not overtake those reads
        if self._reader != self._leader:  # a replica may show its state only while it leads
            self._reader = self._leader
            with trio.move_on_after(2 * self._wait_s):
                await self.ledger.read_uncertain(server, random)
        if writes and writers:
            with trio.move_on_after(FLOOD_WAITS * self._wait_s):
                await self._start_flood(server, writes, writers, random, awaited=awaited).wait()

    async def _only_write(self, within_s: float, writes: int, writers: int, random: Random) -> None:
        if (server := await self._find_server(within_s, random)) and writes:
            self._start_flood(server, writes, writers, random)

    def _start_flood(
        self, server: int, writes: int, writers: int, random: Random, *, awaited: int | None = None
    ) -> trio.Event:
        """Return an event that is set when the `awaited` writes have been served, or a writer ends."""
        numbers, is_far_enough = iter(range(1, writes + 1)), trio.Event()

        async def flood() -> None:
            for number in numbers:
                if not await self._write(server, random):
                    break
                if number == awaited:
                    is_far_enough.set()
            is_far_enough.set()

        for _ in range(writers):
            self._requests.start_soon(flood)
        return is_far_enough

    async def _hold(self, random: Random, *, may_cut: bool) -> int | None:
        """Hold a majority that has not served, if there is one, and return the node that then does.

        A correct system may be stalled by slow links, or by a node that reaches only some others.
        """
        nodes, majority = self._cluster.nodes, self._largest_group(random)
        out = [node for node in nodes if node not in majority]
        running = [node for node in out if node not in (*self._down, *self._paused)]
        is_apart = not self._cuts or {*apart(majority, running)} <= {*self._cuts}
        if not (majority and (is_apart or may_cut) and self.ledger.hold.can_do_without(out)):
            return None
        delays_s, self._delays_s = self._delays_s, {}
        await (self._set_links() if is_apart else self._keep_together(majority, resets=False))
        server = await self._find_server(self._wait_s, random)
        server = server or await self.ledger.hold_majority(majority, random)
        self._delays_s, self._has_stalled = delays_s, server is None
        await self._set_links()
        return server

    def _largest_group(self, random: Random) -> Sequence[int]:
        """Return as many healthy nodes as all reach each other, or none if they are no majority."""
        nodes = self._cluster.nodes
        healthy = [n for n in nodes if n not in (*self._down, *self._paused, *self._starting)]
        for size in range(len(healthy), len(nodes) // 2, -1):
            groups = combinations(healthy, size)
            if connected := [g for g in groups if {*permutations(g, 2)}.isdisjoint(self._cuts)]:
                return random.choice(connected)
        return ()

    async def _hand_over(
        self, cluster: ClusterControl, random: Random, *, resets: bool = False
    ) -> None:
        """Replace all faults with the partition that lets the next node lead, and read through it."""
        viable = self._viable()
        majority = self.tour.next_majority([n for n in cluster.nodes if n not in viable], random)
        if majority is None:
            return
        self._delays_s, self._paused, self._present = {}, [], None
        await self.heal(cluster)
        cluster.end_part("slow")
        await self._keep_together(majority, resets=resets)
        await cluster.resume()
        await self._restart()
        with trio.move_on_after(self.ledger.patience_s):
            await until(lambda: {*self._starting}.isdisjoint(majority))
        await self.tour.visit([n for n in majority if n not in self._starting], random)

    async def _read(self, cluster: ClusterControl, random: Random) -> None:
        """Read through the target, although it may not lead."""
        with trio.move_on_after(2 * self._wait_s):
            await self.tour.read_in_place((cluster.targets or cluster.nodes)[0], random)

    async def _keep_together(self, majority: Sequence[int], *, resets: bool) -> None:
        out = [node for node in self._cluster.nodes if node not in majority]
        kind = "partition-one" if len(out) == 1 else "partition-half"
        await self._cut(kind, out, apart(out, majority), resets=resets)

    async def _strike(
        self,
        kind: str,
        cluster: ClusterControl,
        random: Random,
        *,
        aim: _Aim = "leader",
        writes: _Count = 0,
        messages: _Count = 0,
        resets: bool = False,
        restarts: bool = False,
        may_forget: bool = False,
        spares: bool = False,
        waits: bool = True,
        is_at_election: bool = False,
    ) -> None:
        """Send `writes`, let the leader or the event's node receive some `messages`, and inject the fault.

        With `restarts`, the nodes that are then down start again, and the step `waits` for their health.
        """
        is_aimed, event = aim in AT_EVENTS, cluster.event
        self._follow_leader(random, is_at_election=not is_aimed)
        if not (is_aimed and event):  # a look would let the moment pass
            await self._aims.look()
            if is_aimed:
                return
        if is_at_election and not cluster.event:  # a `leads` that hangs may have missed it
            await self._find_server(self._failover_s, random)
        followers = [node for node in cluster.nodes if node != self._leader] or [self._leader]
        node = self._victim(aim, random.choice(followers))
        for _ in range(writes):  # a follower may forward a write, and later send it again
            receiver = random.choice((self._leader, self._leader, *followers[:1], node))
            self._requests.start_soon(self._write, receiver, random)
        if messages and not (event and event.source == "file"):
            receiver = cluster.host_of(event.node) if is_aimed and event else self._leader
            cut_off = [source for source, target in self._cuts if target == receiver]
            with trio.move_on_after(self._failover_s / 2):
                await wait_messages(cluster.network, receiver, messages, cut_off)
        if (is_aimed and kind == "kill") or kind == POWER_CUT:
            is_hit = await self._crash(kind, node, random, may_forget=may_forget)
        elif kind.startswith("kill"):
            is_hit = await self._kill(kind, node, random, spares=spares)
        else:
            await self._disturb(kind, node, random, resets=resets)
            is_hit = True
        if may_forget:
            self.ledger.hold.damaged.update(self._down)
        if is_hit:
            self._count_try(Aim(kind, "peer" if aim == "peer" else "event"), node)
        if is_aimed:
            await self._aims.look()
        if restarts:
            await self._restart(waits=waits)

    async def _disturb(self, kind: str, node: int, random: Random, *, resets: bool) -> None:
        """Inject a fault that ends no process."""
        match general_kind(kind):
            case "pause":
                await self._pause(node)
            case "slow":
                await self._slow(random)
            case "break":
                self._break(node)
            case "clock-jump":
                self._move_clock(node, random)
            case shape:
                cuts = _cuts(shape, node, self._cluster.nodes, random)
                await self._cut(kind, [node], cuts, resets=resets)

    def _victim(self, aim: _Aim, follower: int) -> int:
        cluster, event = self._cluster, self._cluster.event
        own = cluster.host_of(event.node) if event else follower
        peer = event and event.peer
        return {
            "leader": self._leader,
            "former leader": self._former,
            "follower": follower,
            "target": (cluster.targets or cluster.nodes)[0],
            "event": own,
            "peer": peer or (follower if own == self._leader else self._leader),
        }[aim]

    def _count_try(self, aim: Aim, node: int) -> None:
        """Add a fault to the table if it has hit the node of an event, or that node's peer."""
        cluster, event = self._cluster, self._cluster.event
        if event and aim in AIMS and (aim.victim == "peer" or node == cluster.host_of(event.node)):
            cluster.stats.events.note_fault(str(aim), event.signature)
            if event.source == "file":
                cluster.stats.crash_points.note_fault(aim.kind, event.point)

    async def _heal_one(
        self, cluster: ClusterControl, random: Random, *, resets: bool = False, waits: bool = True
    ) -> None:
        self._follow_leader(random)
        await self._aims.look()
        faults = {"cuts": self._cuts, "down": self._down, "paused": self._paused}
        match random.choice([name for name, nodes in faults.items() if nodes] or ["cuts"]):
            case "cuts":
                await self._cut("", (), [], resets=resets)
            case "down":
                await self._restart(waits=waits)
            case _:
                await self._resume()

    async def _cut(self, kind: str, nodes: Sequence[int], cuts: list[Cut], *, resets: bool) -> None:
        """What the old cuts have held back arrives late, or with `resets` is lost with its connection."""
        cluster = self._cluster
        if resets and cluster.supports(Ability.BREAK):
            for link in self._cuts:
                if link not in cuts:
                    cluster.network.break_connections(*link)
        self._cuts = cuts
        self._note_change()
        await self._set_links()
        cluster.end_part("partition")
        if cuts:
            details = describe_cuts(cluster, general_kind(kind).removeprefix("partition-"), cuts)
            cluster.begin_part("partition", kind, *nodes, details=details)

    async def _slow(self, random: Random) -> None:
        """Give each link its own delay. A request needs several trips within the client's timeout."""
        longest_s = min(random.choice(_DELAYS) * self._failover_s, self.ledger.timeout_s / 10)
        links = permutations(self._cluster.nodes, 2)
        self._delays_s = {link: random.uniform(DELAY_MIN_S, longest_s) for link in links}
        await self._set_links()
        self._cluster.begin_part("slow", "slow", details={"delay_ms": round(1000 * longest_s)})

    async def _set_links(self) -> None:
        def change(network: Network) -> None:
            for link in permutations(self._cluster.nodes, 2):
                network.slow(*link, delay_s=self._delays_s.get(link, DELAY_MIN_S))
            cut_links(self._cuts, network)

        await self._cluster.set_links(change, counts=Ability.CUT if self._cuts else None)

    def _break(self, node: int) -> None:
        cluster = self._cluster
        if cluster.supports(Ability.BREAK):
            cluster.begin_part("break", "break", node)
            for peer in cluster.nodes:
                if peer != node:
                    cluster.network.break_connections(node, peer)
            cluster.end_part("break")
            if node in (self._present or ()):
                self._note_return(node)

    def _move_clock(self, node: int, random: Random) -> None:
        cluster = self._cluster
        if cluster.has_clocks:
            offset_s = random.choice((-1, 1)) * random.choice((self._wait_s, 60, 3600))
            cluster.clock(node).set(offset_s)
            cluster.stats.expects_progress = False  # a lease may now last for an hour
            cluster.begin_part(f"clock {node}", "clock-jump", node, details={"offset_s": offset_s})

    async def _resume(self) -> None:
        self._paused = []
        self._note_change()
        await self._cluster.resume()

    async def _pause(self, node: int) -> None:
        await self._resume()
        await self._wait_for_starts()
        self._paused = [] if self._starting else self._cluster.running(node)
        self._note_change()
        await self._cluster.pause(*self._paused)

    async def _kill(self, kind: str, node: int, random: Random, *, spares: bool) -> bool:
        """Replace the last kill, and return whether that was possible.

        `kill-all` may spare the node, whose voters and followers then know only what they stored.
        """
        cluster, victims = self._cluster, [node]
        if kind == "kill-all":
            spared = node if spares else random.choice((None, node, node))
            victims = [each for each in cluster.nodes if each != spared]
        await self._restart()
        if self._starting:
            return False
        if self._paused and self._paused[0] in victims:
            await self._resume()
        self._down = victims
        self._note_change()
        await cluster.kill(*cluster.colocated(*victims))
        return True

    async def _crash(self, kind: str, node: int, random: Random, *, may_forget: bool) -> bool:
        """Crash a node at once, even while it starts, and return whether that was possible.

        Other nodes stay down. A system that `may_forget` must therefore have all of them.
        """
        cluster, replicas = self._cluster, self._cluster.colocated(node)
        is_launched = len(cluster.running(*replicas)) == len(replicas)
        is_shared_start = node in self._starting and node not in self._starts
        is_risky = may_forget and bool(self._down or {*self._starting} - {*replicas})
        if not is_launched or is_shared_start or is_risky or node in self._paused:
            return False
        if start := self._starts.pop(node, None):
            start.cancel()
            self._starting = [each for each in self._starting if each not in replicas]
        self._down = [*self._down, node]
        self._note_change()
        if kind != POWER_CUT:
            await cluster.kill(*replicas)
            return True
        self.ledger.hold.damaged.add(node)
        cluster.begin_part("power", POWER_CUT, node)
        await cluster.cut_power(*replicas)
        for disk in cluster.disks(node):
            await disk.cut_power(random.choice((None, random.randrange(1 << 30))))
        cluster.end_part("power")
        return True

    async def _restart(self, *, waits: bool = True) -> None:
        """Start the nodes that are down. They may become healthy only after the other faults."""
        cluster, hosts, scope = self._cluster, self._down, trio.CancelScope()
        down, self._down = cluster.colocated(*hosts), []

        async def start() -> None:
            grace_s = 2 * max(LENGTHS) * self._wait_s + self.ledger.hold.longest_s
            with scope:
                await cluster.start(*down, grace_s=grace_s)
            if not scope.cancel_called:  # a crash has ended the start
                self._starts.pop(hosts[0], None)
                self._starting = [node for node in self._starting if node not in down]
                notify()

        if down:
            if len(hosts) == 1:
                self._starts[hosts[0]] = scope
            self._starting += down
            self._started_by = trio.current_time() + self._failover_s
            self._note_change()
            self._restarts.start_soon(start)
        if waits:
            await self._wait_for_starts()

    async def _wait_for_starts(self) -> None:
        with trio.move_on_at(self._started_by):
            await until(lambda: not self._starting)


def general_kind(kind: str) -> str:
    """Return the kind that includes this one."""
    return OF_LEADERS.get(kind, kind)


def _cuts(shape: str, node: int, nodes: Sequence[int], random: Random) -> list[Cut]:
    """Return a partition with this node on its worse side."""
    peers = random.sample([each for each in nodes if each != node], len(nodes) - 1)
    match shape:
        case "partition-half":
            size = len(nodes) // 2 - 1
            return apart([node, *peers[:size]], peers[size:])
        case "partition-bridge":  # the node keeps a bare majority, which can also elect another
            return apart([node], peers[len(nodes) // 2 :])
        case "partition-one-way":
            return random.choice(([*product([node], peers)], [*product(peers, [node])]))
        case _:
            return alone(node, nodes)
