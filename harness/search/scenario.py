"""The part of a failed run that stays meaningful when the program changes: its options and steps."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from math import inf
from pathlib import Path
from typing import Any, Final

from msgspec import Struct, structs

from gong.harness.diagnosis.fingerprint import Fingerprint, Signature
from gong.harness.errors import InputError
from gong.harness.faults.plan import REPLAY_WAIT_S, Plan, PlannedFault, Seconds
from gong.harness.planning.options import partial_options
from gong.harness.run.checks.evidence import FINAL_READS, operation_check
from gong.harness.run.job import Job
from gong.harness.run.result import RunResult
from gong.harness.run.stored.changes import Branch, Changes, first_response, read_changes
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.stored.replay import restated
from gong.history import load
from gong.history.analysis import NS_PER_S

_SLACK: Final = 1.5
_SLACK_S: Final = 3.0
"""Under another schedule, the events for which the steps wait may come this much later."""
_OF_A_COMMAND: Final = "failed command "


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

    @property
    def fingerprint(self) -> Fingerprint:
        """That of the failure."""
        return Fingerprint(self.anomaly, self.subject, self.signature)

    @property
    def goals(self) -> list[str]:
        """The faults and events that another run must reach in order to test the same thing."""
        return [each for each in dict.fromkeys(_goals(self.steps)) if each not in self.unreached]

    def without(self, goals: Collection[str]) -> "Scenario":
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
        checks = [*self.checks]
        if not checks and self.anomaly.startswith(_OF_A_COMMAND):  # 0.5.0 stored no checks
            checks.append(operation_check(self.anomaly.removeprefix(_OF_A_COMMAND)))
        # A note of the same kind says that the check was excused, or could not decide.
        for found in result.findings:
            is_same = found.kind == self.anomaly and found.subject in {self.subject, ""}
            if is_same and found.level == "note":
                return [f'the check for "{self.anomaly}"']
        return [each for each in checks if result.checks.get(each) != "passed"]

    def is_shown_by(self, result: RunResult) -> bool:
        """Return whether a run has failed in the same way."""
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
        """
        scenario, seed = self.scenario, usual.options["seed"]
        stored = {n: tuple(v) if isinstance(v, list) else v for n, v in scenario.options.items()}
        options = usual.options | partial_options(stored)
        branches, steps = [], scenario.steps
        if self.number % 2:
            options["seed"] = seed
            if self.number % 4 == 1:
                steps = tuple(map(_hurried, steps))
            if limit_s := options.get("time_limit_s"):
                options["time_limit_s"] = limit_s * _SLACK
        elif self.number:
            branches.append(Branch(at=0, seed=seed % 2**62, is_only_schedule=True))
        load_s = scenario.seen_s and scenario.seen_s * _SLACK + _SLACK_S
        changes = Changes(branches=tuple(branches), load_s=load_s, overtime_s=_overtime_s(steps))
        return replace(
            usual, options=options, plan=steps, changes=changes, lists_skipped_faults=False
        )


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
    seen_s = None
    if result.fault_times and not directory.has_edited_plan():
        seen_s = _seen_s(directory, result)
        timed = {each.kind for each in result.fault_times}
        begun = {(f.kind, f.planned_s) for f in result.fault_times if f.start_s <= (seen_s or inf)}
        steps = tuple(
            step
            for step in steps
            # A fault of `gong.When` has no times.
            if (step.kind, step.start_s) in begun or step.kind in result.faults.keys() - timed
        )
    reached = reached_by(result)
    if result.reached is None:  # earlier versions stored only the points that they had reached
        reached |= {point.place for step in steps for point in step.points}
    return Scenario(
        anomaly=result.anomaly or "",
        subject=result.subject,
        signature=result.signature,
        options=options,
        seen_s=seen_s,
        steps=tuple(step.fixed() for step in steps),
        unreached=tuple(sorted({*_goals(steps)} - reached)),
        # An invariant that finds nothing to object to without the final reads has not run again.
        checks=tuple(
            name
            for name, state in result.checks.items()
            if state == "failed" or name == FINAL_READS
        ),
    )


def reached_by(result: RunResult) -> set[str]:
    """Return the faults that had an effect in a run and their events, as `Scenario.goals` names them."""
    kinds = (kind for kind in result.faults if result.effects.get(kind) != 0)
    return {*(f"the fault {kind}" for kind in kinds), *(result.reached or ())}


def _goals(steps: Plan) -> Iterator[str]:
    for step in steps:
        yield from (point.place for point in step.points)
        yield from (s.at.place for s in step.steps or () if s.at)
        yield f"the fault {step.kind}"


def _seen_s(directory: RunDirectory, result: RunResult) -> float | None:
    """Return when the counterexample was complete. An invariant need not name all of its evidence."""
    if result.verdict != "not-linearizable" or not result.counterexample:
        return None
    operations, named = load(directory.history).operations, {*result.counterexample.operations}
    ends = [o.return_time or o.call_time for o in operations if o.index in named]
    began = first_response(operations, read_changes(directory.path))
    return round(max(0, max(ends) - began) / NS_PER_S, 3) if ends and began else None
