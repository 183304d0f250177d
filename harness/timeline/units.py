"""Doubt that the times of a history are nanoseconds, and convert them from another unit."""

import dataclasses
from itertools import compress, islice
from operator import sub
from statistics import median
from typing import Final

from msgspec.structs import replace

from gong.history.analysis import NS_PER_MS, NS_PER_S, Timings
lazy from gong.history import History, Outcome
lazy from gong.history.clocks import CLOCK

UNITS: Final = {"ns": 1, "us": 1_000, "ms": NS_PER_MS, "s": NS_PER_S}
"""The length of each unit in nanoseconds."""
_DECLARED: Final = "time_unit"
_SAMPLE: Final = 1_000
_FASTEST_NS: Final = 20_000
"""A round trip to another process takes longer, even on one machine."""
_SINCE_1970_S: Final = 1e9, 4e9
"""The years 2001 to 2096."""


def in_nanoseconds(history: History, unit: str) -> History:
    """Return the history with nanoseconds, given the unit of its times."""
    history = dataclasses.replace(history, header={**history.header, _DECLARED: unit})
    if (scale := UNITS[unit]) == 1 or not history.has_times:
        return history

    def scaled(time: float | None) -> int | None:
        return None if time is None else round(time * scale)

    operations = [
        replace(each, call_time=scaled(each.call_time), return_time=scaled(each.return_time))
        for each in history.operations
    ]
    annotations = [replace(each, time=scaled(each.time)) for each in history.annotations]
    return dataclasses.replace(
        history, operations=operations, annotations=annotations, columns=None
    )


def doubt_about_unit(history: History, timings: Timings) -> str | None:
    """Return a note if nothing says that the times are nanoseconds, or if they cannot be."""
    has_unit = {"history", CLOCK, _DECLARED} & {*history.header}
    if not (history.has_times and timings.calls) or has_unit:
        return None
    took = compress(map(sub, timings.returns, timings.calls), timings.has(Outcome.OK))
    usual = median([*islice(took, _SAMPLE)] or [NS_PER_MS])
    low, high = _SINCE_1970_S
    dates = (unit for unit, ns in UNITS.items() if low < timings.calls[0] * ns / NS_PER_S < high)
    likely = next(dates, None)
    # A monotonic clock may have any value, so a date in microseconds is only a weak sign.
    is_too_fast = usual < _FASTEST_NS * (5 if likely == "us" else 1)
    if history.unitless_time and likely != "ns":
        problem = f"the field {history.unitless_time} names no unit, so gong assumes nanoseconds"
    elif is_too_fast and likely != "ns":
        problem = f"gong reads the times as nanoseconds, but a request would then take {usual:g} ns"
    else:
        return None
    if likely:
        return f"{problem}; if they count {likely} since 1970, pass --time-unit {likely}"
    return f"{problem}; pass --time-unit with one of {', '.join(UNITS)}"
