"""The part of a failed run that stays meaningful when the program changes: its options and steps."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from math import inf
from pathlib import Path
from random import Random
from typing import Any, Final

from msgspec import Struct, structs

from gong.harness.cluster.disk.tripwire import operations_at
from gong.harness.diagnosis.fingerprint import Fingerprint, Signature
from gong.harness.errors import InputError
from gong.harness.faults.drills.storm_steps import KINDS as STORM_KINDS
from gong.harness.faults.kinds import OF_ALL_NODES
from gong.harness.faults.plan import REPLAY_WAIT_S, Plan, PlannedFault, Seconds
from gong.harness.planning.memory import Assignment, Experience
from gong.harness.planning.options import OPTIONS, partial_options
from gong.harness.run.checks.evidence import FINAL_READS
from gong.harness.run.job import Job
from gong.harness.run.result import RunResult
from gong.harness.run.stored.changes import Branch, Changes, first_response, read_changes
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.stored.replay import restated
from gong.harness.streams import stream
from gong.harness.timeline.coverage import Coverage
from gong.harness.timeline.timeline import Timeline
from gong.history import History, load
from gong.history.analysis import NS_PER_S

_SLACK: Final = 1.5
_SLACK_S: Final = 3.0
"""Under another schedule, the events for which the steps wait may come this much later."""
_NARROW_ATTEMPTS: Final = 4
"""So many attempts have the steps of the failure. After them, every fourth chooses new moments."""
_SKIP_MAX: Final = 8
"""Few servers make more file operations for one write."""
_LATE_S: Final = 0.05
"""The times of a fault in the result and in the history may differ by this much."""
_OF_ONE_RUN: Final = frozenset({"seed", "time_limit_s", "clients", "keys", "rate", "overlap"})
"""A search chooses these options for each run, to suit its faults."""


class Scenario(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What a run did before it failed."""

    anomaly: str
    """How the run failed, or "" if it did not."""
    subject: str = ""
    signature: Signature = Signature()
    options: dict[str, Any]
    seen_s: Seconds | None = None
    """When a client saw the failure, if that is known. Later steps have been left out."""
    steps: Plan
    unreached: tuple[str, ...] = ()
    """What the steps name, but the run itself did not reach."""
    checks: tuple[str, ...] = ()
    """The checks that failed. Another run tests the same thing only if they run again."""
    on_leader: tuple[int, ...] = ()
    """The seeds of the steps that hit the leader. Under another schedule, that may be another node."""
    failovers: tuple[str, ...] = ()
    """The kinds of fault after which another node took over from the leader that they had hit."""
    neighbours: tuple[str, ...] = ()
    """The run's other crash points next to those of the steps. They cannot have replaced those."""

    @property
    def fingerprint(self) -> Fingerprint:
        """That of the failure."""
        return Fingerprint(self.anomaly, self.subject, self.signature)

    @property
    def load_s(self) -> float:
        """The time after which a further attempt ends its load, if that has not ended by itself."""
        return self.seen_s * _SLACK + _SLACK_S if self.seen_s else inf

    @property
    def goals(self) -> list[str]:
        """The faults, events and effects that another run must reach in order to test the same thing."""
        goals = dict.fromkeys((*_goals(self.steps), *self.effects))
        return [each for each in goals if each not in self.unreached]

    @property
    def effects(self) -> list[str]:
        """The goals that are no steps, but what those have caused.

        Whether the old leader wins after a restart of all nodes is a race like any other. To discard the
        runs in which it does would double the cost of a check.
        """
        return [_failover(kind) for kind in self.failovers if kind not in OF_ALL_NODES]

    def without(self, goals: Collection[str]) -> Scenario:
        """Return the scenario without the steps that wait for these events."""
        entries = []
        for entry in self.steps:
            if not entry.steps:
                entries.append(entry)
            elif kept := tuple(s for s in entry.steps if not (s.at and s.at.place in goals)):
                entries.append(structs.replace(entry, steps=kept))
        return structs.replace(self, steps=tuple(entries))

    def missing_checks(self, result: RunResult) -> list[str]:
        """Return the checks that a run would have needed in order to fail in the same way."""
        # A note of the same kind says that the check was excused, or could not decide.
        for found in result.findings:
            is_same = found.kind == self.anomaly and found.subject in {self.subject, ""}
            if is_same and found.level == "note":
                return [f'the check for "{self.anomaly}"']
        return [each for each in self.checks if result.checks.get(each) != "passed"]

    def is_shown_by(self, result: RunResult) -> bool:
        """Return whether a run has failed in the same way. A lost write must be proved lost again."""
        found = result.fingerprint
        return found is not None and self.may_be(result) and self.fingerprint.is_kept_by(found)

    def may_be(self, result: RunResult) -> bool:
        """Return whether a run has failed, and nothing shows that this is another failure."""
        return result.fingerprint is not None and self.fingerprint.matches(result.fingerprint)


@dataclass(frozen=True, slots=True)
class Attempt:
    """One run of a scenario."""

    scenario: Scenario
    number: int

    def job(self, usual: Job) -> Job:
        """Return the job of the run. `usual` has the options of the search, and a new seed.

        The first attempt keeps the old seed. After that, half of them keep it for the requests, on which
        a bug in a store may depend. The others have new requests, and more time to reach the steps.
        Some inject the same kinds of fault at other moments, where an incomplete fix may show.
        """
        scenario, seed = self.scenario, usual.options["seed"]
        stored = {n: tuple(v) if isinstance(v, list) else v for n, v in scenario.options.items()}
        options = usual.options | partial_options(stored)
        branches, steps, seen_s = [], scenario.steps, scenario.seen_s
        if self.number % 4 in {1, 2}:  # the others keep the nodes, because a step may hit one twice
            steps = tuple(_at_leader(s) if s.seed in scenario.on_leader else s for s in steps)
        if self.number > _NARROW_ATTEMPTS and self.number % 4 == 3:
            random = stream(seed, "moments")
            delay_s = round(random.uniform(0, _SLACK_S), 3)
            steps = tuple(_anywhere(each, delay_s, random) for each in steps)
            seen_s = seen_s and seen_s + delay_s
        if self.number % 2:
            options["seed"] = seed
            if self.number % 4 == 1:
                steps = tuple(map(_hurried, steps))
            if limit_s := options.get("time_limit_s"):
                options["time_limit_s"] = limit_s * _SLACK
        elif self.number:
            branches.append(Branch(at=0, seed=seed % 2**62, is_only_schedule=True))
        load_s = seen_s and structs.replace(scenario, seen_s=seen_s).load_s
        changes = Changes(branches=tuple(branches), load_s=load_s, overtime_s=_overtime_s(steps))
        return replace(
            usual, options=options, plan=steps, changes=changes, lists_skipped_faults=False
        )


def job_with_same_kinds(scenario: Scenario, usual: Job) -> Job | None:
    """Return a run of a search with only the kinds of fault of a scenario, as a storm if it may be one.

    A bug in a failover may need luck, which the few failovers of its own steps seldom have again. Steps
    that wait for an event need no luck. If no search has made the run, its faults may not overlap.
    """
    stored, kinds = scenario.options, dict.fromkeys(each.kind for each in scenario.steps)
    is_plain = {*kinds} <= {*STORM_KINDS} and not any(each.at for each in scenario.steps)
    if not (scenario.failovers and is_plain and stored.get("vary")):
        return None
    kept = {
        name: tuple(value) if isinstance(value, list) else value
        for name, value in stored.items()
        if name in (OPTIONS.keys() - _OF_ONE_RUN) | {"workload_file", "fault_files"}
    }
    kept["faults"] = (*kinds, *(each for each in stored["faults"] if each.startswith("-")))
    experience = Experience(assignment=Assignment(recipe="storm"))
    options = usual.options | partial_options(kept)
    return replace(usual, options=options, experience=experience, lists_skipped_faults=False)


def _at_leader(entry: PlannedFault) -> PlannedFault:
    return structs.replace(entry, target="leader-or-any")


def _anywhere(entry: PlannedFault, delay_s: float, random: Random) -> PlannedFault:
    """Delay a fault, and move its first crash to any point at the same files.

    Its kinds of action stay, because the test may have ruled out the others.
    """
    entry = structs.replace(entry, start_s=round(entry.start_s + delay_s, 3))
    first, *later = entry.steps or (None,)
    if not (first and first.at and first.at.source == "file" and first.kind == "crash"):
        return entry
    pattern = "|".join(map(re.escape, sorted(files_at(first.at.point))))
    at = structs.replace(first.at, point="", pattern=pattern, skip=random.randrange(_SKIP_MAX))
    return structs.replace(entry, steps=(structs.replace(first, at=at), *later))


def _hurried(entry: PlannedFault) -> PlannedFault:
    """Take the first matching call. To get to a recovery, take any crash point, and not a rare one."""
    entry = entry.at_first_call()
    steps = entry.steps or ()
    first, second = (steps[0].at, steps[1].at) if steps[1:] else (None, None)
    if not (first and first.source == "file" and second and second.recovery == "during"):
        return entry
    anywhere = structs.replace(steps[0], at=structs.replace(first, point=""))
    return structs.replace(entry, steps=(anywhere, *steps[1:]))


def _overtime_s(steps: Plan) -> float:
    """A rare point, such as one in a compaction, may now come up only after the time limit."""
    has_own = any(s.at and s.at.outlasts_load for entry in steps for s in entry.steps or ())
    return REPLAY_WAIT_S if any(entry.points for entry in steps) and not has_own else 0.0


def scenario_of(run: Path, given: Mapping[str, Any]) -> Scenario:
    """Read a run directory. `given` replaces some of its options. Raises InputError."""
    directory = RunDirectory(run)
    options: dict[str, Any] = dict(restated(directory.read_options(), partial_options(given)))
    del options["out"], options["already_tried"], options["handover"]
    del options["image_ids"]  # a fix comes as a new image
    result, steps = directory.read_result(), directory.read_plan() or ()
    if result.faults and not steps and directory.read_plan() is None:
        raise InputError(f"{run} has no plan.json; expected a run that has stored its steps")
    changes = read_changes(run)
    seen_s, covered = None, list[tuple[float, Coverage]]()
    if result.anomaly and not (result.faults or result.fault_times):
        steps = ()  # the load has ended before the first of them, as shrinking may arrange
        if changes.shrunk_from:  # shrinking measures whether so little load suffices
            seen_s = changes.load_s
    elif result.fault_times and not directory.has_edited_plan():
        history = load(directory.history)
        began = first_response(history.operations, changes)
        seen_s = _seen_s(history, result, began)
        covered = [each for each in _covered(history, began) if each[0] <= (seen_s or inf)]
        steps = _begun(steps, result, seen_s, {each.fault for _, each in covered})
        if seen_s is None and changes.shrunk_from and not changes.overtime_s:
            seen_s = changes.load_s  # this much load has sufficed
    on_leader = [(time_s, each) for time_s, each in covered if each.hit_leader]
    points = [s.at.point for entry in steps for s in entry.steps or () if s.at and s.at.point]
    return Scenario(
        anomaly=result.anomaly or "",
        subject=result.subject,
        signature=result.signature,
        options=options,
        seen_s=seen_s,
        steps=tuple(_at_same_events(step.fixed()) for step in steps),
        unreached=tuple(sorted({*_goals(steps)} - reached_by(result))),
        on_leader=tuple(step.seed for step in steps if _has_caused(step, on_leader, result)),
        failovers=tuple(
            kind
            for kind in dict.fromkeys(s.kind for s in steps)
            if kind in _with_failover(each for _, each in on_leader)
        ),
        neighbours=tuple(
            seen
            for seen in crash_points_in(result)
            if seen not in points and any(are_neighbours(seen, each) for each in points)
        ),
        # An invariant that finds nothing to object to without the final reads has not run again.
        checks=tuple(
            name
            for name, state in result.checks.items()
            if state == "failed" or name == FINAL_READS
        ),
    )


def _at_same_events(entry: PlannedFault) -> PlannedFault:
    """Let a step that had several events to choose from wait only for the one that it has had."""
    steps = (
        structs.replace(step, at=structs.replace(step.at, among=())) if step.at else step
        for step in entry.steps or ()
    )
    return structs.replace(entry, steps=tuple(steps)) if entry.steps else entry


def _begun(plan: Plan, result: RunResult, seen_s: float | None, kinds: Collection[str]) -> Plan:
    """Return the steps that had begun when the failure was seen. The history shows these `kinds` before it.

    This is the only place where steps are left out, and it leaves out no kind that the failure may need.
    """
    timed = {each.kind for each in result.fault_times}
    begun = {(f.kind, f.planned_s) for f in result.fault_times if f.start_s <= (seen_s or inf)}
    early = {step.kind for step in plan if (step.kind, step.start_s) in begun}
    # A fault of `gong.When` has no times.
    whole = (result.faults.keys() - timed) | ({*kinds} - early)
    return tuple(step for step in plan if (step.kind, step.start_s) in begun or step.kind in whole)


def _covered(history: History, began: int) -> Iterator[tuple[float, Coverage]]:
    """Yield what each fault has covered, with its start on the clock of the plan."""
    timeline = Timeline(history)
    for fault, coverage in zip(timeline.faults, timeline.coverage, strict=True):
        yield (fault.start - began) / NS_PER_S, coverage


def _has_caused(
    step: PlannedFault, covered: Collection[tuple[float, Coverage]], result: RunResult
) -> bool:
    """Return whether a step that names one node is behind any of these faults of the history."""
    return isinstance(step.target, int) and any(
        each.fault == step.kind and actual.start_s - _LATE_S <= time_s <= actual.end_s
        for actual in result.fault_times
        if (actual.kind, actual.planned_s) == (step.kind, step.start_s)
        for time_s, each in covered
    )


def reached_by(result: RunResult) -> set[str]:
    """Return the faults that had an effect in a run and their events, as `Scenario.goals` names them."""
    kinds = (kind for kind in result.faults if result.effects.get(kind) != 0)
    failovers = map(_failover, _with_failover(result.coverage))
    return {*(f"the fault {kind}" for kind in kinds), *(result.reached or ()), *failovers}


def _with_failover(covered: Iterable[Coverage]) -> set[str]:
    return {each.fault for each in covered if each.hit_leader and each.leader_changed}


def _failover(kind: str) -> str:
    return f"a change of leader through {kind}"


def crash_points_in(result: RunResult) -> dict[str, int]:
    """Return how often a run has passed each crash point."""
    listed = result.crash_points["points"] if result.crash_points else ()
    return {each["point"]: each["seen"] for each in listed}


def files_at(point: str) -> set[str]:
    """Return the files of the operations before and after a crash point."""
    return {operation.partition(" ")[2] for operation in operations_at(point)} - {""}


def are_neighbours(first: str, second: str) -> bool:
    """Return whether two crash points follow or precede the same file operation."""
    pairs = zip(operations_at(first), operations_at(second), strict=True)
    return any(one and one == other for one, other in pairs)


def _goals(steps: Plan) -> Iterator[str]:
    for step in steps:
        yield from (point.place for point in step.points)
        yield from (s.at.place for s in step.steps or () if s.at)
        yield f"the fault {step.kind}"


def _seen_s(history: History, result: RunResult, began: int) -> float | None:
    """Return when the counterexample was complete. An invariant need not name all of its evidence."""
    if result.anomaly and not result.counterexample:  # such a failure may have ended the load early
        return result.seconds or None
    if result.verdict != "not-linearizable" or not result.counterexample:
        return None
    operations, named = history.operations, {*result.counterexample.operations}
    ends = [o.return_time or o.call_time for o in operations if o.index in named]
    return round(max(0, max(ends) - began) / NS_PER_S, 3) if ends and began else None
