"""Lay out the anomalies of a history of transactions, with a drawing of each cycle.

The transactions stand in a column, in the order of the cycle. An arrow leads from each transaction
to the next, with its reason beside it, and the last arrow returns to the top along the left margin.
The other transactions of the explanation follow below, such as a read that shows the order of two writes.
No arrows cross, whatever the length of the cycle, so no graph layout program is needed. The drawing
is static SVG, and is laid out a second time for narrow screens.
"""

import textwrap
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

import msgspec
from msgspec import Struct, field

from gong.checker.models.predicates import RowReader, predicate_of
from gong.checker.values import value_of
from gong.harness.formatting.text import name_text, visible
from gong.harness.report.drawing import CHARACTER

_LEFT: Final = 44
"""The margin that the returning arrow uses."""
_TOP: Final = 30
_ARROW_X: Final = _LEFT + 36
_LINE: Final = 19
_CELL_HEIGHT: Final = 24
_PADDING: Final = 8
_WIDE: Final = 900
_NARROW: Final = 324
"""The widths at which the two layouts wrap their cells and reasons."""
_ELEMENTS_MAX: Final = 6
"""The number of elements shown of a list. They are its last, which identify its version."""
_CELLS_MAX: Final = 24
_ROWS_MAX: Final = 8

_KINDS: Final = {
    "ww": ("write-write dependency", False, False),
    "wr": ("write-read dependency", False, True),
    "rw": ("read-write anti-dependency", True, False),
    "process": ("order within a process", None, None),
    "realtime": ("real-time order", None, None),
}
"""For each kind of edge, its name, and whether a read causes it at its tail and at its head."""


class _Step(Struct, array_like=True):
    f: str
    key: Any
    value: Any = None

    @property
    def name(self) -> str:
        """The name "read", "append" or "write", among others, however the history spells it."""
        name = self.f.removeprefix(":")
        return {"r": "read", "w": "write"}.get(name, name)

    def causes(self, key: Any, *, is_read: bool | None) -> bool:  # noqa: ANN401 - any JSON value
        """Whether it reads, or else writes, the key. A predicate read covers the keys of its range."""
        if self.name != "rp":
            return (self.key, self.name == "read") == (key, is_read)
        predicate = predicate_of(self.key)
        ranges = (c for c in predicate.conditions if c.name == "range") if predicate else ()
        return bool(is_read) and all(condition.holds(key, None) for condition in ranges)


class _Transaction(Struct):
    operation: int
    label: str
    process: int | str
    outcome: str
    micro_operations: list[_Step]
    line: int | None = None


class _Edge(Struct):
    source: int = field(name="from")
    target: int = field(name="to")
    kind: str
    reason: str
    key: Any = None


class _Anomaly(Struct):
    name: str
    transactions: list[_Transaction]
    summary: str
    meaning: str | None = None
    cycle: list[_Edge] = []
    reason: str = ""


@dataclass(frozen=True, slots=True)
class Cell:
    """One micro-operation. All lengths are in pixels."""

    text: str
    x: float
    y: int
    width: float
    is_marked: bool
    """Whether it accesses the key of an edge at this transaction, in the way that the edge says."""


@dataclass(frozen=True, slots=True)
class Box:
    """One transaction."""

    title: str
    note: str
    cells: list[Cell]
    x: int
    y: int
    width: float
    height: int


@dataclass(frozen=True, slots=True)
class Arrow:
    """One edge, with the lines of its reason below its title."""

    kind: str
    title: str
    reason: list[str]
    path: str
    tip: str
    x: int
    y: int


@dataclass(frozen=True, slots=True)
class Drawing:
    """One example of an anomaly."""

    title: str
    found: int | None
    explanation: str
    boxes: list[Box]
    arrows: list[Arrow]
    width: int
    height: int
    narrow: Drawing | None = None
    """The same example for a phone."""


def drawings(result: Mapping[str, Any]) -> list[Drawing]:
    """Draw the first example of each kind of anomaly in a stored verdict, worst first."""
    try:
        anomalies = msgspec.convert(result.get("anomalies", []), list[_Anomaly])
        counts = msgspec.convert(result.get("anomaly_counts", {}), dict[str, int])
    except msgspec.ValidationError:
        return []  # the anomalies of other models have no transactions
    first: dict[str, _Anomaly] = {}
    for anomaly in anomalies:
        first.setdefault(anomaly.name, anomaly)
    return [
        replace(_drawing(anomaly, counts.get(name), _WIDE), narrow=_drawing(anomaly, None, _NARROW))
        for name, anomaly in first.items()
    ]


def _drawing(anomaly: _Anomaly, found: int | None, width_max: int) -> Drawing:
    by_index = {each.operation: each for each in anomaly.transactions}
    edges = anomaly.cycle if all(edge.source in by_index for edge in anomaly.cycle) else []
    cycle = [by_index[edge.source] for edge in edges]
    order = cycle + [each for each in anomaly.transactions if each not in cycle]
    boxes: list[Box] = []
    arrows: list[Arrow] = []
    y = _TOP if edges else _PADDING
    for place, transaction in enumerate(order):
        boxes.append(_box(transaction, edges, y, width_max))
        y += boxes[-1].height
        if place < len(edges):
            is_last = place == len(edges) - 1
            arrow, y = _arrow(edges[place], y, width_max, is_last=is_last)
            arrows.append(arrow)
            y += 2 * _PADDING if is_last and order[len(edges) :] else 0
        else:
            y += _PADDING
    rights = [box.x + box.width for box in boxes] + [
        arrow.x + len(line) * CHARACTER for arrow in arrows for line in (arrow.title, *arrow.reason)
    ]
    named = f"{anomaly.name} ({anomaly.meaning})"
    is_obvious = anomaly.meaning in (None, anomaly.name.replace("-", " "))
    return Drawing(
        title=visible(anomaly.name if is_obvious else named),
        found=found,
        explanation="" if edges else "\n".join(map(visible, _caption(anomaly))),
        boxes=boxes,
        arrows=arrows,
        width=round(max(rights, default=0)) + 2 * _PADDING,
        height=y + _PADDING,
    )


def _caption(anomaly: _Anomaly) -> list[str]:
    """Return the lines of the explanation, without what the title and the boxes show."""
    reason = anomaly.reason.split("\n") if anomaly.reason else []
    return [anomaly.summary, *reason]


def _box(transaction: _Transaction, edges: list[_Edge], top: int, width_max: int) -> Box:
    """Lay out a transaction, with its micro-operations in as many rows as they need."""
    accesses = [
        (edge.key, is_read)
        for edge in edges
        if edge.kind in _KINDS
        for end, is_read in zip((edge.source, edge.target), _KINDS[edge.kind][1:], strict=True)
        if end == transaction.operation
    ]
    steps = [
        (_step_text(step, transaction.outcome), any(step.causes(k, is_read=r) for k, r in accesses))
        for step in transaction.micro_operations
    ]
    if len(steps) > _CELLS_MAX:
        kept = ([step for step in steps if step[1]] or steps)[:_CELLS_MAX]
        steps = [*kept, (f"{len(steps) - len(kept)} more are not shown", False)]
    title = visible(transaction.label)
    note = f"process {name_text(transaction.process)}"
    note += "" if transaction.line is None else f", line {transaction.line}"
    note += {"fail": ", aborted", "info": ", outcome unknown"}.get(transaction.outcome, "")
    start = _LEFT + _PADDING
    x, y = float(start), top + _LINE + _PADDING
    right = start + (len(title) + len(note) + 2) * CHARACTER
    cells = []
    for text, is_marked in steps:
        width = round(len(text) * CHARACTER + 2 * _PADDING)
        if x > start and x + width > width_max:
            x, y = start, y + _CELL_HEIGHT + 4
        cells.append(Cell(text, x, y, width, is_marked))
        right = max(right, x + width)
        x += width + 4
    height = y + _CELL_HEIGHT + _PADDING - top
    return Box(title, note, cells, _LEFT, top, round(right + _PADDING - _LEFT), height)


def _arrow(edge: _Edge, top: int, width_max: int, *, is_last: bool) -> tuple[Arrow, int]:
    """Lay out an edge that leaves a box at `top`. Also return where the next box begins."""
    title = visible(edge.kind)
    if edge.key is not None:
        title += f" on key {name_text(edge.key)}"
    characters = int((width_max - _ARROW_X - 16) / CHARACTER)
    reason = textwrap.wrap(visible(edge.reason), characters)
    if edge.kind in _KINDS:
        meaning = f"({_KINDS[edge.kind][0]})"
        if len(title) + len(meaning) < characters:
            title += f" {meaning}"
        else:
            reason.insert(0, meaning)
    bottom = top + (len(reason) + 1) * _LINE + 3 * _PADDING
    path, end = f"M{_ARROW_X} {top}V{bottom - 8}", bottom
    if is_last:
        path += f"q0 8 -8 8H24q-8 0 -8 -8V14q0 -8 8 -8H{_ARROW_X - 8}q8 0 8 8V{_TOP - 8}"
        end = _TOP
    tip = f"M{_ARROW_X} {end}l-6 -11h12z"
    kind = edge.kind if edge.kind in _KINDS else ""
    return Arrow(kind, title, reason, path, tip, _ARROW_X + 16, top + _LINE + 6), bottom


def _step_text(step: _Step, outcome: str) -> str:
    """Describe a micro-operation, as in `append 4 to key 7` or `read key 7 → [1 2]`."""
    key, value = name_text(step.key), step.value
    if step.name == "rp":
        return f"read rows {key}" + (f" → {_rows_text(value)}" if outcome == "ok" else "")
    if step.name == "delete":
        return f"delete key {key}"
    if step.name == "insert":
        return f"insert {name_text(value)} at key {key}"
    if step.name != "read":
        return f"{visible(step.name)} {name_text(value)} to key {key}"
    if outcome != "ok":
        return f"read key {key}"
    if isinstance(value, list):
        elements = [*map(name_text, value[-_ELEMENTS_MAX:])]
        if len(value) > _ELEMENTS_MAX:
            elements.insert(0, "…")
        return f"read key {key} → [{' '.join(elements)}]"
    return f"read key {key} → {'empty' if value is None else name_text(value)}"


def _rows_text(given: object) -> str:
    rows = RowReader(()).rows(given) or []
    parts = [" ".join(name_text(value_of(part)) for part in row) for row in rows[:_ROWS_MAX]]
    if len(rows) > _ROWS_MAX:
        parts.append("…")
    return f"{{{', '.join(parts)}}}"
