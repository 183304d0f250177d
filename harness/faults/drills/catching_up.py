"""The drill that makes a snapshot matter: it is taken under writes, sent, installed and then served.

Under an ordinary load, later writes repair what a snapshot has damaged, and a follower that has
installed one seldom leads before it restarts. This drill therefore owns its keys, and arranges the logs
so that only that follower can win the next election.
"""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from functools import partial
from itertools import product
from random import Random
from statistics import median
from typing import Annotated, Any, ClassVar, Final

import trio
from msgspec import Meta

from gong.harness.cluster.network.interface import CLIENTS, Ability
from gong.harness.cluster.network.partitions import Cut, apart, cut_links
from gong.harness.faults.actions.partition_steps import describe_cuts
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.drills.drill import Drill
from gong.harness.faults.drills.tour import HAND_OVER
from gong.harness.faults.drills.work import BATCH, Work
from gong.harness.faults.fault import Actions, Need, Needs
from gong.harness.faults.moments.watch import Choice
from gong.harness.faults.plan import Step
from gong.harness.streams import stream

WRITES: Final = 120
"""The writes that a follower misses. A test must make the server keep fewer entries of its log."""
_WRITERS: Final = 3
"""The clients that write at the same time."""
_RACING_MAX: Final = 10
"""The writes of each key while a snapshot is taken."""
_SETTLE_SHARE: Final = 0.02
"""Within this share of the client's timeout, a healthy cluster has applied a write on all nodes."""
_FOR_STALLS: Final = ("pause", "stall-threads")
_STALL_ONE_IN, _STALL_MAX_S = 10, 0.01
"""In virtual time, a small snapshot takes almost no time. Stalled threads let writes overtake it."""
_STYLES: Final = {
    "install": (),
    "restart with retries": ("kill", "kill-all", "partition-clients"),
    "install with retries": ("partition-clients",),
    "install with a crash": ("kill",),
    "restart": ("kill", "kill-all"),
}
"""The kinds of trial, each with the faults that it needs in addition to partitions."""


class CatchingUp(Drill):
    """Leaves a follower behind a snapshot, lets it catch up, makes it the leader, and reads through it."""

    needs: Needs = (Need.REQUESTS, Need.KILL, Need.CLIENT_LINKS, Ability.CUT)
    nodes_min, variant_of, family = 3, "partition", "partition"
    affects = "reads from a node that had caught up"
    optional: ClassVar[tuple[str, ...]] = (
        "kill",
        "kill-all",
        "partition-clients",
        "break",
        *_FOR_STALLS,
    )

    @property
    def actions(self) -> Actions:
        """The steps of a trial, in their usual order."""
        return {
            "write": self._write,
            "leave-behind": self._leave_behind,
            "change": self._change,
            "snapshot": self._snapshot,
            "catch-up": self._catch_up,
            "lead": self._lead,
            "restart-all": self._restart_all,
            HAND_OVER: self._hand_over,
        }

    def propose(self, cluster: ClusterControl, random: Random) -> Iterator[Step | Choice]:
        """Propose a trial of the style that has had the fewest. The first one times the catching up."""
        stats, followers = cluster.stats, [n for n in cluster.nodes if not cluster.leads(n)]
        styles = [name for name, faults in _STYLES.items() if {*faults}.isdisjoint(self.left_out)]
        styles[1:] = random.sample(styles[1:], len(styles) - 1)
        stats.styles.append(style := min(styles, key=stats.styles.count))
        victim, withholds = random.choice(followers or cluster.nodes), style.endswith("retries")

        def step(kind: str, **options: object) -> Step:
            return Step(kind=kind, target=victim, options=options, stays=True)

        yield step("write")
        if style.startswith("install"):
            yield step("leave-behind")
            yield step("change", count=WRITES)
        else:
            yield step("change", count=0)
        may_stall = cluster.has_clocks and {*_FOR_STALLS}.isdisjoint(self.left_out)
        yield step("snapshot", withholds=withholds, stalls=may_stall and not withholds)
        if style.startswith("install"):
            usual_s = median(stats.catch_ups_s or [self.ledger.timeout_s])
            wait_s = round(usual_s * (random.random() if style.endswith("crash") else 1), 3)
            yield step("catch-up", wait_s=wait_s, crashes=style.endswith("crash"))
            yield step("lead")
        else:
            yield step("restart-all")
            yield from self.tour.steps()  # each node has started from a snapshot of its own

    async def perform_trial(self, cluster: ClusterControl, random: Random) -> None:
        """Perform the steps, heal the links, and read the keys again."""
        own = stream(random.random(), "trial")  # a replay draws nothing for its steps
        self._cluster, self._server = cluster, cluster.nodes[0]
        self._keys: list[Any] = []
        self._cuts: list[Cut] = []
        self._withheld: list[Cut] = []
        self._helpers: list[int] = []
        """The nodes with which the victim has formed a majority in order to catch up."""
        self._behind: list[int] = []
        self._majority: Sequence[int] = cluster.nodes
        self._has_tried_reading = False
        cluster.count_effect(0)
        cluster.stats.survey.presumes_snapshots = True
        with trio.move_on_at(cluster.deadline):
            async with trio.open_nursery() as self._retries:
                await super().perform_trial(cluster, random)
                await cluster.undo()
            await self.heal_and_read(cluster, own)
            # Shrinking may remove the step that reads. A trial without any work still has no effect.
            if (self._keys or self._behind) and not self._has_tried_reading:
                cluster.count_effect()

    def _victim(self) -> int:
        return self._cluster.host_of((self._cluster.targets or self._cluster.nodes)[0])

    def _others(self) -> list[int]:
        """Return the nodes other than the victim, with the one that has served last first."""
        others = [node for node in self._cluster.nodes if node != self._victim()]
        return sorted(others, key=lambda node: node != self._server)

    async def _find_server(self, nodes: Sequence[int], random: Random) -> bool:
        """Wait until one of the nodes, or else any node of the majority, has served a write."""
        server = await self.ledger.try_nodes(nodes, random, is_read=False)
        if server is None and not self._withheld:
            server = await self.ledger.hold_majority(self._majority, random)
        self._server = server or self._server
        return server is not None

    async def _write(self, _cluster: ClusterControl, random: Random) -> None:
        """Write the keys that the trial later changes. All nodes still get them."""
        before = len(self.ledger.keys.own)
        if await self._find_server(self._others(), random):
            for _ in range(BATCH):
                await self.ledger.write(self._server, random)
        self._keys = self.ledger.keys.own[before:]
        await self._settle()

    async def _leave_behind(self, _cluster: ClusterControl, random: Random) -> None:
        self._behind = [self._victim()]
        await self._keep_together(self._others())
        await self._find_server(self._others(), random)

    async def _change(
        self, _cluster: ClusterControl, random: Random, *, count: Annotated[int, Meta(ge=0)]
    ) -> None:
        """Delete some keys and extend others. Then fill the log with writes of further keys."""
        for key in self._keys[0::3]:
            await self.ledger.delete(self._server, key)
        for key in self._keys[1::3]:
            await self.ledger.extend(self._server, key)
        numbers = iter(range(count))

        async def fill() -> None:
            for _ in numbers:
                is_served = await self.ledger.write_from_load(self._server)
                if not (is_served or await self._find_server(self._others(), random)):
                    filling.cancel_scope.cancel()

        async with trio.open_nursery() as filling:
            for _ in range(_WRITERS):
                filling.start_soon(fill)

    async def _snapshot(
        self, cluster: ClusterControl, random: Random, *, withholds: bool, stalls: bool = False
    ) -> None:
        """Call the maintenance while writes go on, or while their responses are withheld."""
        keys, methods = self._keys[2::3], cluster.stats.survey.maintenance
        # gong cannot know which method takes a snapshot, and only the last snapshot counts.
        names = random.sample(methods, len(methods))
        if withholds:
            self._withheld = [(node, CLIENTS) for node in cluster.nodes]
            await self._set_cuts(self._cuts)
            for key in keys:
                self._retries.start_soon(self.ledger.extend, self._server, key)
            await self._settle()
            for name in names:
                await self._maintain(name, random)
            return
        with ExitStack() as stalling:
            for node in cluster.nodes if stalls and cluster.has_clocks else ():
                cluster.clock(node).starve(_STALL_ONE_IN, _STALL_MAX_S)
                stalling.callback(cluster.clock(node).end_starvation)
            for method in names or [""]:
                if await self._find_server(self._others(), random):
                    await self._race(keys, method, random)

    async def _race(self, keys: Sequence[Any], name: str, random: Random) -> None:
        """Call a method when the writes are in full flow. Without one, the server takes its own time."""
        is_flowing, is_over, began = trio.Event(), trio.Event(), trio.current_time()

        async def write(key: object) -> None:
            for number in range(_RACING_MAX):
                if is_over.is_set() or not await self.ledger.extend(self._server, key):
                    break
                if number:
                    is_flowing.set()
            is_flowing.set()

        async with trio.open_nursery() as writing:
            for key in keys:
                writing.start_soon(write, key)
            if name:
                if keys:
                    await is_flowing.wait()
                # Just after a response, the server would have no write that it is about to apply.
                await self._cluster.sleep(random.random() * (trio.current_time() - began))
                await self._maintain(name, random)
                is_over.set()

    async def _maintain(self, name: str, random: Random) -> None:
        async with trio.open_nursery() as calling:
            for node in (n for n in self._cluster.nodes if n not in self._behind):
                calling.start_soon(Work(self._cluster, self.ledger, node).perform, name, 1, random)

    async def _catch_up(
        self,
        cluster: ClusterControl,
        random: Random,
        *,
        wait_s: Annotated[float, Meta(ge=0)],
        crashes: bool,
    ) -> None:
        """Put the victim into a bare majority. It has caught up when that has stored a write.

        If no response can show that, or if the victim `crashes` on the way, this takes `wait_s`.
        """
        victim, began = self._victim(), trio.current_time()
        self._helpers = self._others()[: len(cluster.nodes) // 2]
        await self._keep_together([victim, *self._helpers])
        if crashes:
            await cluster.sleep(wait_s)
            await cluster.kill(victim)
            await cluster.start(victim)
            if "kill-all" in self.left_out:  # such a system may keep its state only in memory
                self.ledger.hold.damaged.add(victim)
        if self._withheld:
            with trio.move_on_after(wait_s):
                await self._find_server(self._helpers, random)
        elif await self._find_server([*self._helpers, victim], random) and not crashes:
            cluster.stats.catch_ups_s.append(trio.current_time() - began)

    async def _lead(self, cluster: ClusterControl, random: Random) -> None:
        """Put the victim into a majority in which only it has the last write, and read through it."""
        self._has_tried_reading = True
        victim = self._victim()
        others = sorted(self._others(), key=self._helpers.__contains__)
        self._withheld = [link for link in self._withheld if link[0] in self._helpers]
        await self._keep_together([victim, *others[: len(cluster.nodes) // 2]])
        if await self.tour.visit(self._majority, random, witness=victim) == victim:
            cluster.count_effect(int(cluster.leads(victim) or not cluster.has_leaders))

    async def _hand_over(self, cluster: ClusterControl, random: Random) -> None:
        """Let the next node lead, and read through it."""
        behind = [node for node in cluster.nodes if node not in self._majority]
        if majority := self.tour.next_majority(behind, random):
            self._withheld = []
            await self._keep_together(majority)
            await self.tour.visit(majority, random)

    async def _restart_all(self, cluster: ClusterControl, random: Random) -> None:
        """Make all nodes start from their snapshots, and read as soon as one serves."""
        self._has_tried_reading = True
        cluster.begin(*cluster.nodes, step="kill-all")
        await cluster.kill(*cluster.nodes)
        self._reset(self._withheld)
        await cluster.undo()
        self._cuts, self._withheld, self._majority = [], [], cluster.nodes
        if await self.tour.visit(cluster.nodes, random):
            cluster.count_effect()

    async def _keep_together(self, side: Sequence[int]) -> None:
        self._majority = side
        await self._set_cuts(apart(side, [n for n in self._cluster.nodes if n not in side]))

    async def _set_cuts(self, cuts: Sequence[Cut]) -> None:
        cluster, before = self._cluster, self._cuts
        self._cuts = [*cuts]
        # What a cut has held back would let the victim catch up without a snapshot.
        self._reset([link for link in before if link not in cuts])
        self._reset(
            [*product(cluster.nodes, [CLIENTS])] if self._withheld and self._helpers else []
        )
        await cluster.set_links(partial(cut_links, [*cuts, *self._withheld]))
        details = describe_cuts(cluster, "catch-up", [*cuts, *self._withheld])
        cluster.begin(self._victim(), details=details, step="partition-catch-up")

    def _reset(self, links: Sequence[Cut]) -> None:
        if "break" not in self.left_out and self._cluster.supports(Ability.BREAK):
            for link in links:
                self._cluster.network.break_connections(*link)

    async def _settle(self) -> None:
        await self._cluster.sleep(_SETTLE_SHARE * self.ledger.timeout_s)
