"""The size of a run, and the ways to make it smaller."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from math import ceil
from typing import Any, Final

from msgspec import Struct
from msgspec.structs import replace

from gong.harness.faults.plan import WAIT_S, FaultTimes, Plan, PlannedFault
from gong.harness.formatting.plurals import count_of

MARGIN_S: Final = 1.0
"""The time without faults that is left around a fault, and the shortest time limit."""


class Candidate(Struct, frozen=True, kw_only=True):
    """The parts of a run that shrinking changes."""

    faults: Plan
    clients: int
    time_limit_s: float

    def is_within(self, other: Candidate) -> bool:
        """Return whether this has no fault, step, client or second that `other` lacks."""
        return (
            self.clients <= other.clients
            and self.time_limit_s <= other.time_limit_s
            and other.has_faults_of(self)
        )

    def has_faults_of(self, other: Candidate) -> bool:
        """Return whether this has every fault and step of `other`, at whatever times."""
        return _identities(other.faults) <= _identities(self.faults)


def smaller(
    run: Candidate, failed_at_s: float | None = None, suspects: Sequence[FaultTimes] = ()
) -> Iterator[Candidate]:
    """Yield runs that are smaller than `run`, first those that save the most time.

    `failed_at_s` is the time at which `run` was seen to fail, if that is known. `suspects` are the
    faults that were injected, up to the likeliest cause.
    """
    for candidate in chain(_with_last_suspects(run, suspects), _proposals(run, failed_at_s)):
        if candidate.is_within(run) and not run.is_within(candidate):
            yield candidate


def _with_last_suspects(run: Candidate, suspects: Sequence[FaultTimes]) -> Iterator[Candidate]:
    """Yield runs with only the last one, two or four suspects."""
    for size in (1, 2, 4):
        starts = {(each.kind, each.planned_s): each.start_s for each in suspects[-size:]}
        if faults := tuple(f for f in run.faults if (f.kind, f.start_s) in starts):
            yield _without_gaps(replace(run, faults=faults))
            # The failure may need the data that had been written by then.
            late_s = starts[faults[0].kind, faults[0].start_s] - faults[0].start_s
            late = tuple(replace(f, start_s=round(f.start_s + late_s, 3)) for f in faults)
            end_s = suspects[-1].end_s + _wait_s(faults[-1]) + MARGIN_S
            yield _cut(replace(run, faults=late), min(end_s, run.time_limit_s))


def _proposals(run: Candidate, failed_at_s: float | None) -> Iterator[Candidate]:
    if failed_at_s is not None:
        yield _cut(run, failed_at_s + MARGIN_S)
    yield _without_gaps(run)
    yield replace(run, faults=tuple(map(_only_first_step, run.faults)))
    # Remove each half of the faults, then each quarter, and so on, as delta debugging does.
    size = ceil(len(run.faults) / 2)
    while size:
        for start in range(0, len(run.faults), size):
            yield replace(run, faults=run.faults[:start] + run.faults[start + size :])
        size = ceil(size / 2) if size > 1 else 0
    yield from _without_one_step(run)
    yield _cut(run, run.time_limit_s / 2)
    yield replace(run, clients=ceil(run.clients / 2))
    yield _cut(run, run.time_limit_s * 3 / 4)
    yield replace(run, clients=max(1, run.clients * 3 // 4))


def _cut(run: Candidate, end_s: float) -> Candidate:
    """End the run and its faults at the first whole second that is not before `end_s`."""
    end_s = max(MARGIN_S, float(ceil(end_s)))
    faults = tuple(
        replace(fault, length_s=min(fault.length_s, round(end_s - fault.start_s, 3)))
        for fault in run.faults
        if fault.start_s < end_s
    )
    return replace(run, faults=faults, time_limit_s=end_s)


def _without_gaps(run: Candidate) -> Candidate:
    """Shorten each period without faults to the margin. Overlapping faults move together."""
    moved, saved_s, quiet_from_s = [], 0.0, 0.0
    for fault in run.faults:
        saved_s += max(0.0, fault.start_s - quiet_from_s - MARGIN_S)
        quiet_from_s = max(quiet_from_s, fault.end_s) + _wait_s(fault)
        moved.append(replace(fault, start_s=round(fault.start_s - saved_s, 3)))
    return _cut(replace(run, faults=tuple(moved)), quiet_from_s - saved_s + MARGIN_S)


def _wait_s(fault: PlannedFault) -> float:
    """Return the time to allow for a crash point or an event, which the planned length omits."""
    waits = fault.points or fault.event or any(step.at for step in (fault, *(fault.steps or ())))
    return WAIT_S if waits else 0.0


def _only_first_step(fault: PlannedFault) -> PlannedFault:
    return replace(fault, steps=fault.steps[:1]) if fault.steps else fault


def _without_one_step(run: Candidate) -> Iterator[Candidate]:
    for index, fault in enumerate(run.faults):
        steps = fault.steps or ()
        for number in reversed(range(len(steps) if steps[1:] else 0)):
            fewer = replace(fault, steps=steps[:number] + steps[number + 1 :])
            yield replace(run, faults=(*run.faults[:index], fewer, *run.faults[index + 1 :]))


def _identities(faults: tuple[PlannedFault, ...]) -> Counter[object]:
    return Counter(
        (fault.kind, fault.target, fault.seed, step)
        for fault in faults
        for step in fault.steps or (None,)
    )


def size_of(run: Mapping[str, Any]) -> str:
    """Describe the faults, clients and seconds of a candidate in its JSON form."""
    faults, clients = count_of(len(run["faults"]), "fault"), count_of(run["clients"], "client")
    if (steps := sum(len(each.get("steps") or [each]) for each in run["faults"])) > len(
        run["faults"]
    ):
        faults += f" in {steps} steps"
    if "operations" in run:
        faults += f", {count_of(run['operations'], 'operation')}"
    return f"{faults}, {clients}, {run['time_limit_s']:g} s"
