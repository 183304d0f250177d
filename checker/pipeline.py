"""The sequence of a check. No other module decides what happens next.

    validate -> run the plan -> replay the order -> reject ambiguous input -> confirm -> shrink -> explain

The verdict is certain once it is confirmed. The later stages share one allowance, and may be cut short.

`gong.checker.linearizability.plan` says which engines run, and `gong.checker.linearizability.engine`
what they may return.

Most histories are decided on columns. The Python engines, the searches and the shrinker are a hundred
more modules, so they are imported only when a history needs them.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from contextvars import ContextVar
from dataclasses import replace
from functools import partial
from time import perf_counter
from typing import TYPE_CHECKING, Final, Protocol, TypeVar

from msgspec import Struct, structs

from gong.checker.assumptions import NO_ASSUMPTIONS, Assumptions, carried_deadline_s
from gong.checker.budget import WORK_PER_S, Budget, Meter, is_resident_below
from gong.checker.errors import ModelError, OperationError, VariantError
from gong.checker.explain.explanation import Anomaly
from gong.checker.explain.hard_keys import HardKey, Suspicion
from gong.checker.guarantee import GuaranteeModel
from gong.checker.input.arguments import validate_operations
from gong.checker.input.forwarded import with_forwarded
from gong.checker.input.interpretation import interpreted
from gong.checker.input.left_out import reject_if_explained
from gong.checker.input.scope import client_history, place_of_incomparable, why_nothing_to_check
from gong.checker.input.suspect_answers import reject_ambiguous_results
from gong.checker.input.unkeyed import ObjectNames
from gong.checker.limits import LimitReached, is_over, limited, watched
from gong.checker.linearizability import plan
from gong.checker.linearizability.columnar.operations import columns_for, operations_at
from gong.checker.linearizability.engine import (
    Engine,
    HistoryAccepted,
    HistoryRefuted,
    Progress,
    Result,
    Task,
)
from gong.checker.linearizability.shrink.explaining import current_explaining
from gong.checker.linearizability.witness import interleave, replay
from gong.checker.model import CAUSAL, Model, defines
from gong.checker.models.built_in import is_built_in, traits_of
from gong.checker.support.progress import note_violation, preferring
from gong.checker.values import IncomparableError
from gong.checker.verdict import (
    Invalid,
    Linearizable,
    NotLinearizable,
    Statistics,
    Undecided,
    Verdict,
    Witness,
)
from gong.history import History, Operation, Outcome
from gong.history.columns import OUTCOMES
from gong.history.files.columnar import columns_of
from gong.history.ranks import with_distinct_ranks

if TYPE_CHECKING:
    from concurrent.futures import Executor

_BYTES_PER_OPERATION: Final = 110
"""An upper bound for what the engines on columns allocate; `benchmarks/registers.py` prints the peak."""

_Violation = TypeVar("_Violation", NotLinearizable, Invalid)

_trace: ContextVar[Callable[[str], None] | None] = ContextVar("trace", default=None)


class HasOperations(Protocol):
    """A history, as `gong.load` returns it."""

    @property
    def operations(self) -> Iterable[Operation]:
        """All operations, with distinct ranks."""


class Options(Struct, frozen=True, kw_only=True):
    """The arguments of `gong.checker.check` that say how to check."""

    engine: str = "auto"
    consistency: str = "linearizable"
    shrink: bool = True
    partitioned: bool = True
    executor: "Executor | None" = None
    proposed: Sequence[int] | None = None
    assumptions: Assumptions = NO_ASSUMPTIONS
    """The declared facts. They require linearizability and a model with a `step`."""
    uses_hints: bool = True
    """Whether stamps and a deadline that are not declared guide the search."""
    distrusts_model: bool = True
    """Whether a user's model is examined for mistakes, and its violation is confirmed. Checks that only
    add to a verdict skip both.
    """

    @property
    def allows_columns(self) -> bool:
        """Whether the engines on columns may run."""
        return self.engine == "auto" and self.consistency == "linearizable" and self.partitioned


class Unshrunk(Struct, frozen=True):
    """A violation that an engine found, with what is needed to shrink it."""

    task: Task
    found: HistoryRefuted
    is_confirmed: bool | None = None

    @property
    def verdict(self) -> NotLinearizable:
        """The verdict with the engine's own counterexample."""
        found = self.found
        return NotLinearizable(
            found.counterexample, found.statistics, is_confirmed=self.is_confirmed
        )


def run(
    history: Iterable[Operation] | HasOperations, model: Model, budget: Budget, options: Options
) -> Verdict:
    """Take a history through all stages. `gong.checker.check` documents the arguments and errors."""
    return plain_and_questioned(history, model, budget, options)[1]


def plain_and_questioned(
    history: Iterable[Operation] | HasOperations, model: Model, budget: Budget, options: Options
) -> tuple[Verdict, Verdict]:
    """Like `run`, but return the verdict both without and with the caveats of a recording."""
    if isinstance(model, GuaranteeModel):
        verdict = _check_guarantee(history, model, budget, options)
        return verdict, verdict
    names, header = ObjectNames(model), getattr(history, "header", {})
    plain = verdict = _run(history, model, budget, options, names)
    if _is_distrusted(model, options):
        from gong.checker.input.recorded_calls import questioned  # noqa: PLC0415 - see above

        verdict = questioned(plain, names.history, header, model)
    return plain, with_forwarded(verdict, header)


def _run(
    history: Iterable[Operation] | HasOperations,
    model: Model,
    budget: Budget,
    options: Options,
    names: ObjectNames,
) -> Verdict:
    explaining = current_explaining()
    with _guarding(model, options, names):
        meter = _start_meter(budget, model, options)
        note_violation(is_found=False)
        decision = _decide(history, model, meter, options, names)
        if isinstance(decision, Unshrunk | NotLinearizable | Invalid):
            note_violation(is_found=True)
            # These mistakes in the input can only cause a false violation, so other verdicts skip the work.
            names.reject_violation()
            found = decision.found if isinstance(decision, Unshrunk) else decision
            if names.left_out:
                reject_if_explained(
                    names.left_out,
                    _listed(names.history),
                    found.counterexample.operation,
                    model,
                    is_linearizability=options.consistency == "linearizable",
                )
            _guard(names.history, model, found, budget)
        verdict, unshrunk = _settled(decision, names.history, model, meter, options)
        if isinstance(verdict, NotLinearizable) and isinstance(history, History):
            verdict = _with_caveat(verdict, history, model, meter, options)
    verdict = with_counts(verdict, names.history)
    if isinstance(verdict, Undecided) and verdict.hard_keys:
        return _with_helpful_facts(verdict, names.history, options)
    if isinstance(verdict, Invalid):
        return _with_refused_write(verdict, names.history, model, meter)
    if not isinstance(verdict, NotLinearizable):
        return verdict
    if explaining.announce is not None and not _may_be_refused(names.history, model):
        explaining.announce(verdict)
    with _guarding(model, options, names):
        allowance = explaining.open_allowance(meter, verdict.statistics.operations)
        if not explaining.is_interrupted:
            with explaining.optional():
                if unshrunk is not None:
                    if verdict.is_confirmed or not explaining.needs_core:
                        unshrunk.task.meter = allowance
                    verdict = _explained(verdict, unshrunk, names.history, model, options)
                verdict = _with_refused_write(verdict, names.history, model, meter)
        if _is_distrusted(model, options):
            verdict = _with_doubt(verdict, names.history, model, budget)
    return verdict


def _is_distrusted(model: Model, options: Options) -> bool:
    return options.distrusts_model and not is_built_in(model)


def _guarding(model: Model, options: Options, names: ObjectNames) -> AbstractContextManager[object]:
    """Return a block that refuses a class if its results have depended on state outside its objects."""
    if not _is_distrusted(model, options):
        return nullcontext()
    from gong.checker.input.outside import guarding  # noqa: PLC0415 - see above

    return guarding(model, lambda: _listed(names.history))


def _may_be_refused(history: History | list[Operation], model: Model) -> bool:
    """Whether this is a recording for which `questioned`, which needs the explanation, may raise an error."""
    return not is_built_in(model) and any(one.pycall for one in _listed(history))


def _check_guarantee(
    history: Iterable[Operation] | HasOperations,
    model: GuaranteeModel,
    budget: Budget,
    options: Options,
) -> Verdict:
    """Validate the history, and let the model decide. Nothing is shrunk or replayed afterwards."""
    valid: History | list[Operation] = []
    try:
        with limited(Meter(budget)):
            is_columnar = isinstance(history, History) and history.columns is not None
            valid = _validated(history, () if is_columnar else _listed(history), model, options)
            whole = valid if isinstance(valid, History) else History(operations=valid)
            verdict = model.decide(whole, options.consistency, options.engine)
    except LimitReached as why:
        verdict = Undecided(f"{why} before the check ended")
    except IncomparableError as why:
        raise OperationError(f"{place_of_incomparable(_listed(valid))}: {why}") from why
    if isinstance(verdict, Invalid):
        _guard(valid, model, verdict, budget)
    return with_counts(verdict, valid)


def _start_meter(budget: Budget, model: Model, options: Options) -> Meter:
    if budget.time_limit_s is not None:  # the limit is for checking, not for imports
        _preload(model, options)
    return Meter(budget)


def _preload(model: Model, options: Options) -> None:
    """Import what the check of this model may need."""
    plan.preload(model)
    from gong.checker.linearizability.excerpts import later_results  # noqa: F401, PLC0415
    from gong.checker.linearizability.shrink import cut_down  # noqa: F401, PLC0415

    if not options.allows_columns:
        from gong.checker.sequential import proposed  # noqa: F401, PLC0415
    if not is_built_in(model):
        from gong.checker.input import model_mistakes  # noqa: F401, PLC0415
        from gong.checker.linearizability import confirmation  # noqa: F401, PLC0415


def _decide(
    history: Iterable[Operation] | HasOperations,
    model: Model,
    meter: Meter,
    options: Options,
    names: ObjectNames,
) -> Verdict | Unshrunk:
    """Run the stages before shrinking. A limit that is reached in any of them means "undecided"."""
    operations: Sequence[Operation] = ()
    try:
        with limited(meter):
            is_columnar = isinstance(history, History) and history.columns is not None
            operations = () if is_columnar else _listed(history)
            valid = names.history = client_history(
                _validated(history, operations, model, options), model, names
            )
            if _is_distrusted(model, options):
                from gong.checker.input.model_mistakes import reject_mistakes  # noqa: PLC0415 - see above

                reject_mistakes(_listed(valid), model)
            if options.assumptions and why_nothing_to_check(valid) is None:
                from gong.checker.linearizability.facts.decide import reject_missing_facts  # noqa: PLC0415

                reject_missing_facts(_listed(valid), options.assumptions, history=history)
            verdict = _without_engines(valid, model, meter, options)
            if verdict is not None:
                return verdict
            task, engines = new_task(valid, model, meter, options)
            if hints := _hints(valid, options):
                return _guided(task, engines, hints)
            decision = run_plan(task, (*engines, plan.PER_KEY))
            assert decision is not None
            return decision
    except LimitReached as why:
        return Undecided(f"{why} before the search ended", Statistics.of(operations))
    except IncomparableError as why:
        raise OperationError(f"{place_of_incomparable(operations)}: {why}") from why


def _recheck(
    history: History | list[Operation],
    options: Options,
    model: Model,
    meter: Meter,
    **changes: object,
) -> Verdict:
    """Check a valid history again with another model or other options, within the same budget."""
    options = structs.replace(options, **({"proposed": None, "distrusts_model": False} | changes))
    return shrink(_decide(history, model, meter, options, ObjectNames(model)), options)


# Use stamps and deadlines


def _under_facts(
    history: History | list[Operation], model: Model, meter: Meter, options: Options
) -> Verdict | Unshrunk:
    from gong.checker.linearizability.facts.decide import under_facts  # noqa: PLC0415 - see above

    plain = structs.replace(
        options, assumptions=NO_ASSUMPTIONS, uses_hints=False, distrusts_model=False
    )

    def check_plainly(turn: Meter) -> Verdict | Unshrunk:
        decision = _decide(history, model, turn, plain, ObjectNames(model))
        if isinstance(decision, Unshrunk):
            decision.task.meter = meter  # shrinking is not a part of the turn
        return decision

    reject_ambiguous_results(history, model)
    return under_facts(_listed(history), model, options.assumptions, meter, check_plainly)


def _hints(history: History | list[Operation], options: Options) -> Assumptions:
    """Return the facts that a history carries. They guide only the automatic choice of engines."""
    if options.engine != "auto" or not options.uses_hints:
        return NO_ASSUMPTIONS
    if isinstance(history, History) and history.columns is not None:
        has_stamps = history.columns.native.stamp is not None
    else:
        has_stamps = any(operation.stamp is not None for operation in _listed(history))
    is_timed = isinstance(history, History) and history.has_times
    deadline_s = carried_deadline_s(history.header) if isinstance(history, History) else None
    return Assumptions(trust_stamps=has_stamps, effect_within_s=deadline_s if is_timed else None)


def _guided(task: Task, engines: Sequence[str], hints: Assumptions) -> Verdict | Unshrunk:
    """Run the plan, but try the order that the hints suggest before the keys are searched."""
    from gong.checker.linearizability.facts.decide import guided  # noqa: PLC0415 - see above

    if (decision := run_plan(task, engines)) is not None:
        return decision
    reject_ambiguous_results(task.history, task.model)
    found = guided(_listed(task.history), task.model, hints)
    if isinstance(found, Linearizable):
        return found
    with preferring(None if found is None else (found.operation, found)):
        decision = run_plan(task, (plan.PER_KEY,))
    assert decision is not None
    if found is None or not isinstance(decision, Undecided):
        return decision
    return replace(decision, hard_keys=_suspecting(decision.hard_keys, found, task))


def _suspecting(hard: Sequence[HardKey], found: Suspicion, task: Task) -> tuple[HardKey, ...]:
    """Prefer the suspicion that the facts give to those of the searches, if its key is undecided."""
    key = next(o.key for o in task.history.operations if o.index == found.operation)
    own = next((one for one in hard if one.key in (key, None)), None)
    if own is None:
        return tuple(hard)
    return tuple(replace(one, suspicion=found if one is own else None) for one in hard)


def _with_helpful_facts(
    verdict: Undecided, history: History | list[Operation], options: Options
) -> Undecided:
    from gong.checker.linearizability.facts.decide import helpful_facts  # noqa: PLC0415 - see above

    if options.consistency != "linearizable":
        return verdict
    return replace(verdict, helpful_facts=helpful_facts(_listed(history), options.assumptions))


# Validate


def _listed(history: Iterable[Operation] | HasOperations) -> list[Operation]:
    items = history if isinstance(history, Iterable) else history.operations
    return items if isinstance(items, list) else list(watched(items))


def _validated(
    history: object, operations: Sequence[Operation], model: Model, options: Options
) -> History | list[Operation]:
    """Return the history with distinct ranks, and with columns if its `operations` fit into them.

    Raises:
        OperationError: an item is not an operation, or contradicts itself.
    """
    if isinstance(history, History) and history.columns is not None:
        return history
    listed = _listed(operations)
    if isinstance(history, History):
        return replace(history, operations=with_distinct_ranks(listed))
    columns = (
        columns_of(listed, is_over)
        if options.allows_columns and traits_of(model).fits_columns
        else None
    )
    if columns is not None:  # only well-formed operations fit into columns
        return History(operations=listed, columns=columns)
    validate_operations(listed)
    return with_distinct_ranks(listed)


def _without_engines(
    history: History | list[Operation], model: Model, meter: Meter, options: Options
) -> Verdict | Unshrunk | None:
    """Return the verdict in the cases that do not go through this model's plan.

    These are a history without results, results that need a variant of the model, declared facts, a
    proposed order that is valid, and a consistency model other than linearizability.
    """
    if (reason := why_nothing_to_check(history)) is not None:
        from gong.checker.linearizability.search.prepare import validate_against_model  # noqa: PLC0415 - see above

        operations = _listed(history)
        validate_against_model(operations, model)
        return Undecided(reason, Statistics.of(operations), lacks_operations=True)
    recheck = partial(_recheck, history, options)
    if (variants := plan.plan_of(model).variants) is not None:
        choose = plan.VARIANTS[variants]()
        chosen = choose(history, model, meter, recheck)
    else:
        chosen = model.reading(history.operations if isinstance(history, History) else history)
    if not isinstance(chosen, Model):
        return chosen
    if chosen is not model:
        with suppress(VariantError):  # the model itself is checked then
            trusting = structs.replace(options, distrusts_model=False)
            return _decide(history, chosen, meter.rest(), trusting, ObjectNames(chosen))
    if options.assumptions:
        return _under_facts(history, model, meter, options)
    if options.consistency == CAUSAL:
        from gong.checker.causal.decide import check_causal  # noqa: PLC0415 - see above

        reject_ambiguous_results(history, model)
        linearize = partial(recheck, model, meter, consistency="linearizable", shrink=False)
        return check_causal(_listed(history), model, options.engine, linearize)
    if options.proposed is not None:
        from gong.checker.sequential.proposed import verified  # noqa: PLC0415 - see above

        verdict = verified(_listed(history), model, options.proposed, options.consistency)
        if verdict is not None:
            return verdict
    if options.consistency != "linearizable":
        return _check_process_order(history, model, meter, options)
    return None


def _check_process_order(
    history: History | list[Operation], model: Model, meter: Meter, options: Options
) -> Verdict:
    """Check sequential consistency or multi-dispatch linearizability, in which keys are not independent."""
    from gong.checker import sequential  # noqa: PLC0415 - see above
    from gong.checker.sequential.proposed import verified_stamps  # noqa: PLC0415

    reject_ambiguous_results(history, model)
    operations, consistency = _listed(history), options.consistency
    if options.engine == "auto":
        meter.share(2)  # the search must have its turn
        try:
            if (verdict := verified_stamps(operations, model, consistency)) is not None:
                return verdict
        except LimitReached:
            pass  # the search gets the rest, and reports the limit if it is reached again
        finally:
            meter.share(1)

    def linearize(share: Budget) -> Verdict:
        wants_core = options.shrink and consistency == "mdl"
        return _recheck(
            history, options, model, Meter(share), shrink=wants_core, consistency="linearizable"
        )

    order = sequential.Consistency(consistency)
    return sequential.check(
        operations, model, order, meter, engine=options.engine, linearize=linearize
    )


# Run the plan


def new_task(
    history: History | list[Operation], model: Model, meter: Meter, options: Options
) -> tuple[Task, tuple[str, ...]]:
    """Return the task for a valid history, and the names of the engines that run before `PER_KEY`."""
    columns = columns_for(history, model) if options.allows_columns else None
    if not isinstance(history, History):
        history = History(operations=history, columns=columns)
    task = Task(
        history=history, model=model, meter=meter, search=options.engine,
        partitioned=options.partitioned, executor=options.executor,
    )  # fmt: skip
    first = plan.plan_of(model).first if options.allows_columns else ()
    if columns is None or not _has_room(len(columns), meter.budget):
        return task, first
    return task, (*first, *plan.route_of(model, columns))


def _has_room(operations: int, budget: Budget) -> bool:
    limit_mb = budget.memory_limit_mb
    needed_mb = operations * _BYTES_PER_OPERATION / 2**20
    return limit_mb is None or is_resident_below(limit_mb - needed_mb)


def run_plan(task: Task, engines: Iterable[str]) -> Linearizable | Undecided | Unshrunk | None:
    """Run these engines in turn until one ends the check. Return None if none does.

    The input is searched for ambiguous results at most once: before the first engine that can run for
    long, or else after the verdict, if ambiguous results could have caused it.
    """
    is_input_checked, trace = False, _trace.get()
    for name in engines:
        entry = plan.ENGINES[name]
        if entry.needs is not None and not entry.needs(task):
            continue
        if entry.is_open_ended and not is_input_checked:
            reject_ambiguous_results(task.history, task.model)
            is_input_checked = True
        engine = entry.load()
        result = engine(task) if trace is None else _traced(name, engine, task, trace)
        if isinstance(result, Progress):
            task.progress = result
        elif result is not None:
            decision = _concluded(task, result)
            if not is_input_checked and _may_rest_on_ambiguity(task, result):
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
        return Undecided(f"{why} while the order that was found was replayed", statistics)


# Replay


def _replayed(task: Task, found: HistoryAccepted) -> Sequence[int]:
    """Replay the order of the last keys, and merge it with the order of those decided earlier."""
    assert found.unreplayed is not None
    replay(found.unreplayed, task.model, found.order)
    if not task.progress.order:
        return found.order
    calls, _, _ = task.columns.points
    orders = (task.progress.order, found.order)
    return tuple(interleave((order, map(calls.__getitem__, order)) for order in orders))


# Reject ambiguous input


def _guard(
    history: History | list[Operation],
    model: Model,
    found: HistoryRefuted | NotLinearizable | Invalid,
    budget: Budget,
) -> None:
    from gong.checker.input.guards import reject_false_violation  # noqa: PLC0415 - see above

    reject_false_violation(history, model, found.counterexample, budget)


def _may_rest_on_ambiguity(
    task: Task, result: HistoryAccepted | HistoryRefuted | Undecided
) -> bool:
    """Whether a result such as "NOT_FOUND", or "1" for 1, could have caused this verdict."""
    if isinstance(result, HistoryRefuted):
        return not task.progress.reads_match_writes
    # In a linearization every value that was read was written. But `contains "1"` can correctly
    # return false after `add 1`.
    return isinstance(result, HistoryAccepted) and "contains" in task.model.operations


# Shrink


def shrink(decision: Verdict | Unshrunk, options: Options) -> Verdict:
    """Shrink a violation to a core, starting from the engine's excerpt if there is one."""
    if not isinstance(decision, Unshrunk):
        return decision
    task, found, excerpt = decision.task, decision.found, decision.found.excerpt
    verdict = decision.verdict
    if not (options.shrink or (excerpt is not None and excerpt.shrink_now)):
        return verdict
    from gong.checker.linearizability.excerpts.later_results import with_later_results  # noqa: PLC0415 - see above
    from gong.checker.linearizability.excerpts.latest_write import with_latest_write  # noqa: PLC0415 - see above
    from gong.checker.linearizability.shrink.cut_down import cut_down_within  # noqa: PLC0415 - see above

    meter, model, started = task.meter, task.model, perf_counter()
    if excerpt is not None:
        verdict = cut_down_within(meter, excerpt.operations, verdict, model, excerpt.steps)
        verdict = with_later_results(task, excerpt.operations, verdict)
    if options.shrink and (verdict.counterexample.is_brief or not verdict.counterexample.core):
        verdict = cut_down_within(meter, _scope(task, found), verdict, model)
    if options.shrink:
        verdict = with_latest_write(task, verdict)
    return replace(verdict, shrinking_s=perf_counter() - started)


def _scope(task: Task, found: HistoryRefuted) -> Iterator[Operation]:
    """Create the operations lazily, so that a limit reached meanwhile only ends the shrinking."""
    if found.operations is not None:
        yield from found.operations
    elif found.scope is not None:
        yield from operations_at(task.history, sorted(found.scope))
    else:
        yield from task.history.operations


# Confirm


def _settled(
    decision: Verdict | Unshrunk,
    history: History | list[Operation],
    model: Model,
    meter: Meter,
    options: Options,
) -> tuple[Verdict, Unshrunk | None]:
    """Return the verdict once the verifier has had its say, and the violation if it is still unshrunk."""
    is_distrusted = _is_distrusted(model, options)
    confirm = partial(_confirmed, decision=decision, history=history, model=model, meter=meter)
    if not isinstance(decision, Unshrunk):
        is_open = is_distrusted and _is_for_verifier(decision, options)
        return confirm(decision) if is_open else decision, None
    if not is_distrusted:
        return decision.verdict, decision
    with current_explaining().optional():
        if options.shrink and (whole := _with_first_core(decision)) is not None:
            verdict = confirm(whole)
            if not isinstance(verdict, NotLinearizable):
                return verdict, None
            if verdict.is_confirmed:
                return verdict, structs.replace(decision, is_confirmed=True)
        # The verifier needs a smaller core, so this shrinking is not limited to the allowance.
        return confirm(shrink(decision, options)), None
    # After Ctrl-C, the verifier makes only the short attempt that needs no core.
    return confirm(decision.verdict), None  # type: ignore[unreachable]


def _is_for_verifier(verdict: Verdict, options: Options) -> bool:
    if not isinstance(verdict, NotLinearizable):
        return True
    if verdict.assumptions:  # it has been verified
        return False
    # The verifier knows only the order of real time. A violation of `mdl` has steps if it breaks that.
    found = verdict.counterexample
    return options.consistency == "linearizable" or bool(found.steps or found.window)


def _with_first_core(decision: Unshrunk) -> NotLinearizable | None:
    """Return the verdict with a core that takes no search, or None if shrinking is the quicker way to one."""
    from gong.checker.linearizability.shrink.cut_down import cut_at_culprit  # noqa: PLC0415 - see above

    task, verdict = decision.task, decision.verdict
    found = verdict.counterexample
    if found.core:
        return verdict
    if found.window or found.rule != "search" or defines(task.model, "overwrites"):
        return None
    with suppress(LimitReached, VariantError), limited(task.meter.rest()):
        whole = cut_at_culprit(_scope(task, decision.found), found, task.model)
        return replace(verdict, counterexample=whole)
    return None


def _confirmed(
    verdict: Verdict,
    decision: Verdict | Unshrunk,
    history: History | list[Operation],
    model: Model,
    meter: Meter,
) -> Verdict:
    """Question a pass or a violation of linearizability, for a model that gong has no tests of."""
    from gong.checker.linearizability import confirmation  # noqa: PLC0415 - see above

    if isinstance(verdict, Linearizable):
        return confirmation.with_caveat(verdict, _listed(history), model, meter)
    if not isinstance(verdict, NotLinearizable):
        return verdict
    unshrunk = decision.found.counterexample if isinstance(decision, Unshrunk) else None
    return confirmation.confirmed(verdict, unshrunk, _listed(history), model, meter)


# Explain


def _explained(
    settled: NotLinearizable,
    unshrunk: Unshrunk,
    history: History | list[Operation],
    model: Model,
    options: Options,
) -> NotLinearizable:
    """Give a certain verdict a smaller core and a better explanation, as far as the task's meter allows."""
    started, first = perf_counter(), settled.counterexample
    shrunk = shrink(unshrunk, options)
    assert isinstance(shrunk, NotLinearizable)
    if settled.is_confirmed and shrunk.counterexample.core not in ((), first.core):
        shrunk = _confirmed(shrunk, unshrunk, history, model, unshrunk.task.meter)
    # If the verifier has rejected the smaller core, only the shrinking was wrong.
    found = shrunk.counterexample if isinstance(shrunk, NotLinearizable) else first
    if first.core and not found.core:
        found = replace(found, core=first.core, steps=first.steps)
    shrinking_s = settled.shrinking_s + perf_counter() - started
    return replace(settled, counterexample=found, shrinking_s=shrinking_s)


def _with_refused_write(
    verdict: _Violation,
    history: History | list[Operation],
    model: Model,
    meter: Meter,
) -> _Violation:
    if verdict.counterexample.anomaly != Anomaly.NEVER_WRITTEN:
        return verdict
    from gong.checker.linearizability.excerpts.refused_write import with_refused_write  # noqa: PLC0415 - see above

    try:
        with limited(meter.rest()):
            found = with_refused_write(verdict.counterexample, history, model)
    except LimitReached:  # the shorter explanation is also right
        return verdict
    return replace(verdict, counterexample=found)


def _with_caveat(
    verdict: NotLinearizable, history: History, model: Model, meter: Meter, options: Options
) -> NotLinearizable:
    """Add what the file's ignored fields say about the violation, unless the model has its own objects."""
    if history.extra_fields is None or defines(model, "partition") or verdict.assumptions:
        return verdict
    from gong.checker.input.ignored_fields import caveat  # noqa: PLC0415 - see above

    plain = Options(engine=options.engine, consistency=options.consistency, shrink=False)
    found = caveat(
        interpreted(history, model),
        verdict.counterexample,
        meter,
        lambda operations, rest: _recheck(operations, plain, model, rest),
        in_real_time=options.consistency == "linearizable",
    )
    return replace(verdict, caveat=found)


def _with_doubt(
    verdict: NotLinearizable, history: History | list[Operation], model: Model, budget: Budget
) -> NotLinearizable:
    """Say so if the violation may rest on a mistake in a user's class. The time may be up by now."""
    from gong.checker.input.class_mistakes import doubt_of_class  # noqa: PLC0415 - see above

    meter = Meter(Budget(memory_limit_mb=budget.memory_limit_mb)).allowing(WORK_PER_S)
    with suppress(LimitReached, ModelError, VariantError), limited(meter):
        culprit = verdict.counterexample.operation
        if found := doubt_of_class(_listed(history), model, culprit):
            return replace(verdict, caveat=" ".join(filter(None, (verdict.caveat, found))))
    return verdict


def with_counts(verdict: Verdict, history: History | list[Operation]) -> Verdict:
    """Count the outcomes in one place: engines skip failed operations, and a limit can stop them early."""
    if isinstance(history, History) and history.columns is not None:
        outcomes = bytes(history.columns.native.outcome)
        counted = Statistics(
            operations=len(outcomes),
            crashed=outcomes.count(OUTCOMES.index(Outcome.UNKNOWN)),
            failed=outcomes.count(OUTCOMES.index(Outcome.FAILED)),
        )
    else:
        counted = Statistics.of(history.operations if isinstance(history, History) else history)
    if not counted.operations:
        return verdict
    found = verdict.statistics
    statistics = replace(counted, partitions=found.partitions, engines=found.engines)
    return replace(verdict, statistics=statistics)
