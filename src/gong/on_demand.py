"""Lazy exports: a package imports each name on first use, so a program loads only what it needs.

    if TYPE_CHECKING:
        from package.errors import Error as Error
    else:
        __getattr__, __dir__, __all__ = names_of(__name__, {"errors": "Error"})

A function that has the same name as a submodule must be imported eagerly, above this block. Loading
the submodule sets a package attribute of that name, after which Python no longer calls
`__getattr__` for it.
"""

import sys
from collections.abc import Callable, Mapping
from functools import partial
from importlib import import_module
from importlib.util import find_spec
from types import ModuleType
from typing import Any


def names_of(
    package: str, where: Mapping[str, str]
) -> tuple[Callable[[str], Any], Callable[[], list[str]], list[str]]:
    """Return a package's `__getattr__`, `__dir__` (see PEP 562) and `__all__`.

    `where` maps each submodule to its public names, separated by spaces.
    """
    modules = {name: module for module, names in where.items() for name in names.split()}

    def find(name: str) -> Any:  # noqa: ANN401 - any attribute
        if name in modules:
            found = getattr(import_module(f"{package}.{modules[name]}"), name)
            setattr(sys.modules[package], name, found)
            return found
        return _submodule(package, name)

    def everything() -> list[str]:
        parts = (module.partition(".")[0] for module in modules.values())
        return sorted({*vars(sys.modules[package]), *modules, *parts})

    return find, everything, list(modules)


def submodules_of(package: str) -> Callable[[str], ModuleType]:
    """Return a `__getattr__` with which `package.module` works before the module is imported.

    Hide it from type checkers, which would otherwise accept any name in the package.
    """
    return partial(_submodule, package)


def _submodule(package: str, name: str) -> ModuleType:
    if name.startswith("_") or find_spec(f"{package}.{name}") is None:
        raise AttributeError(f"module {package!r} has no attribute {name!r}")
    return import_module(f"{package}.{name}")
