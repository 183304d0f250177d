"""Find when the failure of a run in virtual time became inevitable, as `gong explain` does.

A branch repeats the run up to a moment, and then continues with another seed. The share of branches
that fail rises with the moment, so a bisection finds where it reaches 1. One branch that does not
fail proves that a moment is too early, so most moments need only a few. A branch that
differs from the run before its moment is not counted, and the search stops if that is frequent.

A branch keeps the timers that are set, the messages in flight and the generators that a server has
already seeded. From its moment on, it has other orders of threads, other random bytes, other
requests, and other choices in the faults that have not started.
"""

import tempfile
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from math import ceil
from pathlib import Path
from typing import Final, Literal

import msgspec
import trio
from msgspec.structs import replace

from gong.bugs import surviving
from gong.checker.budget import sharing_memory
from gong.harness.concurrency.interrupts import until_signal
from gong.harness.diagnosis.failure import locate_failure
from gong.harness.diagnosis.story import Story, origin_of
from gong.harness.errors import as_input_error
from gong.harness.loading.jobs import prepare_replay
from gong.harness.report import ReportError, write_run_report
from gong.harness.report.explained import (
    BRANCHES,
    INEVITABLE,
    LIKELY,
    Branching,
    Moment,
    window_stories,
)
from gong.harness.run.result import RunResult
from gong.harness.run.stored.changes import Branch, first_response, read_changes
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.stored.replay import replay_notices
from gong.harness.shrink.attempts import read_failure, read_history
from gong.harness.shrink.replays import all_at_once, has_same_prefix, replay, require_virtual_time
from gong.harness.shrink.search import Attempt
from gong.harness.virtual.supervisor import START
from gong.harness.workers.local import reusing_workers
from gong.history.analysis import NS_PER_S

type Ending = Literal["failed", "failed otherwise", "did not fail", "diverged"]

_BRANCHES_MIN: Final = 4
"""Fewer branches would suffice for the bisection, but say too little about the share."""
_STEPS: Final = 100
"""By default, the moment is found to within this fraction of the run."""
_COARSER: Final = 4
"""The share crosses one half less sharply than it reaches 1, so fewer halvings make sense."""
_MARGIN_S: Final = 2.0
"""The load of a branch goes on for this long after the time at which the run failed."""
_ROWS_MAX: Final = 15


class _DivergedError(Exception):
    """The branches do not repeat the run."""


@dataclass(kw_only=True)
class Bisection:
    """One search. `found` holds the results so far, even after a cancellation."""

    branch: Callable[[float, int], Awaitable[Ending]]
    """Performs the branch from a moment with a seed."""
    found: Branching
    branches: int
    """The number of branches that must all fail for the failure to count as inevitable."""
    resolution_s: float
    jobs: int
    on_moment: Callable[[Moment], None] = lambda _: None
    _seed: int = 0

    async def run(self, budget_s: float) -> None:
        """Measure the start, and then narrow down where the share rises."""
        try:
            with trio.move_on_after(budget_s) as budget:
                await self._sample(0.0, share=None)
                await self._bisect(INEVITABLE, self.resolution_s)
                await self._bisect(LIKELY, _COARSER * self.resolution_s)
        except _DivergedError:
            self.found.stopped_by = "divergence"
        else:
            self.found.stopped_by = "budget" if budget.cancelled_caught else None

    async def _bisect(self, share: float, resolution_s: float) -> None:
        while True:
            low, high = self.found.rise(share)
            if low is None:
                return
            end_s = self.found.end_s if high is None else high.at_s
            if end_s - low.at_s > resolution_s:
                await self._sample(round((low.at_s + end_s) / 2, 6), share)
            elif high is None and low.at_s < end_s:
                await self._sample(end_s, share)
            elif few := [m for m in (low, high) if m is not None and m.branches < self.branches]:
                await self._sample(few[0].at_s, share=None)  # the result quotes these two
            else:
                return

    async def _sample(self, at_s: float, share: float | None) -> None:
        """Branch until it is clear on which side of `share` the moment is, or else fully."""
        moment = next((each for each in self.found.moments if each.at_s == at_s), None)
        if moment is None:
            self.found.moments.append(moment := Moment(at_s=at_s))
            self.found.moments.sort(key=lambda each: each.at_s)
        while moment.branches < self.branches and not _is_clear(moment, share):
            first = self._seed
            self._seed += min(self.jobs, self.branches - moment.branches)
            await all_at_once(partial(self._count, moment), range(first, self._seed))
            if moment.diverged > max(moment.branches, 1):
                raise _DivergedError
        self.on_moment(moment)

    async def _count(self, moment: Moment, seed: int) -> None:
        ending = await self.branch(moment.at_s, seed)
        if ending == "diverged":
            moment.diverged += 1
        else:
            moment.branches += 1
        if ending == "failed":
            moment.failed += 1
        elif ending == "failed otherwise":
            moment.failed_otherwise += 1


def _is_clear(moment: Moment, share: float | None) -> bool:
    if share is None or moment.branches < _BRANCHES_MIN:
        return False
    others = moment.branches - moment.failed
    return others > 0 if share == INEVITABLE else abs(moment.failed - others) >= _BRANCHES_MIN


@reusing_workers()
def explain(
    run: Path,
    *,
    branches: int,
    resolution_s: float | None,
    budget_s: float,
    jobs: int,
    show_progress: Callable[[str], None],
) -> tuple[Branching, list[tuple[str, Story]]]:
    """Branch from a run, and add the result to its report. Raises InputError.

    Returns the result, and what happened when the share rose. `show_progress` receives lines of progress.
    """
    run = run.resolve()  # another run may move the link `latest`
    require_virtual_time(run, "explain")
    failed, history, changes = read_failure(run), read_history(run), read_changes(run)
    for notice in replay_notices(run, {}):
        show_progress(notice)
    prepare_replay(run, {})  # reports a missing program once, and not for each branch
    result = RunDirectory(run).read_result()
    failure, origin = locate_failure(run, history, result.as_json()), origin_of(history) or START
    last = [each.return_time or 0 for each in history.operations]
    end = max([origin, *last, *(each.time or 0 for each in history.annotations)])
    # The last line of a log does not date a crash, because a server may die silently.
    end = (failure.operations and failure.time) or max(end, failure.time or 0)
    if failure.operations and changes.load_s is None:
        # A later failure of the same kind would be another one, and the branches are faster.
        began = first_response(history.operations, changes) or origin
        changes = replace(changes, load_s=round(max(end - began, 0) / NS_PER_S + _MARGIN_S, 3))
    end_s = ceil(max(end - origin, 0) / NS_PER_S * 1000 + 1) / 1000
    found = Branching(anomaly=str(failed.anomaly), end_s=end_s)

    async def branch(at_s: float, seed: int) -> Ending:
        at = origin + round(at_s * NS_PER_S)
        earlier = (each for each in changes.branches if each.at < at)
        changed = replace(changes, branches=(*earlier, Branch(at=at, seed=seed)))
        replayed = await replay(run, changed, Path(scratch.name))
        is_valid = replayed.path is not None and has_same_prefix(run, replayed.path, at)
        replayed.discard()
        return _ending(replayed.result, failed) if is_valid else "diverged"

    search = Bisection(
        branch=branch,
        found=found,
        branches=branches,
        resolution_s=max(resolution_s or end_s / _STEPS, 0.001),
        jobs=jobs,
        on_moment=lambda moment: show_progress(f"from {moment.at_s:.3f} s, {moment} failed"),
    )
    show_progress(f"branching between 0 s and {end_s:.3f} s, {jobs} at a time")
    with as_input_error(OSError, ReportError, where=str(run)):
        # The run's own directory is known to allow the mounts of disks.
        with (scratch := tempfile.TemporaryDirectory(prefix=".branches-", dir=run)):
            Path(scratch.name).chmod(run.stat().st_mode)  # servers may run under another account
            with sharing_memory(jobs):
                trio.run(_until_interrupted, search, budget_s)
        found.moments = [each for each in found.moments if each.branches or each.diverged]
        if any(each.branches for each in found.moments):
            (run / BRANCHES).write_bytes(msgspec.json.encode(found) + b"\n")
            with surviving("write the report"):
                write_run_report(run)
    return found, window_stories(run, history, failure, found, _ROWS_MAX)


def _ending(result: RunResult, failed: Attempt) -> Ending:
    if result.anomaly is None:
        return "did not fail"
    return "failed otherwise" if Attempt.of(result).is_another_failure([failed]) else "failed"


async def _until_interrupted(search: Bisection, budget_s: float) -> None:
    async with until_signal():
        await search.run(budget_s)
