"""Define which values a JSON history can hold: those that have one spelling and equal themselves.

NaN equals nothing, infinity has no JSON spelling, and -0.0 equals 0.0, so for these the checker
could not tell whether the value read is the value written. Bytes, sets and objects would be read
back as different types; `gong.history.rich_values` handles those.
"""

import math
from typing import Any, Final

lazy from gong.history.nesting import DEPTH_MAX

PLAIN: Final = frozenset({type(None), str, int, bool})
"""Types whose values are always valid."""

ODD_NUMBER: Final = "is a number that a history cannot hold"

_SHOWN_MAX: Final = 60


class Double(float):
    """A float with an integral value that does not equal any integer, as in Clojure and CBOR."""

    __slots__ = ()

    def __eq__(self, other: object) -> bool:
        return isinstance(other, float) and float(self) == float(other)

    def __ne__(self, other: object) -> bool:  # `float.__ne__` would treat it as equal to an integer
        return not self == other

    __hash__ = float.__hash__


def is_special_float(number: float) -> bool:
    """Return whether `number` is NaN, infinite or -0.0, which a history cannot hold."""
    return not math.isfinite(number) or (number == 0 and math.copysign(1, number) < 0)


def check_value(value: Any, depth: int = 0) -> None:  # noqa: ANN401 - any value
    """Raise an error unless a JSON history can hold `value` unchanged.

    Raises:
        ValueError: the value contains an unsupported number, such as NaN, or is nested too deeply.
        TypeError: the value contains a type that JSON cannot represent.
    """
    if type(value) in PLAIN:
        return
    if depth > DEPTH_MAX:
        raise ValueError(f"a value is nested deeper than {DEPTH_MAX} levels, or contains itself")
    match value:
        case float():
            if is_special_float(value):
                raise ValueError(f"{value} {ODD_NUMBER}")
        case list() | tuple():
            for item in value:
                check_value(item, depth + 1)
        case dict() | frozendict():
            for name, item in value.items():
                if not isinstance(name, str):
                    raise TypeError(f"{shown(value)} has a key that is not a string: {shown(name)}")
                check_value(item, depth + 1)
        case str() | int():
            pass
        case _:
            kind = type(value).__name__
            raise TypeError(
                f"{shown(value)} is of type {kind}, which JSON cannot represent; to record such "
                "values, use a file name that ends in .cbor"
            )


def shown(value: object) -> str:
    """Format a value for a message, truncating it if it is long."""
    text = repr(value)
    return text if len(text) <= _SHOWN_MAX else f"{text[: _SHOWN_MAX - 1]}…"
