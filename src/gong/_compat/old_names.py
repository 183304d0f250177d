"""Keep old import paths and names working, such as `from checker import check`.

`gong-old-names.pth` installs a finder after all others. It calls this module only when no other
finder knows `checker`, `clients`, `harness`, `history` or `node`, so a project's own package of
that name always takes precedence. An old path yields the same module object as the new path, not a
copy.
"""

import sys
import warnings
from collections.abc import Mapping, Sequence
from functools import partial
from importlib import import_module
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from importlib.util import find_spec as find_new
from operator import attrgetter
from types import CodeType, ModuleType
from typing import Any, Final

from gong._compat.moved_modules import MOVED, MOVED_BEFORE_GONG
from gong._compat.renamed import GONE, RENAMED

PARTS: Final = frozenset({"checker", "clients", "harness", "history", "node"})

_PYTEST_PLUGIN: Final = "harness.simulation.pytest_plugin"


def find_spec(
    name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
) -> ModuleSpec | None:
    """Return the spec for an old top-level name, unless a later finder has a package for it."""
    if name not in PARTS:
        return None
    for finder in _later_finders():
        theirs: ModuleSpec | None = finder.find_spec(name, path, target)
        if theirs is not None:
            return theirs
    warnings.warn(
        f"`import {name}` is now `import gong.{name}`; the old name is deprecated",
        DeprecationWarning,
        stacklevel=3,  # skip the line in the .pth; import system frames do not count
    )
    if _WITHIN not in sys.meta_path:
        sys.meta_path.insert(0, _WITHIN)
    return _spec(name)


def find_moved(name: str) -> ModuleSpec | None:
    """Return the spec for an old path of a moved module, or None if no module had that path.

    `gong/__init__.py` installs a finder that calls this after the normal import has failed.
    """
    old = name.removeprefix("gong.")
    new = _follow(MOVED, old)
    had_modules = any(module.startswith(f"{old}.") for module in MOVED)
    if new == old:
        return ModuleSpec(name, None, is_package=True) if had_modules else None
    found = find_new(f"gong.{new}")
    if found is None:
        return None
    was_package = had_modules or found.submodule_search_locations is not None
    loader = _MovedPackage if was_package else _Alias
    return ModuleSpec(name, loader(found.name), is_package=was_package)


def _follow(moves: Mapping[str, str], old: str) -> str:
    """Return the path of a module after its own move, or else after that of its nearest package."""
    moved = old
    while moved and moved not in moves:
        moved = moved.rpartition(".")[0]
    return moves[moved] + old.removeprefix(moved) if moved else old


class _Alias(Loader):
    """Loads a module under a second name."""

    def __init__(self, name: str) -> None:
        self._name = name

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        module = import_module(self._name)
        # The import system overwrites the module's spec with the alias's; `exec_module` restores it.
        self._spec = module.__spec__
        return module

    def exec_module(self, module: ModuleType) -> None:
        module.__spec__ = self._spec
        add_old_names(module)


class _MovedPackage(Loader):
    """Offers the names of a package under its old path.

    An alias would share the package's `__path__`, through which Python would load second copies of
    its modules.
    """

    def __init__(self, name: str) -> None:
        self._name = name

    def exec_module(self, module: ModuleType) -> None:
        new = import_module(self._name)
        add_old_names(new)
        vars(module).update(__getattr__=partial(getattr, new), __dir__=partial(dir, new))
        public = [name for name in dir(new) if not name.startswith("_")]
        public += RENAMED.get(self._name.removeprefix("gong."), ())
        is_lazy = "__dir__" in vars(new)  # see `gong.on_demand`
        vars(module)["__all__"] = new.__all__ if is_lazy else public


def _later_finders() -> list[Any]:
    """Return the finders after ours. Ours may occur twice, since .pth files can be read again."""
    is_ours = [type(finder).__name__ == "GongOldNames" for finder in sys.meta_path]
    first = is_ours.index(True)
    return [finder for finder in sys.meta_path[first:] if type(finder).__name__ != "GongOldNames"]


def _spec(name: str) -> ModuleSpec | None:
    new = find_new(f"gong.{_follow(MOVED, _follow(MOVED_BEFORE_GONG, name))}")
    if new is None:
        return None
    spec = ModuleSpec(
        name, _Loader(new), origin=new.origin, is_package=new.submodule_search_locations is not None
    )
    spec.submodule_search_locations = new.submodule_search_locations
    return spec


class _Within(MetaPathFinder):
    """Finds the submodules of a package imported by its old name.

    Without it, Python would find them through the package's `__path__` and load second copies.
    """

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        top, _, rest = fullname.partition(".")
        if (
            not rest
            or top not in PARTS
            or sys.modules.get(top) is not sys.modules.get(f"gong.{top}")
        ):
            return None
        return _spec(fullname)


_WITHIN: Final = _Within()


class _Loader(Loader):
    """Returns the module that has the new name."""

    def __init__(self, new: ModuleSpec) -> None:
        self._new = new

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        if spec.name == _PYTEST_PLUGIN:
            return _empty_plugin(spec.name)
        module = import_module(self._new.name)
        # The import system writes the old name over this one; `exec_module` puts it back.
        self._its_own = module.__spec__
        return module

    def exec_module(self, module: ModuleType) -> None:
        """Restore the module's spec, and register its loaded submodules under their old names.

        Otherwise, importing a submodule by its old name would bind it as an attribute of its
        package again, which could replace a function of the same name, such as `checker.check`.
        """
        if module.__name__ == _PYTEST_PLUGIN:
            return
        module.__spec__ = self._its_own
        add_old_names(module)
        within = f"{self._new.name}."
        for name, loaded in list(sys.modules.items()):
            old = name.removeprefix("gong.")
            if name.startswith(within) and old != _PYTEST_PLUGIN:
                sys.modules.setdefault(old, loaded)
                add_old_names(loaded)
        for old, new in (MOVED_BEFORE_GONG | MOVED).items():
            if f"gong.{new}" in sys.modules:
                _put(old, sys.modules[f"gong.{new}"])

    def get_code(self, fullname: str) -> CodeType | None:
        """Return the module's code, which `python -m harness` needs."""
        loader: Any = self._new.loader
        code: CodeType | None = loader.get_code(self._new.name)
        return code


def _put(old: str, module: ModuleType) -> None:
    """Register a module under its old name and in its old package.

    `import checker.culprit as culprit` looks for an attribute of the package.
    """
    sys.modules.setdefault(old, module)
    add_old_names(module)
    package, _, name = old.rpartition(".")
    if package in sys.modules and not hasattr(sys.modules[package], name):
        setattr(sys.modules[package], name, module)


def add_old_names(module: ModuleType) -> None:
    """Make the renamed names of a module available, unless it has a `__getattr__` of its own."""
    name = module.__name__.removeprefix("gong.")
    renamed = RENAMED.get(name, {})
    if "__getattr__" in vars(module) or not (
        renamed or any(g.startswith(f"{name}.") for g in GONE)
    ):
        return
    vars(module)["__getattr__"] = partial(find_renamed, module.__name__)


def find_renamed(module: str, attribute: str) -> Any:  # noqa: ANN401 - any attribute
    """Return what a module used to offer under this name, or raise AttributeError."""
    name = module.removeprefix("gong.")
    if new := RENAMED.get(name, {}).get(attribute):
        place, _, new = new.rpartition(":")
        return attrgetter(new)(import_module(f"gong.{place or name}"))
    if instead := GONE.get(f"{name}.{attribute}"):
        raise ImportError(f"{name}.{attribute} has been removed: {instead}")
    raise AttributeError(f"module {module!r} has no attribute {attribute!r}")


def _empty_plugin(name: str) -> ModuleType:
    """Return a stand-in that forwards attributes to the pytest plugin but has no hooks to register.

    pytest now finds the plugin through an entry point, and refuses to register a plugin twice.
    """
    empty = ModuleType(name, "Registered by gong's entry point.")
    vars(empty)["__getattr__"] = lambda found: getattr(import_module(f"gong.{name}"), found)
    return empty
