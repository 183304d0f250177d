"""Find an adapter by the name that is passed to `gong run --system`.

etcd, nats, …                a module of this package
etcd:serializable            another class in that module
my_adapter.py:System         a class in the user's file, or package.module:System
maelstrom:./node.py          a program that speaks Maelstrom's protocol on stdin and stdout
"""

import re
import sys
from importlib import import_module
from inspect import isabstract, isclass
from pathlib import Path
from types import ModuleType
from typing import Final, cast

lazy from gong.checker.support.spelling import suggestion
lazy from gong.checker.support.user_code import module_from_file
lazy from gong.harness.adapters import System
lazy from gong.harness.maelstrom.protocol import adapter as nodes
lazy from gong.harness.store.adapter import OwnStore

_DEFAULTS: Final = dict.fromkeys(("etcd", "redis-sentinel", "zookeeper"), "Varied")
"""The class that a bare name stands for, where that is not `System`."""
SYSTEMS: Final = {
    "etcd": "etcd",
    "mariadb": "mariadb",
    "nats": "nats",
    "postgres": "postgres",
    "redis": "redis_single",
    "redis-cluster": "redis_cluster",
    "redis-sentinel": "redis_sentinel",
    "sqlite": "sqlite",
    "zookeeper": "zookeeper",
}
"""The module for each name. Its class `System` is used unless another class is named."""

OWN: Final = "gong"
"""The name of gong's own store."""
MAELSTROM: Final = "maelstrom"
MAELSTROM_TEST: Final = "maelstrom-test"
"""Followed by a colon and a program, this names the system that `gong maelstrom test` runs."""
CLIENTS_PER_NODE: Final = "clients-per-node"
"""A setting for a varied Maelstrom test, whose number of nodes is not known in advance."""
_PACKAGE: Final = "gong.harness.adapters"


class UnknownSystem(Exception):
    """The system or its adapter cannot be found or loaded. The message says what was expected."""


def find_system(name: str) -> System:
    """Return a new adapter, or raise UnknownSystem. `FILE.py` alone means `FILE.py:System`."""
    if name.removesuffix(":").endswith(".py") and not name.startswith(
        (f"{MAELSTROM}:", f"{MAELSTROM_TEST}:")
    ):
        name = f"{name.removesuffix(':')}:System"
    place, _, rest = name.partition(":")
    if place == MAELSTROM:
        if not rest.strip():
            raise UnknownSystem("maelstrom: specify the program, such as maelstrom:./node.py")
        return nodes.System(rest)
    if place == MAELSTROM_TEST:
        raise UnknownSystem(
            f"{MAELSTROM_TEST} is a whole test and not an adapter; run it with gong.Test, or use "
            f"{MAELSTROM}:PROGRAM for a lin-kv node"
        )
    if name == OWN:
        return OwnStore()
    if place in SYSTEMS:
        module = import_module(f"{_PACKAGE}.{SYSTEMS[place]}")
        return _instantiate(module, rest or _DEFAULTS.get(place, ""), name)
    if not rest:
        meant = suggestion(name, [*SYSTEMS, OWN])
        if name.endswith(".py"):
            meant = f"; if {name} defines a gong.Test, run it without --system"
        raise UnknownSystem(
            f"unknown system {name!r}: expected gong, {', '.join(SYSTEMS)} or FILE.py:CLASS{meant}"
        )
    place, _, rest = name.rpartition(":")  # a folder may have a colon in its name
    try:
        module = _from_file(Path(place)) if place.endswith(".py") else _from_module(place)
    except Exception as error:
        if isinstance(error, UnknownSystem):
            raise
        raise UnknownSystem(f"{place}: {type(error).__name__}: {error}") from error
    return _instantiate(module, rest, name)


def built_in_adapters() -> dict[str, type[System]]:
    """Return the adapters in the modules of `SYSTEMS`, by the names that `find_system` accepts."""
    found = {}
    for system, place in SYSTEMS.items():
        module = import_module(f"{_PACKAGE}.{place}")
        for name, adapter in adapters_in(module).items():
            if adapter.__module__ == module.__name__ and not name.startswith("_"):
                variant = re.sub(r"(?<=[a-z\d])(?=[A-Z])", "-", name).lower()
                is_default = name in ("System", _DEFAULTS.get(system))
                found[system if is_default else f"{system}:{variant}"] = adapter
    return found


def adapters_in(module: ModuleType) -> dict[str, type[System]]:
    """Return the adapter classes among a module's global variables."""
    return {
        name: cast("type[System]", value)
        for name, value in vars(module).items()
        if isclass(value) and System in value.__mro__[1:]  # issubclass would ask every subclass
    }


def _from_file(path: Path) -> ModuleType:
    if not path.is_file():
        raise UnknownSystem(f"{path}: there is no such file")
    return module_from_file(path)


def _from_module(place: str) -> ModuleType:
    if str(Path.cwd()) not in sys.path:
        # A console script does not search the working directory.
        sys.path.insert(0, str(Path.cwd()))
    return import_module(place)


def _instantiate(module: ModuleType, wanted: str, name: str) -> System:
    """Instantiate the class `wanted` (by default `System`), ignoring case, `-` and `_`."""
    found = adapters_in(module)
    adapter = {_plain(each): value for each, value in found.items()}.get(_plain(wanted or "System"))
    if adapter is None:
        there = ", ".join(found) or "none; if the file defines a gong.Test, run it without --system"
        raise UnknownSystem(
            f"{name}: there is no adapter class {wanted or 'System'}; available classes: {there}"
        )
    if isabstract(adapter):
        missing = ", ".join(sorted(adapter.__abstractmethods__))
        raise UnknownSystem(f"{name}: {adapter.__name__} does not implement {missing}")
    try:
        return adapter()
    except Exception as error:
        raise UnknownSystem(f"{name}: {type(error).__name__}: {error}") from error


def _plain(name: str) -> str:
    return name.replace("-", "").replace("_", "").lower()
