"""Notice that the result of a cached function has changed after it was cached.

A function with `functools.cache` computes its results again after a restart, so they need no snapshot.
But `@cache def store(): return {}` is also a common way to create one shared object. A method fills
that object within the call that has created it, so its first contents are recorded at the return of
the function. `sys.monitoring` reports that for single functions, and costs the others nothing.
"""

import sys
from collections import defaultdict
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import cache
from types import CodeType, FunctionType, MethodType
from typing import Final

from gong.node.replicated.watch.contents import Cache, Contents, Viewer
from gong.outside_state import ATOMS

_SPARE: Final = 256
"""The newest records are always kept, because another thread may be about to cache their results."""

_TOOLS: Final = (4, 3)
"""The identifiers that Python does not reserve for debuggers, coverage, profilers and optimizers."""

_UNREADABLE: Final = (_ for _ in ())
"""Stands for the results of a cache that cannot be read. Like any generator, it counts as changed."""

_listeners: Final = defaultdict[int, list[Callable[[object], None]]](list)
"""By the identity of the code, which the watch keeps alive."""


class Results:
    """The first contents of the results in the caches that one class can reach."""

    def __init__(self, is_own: Callable[[object], bool]) -> None:
        self._viewer = Viewer(is_own, opens_closures=True)
        self._caches: list[Cache] = []
        """The caches that variables had at first. Results may hold further ones."""
        self._observed: dict[int, CodeType] = {}
        self._first: dict[int, Contents] = {}
        self._records_max = 2 * _SPARE

    def watch(self, caches: list[Cache]) -> None:
        """Record the results that these caches have, and from now on those that they receive."""
        self._caches += caches
        self._observe(caches)

    def _observe(self, caches: list[Cache]) -> None:
        left = list(caches)
        while left:
            each = left.pop()
            code = _code_of(each.function)
            if code is not None and id(code) not in self._observed:
                self._observed[id(code)] = code
                _listen(code, self._on_return)
            for result in _results_in(each):
                left += self._record(result)

    def _record(self, result: object) -> list[Cache]:
        if _is_atom(result) or id(result) in self._first:
            return []
        contents = self._first[id(result)] = Contents(result, self._viewer)
        return contents.caches

    def _on_return(self, result: object) -> None:
        # The function must not fail because it is watched. A result without a record is a change.
        with suppress(MemoryError, RecursionError):
            self._observe(self._record(result))
            if len(self._first) > self._records_max:
                self._forget_evicted()

    def _forget_evicted(self) -> None:
        identities = list(self._first)
        held = set(identities[-_SPARE:])
        seen, left = set[int](), list(self._caches)
        while left:
            for result in _results_in(left.pop()):
                if id(result) not in seen and (first := self._first.get(id(result))) is not None:
                    seen.add(id(result))
                    left += first.caches
        for identity in set(identities) - held - seen:
            self._first.pop(identity, None)
        self._records_max = 2 * len(self._first)

    def have_changed(self, caches: Iterable[Cache]) -> bool:
        """Whether a result in these caches is, or may be, different from what was returned."""
        seen, left = set[int](), list(caches)
        while left:
            for result in _results_in(left.pop()):
                if _is_atom(result) or id(result) in seen:
                    continue
                seen.add(id(result))
                if (first := self._first.get(id(result))) is None:
                    if not Contents(result, self._viewer).is_immutable:
                        return True
                elif first.closed or (now := first.again(result, self._viewer)) is None:
                    return True
                else:
                    left += now.caches
        return False


def _results_in(each: Cache) -> list[object]:
    try:
        return list(each.results())
    except MemoryError:
        raise
    except Exception:  # the user has supplied the mapping
        return [_UNREADABLE]


def _is_atom(value: object) -> bool:
    return type(type(value)) is type and type(value) in ATOMS


def _code_of(function: object) -> CodeType | None:
    """Return the code whose return value is the function's result, if there is any."""
    if type(function) is MethodType:
        function = function.__func__
    return function.__code__ if type(function) is FunctionType else None


def _listen(code: CodeType, listener: Callable[[object], None]) -> None:
    if (tool := _tool()) is not None:
        _listeners[id(code)].append(listener)
        sys.monitoring.set_local_events(tool, code, sys.monitoring.events.PY_RETURN)


def _report(code: CodeType, _offset: int, result: object) -> None:
    for listener in _listeners[id(code)]:
        listener(result)


@cache
def _tool() -> int | None:
    """Return this process's identifier for `sys.monitoring`, unless other tools have taken all."""
    for tool in _TOOLS:
        with suppress(ValueError):
            sys.monitoring.use_tool_id(tool, "gong")
            sys.monitoring.register_callback(tool, sys.monitoring.events.PY_RETURN, _report)
            return tool
    return None
