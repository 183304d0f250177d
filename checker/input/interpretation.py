"""Interpret a history in the terms of a model: operation names, and failures that are observations.

Readers keep names and outcomes as they were recorded, because only the model can tell whether `Put` is
its `put`, or whether a `dequeue` that failed with "empty" saw an empty queue. Every function that takes
both operations and a model applies `interpreted` first. It keeps indices, and applying it twice changes
nothing. A certificate's digest covers the operations as they were recorded.
"""

import dataclasses
import re
from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import Final, overload

from msgspec.structs import replace

from gong.checker.input.beginning import place_of
from gong.checker.limits import is_over, watched
from gong.checker.model import Model
from gong.checker.models.built_in import is_built_in, traits_of
from gong.checker.models.swaps import SWAPS, Swapped, as_register_operation
from gong.checker.values import Value, show, token
from gong.history import History, Operation, Outcome
from gong.history.columns import Columns, OperationsView
from gong.history.errors import MinorWarning
from gong.history.files.columnar import columns_of
from gong.history.operation import READS, TAKES, reports_empty
from gong.history.schema.fields import plain

_ABSENT: Final = (
    r"notfound|nosuch|notexist|doesntexist|nonode|nokey|missing|absent|notpresent|^404$"
)

_NO_VALUE: Final = re.compile(rf"^empty$|{_ABSENT}")

_DOUBTFUL: Final = (
    (
        TAKES,
        re.compile(rf"^$|empty|exhausted|no(more)?(message|item|element|job|data)|{_ABSENT}"),
        "the collection was empty, record an ok with the value null",
    ),
    (
        frozenset({"read", "get"}),
        _NO_VALUE,
        "there was no value, record an ok with the value null (in EDN, as a :get of the kv model)",
    ),
    (
        frozenset({"contains", "remove"}),
        re.compile(rf"notamember|notmember|{_ABSENT}"),
        "the element was absent, record an ok with the value false",
    ),
    (
        frozenset({"add"}),
        re.compile(r"^(key|element|member|node)?(already)?(exists|present)|duplicate"),
        "the element was already there, record an ok with the value false",
    ),
)
"""Operations, errors that may be observations, and advice. None is certain: "not found" may refer to
a table or a route, and "already exists" may be the response to the client's own retry."""


class Interpreter:
    """Interprets operation names and failures for one model."""

    def __init__(self, model: Model) -> None:
        self._exact = frozenset(model.operations)
        lower = [name.lower() for name in self._exact]
        self._by_lower = {
            name.lower(): name for name in model.operations if lower.count(name.lower()) == 1
        }
        # A user's model may reject a null result, for example that of a blocking queue.
        self._takes = TAKES & self._exact if traits_of(model).is_collection else frozenset()

    def name(self, f: str) -> str:
        """The model's spelling of `f`, if exactly one of its operations differs only in case."""
        return f if f in self._exact or not isinstance(f, str) else self._by_lower.get(f.lower(), f)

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


@overload
def interpreted(history: History, model: Model) -> History: ...
@overload
def interpreted(history: list[Operation], model: Model) -> list[Operation]: ...
@overload
def interpreted(history: Sequence[Operation], model: Model) -> Sequence[Operation]: ...
def interpreted(
    history: History | Sequence[Operation], model: Model
) -> History | Sequence[Operation]:
    """The history with the model's names, and with certain observations as successful operations."""
    renamed = _renamed(history, Interpreter(model))
    renamed = renamed if is_built_in(model) else _with_exceptions(renamed, model)
    return _without_swaps(renamed) if traits_of(model).has_swaps else renamed


def _with_exceptions(
    history: History | Sequence[Operation], model: Model
) -> History | Sequence[Operation]:
    """Turn the exceptions that a class raises itself into results."""
    operations = history.operations if isinstance(history, History) else history
    if isinstance(operations, OperationsView) or not any(o.pycall for o in watched(operations)):
        return history
    from gong.checker.input.exceptions import with_exceptions  # noqa: PLC0415 - only for a recording

    changed = with_exceptions(operations, model)
    if changed is operations or not isinstance(history, History):
        return history if changed is operations else changed
    return dataclasses.replace(history, operations=changed, columns=None)


def _without_swaps(history: History | Sequence[Operation]) -> History | Sequence[Operation]:
    """Replace each put that returns the previous value with the cas that it amounts to."""
    operations = history.operations if isinstance(history, History) else history
    if not any(operation.f in SWAPS for operation in watched(operations)):
        return history
    converted = [as_register_operation(operation) for operation in watched(operations)]
    if not isinstance(history, History):
        return converted
    unmarked = [replace(o, value=[*o.value]) if type(o.value) is Swapped else o for o in converted]
    columns = None if history.columns is None else columns_of(unmarked, is_over)
    return dataclasses.replace(history, operations=converted, columns=columns)


def _renamed(
    history: History | Sequence[Operation], interpreter: Interpreter
) -> History | Sequence[Operation]:
    if not isinstance(history, History):
        return interpreter.operations(history)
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


def doubtful_failures(history: History | Iterable[Operation], model: Model) -> list[str]:
    """Warnings about failures that the check ignores although they may be observations."""
    interpreter = Interpreter(model)
    found: dict[str, tuple[Operation, int]] = {}
    for first, count in _failures(history):
        if interpreter.found_empty(first.f, first.error):
            continue
        for names, pattern, advice in _DOUBTFUL:
            if first.f.lower() in names and _matches(pattern, first.error):
                earliest, total = found.get(advice, (first, 0))
                found[advice] = min(earliest, first, key=lambda o: o.index), total + count
    warnings = []
    for advice, (first, count) in found.items():
        warning = _warning(first, count, advice)
        is_read = first.f.lower() in READS and traits_of(model).is_register
        if is_read and isinstance(history, History) and not _misses_update(history.operations):
            warning = MinorWarning(warning)
        warnings.append(warning)
    return warnings


def _misses_update(operations: Sequence[Operation]) -> bool:
    """Whether a read found no key after another operation had succeeded on it."""
    first_success: dict[Hashable, int] = {}
    misses = []
    for o in operations:
        if o.outcome is Outcome.OK and o.return_ is not None:
            key = token(o.key)
            first_success[key] = min(o.return_, first_success.get(key, o.return_))
        elif o.outcome is Outcome.FAILED and o.f.lower() in READS and _matches(_NO_VALUE, o.error):
            misses.append(o)
    return any(first_success.get(token(read.key), read.call) < read.call for read in misses)


def _matches(pattern: re.Pattern[str], error: Value) -> bool:
    """Errors may be structured, such as `[:key-does-not-exist "no key 3"]`."""
    parts = error.values() if isinstance(error, dict) else error
    if isinstance(error, dict | list):
        return any(part is not None and _matches(pattern, part) for part in parts)
    return pattern.search("" if error is None else plain(str(error))) is not None


def _failures(history: History | Iterable[Operation]) -> Iterator[tuple[Operation, int]]:
    """Failed operations that may be doubtful, each with the number of failures that it represents."""
    columns = history.columns if isinstance(history, History) else None
    if columns is None:
        operations = history.operations if isinstance(history, History) else history
        yield from ((o, 1) for o in operations if o.outcome is Outcome.FAILED)
        return
    errors = columns.native.error
    for names, pattern, _ in _DOUBTFUL:
        for f in (f for f in columns.native.names if f.lower() in names):
            # The output of a failure is null, so that column can stand in for missing errors.
            column = columns.native.output if errors is None else errors
            words = columns.words(column, [f], Outcome.FAILED)
            wanted = [word for word in words if _matches(pattern, columns.value(word))]
            groups: dict[int, list[int]] = {}
            for index in columns.find(wanted, column, [f], Outcome.FAILED) if wanted else ():
                groups.setdefault(column[index], []).append(index)
            yield from ((columns.operation(group[0]), len(group)) for group in groups.values())


def _warning(first: Operation, count: int, advice: str) -> str:
    how = "without an error" if first.error is None else f"with the error {show(first.error)}"
    more = f", as did {count - 1} more like it" if count > 1 else ""
    return (
        f"{first.f} ({place_of(first)}) failed {how}{more}. Failed operations are not checked, so "
        f"this may hide a violation. If the failure means that {advice}"
    )
