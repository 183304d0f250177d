"""Add up what the runs of a search have covered, and decide its outcome."""

import dataclasses
from collections import Counter, defaultdict, deque
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from math import ceil, inf
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from gong.conclusion import conclude
from gong.findings import Column, Finding, Kind, Level
from gong.harness.diagnosis.fingerprint import Fingerprint
from gong.harness.formatting.plurals import count_of
from gong.harness.formatting.terminal import first_that_fits
from gong.harness.planning.costs import Room, Usage, costs_of
from gong.harness.planning.essentials import subject_of
from gong.harness.planning.memory import (
    LENGTHENED,
    RECIPE,
    Assignment,
    Experience,
    LastDrill,
    had_only_idle_links,
    recipe_of,
    untried_note,
    with_injected,
)
from gong.harness.planning.named_faults import NamedFaults
from gong.harness.run.checks.coverage import SPECIAL_FAULTS
from gong.harness.run.checks.history import NOTHING_TO_CHECK
from gong.harness.run.job import Allowance
from gong.harness.run.result import RunResult, Searched
from gong.harness.run.round_lines import percent, rough_cost
from gong.harness.run.rows import Due, Row, findings_of, states_of
from gong.harness.run.set_up.producing import SET_UP_PREFIX
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.supervised.child import read_progress
from gong.harness.search.coverage import Coverage
from gong.harness.search.gaps import gap, hint, why_no_pass
from gong.harness.search.known import KnownInRuns
from gong.harness.search.outlook import progress
from gong.harness.search.remarks import Remarks
from gong.harness.search.retries import Retry
from gong.harness.search.rounds.schedule import Rounds
from gong.harness.search.starts import Rest, Starts
from gong.harness.search.successes import Successes
from gong.harness.search.totals import Totals
from gong.harness.workers.cpu_meter import CpuMeter

_REMEMBERED_MAX: Final = 2000
"""How many tries later runs learn about. They are passed on the command line."""
_MEASURED_MAX: Final = 200
"""How many of the last runs the costs are estimated from."""
_EMPTY_RUNS_MAX: Final = 4
"""A search gives up after this many runs if all of them were empty. A run is empty if
one kind of operation never succeeded in it, or a service never worked."""
_RUNS_MIN: Final = 10
"""A pass with fewer runs gets a note. A search has about so many kinds of run."""
_BUSY_MIN_S, _BUSY_FACTOR = 10.0, 3
"""A run hangs if one thread, without progress, uses this multiple of the CPU time of any whole run."""
_RUN_SHARE, _RUN_FACTOR = 0.25, 2
"""A run may take this share of the search, and this multiple of its allowance and of any passed run."""
_CHECK_S: Final = (15.0, 300.0)
_CHECK_SHARE: Final = 0.1
"""One check may take this share of the search's time, within these bounds."""
_LONGER, _MARGIN, _LIMIT_MIN_S = 4, 1.25, 120
"""A search that has lacked time suggests this multiple of its limit or of its need, and at least this."""


@dataclass(slots=True)
class Failure:
    """The first run that has failed in one way."""

    result: RunResult
    retry: Retry | None
    """The earlier failure whose steps it had, if any."""
    fingerprint: Fingerprint
    """What its runs have shown together."""
    runs: int = 1


@dataclass(slots=True, kw_only=True)
class Tally:
    """The state of a search."""

    first_seed: int
    limit_s: float
    cpu_limit_s: float = inf
    """The search ends when it has used up either its real time or its CPU time."""
    rounds: Rounds | None = None
    meter: CpuMeter = field(default_factory=CpuMeter)
    unfinished: int = 0
    """The number of runs that have started and not finished."""
    keeps_going: bool = False
    checks_fix: bool = False
    failures: list[Failure] = field(default_factory=list)
    seconds: float = 0.0
    problem: str | None = None
    """Why the search could not use all of its time."""
    outcomes: Counter[str] = field(default_factory=Counter)
    faults: Counter[str] = field(default_factory=Counter)
    virtual_s: float = 0.0
    tried: deque[str] = field(default_factory=lambda: deque(maxlen=_REMEMBERED_MAX))
    folder: Path | None = None
    """The directory of the runs that are in progress."""
    named: NamedFaults = field(default_factory=NamedFaults)
    starts: Starts = field(default_factory=Starts)
    planned_s: dict[int, float] = field(default_factory=dict)
    """If the start is costly, the CPU time that each new run in progress will take, by its seed."""
    _cpu_s: defaultdict[str, float] = field(default_factory=lambda: defaultdict(float))
    _usages: deque[Usage] = field(default_factory=lambda: deque(maxlen=_MEASURED_MAX))
    _drills: dict[str, dict[int, LastDrill]] = field(default_factory=dict)
    _totals: Totals = field(default_factory=Totals)
    _successes: Successes = field(default_factory=Successes)
    _empty_runs: int = 0
    _has_mistake: bool = False
    """Whether a run has shown a mistake in the test. That run is then `_suspect`."""
    _votes: Counter[str] = field(default_factory=Counter)
    """The outcomes of the new runs. Stored steps that no longer fit say nothing about the test."""
    _has_threads: set[bool] = field(default_factory=set)
    """What each run with successes has shown about the threads of the nodes."""
    _saw_leader: bool = False
    _reused: str | None = None
    _cached: tuple[str, ...] = ()
    _suspect: RunResult | None = None
    """The undecided run that most likely hides a bug. No number of passing runs outweighs it."""
    _held: list[RunResult] = field(default_factory=list)
    """The runs that did not fail, and whose directories still exist."""
    _costliest_s: float = 0.0
    """The highest CPU time of a run that has passed."""
    _sizes: set[int] = field(default_factory=set)
    _latest: dict[str, RunResult] = field(default_factory=dict)
    """The last run that passed, and the last that was undecided."""
    _points: set[str] = field(default_factory=set)
    _choices: dict[str, bool] = field(default_factory=dict)
    _coverage: Coverage = field(default_factory=Coverage)
    _known: KnownInRuns = field(default_factory=KnownInRuns)
    _remarks: Remarks = field(default_factory=Remarks)
    """The notes of the runs that passed, and the reasons of those that are undecided."""

    @property
    def runs(self) -> int:
        """The number of runs that have finished."""
        return self.outcomes.total()

    @property
    def _may_go_on(self) -> bool:
        """Whether the check of a fix has seen only other failures, and may still see its own."""
        retry = self.failures[0].retry
        return self.checks_fix and retry is not None and not retry.has_answer

    @property
    def is_over(self) -> bool:
        """Whether a run has failed, or the test evidently cannot run at all."""
        goes_on = not self.failures or self.keeps_going or self._may_go_on
        return not goes_on or self._is_hopeless

    @property
    def _is_hopeless(self) -> bool:
        in_vain = max((row.runs for row in self._coverage.missed(Due.OPERATION)), default=0)
        return self._has_mistake or self._empty_runs + in_vain == self.runs >= _EMPTY_RUNS_MAX

    @property
    def owes_essentials(self) -> bool:
        """Whether the search has essentials, and has neither tested them nor given them up."""
        essentials = self.rounds and self.rounds.essentials
        return bool(essentials and essentials.is_open)

    @property
    def has_idle_links(self) -> bool:
        """Whether the runs had partitions between nodes, and none of those has met traffic."""
        return had_only_idle_links(self._choices)

    @property
    def has_one_thread(self) -> bool:
        """Whether the nodes have served requests, and none has ever started a second thread."""
        return self._has_threads == {False}

    def used_share(self, elapsed_s: float) -> float:
        """Return the share of its real time or its CPU time that the search has used, whichever is more."""
        return max(elapsed_s / self.limit_s, self.meter.total_s() / self.cpu_limit_s)

    def add_cost(self, result: RunResult) -> None:
        """Count the CPU time of a run that has finished, even if its result is of no use."""
        self.meter.add_run(result.cpu_s)
        self.starts.add(result)
        self._usages.append(
            Usage(
                cpu_s=result.cpu_s,
                operations=result.operations,
                nodes=result.cluster_size,
                restarts=result.restarts,
                seconds=result.seconds + result.healing_s,
                start_cpu_s=result.start_cpu_s,
            )
        )
        if result.virtual_time is not None:
            for part, seconds in result.virtual_time.cpu_s.items():
                self._cpu_s[part] += seconds
        elif result.cpu_s:
            self._cpu_s["runs in real time"] += result.cpu_s

    def rest(self, elapsed_s: float) -> Rest:
        """Return what is left of the limits for another run."""
        if self.cpu_limit_s == inf:
            return Rest(seconds=self.limit_s - elapsed_s)
        promised_s = self.starts.finished_cpu_s + sum(self.planned_s.values())
        return Rest(
            self.cpu_limit_s - max(self.meter.total_s(), promised_s), self.limit_s - elapsed_s
        )

    def start_new_run(self, seed: int, elapsed_s: float = 0.0) -> Experience:
        """Return what a run that draws its own options should know. Pass its seed to `add` too."""
        # A long run with one named fault would take the time of all the others.
        is_long = self.starts.are_costly and self.named.had_their_runs
        assignment = self.rounds.start(seed, has_few_runs=is_long) if self.rounds else Assignment()
        rest = self.rest(elapsed_s)
        room = self.starts.room(rest) if is_long else Room(rest_s=rest.cpu_s)
        costs = dataclasses.replace(costs_of(self._usages), room=room)
        if costs.has_costly_start(nodes := assignment.nodes or max(self._sizes, default=1)):
            self.planned_s[seed] = nodes * self.starts.node_cpu_s + costs.allowance_s(nodes)
        return Experience(assignment=assignment, costs=costs, drills=dict(self._drills))

    def allowance(self, mark: Path, *, is_length_drawn: bool) -> Allowance:
        """Return the limits of the next run, so that no single run uses up the search."""
        share_s = _CHECK_SHARE * min(self.limit_s, self.cpu_limit_s)
        busy_s = max(_BUSY_MIN_S, _BUSY_FACTOR * self._costliest_s)
        return Allowance(
            busy_s=busy_s if self._costliest_s else Allowance().busy_s,
            check_s=min(max(_CHECK_S[0], share_s), _CHECK_S[1]),
            mark=mark,
            is_in_search=True,
            is_length_drawn=is_length_drawn,
        )

    def run_limit_s(self, experience: Experience | None) -> float | None:
        """Return the CPU time after which a run that draws its own options is ended, if there is one.

        A run that the user has asked for has no limit, and nor has one whose usual cost is unknown.
        """
        budget_s, rounds = min(self.limit_s, self.cpu_limit_s), self.rounds
        if not (experience and self._costliest_s and self.named.had_their_runs) or budget_s == inf:
            return None
        if rounds and (rounds.wanted or rounds.may_be_costly(experience.assignment)):
            return None
        usual_s = max(experience.costs.allowance_s(max(self._sizes)), self._costliest_s)
        return max(_RUN_FACTOR * usual_s, _RUN_SHARE * budget_s)

    def _cpu_parts(self) -> dict[str, float]:
        """Divide the CPU time of the whole search."""
        parts = self._cpu_s.copy()
        parts["gong"] += self.meter.own_s()
        if (rest_s := self.meter.total_s() - sum(parts.values())) > 0:
            parts["unfinished runs" if self.unfinished else "gong"] += rest_s
        return {part: round(seconds, 3) for part, seconds in parts.items()}

    def add(self, result: RunResult, retry: Retry | None = None, seed: int = 0) -> list[RunResult]:
        """Count a run. Return the runs whose directories are no longer needed."""
        self.outcomes[result.outcome] += 1
        if retry is not None:
            retry.add(result)
            result = _as_retried(result, retry)
        else:
            self._add_new_run(result, seed)
        self.faults.update(result.faults)
        self.virtual_s += result.virtual_time.seconds if result.virtual_time else 0.0
        if result.ok:
            self._has_threads.add(not result.virtual_time or result.virtual_time.has_threads)
        made = [name for name, was_made in result.choices.items() if was_made]
        self._choices = result.choices | self._choices | dict.fromkeys(made, True)
        self.tried += (*result.tried, *made)
        self._points.update(result.tried)
        self._saw_leader |= any(each.leader_changed is not None for each in result.coverage)
        self._reused = self._reused or result.reused
        self._cached = tuple(dict.fromkeys((*self._cached, *result.cached)))
        self._totals.add(result)
        self._known.add(result)
        self._coverage.add(result, _rows_that_count(result))
        if result.outcome == "failed":
            return self._add_failure(result, retry)
        self._latest[result.outcome] = result
        if result.outcome == "passed":
            self._costliest_s = max(self._costliest_s, result.cpu_s)
            self._sizes.add(result.cluster_size)
            self._successes.add(result)
            self._add_notes(result)
        else:
            self._add_undecided(result, is_retry=retry is not None)
        held = [*self._held, result]
        needed = {*map(id, (self._suspect, self._latest.get("undecided"), *self.examples()))}
        self._held = [each for each in held if id(each) in needed]
        return [each for each in held if id(each) not in needed]

    def _add_new_run(self, result: RunResult, seed: int) -> None:
        self.planned_s.pop(seed, None)
        self.named.add(result.choices)
        self._add_drill(result)
        has_vote = not (_lacked_only_a_target(result) or _was_cut_short_as_known(result))
        has_vote &= not _is_costly(result)
        if self.rounds:
            # An obligation that is tried again must not count twice against the test.
            if result.outcome == "undecided" and self.rounds.follows_miss(seed):
                has_vote = False
            self.rounds.finish(seed, result)
        if has_vote:
            self._votes[result.outcome] += 1

    def _add_drill(self, result: RunResult) -> None:
        if result.handover and result.faults and (recipe := recipe_of(result.choices)):
            start_s = result.start_cpu_s if self.starts.are_costly else 0.0
            trial_s = max(result.cpu_s - start_s, 0) / sum(result.faults.values())
            last = LastDrill(result.handover, result.choices, trial_s)
            self._drills[recipe] = self._drills.get(recipe, {}) | {result.cluster_size: last}

    def examples(self) -> list[RunResult]:
        """Return the runs to which the notes and the known failures of the search refer."""
        runs = (*self._coverage.runs, *self._remarks.runs, *self._known.runs)
        return [*{each.run: each for each in runs}.values()]

    def _add_undecided(self, result: RunResult, *, is_retry: bool) -> None:
        if not result.ok or any(each.kind in Column.EMPTY.kinds for each in result.findings):
            self._empty_runs += 1
        if not _idle_faults(result):
            reasons = (replace(f, left_undecided=True, untested="") for f in why_no_pass(result))
            self._remarks.add(result, reasons)
        if self._has_mistake:
            return
        # Stored steps may have a workload that the test has dropped since.
        self._has_mistake = _shows_mistake(result) or (result.is_unfit and not is_retry)
        highest = _suspicion(self._suspect) if self._suspect else 0
        if self._has_mistake or _suspicion(result) > highest:
            self._suspect = result

    def _add_failure(self, result: RunResult, retry: Retry | None) -> list[RunResult]:
        if self.failures and not (self.keeps_going or self.checks_fix):
            return [result]
        fingerprint = result.fingerprint
        assert fingerprint is not None
        # The first failure decides the result, and "not fixed" is the more important answer.
        old = retry.scenario if retry and self.checks_fix else None
        is_old = old is not None and old.is_shown_by(result)
        for known in self.failures:
            is_known_old = old is not None and old.is_shown_by(known.result)
            if known.fingerprint.matches(fingerprint) and is_known_old == is_old:
                known.runs += 1
                # What is unknown would otherwise let it absorb every other cause.
                known.fingerprint = known.fingerprint.completed_by(fingerprint)
                return [result]
        self.failures.insert(
            0 if is_old else len(self.failures), Failure(result, retry, fingerprint)
        )
        return []

    def _add_notes(self, result: RunResult) -> None:
        """Keep the notes of a run that has passed, except those about its rows."""
        of_rows = {(each.kind, each.subject) for each in findings_of(result.rows)}
        notes = (each for each in result.findings if each.is_prominent or each.untested)
        self._remarks.add(result, (n for n in notes if (n.kind, n.subject) not in of_rows))

    def _demands(self) -> Iterator[Row]:
        """Yield what the search needs from at least one of its runs."""
        why = "no run with a verdict has tested"
        why += "" if self.named.had_their_runs else "; search for longer"
        for name in self.named.had_run:
            yield Row.missed(Due.NAMED_FAULT, name, why, is_required=True)
        if not (self.rounds and (essentials := self.rounds.essentials)):
            return
        why = f", because {essentials.reason}"
        if essentials.is_open:
            limits = (f"{flag} {value}" for flag, value in self.longer_limits().items())
            why = f"; it needs a higher limit, such as {' '.join(limits)}"
        for kind in essentials.missing:
            yield Row.missed(Due.ESSENTIAL, subject_of(kind), why, is_required=True)

    def _of_rows(self, places: Mapping[str | None, str]) -> list[Finding]:
        chances = 1 if self.rounds and self.rounds.completed else self.outcomes["passed"]
        return self._coverage.findings(self._demands(), chances=chances, places=places)

    def gaps(self, places: Mapping[str | None, str] = {}) -> Iterator[Finding]:
        """Yield what the test or the options ask for, and no run has done."""
        yield from (each for each in self._of_rows(places) if each.level is not Level.NOTE)
        if few := self._successes.why_too_few():
            yield few
        if (rounds := self.rounds) and rounds.wanted and not rounds.is_finished:
            text = (
                f"the search ran out of time before it had completed "
                f"{count_of(rounds.wanted, 'round')}; raise its limit, or leave out --rounds"
            )
            yield gap(Kind.INCOMPLETE_ROUNDS, text)

    def longer_limits(self, shortfall: float = 1) -> dict[str, str]:
        """Return a higher value for each flag that limits the search, given how much it has lacked."""
        factor = max(_LONGER, _MARGIN * shortfall)
        limits = {
            "--time": (self.limit_s, self.seconds),
            "--cpu": (self.cpu_limit_s, self.meter.total_s()),
        }
        return {
            flag: f"{ceil(max(_LONGER * limit_s, factor * used_s, _LIMIT_MIN_S) / 60)}m"
            for flag, (limit_s, used_s) in limits.items()
            if limit_s < inf
        }

    def why_too_few_runs(self) -> str | None:
        """Return the note for a pass that rests on very few runs."""
        if (passed := self.outcomes["passed"]) >= _RUNS_MIN:
            return None
        return f"this pass rests on only {count_of(passed, 'run')}; search for longer"

    def _notes(self, places: Mapping[str | None, str]) -> Iterator[Finding]:
        """Yield the notes of a search that no single run has decided."""
        if self.runs and not (self.faults or self.checks_fix):
            yield hint("no run injected a fault")
        if self._known.count == self.runs > 0:
            yield hint("every run had a known failure, which may have hidden others")
        yield from (each for each in self._of_rows(places) if each.level is Level.NOTE)
        yield from self._remarks.summed_up(places)

    def deciding_run(self) -> RunResult | None:
        """Return a run that failed or may hide a bug, or an undecided one if most were."""
        if self.failures:
            return self.failures[0].result
        if self._suspect is not None:
            return self._suspect
        votes = self._votes or self.outcomes
        is_mostly_undecided = votes["undecided"] > votes["passed"]
        return self._latest["undecided"] if is_mostly_undecided and not self.problem else None

    def _extent(self, places: Mapping[str | None, str]) -> Searched:
        searched = Searched(
            runs=self.runs,
            undecided=self.outcomes["undecided"],
            unfinished=self.unfinished,
            first_seed=self.first_seed,
            seconds=round(self.seconds, 1),
            virtual_seconds=round(self.virtual_s, 1),
            points_tried=len(self._points),
            saw_leader=self._saw_leader,
            operations=self._totals.counts["operations"],
            faults=self.faults.total(),
            injections=self._totals.counts["injections"],
            cpu_s=self._cpu_parts(),
            kept=[*places.values()],
            start_share=round(self.starts.share, 3),
        )
        if self._choices.get(LENGTHENED) and self.starts.node_cpu_s:
            searched = replace(searched, costly_start_s=round(self.starts.node_cpu_s, 1))
        return self.rounds.added_to(searched) if self.rounds else searched

    def result(
        self, deciding: RunResult | None, places: Mapping[str | None, str] = {}
    ) -> RunResult:
        """Return the result of the search, which is that of its deciding run if it has one.

        It does not yet have the `gaps`. `places` has the directory to which each of the `examples` has
        been moved.
        """
        searched = self._extent(places)
        if deciding is not None:
            notes = []
            if self._has_mistake:
                notes.append("The search ended at its first run with a mistake in the test.")
            elif self._is_hopeless and not self.outcomes["passed"]:
                notes.append(
                    f"The search gave up, because its first {self.runs} runs were all undecided."
                )
            elif self._suspect and not self.failures and (passes := self.outcomes["passed"]):
                notes.append(
                    f"{count_of(passes, 'other run')} passed, but this run may hide a bug, so the "
                    "search is undecided."
                )
            return replace(
                deciding, search=searched, known_failures=self._known.listed(places)
            ).with_findings([*deciding.findings, *map(Finding.note, notes)])
        passed = self._latest.get("passed") or RunResult(outcome="undecided")
        # The runs of a stored failure inject faults without choosing them.
        choices = with_injected(self._choices, self.faults)
        for recipe in self.rounds.useless_recipes if self.rounds else ():
            if not choices.get(name := f"{RECIPE}: {recipe}", True):
                del choices[name]
        found = [*self._notes(places), *map(Finding.note, filter(None, [untried_note(choices)]))]
        if self.problem or not self.outcomes["passed"]:
            text = self.problem or "no run has passed"
            found.append(Finding(Level.INCOMPLETE, text, kind=Kind.CUT_SHORT))
        conclusion, rows = conclude(found), self._coverage.rows
        assertions = sorted(states_of(rows, Due.ASSERTION).items())
        sizes = count_of(passed.cluster_size, "node")
        if len(self._sizes) > 1:
            sizes = f"{min(self._sizes)} to {max(self._sizes)} nodes"
        return RunResult(
            outcome=conclusion.outcome,
            verdict="undecided" if conclusion.deciding else self._known.verdict or passed.verdict,
            known_failures=self._known.listed(places),
            consistency=passed.consistency,
            reason=conclusion.reason,
            tested=passed.tested
            and passed.tested.replace(count_of(passed.cluster_size, "node"), sizes),
            checks=states_of(rows, Due.CHECK),
            rows=rows,
            differences=passed.differences,
            reused=self._reused,
            cached=[*self._cached],
            program=passed.program,
            images=passed.images,
            **self._totals.figures(),
            faults=dict(self.faults.most_common()),
            faults_skipped={row.subject: row.why for row in self._coverage.missed(Due.INJECTION)},
            satisfied=[name for name, state in assertions if state != "skipped"],
            unsatisfied=[name for name, state in assertions if state == "skipped"],
            choices=choices,
            search=searched,
        ).with_findings(conclusion.shown())

    def progress_line(
        self, elapsed_s: float, checking: int = 0, checked: Retry | None = None
    ) -> str:
        """Describe how far the search has come. The last parts are left out if they do not fit."""
        parts = [f"{self.outcomes['passed']:,} passed"]
        if self.failures:
            parts.append(f"{self.outcomes['failed']:,} failed")
        if undecided := self.outcomes["undecided"]:
            parts.append(f"{undecided:,} undecided")
        checks = [f"checking {count_of(checking, 'history', 'histories')}"] if checking else []
        if self.rounds:
            parts += _of_round(self.rounds)
        parts += *checks, count_of(self.faults.total(), "fault")
        if self.virtual_s:
            parts.append(f"{self.virtual_s:,.0f} virtual seconds")
        if changes := self._totals.counts["leader_changes"]:
            parts.append(count_of(changes, "leader change"))
        if not self.runs:
            parts = checks or _first_run(self.folder)
        used = f"{_of_limit(elapsed_s, self.limit_s)} s"
        if self.cpu_limit_s < inf:
            used += f", {_of_limit(self.meter.total_s(), self.cpu_limit_s)} CPU s"
        doing = "finishing required runs" if self.used_share(elapsed_s) > 1 else "searching"
        if checked:
            doing, parts = "checking the fix", [*progress(checked), *parts]
        ends = range(len(parts), 0, -1)
        return first_that_fits([f"{doing}, {used}: {', '.join(parts[:end])}" for end in ends])


def _of_round(rounds: Rounds) -> Iterator[str]:
    yield f"{percent(rounds.current.share)} of round {rounds.current.number}"
    if owed := rounds.owed():
        cost = rough_cost(owed)
        left = f"{count_of(len(owed), 'item')} left"
        yield f"{left} (about {cost})" if cost else left


def _of_limit(used_s: float, limit_s: float) -> str:
    return f"{used_s:.0f} of {limit_s:g}" if used_s <= limit_s < inf else f"{used_s:.0f}"


def _lacked_only_a_target(result: RunResult) -> bool:
    """Return whether a run is undecided only because its special faults found nothing to hit.

    That says nothing about the test: a program without threads has no races between them.
    """
    reasons = [each for each in result.findings if each.level != "note"]
    return bool(reasons) and all(
        (each.kind, each.subject) == (Kind.TOO_QUIET, SPECIAL_FAULTS) for each in reasons
    )


def _rows_that_count(result: RunResult) -> list[Row]:
    """A run without a pass has tested nothing, but it shows which faults had no effect."""
    if result.outcome == "passed":
        return result.rows
    return [*(row for row in result.rows if not row.needs_pass), *_idle_faults(result)]


def _idle_faults(result: RunResult) -> list[Row]:
    """Return the misses of a run that is undecided only because its faults had no effect.

    That is no mistake of the test: a server that never syncs, for example, has no sync to delay.
    """
    reasons = [each for each in result.findings if each.level != "note"]
    misses = [row for row in result.rows if row.kind is Due.FAULT and not row.is_done]
    is_too_quiet = {each.kind for each in reasons} == {Kind.TOO_QUIET}
    # A finding or a miss without `untested` suggests a mistake in the test.
    if not (is_too_quiet and all(f.untested for f in reasons) and all(r.untested for r in misses)):
        return []
    return [row for row in misses if row.subject in result.faults_without_effect]


def _was_cut_short_as_known(result: RunResult) -> bool:
    """Return whether a known failure has left a run without a verdict."""
    return result.outcome == "undecided" and bool(result.known_failures)


def _is_costly(result: RunResult) -> bool:
    """Return whether the search has ended a run for its cost, which says nothing about the test."""
    return any(each.kind == Kind.COSTLY_RUN for each in result.findings)


def _shows_mistake(result: RunResult) -> bool:
    """Return whether the test has a bug. An invariant may also raise because its run was cut short."""
    found = result.findings
    return any(each.kind == Kind.MISTAKE and each.level == found[0].level for each in found)


def _suspicion(result: RunResult) -> int:
    """Rank an undecided run by how likely it hides a bug. It is 0 if the run has only tested little."""
    found = {each.kind: each for each in result.findings if each.level != "note"}
    if Kind.UNCONFIRMED_VIOLATION in found:
        return 4
    if found and result.findings[0].level == "suspect":
        return 3
    if _is_costly(result) and any(each.level in {"failure", "suspect"} for each in found.values()):
        return 3
    check = found.get(Kind.NOT_CHECKED)
    if check and check.subject != NOTHING_TO_CHECK and result.findings[0].level == "inconclusive":
        return 2
    return 1 if Kind.HUNG_RUN in found else 0


def _as_retried(result: RunResult, retry: Retry) -> RunResult:
    """Leave out what a single replay says about itself, because `retry` sums that up."""
    kinds = {Kind.NOT_REACHED, Kind.REPLAY_DIVERGED}
    of_one_run = {Due.STEP, Due.NAMED_FAULT, Due.INJECTION}
    injected = {(Due.INJECTION, name) for name in result.faults}
    return replace(
        result,
        answer=retry.comparison(result) if result.outcome == "failed" else None,
        faults_skipped={},
        choices={},  # they are those of the run that failed
        rows=[row for row in result.rows if row.kind not in of_one_run or row.key in injected],
    ).with_findings(f for f in result.findings if f.level != "note" or f.kind not in kinds)


def _first_run(folder: Path | None) -> list[str]:
    """Say how far the oldest run in a directory has come."""
    for link in folder.glob(f"{SET_UP_PREFIX}*") if folder else ():
        waits_for = (shown := read_progress(link)) and shown.figures["waits_for"]
        return [f"set-up waits for {waits_for}" if waits_for else "setting the application up"]
    run = min(folder.glob("[!.]*-*/run.json"), default=None) if folder else None
    if run is None or not (history := RunDirectory(run.parent).history).exists():
        return ["waiting for the first run"]
    if (shown := read_progress(run.parent)) is None:  # it is in real time, or is being checked
        return [f"first run at {history.stat().st_size // 1000:,} kB of history"]
    operations = count_of(sum(shown.figures[n] for n in ("ok", "failed", "unknown")), "operation")
    faults = count_of(sum(shown.faults.values()), "fault")
    place = f"{shown.loaded_s or 0:.0f} s ({shown.figures['phase']})"
    return [f"first run at {place}", operations, faults]
