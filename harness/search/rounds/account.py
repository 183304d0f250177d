"""The progress of one obligation in one round.

Only what was observed in a run that passed counts. An obligation whose run has failed is therefore
still owed when the next search continues the round.

Every account closes after a bounded number of its own runs, so every round ends.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from math import ceil
from typing import Final

from gong.harness.faults.coverage.crashes import faults_at
from gong.harness.faults.coverage.housekeeping import READ_ERROR
from gong.harness.formatting.plurals import count_of
from gong.harness.planning.costs import ALLOWANCE_MIN_S
from gong.harness.planning.essentials import subject_of
from gong.harness.planning.memory import recipe_of
from gong.harness.run.result import Owed, RunResult
from gong.harness.run.rows import Due
from gong.harness.search.rounds.obligation import OF_KINDS, WHOLE, Measure, Obligation

_MISSES_MAX: Final = 2
"""An obligation is given up after so many runs in a row that have added nothing."""
_RUNS_MAX: Final = 20
"""It is also given up after so many runs that have each added too little."""
_ENOUGH_S, _ENOUGH_RUNS = 4 * ALLOWANCE_MIN_S, 3
"""An obligation that only counts requests or faults is met when it has had both of these."""
_OF_AMOUNTS: Final = (Measure.REQUESTS, Measure.FAULTS, Measure.WORKLOAD)


@dataclass(slots=True, eq=False)
class Account:
    """An account is *open* until its obligation has been met or given up."""

    obligation: Obligation
    hits: dict[str, int] = field(default_factory=dict)
    """What each known target has had, up to the obligation's amount."""
    runs: int = 0
    cpu_s: float = 0.0
    """The obligation's own finished runs, and their CPU time."""
    running: int = 0
    misses: int = 0
    has_failed: bool = False
    reason: str | None = None
    """Why it was given up. It is None again if another run meets the obligation after all."""
    excluded: frozenset[str] = frozenset()
    """The kinds of fault that have turned out to be impossible on this machine, or useless."""
    changes_files: bool | None = None
    """Whether the maintenance at which it aims changes any file, once a run has shown that."""

    @property
    def applies(self) -> bool:
        """Whether there is anything to test. Otherwise the account has no targets."""
        kinds = {*self.obligation.kinds}
        is_impossible = bool(kinds) and kinds <= self.excluded
        has_its_needs = self.excluded.isdisjoint(self.obligation.needs)
        return has_its_needs and not is_impossible and self.changes_files is not False

    @property
    def _target_amount(self) -> int:
        """What each target needs. On a costly system, that is what its CPU time has bought."""
        has_had_time = self.cpu_s >= _ENOUGH_S and self.runs >= _ENOUGH_RUNS
        if has_had_time and self.obligation.measure in _OF_AMOUNTS:
            return self.hits.get(WHOLE) or self.obligation.amount
        return self.obligation.amount

    @property
    def _targets(self) -> list[str]:
        if not self.applies:
            return []
        if self.obligation.measure in OF_KINDS:
            return [kind for kind in self.obligation.kinds if kind not in self.excluded]
        if self.obligation.measure is Measure.SETTINGS:
            return list(self.obligation.assignment.settings)
        return list(self.hits) or [WHOLE]

    @property
    def amount(self) -> int:
        """What all known targets need together."""
        return self._target_amount * len(self._targets)

    @property
    def done(self) -> int:
        """How much of that they have had."""
        return sum(self.hits.get(each, 0) for each in self._targets)

    @property
    def missing(self) -> list[str]:
        """The targets that need more."""
        return [each for each in self._targets if self.hits.get(each, 0) < self._target_amount]

    @property
    def is_open(self) -> bool:
        """Whether the obligation is still owed."""
        return bool(self.missing) and self.reason is None

    @property
    def share(self) -> float:
        """How much of the obligation is done, between 0 and 1."""
        return self.done / self.amount if self.applies else 1.0

    @property
    def runs_left(self) -> int:
        """An estimate of the runs that it still needs, including those in progress."""
        if not self.is_open:
            return 0
        total: float = self.obligation.usual_runs
        if self.runs and self.share and self.obligation.measure is not Measure.RUNS:
            total = min(self.runs / self.share, _RUNS_MAX)
        left = (1 - self.share) * total
        if self.cpu_s and self.obligation.measure in _OF_AMOUNTS:
            left = min(left, max(_ENOUGH_RUNS, _ENOUGH_S * self.runs / self.cpu_s) - self.runs)
        # An error of rounding must not count as a further run.
        return max(1, ceil(round(left, 6)))

    @property
    def needs_run(self) -> bool:
        """Whether the runs in progress will probably not suffice."""
        has_targets = self.obligation.measure in {*OF_KINDS, Measure.SETTINGS, Measure.POINTS}
        if has_targets and self.running:
            return False  # a concurrent run would aim at the same targets
        return self.running < self.runs_left

    @property
    def used_s(self) -> float:
        """The CPU time of its runs, with an estimate for those in progress."""
        return self.cpu_s + self.running * ALLOWANCE_MIN_S

    @property
    def rank(self) -> tuple[float, float]:
        """The open account with the lowest rank gets the next run."""
        if self.obligation.measure is Measure.KINDS and not self.runs:
            return (
                self.used_s,
                0.0,
            )  # almost any run has one of its kinds, which must not cost its turn
        return self.used_s, self.share + self.misses / _MISSES_MAX

    def is_below_share(self, round_s: float) -> bool:
        """Return whether it stays within its `cpu_share` of the round even after another run."""
        if not (self.runs and self.applies) or self.misses >= _MISSES_MAX:
            return False
        run_s = self.cpu_s / self.runs
        return run_s > 0 and self.used_s + run_s < self.obligation.cpu_share * (round_s + run_s)

    def credit(self, hits: Mapping[str, int]) -> bool:
        """Add what a run has done, and return whether any of it was needed."""
        before = self.done
        for name, count in hits.items():
            self.hits[name] = min(self.hits.get(name, 0) + count, self.obligation.amount)
        if not self.missing:
            self.reason = None
        if self.done > before:
            self.misses = 0
        return self.done > before

    def note_survey(self, result: RunResult) -> None:
        """Learn from a run that has listed the file operations of the maintenance."""
        focus, survey = self.obligation.assignment.focus, result.handover
        method = focus.method if focus else None
        if method and survey and method in survey.amounts and method in result.maintained:
            # The survey empties the page cache, so even an idle server may read its files.
            faults = {fault for each in survey.points.get(method, ()) for fault in faults_at(each)}
            self.changes_files = bool(self.changes_files or faults - {READ_ERROR})

    def add_own(self, result: RunResult) -> None:
        """Count a run that was for this obligation, and give up if further ones look useless."""
        obligation = self.obligation
        self.runs += 1
        self.cpu_s += result.cpu_s
        self.has_failed |= result.outcome == "failed"
        wanted, followed = obligation.assignment.recipe, recipe_of(result.choices)
        # A recipe may stop suiting because of what the search has learned since it began.
        is_unsuitable = None not in {wanted, followed} and wanted != followed
        counts = result.outcome == "passed" and not is_unsuitable
        has_added = counts and self.credit(obligation.met_by_own(result))
        if counts and not self.missing:
            self.misses = 0
        elif not has_added:
            self.misses += 1

        if not self.is_open:
            return
        if is_unsuitable:
            self.reason = "it needs virtual time, or nodes that talk to each other"
        elif self.misses >= _MISSES_MAX:
            self.reason = self._why_missed(result)
        elif self.runs >= max(_RUNS_MAX, obligation.usual_runs):
            self.reason = f"{self.runs} runs were not enough"

    def _why_missed(self, result: RunResult) -> str:
        if result.outcome == "failed":
            return "its last run failed"
        if self.obligation.lacks_maintenance(result):
            return "the admin operation did not succeed"
        if result.outcome == "undecided":
            first_line = (result.reason or "").partition("\n")[0]
            return f"its last run was undecided ({first_line})"
        if self.obligation.measure is Measure.ESSENTIALS:
            return _why_not_tested(self.missing[0], result)
        if self.obligation.measure is Measure.POINTS and not self.hits:
            return "gong saw no such file operation"
        if needed := self.obligation.effects_min:
            noun = result.affects.get(self.obligation.kinds[0], "effect")
            return f"no run had {count_of(needed, noun)}"
        if (needed := self.obligation.faults_min) > 1:
            return f"no run had {' and '.join(self.obligation.kinds)} {needed} times"
        return f"its last {_MISSES_MAX} runs added nothing"

    def as_owed(self, usual_run_s: float) -> Owed:
        """Describe the account. `usual_run_s` is the CPU time of an average run, or 0 if unknown."""
        run_s = self.cpu_s / self.runs if self.runs else usual_run_s
        return Owed(
            name=self.obligation.name,
            unit=self.obligation.unit,
            done=self.done,
            amount=self.amount,
            missing=[name for name in self.missing if name != WHOLE],
            cpu_s=round(run_s * self.runs_left, 1) if run_s else None,
            reason=self.reason if self.applies else None,
        )


def _why_not_tested(kind: str, result: RunResult) -> str:
    """Say why a run that has passed has not tested the essential of a kind of fault."""
    for row in result.rows:
        if row.key == (Due.ESSENTIAL, subject_of(kind)) and row.why:
            return row.why
    why = result.faults_skipped.get(kind)
    return f"{kind} was not injected: {why}" if why else f"{kind} was not injected"
