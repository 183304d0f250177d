"""Convert the values of a history to dictionary keys, and format them for messages.

Values are JSON. Lists and objects are not hashable, and `True == 1` in Python but not in JSON.
`token` maps every value to a hashable stand-in such that tokens are equal exactly if the JSON
values are (`1` equals `1.0`, and `0` equals `-0.0`). Numbers, strings and null are their own
tokens, which is both fast and readable.

A history that was recorded in Python or read from EDN may contain other values. NaN equals itself
here, because reading NaN after writing it is correct. Tuples count as lists, a frozendict counts as
an object, and sets equal only sets. Other values use Python's equality, and are rejected if they are
not hashable.
"""

import math
import reprlib
from collections.abc import Hashable, Iterable
from typing import Any, Final
lazy import json

from msgspec import Struct

from gong.checker.errors import OperationError
lazy from gong.history.rich_values import Instance, canonical_text

Value = Any
"""Any JSON value, as `history` holds it."""

_PLAIN: Final = frozenset({str, int, type(None)})

_SCALARS: Final = frozenset({str, int, float})

_SEQUENCES: Final = (list, tuple)

ELLIPSIS: Final = "…"
"""What `show` writes in place of the middle of a long value."""

_SHOWN_CHARACTERS_MAX: Final = 60
"""Longer values are shortened in the middle in messages, which leaves room for the sentence."""


class Token(Struct, frozen=True):
    """The hashable stand-in for a boolean, list, object, set, instance or NaN."""

    kind: str
    content: Hashable


class Wrapped:
    """A value with an equality of its own. Hints and explanations look at the plain `data` in it."""

    def __init__(self, data: Value) -> None:
        self.data: Final = data


NOT_A_NUMBER: Final = Token("number", "NaN")

_BOOLEANS: Final = Token("boolean", False), Token("boolean", True)


class IncomparableError(OperationError):
    """A value in an operation is not hashable, so it cannot be compared with other values."""

    def __init__(self, value: Value) -> None:
        kind = type(value).__name__
        super().__init__(
            f"{reprlib.repr(value)} cannot be compared with other values: give {kind} a __hash__ "
            "and an __eq__, or record its contents instead"
        )


def token(value: Value) -> Hashable:
    """A hashable that is equal to another token exactly when the values are equal as JSON."""
    if type(value) in _PLAIN:
        return value  # type: ignore[no-any-return]  # all of these are hashable
    if isinstance(value, float):
        return value if value == value else NOT_A_NUMBER  # noqa: PLR0124  # a test for NaN
    if isinstance(value, bool):
        return _BOOLEANS[value]
    if isinstance(value, _SEQUENCES):
        is_plain = _PLAIN.issuperset(map(type, value))
        return Token("list", tuple(value if is_plain else map(token, value)))
    if isinstance(value, (dict, frozendict)):
        pairs = zip(map(token, value), map(token, value.values()), strict=True)
        return Token("object", frozenset(pairs))
    if isinstance(value, set | frozenset):
        return Token("set", frozenset(token(item) for item in value))
    if isinstance(value, Instance):
        parts = frozenset((name, token(part)) for name, part in value.parts_.items())
        return Token("instance", (value.class_name_, parts))
    try:
        hash(value)
    except TypeError as why:
        raise IncomparableError(value) from why
    return value  # type: ignore[no-any-return]  # it is hashable


def are_tokens(values: Iterable[Value]) -> bool:
    """Whether each value is a string, an integer or null, and so is its own token."""
    return _PLAIN.issuperset(map(type, values))


def value_of(stand_in: Hashable) -> Value:
    """Convert a token back to its value."""
    if not isinstance(stand_in, Token):
        return stand_in
    match stand_in.kind:
        case "list":
            assert isinstance(stand_in.content, tuple)
            return [value_of(item) for item in stand_in.content]
        case "object":
            assert isinstance(stand_in.content, frozenset)
            pairs = sorted(stand_in.content, key=repr)
            return {_name_of(name): value_of(item) for name, item in pairs}
        case "set":
            assert isinstance(stand_in.content, frozenset)
            return [value_of(item) for item in sorted(stand_in.content, key=repr)]
        case "instance":
            assert isinstance(stand_in.content, tuple)
            name, parts = stand_in.content
            return Instance(name, {part: value_of(item) for part, item in sorted(parts, key=repr)})
        case "number":
            return math.nan
        case _:
            return stand_in.content


def _name_of(name: Hashable) -> Hashable:
    """Convert the token of a field name back: usually to a string, and a tuple to a tuple."""
    if isinstance(name, Token) and isinstance(name.content, tuple):
        return tuple(_name_of(item) for item in name.content)
    value = value_of(name)
    return value if isinstance(value, Hashable) else repr(value)


def scalars(value: Value) -> list[Hashable]:
    """Return the strings and numbers in a value, from left to right. The names in an object do not count."""
    if type(value) in _SCALARS:
        return [value]
    if isinstance(value, (dict, frozendict)):
        value = list(value.values())
    elif isinstance(value, set | frozenset):
        value = sorted(value, key=repr)
    if not isinstance(value, list | tuple):
        return scalars(value.data) if isinstance(value, Wrapped) else []
    if _SCALARS.issuperset(map(type, value)):
        return list(value)
    return [scalar for item in value for scalar in scalars(item)]


def show(value: Value) -> str:
    """Format a value for a message, as JSON if possible, cutting the middle of a long one."""
    text = whole_text(value)
    if len(text) <= _SHOWN_CHARACTERS_MAX:
        return text
    half = _SHOWN_CHARACTERS_MAX // 2
    return f"{text[:half]}{ELLIPSIS}{text[-half:]}"


def show_apart(one: Value, other: Value) -> tuple[str, str] | None:
    """Return the first parts in which two values differ, if `show` makes them look alike."""
    if ELLIPSIS not in (shown := show(one)) or shown != show(other):
        return None
    texts = whole_text(one), whole_text(other)
    if texts[0] == texts[1]:
        return None
    pairs = enumerate(zip(*texts, strict=False))
    at = next((at for at, (a, b) in pairs if a != b), min(map(len, texts)))
    begin = max(0, at - _SHOWN_CHARACTERS_MAX // 3)
    first, second = (f"{ELLIPSIS}{text[begin : begin + _SHOWN_CHARACTERS_MAX]}" for text in texts)
    return first + ELLIPSIS, second + ELLIPSIS


def whole_text(value: Value) -> str:
    """Format a value as `show` does, but without cutting it."""
    if type(value) is int and value.bit_length() < _SHOWN_CHARACTERS_MAX:
        return str(value)
    if isinstance(value, Token) and value.kind == "set":
        assert isinstance(value.content, frozenset)
        return f"{{{', '.join(sorted(map(whole_text, value.content)))}}}"
    value = value_of(value)
    try:
        return json.dumps(value, ensure_ascii=False)
    except TypeError, ValueError:  # for example bytes, or a list that contains itself
        pass
    try:
        return canonical_text(value)
    except RecursionError, ValueError:  # ValueError: a number with thousands of digits
        return "a very long number" if isinstance(value, int) else reprlib.repr(value)
