"""The formal verdict on a history, without the doubts and the known failures of `gong.check`.

Checks that serve another check, and tests that compare engines, need only this verdict.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final
lazy from concurrent.futures import Executor, ProcessPoolExecutor

from gong.checker.linearizability.search import NATIVE, REFERENCE
from gong.checker.model import Model
lazy from gong.checker import pipeline
lazy from gong.checker.assumptions import Assumptions
lazy from gong.checker.budget import Budget, sharing_memory, with_memory_limit
lazy from gong.checker.errors import OperationError, UnsupportedError
lazy from gong.checker.guarantee import GuaranteeModel
lazy from gong.checker.input.arguments import validate_arguments, validate_budget
lazy from gong.checker.input.exceptions import with_all_exceptions
lazy from gong.checker.input.faithful import trusting_recorder_of
lazy from gong.checker.input.given import HasOperations, as_history
lazy from gong.checker.input.keys import with_advice_on_keys, with_keys_for, without_split
lazy from gong.checker.input.reading import Reading
lazy from gong.checker.input.ties import without_ties
lazy from gong.checker.models.by_name import find_model
lazy from gong.checker.stages.case import Case, Options
lazy from gong.checker.stages.readings import doubt_from
lazy from gong.checker.support.indices import indices_of
lazy from gong.checker.support.native_part import native_part, no_native_engine
lazy from gong.checker.values import Value
lazy from gong.checker.verdict import Linearizable, Undecided, Verdict
lazy from gong.findings import Kind
lazy from gong.history import Operation

ENGINES: Final = ("auto", NATIVE, REFERENCE)
CONSISTENCIES: Final = Model.guarantees


INITIAL = sentinel("INITIAL")
"""Stands for the model's own initial state, because None is a valid initial value."""


def check(
    history: Iterable[Operation] | HasOperations,
    model: Model | str,
    **options: Any,  # noqa: ANN401 - those of `case_of`
) -> Verdict:
    """Return the formal verdict. `gong.check` documents the arguments and the errors."""
    return verdict_on(case_of(history, model, **options))


def case_of(
    history: Iterable[Operation] | HasOperations,
    model: Model | str,
    *,
    initial: Value | INITIAL = INITIAL,
    engine: str = "auto",
    budget: Budget | None = None,
    consistency: str | None = None,
    shrink: bool = True,
    partitioned: bool = True,
    executor: Executor | None = None,
    proposed: Sequence[Operation | int] | None = None,
    trust_stamps: bool | None = None,
    effect_within_s: float | None = None,
) -> Case:
    """Validate the arguments of a check, and start its clock."""
    _validate_engine(engine)
    model = as_model(model)
    validate_arguments(history, model)
    validate_budget(budget)
    if initial is not INITIAL:
        model = model.with_initial(initial)
    given, unread = as_history(history)
    given = with_keys_for(given, model)
    consistency = model.guarantee(consistency)
    # The facts that a header declares concern only linearizability.
    header = given.header if consistency == "linearizable" else {}
    facts = Assumptions.declared(header, trust_stamps=trust_stamps, effect_within_s=effect_within_s)
    options = Options(
        engine=engine, consistency=consistency, shrink=shrink,
        partitioned=partitioned, executor=executor,
        proposed=None if proposed is None else indices_of(proposed), assumptions=facts,
    )  # fmt: skip
    reject_unusable(options.assumptions, model, options.consistency)
    with sharing_memory(_processes(executor)):
        budget = with_memory_limit(budget)
    return pipeline.begin(given, model, budget, options, unread)


def verdict_on(case: Case) -> Verdict:
    """Decide the case. A history whose very meaning is open has no verdict unless its readings agree."""
    with trusting_recorder_of(case.given):
        try:
            verdict, doubt = pipeline.finish(case), None
        except OperationError as why:
            if (advised := with_advice_on_keys(why, case.history)) is None:
                raise
            raise advised from why
        if isinstance(verdict, Undecided):
            return verdict
        with pipeline.questioning(verdict):
            doubt = doubt_from(_readings(case, verdict), verdict, case)
    if doubt is None:
        return verdict
    return Undecided(doubt.text, verdict.statistics, doubt=Kind(doubt.kind))


def _readings(case: Case, verdict: Verdict) -> Iterator[Reading]:
    yield from without_ties(verdict, case.given, case.model, case.options.consistency)
    yield from without_split(case.given, case.model)
    # A pass has a caveat if exceptions have left outcomes unknown.
    if case.is_distrusted and isinstance(verdict, Linearizable) and verdict.caveat:
        yield from with_all_exceptions(case.unvalidated, case.operations, case.model)


def as_model(model: Model | str) -> Model:
    """Return the model itself, or the one that has this name."""
    if not isinstance(model, str):
        return model
    return find_model(model)


def reject_unusable(facts: Assumptions, model: Model, consistency: str) -> None:
    """Raise `UnsupportedError` if a check of this model and guarantee would ignore the facts."""
    if facts and isinstance(model, GuaranteeModel):
        raise UnsupportedError(f"{facts.flags[0]} does not apply to the model {model.name}")
    if facts and consistency != "linearizable":
        raise UnsupportedError(
            f"{facts.flags[0]} applies only to linearizability, not to {consistency}"
        )


def _processes(executor: Executor | None) -> int:
    """Return how many processes the executor has on this machine. Each has a limit of its own."""
    if executor is None:
        return 1
    return vars(executor)["_max_workers"] if isinstance(executor, ProcessPoolExecutor) else 1


def _validate_engine(engine: str) -> None:
    if engine not in ENGINES:
        raise UnsupportedError(f"no engine {engine!r}; expected one of {', '.join(ENGINES)}")
    if engine == NATIVE and native_part("search") is None:
        raise no_native_engine()
