"""Decide whether the `async def` methods of an adapter or a fault run on Trio or on asyncio.

Either can say so with `async_library`. Otherwise gong chooses the library that their module imports.
If an adapter's module imports neither, gong follows its imports breadth first, so an adapter that
imports asyncpg runs on asyncio. It does not do that for a fault, which may share the adapter's module
and yet need Trio for the nodes' disks. Trio wins a tie, and is also chosen if neither is imported.
"""

import sys
from collections.abc import Iterable, Iterator
from functools import cache
from inspect import isclass, isfunction, ismodule
from typing import Any, Final, Literal

from gong.harness.cluster.interface import System
from gong.introspection.lazy_imports import loaded

_NOT_FOLLOWED: Final = frozenset({"gong", "pytest", "_pytest", *sys.stdlib_module_names})
"""Packages whose own imports say nothing about an adapter's clients."""

_NEEDS_ASYNCIO: Final = ("no running event loop", "no current event loop", "unrecognized yield")
"""Parts of the errors that asyncio code raises when it runs outside an asyncio loop."""


def uses_asyncio(owner: object, method: object = None) -> bool:
    """Return whether an async method of an adapter or a fault runs on asyncio.

    All methods of an adapter and of its clients use the same library.
    """
    if (library := getattr(owner, "async_library", None)) is not None:
        return bool(library == "asyncio")
    if isinstance(owner, System):
        return _imports_asyncio(type(owner))
    namespace = getattr(method, "__globals__", {})
    if namespace.get("__name__", "").startswith("gong.harness.faults."):  # the frequent case
        return False
    packages = set(_packages_in([_imported(namespace)]))
    return "asyncio" in packages and "trio" not in packages


def library_of(client: type) -> Literal["asyncio", "trio"]:
    """Return the library of a client's async methods, if its adapter is not the user's own class."""
    return "asyncio" if _imports_asyncio(client, object) else "trio"


def needs_asyncio(error: BaseException) -> bool:
    """Return whether the error was raised because asyncio code ran outside an asyncio loop."""
    return isinstance(error, RuntimeError | TypeError) and any(
        part in str(error) for part in _NEEDS_ASYNCIO
    )


@cache
def _imports_asyncio(adapter: type, root: type = System) -> bool:
    # The module of an adapter's file may not be in sys.modules, but its functions refer to it.
    namespaces = [
        _imported(member.__globals__)
        for base in adapter.__mro__
        if base is not root and issubclass(base, root)
        if root is System or not base.__module__.startswith("gong.")
        for member in vars(base).values()
        if isfunction(member)
    ]
    seen = {*_NOT_FOLLOWED, *(namespace["__name__"] for namespace in namespaces)}
    while namespaces:
        packages = set(_packages_in(namespaces))
        if packages & {"trio", "asyncio"}:
            return "trio" not in packages
        packages -= seen
        seen |= packages
        namespaces = [
            vars(module)
            for name, module in list(sys.modules.items())
            if name.partition(".")[0] in packages and ismodule(module)
        ]
    return False


def _imported(namespace: dict[str, Any]) -> dict[str, Any]:
    """Perform the lazy imports of a user's module. Those of a library may be many, and are optional."""
    return {name: loaded(namespace, name) for name in list(namespace)}


def _packages_in(namespaces: Iterable[dict[str, Any]]) -> Iterator[str]:
    """Yield the top-level packages of the modules, classes and functions in the namespaces."""
    for namespace in namespaces:
        for value in list(namespace.values()):
            if ismodule(value):
                yield value.__name__.partition(".")[0]
            elif isclass(value) or isfunction(value):
                yield str(value.__module__).partition(".")[0]
