"""Interpret a history in the terms of a model: operation names, and failures that are observations.

Readers keep names and outcomes as they were recorded, because only the model can tell whether `Put` is
its `put`, or whether a `dequeue` that failed with "empty" saw an empty queue. Every function that takes
both operations and a model applies `interpreted` first. It keeps indices, and applying it twice changes
nothing. A certificate's digest covers the operations as they were recorded.
"""

import dataclasses
import re
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from functools import cached_property, lru_cache
from typing import Final
from weakref import WeakKeyDictionary

from msgspec.structs import replace

from gong.history import History, Operation, Outcome
from gong.history.columns import Columns, OperationsView
lazy from gong.checker.input.exceptions import with_exceptions
lazy from gong.checker.input.mapped_calls import as_called, has_usual_operations
lazy from gong.checker.limits import is_over, watched
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import is_built_in, traits_of
lazy from gong.checker.models.swaps import SWAPS, Swapped, as_register_operation
lazy from gong.checker.values import Value
lazy from gong.history.files.columnar import columns_of
lazy from gong.history.operation import TAKES, reports_empty

_WITHOUT_SWAPS: Final = WeakKeyDictionary[Columns, tuple[list[Operation], Columns | None]]()
"""Each stage after a verdict interprets the history again, and this conversion takes longer than the check."""


@lru_cache(maxsize=1024)
def _joined(name: str) -> str:
    """Return the same for `add-and-get`, `add_and_get` and `addAndGet`."""
    return re.sub(r"(?<=[^\W_])[-_](?=[^\W_])", "", name).lower()


def _by(fold: Callable[[str], str], names: Collection[str]) -> dict[str, str]:
    counts = Counter(map(fold, names))
    return {fold(name): name for name in names if counts[fold(name)] == 1}


class Interpreter:
    """Interprets operation names and failures for one model."""

    def __init__(self, model: Model) -> None:
        self._exact = frozenset(model.operations)
        # A user's model may reject a null result, for example that of a blocking queue.
        self._takes = TAKES & self._exact if traits_of(model).is_collection else frozenset()

    @cached_property
    def _spellings(self) -> list[tuple[Callable[[str], str], dict[str, str]]]:
        return [(fold, _by(fold, self._exact)) for fold in (str.lower, _joined)]

    def name(self, f: str) -> str:
        """The model's spelling of `f`, if exactly one operation differs only in case or separators."""
        if f in self._exact or not isinstance(f, str):
            return f
        return next((names[fold(f)] for fold, names in self._spellings if fold(f) in names), f)

    def found_empty(self, f: str, error: Value) -> bool:
        """Whether an `f` that failed with `error` certainly observed an empty collection."""
        return self.name(f) in self._takes and reports_empty(f, error)

    def operations(self, operations: Sequence[Operation]) -> Sequence[Operation]:
        """The interpreted operations; the argument itself if nothing changes."""
        if isinstance(operations, OperationsView):
            columns = self.columns(operations.columns)
            return operations if columns is operations.columns else OperationsView(columns)
        exact, failed = self._exact, Outcome.FAILED
        changed = {
            index: new
            for index, o in enumerate(watched(operations))
            if (o.outcome is failed or o.f not in exact) and (new := self._operation(o)) is not o
        }
        if not changed:
            return operations
        return [changed.get(index, o) for index, o in enumerate(watched(operations))]

    def columns(self, columns: Columns) -> Columns:
        """Interpret columns, without creating an object for each operation."""
        recorded, errors = columns.native.names, columns.native.error
        names = [self.name(f) for f in recorded]
        takes = [f for f in recorded if self.name(f) in self._takes]
        observed: list[int] = []
        if takes and errors is not None:
            words = columns.words(errors, takes, Outcome.FAILED)
            empty = [word for word in words if self.found_empty(takes[0], columns.value(word))]
            observed = columns.find(empty, errors, takes, Outcome.FAILED)
        if names == recorded and not observed:
            return columns
        return Columns(columns.native.revised(names, observed))

    def _operation(self, operation: Operation) -> Operation:
        f = self.name(operation.f)
        if operation.outcome is Outcome.FAILED and self.found_empty(f, operation.error):
            return replace(operation, f=f, outcome=Outcome.OK, output=None)
        return operation if f == operation.f else replace(operation, f=f)


def interpreted(history: History, model: Model) -> History:
    """The history with the model's names, and with certain observations as successful operations."""
    renamed = _renamed(history, Interpreter(model))
    if not is_built_in(model) or traits_of(model).reads_take_argument:
        renamed = _with_python_calls(renamed, model)
    return _without_swaps(renamed) if traits_of(model).has_swaps else renamed


def _with_python_calls(history: History, model: Model) -> History:
    """Restore what was left out for a built-in model, and turn the exceptions that a class raises into results."""
    operations = history.operations
    if isinstance(operations, OperationsView) or not any(o.pycall for o in watched(operations)):
        return history
    changed = operations if has_usual_operations(model) else as_called(operations)
    changed = with_exceptions(changed, model)
    if changed is operations:
        return history
    return dataclasses.replace(history, operations=changed, columns=None)


def _without_swaps(history: History) -> History:
    """Replace each put that returns the previous value with the cas that it amounts to."""
    operations = history.operations
    if not any(operation.f in SWAPS for operation in watched(operations)):
        return history
    source = operations.columns if isinstance(operations, OperationsView) else None
    if source is None or (found := _WITHOUT_SWAPS.get(source)) is None:
        converted = [as_register_operation(operation) for operation in watched(operations)]
        unmarked = [
            replace(o, value=[*o.value]) if type(o.value) is Swapped else o for o in converted
        ]
        found = converted, None if history.columns is None else columns_of(unmarked, is_over)
        if source is not None and found[1] is not None:
            _WITHOUT_SWAPS[source] = found
    return dataclasses.replace(history, operations=found[0], columns=found[1])


def _renamed(history: History, interpreter: Interpreter) -> History:
    if history.columns is None:
        operations = interpreter.operations(history.operations)
        is_same = operations is history.operations
        return history if is_same else dataclasses.replace(history, operations=operations)
    columns = interpreter.columns(history.columns)
    if columns is history.columns:
        return history
    if isinstance(history.operations, OperationsView):
        operations = OperationsView(columns)
    else:
        operations = interpreter.operations(history.operations)
    return dataclasses.replace(history, operations=operations, columns=columns)
