"""Build a history from records: JSON objects that are events or finished operations.

The readers of all record-based formats use this module, so a field means the same in JSON lines, in
an array and in a table.
"""

import dataclasses
import re
from collections.abc import Callable, Iterator
from fractions import Fraction
from itertools import chain
from typing import Any

import msgspec
from msgspec.structs import replace

lazy from gong.history.errors import HistoryError
lazy from gong.history.event import KINDS, Event, Value
lazy from gong.history.history import History, Omitted, history_of
lazy from gong.history.pairing import NEMESIS
lazy from gong.history.schema.dialects import Dialect, EventDialect, FinishedDialect
lazy from gong.history.schema.fields import IGNORED, Record, describe_fields, plain, unitless_time
lazy from gong.history.schema.finished import Finished, ranked
lazy from gong.history.schema.header import Records, take_header
lazy from gong.history.schema.kinds import is_finished
lazy from gong.history.schema.ordering import Lined, in_order
lazy from gong.history.schema.times import SECOND_NS, is_never
lazy from gong.history.schema.unknown_fields import IgnoredFields
lazy from gong.history.values import PLAIN, check_value, shown


def json_value(_: str, value: Value) -> Value:
    """Return `value` unchanged, after checking that JSON can represent it."""
    check_value(value)
    return value


def read_records(
    records: Records,
    *,
    source: str | None,
    warnings: list[str],
    format: str,  # noqa: A002 - the field's name
    understand: Callable[[str, Value], Value] = json_value,
) -> History:
    """Build a history from records, of which the first may be a header.

    `warnings` is the list used by the producer of the records, and further warnings are appended to
    it. `understand` receives a field name and a value, and returns the value to use or raises as
    `check_value` does.

    Raises:
        HistoryError: a record is neither an event nor an operation, or the records are not a valid
            history. The error names the line.
    """
    header, records = take_header(records, source=source)
    first = next(records, None)
    if first is not None:
        records = chain([first], records)
    unitless = unitless_time(first[1]) if first else ""
    if first is not None and is_finished(first[1]):
        reader = _Reader(FinishedDialect, source, understand)
        operations = ranked(reader.finished(records), source=source)
        warnings += reader.unread.validate(operations, has_times=True, source=source)
        return History(
            operations=operations,
            header=header,
            warnings=warnings,
            source=source,
            format=format,
            unitless_time=unitless,
            omitted=reader.omitted(),
            has_issue_order=False,
        )
    reader = _Reader(EventDialect, source, understand)
    events = in_order(reader.events(records), source=source, warnings=warnings)
    history = history_of(events, source=source, format=format, warnings=warnings, header=header)
    warnings += reader.unread.validate(
        history.operations, has_times=history.has_times, source=source
    )
    warnings += [reader.contradiction] if reader.contradiction else []
    return dataclasses.replace(history, unitless_time=unitless, omitted=reader.omitted())


def events_of_records(records: Records) -> list[Event]:
    """Translate records to events, without pairing them.

    Raises:
        HistoryError: a record is not an event.
    """
    return [event for _, event in _Reader(EventDialect, None, json_value).events(records)]


class _Reader:
    """Converts records to structs one at a time, whatever their fields are called."""

    def __init__(
        self,
        dialect_of: Callable[[tuple[str, ...]], Dialect],
        source: str | None,
        understand: Callable[[str, Value], Value],
    ) -> None:
        self.unread = IgnoredFields()
        self.contradiction: str | None = None
        """A warning about the first ok event that also has an error."""
        self._dialect_of = dialect_of
        self._source = source
        self._understand = understand
        self._dialects: dict[tuple[str, ...], Dialect] = {}
        """The dialect for each set of field names. A recorder uses only a few sets."""
        self._clocks: dict[str, bool] = {}
        """The fields that hold a time, and whether each holds it as a string."""

    def events(self, records: Records) -> list[Lined]:
        """Return all events. If any time is a float, all times are taken to be seconds."""
        found: list[Lined] = []
        in_seconds = False
        for line, ours, dialect in self._translated(records):
            time = ours.get("time")
            if isinstance(time, float) and not in_seconds:
                in_seconds = True
                found = [(at, replace(e, time=_nanoseconds(e.time))) for at, e in found]
            if in_seconds:
                ours["time"] = _nanoseconds(time)
            event: Event = self._struct(line, ours, KINDS[ours["type"]], dialect)
            found.append((line, event))
        return found

    def finished(self, records: Records) -> Iterator[tuple[int, Finished]]:
        """Yield all finished operations."""
        for line, ours, dialect in self._translated(records):
            yield line, self._struct(line, ours, Finished, dialect)

    def omitted(self) -> Omitted:
        """Return the fields that have been ignored so far."""
        names = (
            name
            for shape, dialect in self._dialects.items()
            for name in shape
            if name in dialect.unread or plain(name) in IGNORED
        )
        return Omitted(tuple(dict.fromkeys(names)))

    def _translated(self, records: Records) -> Iterator[tuple[int, Record, Dialect]]:
        for line, record in records:
            names = tuple(record)
            try:
                dialect = self._dialects.get(names)
                if dialect is None:
                    dialect = self._dialects[names] = self._dialect_of(names)
                ours = dialect.translate(record)
                is_annotation = ours.get("process") == NEMESIS  # its events are never checked
                if not is_annotation:
                    self._check_clocks(dialect, record)
                    self._read_values(ours)
            except HistoryError as why:
                raise HistoryError(why.message, line, self._source) from why
            if ours.get("error") and self.contradiction is None and ours.get("type") == "ok":
                error = shown(ours["error"])
                self.contradiction = (
                    f"line {line} has type ok but also error {error}; it is treated as ok"
                )
            if not is_annotation and "process" in ours:  # pairing refuses an event without one
                if dialect.unread:
                    self.unread.take(line, record, dialect.unread, ours)
                self.unread.look_for_key(record, dialect.unread, ours)
            yield line, ours, dialect

    def _check_clocks(self, dialect: Dialect, record: Record) -> None:
        """Require all times to use the same fields and form, since clocks cannot be compared."""
        for name, _ in dialect.clocks:
            value = record[name]
            is_text = isinstance(value, str)
            if value is None or self._clocks.get(name) is is_text or is_never(value):
                continue
            if name in self._clocks:
                raise HistoryError(
                    f"{name} is {value!r} here, but other lines write it in a different form"
                )
            self._clocks[name] = is_text
            if len(self._clocks) > len(dialect.clocks):
                names = describe_fields(self._clocks)
                raise HistoryError(
                    f"times are in {names}, and times from two clocks cannot be compared"
                )

    def _read_values(self, ours: Record) -> None:
        for part in ("value", "key", "answer", "output"):
            value = ours.get(part)
            if type(value) in PLAIN:
                continue
            try:
                ours[part] = self._understand(part, value)
            except (ValueError, TypeError) as why:
                raise HistoryError(f"{part}: {why}") from why

    def _struct(self, line: int, ours: Record, kind: Any, dialect: Dialect) -> Any:  # noqa: ANN401 - a union is not a `type`
        try:
            return msgspec.convert(ours, kind)
        except msgspec.ValidationError as why:
            reason = re.sub(r"\$\.(\w+)", lambda word: dialect.field_name(word[1]), str(why))
            raise HistoryError(reason[0].lower() + reason[1:], line, self._source) from why


def _nanoseconds(seconds: float | None) -> int | None:
    return None if seconds is None else int(Fraction(seconds) * SECOND_NS)
