"""Read the run to shrink, and perform attempts at its candidates as real runs."""

import shutil
from pathlib import Path
from typing import Final

import trio
from msgspec.structs import replace

from gong.harness.diagnosis.sequence import request_story
from gong.harness.errors import InputError, as_input_error
from gong.harness.run.job import Job
from gong.harness.run.result import RunResult, Violation
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.shrink.candidates import Candidate
from gong.harness.shrink.search import Attempt
from gong.harness.workers.local import run_in_child
from gong.history import History, HistoryError, load
from gong.history.analysis import NS_PER_S, Timings

_LATE_S: Final = 0.05
"""The times of the faults in a result and in its history may differ by this much."""


def read_failure(run: Path) -> Attempt:
    """Return how a stored run failed. Raises InputError if it did not, or cannot be read."""
    attempt = _attempt_of(RunDirectory(run).read_result(), run)
    if attempt.anomaly is None:
        raise InputError(f"{run}: this run did not fail; expected a run whose outcome is failed")
    return attempt


def read_history(run: Path) -> History:
    """Return the history of a stored run. Raises InputError."""
    with as_input_error(OSError, HistoryError):
        return load(RunDirectory(run).history)


async def perform(candidate: Candidate, *, original: Path, out: Path) -> Attempt:
    """Run the candidate once under `out`. The directory of a run that passes is removed."""
    job = Job(
        replay=original,
        options={"clients": candidate.clients, "time_limit_s": candidate.time_limit_s},
        plan=candidate.faults,
        report="unless-passed",
    )
    result = await run_in_child(job, out)
    await trio.Path(out / "latest").unlink(missing_ok=True)
    run = None if result.run is None else Path(result.run)
    if run is not None and result.outcome == "passed":
        shutil.rmtree(run)
        run = None
    return _attempt_of(result, run)


def _attempt_of(result: RunResult, run: Path | None) -> Attempt:
    found, faults = result.counterexample, result.fault_times
    times = _times_of(found, run) if run else []
    if run and found and (blamed_s := _blamed_at_s(run, result)) is not None:
        faults = [fault for fault in faults if fault.start_s <= blamed_s + _LATE_S] or faults
    elif len(times) > 1:
        # A lost write may be noticed much later, but the first fault after it is the usual cause.
        faults = faults[: 1 + sum(fault.end_s < times[-2] for fault in faults)]
    return replace(
        Attempt.of(result),
        run=None if run is None else str(run),
        failed_at_s=max(times, default=None),
        suspects=tuple(faults),
    )


def _blamed_at_s(run: Path, result: RunResult) -> float | None:
    """Return when the fault struck that the story of the failed request blames, if it has one."""
    try:
        history = read_history(run)
        story = request_story(run, history, result.as_json())
    except InputError:
        return None  # this is only a hint, as are the times below
    served = Timings(history.operations).ok_returns
    if not (story and story.blamed and served):
        return None
    return (story.blamed[0].start - served[0]) / NS_PER_S


def _times_of(found: Violation | None, run: Path) -> list[float]:
    """Return when the counterexample's operations began, or else when the system last served.

    The times are in order, and count from the first response.
    """
    try:
        operations = load(RunDirectory(run).history).operations
        served = Timings(operations).ok_returns
        times = [operations[i].call_time for i in found.operations] if found else [served[-1]]
        return sorted((time - served[0]) / NS_PER_S for time in times)
    except OSError, HistoryError, IndexError, ValueError:
        return []  # the times are only hints, so a run can be shrunk without its history
