"""Compute the returns of operations from their calls and durations, allowing for a coarse clock."""

from collections.abc import Iterator, Sequence
from fractions import Fraction
from math import ceil

lazy from gong.history.errors import HistoryError
lazy from gong.history.event import Value
lazy from gong.history.schema import fields
lazy from gong.history.schema.fields import Fields, Record
lazy from gong.history.schema.times import SECOND_NS, time_of


def with_returns(
    records: Sequence[tuple[int, Record]], durations: Sequence[str]
) -> Iterator[tuple[int, Record]]:
    """Replace each duration with the latest time at which the operation can have returned.

    A call at 20 ms that took 1 ms may have ended at 22.9 ms, because both numbers were cut. So the sum is
    extended by one tick of each. A tick is the last digit that any record uses, and at most the unit.
    """
    spans: list[tuple[Record, Fraction, Fraction]] = []
    call_tick = duration_tick = Fraction(SECOND_NS)
    for line, ours in records:
        if (name := next((name for name in durations if name in ours), None)) is None:
            continue
        try:
            began, took, call_unit, unit = _span(ours, name)
        except (ValueError, HistoryError) as why:
            raise HistoryError(str(why), line) from why
        if began is not None and took is not None:
            spans.append((ours, began, took))
            call_tick = _tick(began, min(call_tick, call_unit))
            duration_tick = _tick(took, min(duration_tick, unit))
    ticks = call_tick + duration_tick
    for ours, began, took in spans:
        end = began + took + ticks
        is_integer = isinstance(ours["call"], int) and (ticks > 1 or end.denominator == 1)
        ours["return"] = ceil(end) - 1 if is_integer else float(end - ticks / 1000)
    return iter(records)


def _span(ours: Record, name: str) -> tuple[Fraction | None, Fraction | None, Fraction, Fraction]:
    """Take the duration out of a record. Return the call and the duration, and then their units."""
    if (clock := Fields(tuple(ours)).clock(fields.CALL, "call")) is None:
        raise HistoryError("a duration needs the time of the call; pass --field call=PATH")
    began, took = ours.pop(clock.name), ours.pop(name)
    scale = fields.UNITS.get(name.partition("_")[2])
    is_date = isinstance(began, str) and ":" in began
    if bool(scale) != bool(clock.scale or is_date):
        raise HistoryError(
            "name the units of both the call and the duration, as in call_s and duration_ms"
        )
    ours["call"], ours["return"] = time_of(began, clock.scale), None
    call_unit = Fraction(SECOND_NS if is_date else clock.scale or 1)
    return _exact(began, clock.scale), _exact(took, scale), call_unit, Fraction(scale or 1)


def _exact(time: Value, scale: int | None) -> Fraction | None:
    """Return a time as its digits give it, without the error of a binary fraction."""
    number = time_of(time, None)
    return None if number is None else Fraction(str(number)) * (scale or 1)


def _tick(time: Fraction, tick: Fraction) -> Fraction:
    while time % tick:
        tick /= 10
    return tick
