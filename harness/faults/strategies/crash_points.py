"""Crash nodes between two of their file operations, and again while they recover."""

from collections.abc import Callable, Iterator
from functools import partial
from math import inf
from random import Random
from typing import Final

import trio
from msgspec.structs import replace

from gong.harness.cluster.disk.tripwire import follows_metadata
from gong.harness.faults.actions.crashes import crash
from gong.harness.faults.actions.disk import PowerCut
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.fault import Actions, Fault, Kind, Need, Placement, Strategy, variant
from gong.harness.faults.moments.watch import FILE, Choice, Delay, Event, at_once
from gong.harness.faults.plan import WAIT_S, Moment, Step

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
_NO_WRITES: Final = "gong saw no file operations under node.data; store the server's data there"


class CrashPoints(Strategy):
    """Kills nodes or cuts their power at a crash point, preferring those that are untried."""

    needs = (Need.KILL, Need.DISK)
    # A node that catches up after another fault has crash points of its own.
    placement = (Placement.EVERY_ROUND, Placement.DURING_RECOVERY)
    chooses_moment = True
    tests_failover, family = False, "crash"
    kills = cuts_power = True
    pattern = ""
    """If this regular expression is set, the fault takes all points that it matches, and no other."""

    @classmethod
    def without(cls, kind: str) -> type[Fault] | None:
        """Return a fault that only kills, if power cuts are left out."""
        return KillPoints if kind == PowerCut.name and not cls.pattern else None

    @classmethod
    def at_event(cls, source: str, text: str) -> Kind:
        """Return a fault that takes only the crash points that match."""
        return variant(cls, pattern=text) if source == FILE else super().at_event(source, text)

    @property
    def actions(self) -> Actions:
        """A kill or a power cut of the nodes at a point."""
        return {"crash": crash}

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Perform the crashes, and wait for the last recovery."""
        self._coverage, self._random = cluster.stats.crash_points, random
        if not self._coverage.seen:  # the server may have begun to write since the last turn
            cluster.stats.not_injected.pop(self.name, None)
        await cluster.events.learn_crash_points()
        await super().inject(cluster, random)
        await cluster.undo()
        self._coverage.unrecovered = ""
        if not self._coverage.seen:
            cluster.stats.not_injected[self.name] = _NO_WRITES

    def propose(self, cluster: ClusterControl, random: Random) -> Iterator[Choice]:
        """Propose a crash under load, and then further ones in the recoveries and soon after them."""
        coverage, at = self._coverage, Moment(FILE, pattern=self.pattern, nodes="same")
        if wait_s := (cluster.planned and cluster.planned.wait_s) or None:
            if not coverage.seen:
                return
            if len(cluster.nodes) > 1:
                if coverage.tried and coverage.untried <= _FEW_POINTS and random.randrange(4):
                    return
                wait_s = min(wait_s, _IDLE_S + _WAIT_PER_POINT_S * coverage.untried)
        first = replace(at, within_s=wait_s or WAIT_S, idle_s=wait_s and _IDLE_S)
        yield Choice(first, self._crash, self._under_load(haste=WAIT_S / (wait_s or WAIT_S)))
        began, points, may_relapse = trio.current_time(), list[str](), True
        while cluster.targets and (point := _point(cluster)):
            points.append(point)
            is_minority = 2 * len(cluster.targets) < len(cluster.colocated(*cluster.nodes))
            is_quick = trio.current_time() - began < _SLOW_RECOVERY_S * (2 if is_minority else 1)
            if is_quick and len(points) < _CRASHES_MAX:
                # With a pattern, a recovery would otherwise be crashed at one point again and again.
                is_spared: Callable[[str], bool] = {*points}.__contains__
                if not self.pattern:
                    is_spared = coverage.sparing_in_recovery(random)
                yield Choice(replace(at, recovery="during"), self._crash, _sparing(is_spared))
                if _point(cluster):
                    continue
            coverage.recoveries += 1
            if not (may_relapse and random.random() < _RELAPSE_SHARE):
                return
            may_relapse, changes = False, random.choice(_RELAPSE_CHANGES)
            yield Choice(
                replace(at, recovery="after", skip=changes, within_s=_RELAPSE_WAIT_S),
                partial(self._crash, is_relapse=True),
                self._under_load(haste=_RELAPSE_HASTE),
            )

    def _under_load(self, *, haste: float) -> Delay:
        coverage = self._coverage
        seen, delays_s = coverage.seen, coverage.delays_under_load_s()

        def delay_s(event: Event) -> float:
            nonlocal seen, delays_s
            if coverage.seen is not seen:
                seen, delays_s = coverage.seen, coverage.delays_under_load_s()
            # Rounding limits how often the disks are aimed anew.
            return round(delays_s.get(event.text, 0.0) / haste * 2, 1) / 2

        return at_once if self.pattern else delay_s

    def _crash(self, event: Event, **options: object) -> Step:
        """Alternate between kills and power cuts at each point."""
        point, random = event.text, self._random
        # A power cut may undo a change to a name, so a kill shows more there.
        cuts_power = (self._coverage.tries(point) + follows_metadata(point)) % 2 == 0
        cuts_power = self.cuts_power and (cuts_power or not self.kills)
        options["how"] = "power cut" if cuts_power else "kill"
        options["together"] = not self._coverage.tried[point] or random.random() < 0.5
        if cuts_power and random.random() < 0.5:
            options["survivors"] = random.getrandbits(32)
        return Step(kind="crash", options=options)


def _point(cluster: ClusterControl) -> str:
    return cluster.event.text if cluster.event else ""


def _sparing(is_spared: Callable[[str], bool]) -> Delay:
    return lambda event: inf if is_spared(event.text) else 0.0


class KillPoints(CrashPoints):
    """Takes the place of `CrashPoints` in a run that leaves power cuts out."""

    name, cuts_power = CrashPoints.name, False


class PowerCutPoints(CrashPoints):
    """Only cuts the power at crash points."""

    name, kills = CrashPoints.name, False
