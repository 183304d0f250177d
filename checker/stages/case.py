"""What the stages of a check pass on, and the first stage, which validates the input."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import Protocol
lazy from concurrent.futures import Executor

from msgspec import Struct

from gong.checker.assumptions import NO_ASSUMPTIONS, Assumptions
from gong.checker.verdict import NotLinearizable, Statistics, Undecided, Verdict
from gong.history import History, Operation
lazy from gong.checker.budget import Meter
lazy from gong.checker.errors import OperationError
lazy from gong.checker.input.arguments import validate_operations
lazy from gong.checker.input.model_mistakes import reject_mistakes
lazy from gong.checker.input.scope import (
    client_history,
    place_of_incomparable,
    why_nothing_to_check,
)
lazy from gong.checker.input.unkeyed import ObjectNames
lazy from gong.checker.limits import LimitReached, is_over, limited, watched
lazy from gong.checker.linearizability.engine import HistoryRefuted, Task
lazy from gong.checker.linearizability.facts.decide import reject_missing_facts
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import is_built_in, traits_of
lazy from gong.checker.values import IncomparableError
lazy from gong.findings import Kind
lazy from gong.history.files.columnar import columns_of
lazy from gong.history.ranks import with_distinct_ranks

type _Executor = Executor  # a field of that type would import it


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
    executor: _Executor | None = None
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


Decision = Verdict | Unshrunk
ValidHistory = History | list[Operation]


class Case:
    """A history, and how it is to be checked."""

    def __init__(
        self,
        given: Iterable[Operation] | HasOperations,
        model: Model,
        meter: Meter,
        options: Options,
    ) -> None:
        self.given, self.model, self.meter, self.options = given, model, meter, options
        self.names = ObjectNames(model)
        self.unvalidated: Sequence[Operation] = ()
        """The given operations, once they have been listed. A history with columns needs no list."""
        self.is_distrusted = options.distrusts_model and not is_built_in(model)

    @property
    def history(self) -> ValidHistory:
        """The operations of the clients, as far as they have been validated."""
        return self.names.history

    def within_limits(self, stages: Callable[[], Decision]) -> Decision:
        """Run the stages before a verdict. A limit that is reached in any of them means "undecided"."""
        try:
            with limited(self.meter):
                return stages()
        except LimitReached as why:
            statistics = Statistics.of(self.unvalidated)
            return Undecided(f"{why} before the search ended", statistics, doubt=Kind.NOT_CHECKED)
        except IncomparableError as why:
            raise OperationError(f"{place_of_incomparable(self.unvalidated)}: {why}") from why


def listed(history: Iterable[Operation] | HasOperations) -> list[Operation]:
    """Return the operations as a list, without copying one."""
    items = history if isinstance(history, Iterable) else history.operations
    return items if isinstance(items, list) else list(watched(items))


def validate(case: Case) -> Case:
    """Give the case its valid history, without the operations of processes that are not clients."""
    valid = case.names.history = client_history(well_formed(case), case.model, case.names)
    if case.is_distrusted:
        reject_mistakes(listed(valid), case.model)
    if case.options.assumptions and why_nothing_to_check(valid) is None:
        reject_missing_facts(listed(valid), case.options.assumptions, history=case.given)
    return case


def well_formed(case: Case) -> ValidHistory:
    """Return the given history with distinct ranks, and with columns if its operations fit into them.

    Raises:
        OperationError: an item is not an operation, or contradicts itself.
    """
    history = case.given
    if isinstance(history, History) and history.columns is not None:
        return history
    operations = case.unvalidated = listed(history)
    if isinstance(history, History):
        return replace(history, operations=with_distinct_ranks(operations))
    may_fit = case.options.allows_columns and traits_of(case.model).fits_columns
    columns = columns_of(operations, is_over) if may_fit else None
    if columns is not None:  # only well-formed operations fit into columns
        return History(operations=operations, columns=columns)
    validate_operations(operations)
    return with_distinct_ranks(operations)
