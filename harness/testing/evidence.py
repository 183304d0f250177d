"""What one test has recorded, from its start until its outcome is known.

judge()       the test function has returned: check the recorded histories
judge_rest()  its fixtures have ended: check again if they have recorded more
explain()     the test has failed: return the paths that its reports will have
finish()      the outcome is final: save the evidence, or remove evidence that is obsolete

The verdict and the report of a system are those of its run. Only a history that belongs to no system
gets a report of its own.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from typing import Final

from msgspec import structs

from gong.checker import (
    Budget,
    CheckerError,
    Invalid,
    Linearizable,
    NotLinearizable,
    Undecided,
    Valid,
    Verdict,
)
from gong.checker.assertion import ConsistencyError, assert_consistent, failure_text
from gong.checker.formal import check
from gong.findings import Kind
from gong.harness.report.remarks import remarks_of
from gong.harness.run.result import RunResult
from gong.harness.testing.errors import NotJudged, RunFailed
from gong.harness.testing.failures import Failures, report_of, shown
from gong.harness.testing.recording import SharedRecording
from gong.harness.timeline.fault_context import with_faults
from gong.history import History, HistoryError, load
lazy from gong.harness.run.launch import FinishedRun
lazy from gong.harness.testing.verdict import ManualRun

type _ManualRun = ManualRun  # a field of that type would import it

LOOK_AGAIN: Final = Budget(time_limit_s=10)
"""The limit for incidental checks: of a test that failed for another reason, or of a history saved
by an earlier run."""


@dataclass(slots=True)
class Evidence:
    """The recordings, logs and seeds of one test."""

    test: str
    """The test's pytest node ID."""
    failures: Failures
    recording: SharedRecording = field(default_factory=SharedRecording)
    """The recording that the fixture `recording` and the first system share."""
    _systems: list[SharedRecording] = field(default_factory=list)
    """The recording of each system."""
    logs: list[Path] = field(default_factory=list)
    """The directories that hold server logs."""
    runs: list[_ManualRun] = field(default_factory=list)
    _verdicts: dict[int, Verdict] = field(default_factory=dict)
    """The verdict of each recording that has been checked, by its `id`."""
    seeds_failed: list[int] = field(default_factory=list)
    seeds_passed: set[int] = field(default_factory=set)
    _found: dict[int, tuple[Path, ConsistencyError]] = field(default_factory=dict)
    """The violations found, by the `id` of their error, which is raised once but may be seen
    twice."""
    _sources: dict[int, int] = field(default_factory=dict)
    """The `id` of the recording of each violation that `judge` has raised, by the error's `id`."""
    _judged: list[object] | None = None
    """The extent of each recording when the test passed. It is None until then."""
    is_deferred: bool = False
    """Whether the test function has returned, but a fixture still runs a load."""
    has_failed_part: bool = False
    """Whether a subtest has failed."""

    @property
    def known_seeds(self) -> list[int]:
        """The seeds that failed in earlier runs of the test."""
        return self.failures.seeds(self.test)

    def recording_of_system(self) -> SharedRecording:
        """Return the recording for a new system. Systems do not share keys, so each has its own."""
        self._systems.append(SharedRecording() if self._systems else self.recording)
        return self._systems[-1]

    @property
    def _used(self) -> list[SharedRecording]:
        """The recordings that the test has used."""
        return [each for each in (self.recording, *self._systems[1:]) if each.is_used]

    def judge(self) -> None:
        """Check each recorded history against its model.

        Raises:
            ConsistencyError: a history violates its model, or the verdict is undecided.
            NotJudged: no model was specified, or a history does not fit its model.
            RunFailed: a system fails by another rule of `gong run`.
        """
        self._judged = None
        self.is_deferred = any(run.open_loads for run in self.runs)
        if self.is_deferred:
            return
        extents = self._extents()
        not_judged: NotJudged | None = None
        for recording in self._used:
            try:
                self._judge(recording)
            except NotJudged as why:  # a violation in another history takes precedence
                not_judged = not_judged or why
        if not_judged is not None:
            raise not_judged
        for run in self.runs:
            finished = run.finished or self._conclude(run)
            is_checked = id(run.recording) in self._verdicts or run.invariants
            if finished.outcome == "failed" or (is_checked and finished.outcome != "passed"):
                raise RunFailed(str(finished))
        self._judged = extents

    def _extents(self) -> list[object]:
        return [each.extent for each in self._used]

    def has_rest(self) -> bool:
        """Return whether a test that has not failed has operations that `judge` has not seen."""
        return self.is_deferred or (self._judged is not None and self._judged != self._extents())

    def judge_rest(self, *, may_defer: bool) -> None:
        """Check everything again, with what fixtures have recorded. It raises as `judge` does."""
        self._verdicts.clear()
        for run in self.runs:
            run.finished = None
        self.judge()
        if self.is_deferred and not may_defer:
            self.is_deferred = False
            raise NotJudged(
                "a load was still running when its system stopped, so it had no final reads: "
                "use it as `with store.load():`"
            )

    def judge_shutdown(self) -> None:
        """Raise RunFailed if a system that had passed has crashed while it was being stopped."""
        for run in self.runs:
            has_passed = run.finished is not None and run.finished.outcome == "passed"
            if has_passed and run.has_crashed_since_verdict():
                finished = self._conclude(run)
                if finished.outcome == "failed":
                    raise RunFailed(f"{finished}\n{self.finish(has_failed=True)}")

    def _conclude(self, run: ManualRun, *, has_failed: bool = False) -> FinishedRun:
        verdict = self._verdicts.get(id(run.recording))
        return run.conclude(self.test, verdict, has_failed=has_failed)

    def _run_of(self, recording: SharedRecording) -> ManualRun | None:
        return next((run for run in self.runs if run.recording is recording), None)

    def describe_runs(self, *, has_failed: bool) -> str:
        """Return the remarks and the locations of the runs."""
        lines: list[str] = []
        for run in self.runs:
            finished = run.finished or self._conclude(run, has_failed=True)
            result = finished.result
            lines += (str(r) for r in remarks_of(result) if has_failed or r.label != "note")
            if not has_failed:
                found = RunResult.of(result).findings
                lines += (f"note: {each.text}" for each in found if each.is_prominent)
                lines += (f"not tested: {each.untested}" for each in found if each.untested)
            lines += (f"known failure: {each['text']}" for each in result["known_failures"])
            if has_failed:
                lines += [f"run directory: {finished.path}", f"rerun: {result['replay']}"]
        return "\n".join(lines)

    def _judge(self, recording: SharedRecording) -> None:
        if recording.model is None:
            if recording.was_read:
                return  # the test has checked the history itself
            raise NotJudged(
                "operations were recorded but never checked: specify a model, as in "
                'recording(client, model="kv"), or call gong.assert_linearizable(recording, '
                "model) in the test"
            )
        try:
            self._verdicts[id(recording)] = assert_consistent(
                recording,
                recording.model,
                budget=self.recording.budget,
                consistency=recording.consistency,
                # A run applies the declarations itself.
                known_failure=None if self._run_of(recording) else recording.known_failures,
            )
        except ConsistencyError as error:
            self._verdicts[id(recording)] = error.verdict
            if mistake := self._mistake(recording, error.verdict):
                raise NotJudged(mistake) from None
            if (run := self._run_of(recording)) and self._conclude(run).result["known_failures"]:
                return  # the run's verdict says whether that was its only failure
            is_doubted = isinstance(error.verdict, Undecided) and error.verdict.doubts
            if run and is_doubted and run.finished and run.finished.outcome != "undecided":
                return  # the run knows more than its history, such as its final reads
            self._sources[id(error)] = id(recording)
            raise
        except (CheckerError, HistoryError) as why:
            raise NotJudged(
                f"cannot be checked against model {recording.model.name}: {why}"
            ) from why

    def _mistake(self, recording: SharedRecording, verdict: Verdict) -> str | None:
        return run.mistake(verdict) if (run := self._run_of(recording)) else None

    def explain(self, error: BaseException) -> Iterator[Path]:
        """Yield the path that the report of each violation in `error` will have."""
        for each in _all_in(error):
            if isinstance(each, ConsistencyError):
                if id(each) not in self._found:
                    self._found[id(each)] = self._path(len(self._found) + 1), each
                    _name_faults(each)
                yield report_of(self._found[id(each)][0])

    def finish(self, *, has_failed: bool) -> str:
        """Save the evidence of a failure or remove obsolete evidence, and return a note to show."""
        if not has_failed:
            self._forget_settled()
            return ""
        self.failures.keep_seeds(self.test, failed=self.seeds_failed, passed=())
        said = [] if self._found else [*map(self._look_at_unjudged, self._used)]
        runs = {
            id(run.recording): run.finished or self._conclude(run, has_failed=True)
            for run in self.runs
        }
        for identity, (path, error) in self._found.items():
            if finished := runs.pop(self._sources.get(identity, 0), None):
                self.failures.keep_run(path, finished.path)
            else:
                self.failures.keep_history(
                    path,
                    error.history,
                    error.verdict,
                    model=error.model,
                    consistency=error.consistency,
                    logs=self.logs,
                )
        paths = map(self._path, count(len(self._found) + 1))
        # A system that has passed would only distract from the one that has failed the test.
        for finished in sorted(runs.values(), key=lambda each: each.outcome != "failed"):
            if finished.outcome != "passed":
                self.failures.keep_run(path := next(paths), finished.path)
                said.insert(0, f"recorded history: {shown(report_of(path))}")
        for recording in () if self._found else self._used:
            if self._run_of(recording) is None and recording.history.operations:
                self._keep(recording, path := next(paths))
                said.insert(0, f"recorded history: {shown(report_of(path))}")
        started = {run.context.directory.path / "logs" for run in self.runs}
        for logs in (each for each in self.logs if each not in started):
            self.failures.keep_logs(self._path(1), logs)
        return "\n".join(filter(None, said))

    def _path(self, number: int) -> Path:
        name = "history.jsonl" if number == 1 else f"history-{number}.jsonl"
        return self.failures.of(self.test) / name

    def _look_at_unjudged(self, recording: SharedRecording) -> str:
        """Check the history of a test that failed otherwise, and describe a violation in it."""
        model, history, consistency = recording.model, recording.history, recording.consistency
        if model is None or not history.operations or id(recording) in self._verdicts:
            return ""
        try:
            budget = structs.replace(self.recording.budget, time_limit_s=LOOK_AGAIN.time_limit_s)
            verdict = check(history, model, budget=budget, consistency=consistency)
        except (CheckerError, HistoryError) as why:
            return f"cannot be checked against model {model.name}: {why}"
        if mistake := self._mistake(recording, verdict):
            verdict = Undecided(mistake, doubt=Kind.MISTAKE)
        self._verdicts[id(recording)] = verdict
        if isinstance(verdict, NotLinearizable | Invalid):
            return failure_text(with_faults(verdict, history, model), consistency)
        return ""

    def _keep(self, recording: SharedRecording, path: Path) -> None:
        self.failures.keep_history(
            path,
            recording.history,
            self._verdicts.get(id(recording)),
            model=recording.model,
            consistency=recording.consistency,
            logs=self.logs,
        )

    def _forget_settled(self) -> None:
        """Remove seeds that now pass, and histories that the (corrected) model now accepts."""
        failures = self.failures
        failures.keep_seeds(self.test, failed=(), passed=self.seeds_passed)
        models = {
            (each.model.name, each.consistency): each.model
            for each in self._used
            if each.model is not None
        }
        paths = sorted(failures.of(self.test).glob("history*.jsonl"))
        if len(models) != 1:
            return  # with several models, it is unknown which one checked a saved history
        (((_, consistency), model),) = models.items()
        verdicts = (
            check(load(path), model, budget=LOOK_AGAIN, consistency=consistency) for path in paths
        )
        if all(isinstance(verdict, Linearizable | Valid) for verdict in verdicts):
            for path in paths:
                failures.forget(path)


def _name_faults(error: ConsistencyError) -> None:
    """Add to the message of a violation what the faults of its history say about it."""
    if isinstance(error.history, History) and isinstance(error.verdict, NotLinearizable | Invalid):
        explained = with_faults(error.verdict, error.history, error.model).counterexample
        before = error.verdict.counterexample.explanation
        error.args = (str(error).replace(before, explained.explanation, 1),)


def _all_in(error: BaseException | None) -> Iterator[BaseException]:
    """Yield an error, its causes, and the members of exception groups."""
    while error is not None:
        yield error
        if isinstance(error, BaseExceptionGroup):
            for each in error.exceptions:
                yield from _all_in(each)
        error = error.__cause__ or (None if error.__suppress_context__ else error.__context__)
