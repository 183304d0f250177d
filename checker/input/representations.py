"""Convert values between the representations in which a model and a history may hold the same data."""

from collections import Counter
from collections.abc import Callable, Hashable, Iterator
from contextlib import suppress
from decimal import Decimal
from typing import Final

lazy from gong.checker.errors import CheckerError
lazy from gong.checker.values import Value, token

HABIT_MIN: Final = 3
"""A wrong result may be 0 in place of null by chance. From this many, it is how the history is recorded."""

_DIGITS_MAX: Final = 20

_COLLECTIONS: Final = (list, tuple, set, frozenset)


def number(value: Value) -> Value:
    """Return the integer that a string spells, or else the value itself."""
    is_number = type(value) is str and value.isascii() and value.removeprefix("-").isdigit()
    return int(value) if is_number and len(value) < _DIGITS_MAX else value


def _text(value: Value) -> Value:
    return value.decode(errors="replace") if type(value) is bytes else value


def _bytes(value: Value) -> Value:
    return value.encode(errors="replace") if type(value) is str else value


def _float(value: Value) -> Value:
    with suppress(ValueError):
        return float(value) if type(value) in (bytes, str, Decimal) else value
    return value


def changed(value: Value) -> Value:
    """Return another scalar of the same type."""
    if type(value) is bool:
        return not value
    if type(value) in (int, float):
        return value + 1_000_003
    return f"{value}9" if type(value) is str else value + b"9" if type(value) is bytes else value


SCALAR_FORMS: Final[tuple[tuple[type, Callable[[Value], Value], int], ...]] = (
    (int, number, 1),
    (str, lambda value: str(value) if type(value) is int else value, 1),
    (bool, lambda value: bool(value) if value in (0, 1) else value, HABIT_MIN),
    (int, lambda value: int(value) if type(value) is bool else value, HABIT_MIN),
    (str, _text, 1),
    (bytes, _bytes, 1),
    (int, lambda value: number(_text(value)) if type(value) is bytes else value, 1),
    (float, _float, 1),
)
"""A type, the conversion to it, and the number of results that must need that conversion."""


def converted(value: Value, convert: Callable[[Value], Value]) -> Value:
    """Convert each scalar in a value. Of the keys, only bytes change, because JSON has no other choice."""
    if isinstance(value, dict | frozendict):
        return {
            convert(name) if type(name) is bytes else name: converted(item, convert)
            for name, item in value.items()
        }
    if isinstance(value, set | frozenset):
        return frozenset(map(convert, value))
    return [converted(one, convert) for one in value] if type(value) is list else convert(value)


def _parts(value: Value) -> Iterator[Value]:
    yield value
    if isinstance(value, (dict, frozendict, *_COLLECTIONS)):
        for item in value.values() if isinstance(value, dict | frozendict) else value:
            yield from _parts(item)


def has_type(value: Value, kind: type) -> bool:
    """Whether the value or one of its parts has exactly this type."""
    return any(type(one) is kind for one in _parts(value))


def has_set(value: Value) -> bool:
    """Whether the value is or contains a set."""
    return has_type(value, set) or has_type(value, frozenset)


def is_sorted(value: Value) -> bool:
    """Whether the value is a list in ascending order."""
    with suppress(TypeError):  # its elements have no order
        return type(value) is list and value == sorted(value)
    return False


def differs_only_in_order(one: Value, other: Value) -> bool:
    """Whether two values differ, but would be equal if their collections had no order."""
    with suppress(CheckerError):  # a `step` may compare a result with anything
        return token(one) != token(other) and _without_order(one) == _without_order(other)
    return False


def _without_order(value: Value) -> Hashable:
    if isinstance(value, dict | frozendict):
        return frozenset((token(name), _without_order(item)) for name, item in value.items())
    if isinstance(value, _COLLECTIONS):
        return "collection", frozenset(Counter(map(_without_order, value)).items())
    return token(value)
