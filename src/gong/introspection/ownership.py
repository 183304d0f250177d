"""Decide which code is the user's.

The *user's code* is everything apart from gong and the standard library, so a model may come from an installed
package. The *project* is narrower. It leaves out installed packages, whose caches may change with every call.

A module's name may be any object, because a function that `exec` has defined may have None.
"""

import os
import sys
from collections.abc import Iterable
from contextlib import suppress
from functools import cache, cached_property
from pathlib import Path
from typing import Any, Final
lazy from importlib.metadata import distributions

_STANDARD_FOLDER: Final = os.path.dirname(os.__file__)  # noqa: PTH120 - a prefix


def package_of(module: object) -> str:
    """Return the top-level package in a module's name."""
    return str(module).partition(".")[0]


def is_standard_module(module: object) -> bool:
    """Whether this is the name of a module of the standard library."""
    return package_of(module) in sys.stdlib_module_names


def is_users_module(module: object) -> bool:
    """Whether this name belongs neither to gong nor to the standard library."""
    return package_of(module) != "gong" and not is_standard_module(module)


def is_users_namespace(namespace: dict[str, Any]) -> bool:
    """Whether these are the globals of the user's code, even if its file has a name such as `queue.py`."""
    return _is_users_file(str(namespace.get("__name__")), str(namespace.get("__file__") or ""))


@cache  # a trace function asks for every call
def _is_users_file(module: str, file: str) -> bool:
    if file and is_standard_module(module):
        return not file.startswith(_STANDARD_FOLDER)
    return is_users_module(module)


def is_installed(file: str) -> bool:
    """Whether a file belongs to an installed package."""
    return "site-packages" in file or "dist-packages" in file


def is_project_module(module: object) -> bool:
    """Whether the module with this name is the user's, and is not installed."""
    if not is_users_module(module):
        return False
    return not is_installed(str(getattr(sys.modules.get(str(module)), "__file__", "")))


def is_program(module: str | None) -> bool:
    """Whether a module is the main one, is in the project, or was installed as by `pip install .`."""
    if not module or not is_users_module(module):
        return False
    if module == "__main__" or is_project_module(module):
        return True
    return package_of(module) in _installed_from_directories()


class OwnCode:
    """The project, and the installed distributions that are the user's own.

    These are the distributions of some given modules, and those that did not come from an index.
    """

    def __init__(self, modules: Iterable[str]) -> None:
        self._given = set(map(package_of, modules))

    def __contains__(self, module: str) -> bool:
        """Whether a module, which is not one of the standard library, is the user's own."""
        if package_of(module) in self._given or not self._is_installed(module):
            return True
        return package_of(module) in self._installed

    def load(self) -> None:
        """Read the lists of installed files now, so that no later question causes an import."""
        _ = self._installed_elsewhere, self._installed

    def _is_installed(self, module: str) -> bool:
        location = _location_of(module)
        return is_installed(location) or str(Path(location).absolute()) in self._installed_elsewhere

    @cached_property
    def _installed_elsewhere(self) -> set[str]:
        """The files that `pip install --target` has put in a folder, perhaps beside the project's."""
        found = set[str]()
        for folder in (Path(it).absolute() for it in map(str, sys.path) if not is_installed(it)):
            for record in folder.glob("*.dist-info/RECORD"):
                with suppress(OSError):  # its modules then count as the user's
                    files = _files_in(record.read_text(errors="replace"))
                    found.update(f"{folder}/{file}" for file in files)
        return found

    @cached_property
    def _installed(self) -> set[str]:
        is_any_installed = bool(self._installed_elsewhere) or any(
            is_installed(_location_of(package)) for package in self._given
        )
        found = set[str]()
        for distribution in distributions():
            # conda builds its packages from directories.
            is_direct = bool(distribution.read_text("direct_url.json")) and "conda" not in (
                distribution.read_text("INSTALLER") or ""
            )
            if is_direct or is_any_installed:
                packages = _packages_in(distribution.read_text("RECORD") or "")
                if is_direct or not packages.isdisjoint(self._given):
                    found |= packages
        return found


def _location_of(module: str) -> str:
    """Return the file of a module, or the folders of a namespace package. This loads nothing."""
    for name in (module, package_of(module)):
        with suppress(AttributeError):
            namespace = object.__getattribute__(sys.modules.get(name), "__dict__")
            if location := namespace.get("__file__") or list(namespace.get("__path__", ())):
                return str(location)
    return ""


def _packages_in(record: str) -> set[str]:
    """Return the top-level names in a distribution's list of files."""
    return {path.partition("/")[0].removesuffix(".py") for path in _files_in(record)}


def _files_in(record: str) -> list[str]:
    """Return the Python files in a distribution's list of files."""
    paths = (line.partition(",")[0] for line in record.splitlines())
    return [path for path in paths if path.endswith(".py")]


@cache
def _installed_from_directories() -> frozenset[str]:
    return frozenset(
        file.parts[0].removesuffix(".py")
        for distribution in distributions()
        if '"file:' in (distribution.read_text("direct_url.json") or "")
        for file in distribution.files or ()
    )
