"""The drill `thin-quorums`, which lets no message reach more nodes than it must.

A protocol's rules for elections matter only if the nodes disagree, and a broadcast that reaches all of
them ends the disagreement. The drill therefore chooses an *audience* for each new leader. The leader
is either alone, or forms a group that lacks one node for a majority, or has a bare majority. The links
have a delay, so even the leader's first message reaches only that audience. The other nodes elect the
next leader, which gets the same treatment.

In a system without leaders, a node that has just received a write takes the leader's place.
"""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from itertools import product
from random import Random
from statistics import median
from typing import Annotated, Final, Literal

import trio
from msgspec import UNSET, Meta

from gong.harness.cluster.network.interface import Ability, Network
from gong.harness.cluster.network.partitions import Cut, apart, cut_links
from gong.harness.cluster.network.traffic import traffic_of
from gong.harness.faults.actions.partition_steps import describe_cuts
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.drills.drill import Drill
from gong.harness.faults.drills.timing import DELAY_MIN_S, delay_links, heartbeat_s
from gong.harness.faults.fault import Actions, Need
from gong.harness.faults.moments.traffic import wait_messages
from gong.harness.faults.plan import Moment, Step
from gong.harness.faults.strategies.late_messages import LateMessages
from gong.harness.streams import stream

type Reach = Literal["none", "too few", "just enough"]
type _Count = Annotated[int, Meta(ge=0, le=1000)]

STEPS: Final = 10
"""The audiences of a trial. The reads that follow make all nodes agree again."""
RESETS: Final = "break"
_ONE_WAY: Final = "partition-one-way"
_BRIDGE: Final = "partition-bridge"
_DELAYS_BEATS: Final = (0.15, 0.15, 0.3, 0.6)
"""The delays of the links, in heartbeats. With the longest, a leader sends its next heartbeat before
the last one has been acknowledged, but more votes are split."""
_SERVING_BEATS: Final = 4
"""The mean time for which a leader keeps an audience that is just enough."""
_ELECTIONS_MAX: Final = 3
"""A step waits for a new leader for this multiple of the time that an election usually takes."""
_LATE_SHARE: Final = 0.02
"""Between Maelstrom nodes, so many of the messages on intact links also arrive much later."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Style:
    """How a trial draws the options of its steps. A bug needs fitting choices several times in a row."""

    reaches: Sequence[Reach]
    writes: Sequence[int] = (1,)
    serving_share: float = 0.0
    waiting_share: float = 0.0
    late_share: float = 0.0
    one_way_share: float = 0.0
    reset_share: float = 1.0

    def draw(self, nodes: int, random: Random) -> dict[str, object]:
        shares = {
            "serves": self.serving_share,
            "is_late": self.late_share,
            "is_one_way": self.one_way_share,
            "resets": self.reset_share,
        }
        options = {"reach": random.choice(self.reaches), "writes": random.choice(self.writes)}
        if random.random() < self.waiting_share:  # between one and four round trips to a majority
            options["messages"] = random.randint(nodes // 2, 4 * (nodes // 2))
        return options | {name: True for name, share in shares.items() if random.random() < share}


_STYLES: Final = {
    # An entry reaches a majority under a later leader, and is still replaced (figure 8 of the Raft paper).
    "rival entries": _Style(reaches=("too few",), waiting_share=0.4),
    "lost responses": _Style(reaches=("just enough",), late_share=0.3, one_way_share=1.0),
    # After a burst has been discarded, a log is shorter than its leader and old responses remember.
    "short terms": _Style(
        reaches=("none", "none", "too few", "just enough"),
        writes=(1, 1, 8),
        serving_share=0.5,
        one_way_share=0.3,
    ),
    "late responses": _Style(
        reaches=("too few", "too few", "just enough"),
        writes=(1, 1, 5),
        waiting_share=0.4,
        late_share=0.5,
        one_way_share=1.0,
        reset_share=0.3,
    ),
}


class ThinQuorums(Drill):
    """Cuts the links of each new leader, so that it reaches at most a bare majority."""

    needs = (Need.REQUESTS, Ability.CUT, Ability.SLOW)
    nodes_min, variant_of, family, affects = 3, "partition", "partition", "traffic"
    counts_traffic = True
    optional = (_ONE_WAY, _BRIDGE, RESETS, "reorder", "slow")

    @property
    def actions(self) -> Actions:
        """The actions for the leaders that cause the damage, and for those that show it."""
        return {"limit": self._limit, "read": self._read}

    def propose(self, cluster: ClusterControl, random: Random) -> Iterator[Step]:
        """Propose a step for each new leader, or for each new audience of a leader that stays."""
        names = random.sample(list(_STYLES), len(_STYLES))
        name = min(names, key=cluster.stats.styles.count)
        cluster.stats.styles.append(name)
        style, wait_s = _STYLES[name], 0.0
        if not self._has_leaders:  # a proposer must get through some of its phases
            style = replace(style, waiting_share=0.8)
        for _ in range(STEPS):
            options = style.draw(len(cluster.nodes), random)
            if self._has_leaders:
                at = Moment("election", within_s=wait_s, is_optional=True) if wait_s else UNSET
                yield Step(kind="limit", at=at, options=options, stays=True)
            else:
                yield Step(kind="limit", start_s=wait_s, options=options, stays=True)
            wait_s = round(self._wait_s(cluster.stats.elections_s, random), 3)
        may_diverge = self._has_leaders and "too few" in style.reaches
        for _ in range(len(cluster.nodes) // 2 + 1 if may_diverge else 0):
            at = Moment("election", within_s=wait_s, is_optional=True)
            yield Step(kind="read", at=at, stays=True)
            wait_s = round(self._wait_s(cluster.stats.elections_s, random), 3)

    def _wait_s(self, elections_s: Sequence[float], random: Random) -> float:
        if self._deposed_at is None:
            return (1 + random.expovariate(1 / (_SERVING_BEATS - 1))) * self._beat_s
        return _ELECTIONS_MAX * median(elections_s) if elections_s else self.ledger.patience_s

    async def perform_trial(self, cluster: ClusterControl, random: Random) -> None:
        """Perform the steps, heal the links, and read what the trial has written."""
        own = stream(random.random(), "trial")  # a replay draws nothing for its steps
        self._cuts: list[Cut] = []
        self._leaders: list[int] = []
        self._readers: list[int] = []
        self._checked = 0
        """The number of acknowledged writes when a new leader was last asked for one."""
        self._deposed_at: float | None = None
        """When the last step left a leader without a majority, if it did."""
        self._late: LateMessages | None = None
        with trio.move_on_at(cluster.deadline):
            self._beat_s = await heartbeat_s(cluster, self.ledger.timeout_s)
            delay_s = own.choice(_DELAYS_BEATS) * self._beat_s
            self._delay_s = DELAY_MIN_S if "slow" in self.left_out else delay_s
            self._has_leaders = bool(await cluster.leaders()) or cluster.has_leaders
            async with trio.open_nursery() as self._requests:
                with ExitStack() as stack:
                    if traffic := traffic_of(cluster.network):
                        share = 0 if "reorder" in self.left_out else _LATE_SHARE
                        self._late = LateMessages(traffic, share, own)
                        stack.enter_context(self._late.keeping())
                    await self._set_cuts(cluster, [], [])
                    await super().perform_trial(cluster, random)
                    await trio.sleep(_SERVING_BEATS * self._beat_s)
                self._requests.cancel_scope.cancel()
            await self.heal_and_read(cluster, own)

    async def _limit(
        self,
        cluster: ClusterControl,
        random: Random,
        *,
        reach: Reach,
        serves: bool = False,
        writes: _Count = 0,
        messages: _Count = 0,
        is_late: bool = False,
        is_one_way: bool = False,
        resets: bool = False,
    ) -> None:
        """Limit the leader to an audience, and send requests to both sides.

        If it `serves`, it first commits a write, and the other nodes do not learn of that commit.
        It then receives a number of `messages`, so that it has partly repaired its followers. Only the
        audience gets its further `writes`. With `is_late`, the responses of one node are withheld.
        With `resets`, the data that the previous step has withheld is lost.
        """
        leader = await self._find_leader(cluster, random)
        await self._let_work(cluster, leader, random, serves=serves, messages=messages)
        for _ in range(writes):
            self._requests.start_soon(self.ledger.write, leader, random)

        peers = random.sample([n for n in cluster.nodes if n != leader], len(cluster.nodes) - 1)
        peers.sort(key=self._leaders[-2:].__contains__)  # so the predecessor may lead again
        enough = len(cluster.nodes) // 2
        size = {"none": 0, "too few": max(0, enough - 1), "just enough": enough}[reach]
        audience, others = peers[:size], peers[size:]
        # An audience that is just enough must be able to vote for one of the others.
        is_bridge = size == enough and _BRIDGE not in self.left_out
        cuts = [*product([leader] if is_bridge else [leader, *audience], others)]
        is_one_way &= _ONE_WAY not in self.left_out
        incoming = [] if is_one_way else [(target, source) for source, target in cuts]
        is_late &= _ONE_WAY not in self.left_out
        late = [(node, leader) for node in audience[:1] if is_late]
        await self._set_cuts(cluster, cuts, late, resets=resets)
        details = describe_cuts(cluster, "thin", [*self._cuts, *incoming]) | {"reach": reach}
        cluster.begin(leader, details=details, step="partition-thin")
        self._deposed_at = trio.current_time() if self._has_leaders and size < enough else None
        # A node that forwards its write to the leader gets no response, and may send it again.
        for node in others if size == enough else ():
            self._requests.start_soon(self.ledger.write, node, random)
        if incoming:  # what is already on its way to the leader still arrives
            await trio.sleep(2 * self._delay_s)
            await self._set_cuts(cluster, [*cuts, *incoming], late)

    async def _read(self, cluster: ClusterControl, random: Random) -> None:
        """Read through the leader, and cut it off. A replica may show its state only while it leads."""
        leader = await self._find_leader(cluster, random)
        if not cluster.event:  # this leader may have no majority
            await self._set_cuts(cluster, [], [])
            cluster.end()
        with trio.move_on_after(self.ledger.timeout_s):
            await self.ledger.read_uncertain(leader, random)
        self._readers = [*dict.fromkeys([leader, *self._readers])]
        minority = self._readers[: (len(cluster.nodes) - 1) // 2]
        cuts = apart(minority, [node for node in cluster.nodes if node not in minority])
        await self._set_cuts(cluster, [*cuts], [])
        cluster.begin(leader, details=describe_cuts(cluster, "thin", cuts), step="partition-thin")
        self._deposed_at = trio.current_time()

    async def _find_leader(self, cluster: ClusterControl, random: Random) -> int:
        """Return the node that has just been elected, or else one that still leads, or else any."""
        nodes: list[int] = []
        if cluster.event:
            nodes = [cluster.event.node]
            if self._deposed_at is not None:
                cluster.stats.elections_s.append(trio.current_time() - self._deposed_at)
        elif self._has_leaders:
            has_majority = self._leaders and self._deposed_at is None
            nodes = self._leaders[-1:] if has_majority else await cluster.leaders()
        self._leaders.append(cluster.host_of(random.choice(nodes or cluster.nodes)))
        return self._leaders[-1]

    async def _let_work(
        self, cluster: ClusterControl, leader: int, random: Random, *, serves: bool, messages: int
    ) -> None:
        """Let the leader use the majority that has elected it."""
        # A read may enter the log, so it is sent only if the leader can have missed a commit.
        if cluster.event and self.ledger.acknowledged[self._checked :]:
            self._checked = len(self.ledger.acknowledged)
            self._requests.start_soon(self.ledger.read_latest, leader)
        if serves:
            await self._let_serve(leader, random)
        if not self._has_leaders:
            self._requests.start_soon(self.ledger.write, leader, random)
        cut_off = [source for source, target in self._cuts if target == leader]
        with trio.move_on_after(_SERVING_BEATS * self._beat_s):
            await wait_messages(cluster.network, leader, messages, cut_off)

    async def _let_serve(self, leader: int, random: Random) -> None:
        """Write through the leader, and read through its predecessor, which may not know of it."""
        with trio.move_on_after(_SERVING_BEATS * self._beat_s):
            await self.ledger.write(leader, random)
        if former := [node for node in self._leaders if node != leader]:
            self._requests.start_soon(self.ledger.read_latest, former[-1])

    async def _set_cuts(
        self, cluster: ClusterControl, cuts: list[Cut], late: list[Cut], *, resets: bool = False
    ) -> None:
        """Replace the cuts. The messages on the `late` links may arrive in a later step."""
        before, self._cuts = self._cuts, [*cuts, *late]

        def change(network: Network) -> None:
            delay_links(cluster, self._delay_s, network)
            # A cut holds a TCP stream back, but would drop a Maelstrom message.
            cut_links(cuts if self._late else self._cuts, network)

        if resets and RESETS not in self.left_out and cluster.supports(Ability.BREAK):
            for link in before:
                if link not in self._cuts:
                    cluster.network.break_connections(*link)
        if self._late:
            self._late.cuts = self._cuts
        await cluster.set_links(change, counts=Ability.CUT)
