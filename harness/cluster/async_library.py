"""Decide whether an adapter's `async def` methods run on Trio or on asyncio.

An adapter can say so with `async_library`. Otherwise gong follows the imports of the adapter's
module, breadth first, and chooses the library that it meets first. An adapter that imports asyncpg
therefore runs on asyncio. Trio wins a tie, and is also chosen if neither library is imported.
"""

import sys
from collections.abc import Iterable, Iterator
from functools import cache
from inspect import isclass, isfunction, ismodule
from typing import Any, Final

from gong.harness.cluster.interface import System

_NOT_FOLLOWED: Final = frozenset({"gong", "pytest", "_pytest", *sys.stdlib_module_names})
"""Packages whose own imports say nothing about an adapter's clients."""

_NEEDS_ASYNCIO: Final = ("no running event loop", "no current event loop", "unrecognized yield")
"""Parts of the errors that asyncio code raises when it runs outside an asyncio loop."""


def uses_asyncio(system: System) -> bool:
    """Return whether the adapter's async methods, and those of its clients, run on asyncio."""
    if system.async_library is not None:
        return system.async_library == "asyncio"
    return _imports_asyncio(type(system))


def needs_asyncio(error: BaseException) -> bool:
    """Return whether the error was raised because asyncio code ran outside an asyncio loop."""
    return isinstance(error, RuntimeError | TypeError) and any(
        part in str(error) for part in _NEEDS_ASYNCIO
    )


@cache
def _imports_asyncio(adapter: type) -> bool:
    # The module of an adapter's file may not be in sys.modules, but its functions refer to it.
    namespaces = [
        member.__globals__
        for base in adapter.__mro__
        if base is not System and issubclass(base, System)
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


def _packages_in(namespaces: Iterable[dict[str, Any]]) -> Iterator[str]:
    """Yield the top-level packages of the modules, classes and functions in the namespaces."""
    for namespace in namespaces:
        for value in list(namespace.values()):
            if ismodule(value):
                yield value.__name__.partition(".")[0]
            elif isclass(value) or isfunction(value):
                yield str(value.__module__).partition(".")[0]
