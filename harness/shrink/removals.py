"""The parts of a failing run in virtual time, and the order in which to try removing them."""

from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from math import ceil, inf
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from gong.harness.faults.plan import Plan, PlannedFault
from gong.harness.run.stored.changes import Branch, Changes, Sent
from gong.history.analysis import NS_PER_S

_STEP_S: Final = 0.1
"""The load ends at a multiple of this time."""
_AROUND_S: Final = 3.0
"""A fault that is tried alone keeps the requests from this long before it until this long after."""
_LEAD_S: Final = 2.0
"""Faults that come much later are tried at this time, which makes all further runs cheaper."""
_WORTH_A_CUT: Final = 0.2
"""A shorter end without faults is not worth a run of its own, because most other candidates lack it too."""


@dataclass(frozen=True, slots=True)
class Removal:
    """What a candidate lacks."""

    parts: frozenset[Hashable] = frozenset()
    """The names of requests, of faults, and of the steps of strategies."""
    end_s: float = inf
    """The time at which the load ends."""
    is_hurried: bool = False
    """Whether the remaining faults move to the beginning of the run."""
    is_guess: bool = field(default=False, compare=False)
    """Whether it is so unlikely to work that it gets only one schedule."""

    def includes(self, other: Removal) -> bool:
        """Return whether this removes everything that `other` does."""
        is_as_short = self.end_s <= other.end_s and self.is_hurried >= other.is_hurried
        return other.parts <= self.parts and is_as_short


@dataclass(frozen=True, slots=True, kw_only=True)
class Parts:
    """What a failing run consisted of. Seconds count from its first response."""

    changes: Changes
    faults: Plan
    """The faults that were injected, at their actual times."""
    ends_s: Mapping[PlannedFault, float] = field(default_factory=dict)
    """When they ended. That is later than planned if a fault had to wait for its call."""
    requests: Sequence[Sent]
    load_s: float
    began: int = 0
    """The time of the first response, on the clock of the history."""
    failed_at_s: float | None = None
    cause_after_s: float = inf
    """When the last operation of the counterexample but one began."""
    suspects: Plan = ()
    """The faults that may each have caused the failure alone, with the likeliest first."""
    evidence: frozenset[Hashable] = frozenset()
    """The names of the requests that are never removed, such as those of the counterexample."""
    set_up: frozenset[Hashable] = frozenset()
    """The names of the requests on which the others probably depend. They are tried last."""
    related: frozenset[Hashable] = frozenset()
    """The names of the requests that use a key of the counterexample."""

    @property
    def clients(self) -> int:
        """The number of clients that have sent a request."""
        return len({each.client for each in self.requests})

    @property
    def size(self) -> tuple[int, int, int, float]:
        """Of two failing runs, the one with the lesser size is preferred."""
        return len(self.faults), len(self._steps), len(self.requests), self.load_s

    @property
    def _steps(self) -> list[Hashable]:
        return [name for fault in self.faults for name in _step_names(fault)]

    def remainder(self, removal: Removal) -> Removal:
        """Return the part of a removal that this run still has."""
        names = {*(each.name for each in self.requests), *map(_name, self.faults), *self._steps}
        end_s = removal.end_s if self._is_early(removal) else inf
        is_hurried = removal.is_hurried and self._wait_s(removal.parts) > _LEAD_S
        return Removal(removal.parts & names, end_s, is_hurried, removal.is_guess)

    def _wait_s(self, removed: Collection[Hashable]) -> float:
        """Return how much earlier the other faults could start."""
        starts = (each.start_s for each in self.faults if _name(each) not in removed)
        return min(starts, default=0) - _LEAD_S

    def _is_early(self, removal: Removal) -> bool:
        return removal.end_s < self.load_s - _STEP_S / 2

    def removals(self) -> Iterator[Removal]:
        """Yield what to try, first what is likely to work and makes the later tries cheaper."""
        for removal in map(self.remainder, self._proposals()):
            if removal != Removal():
                yield removal

    @property
    def is_load_free(self) -> bool:
        """Whether a candidate without some faults or steps lets the load send whatever it likes.

        Removing requests binds the others to their clients and times. A few fixed requests hit a
        timing window only by luck, so they would make every fault seem necessary. Faults and steps
        are therefore removed first. Trying a suspect alone already removes requests.
        """
        return self.changes.kept is None and not self.suspects

    @property
    def kinds(self) -> Iterator[Removal]:
        """For each kind of fault or step, the removal of all of them. The later kinds come first."""
        names: dict[Hashable, list[Hashable]] = {}
        for fault in self.faults:
            names.setdefault(fault.kind, []).append(_name(fault))
            kinds = [(s.kind, (s.options or {}).get("how")) for s in fault.steps or ()]
            if len({*kinds}) > 1:
                for kind, name in zip(kinds, _step_names(fault), strict=True):
                    names.setdefault(kind, []).append(name)
        return (Removal(frozenset(each)) for each in reversed(names.values()))

    @property
    def _first_request(self) -> frozenset[Hashable]:
        """Times count from the first request, so some request must stay before the first fault."""
        if not (self.faults and self.requests):
            return frozenset()
        start = self.began + min(each.start_s for each in self.faults) * NS_PER_S
        early = {each.name for each in self.requests if (each.response_time or inf) <= start}
        return frozenset(() if early & self.evidence else [self.requests[0].name])

    def _guesses(self) -> Iterator[Removal]:
        """Try short runs with the likeliest suspect, with no fault, and with each other suspect."""
        faults = [_name(each) for each in self.faults]
        *likely, least_likely = self.suspects
        if len(faults) > 1:
            yield from map(self._all_but, likely[:1])
        yield Removal(frozenset(faults), self._end_after(0), is_guess=True)
        if len(faults) == 1:
            return
        yield from map(self._all_but, likely[1:])
        # An earlier end changes nothing before it, so a bisection finds the last fault that matters.
        yield from map(_ending_before, _middles(self.faults[1:]))
        yield self._all_but(least_likely)
        yield from _halves(faults)

    def cuts(self, *, is_first_run: bool = False) -> Iterator[Removal]:
        """Yield earlier ends. Nothing changes before an end, so these are the most likely to fail again.

        The first run is needed anyway, so any cut is worth making in it.
        """
        seen_s = inf if self.failed_at_s is None else self.failed_at_s
        if seen_s < self.load_s:
            ending = _ending(seen_s)
            saves_fault = any(each.start_s > ending.end_s for each in self.faults)
            is_large = saves_fault or ending.end_s < (1 - _WORTH_A_CUT) * self.load_s
            if is_large or (is_first_run and self._is_early(ending)):
                yield ending
        elif not self.suspects:
            # Only the final checks have seen the failure, so a bisection finds its last trial.
            later = self.faults[1:]
            if self.cause_after_s < inf:
                later = self.faults[len(self._up_to_the_cause) :]
                yield from map(_ending_before, later[:1])
                later = later[1:]
            yield from map(_ending_before, _middles(later))

    @property
    def _up_to_the_cause(self) -> Plan:
        """A lost write may be noticed much later, but the first fault after it is the usual cause."""
        for count, fault in enumerate(self.faults, start=1):
            if self.ends_s.get(fault, fault.end_s) >= self.cause_after_s:
                return self.faults[:count]
        return self.faults

    def _hurrying(self, kept: Plan) -> Iterator[Removal]:
        """Try some faults without the others and without the time before them, if there is any."""
        others = frozenset(map(_name, self.faults)) - frozenset(map(_name, kept))
        if self.is_load_free and (wait_s := self._wait_s(others)) > _LEAD_S:
            # Such a run shares no schedule with this one, but a short one can afford several.
            yield Removal(others, is_hurried=True, is_guess=wait_s < self.load_s * 2 / 3)

    def _of_faults(self) -> Iterator[Removal]:
        """Drop the earlier trials first, which makes all further runs short."""
        faults, likeliest = [_name(each) for each in self.faults], self._up_to_the_cause[-1:]
        yield from self._hurrying(likeliest)
        yield Removal(frozenset(faults))
        for count in (2, len(faults) // 2):
            if 1 < count < len(faults):
                yield from self._hurrying(self.faults[-count:])
        yield Removal(frozenset(faults) - frozenset(map(_name, likeliest)))
        yield from _halves(faults[::-1] if self.is_load_free else faults)
        yield from self._hurrying(self.faults)
        yield from self.kinds
        yield from _halves(
            [n for each in self.faults if len(each.steps or ()) > 1 for n in _step_names(each)]
        )

    def _proposals(self) -> Iterator[Removal]:
        fixed = self.evidence | self._first_request
        removable = [each for each in self.requests if each.name not in fixed]
        requests = [each for each in removable if each.name not in self.set_up]
        names = [each.name for each in requests]
        yield from self.cuts()
        if self.suspects:
            yield from self._guesses()
        if self.is_load_free:
            yield from self._of_faults()
        if self.failed_at_s is not None:
            yield _ending(self.failed_at_s)
        yield Removal(frozenset(names))
        yield Removal(frozenset(names) - self.related)
        yield from self._of_faults()
        if self.failed_at_s is None or self.failed_at_s > self.load_s:
            last_s = max((each.end_s for each in self.requests), default=0)
            yield _ending(max([last_s, *(each.start_s for each in self.faults)]))
            yield _ending(max([last_s, *(each.end_s for each in self.faults)]))
            if self.load_s > 1:
                yield from (_ending(self.load_s * share) for share in (1 / 2, 3 / 4, 7 / 8))
        yield Removal(frozenset(each.name for each in requests if each.outcome != "wrote"))
        for client in sorted({each.client for each in requests}, reverse=True):
            yield Removal(frozenset(name for name in names if name[0] == client))
        yield from _halves(names)
        yield from _halves([each.name for each in removable if each.name in self.set_up])

    def _end_after(self, time_s: float) -> float:
        """Return an end for the load that is a little after this time and the evidence."""
        last_s = max([time_s, *(r.end_s for r in self.requests if r.name in self.evidence)])
        return _ending(last_s + _AROUND_S).end_s if last_s else inf

    def _all_but(self, fault: PlannedFault) -> Removal:
        """Remove the other faults, and the requests that are not close to this one."""
        early = {each.name for each in self.requests if each.end_s < fault.start_s - _AROUND_S}
        parts = {*map(_name, self.faults), *early} - {_name(fault)} - self.evidence - self.set_up
        return Removal(frozenset(parts), self._end_after(self.ends_s.get(fault, fault.end_s)))

    def without(self, removal: Removal, seed: int | None = None) -> Changes:
        """Return the changes of a candidate.

        With a `seed`, the candidate has another schedule from its first removed part on.
        """
        changes, names = self.changes, removal.parts
        if removal.end_s < inf:
            changes = replace(changes, load_s=removal.end_s, overtime_s=0.0)
        if removal.is_hurried:
            return _rescheduled(self._hurried(names), self.began, seed)
        if not names:
            return changes
        removed = tuple(each for each in self.requests if each.name in names)
        kept = tuple(each for each in self.requests if each.name not in names)
        if removed or not self.is_load_free:
            changes = replace(changes, kept=kept, removed=changes.removed + removed)
            changes = replace(changes, load_s=changes.load_s or round(self.load_s + _AROUND_S, 3))
        else:  # a step may now wait longer for its event
            changes = replace(changes, load_s=round(self._needed_s + _AROUND_S, 3))
        times = [each.response_time or self.began for each in removed]
        if hit := [each for each in self.faults if {_name(each), *_step_names(each)} & names]:
            changes = replace(changes, faults=tuple(_remaining(self.faults, names)))
            times.append(self.began + round(hit[0].start_s * NS_PER_S))
        return _rescheduled(changes, min(times, default=self.began), seed)

    @property
    def _needed_s(self) -> float:
        """How much of the load came before the failure."""
        return max(0, min(self.load_s, inf if self.failed_at_s is None else self.failed_at_s))

    def _hurried(self, names: Collection[Hashable]) -> Changes:
        by_s = self._wait_s(names)
        faults = tuple(
            replace(each.fixed(), start_s=round(each.start_s - by_s, 3))
            for each in _remaining(self.faults, names)
        )
        load_s = max(self._needed_s - by_s, _LEAD_S) + _AROUND_S
        return replace(self.changes, faults=faults, load_s=round(load_s, 3))


def _rescheduled(changes: Changes, at: int, seed: int | None) -> Changes:
    if seed is None:
        return changes
    branch = Branch(at=at, seed=seed, is_only_schedule=True)
    return replace(changes, branches=(*changes.branches, branch))


def _name(fault: PlannedFault) -> Hashable:
    return fault.kind, fault.seed


def _step_names(fault: PlannedFault) -> list[Hashable]:
    return [(_name(fault), step.kind, step.seed) for step in fault.steps or ()]


def _remaining(faults: Plan, names: Collection[Hashable]) -> Iterator[PlannedFault]:
    """Up to the first removal, the faults start as they did. The later ones keep their times."""
    is_changed = False
    for fault in faults:
        kept = replace(
            fault.fixed(), awaits_recovery=UNSET if is_changed else fault.awaits_recovery
        )
        if fault.steps:
            named = zip(fault.steps, _step_names(fault), strict=True)
            kept = replace(kept, steps=tuple(step for step, name in named if name not in names))
        is_changed |= _name(fault) in names or kept.steps != fault.steps
        if _name(fault) not in names and kept.steps != ():
            yield kept


def _ending(after_s: float) -> Removal:
    return Removal(end_s=round(ceil((max(after_s, 0) + 0.001) / _STEP_S) * _STEP_S, 3))


def _ending_before(fault: PlannedFault) -> Removal:
    return _ending(fault.start_s - 2 * _STEP_S)


def _middles(faults: Plan) -> Iterator[PlannedFault]:
    """Yield the middle fault, then the middle one of those after it, and so on."""
    while faults:
        middle = (len(faults) - 1) // 2
        yield faults[middle]
        faults = faults[middle + 1 :]


def _halves(names: Sequence[Hashable]) -> Iterator[Removal]:
    """Remove each half, then each quarter, and so on, as delta debugging does.

    Later parts come first, because the run before the first removed part stays exactly the same.
    """
    size = ceil(len(names) / 2)
    while size:
        for end in range(len(names), 0, -size):
            yield Removal(frozenset(names[max(end - size, 0) : end]))
        size = ceil(size / 2) if size > 1 else 0
