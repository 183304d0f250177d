"""Link a report, or the page of a search, with the page that lists it."""

import os
from pathlib import Path
from typing import Final
from urllib.parse import quote

from gong.harness.report.assembly import is_foreign_page

INDEX: Final = "index.html"
REPORT: Final = "report.html"
_LEVELS_MAX: Final = 3
"""A run of a suite lies in a cell, and the suite in a directory of runs."""


def list_above(run: Path) -> str | None:
    """Return the relative address of the nearest list that gong has written above a run."""
    for level, folder in enumerate(run.resolve().parents[:_LEVELS_MAX], start=1):
        is_file = os.path.isfile(folder / INDEX)  # noqa: PTH113 - this one never raises an error
        if is_file and not is_foreign_page(folder / INDEX):
            return "../" * level + INDEX
    return None


def way_back(folder: Path, page: Path) -> str:
    """Return the query with which `page` tells a page in `folder` its address; see `back.js`."""
    address = quote(os.fsencode(os.path.relpath(page, folder)))
    return f"?list={'' if address.startswith('../') else './'}{quote(address)}"
