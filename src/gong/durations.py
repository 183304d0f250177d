"""Parse a duration such as `1h30m`, as flags and Compose files write it."""

import re
from typing import Final

_UNITS_S: Final = {"ns": 1e-9, "us": 1e-6, "µs": 1e-6, "ms": 1e-3, "s": 1, "m": 60, "h": 3600}
"""These are Go's. The package durationpy also takes `5mm` for five months, and accepts a sign."""
_PART: Final = rf"(\d+(?:\.\d*)?|\.\d+)({'|'.join(_UNITS_S)})"


def seconds_in(text: str) -> float:
    """Return the seconds of a duration in which each number has a unit. Raises ValueError."""
    if not re.fullmatch(f"(?:{_PART})+", text):
        raise ValueError(f"{text!r:.40} is not a duration")
    return sum(float(number) * _UNITS_S[unit] for number, unit in re.findall(_PART, text))
