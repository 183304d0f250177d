"""Values beyond JSON, in the form in which a recorder keeps them and a CBOR file stores them.

In addition to JSON values, these are bytes, large integers, sets, maps with non-string keys,
decimals, fractions, dates, UUIDs, and user-defined dataclasses, structs and enumerations made of
such parts. As in CBOR, 1, 1.0 and true are three different values, and a tuple is a list.
"""

import dataclasses
from collections.abc import Callable, Iterable, Mapping
from datetime import date
from decimal import Decimal
from enum import Enum
from typing import Any, Final
lazy import json

import msgspec

from gong.history.nesting import DEPTH_MAX
from gong.history.values import ODD_NUMBER, Double, is_special_float, shown
from gong.introspection.parts import attributes_of

BITS_MAX: Final = 4096
"""The largest integer, in bits: enough for a large key. Python formats integers in quadratic time."""

_EXPONENT_MAX: Final = 1000
"""The largest decimal exponent. `1E+999999999` is short to write but too large to compute with."""

_PLAIN: Final = frozenset({type(None), str, bool, bytes})
_COLLECTIONS: Final[tuple[tuple[Any, Callable[[Iterable[Any]], Any]], ...]] = (
    (list, list),
    (tuple, tuple),
    (set | frozenset, frozenset),
)

TOO_DEEP: Final = f"the value is nested deeper than {DEPTH_MAX} levels, or contains itself"


class Instance:
    """A recorded object of a user-defined class, which the reader of the file need not have.

    The original fields are available as attributes. Two instances are equal if they have the same
    class name and equal fields.
    """

    __slots__ = ("class_name_", "parts_")

    def __init__(self, class_name: str, parts: Mapping[str, Any]) -> None:
        self.class_name_: Final = class_name
        self.parts_: Final = dict(parts)

    def __getattr__(self, name: str) -> Any:  # noqa: ANN401 - any value
        if name in self.__slots__:  # `copy` and `pickle` ask an object that is still empty
            raise AttributeError(name)
        if name.startswith("__") or name not in self.parts_:
            raise AttributeError(f"{self.class_name_} has no attribute {name}")
        return self.parts_[name]

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Instance):
            return NotImplemented
        return self.class_name_ == other.class_name_ and self.parts_ == other.parts_

    def __hash__(self) -> int:
        return hash((self.class_name_, *self.parts_))

    def __repr__(self) -> str:
        return canonical_text(self)


def snapshot_of(value: Any, *, tell_apart: bool = True, depth: int = 0) -> Any:  # noqa: ANN401 - any value
    """Return a snapshot of `value` made of CBOR types, so that later mutation cannot affect it.

    If `tell_apart` is false, 1 and 1.0 remain the same number, as in JSON.

    Raises:
        ValueError: the value contains an unsupported number, such as NaN, or is nested too deeply.
        TypeError: the value contains a type that a history file cannot store.
    """
    if type(value) in _PLAIN:
        return value
    if depth > DEPTH_MAX:
        raise ValueError(TOO_DEEP)
    if isinstance(value, str):
        return str.__str__(value)  # the plain string, even for an enumeration member
    if isinstance(value, int | float | Decimal):
        return _number(value, tell_apart=tell_apart)
    if isinstance(value, bytearray | memoryview):
        return bytes(value)
    # Compare module names, because `fractions` and `uuid` are slow to import.
    if isinstance(value, date) or type(value).__module__ in ("fractions", "uuid"):
        return value

    def part(item: Any) -> Any:  # noqa: ANN401
        return snapshot_of(item, tell_apart=tell_apart, depth=depth + 1)

    if isinstance(value, (dict, frozendict)):
        copy = {part(name): part(item) for name, item in value.items()}
        return copy if isinstance(value, dict) else frozendict(copy)  # it may be a key
    for kind, made in _COLLECTIONS:
        if isinstance(value, kind):
            return made(part(item) for item in value)
    return _instance(value, part)


def _number(number: float | Decimal, *, tell_apart: bool) -> float | Decimal:
    if isinstance(number, int):
        if number.bit_length() > BITS_MAX:
            raise ValueError(
                f"the number has {number.bit_length()} bits, expected at most {BITS_MAX}"
            )
        return int(number)
    if isinstance(number, Decimal):
        is_held = number.is_finite() and abs(number.adjusted()) <= _EXPONENT_MAX
    else:
        is_held = not is_special_float(number)
    if not is_held:
        raise ValueError(f"{number} {ODD_NUMBER}")
    is_whole = isinstance(number, float) and number.is_integer()
    return Double(number) if tell_apart and is_whole else number


def _instance(value: Any, part: Callable[[Any], Any]) -> Instance:  # noqa: ANN401 - any value
    """Convert an object of a user-defined class to an `Instance` with the same fields."""
    if isinstance(value, Enum):
        return Instance(f"{type(value).__name__}.{value.name}", {})
    if isinstance(value, Instance):
        return Instance(value.class_name_, part(value.parts_))
    names = _names(value)
    if names is None:
        raise TypeError(
            f"{shown(value)} is of type {type(value).__name__}, which a history file cannot "
            "store; record the data that it contains instead"
        )
    return Instance(type(value).__name__, {name: part(getattr(value, name)) for name in names})


def canonical_text(value: Any) -> str:  # noqa: ANN401 - any value
    """Format a value identically in every process: as JSON if possible, otherwise as Python does."""
    match value:
        case None | bool() | int() | float() | str():
            return json.dumps(value, ensure_ascii=False)
        case list() | tuple():
            return f"[{', '.join(map(canonical_text, value))}]"
        case set() | frozenset():
            return f"{{{', '.join(sorted(map(canonical_text, value)))}}}"
        case dict() | frozendict():
            pairs = (
                f"{canonical_text(name)}: {canonical_text(item)}" for name, item in value.items()
            )
            return f"{{{', '.join(pairs)}}}"
        case Instance():
            parts = (f"{name}={canonical_text(item)}" for name, item in value.parts_.items())
            return f"{value.class_name_}({', '.join(parts)})"
        case _:
            return repr(value)


def _names(value: object) -> Iterable[str] | None:
    """Return the field names of a dataclass or struct, or None for any other value."""
    if isinstance(value, type):
        return None
    if dataclasses.is_dataclass(value):
        return [field.name for field in dataclasses.fields(value)]
    return value.__struct_fields__ if isinstance(value, msgspec.Struct) else None


def is_mutable_record(value: object) -> bool:
    """Return whether `value` is an unhashable dataclass or struct, which may therefore change."""
    return type(value).__hash__ is None and _names(value) is not None


def is_value_object(value: object) -> bool:
    """Return whether `value` is hashable and has its own `==`, as a path or a frozen dataclass has."""
    if type(value).__eq__ is object.__eq__:
        return False
    try:
        hash(value)
    except TypeError, ValueError:
        return False
    return True


def fields_in(value: Any) -> dict[str, Any] | None:  # noqa: ANN401 - any value
    """Return the attributes of an object, or None if it is not one that has any."""
    if isinstance(value, Instance):
        return value.parts_
    if isinstance(value, msgspec.Struct):
        return msgspec.structs.asdict(value)
    if callable(value):
        return None
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if type(value).__module__ == "builtins":
        return None
    return attributes_of(value) or None
