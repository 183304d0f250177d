"""What the `__init__.py` of a package needs beside lazy imports. Hide it from type checkers."""

from collections.abc import Callable, Mapping
from importlib import import_module
from types import ModuleType
from typing import Final
lazy from importlib.util import find_spec

_TOOLS: Final = ("TYPE_CHECKING", "public_names", "submodules_of")


def public_names(namespace: Mapping[str, object]) -> list[str]:
    """Return the names that a package has imported for its users, for its `__all__`."""
    names = (name for name, value in namespace.items() if type(value) is not ModuleType)
    return [name for name in names if not name.startswith("_") and name not in _TOOLS]


def submodules_of(package: str) -> Callable[[str], ModuleType]:
    """Return a `__getattr__` with which `package.module` works before the module is imported."""

    def submodule(name: str) -> ModuleType:
        if name.startswith("_") or find_spec(f"{package}.{name}") is None:
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        return import_module(f"{package}.{name}")

    return submodule
