"""Map the field names of other recorders to the parts of an operation.

gong's own names are taken as they are. Other unambiguous names (`timestamp`, `client_id`, `result`)
are understood in any spelling (`clientId`, `TYPE`). All remaining fields are ignored, and
`unknown_fields` checks whether that may matter.
"""

from collections.abc import Iterable
from functools import lru_cache
from itertools import product
from typing import Any, Final, NamedTuple

from msgspec import UNSET

lazy from gong.history.errors import HistoryError

Record = dict[str, Any]


def _words(text: str) -> tuple[str, ...]:
    return tuple(text.split())


UNITS: Final = {
    **dict.fromkeys(_words("ns nsec nanos nanoseconds"), 1),
    **dict.fromkeys(_words("us usec micros microseconds"), 10**3),
    **dict.fromkeys(_words("ms msec millis milliseconds"), 10**6),
    **dict.fromkeys(_words("s sec secs seconds"), 10**9),
}
"""Name suffixes that give a time unit, with the unit's length in nanoseconds."""


def _timed(bases: str, endings: str = "") -> dict[str, int | None]:
    """Combine each base with each ending and unit. Map each name to its unit, or to `None`."""
    names = ["".join(pair) for pair in product(_words(bases), ("", *_words(endings)))]
    units = {name + unit: scale for name, (unit, scale) in product(names, UNITS.items())}
    return {**units, **dict.fromkeys(names)}


# If a record has several of these names, earlier ones take precedence.
PROCESS: Final = _words(
    "process client clientid clientname processid proc worker workerid actor thread threadid "
    "threadname goroutine goroutineid tid pid"
)
NAME: Final = _words(
    "f op operation opname operationname optype operationtype method function func fn action "
    "command cmd verb"
)
KEY: Final = _words(
    "key k keyname object objectid objectname obj register variable var lock lockid lockname mutex"
)
VALUE: Final = _words("value val")
ARGUMENT: Final = _words(
    "argument arg args arguments input inputs param params parameter parameters operand operands"
)
ANSWER: Final = _words(
    "output answer result response reply returnvalue returnedvalue retval ret outputs out"
)
TYPE: Final = _words("type event eventtype kind phase stage")
ERROR: Final = _words("error err errormessage errmsg exception")
STATUS: Final = _words("outcome status ok success succeeded failed timeout timedout")
OURS: Final = _words("index session seq node stamp")
"""Fields that are recognised only under gong's own names."""

TIME: Final = _timed("time timestamp ts") | _timed("datetime instant now at unix", "time")
CALL: Final = _timed(
    "call called start started begin began invoke invoked invocation", "time timestamp ts at"
)
RETURN: Final = _timed(
    "return end ended finish finished complete completed completion stop stopped",
    "time timestamp ts at",
)

AROUND_KEYS: Final = frozenset(
    _words(
        "bucket collection database db keyspace namespace partition queue schema table tenant topic"
    )
)
"""Fields that may be part of the key: two tables may each have a row 1."""

IGNORED: Final = frozenset(
    (
        *_timed("latency duration elapsed took rtt", "time"),
        *_words(
            "comment comments note notes remark host hostname ip addr address port endpoint "
            "region zone rack datacenter server serverid replica replicaid nodeid level loglevel "
            "severity logger traceid spanid requestid reqid attempt attempts retry retries seed "
            "runid testname line lineno tags"
        ),
    )
)
"""Fields that often accompany an operation and are safe to ignore."""

ARGUMENT_LISTS: Final = frozenset(_words("args arguments inputs params parameters operands"))
"""Names for a list of arguments. A list with one item stands for that argument."""


@lru_cache(maxsize=1024)  # each record has the same few names
def plain(name: str) -> str:
    """Normalise a name by converting it to lower case and removing separators."""
    return "".join(filter(str.isalnum, name)).lower()


def unitless_time(record: Record) -> str:
    """Return a field of the record that holds a time in an unknown unit, or "".

    gong's formats define `time`, `call` and `return` as nanoseconds.
    """
    scales = TIME | CALL | RETURN
    for name, value in record.items():
        is_time = plain(name) in scales and plain(name) not in ("time", "call", "return")
        is_number = isinstance(value, int | float) or str(value).replace(".", "").isdecimal()
        if is_time and scales[plain(name)] is None and is_number:
            return name
    return ""


def describe_fields(names: Iterable[str]) -> str:
    """Format names as `the field a` or `the fields a and b`."""
    *others, last = names
    return f"the fields {', '.join(others)} and {last}" if others else f"the field {last}"


class Clock(NamedTuple):
    """A field that holds a time."""

    name: str
    scale: int | None
    """The length of its unit in nanoseconds, or `None` if the name gives no unit."""


class Fields:
    """Looks up which of a record's field names play which role."""

    def __init__(self, names: tuple[str, ...]) -> None:
        self.names = names
        self._plain = {name: plain(name) for name in names}

    def all(self, words: tuple[str, ...]) -> list[str]:
        """Return the fields whose normalised names are in `words`, in the order of `words`."""
        known = [(words.index(word), name) for name, word in self._plain.items() if word in words]
        return [name for _, name in sorted(known)]

    def first(self, words: tuple[str, ...]) -> str | None:
        """Return the first field that `all` would return, or `None`."""
        return next(iter(self.all(words)), None)

    def clock(self, words: dict[str, int | None], ours: str) -> Clock | None:
        """Find the time field: the one named `ours`, or else the only one that is in `words`.

        Raises:
            HistoryError: there are several candidates, and none is named `ours`.
        """
        if ours in self._plain:
            return Clock(ours, None)
        found = [Clock(name, words[word]) for name, word in self._plain.items() if word in words]
        if len(found) > 1:
            names = describe_fields(clock.name for clock in found)
            raise HistoryError(f"{names} could each be the {ours}; rename the right one to {ours}")
        return found[0] if found else None

    def unread(self, read: Iterable[str]) -> list[str]:
        """Return the fields that are not in `read` and are not known to be safe to ignore."""
        seen = set(read)
        return [
            name for name, word in self._plain.items() if name not in seen and word not in IGNORED
        ]


def agreed_value(record: Record, names: Iterable[str], part: str) -> Any:  # noqa: ANN401 - any JSON value
    """Return the value that the fields `names` agree on, disregarding nulls.

    The result is UNSET if `names` is empty, and `None` if all of the fields are null.

    Raises:
        HistoryError: the fields contradict each other.
    """
    found: Any = UNSET
    holder = ""
    for name in names:
        value = record[name]
        if isinstance(value, list) and len(value) < 2 and plain(name) in ARGUMENT_LISTS:
            value = value[0] if value else None
        if value is None:
            found = None if found is UNSET else found
        elif not holder:
            found, holder = value, name
        elif value != found:
            raise HistoryError(
                f"{describe_fields((holder, name))} could each be the {part}; keep only one of "
                f"them, named {part}"
            )
    return found
