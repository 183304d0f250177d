"""Store a constant such as `UNSET = Unset()` by its name, like a member of an enum.

Such an object means nothing but its identity. A copy of it would fail `value is UNSET` on all members
alike, so no comparison could notice that.
"""

from collections.abc import Iterable
from copy import copy
from importlib.machinery import ModuleSpec
from types import GetSetDescriptorType, MemberDescriptorType, ModuleType, NoneType
from typing import Final

from gong.introspection.parts import attributes_of
from gong.outside_state import Reachable

_OF_MODULES: Final = (ModuleType, ModuleSpec, GetSetDescriptorType, MemberDescriptorType, NoneType)
"""Most namespaces have these, and none is a label."""


class SentinelName(str):
    """Stands for a sentinel while it is encoded."""

    __slots__ = ()


class Sentinels:
    """The sentinels that the methods of a class can reach. A change of one is reported."""

    def __init__(self, root: type, spaces: Iterable[type | ModuleType]) -> None:
        self.by_name: Final[dict[str, object]] = {}
        self._names: dict[int, SentinelName] = {}
        members = (member for space in spaces for member in list(vars(space).items()))
        labels = [(name, value) for name, value in members if _may_be_a_label(value)]
        reached = set(map(id, Reachable(root).objects())) if labels else set()
        for name, value in labels:
            is_sentinel = id(value) in reached and _is_only_a_label(value)
            if is_sentinel and self.by_name.setdefault(name, value) is value:
                self._names.setdefault(id(value), SentinelName(name))
        self.kinds: Final = frozenset(map(type, self.by_name.values()))

    def marked(self, value: object) -> object:
        """Return the name of a sentinel, and any other value as it is."""
        return self._names.get(id(value), value)

    def copied(self, value: object) -> object:
        """Return what the members compare, since one may have a copy from a snapshot of 0.7.0."""
        if id(value) in self._names and type(value) not in (object, sentinel):
            return copy(value)
        return self.marked(value)


def _may_be_a_label(value: object) -> bool:
    """Whether a value is compared by identity. This spares most classes a walk through their tables."""
    kind = type(value)
    if kind in (object, sentinel):
        return True
    if kind in _OF_MODULES or kind.__base__ is not object or callable(value):
        return False
    return kind.__eq__ is object.__eq__


def _is_only_a_label(value: object) -> bool:
    """Whether a value that `_may_be_a_label` visibly has no state but strings."""
    kind = type(value)
    if kind in (object, sentinel):
        return True
    try:
        object.__new__(kind)
    except TypeError:  # it is written in C
        return False
    return all(type(it) is str for it in attributes_of(value).values())
