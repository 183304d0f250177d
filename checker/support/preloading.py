"""Keeps imports from using up a short time limit."""

from functools import cache
from importlib import import_module
from typing import Final
lazy from pkgutil import walk_packages

_SHORT_S: Final = 1.0
"""The modules that one check needs take about a tenth of this to import."""


def preload_for(time_limit_s: float | None) -> None:
    """Import the whole checker now if the limit is short. Otherwise it is imported as needed."""
    if time_limit_s is not None and time_limit_s < _SHORT_S:
        _import_checker()


@cache
def _import_checker() -> None:
    checker = import_module("gong.checker")
    for module in walk_packages(checker.__path__, "gong.checker."):
        import_module(module.name)
