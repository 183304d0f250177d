"""Detect whether a field that gong ignores may hold a part of the operations.

If a recorder calls the value `payload`, its writes must not be checked as writes of null. A field
that appears to hold a missing part causes an error. A field that only might hold one causes a
warning if the history makes sense without it. All other fields are ignored.
"""

import shlex
from collections.abc import Sequence
from typing import Any, Final

from msgspec import UNSET

from gong.history.operation import (
    WITH_ARGUMENT,
    WITHOUT_ARGUMENT,
    Operation,
    Outcome,
    is_log_transaction,
    is_transaction,
)
lazy from gong.history.errors import HistoryError
lazy from gong.history.schema.fields import AROUND_KEYS, Record, describe_fields, plain
lazy from gong.history.values import shown

_ASKED_WITH_VALUE: Final = WITH_ARGUMENT | {"add", "contains", "insert", "remove"}
"""Operations that take an argument, including those of sets and counters, whose result may differ
from it.
"""

_VALUES_MAX: Final = 1_000
"""The number of distinct values to track. More objects than this are not worth a warning."""

_FEW: Final = 10
"""Fewer values or operations than this prove nothing, and one in this many may be a real bug."""

_SEEN_MAX: Final = 10_000
"""The number of written or read values to examine. Which object they belong to shows early."""


class _Column:
    """Statistics about one ignored field, over all records."""

    def __init__(self) -> None:
        self.seen: dict[object, int] = {}
        self.latest: dict[object, int | float] = {}
        self.last: int | float | None = None
        self.numbers: set[int | float] = set()
        self.repeats = False
        """Whether two events have the same number, which suggests that it is not a time."""
        self.falls = self.falls_within = False
        """Whether the numbers ever decrease from line to line, and whether they do in one process."""
        self.put: set[tuple[object, str]] = set()
        self.found: set[tuple[object, str]] = set()
        """The values written and the values read, each paired with the value of this field."""

    def take(self, process: object, value: Any, *, is_call: bool) -> None:  # noqa: ANN401 - any JSON value
        if type(value) in (int, float) and not self.repeats:
            self.repeats = value in self.numbers
            self.numbers.add(value)
            self.falls = self.falls or (self.last is not None and value < self.last)
            self.falls_within = self.falls_within or value < self.latest.get(process, value)
            self.latest[process] = self.last = value
        if is_call and value is not None and len(self.seen) < _VALUES_MAX:
            name = _name_of(value)
            self.seen[name] = self.seen.get(name, 0) + 1

    def may_be_key(self, name: str) -> bool:
        """Return whether the field has several values, of which several operations share one.

        In a very small history, each operation may also have a key of its own.
        """
        if len(self.seen) < 2:
            return False
        is_for_one_each = max(self.seen.values()) == 1
        is_number_of_call = bool(self.numbers) or plain(name).endswith("id")
        return not is_for_one_each or (self.shows_little and not is_number_of_call)

    @property
    def shows_little(self) -> bool:
        """Whether there are too few reads to match with writes, or only a few lock operations."""
        if not self.found:
            return not self.put and sum(self.seen.values()) < _FEW
        return len(self.found) < _FEW

    @property
    def seems_key(self) -> bool:
        """Whether values were nearly always read with the same field value as they were written.

        With a single object, this would be a coincidence. A few exceptions are allowed, because
        they may be the violations that the user is looking for.
        """
        strays = len(self.found - self.put)
        is_parted = len({name for name, _ in self.put}) > 1
        return is_parted and strays * _FEW < len(self.found)

    @property
    def may_be_time(self) -> bool:
        """Whether the numbers increase within each process, but not over the whole file."""
        return self.falls and not self.falls_within and not self.repeats and len(self.latest) > 1


def _name_of(value: Any) -> object:  # noqa: ANN401 - any JSON value
    return value if isinstance(value, str | int) else repr(value)


class IgnoredFields:
    """Collects the ignored fields of a whole history, and decides whether they matter."""

    def __init__(self) -> None:
        self._columns: dict[str, _Column] = {}
        self._asked: dict[int, list[str]] = {}
        """The ignored fields of each invocation whose value is missing or null, by line."""
        self._nulls: set[int] = set()
        """The lines in `_asked` whose value is an explicit null."""
        self._answered: tuple[int, list[str]] | None = None
        """The line and ignored fields of the first ok response without a value."""
        self._qualifiers: dict[tuple[str, type, int | str], object] = {}
        """The first value of each qualifying field, such as `table`, for each key."""
        self._open: dict[object, tuple[object, dict[str, object]]] = {}
        """The name and ignored fields of each process's latest operation."""
        self._split_key: tuple[int, str] | None = None
        """The first line in which a key has a different qualifier, and the error message."""
        self._has_transactions = False

    def take(self, line: int, record: Record, names: list[str], ours: Record) -> None:
        """Examine the ignored fields `names` of `record`, whose translation is `ours`."""
        if not isinstance(ours["process"], int | str):
            return  # the record is about to be rejected
        is_answer = ours.get("type", "invoke") != "invoke"
        self._has_transactions |= is_transaction(steps := ours.get("value"))
        self._has_transactions |= is_log_transaction(steps)
        if ours.get("value") is None and not is_answer:
            self._asked[line] = names
            if "value" in ours:
                self._nulls.add(line)
        is_empty = not {"value", "output", "answer"}.intersection(ours)
        if self._answered is None and is_empty and ours.get("type", "ok") == "ok":
            self._answered = line, names
        self._check_qualifiers(line, record, names, ours.get("key"))
        for name in names:
            column = self._columns.setdefault(name, _Column())
            column.take(ours["process"], record[name], is_call=not is_answer)

    def look_for_key(self, record: Record, names: list[str], ours: Record) -> None:
        """Track the values written and read for each value of each field that may be the key.

        Call this for every record, because a response need not repeat the fields of its invocation.
        """
        if not (names or self._columns) or "key" in ours:
            return
        kind, process = ours.get("type"), ours["process"]
        if not isinstance(process, int | str) or not isinstance(ours.get("f", ""), str):
            return  # the record is about to be rejected
        if kind in (None, "invoke"):
            self._open[process] = (
                ours.get("f", "").lower(),
                {name: _name_of(record[name]) for name in names},
            )
        f, places = self._open.get(process, (None, {}))
        values: list[Any] = []
        is_put = f in _ASKED_WITH_VALUE
        if is_put and kind in (None, "invoke"):
            value = ours.get("value")
            values = value[1:] if f == "cas" and isinstance(value, list) else [value]
        elif f in WITHOUT_ARGUMENT and kind in (None, "ok"):
            told = (ours.get(part) for part in ("output", "answer", "value"))
            answer = next((value for value in told if value not in (None, UNSET)), None)
            values = answer if isinstance(answer, list) else [answer]
        for name, place in places.items():
            column = self._columns[name]
            if len(column.put) + len(column.found) < _SEEN_MAX:
                known = column.put if is_put else column.found
                known.update((place, repr(value)) for value in values if value is not None)

    def _check_qualifiers(self, line: int, record: Record, names: list[str], key: object) -> None:
        if self._split_key is not None or not isinstance(key, int | str):
            return
        for name in names:
            if plain(name) not in AROUND_KEYS or record[name] is None:
                continue
            first = self._qualifiers.setdefault((name, type(key), key), record[name])
            if first != record[name]:
                self._split_key = (
                    line,
                    (
                        f"key {shown(key)} is in {name} {shown(record[name])} here, but earlier "
                        f"in {shown(first)}. If these are different objects, write both parts "
                        f"into the key, such as a/1, or pass --key-fields "
                        f"{shlex.quote(f'key,{name}')}; otherwise "
                        f"leave {name} out"
                    ),
                )

    def validate(
        self, operations: Sequence[Operation], *, has_times: bool, source: str | None
    ) -> list[str]:
        """Return warnings about ignored fields that might matter.

        Raises:
            HistoryError: a part of an operation is missing, and an ignored field could hold it.
        """
        if not self._columns:
            return []
        if self._split_key is not None:
            line, message = self._split_key
            raise HistoryError(message, line, source)
        written = [o for o in operations if o.f.lower() in _ASKED_WITH_VALUE]
        may_be_null = any(o.value is not None for o in written)
        for o in written:
            is_meant = o.value is not None or (may_be_null and o.line in self._nulls)
            if o.line in self._asked and not is_meant:
                raise self._missing(f"{o.f} has no value", self._asked[o.line], o.line, source)
        read = [
            o for o in operations if o.f.lower() in WITHOUT_ARGUMENT and o.outcome is Outcome.OK
        ]
        if self._answered and read and all(o.output is None for o in read):
            line, names = self._answered
            raise self._missing(f"no {read[0].f} has a result", names, line, source)
        times = [name for name, column in self._columns.items() if column.may_be_time]
        if times and not has_times:
            raise HistoryError(
                f"the events have no time, and {describe_fields(times)} would order the lines "
                "differently; rename it to time, or leave it out",
                None,
                source,
            )
        if any(operation.key is not None for operation in operations):
            return []
        return self.keys(source)

    def keys(self, source: str | None) -> list[str]:
        """Return a warning about fields that might be the key, for a history without keys.

        Raises:
            HistoryError: a field appears to be the key, or there is too little data to tell.
        """
        keys = [name for name, column in self._columns.items() if column.may_be_key(name)]
        if self._has_transactions:  # their steps name their keys
            for name in keys:
                if plain(name) in AROUND_KEYS:
                    raise HistoryError(
                        f"the transactions have several values for {name}. If it tells objects "
                        "apart, write it into the key of each step; otherwise leave it out",
                        None,
                        source,
                    )
            return []
        if not keys:
            return []
        for name in keys:
            column = self._columns[name]
            if plain(name) in AROUND_KEYS or column.shows_little or column.seems_key:
                one, other = list(column.seen)[:2]
                raise HistoryError(
                    f"no operation has a key, but {name} has values such as {shown(one)} and "
                    f"{shown(other)}. If it identifies the object of an operation, rename it to "
                    f"key or pass --key-fields {shlex.quote(name.removeprefix(':'))}; "
                    "otherwise leave it out",
                    None,
                    source,
                )
        unread = (
            f"gong ignored {describe_fields(keys)}; if it identifies the object of an operation, "
            "rename it to key"
        )
        return [f"{unread}. Without a key, the history is checked as one object"]

    def _missing(
        self, what: str, names: list[str], line: int | None, source: str | None
    ) -> HistoryError:
        return HistoryError(
            f"{what}; the line has {describe_fields(names)}, which gong does not know. Put what "
            "was written or read in the field value (for a cas, [old, new])",
            line,
            source,
        )
