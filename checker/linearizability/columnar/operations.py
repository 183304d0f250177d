"""The view of a history that the native engines take, and the order that they return."""

from collections.abc import Iterator, Sequence
from importlib.util import find_spec
from typing import Final, NamedTuple, overload

from gong.history.columns import NULL, TEXT, Columns
lazy from gong.checker.answers import reports_failure
lazy from gong.checker.limits import is_over, watched
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.rows import taken
lazy from gong.checker.values import Value
lazy from gong.history import History, Operation
lazy from gong.history.files.columnar import columns_of

IS_NATIVE: Final = find_spec("gong.checker._native") is not None
"""Whether this build has the native module. If it exists but does not load, that is an error."""

UNMENTIONED: Final = 16
"""The word of an initial value that no operation of the history mentions."""


def columns_for(history: History, model: Model) -> Columns | None:
    """Return the history's columns, building them if necessary, or None if only Python can check it.

    The model must have the trait `fits_columns`.
    """
    if not IS_NATIVE:
        return None
    columns = history.columns
    if columns is None and type(history.operations) is list:
        columns = columns_of(history.operations, is_over)
    return None if columns is not None and _has_failure_messages(columns, model) else columns


def _has_failure_messages(columns: Columns, model: Model) -> bool:
    """Whether a write's response reads like an error message. Only Python interprets such strings."""
    native = columns.native
    if not native.text_ends or all(word & 3 != TEXT for word in columns.answers(model.answers)):
        return False  # the usual case, found without visiting each operation
    asked = (columns.of(model.answers, c) for c in (native.value, native.output, native.outcome))
    words = {
        output
        for value, output, outcome in zip(*asked, strict=True)
        if outcome == 0 and output & 3 == TEXT and output != value
    }
    return any(reports_failure(columns.value(word)) for word in words)


def operations_at(history: History, indices: Sequence[int]) -> list[Operation]:
    """Return the operations at these indices as objects."""
    operations = history.operations
    if not isinstance(operations, list) and 2 * len(indices) > len(operations):
        operations = [*watched(operations)]  # a view needs less memory for all than for most
    return [*watched(taken(operations, list(indices)))]


def is_known(model: Model) -> bool:
    """Whether this is a built-in register model. A custom model may have the same name."""
    return traits_of(model).is_register


def initial_word(columns: Columns, value: Value) -> int | None:
    """Return the word of an initial value, or None for a list or object, whose words are not comparable."""
    if isinstance(value, list | dict | frozendict):
        return None
    if isinstance(value, float) and value.is_integer():
        value = int(value)
    word = columns.word(value)
    return UNMENTIONED if word is None else word


class NativeHistory(NamedTuple):
    """What every native function on columns takes; `native/common/bindings.cpp` reads it."""

    columns: Columns
    model: Model
    """A built-in model. The native code reads only its name and the names of its operations."""
    initial: int = NULL
    """The word of a register's initial value. All other objects start empty."""
    outcomes: memoryview | None = None
    """Replaces the column of outcomes, for example to leave out some keys."""


class NativeOrder(Sequence[int]):
    """A view of the operation indices that an engine produced. It equals any equal sequence."""

    def __init__(self, indices: memoryview) -> None:
        self._indices = indices

    def __len__(self) -> int:
        return len(self._indices)

    @overload
    def __getitem__(self, index: int) -> int: ...
    @overload
    def __getitem__(self, index: slice) -> Sequence[int]: ...
    def __getitem__(self, index: int | slice) -> int | Sequence[int]:
        return (
            NativeOrder(self._indices[index]) if isinstance(index, slice) else self._indices[index]
        )

    def __iter__(self) -> Iterator[int]:
        return iter(self._indices)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Sequence) and tuple(self) == tuple(other)

    def __hash__(self) -> int:
        return hash(tuple(self))

    def __repr__(self) -> str:
        return f"<order of {len(self)} operations>"
