"""What the stages of a check pass on, and the first stage, which validates the input."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Final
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

_EMPTY: Final = History(operations=())


class Case:
    """A history, and how it is to be checked."""

    def __init__(
        self,
        given: History,
        model: Model,
        meter: Meter,
        options: Options,
        unread: Iterator[Operation] | None = None,
    ) -> None:
        self.given, self.model, self.meter, self.options = given, model, meter, options
        self.unread = unread
        """The operations of `given`, until `well_formed` has read them within the limits."""
        self.history = _EMPTY
        """The operations of the clients, as far as they have been validated."""
        self.left_out: Sequence[Operation] = ()
        """The operations that were removed from it as annotations, except those of the nemesis."""
        self.names = ObjectNames(model)
        self.unvalidated: Sequence[Operation] = ()
        """The given operations, once they have been listed. A history with columns needs no list."""
        self.is_distrusted = options.distrusts_model and not is_built_in(model)

    @property
    def operations(self) -> list[Operation]:
        """The operations of `history`. If it has only columns, this creates an object for each."""
        return _objects(self.history)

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


def _objects(history: History) -> list[Operation]:
    operations = history.operations
    return operations if isinstance(operations, list) else list(watched(operations))


def validate(case: Case) -> Case:
    """Give the case its valid history, without the operations of processes that are not clients."""
    case.history = well_formed(case)
    case.history, case.left_out = client_history(case.history, case.model, case.names)
    if case.is_distrusted:
        reject_mistakes(case.history.operations, case.model)
    if case.options.assumptions and why_nothing_to_check(case.history) is None:
        reject_missing_facts(case.operations, case.options.assumptions, history=case.given)
    return case


def well_formed(case: Case) -> History:
    """Return the given history with distinct ranks, and with columns if its operations fit into them.

    Raises:
        OperationError: an item is not an operation, or contradicts itself.
    """
    if case.unread is not None:
        case.given, case.unread = replace(case.given, operations=[*watched(case.unread)]), None
    history = case.given
    if history.columns is not None:
        return history
    operations = case.unvalidated = _objects(history)
    may_fit = case.options.allows_columns and traits_of(case.model).fits_columns
    columns = columns_of(operations, is_over) if may_fit else None
    if columns is None:  # only well-formed operations fit into columns
        validate_operations(operations)
        operations = with_distinct_ranks(operations)
    if columns is None and operations is history.operations:
        return history
    return replace(history, operations=operations, columns=columns)
