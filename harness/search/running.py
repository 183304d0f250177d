"""Perform the runs of a search, several at a time, and keep only those that its result names."""

import dataclasses
import shlex
import shutil
from collections.abc import Awaitable, Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field
from itertools import count
from math import inf
from pathlib import Path
from typing import Final

import msgspec
import trio
from msgspec.structs import replace

from gong.bugs import noting_bugs, surviving
from gong.conclusion import declaration_for
from gong.findings import Finding, Kind
from gong.harness.concurrency.futures import processors
from gong.harness.concurrency.interrupts import until_signal
from gong.harness.errors import InputError, WorkLost, as_input_error
from gong.harness.files.full_disk import full_disk_error
from gong.harness.files.scratch import scratch_directory
from gong.harness.formatting.plurals import count_of
from gong.harness.planning.groups import OF_THREADS
from gong.harness.report import write_run_report
from gong.harness.run.declarations import declarations_in
from gong.harness.run.job import Job
from gong.harness.run.result import DistinctFailure, RunResult
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.user_tests.references import UNNAMED
from gong.harness.search.gaps import gap, hint, with_gaps
from gong.harness.search.next_command import CommandLine
from gong.harness.search.planning import Trial
from gong.harness.search.record.recorder import Recorder, recording
from gong.harness.search.retries import REQUIRED_SHARE, Retry
from gong.harness.search.rounds.obligation import Measure
from gong.harness.search.scenario import scenario_of
from gong.harness.search.stored import store_failure
from gong.harness.search.successes import is_starved
from gong.harness.search.tally import Failure, Tally
from gong.harness.workers.local import runs_being_checked
from gong.harness.workers.placement import Performer
from gong.node.runtime.nursery import bare_errors

_NO_START: Final = "a server did not start in virtual time, but did without it"
_STARVED: Final = (
    "a busy loop let only {:,} operations succeed in virtual time, but {:,} without it"
)
_CPU_POLL_S: Final = 0.25
_STORED_SHARE: Final = 0.5
"""Stored failures get at most this share of the time, but at least one run each."""
_COSTLY_SHARE: Final = 1.25
"""If the start is costly, the runs in progress may go on until this multiple of the limits."""
_TOKEN_LIMIT_S: Final = 1.0
"""No run fits into this much real time, so such a limit asks for just the required runs."""
_MARK: Final = ".awaited-"
"""The beginning of the name of each `Allowance.mark`."""


@dataclass(slots=True, kw_only=True)
class Search:
    """One search."""

    perform: Performer
    job: Job
    """What all of its runs have in common."""
    trial: Trial
    tally: Tally
    jobs: int
    out: Path
    failures: Path | None = None
    """The directory in which failures are stored."""
    record: Path | None = None
    """The directory of the record to continue. By default, the search begins one in `out`."""
    checked: Retry | None = None
    """The failure whose fix is checked. The search then performs no other runs."""
    command_line: CommandLine | None = None
    """A search from Python has none."""
    signal: int | None = None
    """The signal that has interrupted the search."""
    recorder: Recorder = field(init=False)
    _why_real_time: str | None = None
    """Why the search has given up virtual time."""
    _compared: set[str] = field(default_factory=set)
    """The signs for which a run has been repeated in real time."""
    _new_runs: int = 0
    """How many runs have started that draw their own options."""
    _run_ended: trio.Event = field(default_factory=trio.Event)
    _numbers: Iterator[int] = field(default_factory=count)
    _comparing: trio.Lock = field(default_factory=trio.Lock)

    def run(self, show: Callable[[], Awaitable[None]] = trio.sleep_forever) -> RunResult:
        """Return the result. Call this outside Trio. `show` displays the tally until cancelled."""
        with recording(self.record, self.out, self.trial, self.tally) as self.recorder:
            self.tally.first_seed = self.recorder.record.latest.first_seed
            result = self._search(show)
            with surviving("record the search"):
                result = self.recorder.conclude(result)
        if result.run is not None:
            RunDirectory(Path(result.run)).write_result(result)
            _write_report(result.run)
        result.require_fit_workload()
        return result

    def _search(self, show: Callable[[], Awaitable[None]]) -> RunResult:
        tally, out = self.tally, self.out
        with ExitStack() as scratch:
            with as_input_error(OSError, where="--out"):
                folder = tally.folder = scratch.enter_context(scratch_directory(out))
            with noting_bugs() as bugs, surviving("finish the search", unless=full_disk_error):
                try:
                    trio.run(self._try_seeds, folder, show)
                except WorkLost as why:
                    tally.problem = str(why)
            tally.problem = tally.problem or next((each.text for each in bugs), None)
            lacks_time = not (tally.problem or tally.runs)
            tally.problem = tally.problem or self._why_too_short()
            for failure in reversed(tally.failures[1:]):
                failure.result = self._move(failure.result, folder)
                _write_report(failure.result.run)
            deciding = tally.deciding_run()
            if deciding is not None and deciding.run is not None:
                deciding = self._move(deciding, folder)  # it comes last, and so becomes `latest`
                for failure in tally.failures[:1]:
                    failure.result = deciding
            places: dict[str | None, str] = {}
            for example in tally.examples() if deciding is None else ():
                places[example.run] = str(self._move(example, folder, is_latest=False).run)
                _write_report(places[example.run])
        gaps = [*tally.gaps(places)] if deciding is None else []
        result = self._concluded(tally.result(deciding, places), gaps)
        if self.command_line is None:
            return result
        lacks_time |= not tally.problem and any(
            each.is_required and each.needs_run for each in self.trial.retries
        )
        with surviving("suggest the next command"):
            following = self.command_line.after(result, tally, self.checked, lacks_time=lacks_time)
            return replace(result, next=following)
        return result  # type: ignore[unreachable]

    async def _try_seeds(self, out: Path, show: Callable[[], Awaitable[None]]) -> None:
        tally = self.tally
        began = trio.current_time()

        async def work(number: int) -> None:
            # A run in real time needs two cores.
            while not (self._why_real_time and number % 2):
                await self._wait_needed(began)
                seed = self.recorder.take_seed()
                await self._try_seed(seed, out, elapsed_s=trio.current_time() - began)
                self._run_ended.set()
                self._run_ended = trio.Event()
                if tally.is_over or self._has_finished_rounds():
                    working.cancel_scope.cancel()
                elif self._is_time_up(trio.current_time() - began):
                    await end()
                await trio.lowlevel.checkpoint()

        async def end_at_limit() -> None:
            with trio.move_on_at(began + tally.limit_s):
                await self._wait_cpu_limit()
            while not self._is_time_up(trio.current_time() - began):  # noqa: ASYNC110
                await trio.sleep(_CPU_POLL_S)
            await end()

        async def end() -> None:
            # A run that hangs, or whose check is hard, is the most likely one to be cut off. Both
            # have a limit. Without a finished run, there is no pass that a hang could refute.
            while runs_being_checked() or (tally.runs and any(out.glob(f"{_MARK}*"))):  # noqa: ASYNC110, ASYNC240
                await trio.sleep(_CPU_POLL_S)
            working.cancel_scope.cancel()

        def interrupt(number: int) -> None:
            tally.problem, self.signal = "the search was interrupted", number

        try:
            with bare_errors(WorkLost, InputError):
                async with until_signal(interrupt), trio.open_nursery() as working:
                    working.start_soon(show)
                    working.start_soon(self.recorder.keep_saving)
                    working.start_soon(end_at_limit)
                    for number in range(self.jobs):
                        working.start_soon(work, number)
        finally:
            tally.seconds = trio.current_time() - began

    def _why_too_short(self) -> str | None:
        """Return the reason for which the search cannot pass, if a limit has ended it too early."""
        tally = self.tally
        if not tally.runs:
            advice = f"raise {self._limit}"
            if higher := tally.longer_limits().get(self._limit):
                advice += f" to {higher}"
            if self.trial.is_virtual:
                advice += (
                    ". If the server wakes up very often, virtual time is costly; lengthen its "
                    "timers, or pass --no-virtual-time"
                )
            return f"no run finished within the limit of the search; {advice}"
        return None

    @property
    def _limit(self) -> str:
        """The flag of the limit that has ended the search."""
        tally = self.tally
        return "--cpu" if tally.used_share(0) > tally.seconds / tally.limit_s else "--time"

    async def _wait_needed(self, began: float) -> None:
        """Wait while the runs in progress may suffice for the last round, or for the rest of the time."""
        tally = self.tally
        while (tally.rounds and (not tally.rounds.needs_run or self._spares_cpu)) or (
            tally.unfinished and self._lacks_time(trio.current_time() - began)
        ):
            await self._run_ended.wait()

    def _lacks_time(self, elapsed_s: float) -> bool:
        """Return whether a further run would hardly get past its costly start."""
        tally = self.tally
        is_free = not self.checked and tally.starts.are_costly and self._has_required_runs()
        return is_free and tally.starts.lack_time(tally.rest(elapsed_s))

    @property
    def _spares_cpu(self) -> bool:
        """Whether the essentials are in progress. On many cores, other runs would use up their CPU time."""
        tally = self.tally
        essentials = tally.rounds.essentials if tally.rounds and tally.owes_essentials else None
        return tally.cpu_limit_s < inf and essentials is not None and essentials.running > 0

    def _has_finished_rounds(self) -> bool:
        """The runs that are still in progress may fail, so the search waits for them."""
        rounds = self.tally.rounds
        return rounds is not None and rounds.is_finished and not self.tally.unfinished

    async def _try_seed(self, seed: int, out: Path, *, elapsed_s: float) -> None:
        """Perform a new run or the steps of an earlier failure, and add the result to the tally."""
        is_virtual = self.trial.is_virtual and not self._why_real_time
        job = self.job.with_options(virtual_time=is_virtual, seed=seed)
        if retry := self._next_retry(elapsed_s):
            job = retry.next_job(job)
        else:
            self._new_runs += 1
            job = self._with_experience(job, seed, elapsed_s)
        job = dataclasses.replace(job, report="never")
        result = await self._perform(job, out, may_use_real_time=self._may_change and not retry)
        if retry and (longer := retry.with_full_load(job, result)):
            result = await self._perform(longer, out)
        if retry and retry.is_misled(job, result):
            retry.discarded += 1
            return
        if is_virtual and not retry and (sign := self._sign_for_real_time(result)):
            if real := await self._in_real_time(sign, result, job, out):
                result = real
            elif self._why_real_time:  # another job has made the change
                self.tally.planned_s.pop(seed, None)
                if self.tally.rounds:
                    self.tally.rounds.finish(seed, None)
                return
        self.recorder.add(result, job.options.get("seed"), is_retry=retry is not None)
        for unneeded in self.tally.add(result, retry, seed):
            if unneeded.run is not None:
                shutil.rmtree(out / Path(unneeded.run).name, ignore_errors=True)
        if self.tally.rounds:
            self.tally.rounds.exclude(self._bypassed_faults | self._useless_faults)

    @property
    def _useless_faults(self) -> frozenset[str]:
        """The kinds that need a second thread, if the nodes have none and the test names none."""
        obligations = self.trial.obligations
        named = (each.kinds[0] for each in obligations if each.measure is Measure.NAMED)
        return frozenset(OF_THREADS if self.tally.has_one_thread else ()).difference(named)

    @property
    def _bypassed_faults(self) -> frozenset[str]:
        """The kinds that cannot reach these nodes on this machine."""
        return self.trial.machine.proxied_faults if self.tally.has_idle_links else frozenset()

    def _with_experience(self, job: Job, seed: int, elapsed_s: float) -> Job:
        """Tell a new run what this search and those that it continues have tried."""
        recorder = self.recorder
        recorded = recorder.record.already_tried() if recorder.earlier_runs else ()
        experience = dataclasses.replace(
            self.tally.start_new_run(seed, elapsed_s),
            earlier_choices=recorder.earlier_choices,
        )
        job = job.with_options(already_tried=(*recorded, *self.tally.tried))
        return dataclasses.replace(job, experience=experience)

    async def _perform(self, job: Job, out: Path, *, may_use_real_time: bool = False) -> RunResult:
        self.tally.unfinished += 1
        mark = out.absolute() / f"{_MARK}{next(self._numbers)}"  # noqa: ASYNC240 - it is only a name
        allowance = self.tally.allowance(mark, is_length_drawn=not self.trial.has_time_limit)
        allowance = dataclasses.replace(allowance, run_s=self.tally.run_limit_s(job.experience))
        allowance = dataclasses.replace(allowance, may_use_real_time=may_use_real_time)
        job = dataclasses.replace(job, allowance=allowance)
        result = await self.perform(job, out)
        mark.unlink(missing_ok=True)
        self.tally.unfinished -= 1
        self.tally.add_cost(result)
        return result

    async def _wait_cpu_limit(self) -> None:
        """Look again as soon as all processors together could have used up the rest."""
        while (rest_s := self.tally.cpu_limit_s - self.tally.meter.total_s()) > 0:  # noqa: ASYNC110
            await trio.sleep(max(_CPU_POLL_S, rest_s / processors()))

    def _is_time_up(self, elapsed_s: float) -> bool:
        """Return whether to cancel the runs in progress. The required runs get some more time."""
        tally = self.tally
        if self._lacks_time(elapsed_s):
            return not tally.unfinished or tally.used_share(elapsed_s) >= _COSTLY_SHARE
        if self._has_required_runs():
            return tally.used_share(elapsed_s) >= 1
        # A check of a fix has a bounded number of runs, which are like one that has finished.
        if self.checked or tally.limit_s <= _TOKEN_LIMIT_S:
            elapsed_s = 0.0
        return tally.used_share(elapsed_s) >= (REQUIRED_SHARE if tally.runs else 1)

    def _has_required_runs(self) -> bool:
        """Return whether each stored failure and each named fault has had a run, and one was new."""
        if self.checked:
            return self.checked.had_its_chance
        retries, tally = self.trial.retries, self.tally
        if tally.limit_s <= _TOKEN_LIMIT_S and tally.owes_essentials:
            return False
        has_new_run = tally.runs > sum(each.outcomes.total() for each in retries)
        return has_new_run and tally.named.had_their_runs and not any(r.needs_run for r in retries)

    @property
    def _may_change(self) -> bool:
        """Whether gong has chosen virtual time, and that has not proved to work."""
        has_worked = self.tally.outcomes["passed"] and not self._why_real_time
        return self.trial.may_use_real_time and not has_worked

    def _sign_for_real_time(self, result: RunResult) -> Kind | None:
        """Return the finding which suggests that the system cannot run in virtual time."""
        if not self._may_change or result.outcome == "failed":
            return None
        signs = [Kind.NEEDS_REAL_TIME]
        # A server exits at its start if it has no fallback for a call that virtual time lacks.
        # If a wrapper then restarts it, it never becomes healthy.
        if not result.operations:
            signs += Kind.SERVER_EXITED, Kind.NEVER_HEALTHY
        found = {each.kind for each in result.findings}
        if Kind.HUNG_RUN in found and result.ok:
            return None  # a server that worked has entered an endless loop, which is a bug
        otherwise = Kind.TOO_QUIET if is_starved(result) else None
        return next((sign for sign in signs if sign in found), otherwise)

    async def _in_real_time(
        self, sign: Kind, result: RunResult, job: Job, out: Path
    ) -> RunResult | None:
        """Repeat the first run with this sign in real time. Return it if it replaces that run."""
        async with self._comparing:  # otherwise the other jobs would soon make the search give up
            if self._why_real_time or sign in self._compared:
                return None
            self._compared.add(sign)
            real = await self._perform(job.with_options(virtual_time=False), out)
            if sign is Kind.NEEDS_REAL_TIME:
                self._why_real_time = result.reason
            elif real.ok > 2 * result.ok:  # a smaller gain is not worth the exact replays
                starved = _STARVED.format(result.ok, real.ok)
                self._why_real_time = starved if sign is Kind.TOO_QUIET else _NO_START
            has_found_bug = real.ok and real.outcome == "failed"
            return real if self._why_real_time or has_found_bug else None

    def _next_retry(self, elapsed_s: float) -> Retry | None:
        """Return the earlier failure that the next run tries, or None for a new run."""
        if self.checked:
            return self.checked.next_retry()
        has_time = self.tally.used_share(elapsed_s) < _STORED_SHARE
        if self.tally.rounds and self.tally.rounds.wanted:
            # The length of such a search is unknown, so stored failures take turns with new runs.
            has_time &= sum(retry.started for retry in self.trial.retries) < self._new_runs
        waiting = [r for r in self.trial.retries if not r.started or (has_time and r.wants_run)]
        if self._new_runs:
            waiting += [r for r in self.trial.retries if r.needs_run and r.started < r.runs_owed]
        return min(waiting, key=lambda retry: retry.started, default=None)

    def _concluded(self, result: RunResult, gaps: list[Finding]) -> RunResult:
        """Store the failures, and add what the search has shown about the earlier ones."""
        assert result.search is not None
        found = result.findings
        for retry in (*self.trial.retries, *filter(None, [self.checked])):
            found = [each for each in found if not retry.is_about_replaced_call(each)]
        notes = [*self.trial.notes]
        if self.checked:
            notes += self.checked.notes_on_variables(has_failed=result.outcome == "failed")
        details = self.checked.replacements() if self.checked else []
        if self._why_real_time:
            notes.append(f"the search changed to real time, because {self._why_real_time}")
        useless = self.tally.rounds.useless_recipes if self.tally.rounds else ()
        searched = replace(
            result.search,
            failures=[self._stored(each, notes) for each in self.tally.failures],
            reached=self.checked.times_reached if self.checked else None,
            ruled_out=self.trial.ruled_out | dict.fromkeys(useless, "the server's single thread"),
            machine_limits=self.trial.machine.described(is_bypassed=bool(self._bypassed_faults)),
        )
        expected = declarations_in(self.trial.known_doubts)
        gaps = [*self.trial.gaps, *(each for each in gaps if not declaration_for(each, expected))]
        for retry in self.trial.retries if result.outcome != "failed" else ():
            if retry.times_reached:
                said = (f"{retry.source}:", *retry.replacements(), retry.evidence())
                details.append(" ".join(said))
                notes += retry.notes_on_too_few_runs(self._limit)
            elif not retry.is_required:
                notes.append(self._why_untested(retry))
            else:
                text = self._why_untested(retry)
                gaps.append(gap(Kind.UNTRIED_FAILURE, text, retry.source.name))
        omitted = {k: v for k, v in self.trial.faults_skipped.items() if k not in self.tally.faults}
        result = replace(result, search=searched, faults_skipped=result.faults_skipped | omitted)
        result = result.with_findings([*found, *map(Finding.note, details), *map(hint, notes)])
        if not self.tally.problem:  # that explains every gap
            result = with_gaps(result, gaps, self.trial.known_failures)
        return self._with_fix(result if result.outcome == "failed" else self._with_answer(result))

    def _with_fix(self, result: RunResult) -> RunResult:
        """Add the answer of the check of a fix."""
        checked, searched = self.checked, result.search
        if not (checked and checked.scenario.anomaly and searched) or result.outcome == "undecided":
            return result
        if result.outcome == "passed":
            answer = f"Fixed ({checked.scenario.fingerprint}). {result.answer}"
            return replace(result, answer=answer, search=replace(searched, fix="fixed"))
        if checked.is_not_fixed:
            return replace(result, search=replace(searched, fix="not fixed"))
        return replace(result, search=replace(searched, fix="a different failure"))

    def _why_untested(self, retry: Retry) -> str:
        if not retry.outcomes:
            return f"no time was left for the stored failure {retry.source}; raise {self._limit}"
        advice = f"Raise {self._limit}"
        if not retry.needs_run:
            advice = "If the file no longer applies, delete it"
        return f"the stored failure {retry.source} was not tested: {retry.why_untested()}. {advice}"

    def _with_answer(self, result: RunResult) -> RunResult:
        """Say what a search that has not failed shows, above all about the fixes of failures."""
        checked = self.checked
        if checked is None and result.outcome == "passed":
            if few := self.tally.why_too_few_runs():
                result = result.with_findings([hint(few), *result.findings])
            if tested := sum(bool(retry.times_reached) for retry in self.trial.retries):
                failures = count_of(tested, "stored failure")
                return replace(result, answer=f"gong tried {failures} again, and no run failed.")
        if checked and self.signal and checked.times_reached and not checked.is_verified:
            return replace(result, answer=f"This shows no fix: {checked.why_untested()}.")
        if checked is None or self.tally.problem or not result.ok:
            return result
        if checked.is_verified:
            lines = [checked.evidence(), *checked.replacements(), *checked.measured()]
            if not checked.scenario.anomaly:
                lines.append(f"{checked.source} did not fail either, so this shows no fix.")
            is_passed = result.outcome == "passed"
            return replace(result, answer="\n".join(lines)) if is_passed else result
        answer = "This shows no fix. Search for longer, or start a new search."
        missed = gap(Kind.NOT_CHECKED, checked.why_untested())
        return replace(with_gaps(result, [replace(missed, comes_first=True)]), answer=answer)

    def _move(self, result: RunResult, folder: Path, *, is_latest: bool = True) -> RunResult:
        """Move a run directory from `folder` into `out`, and correct the paths in its result."""
        directory = RunDirectory(folder / Path(str(result.run)).name).move_into(
            self.out, is_latest=is_latest
        )
        old, new = (msgspec.json.encode(str(path))[1:-1] for path in (result.run, directory.path))
        text = msgspec.json.encode(result.as_json()).replace(old, new)
        moved = RunResult.of(msgspec.json.decode(text))
        if self.job.options.get("test") != UNNAMED:  # otherwise only Python can replay it
            moved = replace(moved, replay=shlex.join(["gong", "replay", str(directory.path)]))
        directory.write_result(moved)
        return moved

    def _stored(self, failure: Failure, problems: list[str]) -> DistinctFailure:
        result, retry, file = failure.result, failure.retry, None
        if retry and not self.checked and retry.scenario.may_be(result):
            file = retry.source
        elif self.failures is not None and not self.checked:
            try:
                scenario = scenario_of(run := Path(str(result.run)), {})
                file = store_failure(self.failures, scenario, self.trial.origin, run)
            except OSError as error:
                problems.append(f"cannot store the failure in {self.failures}: {error.strerror}")
        return DistinctFailure(
            anomaly=str(result.anomaly),
            subject=result.subject,
            cause=failure.fingerprint.cause,
            runs=failure.runs,
            run=str(result.run),
            file=None if file is None else str(file),
        )


def _write_report(run: str | None) -> None:
    with surviving("write the report"):
        write_run_report(Path(str(run)))
