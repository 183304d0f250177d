"""Parse times as recorders write them: numbers, numeric strings and dates."""

import re
import sys
from datetime import datetime
from fractions import Fraction
from math import isfinite
from typing import Any, Final

_NUMBER: Final = re.compile(r"-?\d+(\.\d+)?", re.ASCII)
_DATE: Final = re.compile(
    r"(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(?:[.,](\d{1,9}))?\d*\s*(Z|[+-]\d\d(?::?\d\d)?)?",
    re.ASCII,
)

SECOND_NS: Final = 10**9

_MAXIMA: Final = 2**53 - 1, 2**63 - 1, float(2**63), 2**64 - 1, float(2**64), sys.float_info.max
_NEVER: Final = frozenset({*map(str, _MAXIMA), "inf", "+inf", "infinity", "nan"})


def is_never(value: object) -> bool:
    """Return whether a recorder writes this for a missing return time, as its type has no null."""
    return str(value).lower() in _NEVER


def time_of(value: Any, scale: int | None) -> int | float | None:  # noqa: ANN401 - any JSON value
    """Return the time that `value` represents, in nanoseconds if it has a `scale` or is a date.

    Raises:
        ValueError: the value is not a time. The message quotes it.
    """
    if isinstance(value, str):
        value = _parsed(value.strip())
    if value is None or (type(value) is int and scale is None):
        number: int | float | None = value
        return number
    if isinstance(value, bool) or not isinstance(value, int | float) or not isfinite(value):
        raise ValueError(
            f"{value!r} is not a time, expected a number, a date such as {_EXAMPLE}, or null "
            "as the return time of an operation without a response"
        )
    return value if scale is None else int(Fraction(value) * scale)


_EXAMPLE: Final = "2031-05-24T08:30:00.123456789Z"


def _parsed(text: str) -> Any:  # noqa: ANN401 - the caller rejects anything that is not a time
    if (number := _NUMBER.fullmatch(text)) is not None:
        return int(text) if number[1] is None else float(text)
    if (date := _DATE.fullmatch(text)) is None:
        return text
    day, clock, fraction, zone = date.groups()
    try:
        moment = datetime.fromisoformat(f"{day}T{clock}{zone or 'Z'}")
    except ValueError:
        return text
    return int(moment.timestamp()) * SECOND_NS + int((fraction or "0").ljust(9, "0"))
