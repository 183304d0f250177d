"""Programs that a test needs, and that are not everywhere. This is also a pytest plugin.

PYTEST_DONT_REWRITE, because conftest.py imports this module before pytest loads it as a plugin.
"""

import os
import re
from pathlib import Path
from typing import NoReturn

import pytest

_MISSING_PACKAGE = re.compile(r"\binstall|could not import|no native|nothing native")
_ALL_SKIPPED = os.environ.pop("GONG_ALL_SKIPPED", None)  # a nested pytest must not inherit it


def is_missing(why: str) -> NoReturn:
    """Skip the test, and say what to install. Where all should be there (`GONG_NEEDS_ALL`), that is a failure."""
    if os.environ.get("GONG_NEEDS_ALL"):
        pytest.fail(why)
    pytest.skip(why)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport():
    """Apply the same rule to `skipif`, `importorskip` and the skips of gong's own fixtures."""
    report = yield
    if os.environ.get("GONG_NEEDS_ALL") and report.skipped and isinstance(report.longrepr, tuple):
        *_, reason = report.longrepr
        if _MISSING_PACKAGE.search(reason):
            report.outcome, report.longrepr = "failed", f"GONG_NEEDS_ALL is set. {reason}"
    return report


def pytest_terminal_summary(terminalreporter):
    """Tell `.ci/run` if no test has passed."""
    if _ALL_SKIPPED and not terminalreporter.stats.get("passed"):
        Path(_ALL_SKIPPED).write_text("yes")
