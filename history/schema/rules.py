"""The syntax of `--field [OPERATION.]NAME=PATH[:WORD=MEANING,…]`, and the value that it selects."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Final, Self

import msgspec
from msgspec import UNSET

from gong.history.schema import fields
lazy from gong.history.errors import HistoryError
lazy from gong.history.event import Value
lazy from gong.history.schema.fields import Record

RECORDS: Final = "records"
"""The NAME whose PATH names the array that holds the history."""
SKIP: Final = "skip"
"""The MEANING with which a record is left out."""
DECODE: Final = "json"
"""The MEANING with which a string stands for the JSON in it, as "7" does for 7."""

ALIASES: Final[dict[str, Collection[str]]] = {
    "process": fields.PROCESS,
    "f": fields.NAME,
    "key": fields.KEY,
    "value": (*fields.VALUE, *fields.ARGUMENT),
    "output": fields.ANSWER,
    "outcome": fields.STATUS,
    "error": fields.ERROR,
    "type": ("type",),
    "time": fields.TIME | fields.CALL | fields.RETURN,
    "call": fields.CALL,
    "return": fields.RETURN,
    "duration": fields.RETURN,
    **{name: (name,) for name in (*fields.OURS, "final")},
}
"""Each part of a record, with the fields that a rule for it replaces."""
TIMES: Final = ("time", "call", "return", "duration")
WORDS: Final = ("f", "type", "outcome")
"""The parts whose values are words."""

_MEANINGS: Final = {
    "outcome": ("ok", "fail", "info", SKIP),
    "type": ("invoke", "return", "ok", "fail", "info", SKIP),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Rule:
    """One `--field`."""

    operation: str
    """The only operation to which it applies, in lower case, or ""."""
    name: str
    """The part, with the unit if it has one, as in `call_ms`."""
    items: Sequence[Sequence[str]]
    """The alternative paths of each item. Several items make a list, and none removes the part."""
    words: dict[str, Value]

    @classmethod
    def parse(cls, target: str, text: str) -> Self:
        """Read the two sides of the first `=`. Raises HistoryError."""
        operation, _, name = target.rpartition(".")
        part, _, unit = name.partition("_")
        if name not in ALIASES and not (part in TIMES and unit in fields.UNITS):
            raise HistoryError(
                f"--field {target}: expected one of {', '.join(ALIASES)} or {RECORDS} before the "
                "=; a time may have a unit, as in call_ms"
            )
        paths, _, translations = text.partition(":")
        words = {}
        for translation in filter(None, translations.split(",")):
            word, is_pair, meaning = translation.rpartition("=")
            if not is_pair:
                raise HistoryError(f"--field {target}: expected WORD=MEANING, not {translation!r}")
            if part in _MEANINGS and meaning not in _MEANINGS[part]:
                known = ", ".join(_MEANINGS[part])
                raise HistoryError(f"--field {target}: {word!r} must mean one of {known}")
            words[word] = meaning if part in WORDS else _decoded(meaning)
        items = [item.split("|") for item in paths.split(",") if item]
        return cls(operation=operation.lower(), name=name, items=items, words=words)

    @property
    def part(self) -> str:
        """A key of `ALIASES`."""
        return self.name.partition("_")[0]

    @property
    def paths(self) -> list[str]:
        """All paths that it reads."""
        return [path for item in self.items for path in item]

    def recorded(self, record: Record) -> list[Value]:
        """Return the items as the record has them. A missing one is None."""
        found = []
        for item in self.items:
            values = (value_at(record, path) for path in item)
            value = next((each for each in values if each is not UNSET and each is not None), None)
            if self.part in WORDS and isinstance(value, dict) and len(value) == 1:
                (value,) = value  # Rust writes a variant of an enum as {"Put": …}
            found.append(value)
        return found

    def translated(self, value: Value) -> Value:
        """Return the meaning of a value, which is the value itself unless a word matches."""
        if not self.words:
            return value
        word = word_of(value)
        if word in self.words:
            return self.words[word]
        for pattern, meaning in self.words.items():
            if "*" in pattern and fnmatchcase(word, pattern):
                return _decoded(value) if meaning == DECODE else meaning
        return value


def word_of(value: Value) -> str:
    """Spell a value as a rule does. Null is the empty word."""
    if value is None:
        return ""
    return value if isinstance(value, str) else msgspec.json.encode(value).decode()


def value_at(value: Value, path: str) -> Value:
    """Follow a path such as `input.args.0` or `op.*.key`. Return UNSET if it leads nowhere."""
    value = _decoded(value)
    if isinstance(value, list):
        value = {str(index): item for index, item in enumerate(value)}
    if not isinstance(value, dict):
        return UNSET
    if path in value:  # also a name that has a dot
        return value[path]
    step, _, rest = path.partition(".")
    for name, member in value.items():
        if step in (name, "*"):
            found = value_at(member, rest) if rest else member
            if found is not UNSET:
                return found
    return UNSET


def getter(path: str) -> Callable[[Record], Value]:
    """Compile a path to a function that does what `value_at` does, but faster for plain names."""
    if "*" in path:
        return lambda record: value_at(record, path)
    outer, dot, inner = path.partition(".")
    if not dot:
        return lambda record: record.get(path, UNSET)

    def nested(record: Record) -> Value:
        members = record.get(outer)
        if type(members) is dict and inner in members and path not in record:
            return members[inner]
        return value_at(record, path)

    return nested


def _decoded(text: Value) -> Value:
    """Return the JSON in a string. Any other value stays as it is."""
    if not isinstance(text, str):
        return text
    try:
        return msgspec.json.decode(text)
    except msgspec.DecodeError, RecursionError:
        return text
