"""Faults that take out one new leader after another.

Most protocol bugs need several elections in a row, each of which is cut short: a leader is isolated
with entries that no other node has, its successor too, and the first one returns. These faults
therefore repeat one step. They wait until a node changes its role, let it receive a few messages or
serve a request, and take it out, which brings back the nodes that were out before. The node gets a
burst of writes at that moment.

A replica whose state has diverged shows it only while it leads. The last steps therefore give the
lead to each node in turn, and read through it.
"""

from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from itertools import permutations
from random import Random
from typing import Annotated, Any, Final, Self

import trio
from msgspec import UNSET, Meta, structs

from gong.harness.cluster.network.interface import Ability, Network
from gong.harness.cluster.network.partitions import Cut, cut_links
from gong.harness.cluster.network.traffic import traffic_of
from gong.harness.faults.actions.partition_steps import describe_cuts
from gong.harness.faults.control import ELECTION_TIMEOUT_S, ClusterControl
from gong.harness.faults.fault import (
    Actions,
    Family,
    Need,
    Needs,
    Placement,
    Strategy,
)
from gong.harness.faults.moments.traffic import wait_messages
from gong.harness.faults.moments.watch import LEADER
from gong.harness.faults.plan import Moment, Step
from gong.harness.faults.strategies.late_messages import LateMessages
from gong.harness.streams import stream

_LATENCIES_S: Final = (0.005, 0.01, 0.02, 0.02, 0.06)
"""The least delay of the links, which gives gong the time to act while a message is on its way. With
the longest, a leader sends its next heartbeat before the last one has been acknowledged."""
_SERVING_S: Final = 3.0
"""How long a new leader gets to serve a request."""
_ELECTION: Final = Moment(
    "election", nodes="others", within_s=ELECTION_TIMEOUT_S, idle_s=1.5, is_optional=True
)
_ROLE_CHANGE: Final = structs.replace(_ELECTION, source="role")
_SENDING_S: Final = 0.002
"""The time in which idle clients send a burst."""
_READS: Final = 3
_RETRIES: Final = 6
"""A client notices only at its next request that a kill has closed its connection."""
_LONG_BURST: Final = 30
"""More entries than the last steps add, so that a log stays shorter after they have been discarded."""

type _Count = Annotated[int, Meta(ge=0)]


@dataclass(frozen=True, slots=True, kw_only=True)
class _Style:
    """The choices that hold for a whole fault. A bug often needs the same one at every step."""

    steps: int
    latency_s: float
    is_quiet: bool
    """Whether the clients send nothing but the fault's bursts."""
    only_leaders: bool
    serving_share: float
    """The share of the steps that let the node serve, instead of counting its messages."""
    messages_mean: float
    one_way_share: float
    late_share: float
    burst_max: int
    has_flood: bool
    """Whether one leader gets a long burst while it repairs its followers."""

    @classmethod
    def draw(cls, random: Random) -> Self:
        return cls(
            steps=random.randint(3, 6),
            latency_s=random.choice(_LATENCIES_S),
            is_quiet=random.random() < 0.8,
            only_leaders=random.random() < 0.85,
            serving_share=random.choice((0, 0, 0.3, 0.6)),
            messages_mean=random.choice((2, 4, 6)),
            one_way_share=random.choice((0, 0, 0, 0.4)),
            late_share=random.choice((0, 0.1, 0.2, 0.2)),
            burst_max=random.choice((1, 2, 4)),
            has_flood=random.random() < 0.4,
        )


class PartitionNewLeaders(Strategy):
    """Isolates each new leader just after its election, with writes that only it has received."""

    nodes_min, variant_of, affects = 3, "partition", "traffic"
    counts_traffic = True
    family: Family = "partition"
    needs: Needs = (Ability.CUT, Ability.SLOW)
    placement = (Placement.EVERY_OTHER_ROUND, Placement.ALONE, Placement.AT_ROLE_CHANGES)
    chooses_moment = True
    splits_replicas = True

    @property
    def actions(self) -> Actions:
        """The actions share the nodes that are out."""
        return {"isolate": self._isolate_next, "serve": self._serve_next}

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Perform the steps, until the time that the plan allows is over."""
        self._cluster = cluster
        self._style = style = self._draw_style(random)
        self._out: list[int] = []
        """The nodes that the last step has taken out."""
        self._struck: set[int] = set()
        """The nodes that were struck as leaders, and have not served in the last steps."""
        self._late: LateMessages | None = None
        end = cluster.deadline
        if cluster.planned and cluster.planned.wait_s is not UNSET:
            end = min(end, trio.current_time() + cluster.planned.wait_s)
        async with trio.open_nursery() as self._restarts:
            with ExitStack() as stack:
                stack.enter_context(trio.move_on_at(end))
                stack.enter_context(cluster.steering.taken_over(is_quiet=style.is_quiet))
                if traffic := traffic_of(cluster.network):
                    self._late = LateMessages(
                        traffic, style.late_share, stream(random.random(), "late messages")
                    )
                    stack.enter_context(self._late.keeping())
                await self._cut(())
                await super().inject(cluster, random)
            await cluster.set_links(None)  # a restart may not finish before this
            cluster.end()

    def _draw_style(self, random: Random) -> _Style:
        return _Style.draw(random)

    def propose(self, cluster: ClusterControl, random: Random) -> Iterator[Step]:
        """Propose one step for each election."""
        style, has_leaders = self._style, cluster.has_leaders
        for number in range(style.steps):
            peers = max(1, len(cluster.nodes) - len(self._out) - 1)
            kind, options = self._draw_strike(random, is_last=number == style.steps - 1)
            options["serves"] = random.random() < (style.serving_share if number else 0.5)
            options["messages"] = int(random.expovariate(1 / (style.messages_mean * peers)))
            at = _ELECTION if style.only_leaders else _ROLE_CHANGE
            yield Step(kind=kind, at=at if number else UNSET, options=options, stays=True)
        for _ in cluster.nodes[1:] if has_leaders else ():
            yield Step(kind="serve", at=_ELECTION, options={"then_isolate": True}, stays=True)
        yield Step(kind="serve", at=_ELECTION)

    def _draw_strike(self, random: Random, *, is_last: bool) -> tuple[str, dict[str, Any]]:
        is_long = random.random() < (0.7 if is_last else 0.05)
        return "isolate", {
            "writes": _LONG_BURST if is_long else random.randint(1, self._style.burst_max),
            "is_bare": random.random() < 0.7,
            "is_one_way": random.random() < self._style.one_way_share,
        }

    async def _isolate_next(
        self,
        _cluster: ClusterControl,
        random: Random,
        *,
        serves: bool = False,
        messages: _Count = 0,
        writes: _Count = 0,
        is_bare: bool = False,
        is_one_way: bool = False,
    ) -> None:
        node = await self._let_work(random, serves=serves, messages=messages)
        side = self._side(node, random, is_bare=is_bare)
        await self._isolate(side, writes=writes, is_one_way=is_one_way)

    async def _serve_next(
        self, _cluster: ClusterControl, random: Random, *, then_isolate: bool = False
    ) -> None:
        await self._let_serve(node := await self._next_node(random), random)
        self._struck.discard(node)
        if then_isolate:
            await self._isolate(self._side(node, random, is_bare=True))

    async def _next_node(self, random: Random) -> int:
        """Return the step's target. If it has none of its own, return the leader or any node."""
        cluster = self._cluster
        nodes = [node for node in cluster.targets if node not in self._out]
        if not nodes and cluster.has_leaders:
            nodes = [n for n in map(cluster.host_of, await cluster.leaders()) if n not in self._out]
        return random.choice(nodes or [node for node in cluster.nodes if node not in self._out])

    async def _let_work(self, random: Random, *, serves: bool, messages: int) -> int:
        """Let the next node serve, or return it while the last of a few messages is on its way."""
        cluster, node = self._cluster, await self._next_node(random)
        if serves and (cluster.event is None or cluster.event.source == LEADER):
            await self._let_serve(node, random)
        elif cluster.event or not cluster.has_leaders:
            if not cluster.has_leaders:  # an idle node without a leader receives nothing
                cluster.send_writes(node, 1)
            await wait_messages(cluster.network, node, messages, self._out)
        self._struck.add(node)
        return node

    async def _let_serve(self, node: int, random: Random) -> None:
        """Read and write through the node, and then read from those that have missed the write."""
        cluster = self._cluster
        with trio.move_on_after(_SERVING_S):
            if self._style.has_flood and self._struck and random.random() < 0.6:
                self._style = replace(self._style, has_flood=False)
                for _ in range(_LONG_BURST):  # a leader would batch simultaneous writes
                    cluster.send_writes(node, 1)
                    await trio.sleep(_SENDING_S)
            await cluster.send_reads(node, _READS, retries=_RETRIES).is_served.wait()
            await cluster.send_writes(node, 1, retries=_RETRIES).is_served.wait()
        for other in cluster.running(*self._out)[:1]:
            cluster.send_reads(other, _READS, retries=_READS)
            await trio.sleep(_SENDING_S)

    def _side(self, node: int, random: Random, *, is_bare: bool) -> list[int]:
        """Return the node and, to leave a bare majority, some of its peers.

        The nodes that return are behind, so the next leader is a peer that stays. A former leader
        stays if possible, because it may remember something of its earlier term.
        """
        peers = [each for each in self._cluster.nodes if each != node and each not in self._out]
        random.shuffle(peers)
        count = (len(self._cluster.nodes) - 1) // 2 if is_bare else 1
        return [node, *sorted(peers, key=self._struck.__contains__)][:count]

    async def _isolate(self, side: list[int], *, writes: int = 0, is_one_way: bool = False) -> None:
        """Cut off `side`, whose first node gets the writes. What is on its way to it still arrives."""
        cluster = self._cluster
        rest = [node for node in cluster.nodes if node not in side]
        outgoing = [(source, target) for source in side for target in rest]
        incoming = [] if is_one_way else [(target, source) for source, target in outgoing]
        await self._cut(outgoing, muted=side)
        shape = "one-way" if is_one_way else "one" if len(side) == 1 else "half"
        details = describe_cuts(cluster, shape, [*outgoing, *incoming])
        cluster.begin(*side, details=details, step=f"partition-{shape}")
        self._note_out(side)
        if writes:
            cluster.send_writes(side[0], writes)
        await trio.sleep(2 * self._style.latency_s)
        await self._cut([*outgoing, *incoming], muted=side)

    def _note_out(self, nodes: list[int]) -> None:
        self._out = self._cluster.targets = nodes
        self._cluster.steering.drop_bursts()

    async def _cut(self, cuts: Sequence[Cut], *, muted: Collection[int] = ()) -> None:
        def change(network: Network) -> None:
            latency_s = self._style.latency_s
            for link in permutations(self._cluster.nodes, 2):
                network.slow(*link, delay_s=latency_s, jitter_s=latency_s / 2)
            cut_links(cuts, network)

        if self._late is not None:
            self._late.cuts = [cut for cut in cuts if cut[0] in muted]
        await self._cluster.set_links(change, counts=Ability.CUT)


class KillNewLeaders(PartitionNewLeaders):
    """Kills the leader, and then the nodes that have just voted for its successor or followed it."""

    variant_of, family = "kill", "crash"
    needs = (Need.KILL, Ability.CUT, Ability.SLOW)

    def _draw_style(self, random: Random) -> _Style:
        """Take few steps, because restarts are slow, and strike before much has been stored."""
        self._down = list[int]()
        self._killed_at = trio.current_time()
        steps, mean = random.choice((2, 2, 3)), random.choice((0.3, 0.3, 2))
        return replace(_Style.draw(random), steps=steps, serving_share=0.45, messages_mean=mean)

    @property
    def actions(self) -> Actions:
        """The kills, and the partitions of the last steps."""
        kills: Actions = {
            "kill": self._kill_next,
            "kill-others": partial(self._kill_next, hits_others=True),
        }
        return {**super().actions, **kills}

    def _draw_strike(self, random: Random, *, is_last: bool) -> tuple[str, dict[str, Any]]:
        return "kill-others" if is_last and random.random() < 0.9 else "kill", {}

    async def _kill_next(
        self,
        cluster: ClusterControl,
        random: Random,
        *,
        hits_others: bool = False,
        serves: bool = False,
        messages: _Count = 0,
    ) -> None:
        node = await self._let_work(random, serves=serves, messages=messages)
        elapsed_s = trio.current_time() - self._killed_at
        if self._restarts.child_tasks:  # a node that is starting must not be killed
            await self._isolate(
                self._side(node, random, is_bare=True), writes=self._style.burst_max
            )
        elif hits_others:
            await self._kill([each for each in cluster.nodes if each != node])
            # With a head start, the former leader runs for the term that `node` has won.
            self._restart([each for each in self._down if each not in self._out], elapsed_s / 2)
            await self._isolate([node])
        else:
            await self._kill([node])
            await self._cut(())
            self._note_out([node])

    async def _kill(self, nodes: Sequence[int]) -> None:
        self._cluster.end()
        self._killed_at = trio.current_time()
        await self._cluster.kill(*self._cluster.colocated(*nodes))
        self._down = [*dict.fromkeys([*self._down, *nodes])]

    def _note_out(self, nodes: list[int]) -> None:
        super()._note_out(nodes)
        self._restart([node for node in self._down if node not in nodes], 0.0)

    def _restart(self, nodes: Sequence[int], delay_s: float) -> None:
        async def restart() -> None:
            await self._cluster.sleep(delay_s)
            # A node may become healthy only when the partitions have healed.
            grace_s = ELECTION_TIMEOUT_S * len(self._cluster.nodes)
            await self._cluster.start(*self._cluster.colocated(*nodes), grace_s=grace_s)

        if nodes:
            self._down = [node for node in self._down if node not in nodes]
            self._restarts.start_soon(restart)
