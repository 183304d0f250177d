"""Try the steps of an earlier failure again, and say what that has shown."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

from msgspec import structs

from gong.findings import Column, Finding, Kind
from gong.harness.diagnosis.recurrence import OVERTIME_RUNS_MAX, RUNS_MIN, Recurrence
from gong.harness.formatting.plurals import count_of, times
from gong.harness.run.job import Job
from gong.harness.run.result import RunResult
from gong.harness.run.stored.changes import is_shrunk
from gong.harness.search.replacements import Replacements
from gong.harness.search.scenario import Attempt, Scenario, job_with_same_kinds, reached_by

REQUIRED_SHARE: Final = 2.0
"""A search may use this multiple of its limits for its stored failures and named faults. The check
of a fix may use this multiple of its CPU time for the runs that it needs."""
_RUNS_PER_REACH: Final = 3
"""A check whose time is up goes on for this many runs for each one that has to reach the steps."""
_STORED_RUNS_MIN: Final = 6
"""A search tries a stored failure so often before it says that the steps are not reached."""
_NAMES_SHOWN: Final = 5


def first_names(names: Sequence[str]) -> str:
    """List the first few names, and count the others."""
    more = f" and {len(names) - _NAMES_SHOWN} more" if names[_NAMES_SHOWN:] else ""
    return ", ".join(names[:_NAMES_SHOWN]) + more


def _has_doubts_of_load(result: RunResult) -> bool:
    doubts = {each.kind for each in result.findings_of("suspect")}
    return result.outcome == "undecided" and bool(doubts) and doubts <= Column.OF_LOAD.kinds


@dataclass(slots=True)
class Retry:
    """The runs that a search spends on one earlier failure."""

    source: Path
    """Its run directory or its file."""
    scenario: Scenario
    first: Job | None = None
    """A replay that goes first, because it is exact if nothing has changed."""
    replaced: Replacements = field(default_factory=Replacements)
    is_required: bool = True
    """Whether it belongs to this test. Otherwise gong only guesses that the test was renamed."""
    changed_variables: Sequence[str] = ()
    """Those that differ from the failed run's. One of them may have switched on the faulty code."""
    left_out_variables: Sequence[str] = ()
    """Those that only this shell has, and that the runs therefore do not get."""
    has_own_environment: bool = False
    """Whether the user accepts the changed variables."""
    recurrence: Recurrence = field(default_factory=Recurrence)
    named: Mapping[str, str | None] = field(default_factory=dict)
    """In the check of a fix, the options "test" and "system" of the run."""
    original: Retry | None = None
    """In the check of a shrunk run's fix, the run that was shrunk. The steps that shrinking has
    removed may cause the same failure through a second bug."""
    why_no_original: str = ""
    """Why that run cannot be tried."""
    stored_cpu_s: float = 0.0
    real_s: float = 0.0
    """What the run that failed has cost up to the end of an attempt, and how long that took in real time."""
    started: int = 0
    discarded: int = 0
    outcomes: Counter[str] = field(default_factory=Counter)
    has_recurred: bool = False
    """Whether a run has failed in the same way."""
    _passes: Counter[frozenset[str]] = field(default_factory=Counter)
    """What the runs have reached that passed, and in which the checks that had failed ran again."""
    _skipped: Counter[str] = field(default_factory=Counter)
    """How many of the runs that passed have lacked each of those checks."""
    _started_before_aiming: int = 0
    """How many runs had started when gong learned which calls the fix has replaced."""
    _without_effect: dict[str, str] = field(default_factory=dict)
    """The faults that were injected in vain, each with what it should have affected."""
    _cpu_s: float = 0.0
    _seen: set[str] = field(default_factory=set)
    _obstacles: set[str] = field(default_factory=set)
    """Events that seem to be gone. Waiting for one uses up the time of the later steps, which may be
    those that matter, so every second pair of runs skips them."""

    def next_retry(self) -> Retry:
        """Return whose steps the next run of a check tries. The shrunk steps are quicker, and go first."""
        is_due = self.started >= RUNS_MIN and self._owes_original
        return self.original if self.original and is_due else self

    def forgo_replays(self) -> None:
        """Perform only new runs, because the stored ones cannot be replayed with the fix."""
        self.first = None
        if self.original:
            self.original.forgo_replays()

    @property
    def _owes_original(self) -> bool:
        return self.original is not None and self.original.outcomes.total() < RUNS_MIN

    @property
    def _lacks_pass_of_original(self) -> bool:
        return self._owes_original or bool(self.original and not self.original.passes)

    @property
    def is_not_fixed(self) -> bool:
        """Whether the failure has recurred, with its own steps or with those of the original run."""
        return self.has_recurred or bool(self.original and self.original.has_recurred)

    def next_job(self, usual: Job) -> Job:
        """Return the job of the next run, given that of a new run of the search."""
        number = self.started
        self.started += 1
        if self.first and not number:  # it takes the place of the attempt with the old seed
            return self.first
        # A search with stored failures has new runs of its own.
        is_wide = self.named and number > RUNS_MIN and number % 3 == 2
        if is_wide and (job := job_with_same_kinds(self.scenario, usual)):
            return job
        skipped = self._obstacles - self._seen if number // 2 % 2 else ()
        attempt = Attempt(self.replaced.aimed(self.scenario).without(skipped), number)
        return attempt.job(usual)

    def is_misled(self, job: Job, result: RunResult) -> bool:
        """Return whether a run has not passed only because it has replayed the few requests of a shrunk run."""
        if job.replay is None or not is_shrunk(job.replay):
            return False
        # Without its requests, a system may seem to be down.
        seems_down = result.anomaly in {Kind.UNAVAILABLE, Kind.NO_PROGRESS}
        return _has_doubts_of_load(result) or (seems_down and not self.scenario.may_be(result))

    def with_full_load(self, job: Job, result: RunResult) -> Job | None:
        """Return the run to perform instead of one that may be suspect only because it was cut short.

        Its load may end during a fault, so that only the final reads get the refusals of the recovery.
        """
        if job.changes and job.changes.load_s and _has_doubts_of_load(result):
            return replace(job, changes=structs.replace(job.changes, load_s=None))
        return None

    def add(self, result: RunResult) -> None:
        """Count a run. One that is undecided or lacks a check shows nothing, whatever it has reached."""
        self.outcomes[result.outcome] += 1
        self._cpu_s += result.cpu_s
        self.has_recurred |= self.scenario.is_shown_by(result)
        if not self.replaced.successors(self.scenario):
            self._started_before_aiming = self.started
        self.replaced.add(result)
        reached = reached_by(result)
        for kind in result.faults_without_effect:
            self._without_effect[f"the fault {kind}"] = result.affects.get(kind, "traffic")
        successors = self.replaced.successors(self.scenario)
        self._seen |= reached
        self._seen |= {old for old, new in successors.items() if not reached.isdisjoint(new)}
        if self.outcomes.total() % 4 == 2:
            known = self._seen | self._obstacles | successors.keys()
            self._obstacles.update([goal for goal in self.scenario.goals if goal not in known][:1])
        if result.outcome != "passed":
            return
        if missing := self.scenario.missing_checks(result):
            self._skipped.update(missing)
        else:
            self._passes[frozenset(reached)] += 1

    def _passes_at(self, *places: str) -> int:
        """Return how many of the runs that count have reached any of these."""
        return sum(runs for reached, runs in self._passes.items() if not reached.isdisjoint(places))

    @property
    def run_cpu_s(self) -> float:
        """What a run costs, or 0 if that is unknown."""
        if self._cpu_s:
            return self._cpu_s / self.outcomes.total()
        return self.recurrence.run_cpu_s or self.stored_cpu_s

    @property
    def runs_per_reach(self) -> float:
        """How many runs it takes until one counts. That is 1 as long as none has missed the steps."""
        return (self.outcomes.total() + 1) / (self.times_reached + 1)

    @property
    def passes(self) -> int:
        """The number of runs that passed with the checks that had failed."""
        return self._passes.total()

    @property
    def times_reached(self) -> int:
        """The number of runs that passed and reached a step, for the step with the fewest."""
        # If a place turns out to exist after all, what was done at its successors no longer counts.
        successors = self.replaced.successors(self.scenario)
        counts = (self._passes_at(goal, *successors.get(goal, ())) for goal in self.scenario.goals)
        return min(counts, default=self._passes.total())

    @property
    def is_verified(self) -> bool:
        """Whether enough runs have passed to count as evidence of a fix."""
        return self._has_enough_runs and not self._lacks_pass_of_original

    @property
    def open_decision(self) -> str | None:
        """What the user must decide before a check, because no run could show a fix otherwise."""
        if self.has_own_environment or not self.changed_variables:
            return None
        return (
            f"this shell differs from that of the run that failed in "
            f"{first_names(self.changed_variables)}. Restore those variables, or pass "
            "--own-environment if the bug does not depend on them, or if they are the fix"
        )

    @property
    def _has_enough_runs(self) -> bool:
        return self.times_reached >= self.reached_min and not self._untried_successors()

    @property
    def reached_min(self) -> int:
        """How many runs must reach the steps and pass."""
        return self.recurrence.runs_needed if self.scenario.anomaly else RUNS_MIN

    @property
    def shortfall(self) -> float:
        """How many times as long the check would have to be."""
        return self.reached_min / max(self.times_reached, 1)

    def _untried_successors(self) -> list[str]:
        successors = self.replaced.successors(self.scenario).values()
        return [call for calls in successors for call in calls if not self._passes_at(call)]

    @property
    def has_answer(self) -> bool:
        """Whether a failure ends the check. After a different one, a few runs may still show the old."""
        if self.outcomes["failed"] and not self.scenario.anomaly:
            return True
        is_enough = self.outcomes["failed"] > 0 and self.outcomes.total() >= RUNS_MIN
        return self.has_recurred or is_enough

    @property
    def had_its_chance(self) -> bool:
        """Whether there is an answer, or further runs are unlikely to give one."""
        runs, outcomes = self.outcomes.total(), self.outcomes
        if outcomes["failed"]:
            return self.has_answer
        if self._has_enough_runs and outcomes["passed"] >= outcomes["undecided"]:
            return not self._owes_original
        if self.reached_min > OVERTIME_RUNS_MAX:
            return runs >= RUNS_MIN
        if successors := self.replaced.successors(self.scenario):
            least = self.reached_min if self.times_reached else RUNS_MIN
            needed = max(least, *map(len, successors.values()))
            return runs >= self._started_before_aiming + _RUNS_PER_REACH * needed
        # By the third run, one has had extra time to reach the steps.
        return runs >= _RUNS_PER_REACH * (self.reached_min if self.times_reached else 1)

    @property
    def needs_more_runs(self) -> bool:
        """Whether the code still reaches each step and check, but too few runs have done so."""
        if self._has_enough_runs:
            return self._owes_original
        lacks_check = bool(self._skipped) and not self._passes
        return not lacks_check and {*self.scenario.goals} <= self._seen

    @property
    def needs_run(self) -> bool:
        """Whether a search owes this stored failure another run. One may miss the steps by chance."""
        is_tested = self.times_reached or self.outcomes["failed"]
        return not is_tested and self.outcomes.total() < self.runs_owed

    @property
    def wants_run(self) -> bool:
        """Whether a stored failure needs more runs than it has had or has in progress, and can use them."""
        running = self.started - self.discarded - self.outcomes.total()
        most = _RUNS_PER_REACH * (self.reached_min if self.times_reached else RUNS_MIN)
        is_short = self.times_reached + running < self.reached_min
        return is_short and self.started < most and not self.outcomes["failed"]

    @property
    def runs_owed(self) -> int:
        """How many runs a search spends on reaching the steps, even if its time is up."""
        return _STORED_RUNS_MIN if self.is_required else 1

    def why_untested(self) -> str:
        """Say why the runs are too little evidence."""
        if self._has_enough_runs and (original := self.original):
            return (
                f"the shrunk steps no longer fail, but those of the original run {original.source} "
                f"passed in {original.passes} of the {RUNS_MIN} runs that a check gives them"
            )
        return self._why_too_few_passes("this check")

    def _why_too_few_passes(self, subject: str) -> str:
        runs = count_of(self.outcomes.total(), "run")
        if self._skipped and self._passes.total() < self._skipped.total():
            [(check, skips)] = self._skipped.most_common(1)
            return (
                f"the failure was found by {check}, which did not run again in {skips:,} of "
                f"{runs}; a check of a fix needs {self.reached_min} runs that pass with it"
            )
        if untried := self._untried_successors():
            return f"no run that passed reached {untried[0]}, which is new, in {runs}"
        if self.times_reached:
            return (
                f"the steps were reached only {times(self.times_reached)} in {runs}, and "
                f"{subject} needs {self.reached_min:,}, because {self.rarity}"
            )
        if not (missed := [goal for goal in self.scenario.goals if goal not in self._seen]):
            return f"the steps were not all reached with a verdict in {runs}"
        # The wait for the first may have left no time for the others, so they are not named.
        own = {
            f"the fault {each.kind}" for each in self.scenario.steps if each.steps or each.points
        }
        if missed[0] in self._without_effect:
            return f"{missed[0]} affected no {self._without_effect[missed[0]]} in {runs}"
        if missed[0] in self.scenario.effects:
            return f"the failure followed {missed[0]}, which did not occur in {runs}"
        later = [goal for goal in missed[1:] if goal not in {*own, *self.scenario.effects}]
        more = f", nor {count_of(len(later), 'later step')}" if later else ""
        if self.recurrence.run_cpu_s and not self.recurrence.runs:
            return (
                f"{runs} did not reach {missed[0]}{more}. `gong shrink` could not repeat the "
                "failure with new schedules either, so undo the fix and shrink the run further"
            )
        return f"the code no longer reaches the steps: {runs} did not reach {missed[0]}{more}"

    @property
    def rarity(self) -> str:
        """The reason for `reached_min`."""
        if not (runs := self.recurrence.runs):
            return "`gong shrink` has not measured how often the failure recurs"
        return f"the failure recurred in {self.recurrence.failed} of {count_of(runs, 'run')}"

    def notes_on_too_few_runs(self, limit: str) -> list[str]:
        """Say if a stored failure has had too few runs to show its bug. `limit` is the flag to raise."""
        if self.times_reached >= self.reached_min:
            return []
        note = (
            f"the stored failure {self.source} may still occur: {self._why_too_few_passes('gong')}"
        )
        return [
            f"{note}. Half of the search was too short; raise {limit}" if self.wants_run else note
        ]

    def notes_on_variables(self, *, has_failed: bool) -> list[str]:
        """Name the variables that may explain the answer."""
        if has_failed:
            names = first_names(self.left_out_variables)
            note = (
                f"the check leaves out {names}, which the failed run did not have; if that is the "
                "fix, pass --own-environment"
            )
        else:
            names = first_names(self.changed_variables if self.has_own_environment else ())
            note = (
                f"this shell differs from the run's in {names}; if the bug needs those, this is "
                "no fix"
            )
        return [note] if names else []

    def measured(self) -> list[str]:
        """Say what the original run's steps have shown, and how often the failure had recurred."""
        lines = []
        if original := self.original:
            runs = count_of(original.outcomes.total(), "run")
            lines.append(
                f"The steps of the original run were reached {times(original.times_reached)} in "
                f"{runs}, and did not fail either."
            )
        elif self.why_no_original:
            lines.append(f"The steps of the original run were not tried: {self.why_no_original}.")
        if self.recurrence.runs:
            lines.append(f"Before the fix, {self.rarity}.")
        return lines

    def evidence(self) -> str:
        """Say what the runs have shown, if none has failed."""
        runs, count = count_of(self.outcomes.total(), "run"), times(self.times_reached)
        if not self.scenario.steps:
            return f"The load, which had no faults, was repeated {count}, and no run failed."
        return f"The steps of the failure were reached {count} in {runs}, and no run failed."

    def replacements(self) -> list[str]:
        """Say at which new calls and crash points the faults were aimed."""
        return [
            f"The code no longer has {old}, so gong aimed its faults at {' and '.join(new)}."
            for old, new in self.replaced.successors(self.scenario).items()
        ]

    def is_about_replaced_call(self, found: Finding) -> bool:
        """Return whether a run has missed a call only because gong did not yet know its successor."""
        if self.original and self.original.is_about_replaced_call(found):
            return True
        is_miss = found.kind in {Kind.NOT_REACHED, Kind.TOO_QUIET}
        is_replaced = found.subject in self.replaced.successors(self.scenario)
        return found.level == "note" and is_miss and is_replaced

    def comparison(self, failure: RunResult) -> str:
        """Say how a run of the scenario has failed."""
        if not self.scenario.anomaly:
            return f"It fails with the steps of {self.source}, which did not fail."
        before, steps = self.scenario.fingerprint, f"with the steps of {self.source}"
        if self.scenario.is_shown_by(failure):
            return f"Not fixed: it still fails {steps} ({before})."
        text = (
            f'A different failure: {steps}, "{failure.fingerprint}" occurs instead of "{before}".'
        )
        if self.scenario.may_be(failure):
            text += (
                " The history does not show whether its write was lost, so the bug may be the same."
            )
        return text
