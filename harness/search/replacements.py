"""Aim the faults of an earlier failure at the calls and crash points that have replaced its own.

The natural fix often changes the very call at which the fault struck, such as an `INSERT` that
becomes an upsert, or `LPOP` that becomes `LMOVE`. The same fault must then be tried at each new call
between the same two roles. Likewise, a new `fsync` splits a crash point into two with other names.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from math import inf
from typing import Any, Final

from msgspec.structs import replace

from gong.harness.cluster.disk.tripwire import IN_RECOVERY
from gong.harness.faults.coverage.calls import HTTP_CALL, READ
from gong.harness.faults.plan import LOSING, Moment, Step
from gong.harness.run.result import RunResult
from gong.harness.search.scenario import Scenario, are_neighbours, crash_points_in, files_at

type Calls = Mapping[str, Mapping[str, Any]]
"""The entries of a result's `calls`, by the `point` with which a step names each."""

_REGULAR: Final = 5
"""A call that is rarer than this, and than half of the old one, probably belongs to a start-up."""
_POINTS_MAX: Final = 4
"""A crash point has at most so many successors. Further ones are rare orders of several threads."""


def calls_in(result: RunResult) -> Calls:
    """Return the calls that a run has seen."""
    listed = result.calls["calls"] if result.calls else ()
    return {f"{each['caller']} → {each['callee']}: {each['request']}": each for each in listed}


@dataclass(slots=True)
class Replacements:
    """Compares what the run that failed did with what the runs do that check its fix."""

    before: Calls = field(default_factory=dict)
    """A stored failure does not list its calls, so any call on the link may be the new one."""
    _ever: set[str] = field(default_factory=set)
    _always: Calls | None = None
    """The calls of all runs so far. One that only some runs make is no evidence of a change."""
    _points: Counter[str] = field(default_factory=Counter)
    """How often the runs so far have passed each crash point."""
    _aims: Counter[str] = field(default_factory=Counter)

    def add(self, result: RunResult) -> None:
        """Learn the calls and the crash points of a run."""
        self._points.update(crash_points_in(result))
        if calls := calls_in(result):
            self._ever.update(calls)
            known = calls if self._always is None else self._always
            self._always = {point: call for point, call in known.items() if point in calls}

    def successors(self, scenario: Scenario) -> dict[str, list[str]]:
        """Return the new places for each one that is gone, named as in `Scenario.goals`."""
        moments = [step.at for entry in scenario.steps for step in entry.steps or () if step.at]
        return {
            at.place: [replace(at, point=point).place for point in points]
            for at in moments
            if (points := self._new_points(at, scenario))
        }

    def aimed(self, scenario: Scenario) -> Scenario:
        """Return the steps of the next run. The new places take turns."""
        entries = [
            replace(entry, steps=tuple(self._aimed(step, scenario) for step in entry.steps))
            if entry.steps
            else entry
            for entry in scenario.steps
        ]
        return replace(scenario, steps=tuple(entries))

    def _aimed(self, step: Step, scenario: Scenario) -> Step:
        if not (step.at and (points := self._new_points(step.at, scenario))):
            return step
        point = min(points, key=lambda each: self._aims[f"{step.kind} at {each}"])
        self._aims[f"{step.kind} at {point}"] += 1
        finds_work = bool((self._always or {}).get(point, {}).get("polls", {}).get("with_work"))
        skips_empty = finds_work and step.kind in LOSING
        return replace(step, at=replace(step.at, point=point, skips_empty=skips_empty))

    def _new_points(self, at: Moment, scenario: Scenario) -> list[str]:
        if at.source != "file":
            return self._new_calls(at)
        if not at.point or at.point in self._points:
            return []
        # If a file is missing altogether, the runs may just not have come to a rare point.
        if not files_at(at.point) <= {name for each in self._points for name in files_at(each)}:
            return []
        new = (p for p, _ in self._points.most_common() if p not in scenario.neighbours)
        return [
            point
            for point in new
            if are_neighbours(point, at.point)
            and point.endswith(IN_RECOVERY) == at.point.endswith(IN_RECOVERY)
        ][:_POINTS_MAX]

    def _new_calls(self, at: Moment) -> list[str]:
        """Return the calls that may have replaced that of a moment, with the writes first."""
        if not self._always or at.point in self._ever:
            return []
        seen_min = min(_REGULAR, self.before.get(at.point, {}).get("seen", inf) / 2)
        writes = {
            point: call["may_write"]
            for point, call in self._always.items()
            if call["seen"] >= seen_min
            and _may_replace(point, at.point, may_write=call["may_write"])
        }
        if new := [point for point in writes if point not in self.before]:
            return sorted(new, key=lambda point: not writes[point])
        # The fix of a check before a write often drops the read, and leaves the check to the write.
        was_read = at.point in self.before and not self.before[at.point]["may_write"]
        return [point for point in writes if writes[point] and was_read]


def _may_replace(new: str, old: str, *, may_write: bool) -> bool:
    """Return whether a call reads or writes on the link of another, and in the same protocol."""
    new_link, _, new_words = new.partition(': "')
    old_link, _, old_words = old.partition(': "')
    return (
        new_link == old_link
        and bool(may_write or READ.match(new_words))
        and bool(HTTP_CALL.match(new_words)) == bool(HTTP_CALL.match(old_words))
    )
