r"""Read the logs of all Jepsen versions, and its `history.txt`, which list events in columns.

    INFO  jepsen.util - 3\t:invoke\t:cas\t[1 2]                                          2014
    INFO [2019-04-01 11:25:23,722] jepsen worker 3 - jepsen.util 3\t:invoke\t:cas\t[1 2]
    2022-11-11 15:14:13,022{GMT}\tINFO\t[jepsen worker 3] jepsen.util: 3\t:invoke\t:cas\t[1 2]
    3\t:invoke\t:cas\t[1 2]                                                              history.txt
    [3 :invoke :cas [1 2]]                                                         tests of Knossos

The columns are the process, type, operation, value and an optional free-form error. They are
separated by tabs, or by runs of spaces in pasted text. Other log messages and their continuation
lines are ignored. Events have no times.

As in `history.edn`, nil is an unknown result. The logs of 2014 are an exception: there, a read that
is ok with nil observed the initial value, and an error takes the place of the value.
"""

import re
from collections.abc import Iterator
from functools import cache, partial
from typing import Any, BinaryIO, Final

from msgspec import UNSET

from gong.history.errors import HistoryError
from gong.history.event import Event, Fail, Info, Invocation, Ok
from gong.history.formats import edn, jepsen
from gong.history.formats.logs import parsed_lines
from gong.history.formats.text import decoded, read_rest
from gong.history.history import History, history_of
from gong.history.schema.header import Records
from gong.history.schema.keyed import split

NAME: Final = "jepsen-log"

_LEVEL: Final = r"(?:TRACE|DEBUG|INFO|WARN|ERROR|FATAL)"
_OLDEST: Final = rf"{_LEVEL}\s+[\w.$-]+\s+-(?:\s|$)"
_LATER: Final = rf"{_LEVEL}\s+\[\d[^\]]*\]\s.*?\s-\s[\w.$-]+\s"
_TODAY: Final = (
    rf"(?:\d{{4}}-\d\d-\d\d\s[\d:,.]+(?:\{{\w+\}})?\s+)?{_LEVEL}\s+\[[^\]]*\]\s[\w.$-]+:\s"
)
_MESSAGE: Final = re.compile(rf"(?:{_OLDEST}|{_LATER}|{_TODAY})(?:\[\s*\d+\s*\]\s+)?")
"""The prefix of a log message, to which some versions add a second timestamp."""

_OF_2014: Final = re.compile(r"^[ \t]*+INFO\s+jepsen\.util\s+-\s", re.MULTILINE)

_TYPES: Final = ":invoke|:ok|:fail|:info"
_BEGIN: Final = re.compile(r"(?::[\w-]+|\d+)\s+:")
"""The beginning of an event. No other Jepsen log message begins like this."""
_EVENT: Final = re.compile(rf"(:[\w-]+|\d{{1,18}})\s+({_TYPES})\s+:([^\s,;]+)(?:\s+(.*))?")
_NOTE: Final = re.compile(rf"(:[\w-]+)\s+({_TYPES})\s+([^\s:].*)")
"""An event of the nemesis whose `:f` is not a keyword; composed nemeses write `[:db :kill]`."""
_RECOGNISED: Final = re.compile(
    rf"^[ \t]*+(?:INFO\s+jepsen\.util\s+-\s|{_LATER}|{_TODAY}|\[?(?::nemesis|\d+)[ \t]+"
    rf"(?:{_TYPES})"
    r'[ \t]+[:\[("{#])',
    re.MULTILINE,
)


def recognises(head: str) -> bool:
    """True for text with a line of Jepsen's own logger, or with an event in columns."""
    return _RECOGNISED.search(head) is not None


def read(file: BinaryIO, *, source: str | None = None, keyed: bool | None = None) -> History:
    """Read and pair a whole file; `keyed` as in `gong.history.schema.keyed.split`."""
    text = decoded(read_rest(file, source), source)
    warnings: list[str] = []
    lines = _Lines(text)
    events = lines.events(source, warnings)
    history = history_of(
        jepsen.with_written_values(jepsen.without_remarks([*events], warnings), warnings),
        source=source, format=NAME, warnings=warnings, ranked_by_time=False, has_times=False,
    )  # fmt: skip
    if not history.operations:
        warnings.append(
            "the log contains no operations; history.edn in the same folder has all of them"
        )
    history = split(history, keyed)
    return history if lines.is_oldest else jepsen.as_in_knossos(history)


def records(text: str, source: str | None, warnings: list[str]) -> Records:
    """Yield each event as the map that `history.edn` would have."""
    for line, event in _Lines(text).events(source, warnings):
        record = {
            ":process": event.process if isinstance(event.process, int) else f":{event.process}",
            ":type": f":{event.__struct_config__.tag}",
            ":f": f":{event.f}",
            ":value": None if event.value is UNSET else event.value,
        }
        yield line, record if event.error is None else record | {":error": event.error}


class _Lines:
    """Parses the lines of one log, in their order."""

    def __init__(self, text: str) -> None:
        self.is_oldest: Final = _OF_2014.search(text) is not None
        self._is_log = any(_MESSAGE.match(line.lstrip()) for line in text.split("\n"))
        self._text = text
        self._spelling = ""
        """The column with the value of the latest event."""
        self._has_error = False
        """Whether the latest event has an error, which may continue on the next lines."""
        self._value_of = cache(partial(edn.read_one, doubles=True))  # a register's values repeat

    def events(self, source: str | None, warnings: list[str]) -> Iterator[tuple[int, Event]]:
        """Yield each event with its line."""
        spellings: dict[str, int] = {}
        for line, event in parsed_lines(self._text, self._event_in, source, warnings):
            if isinstance(event, Invocation | Ok) and isinstance(event.process, int):
                spellings.setdefault(self._spelling, line)
            yield line, event
        edn.reject_look_alikes(spellings, source)

    def _event_in(self, words: str) -> Event | None:
        columns = self._columns(words.rstrip())
        if columns is None and (self._is_log or self._has_error or not words.strip()):
            return None
        event = self._event(columns or words)
        self._has_error = event.error is not None
        return event

    def _columns(self, words: str) -> str | None:
        """Return the event on a line without the log prefix, or `None` if the line has none."""
        # Other indented lines continue an error or a message.
        if words[:1].isspace() and _RECOGNISED.match(words):
            words = words.lstrip()
        message = _MESSAGE.match(words)
        if message is None and self._is_log:
            return None
        columns = words[message.end() :] if message else words
        if columns.startswith("[") and columns.endswith("]") and message is None:
            columns = columns[1:-1].strip()
        return columns if _BEGIN.match(columns) else None

    def _event(self, columns: str) -> Event:
        found = _EVENT.fullmatch(columns)
        if found is not None:
            process, word, f, rest = found.groups()
        elif (note := _NOTE.fullmatch(columns)) is not None:
            process, word, rest = note.groups()
            spelling, rest = _first_column(rest)
            f = jepsen.label(self._noted(spelling))
        else:
            raise HistoryError("expected PROCESS :TYPE :OPERATION VALUE in columns")
        make = jepsen.kind(word)
        assert make is not None
        is_annotation = process.startswith(":")
        has_error = make in (Fail, Info)
        value, error = self._value_and_error(
            rest or "nil", has_error=has_error, is_annotation=is_annotation
        )
        if self.is_oldest and has_error and not is_annotation and _is_keyword(value):
            value, error = UNSET, jepsen.error(value)
        return make(
            process=process[1:] if is_annotation else int(process), f=f, value=value, error=error
        )

    def _noted(self, value: str) -> Any:  # noqa: ANN401
        """Parse an annotation's value. It is never checked, so invalid EDN is kept as a string."""
        try:
            return self._value_of(value)
        except HistoryError:
            return value

    def _value_and_error(
        self, rest: str, *, has_error: bool, is_annotation: bool
    ) -> tuple[Any, Any]:
        """Parse the last two columns. The error is free-form, so it need not be valid EDN."""
        value, tab, error = rest.partition("\t")
        self._spelling = value
        if is_annotation:
            return self._noted(value), jepsen.error(error.strip()) or None
        if tab or not has_error:
            return self._value_of(value), jepsen.error(error.strip()) if tab else None
        values = edn.read_all(rest, doubles=True)
        _, first = next(values)
        try:
            return first, next((jepsen.error(value) for _, value in values), None)
        except HistoryError:
            return first, rest


def _first_column(columns: str) -> tuple[str, str]:
    """Split at the first white space outside brackets and strings."""
    depth = 0
    for token in re.finditer(r'"(?:[^"\\]|\\.)*"|[\[({]|[\])}]|\s+', columns):
        depth += (token[0] in "[({") - (token[0] in "])}")
        if token[0].isspace() and (depth == 0 or "\t" in token[0]):
            return columns[: token.start()], columns[token.end() :]
    return columns, ""


def _is_keyword(value: object) -> bool:
    return isinstance(value, str) and value.startswith(":")
