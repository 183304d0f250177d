"""Notice whether a function has changed the variables of a test, which no file would preserve."""

import gc
import os
from collections.abc import Iterable
from itertools import count
from logging import Logger
from random import Random
from types import CodeType, FunctionType, ModuleType

from gong.introspection.ownership import is_project_module
from gong.introspection.parts import dictionary_of


class Variables:
    """The objects that some functions and classes of the user can reach at one moment."""

    def __init__(self, *roots: object) -> None:
        self._roots = roots
        self._objects = [*roots]
        """This list keeps them alive, so that no new object gets one of their IDs."""
        self._hidden: list[object] = [dict(os.environ)]
        """The state that is not an object of its own."""
        visited = set()
        for each in self._objects:  # the list grows
            if id(each) not in visited:
                visited.add(id(each))
                self._objects += _parts_of(each)
                if type(each) in (count, bytearray):
                    self._hidden.append(repr(each))
                elif type(each) is Random:
                    self._hidden.append(each.getstate())

    def have_changed(self) -> bool:
        """Return whether any of the objects has been replaced or modified since."""
        now = Variables(*self._roots)
        return now._hidden != self._hidden or [*map(id, now._objects)] != [*map(id, self._objects)]


def _parts_of(value: object) -> Iterable[object]:
    """Leave out libraries and gong, whose caches change with every call."""
    if isinstance(value, dict):
        named = (each for each in value.items() if not str(each[0]).startswith("__"))
        return [part for each in named for part in each]
    if isinstance(value, ModuleType):
        return [vars(value)] if is_project_module(value.__name__) else ()
    if isinstance(value, FunctionType | type) and not is_project_module(value.__module__):
        return ()
    if isinstance(value, FunctionType):
        return value.__globals__, value.__closure__, value.__defaults__
    if isinstance(value, CodeType | Logger | os.PathLike):
        return ()
    if type(value).__module__.startswith("gong."):
        return ()
    # Create the dictionary first, or a mere copy of the object would change its referents.
    return dictionary_of(value), *gc.get_referents(value)
