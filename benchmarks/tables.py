"""Format a benchmark's results as a Markdown table, and put it into a page of the manual.

A table is recognized by the title of its first column.
"""

import argparse
import os
import platform
import re
from collections.abc import Sequence
from pathlib import Path


def table_row(cells: Sequence[str]) -> str:
    """Return one line of a table."""
    return f"| {' | '.join(cells)} |"


def table_head(columns: Sequence[str]) -> str:
    """Return the first two lines of a table."""
    return f"{table_row(columns)}\n{'|---' * len(columns)}|"


def _pattern(title: str) -> re.Pattern[str]:
    return re.compile(rf"^\| {re.escape(title)} \|.*(?:\n\|.*)*", re.MULTILINE)


def add_write_option(parser: argparse.ArgumentParser, *titles: str) -> None:
    """Add `--write PAGE`, which refuses a page without these tables before anything is measured."""

    def page(name: str) -> Path:
        text = Path(name).read_text() if Path(name).is_file() else ""
        for title in titles:
            if len(_pattern(title).findall(text)) != 1:
                problem = f"expected a page with one table whose first column is {title!r}"
                raise argparse.ArgumentTypeError(f"{name}: {problem}")
        return Path(name)

    parser.add_argument("--write", type=page, metavar="PAGE", help="put the results into this page")


def write_table(page: Path, table: str) -> None:
    """Replace the page's older version of a table."""
    old = _pattern(table.split("|")[1].strip())
    page.write_text(old.sub(lambda _: table, page.read_text()))


def write_machine(page: Path, title: str) -> None:
    """Say below a table on which machine it was measured, in place of an older such line."""
    pattern = re.compile(rf"({_pattern(title).pattern})(?:\n\nMeasured on .*)?", re.MULTILINE)
    line = f"Measured on {_processor()}, with {os.cpu_count()} cores and Python {platform.python_version()}."
    page.write_text(pattern.sub(lambda found: f"{found[1]}\n\n{line}", page.read_text()))


def _processor() -> str:
    details = Path("/proc/cpuinfo")
    name = re.search(r"model name\s*: (.*)", details.read_text()) if details.exists() else None
    return name[1] if name else platform.machine()
