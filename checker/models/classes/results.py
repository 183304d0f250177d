"""Give the result of a method the form in which a history stores it.

That form depends on the recorder and the file: JSON has no tuples, sets or integer keys, but a CBOR file
and a recording in memory keep some of them. The recorded result shows which form was used.
"""

import dataclasses
import marshal
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence, Set as AbstractSet
from contextlib import suppress
from datetime import date
from decimal import Decimal
from enum import Enum
from functools import cached_property, lru_cache
from itertools import chain, islice, repeat
from numbers import Number
from typing import Final
from uuid import UUID

from msgspec import Struct

from gong.checker.values import Value, Wrapped, show, token
from gong.history.schema.fields import plain
lazy from gong.checker.models.classes.locks import LOCKS
lazy from gong.history.formats.structs import is_zero
lazy from gong.history.recording.identities import has_identity, is_handle
lazy from gong.history.rich_values import (
    Instance,
    canonical_text,
    fields_in,
    is_value_object,
)

_PLAIN: Final = frozenset({type(None), bool, int, float, str, bytes})

_EXACT: Final = frozenset({type(None), bool, int, str})
"""Two values of these types match if their types and their values are equal."""

_OWN_TOKENS: Final = _EXACT - {bool}
"""Among these, `==` suffices. It does not tell true from 1."""

_SHORT: Final = 8
"""Up to this length, a loop compares two lists faster."""

_COLLECTIONS: Final = (list, tuple, set, frozenset)

_SHOWN_DEPTH_MAX: Final = 4
"""Deeper parts of a state are not shown. That also ends a cycle of references."""

_plain: Final = lru_cache(maxsize=1024)(plain)


class Raised(Struct, frozen=True):
    """The result of a method that has refused a call with an exception."""

    name: str
    """The name of the exception's class."""

    def __repr__(self) -> str:
        return f"the exception {self.name}"


class Response(dict[str, Value]):
    """The whole response of a Go or Rust test. A method need not return the fields that are unset."""

    @cached_property
    def set_fields(self) -> dict[str, Value] | None:
        """The fields that are set, by their `plain` names, or None if two fields have the same one."""
        if len(names := [*map(_plain, self)]) > len(set(names)):
            return None
        return {n: item for n, item in zip(names, self.values(), strict=True) if not is_zero(item)}


class Acknowledgement(Wrapped):
    """None or the arguments, as the result of a `cas`. A method may return the same, or True."""

    def __eq__(self, other: object) -> bool:
        return type(other) is Acknowledgement and token(self.data) == token(other.data)

    def __hash__(self) -> int:
        return hash(token(self.data))

    def __repr__(self) -> str:
        return show(self.data)


class Elements(list[Value]):
    """The elements of a view such as `keys()`, which match in any order as those of a set do."""


class Entered(Struct, frozen=True):
    """The result of an `__enter__` that returns its object. It matches null, and the true of a lock."""


def block_result(f: str, result: Value, owner: object) -> Value:
    """Return what the result of `__enter__` or `__exit__` means to a `with` statement."""
    if f == "__exit__":
        return True if result else None
    return Entered() if result is owner else result


class UnrecordableError(Exception):
    """No history can hold this result. The message is the name of its type."""


def as_recorded(result: Value, like: Value) -> Value:
    """Return a copy of the result, whose token equals that of `like` if `like` is a record of it.

    Raises:
        UnrecordableError: the result is or contains an object without public data.
    """
    if type(result) is Entered:
        return True if like is True else None
    if type(like) is Acknowledgement:
        found = as_recorded(result, like.data)
        return like if found is True or token(found) == token(like.data) else found
    if type(like) is Response:
        return _response(result, dict(like))
    if type(result) in (list, tuple):
        return _list(list(result), like)
    return result if type(result) in _PLAIN else _converted(result, like)


def plain_match(result: Value, like: Value) -> bool | None:
    """Return whether `like` is a record of a result that is plain data, or None to leave that to `as_recorded`."""
    kind, recorded = type(result), type(like)
    if kind in _EXACT:
        if recorded in _EXACT:
            return kind is recorded and result == like
        return False if recorded in (list, dict) else None
    if kind is dict and recorded is Response:
        return _fields_match(result, like.set_fields)
    if kind is dict and recorded is dict:
        keys = set(map(type, result))
        if keys == {int}:
            result = {str(name): item for name, item in result.items()}
        if keys not in ({int}, {str}) or result.keys() != like.keys():
            return None
        return _items_match(list(result.values()), [like[name] for name in result])
    return _items_match(result, like) if kind in (list, tuple) and recorded is list else None


def _fields_match(result: dict[Value, Value], expected: dict[str, Value] | None) -> bool | None:
    if expected is None or not all(type(name) is str for name in result):
        return None
    fields = dict(zip(map(_plain, result), result.values(), strict=True))
    if len(fields) < len(result):
        return None
    for name, item in fields.items():
        if name in expected:
            if not (found := plain_match(item, expected[name])):
                return found
        elif type(item) not in (*_EXACT, list):
            return None
        elif item:
            return False
    return expected.keys() <= fields.keys()


def _items_match(result: Sequence[Value], like: list[Value]) -> bool | None:
    if len(result) != len(like):
        return False
    if len(like) > _SHORT and _OWN_TOKENS.issuperset(map(type, chain(result, like))):
        return list(result) == like
    if len(like) > _SHORT and _are_identical(result, like):
        return True
    for item, other in zip(result, like):  # noqa: B905 - for speed
        if type(item) is type(other) and type(item) in _EXACT:
            if item != other:
                return False
        elif not (found := plain_match(item, other)):
            return found
    return True


def _are_identical(result: Value, like: Value) -> bool:
    """Whether nested built-in values have the same types and contents, which `marshal` finds without a loop in Python."""
    try:
        return marshal.dumps(result, 2) == marshal.dumps(like, 2)
    except ValueError:  # another class, or a cycle
        return False


def _converted(result: Value, like: Value) -> Value:
    if isinstance(result, Enum):
        return _member(result, like)
    if isinstance(result, str | bytes | bytearray | Number | date | UUID):
        return _scalar(result, like)
    if type(like) is type(result) and _is_same_object(result, like):
        return like
    if isinstance(result, Mapping):
        return _mapping(result, like)
    if isinstance(result, AbstractSet | Elements):
        return _set(result, like)
    if (
        isinstance(result, tuple)
        and isinstance(like, (dict, frozendict))
        and hasattr(result, "_asdict")
    ):
        return _mapping(result._asdict(), like)
    if isinstance(result, Iterator):  # a second comparison would find it empty
        raise UnrecordableError(type(result).__name__)
    is_record = isinstance(like, Instance) and not isinstance(result, Collection)
    if isinstance(result, Iterable) and not (is_record or dataclasses.is_dataclass(result)):
        return _list(list(result), like)
    return _record(result, like)


def _is_same_object(result: Value, like: Value) -> bool:
    """Containers are compared by their parts, because `==` does not tell 1 from true."""
    return (
        not isinstance(result, (*_COLLECTIONS, frozendict))
        and is_value_object(result)
        and result == like
    )


def _response(result: Value, like: dict[str, Value]) -> Value:
    found = as_recorded(result, like)
    if not isinstance(found, dict):
        return found
    names = {plain(name): name for name in like}
    fields = {names.get(plain(str(name)), str(name)): item for name, item in found.items()}
    unset = {name: item for name, item in like.items() if is_zero(item)}
    # Go writes an empty slice as null, and can omit a field that is unset.
    kept = {n: item for n, item in fields.items() if not is_zero(item) or n in like.keys() - unset}
    return unset | {name: as_recorded(item, like.get(name)) for name, item in kept.items()}


def _list(items: list[Value], like: Value) -> list[Value]:
    if _PLAIN.issuperset(map(type, items)):
        return items
    likes = list(like) if isinstance(like, _COLLECTIONS) else []
    return list(map(as_recorded, items, chain(likes, repeat(likes[-1] if likes else None))))


def _member(result: Enum, like: Value) -> Value:
    if isinstance(like, Enum):
        return result
    if isinstance(like, Instance):
        return Instance(f"{type(result).__name__}.{result.name}", {})
    is_name = isinstance(like, str) and like in type(result).__members__
    is_value = any(one.value == like for one in type(result))
    return result.name if is_name and not is_value else as_recorded(result.value, like)


def _scalar(result: Value, like: Value) -> Value:
    if isinstance(result, bytearray):
        return bytes(result)
    if isinstance(result, Decimal) and isinstance(like, str | float):
        with suppress(ArithmeticError):  # the string is not a number
            return like if Decimal(str(like)) == result else result
    if isinstance(like, str) and not isinstance(result, str | bytes | int | float):
        return result.isoformat() if isinstance(result, date) else str(result)
    return result


def _mapping(result: Mapping[Value, Value], like: Value) -> dict[Value, Value]:
    likes = like if isinstance(like, (dict, frozendict)) else {}
    has_strings = bool(likes) and all(isinstance(name, str) for name in likes)
    other = next(iter(likes.values()), None)
    names = [json_key(name) for name in result] if has_strings else list(result)
    if len(set(names)) < len(names):  # such as 1 and "1"
        names = list(result)
    return {
        name: as_recorded(item, likes.get(name, other))
        for name, item in zip(names, result.values(), strict=True)
    }


def json_key(name: Value) -> Value:
    """Return the string that JSON has for this key of an object, or the key itself if there is none."""
    if isinstance(name, Enum):
        return json_key(name.value)
    return canonical_text(name) if isinstance(name, int | float | None) else name


def _set(result: Iterable[Value], like: Value) -> Value:
    """A set matches its elements in any order."""
    likes = list(like) if isinstance(like, _COLLECTIONS) else []
    items = [as_recorded(item, likes[0] if likes else None) for item in result]
    if isinstance(like, _COLLECTIONS) and len(items) == len(likes):
        is_same = Counter(map(token, items)) == Counter(map(token, likes))
        if is_same or _match_one_by_one(result, likes):
            return like
    return sorted(items) if {*map(type, items)} in ({int}, {str}) else sorted(items, key=repr)


def _match_one_by_one(items: Iterable[Value], likes: list[Value]) -> bool:
    """The elements of a set may have different forms, so each needs its own record as an example."""
    left = Counter(map(token, likes))
    others = []
    for item in items:
        if left[name := token(as_recorded(item, None))]:
            left[name] -= 1
        else:
            others.append(item)
    for item in others:
        records = (like for like in likes if left[token(like)])
        names = (token(like) for like in records if token(as_recorded(item, like)) == token(like))
        if not (found := list(islice(names, 1))):
            return False
        left[found[0]] -= 1
    return True


def _record(result: Value, like: Value) -> Value:
    if type(like) is type(result) and result == like:
        return like
    if isinstance(like, Instance) and not like.parts_ and _is_handle_like(result, like):
        return like
    name, fields = type(result).__name__, fields_in(result)
    if type(result) in LOCKS or (fields is None and has_identity(result) and is_handle(result)):
        # It differs from another object, and from what stands for none. Other records are a mistake.
        is_bare = type(like) is Instance and not like.parts_
        is_named = type(result) is not object and type(result) not in LOCKS
        is_other = type(like) in (object, bool, type(None)) or (is_named and type(like) is Instance)
        fields = {} if is_bare or is_other else None
    if fields is None:
        raise UnrecordableError(name)
    if isinstance(result, Instance):
        name = result.class_name_
    if isinstance(like, list | tuple):
        return as_recorded(list(fields.values()), like)
    if isinstance(like, (dict, frozendict)):
        return _mapping(fields, like)
    found = Instance(name, _mapping(fields, likes := fields_in(like)))
    is_same = type(like) is type(result) and token(found.parts_) == token(likes)
    return like if is_same else found


def _is_handle_like(result: Value, like: Instance) -> bool:
    """A model cannot hold every kind of lock, so one of `threading` or a plain `object` stands for any.

    `gong.checker.input.identities` compares their identities. A name with a dot is that of an enumeration's member.
    """
    if type(result) is object or type(result) in LOCKS:
        return "." not in like.class_name_
    is_same_class = type(result).__name__ == like.class_name_
    return is_same_class and has_identity(result) and is_handle(result)


def readable(value: Value, depth: int = 0) -> Value:
    """Return an object's data as lists, dictionaries and scalars, for a message."""
    if type(value) in _PLAIN:
        return value
    try:
        return _readable(value, depth)
    except (
        LookupError,
        TypeError,
        ValueError,
    ):  # a user's container need not be valid in each state
        return f"<{type(value).__name__}>"


def _readable(value: Value, depth: int) -> Value:
    if isinstance(value, Enum):
        return value.name
    if depth > _SHOWN_DEPTH_MAX:
        return "…"
    if isinstance(value, Mapping):
        return {_name(name): readable(item, depth + 1) for name, item in value.items()}
    if isinstance(value, AbstractSet):
        return sorted((readable(item, depth + 1) for item in value), key=repr)
    if isinstance(value, Sequence) and not isinstance(value, str | bytes):
        return [readable(item, depth + 1) for item in value]
    if isinstance(value, str | bytes | Number | date | UUID):
        return value
    fields = None if type(value) in LOCKS else fields_in(value)
    return f"<{type(value).__name__}>" if fields is None else readable(fields, depth)


def _name(name: Value) -> Value:
    return name if type(name) in _PLAIN else canonical_text(readable(name))
