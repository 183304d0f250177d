"""Find the history in a JSON object such as `{"seed": 7, "operations": […]}`, and account for the rest."""

import re
import shlex
from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple

import msgspec

lazy from gong.history.errors import Dropped, HistoryError, NeedsRest
lazy from gong.history.files.lines import without_constants
lazy from gong.history.nesting import DEPTH_MAX, TOO_DEEP, end_of, is_too_deep
lazy from gong.history.schema import fields
lazy from gong.history.schema.fields import Fields
lazy from gong.history.schema.header import VERSION

_SCALAR: Final = re.compile(rb'"(?:[^"\\]++|\\.)*+"|[^\s,"\[\]{}]++', re.DOTALL)
LIST: Final = re.compile(rb"\[\s*+[{\]]")
"""The start of an array of objects, or an empty array."""

NEVER_CLOSED: Final = "the object that begins here is never closed"

_NAME: Final = re.compile(rb'[\s,]*+"((?:[^"\\]++|\\.)*+)"\s*+:\s*+', re.DOTALL)
_EMPTY: Final = re.compile(rb"[\[{]\s*+[\]}]")
_END: Final = re.compile(rb"[\s,]*+}")

_HISTORY_NAMES: Final = frozenset({"history", "events", "operations", "ops"})
"""The names that identify the history if an object has several arrays."""

_SHARED_MIN: Final = 3
"""An object that has this many fields of the first record may be an operation too."""
_LISTED_MAX: Final = 10


class Member(NamedTuple):
    """The place of a member's value in the text."""

    path: tuple[str, ...]
    begin: int
    end: int

    @property
    def name(self) -> str:
        """The path, as `--field` spells it."""
        return ".".join(self.path)


class Wrapper:
    """The first object of a text, which is either a record or holds the arrays of records.

    Its methods raise `HistoryError` without a line.
    """

    def __init__(self, text: bytes, begin: int) -> None:
        self._text = text
        self._members, self.end = self._members_at(begin, ())

    def header(self) -> bytes:
        """Return the scalar members as the header of a history."""
        members = (
            b'"%b":%b,' % (member.name.encode(), self._value(member))
            for member in self._members
            if self._text[member.begin] not in b"[{" and member.name != "history"
        )
        return b'{%b"history":%d}' % (b"".join(members), VERSION)

    def history(self, chosen: str | None, warnings: list[str]) -> list[Member]:
        """Return the arrays that hold the history, which are none if the object is a record.

        `chosen` has the names that the user has given, or is "*".
        """
        if chosen is None and self._is_record():
            return []
        leaves = self._leaves(self._members)
        arrays = [member for member in leaves if LIST.match(self._text, member.begin)]
        if chosen is None:
            arrays = [each for each in arrays if each.path[-1] in _HISTORY_NAMES] or arrays
            arrays = [each for each in arrays if not self._is_empty(each)] or arrays[:1]
        elif chosen != "*":
            arrays = _named(arrays, chosen.split(","))
        unread = list(self._unread(self._members, arrays)) if arrays else []
        if chosen is None and arrays:
            names = self._fields_of_first(arrays[0])
            rivals = [each for each in unread if _has_operation(self._decoded(each), names)]
            if arrays[1:] or rivals:
                can_join = all(LIST.match(self._text, each.begin) for each in rivals)
                raise HistoryError(_several([*arrays, *rivals], can_join=can_join))
        if unread:
            listed = _listed(unread)
            warnings.append(Dropped(f"these members of the outer object were not read: {listed}"))
        return arrays

    def _members_at(self, begin: int, path: tuple[str, ...]) -> tuple[list[Member], int]:
        """Return all members of an object, also those with one name, and where the object ends."""
        if len(path) > DEPTH_MAX:
            raise HistoryError(TOO_DEEP)
        text, at, members = self._text, begin + 1, []
        while (name := _NAME.match(text, at)) is not None:
            scalar = _SCALAR.match(text, name.end())
            if (end := scalar.end() if scalar else end_of(text, name.end())) is None:
                break
            members.append(Member((*path, name[1].decode()), name.end(), end))
            at = end
        if (closing := _END.match(text, at)) is None:
            if end_of(text, begin) is None:
                raise NeedsRest(NEVER_CLOSED)
            raise HistoryError("expected a JSON object")
        return members, closing.end()

    def _leaves(self, members: Sequence[Member]) -> Iterator[Member]:
        for member in members:
            if self._text.startswith(b"{", member.begin):
                yield from self._leaves(self._members_at(member.begin, member.path)[0])
            else:
                yield member

    def _unread(self, members: Sequence[Member], read: Sequence[Member]) -> Iterator[Member]:
        """Yield the arrays and objects that are not empty, and hold nothing that is read."""
        for member in members:
            if member in read or self._text[member.begin] not in b"[{":
                continue
            if any(member.begin < array.begin < member.end for array in read):
                yield from self._unread(self._members_at(member.begin, member.path)[0], read)
            elif not self._is_empty(member):
                yield member

    def _is_record(self) -> bool:
        """Return whether the members are those of an event, a finished operation or a header."""
        members = {member.name: member for member in self._members}
        names = Fields(tuple(members))
        return bool(
            names.first(fields.NAME)
            or names.first(fields.TYPE)
            or (names.first(fields.PROCESS) and _HISTORY_NAMES.isdisjoint(members))
            or ("history" in members and self._value(members["history"]).isdigit())
        )

    def _fields_of_first(self, array: Member) -> set[str]:
        begin = self._text.find(b"{", array.begin, array.end)
        return set() if begin < 0 else {each.name for each in self._members_at(begin, ())[0]}

    def _is_empty(self, member: Member) -> bool:
        return _EMPTY.match(self._text, member.begin) is not None

    def _value(self, member: Member) -> bytes:
        return self._text[member.begin : member.end]

    def _decoded(self, member: Member) -> Any:  # noqa: ANN401 - JSON
        if is_too_deep(text := self._value(member)):
            raise HistoryError(TOO_DEEP)
        try:
            return msgspec.json.decode(without_constants(text))
        except ValueError as why:
            raise HistoryError(f"the member {member.name} is not valid JSON: {why}") from why


def _named(arrays: Sequence[Member], names: Sequence[str]) -> list[Member]:
    """Return the arrays whose paths end with one of the names."""
    found = {name: [a for a in arrays if f".{a.name}".endswith(f".{name}")] for name in names}
    for name, matches in found.items():
        if not matches:
            raise HistoryError(f"the object has no array of objects named {name}")
    return [array for array in arrays if any(array in matches for matches in found.values())]


def _has_operation(value: Any, names: set[str], *, is_element: bool = False) -> bool:  # noqa: ANN401 - JSON
    """Return whether a value has an object that could be an operation, like a record with `names`."""
    if isinstance(value, list):
        return any(_has_operation(item, names, is_element=True) for item in value)
    if not isinstance(value, dict):
        return False
    own = Fields(tuple(value))
    has_subject = own.first((*fields.KEY, *fields.PROCESS, *fields.NAME))
    has_value = own.first((*fields.VALUE, *fields.ANSWER, *fields.ARGUMENT))
    return (
        len(names.intersection(value)) >= _SHARED_MIN
        or bool(is_element and has_subject and has_value)
        or any(_has_operation(member, names) for member in value.values())
    )


def _several(members: Sequence[Member], *, can_join: bool) -> str:
    names = [member.name for member in members]
    every = ",".join(dict.fromkeys(names)) if len(names) <= _LISTED_MAX else "*"
    joining = f"pass --field {shlex.quote(f'records={every}')} to read them all, "
    return (
        f"the object has several members that could hold operations ({_listed(members)}); "
        f"{joining if can_join else ''}pass --field {shlex.quote(f'records={names[0]}')} to read "
        "only that one, or let a --reader call json.load"
    )


def _listed(members: Sequence[Member]) -> str:
    names = [member.name for member in members[:_LISTED_MAX]]
    return ", ".join([*names, "…"] if members[_LISTED_MAX:] else names)
