"""Work out the shapes of the plots on the page of statistics. The template only draws them."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from math import ceil, floor, log10
from textwrap import wrap
from typing import Final, NamedTuple

from gong.harness.formatting.plurals import milliseconds_text
from gong.harness.report.latency import SERIES_MAX
from gong.harness.stats.comparison import Group, Spread
from gong.harness.stats.summary import PERCENTILES, Measured
from gong.harness.stats.table import seconds_text
from gong.harness.timeline.declared import family_of
from gong.harness.timeline.parts import KINDS

WIDTH: Final = 310
_MARGIN: Final = 14
_RIGHT: Final = WIDTH - _MARGIN
_LEFT: Final = 46
_AXIS: Final = 20
"""The height of the labels below a plot."""
_TOP: Final = 8
_ROW: Final = 18
_LINE: Final = 12
"""The height of a row of dots, and of each line of the name above it."""
_LINE_CHARACTERS: Final = 42
_BOXES_MAX: Final = 300
_TAIL: Final = (50, 90, 99, 99.9)


class Label(NamedTuple):
    """Text whose `style` says how it is anchored."""

    x: float
    y: float
    text: str
    style: str


class Shape(NamedTuple):
    """An SVG path, with its class in the style sheet and its tooltip."""

    path: str
    style: str
    title: str = ""


@dataclass(slots=True)
class Plot:
    """One plot, in the coordinates of its view box."""

    title: str
    height: float
    shapes: list[Shape] = field(default_factory=list)
    labels: list[Label] = field(default_factory=list)

    @property
    def bottom(self) -> float:
        """The y coordinate of the horizontal axis."""
        return self.height - _AXIS

    def mark_x(self, x: float, text: str) -> None:
        """Add a vertical grid line with its label."""
        self.shapes.append(Shape(_line([(x, _TOP), (x, self.bottom)]), "grid"))
        self.labels.append(Label(round(x, 1), self.height - 6, text, "middle"))

    def mark_y(self, y: float, text: str) -> None:
        """Add a horizontal grid line with its label."""
        self.shapes.append(Shape(_line([(_LEFT, y), (_RIGHT, y)]), "grid"))
        self.labels.append(Label(_LEFT - 5, round(y + 4, 1), text, "end"))


def colour(number: int) -> str:
    """Return the class of a group's colour."""
    return f"series-{number % SERIES_MAX}"


def dot_plot(
    title: str,
    groups: Sequence[Group],
    values_of: Callable[[Group], Sequence[float]],
    text: Callable[[float], str],
    remark_of: Callable[[Group], str] = lambda _: "",
) -> Plot | None:
    """Return a row for each group, with a dot for each value and a bar at their median.

    A group's remark stands below its name, and says what the dots cannot show.
    """
    rows = [values_of(group) for group in groups]
    if not any(rows):
        return None
    names = [[(line, "name") for line in wrap(group.name, _LINE_CHARACTERS)] for group in groups]
    for group, lines in zip(groups, names, strict=True):
        if remark := remark_of(group):
            lines.append((remark, "remark"))
    plot = Plot(title, _TOP + _ROW * len(rows) + _LINE * sum(map(len, names)) + _AXIS)
    ticks = _ticks(max(max(row, default=0) for row in rows))
    x = _scale(0, ticks[-1], _MARGIN, _RIGHT)
    for tick in ticks:
        plot.mark_x(x(tick), _tick_text(tick))
    top = _TOP
    for number, (group, lines, values) in enumerate(zip(groups, names, rows, strict=True)):
        for line, style in lines:
            top += _LINE
            plot.labels.append(Label(_MARGIN + 4, top - 2, line, style))
        y, top = top + _ROW / 2, top + _ROW
        if (spread := Spread.of(values)) is None:
            continue
        middle, style = x(spread.median), colour(number)
        plot.shapes.append(Shape(_line([(x(spread.min), y), (x(spread.max), y)]), f"line {style}"))
        plot.shapes.append(Shape(_line([(middle, y - 7), (middle, y + 7)]), f"line {style}"))
        plot.shapes += (
            Shape(f"M{x(value):.1f},{y}h0", f"dot {style}", f"{group.name}: {text(value)}")
            for value in values
        )
    return plot


def latency_plot(groups: Sequence[Group]) -> Plot | None:
    """Return a curve of latencies for each history. Both axes are logarithmic, to show the tail."""
    curves = [
        (number, member.summary.name, member.plots.latencies_ms)
        for number, group in enumerate(groups)
        for member in group.members
        if member.plots and member.plots.latencies_ms and not group.is_total
    ]
    positive = [ms for _, _, curve in curves for ms in curve if ms > 0]
    if not positive:
        return None
    low, high = floor(log10(min(positive))), floor(log10(max(positive))) + 1
    plot = Plot("Latency by percentile, ms", 160)
    tail = _scale(0, 3, _LEFT, _RIGHT)
    y = _scale(low, high, plot.bottom, _TOP)

    def x(percentile: float) -> float:
        return tail(-log10(1 - percentile / 100))

    for percentile in _TAIL:
        plot.mark_x(x(percentile), f"p{percentile}")
    for power in range(low, high + 1, ceil((high - low) / 6)):
        plot.mark_y(y(power), _tick_text(10**power))
    for number, name, curve in curves:
        points = zip(map(x, PERCENTILES), (y(log10(max(ms, 10**low))) for ms in curve), strict=True)
        title = f"{name}: p99.9 {milliseconds_text(curve[-1])} ms"
        plot.shapes.append(Shape(_line(points), f"line {colour(number)}", title))
    return plot


def rate_plot(history: Measured, *, seconds: float, rate: float) -> Plot:
    """Return a history's rates, faults and outages, on axes that reach `seconds` and `rate`."""
    summary, plot = history.summary, Plot("Responses per second", 150)
    assert history.plots is not None
    ticks, floor_y = _ticks(rate), plot.bottom - 12
    x, y = _scale(0, seconds, _LEFT, _RIGHT), _scale(0, ticks[-1], floor_y, _TOP)
    for tick in ticks:
        plot.mark_y(y(tick), _tick_text(tick))
    for tick in _ticks(seconds, 6):
        if tick <= seconds:
            plot.mark_x(x(tick), f"{_tick_text(tick)} s")

    def box(start_s: float, end_s: float, top: float, bottom: float) -> str:
        left, right = (x(min(max(time, 0), seconds)) for time in (start_s, end_s))
        return f"M{left:.1f},{top}h{max(right - left, 1):.1f}V{bottom}H{left:.1f}z"

    for fault in summary.faults[:_BOXES_MAX]:
        end_s = seconds if fault.seconds is None else fault.start_s + fault.seconds
        title = f"{fault.fault} at {fault.start_s:.1f} s {', '.join(fault.nodes)}"
        style = f"band fault-{family_of(fault.fault)}"
        plot.shapes.append(Shape(box(fault.start_s, end_s, _TOP, floor_y), style, title))
    for row, kind in enumerate(KINDS):
        top = floor_y + 2 + 5 * row
        longest = sorted(summary.outages[kind], key=lambda outage: outage[0] - outage[1])
        for start_s, end_s in longest[:_BOXES_MAX]:
            title = f"outage of {kind}: {seconds_text(end_s - start_s)} s"
            plot.shapes.append(Shape(box(start_s, end_s, top, top + 4), f"outage {kind}", title))
    for name, rates in history.plots.rates.items():
        step_s = (summary.seconds or 0) / len(rates)
        points = [(x(step_s * (n + end)), y(r)) for n, r in enumerate(rates) for end in (0, 1)]
        if any(rates):
            plot.shapes.append(Shape(_line(points), f"line thin {name}", name))
    return plot


def _line(points: Iterable[tuple[float, float]]) -> str:
    return "M" + "L".join(f"{x:.1f},{y:.1f}" for x, y in points)


def _scale(low: float, high: float, start: float, end: float) -> Callable[[float], float]:
    return lambda value: start + (end - start) * (value - low) / ((high - low) or 1)


def _ticks(highest: float, intervals_max: int = 4) -> list[float]:
    """Return round numbers from 0 up to the first that is at least `highest`."""
    highest = highest or 1
    unit = 10.0 ** floor(log10(highest / intervals_max))
    step = next(unit * n for n in (1, 2, 5, 10, 20) if unit * n * intervals_max >= highest)
    return [step * number for number in range(ceil(highest / step) + 1)]


def _tick_text(value: float) -> str:
    for size, suffix in ((1e9, "G"), (1e6, "M"), (1e3, "k")):
        if value >= size:
            return f"{value / size:g}{suffix}"
    return f"{value:g}"
