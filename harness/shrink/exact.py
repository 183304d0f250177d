"""Shrink a stored run in virtual time from start to finish, and verify that the result repeats."""

import shlex
import shutil
from collections import Counter
from collections.abc import Callable, Collection, Hashable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from math import inf
from pathlib import Path
from typing import Any, Final

import msgspec
import trio
from msgspec.structs import replace

from gong.bugs import surviving
from gong.findings import Finding, Kind, Level
from gong.harness.concurrency.interrupts import until_signal
from gong.harness.diagnosis.attribution import set_up_of
from gong.harness.diagnosis.failure import locate_failure
from gong.harness.diagnosis.next_step import to_check
from gong.harness.diagnosis.sequence import request_story
from gong.harness.errors import InputError
from gong.harness.faults.plan import FaultTimes, Plan
from gong.harness.formatting.plurals import times
from gong.harness.formatting.text import visible
from gong.harness.planning.options import PartialOptions
from gong.harness.report import write_run_report
from gong.harness.run.result import RunResult
from gong.harness.run.stored.changes import (
    CHANGES,
    Changes,
    first_response,
    read_changes,
    read_requests,
)
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.topology import REPLICAS, Topology
from gong.harness.shrink.candidates import size_of
from gong.harness.shrink.exact_search import ExactSearch
from gong.harness.shrink.lighter import lighter_load
from gong.harness.shrink.needs import mark_as_smallest
from gong.harness.shrink.removals import Parts
from gong.harness.shrink.replays import Replay, all_at_once, replay
from gong.harness.shrink.search import Attempt
from gong.harness.timeline.faults import Fault, faults_of
from gong.harness.workers.budget import Budget
from gong.harness.workloads import Request
from gong.history import HistoryError, Operation, load
from gong.history.analysis import NS_PER_S

_LATE_S: Final = 0.05
"""A fault that started this much later than planned is planned for its actual time."""
_COST_FACTOR, _COST_MIN_S = 3, 10.0
"""An attempt is stopped once it has taken so much longer than the original, which leaves room for a
busy machine. A candidate that is costlier is of no use, and one that hangs would use up the budget."""
_RESERVED_RUNS, _RESERVE_MAX = 25, 0.3
"""The cost of so many runs, but at most this share of the budget, is left for replaying the result and
for measuring its recurrence. The runs of that measurement have the full load."""
_RESERVE_FOR_ONE_MAX: Final = 0.5
"""So much may be left for a single such run. If that fails, a check needs 5 runs instead of 19."""
_REPLAYS, _COSTLY = 2, 0.05
"""The result is replayed so often by default, unless a run takes this share of the budget. The rest is
then better spent on its recurrence, which can save the check of a fix a dozen runs."""


@dataclass(kw_only=True)
class ExactShrinking:
    """The runs of one `gong shrink`, which are performed in `directory`."""

    run: Path
    failure: Attempt
    standing: Collection[str]
    """The kinds of fault that wait for their events during the whole run."""
    topology: Topology
    directory: Path
    jobs: int
    budget: Budget
    show_progress: Callable[[str], None]
    _attempts: list[Attempt] = field(default_factory=list)
    _original: Parts | None = None
    _lighter: Path | None = None
    """A replay at a lower rate that has failed too. The candidates are then made from it."""
    _lowered_rate: float | None = None
    _search: ExactSearch | None = None
    _replays: list[RunResult] = field(default_factory=list)
    _difference: str | None = None
    _is_late: bool = False
    _has_replayed: bool = False
    """Whether the unchanged run has had its attempt."""
    _others: list[Attempt] = field(default_factory=list)
    """The first attempt of each different failure. Its run is kept."""
    _limit_s: float = inf
    _costs: dict[str | None, float] = field(default_factory=dict)
    """The share of the budget that was spent during each run."""
    _has_stopped_any: bool = False
    """Whether an attempt took too long. It does not show that the failure needs what it lacked."""
    _began: float = 0.0
    _fingerprint: str | None = None

    def shrink(self, *, schedules: int, replays: int | None, uses_budget: bool) -> dict[str, Any]:
        """Return the fields of `gong shrink --json` that describe the search."""
        trio.run(partial(self._until_interrupted, schedules, replays, uses_budget=uses_budget))
        self._lighter = None  # no further candidate needs its directory
        self._remove_others()
        self._mark_as_shrunk()
        for each in (*self._others, *([self._search.failure] if self._search else ())):
            with surviving("write the report"):
                write_run_report(Path(str(each.run)))
        return self._result()

    def _mark_as_shrunk(self) -> None:
        """Add the size of the original to the best run, whose report then explains the failure."""
        if self._search is not None and self._original is not None:
            path, changes = Path(str(self._search.failure.run)), self._search.best.changes
            source = changes.shrunk_from or size_of(_size(self._original))
            (path / CHANGES).write_bytes(msgspec.json.encode(replace(changes, shrunk_from=source)))
            original = self.failure.fingerprint
            is_minimal = self._search.needs_its_faults and not self._has_stopped_any
            self._fingerprint = str(mark_as_smallest(path, original, is_minimal=is_minimal))

    async def _until_interrupted(
        self, schedules: int, replays: int | None, *, uses_budget: bool
    ) -> None:
        self._began = trio.current_time()
        async with until_signal():
            async with self.budget.until_spent() as spending:
                if (search := await self._begin(schedules)) is None:
                    return
                self._search, search.uses_budget = search, uses_budget
                await search.run(self.budget, self._reserve)
                self._mark_as_shrunk()
                replays = replays or (_REPLAYS if self._cost < _COSTLY else 0)
                if replays and self.budget.used < 1:
                    self.show_progress(f"replaying the result {times(replays)}")
                    for done in range(0, replays, self.jobs):
                        await all_at_once(self._verify, range(min(self.jobs, replays - done)))
            self._is_late = spending.cancelled_caught
            if self._is_late:
                self._blame_the_budget()

    def _blame_the_budget(self) -> None:
        if self._search is not None and self._search.stopped_by == "interrupt":
            self._search.stopped_by = "budget"

    async def _begin(self, schedules: int) -> ExactSearch | None:
        """Reproduce the failure, at once with less load or an earlier end. That saves the longest run."""
        stored = self._stored_parts()
        if stored and (options := lighter_load(stored)):
            self.show_progress(f"trying it at only {options['rate']:g} requests per second")
            began = trio.current_time()
            attempt, parts = await self._perform(None, options)
            if parts is not None:
                self._original, self._lighter = stored, Path(str(attempt.run))
                self._lowered_rate = options["rate"]
                return self._search_from(attempt, parts, began, schedules)
        cuts = [*stored.cuts(is_first_run=True)][:1] if stored else []
        for changes in (*(stored.without(cut) for cut in cuts if stored), None):
            began = trio.current_time()
            attempt, parts = await self._perform(changes)
            if parts is None:
                continue
            self._original = parts if changes is None else stored
            search = self._search_from(attempt, parts, began, schedules)
            for cut in cuts if changes is None else ():
                search.reject(cut)
            return search
        return None

    def _search_from(
        self, attempt: Attempt, parts: Parts, began: float, schedules: int
    ) -> ExactSearch:
        self._limit_s = max(_COST_MIN_S, _COST_FACTOR * (trio.current_time() - began))
        return ExactSearch(
            perform=self._perform,
            best=parts,
            failure=attempt,
            schedules_max=schedules,
            jobs=self.jobs,
            on_accepted=self._remove_others,
        )

    def _stored_parts(self) -> Parts | None:
        """Return what the given run consisted of, unless only its replay can show that."""
        with suppress(InputError, HistoryError, OSError):
            result = RunDirectory(self.run).read_result()
            parts = read_parts(self.run, result, self.standing, self.topology)
            return parts if parts.requests else None
        return None

    @property
    def _cost(self) -> float:
        """The share of the budget that the best run takes."""
        assert self._search is not None
        return self._costs[self._search.failure.run]

    def _reserve(self) -> float:
        """A reserve that is too small for one run with the full load would be wasted."""
        if (for_one := 2 * self._cost) > _RESERVE_FOR_ONE_MAX:
            return 0.0
        return max(for_one, min(_RESERVED_RUNS * self._cost, _RESERVE_MAX))

    async def _perform(
        self, changes: Changes | None, options: PartialOptions | None = None
    ) -> tuple[Attempt, Parts | None]:
        before = self.budget.used
        too_long = Finding(Level.INCOMPLETE, "it took too long", kind=Kind.CUT_SHORT)
        replayed = Replay(RunResult.of_finding(too_long), None)
        with trio.move_on_after(self._limit_s) as limit:
            replayed = await replay(self._lighter or self.run, changes, self.directory, options)
        self._has_stopped_any |= limit.cancelled_caught
        attempt, result = Attempt.of(replayed.result), replayed.result
        self._attempts.append(attempt)
        self.budget.meter.add_run(result.cpu_s)
        self._costs[attempt.run] = self.budget.used - before
        is_unchanged = changes is None and options is None
        self._has_replayed |= is_unchanged
        if is_unchanged and result.virtual_time is not None:
            self._difference = result.virtual_time.difference
        if replayed.path is not None and attempt.fails_like(self.failure):
            parts = read_parts(replayed.path, result, self.standing, self.topology)
            self._show(f"{attempt.summary} with {size_of(_size(parts))}")
            return attempt, parts
        is_new = attempt.is_another_failure([self.failure, *self._others])
        if replayed.path is not None and is_new and _is_trustworthy(result, changes):
            self._others.append(attempt)
            self._show(f"a different failure: {visible(str(attempt.fingerprint))}")
            return attempt, None
        # A candidate lacks faults and requests on purpose, so the advice to add some would mislead.
        is_quiet = [each.level for each in result.findings[:1]] == ["inconclusive"]
        self._show("did not fail" if is_quiet else attempt.summary[:100])
        replayed.discard()
        return attempt, None

    def _show(self, text: str) -> None:
        elapsed_s = trio.current_time() - self._began
        self.show_progress(f"attempt {len(self._attempts)}, after {elapsed_s:.0f} s: {text}")

    async def _verify(self, _: int) -> None:
        assert self._search is not None
        replayed = await replay(Path(str(self._search.failure.run)), None, self.directory)
        self._replays.append(replayed.result)
        replayed.discard()

    def _remove_others(self) -> None:
        best = [self._search.failure] if self._search else []
        kept = {Path(str(each.run)).name for each in (*best, *self._others)}
        if self._lighter:
            kept.add(self._lighter.name)
        for path in self.directory.iterdir():
            if path.is_symlink():
                path.unlink()
            elif path.name not in kept:
                shutil.rmtree(path)

    def _result(self) -> dict[str, Any]:
        search, replays = self._search, self._replays
        virtual = [each.virtual_time for each in replays if each.virtual_time]
        failures = sum(Attempt.of(r).fails_like(self.failure) for r in replays)
        differences = (*(each.difference for each in virtual), self._difference)
        unstarted = "budget" if self._is_late else None if self._has_replayed else "interrupt"
        path = search and search.failure.run
        best = RunDirectory(Path(path)).read_result() if path else None
        faults = faults_of(load(RunDirectory(Path(path)).history)) if path else []
        return {
            "reproduced": search is not None,
            "anomaly": (search.failure if search else self.failure).anomaly,
            "original": self._original and _size(self._original),
            "smallest": search and _size(search.best),
            "lowered_rate": self._lowered_rate,
            "failures": failures,
            "measured": len(replays),
            "rate": failures / len(replays) if replays else None,
            "attempts": len(self._attempts),
            "outcomes": dict(Counter(each.summary for each in self._attempts)),
            "stopped_by": search.stopped_by if search else unstarted,
            "replay": path and shlex.join(["gong", "replay", path]),
            "identical": sum(each.replay == "identical" for each in virtual),
            "difference": next(filter(None, differences), None),
            "injected": msgspec.to_builtins(best.coverage if best else []),
            "parts": [str(part) for fault in faults for part in fault.parts],
            "recorded_operations": best and best.operations,
            "story": best.details.get("story", []) if best else [],
            "report": path and f"{path}/report.html",
            "shrunk": path,
            "fingerprint": self._fingerprint,
            "other_failures": [each.as_json() for each in self._others],
            "next": path and to_check(path),
        }


def _is_trustworthy(result: RunResult, changes: Changes | None) -> bool:
    """Return whether a candidate's failure is a bug. Without its requests, a system may seem down or wrong."""
    has_all_requests = changes is None or changes.kept is None
    return has_all_requests or result.findings[0].kind == Kind.VIOLATION


def _size(parts: Parts) -> dict[str, Any]:
    return {
        "faults": msgspec.to_builtins(parts.faults),
        "clients": parts.clients,
        "operations": len(parts.requests),
        "time_limit_s": round(parts.load_s, 1),
    }


def read_parts(
    run: Path, result: RunResult, standing: Collection[str] = (), topology: Topology = REPLICAS
) -> Parts:
    """Read what a failed run in virtual time consisted of."""
    history, changes = load(RunDirectory(run).history), read_changes(run)
    failure = locate_failure(run, history, result.as_json())
    requests = sorted(read_requests(run), key=lambda each: each.end_s)
    began = first_response(history.operations, changes)
    # A fault may have waited for its call until after the load, but it cannot start then.
    load_end = began + (result.seconds or inf) * NS_PER_S
    calls_hit = [f for f in faults_of(history) if "ids" in f.value and f.start < load_end]
    result = replace(
        result, fault_times=[_at_call(t, calls_hit, began) for t in result.fault_times]
    )
    faults = _injected(RunDirectory(run).read_plan() or (), result, standing)
    calls = sorted(each.call_time for each in failure.operations)
    keys = [key for each in failure.operations for key in _keys(each)]

    def names_of(operations: Collection[Operation]) -> frozenset[Hashable]:
        returns = {each.return_time for each in operations} - {None}
        return frozenset(each.name for each in requests if each.response_time in returns)

    story = request_story(run, history, result.as_json())
    evidence = names_of([*failure.operations, *(story.uncited if story else ())])
    # Without its successful requests, a healthy system would seem to be unavailable.
    if result.anomaly in {"unavailable", "no progress"}:
        starts = [each.start_s for each in faults if result.anomaly == "no progress"]
        evidence = frozenset(r.name for r in requests if r.end_s >= min(starts, default=0))
    # A failure may have ended the load early, and trials may have prolonged it.
    usual_s = RunDirectory(run).read_options().time_limit_s
    if result.seconds and (result.seconds < usual_s or any(fault.trial for fault in faults)):
        usual_s = result.seconds
    return Parts(
        changes=changes,
        faults=faults,
        ends_s={
            fault: actual.end_s
            for fault in faults
            for actual in result.fault_times
            if actual.kind == fault.kind and abs(actual.start_s - fault.start_s) <= _LATE_S
        },
        requests=requests,
        load_s=min(changes.load_s or inf, usual_s),
        began=began,
        failed_at_s=None if failure.time is None else (failure.time - began) / NS_PER_S,
        cause_after_s=(calls[-2] - began) / NS_PER_S if len(calls) > 1 else inf,
        suspects=topology.suspects(faults, _planned(story.faults if story else (), faults, began)),
        set_up=names_of([*set_up_of(history), *topology.prerequisites(history.operations, keys)]),
        evidence=evidence,
        related=names_of([o for o in history.operations if any(k in keys for k in _keys(o))]),
    )


def _at_call(actual: FaultTimes, calls_hit: Sequence[Fault], began: int) -> FaultTimes:
    """Let a fault start just before its call, which may come sooner without other requests."""
    moments = ((each.start - began) / NS_PER_S for each in calls_hit if each.name == actual.kind)
    hit_s = next((each for each in moments if actual.start_s <= each <= actual.end_s), 0)
    return replace(actual, start_s=max(actual.start_s, round(hit_s - 2 * _LATE_S, 3)))


def _planned(faults: Sequence[Fault], plan: Plan, began: int) -> Plan:
    """Return the entries of the plan that have caused these faults of the history."""
    found = []
    for fault in faults:
        start_s = (fault.start - began) / NS_PER_S
        earlier = [each for each in plan if each.start_s <= start_s + _LATE_S]
        found += ([each for each in earlier if each.kind == fault.name] or earlier)[-1:]
    return tuple(dict.fromkeys(found))


def _keys(operation: Operation) -> list[Any]:
    if operation.f == "txn":
        return list(Request(operation.f, value=operation.value or ()).keys)
    return [operation.key]


def _injected(plan: Plan, result: RunResult, standing: Collection[str]) -> Plan:
    """Return the faults that took place, so that each keeps its time without the others."""
    actuals = {(each.kind, each.planned_s): each for each in result.fault_times}
    kinds = {each.planned_s: each.kind for each in result.fault_times}
    faults = [fault for fault in plan if fault.kind in standing]
    for fault in plan:
        # The schedule may have replaced the kind.
        kind = (
            fault.kind if (fault.kind, fault.start_s) in actuals else kinds.get(fault.start_s, "")
        )
        if fault.kind not in standing and (actual := actuals.pop((kind, fault.start_s), None)):
            start_s = actual.start_s if actual.start_s > fault.start_s + _LATE_S else fault.start_s
            faults.append(replace(fault.at_first_call(), start_s=start_s, awaits_failover=False))
    return tuple(faults)
