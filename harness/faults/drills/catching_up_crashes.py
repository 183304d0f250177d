"""The drill that crashes a follower after each file operation with which it catches up.

Installing a snapshot takes several steps: the follower stores it, renames it, and discards its log. A
crash at a random time seldom falls between two of them. A trial therefore crashes the follower after
the first operation that has had no crash yet. The leader then usually sends the snapshot again, so the
trial goes on to the next operation. The drill is complete when a trial gets through without finding any.
"""

from collections.abc import Iterator
from math import inf
from random import Random
from typing import Final, Literal

from gong.harness.cluster.disk.tripwire import operations_at
from gong.harness.faults.actions.crashes import crash
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.drills.catching_up import WRITES, CatchingUp
from gong.harness.faults.drills.work import Background
from gong.harness.faults.fault import Actions, Need
from gong.harness.faults.moments.watch import FILE, Choice, Event
from gong.harness.faults.plan import Moment, Step

CRASHES_MAX: Final = 12
"""The crashes of one trial. They include those after the file operations of the follower's recovery."""
_REST: Final = "any later file operations"
"""The target that is hit by a trial which finds no new operation."""


class CatchingUpCrashes(CatchingUp):
    """Like `catching-up`, but crashes the follower after each of its file operations in turn."""

    needs = (*CatchingUp.needs, Need.DISK)
    optional = ("power-cut", "break", "kill-all")
    _background: Background | None = None
    _has_caught_up = False

    @property
    def actions(self) -> Actions:
        """The steps of `catching-up`, and three that come before its `catch-up`."""
        return {
            **super().actions,
            "reconnect": self._reconnect,
            "crash": self._crash,
            "restart": self._restart,
        }

    def propose(self, cluster: ClusterControl, random: Random) -> Iterator[Step | Choice]:
        """Propose a trial, and note its targets in the `hits` of the run."""
        hits, focus = cluster.stats.survey.hits, cluster.stats.survey.focus
        if hits.get(_REST):
            if focus:
                return  # the search needs no more
            hits.clear()
        hits[_REST] = 0
        done = {*hits, *(focus.met if focus else ())}
        victim = random.choice([n for n in cluster.nodes if not cluster.leads(n)] or cluster.nodes)

        def step(kind: str, **options: object) -> Step:
            return Step(kind=kind, target=victim, options=options, stays=True)

        def crash_at(event: Event) -> Step:
            # A kill after a sync would leave the same files as a kill before it.
            if _operation(event).startswith("fsync ") and "power-cut" not in self.left_out:
                return step("crash", how="power cut")
            return step("crash", how="kill")

        yield step("write")
        yield step("leave-behind")
        yield step("change", count=WRITES)
        yield step("snapshot", withholds=False)
        at = Moment(FILE, nodes="same", within_s=cluster.system.start_timeout_s)
        for crashes in range(CRASHES_MAX):
            yield step("reconnect", restarts=True) if crashes else step("reconnect")
            yield Choice(at, crash_at, lambda event: inf if _operation(event) in done else 0)
            if not cluster.event:
                # After a crash, the follower may have needed no snapshot any more.
                hits[_REST] = int(self._has_caught_up and not crashes)
                break
            done.add(operation := _operation(cluster.event))
            hits[operation] = 1
        yield step("restart")
        yield step("catch-up", wait_s=0, crashes=False)
        yield step("lead")

    async def _reconnect(
        self, cluster: ClusterControl, random: Random, *, restarts: bool = False
    ) -> None:
        """Let the victim catch up as soon as the next step has aimed its disk."""
        victim, self._has_caught_up = self._victim(), False
        majority = [*self._others()[: len(cluster.nodes) // 2], victim]

        async def catch_up() -> None:
            await self._keep_together(majority)
            if restarts:
                await self._start_victim(cluster)
            is_serving = await self._find_server(majority, random)
            await self._settle()  # it may go on to remove its old files
            self._has_caught_up = is_serving

        self._background = Background(cluster, catch_up)

    async def _crash(
        self, cluster: ClusterControl, random: Random, *, how: Literal["kill", "power cut"]
    ) -> None:
        """Crash the victim at the point at which it is held."""
        if self._background:
            self._background.cancel()
        # A system that cannot lose all nodes at once may keep some of its state only in memory.
        if how != "kill" or "kill-all" in self.left_out:
            self.ledger.hold.damaged.add(self._victim())
        await crash(cluster, random, how=how)

    async def _restart(self, cluster: ClusterControl, _random: Random) -> None:
        """Start the victim if it has crashed."""
        if self._background:
            await self._background.finish()
        self._background = None
        await self._start_victim(cluster)

    async def _start_victim(self, cluster: ClusterControl) -> None:
        await cluster.start(self._victim())
        cluster.stats.crash_points.unrecovered = ""


def _operation(event: Event) -> str:
    """Return the last file operation before a crash point."""
    return operations_at(event.text)[0]
