"""Translate a record from its recorder's vocabulary into gong's, as an event or an operation.

`fields` lists the names that recorders use for each field, and `kinds` lists their words for
outcomes. An outcome is never guessed. "error" may mean that an operation did not take effect or
that its outcome is unknown, and confusing the two reports a false violation or hides a real one.
Such words are rejected, whereas "timeout" and "success" are unambiguous.
"""

import re
from typing import Any, Final

from msgspec import UNSET

from gong.history.python_calls import FIELD as PYCALL
from gong.history.schema.fields import (
    ANSWER,
    ARGUMENT,
    CALL,
    ERROR,
    KEY,
    NAME,
    OURS,
    PROCESS,
    RETURN,
    STATUS,
    TIME,
    TYPE,
    VALUE,
    Clock,
    Fields,
    Record,
    agreed_value,
    describe_fields,
    plain,
)
lazy from gong.history.errors import HistoryError
lazy from gong.history.event import KINDS
lazy from gong.history.operation import MISMATCH, is_transaction
lazy from gong.history.schema.kinds import RETURNED, UNCLEAR, meaning_of
lazy from gong.history.schema.times import is_never, time_of
lazy from gong.history.values import shown

_HTTP: Final = re.compile(r"([25])\d\d", re.ASCII)

_SPANS: Final = frozenset({*CALL, *RETURN}) - {"call", "return"}
"""Names that only make sense for the start or the end of a finished operation."""

_EVENT_NAMES: Final = frozenset(
    {"type", "time", "process", "f", "key", "value", "error", PYCALL, *OURS}
)
_PLAIN_TIMES: Final = frozenset({int, type(None)})


def _status(name: str, value: Any) -> str | None:  # noqa: ANN401 - any JSON value
    """Interpret a status field, such as `timeout: true`, `outcome: "timeout"` or `status: 200`."""
    if value in (None, ""):
        return RETURNED
    word = plain(str(value))
    match plain(name):
        case "timeout" | "timedout":
            return "info" if word == "true" else RETURNED  # it may be the timeout's length
        case "failed":
            return UNCLEAR if word == "true" else RETURNED
        case "status" if (code := _HTTP.fullmatch(word)) is not None:
            return "ok" if code[1] == "2" else UNCLEAR
        case _:
            return meaning_of(value)


class Dialect:
    """Translates records that have one particular set of field names."""

    def __init__(self, names: tuple[str, ...], clocks: list[Clock]) -> None:
        fields = Fields(names)
        self.clocks: Final = clocks
        """The fields that hold times."""
        self._types = fields.all(TYPE)
        self._names = fields.all(NAME)
        self._processes = fields.all(PROCESS)
        self._keys = fields.all(KEY)
        self._values = fields.all(VALUE)
        self._arguments = fields.all(ARGUMENT)
        self._answers = fields.all(ANSWER)
        self._error = fields.first(ERROR)
        self._status = fields.all(STATUS)
        self._ours = [(word, name) for word in (*OURS, PYCALL) if (name := fields.first((word,)))]
        self.unread: Final = fields.unread(
            [
                *(clock.name for clock in clocks), *self._processes, *fields.all(ERROR),
                *self._types, *self._names, *self._keys, *self._values, *self._arguments,
                *self._answers, *self._status, *(name for _, name in self._ours),
            ]
        )  # fmt: skip
        """Fields that gong does not read, although they may matter."""
        self._unknown_fields_hint = ""
        if self.unread:
            self._unknown_fields_hint = (
                f"; the line has {describe_fields(self.unread)}, which gong does not know"
            )

    def translate(self, record: Record) -> Record:
        """Return the record with gong's field names and outcome words.

        Raises:
            HistoryError: something in the record is meaningless or ambiguous.
        """
        raise NotImplementedError

    def field_name(self, word: str) -> str:
        """Return the records' name for the field that gong calls `word`."""
        called = {"process": self._processes, "f": self._names or self._types}.get(word)
        return called[0] if called else dict(self._ours).get(word, word)

    def _shared(self, record: Record, spare: list[str]) -> Record:
        """Translate the fields that events and finished operations have in common."""
        ours = {word: record[name] for word, name in self._ours}
        process: Any = next((record[n] for n in self._processes if record[n] is not None), None)
        if process is None and is_transaction(record.get("value")):
            process = 0  # as in Elle's examples, which have a single client
        if process is None:
            raise HistoryError(
                f"the record has no process, expected a number or a name{self._unknown_fields_hint}"
            )
        if isinstance(process, float) and process.is_integer():
            process = int(process)  # some recorders write all numbers as floats
        ours["process"] = process
        names = self._names or spare
        if names:
            ours["f"] = record["f"] if "f" in names else agreed_value(record, names, "f")
            if type(ours["f"]) is int:
                raise HistoryError(f"{names[0]} is {ours['f']}, expected the operation's name")
        # A field such as `lock` may hold the name of a lock, or a flag. A flag is not a key.
        keys = [n for n in self._keys if n == "key" or not isinstance(record[n], bool)]
        if keys:
            ours["key"] = agreed_value(record, keys, "key")
        if self._error is not None:
            ours["error"] = record[self._error]
        return ours

    def _expect_name(self, ours: Record) -> None:
        if ours.get("f") is None:
            raise HistoryError(
                f"the record has no f, expected the operation's name{self._unknown_fields_hint}"
            )

    def _kind(self, record: Record) -> tuple[str | None, list[str]]:
        """Return the event type, and the names of type-like fields that hold something else."""
        meanings = [(name, meaning_of(record[name])) for name in self._types]
        known = next((meaning for _, meaning in meanings if meaning is not None), None)
        return known, [name for name, meaning in meanings if meaning is None]

    def _outcome(self, record: Record, what: str) -> str:
        """Determine the outcome of a response from its type, status and error."""
        statuses = {_status(name, record[name]) for name in self._status}
        words = {meaning_of(record[name]) for name in self._types} | statuses
        clear = words - {None, RETURNED, "invoke"}
        if not clear:
            clear = {UNCLEAR if None in statuses else "ok"}
        elif clear & {"fail", "info"}:
            clear.discard(UNCLEAR)  # another field says what went wrong
        error = record[self._error] if self._error else None
        if len(clear) == 1 and UNCLEAR not in clear and not (error and "ok" in clear):
            return str(clear.pop())
        named = [*self._types, *self._status, *([self._error] if self._error else [])]
        said = ", ".join(f"{name} {shown(record[name])}" for name in named)
        raise HistoryError(
            f"{what} with {said} has an ambiguous outcome: record fail if it certainly did not "
            "take effect, and info if the outcome is unknown"
        )


class EventDialect(Dialect):
    """Translates records that are events."""

    def __init__(self, names: tuple[str, ...]) -> None:
        fields = Fields(names)
        clock = fields.clock(TIME, "time")
        spans = [] if clock else [name for name in names if plain(name) in _SPANS]
        if spans:
            raise HistoryError(
                f"{describe_fields(spans)} could be the time, but an event has a single time in "
                "the field time; a finished operation has no type, and its times are in the "
                "fields call and return"
            )
        super().__init__(names, [clock] if clock else [])
        self._is_ours = "type" in names and _EVENT_NAMES.issuperset(names)

    def translate(self, record: Record) -> Record:
        """See the base class."""
        is_plain = (
            type(record.get("time")) in _PLAIN_TIMES and type(record.get("process")) is not float
        )
        if self._is_ours and is_plain:
            kind = record["type"]
            if type(kind) is str and kind in KINDS:
                return record
        kind, spare = self._kind(record)
        if kind is None:
            found = (
                f"type {shown(record[self._types[0]])}"
                if self._types
                else "the event has no `type`"
            )
            raise HistoryError(
                f"{found}, expected invoke, ok, fail or info{self._unknown_fields_hint}"
            )
        ours = self._shared(record, spare)
        # An info claims nothing that a status could contradict, and may be an annotation.
        is_told = kind in ("invoke", "info") or (kind in ("ok", "fail") and not self._status)
        ours["type"] = kind if is_told else self._outcome(record, "a response")
        if self.clocks:
            ours["time"] = _time(record, self.clocks[0])
        if kind == "invoke":
            value = agreed_value(record, [*self._values, *self._arguments], "value")
            if not is_transaction(value):
                self._expect_name(ours)
        else:
            value = agreed_value(record, self._values, "value")
            argument = agreed_value(record, self._arguments, "value")
            answer = agreed_value(record, self._answers, "output")
            if argument is not UNSET or answer is not UNSET:
                value, ours["answer"] = _argument_and_result(value, argument, answer)
        if value is not UNSET:
            ours["value"] = value
        return ours


class FinishedDialect(Dialect):
    """Translates records that are finished operations."""

    def __init__(self, names: tuple[str, ...]) -> None:
        fields = Fields(names)
        call, return_ = fields.clock(CALL, "call"), fields.clock(RETURN, "return")
        if call is None or return_ is None:
            missing = "return" if call else "call"
            raise HistoryError(
                f"the operation has no `{missing}`, expected the time of its {missing}"
                + (", or null if there was no response" if call else "")
                + f"; the line has {describe_fields(names)}"
            )
        super().__init__(names, [call, return_])

    def translate(self, record: Record) -> Record:
        """See the base class."""
        _, spare = self._kind(record)
        ours = self._shared(record, spare)
        self._expect_name(ours)
        call, return_ = self.clocks
        ours["call"] = _time(record, call)
        if ours["call"] is None:
            raise HistoryError(
                f"{call.name} is empty, expected the time at which the operation began"
            )
        ours["return"] = None if is_never(record[return_.name]) else _time(record, return_)
        value = agreed_value(record, self._values, "value")
        argument = agreed_value(record, self._arguments, "value")
        answer = agreed_value(record, self._answers, "output")
        if argument is not UNSET:
            value, answer = _argument_and_result(value, argument, answer)
        if value is not UNSET:
            ours["value"] = value
        if answer is not UNSET:
            ours["output"] = answer
        # Go also writes false if there was no response, but then an error or a status says so.
        is_plain = ours.get("error") in (None, MISMATCH) and not self._status
        is_miss = answer is False and is_plain and str(ours["f"]).lower() == "cas"
        if ours["return"] is not None and not is_miss:
            ours["outcome"] = self._outcome(record, "an operation that returned")
        return ours


def _argument_and_result(value: Any, argument: Any, answer: Any) -> tuple[Any, Any]:  # noqa: ANN401
    """Return the argument and the result of a record that may also have a generic value."""
    if argument is UNSET:
        return value, answer
    if answer is UNSET:
        return argument, None if value is UNSET else value
    if value is not UNSET and value is not None and value not in (argument, answer):
        raise HistoryError(f"value {shown(value)} is neither the argument nor the result")
    return argument, answer


def _time(record: Record, clock: Clock) -> int | float | None:
    try:
        return time_of(record[clock.name], clock.scale)
    except ValueError as why:
        raise HistoryError(f"{clock.name}: {why}") from why
