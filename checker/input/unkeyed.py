"""Detect keys that were recorded in the arguments, as in `put ["a", 1]` and `get "a"`.

This happens when a program records the methods of a dictionary and leaves `key` unset. If the
history is checked as one object, `get` returned 1 although only `["a", 1]` was written, which is a
false positive. If only the reads name their key, as in `put 1`, `put 2`, `get "a"` and `get "b"`,
all reads but one look stale.
"""

from typing import NoReturn

lazy from gong.checker.errors import OperationError
lazy from gong.checker.input.beginning import LOOKED_AT, InputRow, first_rows
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import is_built_in, traits_of
lazy from gong.checker.values import Value, show
lazy from gong.history import History
lazy from gong.history.operation import READS, WRITES, Outcome
lazy from gong.history.schema.fields import KEY, Fields
lazy from gong.history.schema.keyed import is_key, is_pair, only_item


def reject_unkeyed(history: History, names: ObjectNames) -> None:
    """Reject a history for a built-in model if its first operations have keys in their arguments.

    Raises:
        OperationError: the arguments appear to contain keys.
    """
    for row in first_rows(history, LOOKED_AT):
        names.observe(row)
    names.reject()


class ObjectNames:
    """Collects evidence that operations without a key have one in their arguments."""

    def __init__(self, model: Model) -> None:
        self._is_looked_for = is_built_in(model) and not traits_of(model).reads_take_argument
        self._read: InputRow | None = None
        """The first read whose argument may be a key."""
        self._write: InputRow | None = None
        """The first write without a key."""
        self._has_plain_write = False
        self._answered: InputRow | None = None
        self._other: InputRow | None = None
        """`_answered` and `_other` are two successful reads that name different objects."""

    def observe(self, row: InputRow) -> None:
        """Examine the next finished operation."""
        if row.key is not None:
            self._is_looked_for = False
        elif row.f in WRITES:
            may_name = is_pair(row.value) or _has_member_for_key(row.value)
            self._has_plain_write |= not may_name
            self._write = self._write or row
        elif row.f in READS and _may_name_object(row):
            self._read = self._read or row
            if row.outcome is Outcome.OK:
                self._answered = self._answered or row
                if only_item(row.value) != only_item(self._answered.value):
                    self._other = self._other or row

    def reject(self) -> None:
        """Reject the operations seen so far if they appear to be on several objects.

        Raises:
            OperationError: the arguments appear to contain keys.
        """
        if not self._is_looked_for or self._write is None:
            return
        if self._read is not None and not self._has_plain_write:
            is_split = is_pair(self._write.value)
            _reject(
                self._read,
                self._write,
                ". To check this history as it is, pass --keyed" if is_split else "",
            )
        if self._answered is not None and self._other is not None:
            _reject(self._answered, self._other, "")

    def reject_violation(self) -> None:
        """After a violation, reject the history if even one read names an object.

        The writes may have gone to other objects, so the violation may be a false positive.

        Raises:
            OperationError: a successful read has an argument that may be a key.
        """
        read = self._answered
        if read is not None and is_unset(read.value):
            read = self._other
        if self._is_looked_for and read is not None:
            raise OperationError(
                f"{read.place}: the argument of {read.f} {show(read.value)} may be a key, but no "
                "operation has a key. The history has a violation if all operations are on one "
                "object; if they are not, record the key of each operation"
            )


def is_unset(argument: Value) -> bool:
    """Whether this is what Go or Java writes for a field that the program has not set."""
    return argument in (0, "")


def _reject(one: InputRow, other: InputRow, or_split: str) -> NoReturn:
    raise OperationError(
        f"{one.f} {show(one.value)} and {other.f} {show(other.value)} seem to have keys in their "
        f'arguments, but no operation has a key. Record it with Call("{other.f}", key=…, value=…) '
        f"in Python, or in the field key of a file{or_split}"
    )


def _may_name_object(read: InputRow) -> bool:
    """Whether the argument of a read looks like a key, rather than a copy of its result."""
    return _has_member_for_key(read.value) or (
        is_key(only_item(read.value)) and only_item(read.value) != read.output
    )


def _has_member_for_key(value: Value) -> bool:
    """Whether the value is an object of named arguments, such as `{"key": "a", "value": 1}`."""
    if not isinstance(value, dict):
        return False
    return Fields(tuple(name for name in value if isinstance(name, str))).first(KEY) is not None
