"""Run the engines of a plan in turn, and replay the order that they find."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import replace
from time import perf_counter
from typing import Final

from msgspec import structs

lazy from gong.checker.budget import Budget, Meter, is_resident_below
lazy from gong.checker.input.suspect_answers import reject_ambiguous_results
lazy from gong.checker.limits import LimitReached, limited
lazy from gong.checker.linearizability import lazy_engines, plan
lazy from gong.checker.linearizability.columnar.operations import columns_for
lazy from gong.checker.linearizability.engine import (
    Engine,
    HistoryAccepted,
    HistoryRefuted,
    Progress,
    Result,
    Task,
)
lazy from gong.checker.linearizability.witness import (
    ReplayError,
    interleave,
    replay,
    replaying_later,
)
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import is_built_in, traits_of
lazy from gong.checker.models.classes.model import ClassModel
lazy from gong.checker.stages.case import Options, Unshrunk
lazy from gong.checker.verdict import Linearizable, Statistics, Undecided, Witness
lazy from gong.findings import Kind
lazy from gong.history import History

_BYTES_PER_OPERATION: Final = 110
"""An upper bound for what the engines on columns allocate; `benchmarks/built_in_models/registers.py` prints the peak."""

_trace: ContextVar[Callable[[str], None] | None] = ContextVar("trace", default=None)


def new_task(
    history: History, model: Model, meter: Meter, options: Options
) -> tuple[Task, tuple[str, ...]]:
    """Return the task for a valid history, and the names of the engines that run before `PER_KEY`."""
    may_fit = options.allows_columns and traits_of(model).fits_columns
    columns = columns_for(history, model) if may_fit else None
    if history.columns is None and columns is not None:
        history = replace(history, columns=columns)
    task = Task(
        history=history, model=model, meter=meter, search=options.engine,
        partitioned=options.partitioned, executor=options.executor,
    )  # fmt: skip
    first = plan.plan_of(model).first if options.allows_columns else ()
    if columns is None or not _has_room(len(columns), meter.budget):
        return task, first
    return task, (*first, *plan.plan_of(model).on_columns)


def _has_room(operations: int, budget: Budget) -> bool:
    limit_mb = budget.memory_limit_mb
    needed_mb = operations * _BYTES_PER_OPERATION / 2**20
    return limit_mb is None or is_resident_below(limit_mb - needed_mb)


def run_plan(task: Task, engines: Sequence[str]) -> Linearizable | Undecided | Unshrunk | None:
    """Run these engines in turn until one ends the check. Return None if none does."""
    if not is_built_in(task.model) and isinstance(task.model, ClassModel):
        # The live search guesses which methods are reads. If the replay shows that a guess was wrong, the second
        # attempt confirms the order of each object, and leaves that object to the searches that guess nothing.
        with suppress(ReplayError), replaying_later():
            return _first_decision(task, engines)
    return _first_decision(task, engines)


def _first_decision(
    task: Task, engines: Iterable[str]
) -> Linearizable | Undecided | Unshrunk | None:
    """The input is searched for ambiguous results at most once.

    That is before the first engine that can run for long, or else after the verdict, if they could have caused it.
    """
    is_input_checked = not is_built_in(task.model)  # only those have rules about their results
    trace = _trace.get()
    for name in engines:
        entry = plan.ENGINES[name]
        if entry.needs is not None and not entry.needs(task):
            continue
        if entry.is_open_ended and not is_input_checked:
            reject_ambiguous_results(task.history, task.model)
            is_input_checked = True
        engine = lazy_engines.engine(name)
        result = engine(task) if trace is None else _traced(name, engine, task, trace)
        if isinstance(result, Progress):
            task.progress = result
        elif result is not None:
            decision = _concluded(task, result)
            if not is_input_checked and _may_rest_on_ambiguity(task.model, result):
                with limited(Meter(Budget())):  # a limit must not let a wrong verdict through
                    reject_ambiguous_results(task.history, task.model)
            return decision
    return None


@contextmanager
def tracing(trace: Callable[[str], None] | None) -> Iterator[None]:
    """Within this block, call `trace` with a line of text after each engine has run."""
    token = _trace.set(trace)
    try:
        yield
    finally:
        _trace.reset(token)


def _traced(name: str, engine: Engine, task: Task, trace: Callable[[str], None]) -> Result:
    started, outcome = perf_counter(), "interrupted"
    try:
        result = engine(task)
        outcome = _described(result)
        return result
    finally:
        trace(f"{name}: {outcome} ({(perf_counter() - started) * 1000:.1f} ms)")


def _described(result: Result) -> str:
    match result:
        case HistoryAccepted():
            return "found an order"
        case HistoryRefuted():
            return "found a violation"
        case Undecided():
            return "reached a limit"
        case Progress() if result.contradiction is not None:
            return "found a contradiction, which must be confirmed"
        case Progress(left=list(left)):
            return f"left {len(left)} operations undecided"
        case Progress() if result.stuck is not None:
            return "found no order"
        case _:
            return "declined"


def _concluded(
    task: Task, result: HistoryAccepted | HistoryRefuted | Undecided
) -> Linearizable | Undecided | Unshrunk:
    """Combine the last engine's result with what the earlier engines decided."""
    if isinstance(result, HistoryAccepted) and result.unreplayed is None:
        return Linearizable(Witness(result.order), result.statistics)
    earlier = task.progress.statistics
    statistics = Statistics(
        partitions=max(earlier.partitions, result.statistics.partitions),
        engines=dict(Counter(earlier.engines) + Counter(result.statistics.engines)),
    )
    if isinstance(result, HistoryRefuted):
        return Unshrunk(task, structs.replace(result, statistics=statistics))
    if isinstance(result, Undecided):
        return replace(result, statistics=statistics)
    try:
        return Linearizable(Witness(_replayed(task, result)), statistics)
    except LimitReached as why:
        reason = f"{why} while the order that was found was replayed"
        return Undecided(reason, statistics, doubt=Kind.NOT_CHECKED)


def _replayed(task: Task, found: HistoryAccepted) -> Sequence[int]:
    """Replay the order of the last keys, and merge it with the order of those decided earlier."""
    assert found.unreplayed is not None
    replay(found.unreplayed, task.model, found.order)
    if not task.progress.order:
        return found.order
    calls, _, _ = task.columns.points
    orders = (task.progress.order, found.order)
    return tuple(interleave((order, map(calls.__getitem__, order)) for order in orders))


def _may_rest_on_ambiguity(model: Model, result: Result) -> bool:
    """Whether a result such as "NOT_FOUND", or "1" for 1, could have caused this verdict."""
    if isinstance(result, HistoryRefuted):
        return True
    # In a linearization every value that was read was written. But `contains "1"` can correctly
    # return false after `add 1`.
    return isinstance(result, HistoryAccepted) and "contains" in model.operations
