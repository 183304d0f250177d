"""What the C++ part of node offers, where a build has it."""

from importlib import import_module
from importlib.util import find_spec
from types import ModuleType
from typing import Final

_MODULE: Final = "gong.node._native"


def native_part() -> ModuleType | None:
    """See `_native.pyi`; None where nothing native was built."""
    return None if find_spec(_MODULE) is None else import_module(_MODULE)
