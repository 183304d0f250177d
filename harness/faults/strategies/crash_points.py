"""Crash nodes between two of their file operations, and again while they recover.

A disk holds back the operation that follows a wanted point, and all later changes. To the server
this is only a slow disk, so the crash is exact however long gong takes to notice and send SIGKILL.
"""

import os
from collections import Counter
from collections.abc import Collection, Sequence
from contextlib import suppress
from random import Random
from signal import SIGKILL
from typing import Final

import trio
from msgspec import UNSET, UnsetType

from gong.harness.cluster.disk.tripwire import follows_metadata
from gong.harness.faults.actions.disk import NO_MATCH, PowerCut
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.fault import Fault, Need, Placement
from gong.harness.faults.plan import REPLAY_WAIT_S, WAIT_S, Crash

_CRASHES_MAX: Final = 5
"""One crash under load, and the rest in the recoveries that follow it."""
_SLOW_RECOVERY_S: Final = 2.0
"""Nodes that have been down for this long are not crashed again. A minority gets twice as long."""
_RELAPSE_SHARE: Final = 1 / 3
"""The share of the recoveries after which the nodes crash again, once they have written a little.
That shows a recovery that appends to a torn log, or that leaves its records to be replayed again."""
_RELAPSE_CHANGES: Final = (2, 4, 8, 16)
"""How many changes and syncs each node makes between its recovery and such a crash."""
_RELAPSE_WAIT_S: Final = 2.0
_RELAPSE_HASTE: Final = 100.0
"""Such a crash spares the tried points only for a moment."""
_IDLE_S: Final = 1.0
"""Among other faults, this one gives up its turn if no node has touched a file for this long."""
_FEW_POINTS: Final = 4
_WAIT_PER_POINT_S: Final = 0.6
"""A cluster that has few points left to try leaves the time to other faults."""
_GATHER_S: Final = 1.5
"""How long the first node at a point waits for a majority."""
_STRAGGLER_S: Final = 0.2
_LOOK_AGAIN_S: Final = 0.05
_NO_WRITES: Final = "gong saw no file operations under node.data; store the server's data there"


class CrashPoints(Fault):
    """Kills nodes or cuts their power at a crash point, preferring those that are untried."""

    needs = (Need.KILL, Need.DISK)
    # A node that catches up after another fault has crash points of its own.
    placement = (Placement.EVERY_ROUND, Placement.DURING_RECOVERY)
    marks_start = is_momentary = chooses_moment = True
    tests_failover, family = False, "crash"
    kills = cuts_power = True
    pattern = ""
    """If this regular expression is set, the fault takes all points that it matches, and no other."""

    @classmethod
    def without(cls, kind: str) -> type[Fault] | None:
        """Return a fault that only kills, if power cuts are left out."""
        return KillPoints if kind == PowerCut.name and not cls.pattern else None

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Wait for a point, crash the nodes that reach it, and restart them."""
        self._cluster, self._random = cluster, random
        replicas = cluster.colocated(*cluster.nodes)
        self._disks = dict(zip(replicas, cluster.disks(*replicas), strict=True))
        self._coverage = cluster.stats.crash_points
        self._stored = (cluster.planned.crashes or ()) if cluster.planned else ()
        self._done: list[Crash] = []
        self._may_crash = True
        self._spared_in_recovery: list[str] | None = None
        """None unless the nodes are recovering."""
        self._changes_since_recovery: int | UnsetType = UNSET
        nodes, point = cluster.colocated(*cluster.targets or cluster.nodes), None
        wait_s = (cluster.planned and cluster.planned.wait_s) or None
        await self._learn()
        if wait_s and len(cluster.nodes) > 1 and not self._stored:
            if (
                self._coverage.tried
                and self._coverage.untried <= _FEW_POINTS
                and random.randrange(4)
            ):
                return
            wait_s = min(wait_s, _IDLE_S + _WAIT_PER_POINT_S * self._coverage.untried)
        self._haste = WAIT_S / (wait_s or WAIT_S)
        limit_s = REPLAY_WAIT_S if self._stored else wait_s or WAIT_S
        try:
            with trio.move_on_at(min(cluster.deadline, trio.current_time() + limit_s)):
                point = await self._wait_for_point(
                    nodes, may_yield=bool(wait_s and not self._stored)
                )
            while point is not None and (nodes := await self._crash(point, nodes)):
                point = await self._recover(nodes) or await self._relapse(nodes)
        finally:
            with trio.CancelScope(shield=True):  # a server that is held cannot even be killed
                await self._aim(self._disks, ())
                for disk in self._disks.values():
                    await disk.note_recovered()
                await self._learn()
        cluster.stats.note_missed(self.name, self._stored[len(self._done) :])

    async def _wait_for_point(self, nodes: Sequence[int], *, may_yield: bool = False) -> str | None:
        began, before = trio.current_time(), self._coverage.seen
        while True:
            waited_s = trio.current_time() - began
            if may_yield and self._coverage.seen == before and (not before or waited_s > _IDLE_S):
                return None
            if reached := await self._aim_at_next(nodes, waited_s * self._haste):
                return min(reached.values(), key=self._coverage.seen.__getitem__)
            await trio.sleep(_LOOK_AGAIN_S)
            await self._learn()

    async def _learn(self) -> None:
        counts = [await disk.crash_points() for disk in self._disks.values()]
        self._coverage.seen = sum(counts, Counter())
        reasons = self._cluster.stats.not_injected
        if not self._coverage.seen:
            reasons[self.name] = _NO_WRITES
        elif self.pattern:
            reasons[self.name] = NO_MATCH
        elif reasons.get(self.name) == _NO_WRITES:
            del reasons[self.name]

    async def _aim_at_next(self, nodes: Sequence[int], waited_s: float) -> dict[int, str]:
        """Aim at the points that qualify for the next crash, unless a node is already at one."""
        if reached := {n: point for n in nodes if (point := await self._disks[n].reached())}:
            await self._learn()
            # A disk also stops at a point that it has not seen before, which may not qualify.
            is_exact = self._stored or self.pattern or self._spared_in_recovery is not None
            spared = [] if is_exact else self._coverage.spared(waited_s)
            if wanted := {node: point for node, point in reached.items() if point not in spared}:
                return wanted
        done, coverage = len(self._done), self._coverage
        if self._stored:
            is_recovering = self._spared_in_recovery is not None
            due = self._stored[done : done + 1]
            await self._aim(
                nodes, [c.point for c in due if not (is_recovering and c.changes_since_recovery)]
            )
        elif self._may_crash and trio.current_time() < self._cluster.deadline:
            in_recovery = self._spared_in_recovery
            spared = coverage.spared(waited_s) if in_recovery is None else in_recovery
            if self.pattern:  # a recovery would otherwise be crashed at one point again and again
                spared = [] if in_recovery is None else [crash.point for crash in self._done]
            await self._aim(nodes, spared, is_inverted=True)
        return {}

    async def _aim(
        self, nodes: Collection[int], points: Sequence[str], *, is_inverted: bool = False
    ) -> None:
        for node in nodes:
            await self._disks[node].aim(points, is_inverted=is_inverted, pattern=self.pattern)

    def _choose(self, point: str) -> Crash:
        """Alternate between kills and power cuts at each point."""
        if self._stored:
            return self._stored[len(self._done)]
        # A power cut may undo a change to a name, so a kill shows more there.
        cuts_power = (self._coverage.tries(point) + follows_metadata(point)) % 2 == 0
        cuts_power = self.cuts_power and (cuts_power or not self.kills)
        return Crash(
            point=point,
            how="power cut" if cuts_power else "kill",
            together=not self._coverage.tried[point] or self._random.random() < 0.5,
            seed=self._random.choice([None, self._random.getrandbits(32)]) if cuts_power else None,
            changes_since_recovery=self._changes_since_recovery,
        )

    async def _gather(self, crash: Crash, nodes: Sequence[int]) -> list[int]:
        """Return the nodes to crash, which are held at the point, and let the others go on."""
        await self._aim(nodes, [crash.point])
        deadline = trio.current_time() + _GATHER_S * crash.together
        while True:
            held = [node for node in nodes if await self._disks[node].reached()]
            if 2 * len(held) > len(self._disks):
                deadline = min(deadline, trio.current_time() + _STRAGGLER_S)
            if len(held) == len(nodes) or trio.current_time() >= deadline:
                break
            await trio.sleep(_LOOK_AGAIN_S)
        if held and not crash.together:
            held = [self._random.choice(held)]
        held = self._cluster.running(*self._cluster.colocated(*held))
        await self._aim([node for node in nodes if node not in held], ())
        return held

    async def _crash(self, point: str, nodes: Sequence[int]) -> list[int]:
        """Crash some of the nodes at the point, and return them."""
        cluster, crash = self._cluster, self._choose(point)
        if not (held := await self._gather(crash, nodes)):
            return []
        if not self._done:
            self._crashed_at = trio.current_time()
        self._done.append(crash)
        self._coverage.tried[point] += 1
        self._coverage.unrecovered = str(crash)
        if not self._stored:
            cluster.store_crashes(tuple(self._done))
        cluster.begin(*held, details={"crash_point": str(crash)})
        with trio.CancelScope(shield=True):
            await self._kill(held)
        for disk in cluster.disks(*held):
            # After a kill the kernel writes everything back, so each loss belongs to one crash.
            await (disk.sync() if crash.how == "kill" else disk.cut_power(crash.seed))
        return held

    async def _kill(self, nodes: Sequence[int]) -> None:
        """Kill held nodes. `cluster.kill` alone would wait forever for their system calls."""
        cluster = self._cluster
        cluster.allow_exit(*nodes)
        processes = [process for node in nodes for process in cluster.processes(node)]
        for process in processes:
            with suppress(ProcessLookupError):
                os.kill(process, SIGKILL)
        for disk in cluster.disks(*nodes):
            await disk.note_crash()
        await cluster.kill(*nodes)
        cluster.allow_exit(*nodes, is_allowed=False)

    async def _recover(self, nodes: Sequence[int]) -> str | None:
        """Start the nodes. Return the next point if one reaches it before all are healthy."""
        point, self._changes_since_recovery = None, UNSET

        async def watch() -> None:
            nonlocal point
            while not all(map(self._cluster.processes, nodes)):  # noqa: ASYNC110
                await trio.sleep(_LOOK_AGAIN_S)  # a launch must not be interrupted
            point = await self._wait_for_point(nodes)
            starting.cancel_scope.cancel()

        limit_s = _SLOW_RECOVERY_S * (2 if 2 * len(nodes) < len(self._disks) else 1)
        is_quick = trio.current_time() - self._crashed_at < limit_s
        self._may_crash = is_quick and len(self._done) < _CRASHES_MAX
        self._spared_in_recovery = self._coverage.spared_in_recovery(self._random)
        await self._aim_at_next(nodes, 0.0)
        async with trio.open_nursery() as starting:
            starting.start_soon(watch)
            await self._cluster.start(*nodes)
            self._coverage.recoveries += 1
            self._coverage.unrecovered = ""
            starting.cancel_scope.cancel()
        return point

    async def _relapse(self, nodes: Sequence[int]) -> str | None:
        """Sometimes let recovered nodes make a few changes, and return the point that follows."""
        if self._stored:
            due = self._stored[len(self._done) :]
            changes = due[0].changes_since_recovery if due else UNSET
        else:
            is_first = not any(crash.changes_since_recovery for crash in self._done)
            is_wanted = is_first and self._random.random() < _RELAPSE_SHARE
            changes = self._random.choice(_RELAPSE_CHANGES) if is_wanted else UNSET
        if not changes:
            return None
        await self._aim(nodes, ())
        for node in nodes:
            await self._disks[node].note_recovered()
        self._changes_since_recovery, self._haste = changes, _RELAPSE_HASTE
        self._may_crash, self._spared_in_recovery = True, None
        limit_s = REPLAY_WAIT_S if self._stored else _RELAPSE_WAIT_S
        with trio.move_on_at(min(self._cluster.deadline, trio.current_time() + limit_s)):
            wanted = await self._changes(nodes) + changes * len(nodes)
            while await self._changes(nodes) < wanted:  # noqa: ASYNC110 - the disks only count
                await trio.sleep(_LOOK_AGAIN_S)
            return await self._wait_for_point(nodes)
        return None

    async def _changes(self, nodes: Sequence[int]) -> int:
        """Return the number of changes and syncs that these nodes have made so far."""
        return sum([(await self._disks[node].crash_points()).total() for node in nodes])


class KillPoints(CrashPoints):
    """Takes the place of `CrashPoints` in a run that leaves power cuts out."""

    name, cuts_power = CrashPoints.name, False


class PowerCutPoints(CrashPoints):
    """Only cuts the power at crash points."""

    kills = False
