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

lazy from gong.history.errors import HistoryError
lazy from gong.history.event import KINDS, Event, Invocation, Ok
lazy from gong.history.formats import edn, jepsen
lazy from gong.history.formats.logs import parsed_lines
lazy from gong.history.formats.text import decoded, read_rest
lazy from gong.history.history import History, history_of
lazy from gong.history.schema.header import Records
lazy from gong.history.schema.readings import split

NAME: Final = "jepsen-log"
NO_OPERATIONS: Final = (
    "the log contains no operations; history.edn in the same folder has all of them"
)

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
_BEGIN: Final = re.compile(r"(?::([\w-]+)|(\d+))\s+(?=:)")
"""The beginning of an event. No other Jepsen log message begins like this."""
_EVENT: Final = re.compile(rf"({_TYPES})\s+:([^\s,;]+)(?:\s+(.*))?")
"""The columns after the process."""
_NOTE: Final = re.compile(rf"({_TYPES})\s+([^\s:].*)")
"""Those of a nemesis whose `:f` is not a keyword; composed nemeses write `[:db :kill]`."""
_DIGITS_MAX: Final = 18
_EXPECTED: Final = "expected PROCESS :TYPE :OPERATION VALUE in columns"
_RECOGNISED: Final = re.compile(
    rf"^[ \t]*+(?:INFO\s+jepsen\.util\s+-\s|{_LATER}|{_TODAY}|\[?(?::nemesis|\d+)[ \t]+"
    rf"(?:{_TYPES})"
    r'[ \t]+[:\[("{#])',
    re.MULTILINE,
)

type _Parts = tuple[type[Event], str | None, Any, Any]
"""The class of an event, its operation, its value and its error."""


def recognises(head: str) -> bool:
    """True for text with a line of Jepsen's own logger, or with an event in columns."""
    return _RECOGNISED.search(head) is not None


def read(file: BinaryIO, *, source: str | None = None, keyed: bool | None = None) -> History:
    """Read and pair a whole file; `keyed` as in `gong.history.schema.readings.split`."""
    text = decoded(read_rest(file, source), source)
    warnings: list[str] = []
    lines = _Lines(text)
    events = lines.events(source, warnings)
    history = history_of(
        jepsen.with_written_values(jepsen.without_remarks([*events], warnings), warnings),
        source=source, format=NAME, warnings=warnings, ranked_by_time=False, has_times=False,
    )  # fmt: skip
    if not history.operations:
        warnings.append(NO_OPERATIONS)
    if lines.has_floats:
        history = jepsen.noting_twin_numbers(history)
    return split(history, keyed) if lines.is_oldest else split(history, keyed, jepsen.as_in_knossos)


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
        self._spellings: dict[str, int] = {}
        """The text of each value that is checked, with the first line that has it."""
        self._line = 0
        self._has_error = False
        """Whether the latest event has an error, which may continue on the next lines."""
        # The lines of a register's history repeat, apart from their prefixes and processes.
        self._value_of = cache(partial(edn.read_one, doubles=True))
        self._parts_of = cache(self._parts)

    @property
    def has_floats(self) -> bool:
        """Whether a value so far may contain a float."""
        return re.search(r"\d[.eEM]", " ".join(self._spellings)) is not None

    def events(self, source: str | None, warnings: list[str]) -> Iterator[tuple[int, Event]]:
        """Yield each event with its line."""
        yield from parsed_lines(self._text, self._event_in, source, warnings)
        edn.reject_look_alikes(self._spellings, source)

    def _event_in(self, words: str) -> Event | None:
        self._line += 1
        columns = self._columns(words.rstrip())
        if (begin := _BEGIN.match(columns)) is None:
            if self._is_log or self._has_error or not words.strip():
                return None
            raise HistoryError(_EXPECTED)
        name, number = begin.groups()
        if number and len(number) > _DIGITS_MAX:
            raise HistoryError(_EXPECTED)
        make, f, value, error = self._parts_of(columns[begin.end() :], name)
        self._has_error = error is not None
        return make(process=name or int(number), f=f, value=value, error=error)

    def _columns(self, words: str) -> str:
        """Return a line without its log prefix. In a log, a line without one has no event."""
        # Other indented lines continue an error or a message.
        if words[:1].isspace() and _RECOGNISED.match(words):
            words = words.lstrip()
        if self._is_log:
            message = _MESSAGE.match(words)
            return words[message.end() :] if message else ""
        return words[1:-1].strip() if words.startswith("[") and words.endswith("]") else words

    def _parts(self, columns: str, name: str | None) -> _Parts:
        """Parse the columns after the process. Only that of an annotation has a `name`."""
        if found := _EVENT.fullmatch(columns):
            word, f, rest = found.groups()
        elif name and (note := _NOTE.fullmatch(columns)):
            word, rest = note.groups()
            spelling, rest = _first_column(rest)
            f = jepsen.label(self._noted(spelling))
        else:
            raise HistoryError(_EXPECTED)
        make = KINDS[word[1:]]
        spelling, tab, after = (rest or "nil").partition("\t")
        error = jepsen.error(after.strip()) if tab else None
        if name:
            return make, f, self._noted(spelling), error or None
        if make in (Invocation, Ok):
            value = self._value_of(spelling)
            self._spellings.setdefault(spelling, self._line)
            return make, f, value, error
        is_one_value = tab or spelling in self._spellings  # most repeat that of their invocation
        value, error = (
            (self._value_of(spelling), error) if is_one_value else _value_and_error(spelling)
        )
        if self.is_oldest and _is_keyword(value):
            return make, f, UNSET, jepsen.error(value)
        return make, f, value, error

    def _noted(self, value: str) -> Any:  # noqa: ANN401
        """Parse an annotation's value. It is never checked, so invalid EDN is kept as a string."""
        try:
            return self._value_of(value)
        except HistoryError:
            return value


def _value_and_error(columns: str) -> tuple[Any, Any]:
    """Parse two columns that no tab separates. The error is free-form, so it need not be valid EDN."""
    values = edn.read_all(columns, doubles=True)
    _, first = next(values)
    try:
        return first, next((jepsen.error(value) for _, value in values), None)
    except HistoryError:
        return first, columns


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
