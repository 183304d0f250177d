"""Detect loops that await while iterating over a container whose contents get swapped.

    for client in CLIENTS:              CLIENTS = {} at module level
        await client.send_all(news)     another host runs here, with its own CLIENTS

When this host continues, the container has its contents back. However, an iterator over a dict, set
or deque depends on the container's internal layout, which is usually but not always restored. If it
is not, the loop would skip items and the program would be blamed for it.
"""

import gc
from collections import Counter, OrderedDict, deque
from functools import cache
from sys import getrefcount
from typing import Any, Final

_DICTS: Final[tuple[dict[str, str], ...]] = ({}, OrderedDict())
_LOOPS: Final = frozenset(
    type(iter(view)) for one in _DICTS for view in (one.keys(), one.values(), one.items())
) | {type(iter(set[str]())), type(iter(deque[str]()))}


@cache
def _may_loop(kind: type) -> bool:
    """Whether objects of this type are iterators or coroutines, and so may contain a loop."""
    return hasattr(kind, "__await__") or hasattr(kind, "__next__")


class Loops:
    """The loops that are in progress in one incarnation."""

    def __init__(self, emptied: Counter[int]) -> None:
        """`emptied` counts how often each container, by `id`, was cleared and refilled."""
        self._emptied = emptied
        self._found: dict[int, tuple[Any, Any, object]] = {}
        """For each iterator: the iterator, its container, and its remaining items."""

    def look(self, coroutine: object) -> None:
        """Record the loops in a task of this incarnation that has just taken a step."""
        met: set[int] = set()
        to_do: list[object] = [coroutine]
        while to_do:
            for value in gc.get_referents(to_do.pop()):
                kind = type(value)
                if not _may_loop(kind):  # type: ignore[arg-type]  # mypy: a class has no hash
                    continue
                if kind in _LOOPS:
                    behind = gc.get_referents(value)
                    containers = [c for c in behind if isinstance(c, dict | set | deque)]
                    if containers:  # otherwise the iterator is exhausted
                        found = value, containers[0], self._to_come(value, containers[0])
                        self._found[id(value)] = found
                elif id(value) not in met:
                    met.add(id(value))
                    to_do.append(value)

    def lost(self) -> object | None:
        """Return a container whose iterator would not continue correctly, if there is one."""
        for key in list(self._found):
            # Do not pass a variable, because such an argument may not be counted.
            if getrefcount(self._found[key][0]) <= _OURS:
                del self._found[key]  # the loop is over
                continue
            iterator, container, to_come = self._found[key]
            if self._to_come(iterator, container) != to_come:
                return container  # type: ignore[no-any-return]
        return None

    def _to_come(self, iterator: Any, container: Any) -> object:  # noqa: ANN401 - of any kind
        if isinstance(container, deque):
            return self._emptied[id(container)]
        try:
            # Use the pickle protocol, which does not advance the iterator.
            return [id(value) for value in iterator.__reduce__()[1][0]]
        except RuntimeError:
            return None  # the program changed the container, which Python will report


_OURS: Final = 2
"""The references to an iterator that this module holds: the tuple and an argument."""
