"""Draw the results of `benchmarks.grid` as SVG.

    python -m benchmarks.grid_figure RESULTS.json grid.svg

There is a row for each model and kind of values, and a column for each number of operations and
processes. Each square has the colour of its worst cell.
"""

import json
import sys
from pathlib import Path
from typing import Final

from benchmarks.grid import SLOW_S, Result, is_decided

WIDTH: Final = 640
LEFT, TOP, SIDE, GAP = 210, 62, 22, 14

COLOURS: Final = {
    "all within a second": "#1b7837",
    "all, some later": "#a6dba0",
    "not all": "#e08214",
}


def grade(results: list[Result]) -> str:
    """Return the grade of the worst result."""
    if not all(is_decided(result) for result in results):
        return "not all"
    quick = all(result["seconds"] < SLOW_S for result in results)
    return "all within a second" if quick else "all, some later"


def figure(results: list[Result]) -> str:
    """Return the figure as an SVG document that is readable on light and dark pages."""
    rows = list(dict.fromkeys((r["model"], r["values"]) for r in results))
    sizes = sorted({result["operations"] for result in results})
    columns = sorted({(result["operations"], result["processes"]) for result in results})
    height = TOP + SIDE * len(rows) + 16
    parts = [
        (
            f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" '
            'font-family="sans-serif" font-size="12">'
        ),
        f'<rect width="{WIDTH}" height="{height}" fill="white"/>',
    ]
    x = 12
    for name, colour in COLOURS.items():
        parts.append(f'<rect x="{x}" y="8" width="12" height="12" fill="{colour}"/>')
        parts.append(f'<text x="{x + 17}" y="18">{name}</text>')
        x += 170
    left = {
        column: LEFT + number * SIDE + sizes.index(column[0]) * GAP
        for number, column in enumerate(columns)
    }
    for y, word in ((40, "operations"), (56, "processes")):
        parts.append(f'<text x="{LEFT - 10}" y="{y}" text-anchor="end">{word}</text>')
    for size in sizes:
        at = min(left[column] for column in columns if column[0] == size)
        parts.append(f'<text x="{at}" y="40">{size:,}</text>')
    for column, at in left.items():
        parts.append(f'<text x="{at + 10}" y="56" text-anchor="middle">{column[1]}</text>')
    for number, (model, values) in enumerate(rows):
        y = TOP + number * SIDE
        label = f"{model}, few values" if values == "few" else model
        parts.append(f'<text x="{LEFT - 10}" y="{y + 15}" text-anchor="end">{label}</text>')
        for column, at in left.items():
            found = [
                r
                for r in results
                if (r["model"], r["values"]) == (model, values)
                and (r["operations"], r["processes"]) == column
            ]
            if found:
                parts.append(
                    f'<rect x="{at}" y="{y}" width="{SIDE - 2}" height="{SIDE - 2}" '
                    f'fill="{COLOURS[grade(found)]}"/>'
                )
    return "\n".join([*parts, "</svg>", ""])


def main() -> None:
    """Draw the results of a file."""
    source, target = map(Path, sys.argv[1:])
    target.write_text(figure(json.loads(source.read_text())))


if __name__ == "__main__":
    main()
