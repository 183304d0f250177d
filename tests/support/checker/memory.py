"""Test a memory limit in a process of its own."""

import subprocess
import sys
from collections.abc import Callable

from tests.support.paths import ROOT


def output_in_new_process(function: Callable[..., None], *arguments: int) -> str:
    """Call a module's function in a new interpreter, and return what it prints.

    A pytest worker has the peak memory of its earlier tests, which a search would need long to exceed.
    """
    name = function.__name__
    code = f"from {function.__module__} import {name}; {name}(*{arguments})"
    return subprocess.check_output([sys.executable, "-c", code], cwd=ROOT, text=True)
