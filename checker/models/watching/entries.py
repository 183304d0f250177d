"""Take an object apart into entries, and put it together again.

An *entry* is an attribute, an item of a dictionary or a list, or the membership of one element in a set. Its
*place* is the attribute names and keys that lead to it, and its *pattern* is its place with `EACH` for every key.
A `Layout` says which patterns are split further. The object itself is at the empty place, and is always split.

Invariant: no two entries refer to the same mutable object, so a change of one leaves the others as they were.
"""

from abc import ABCMeta
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Hashable, Iterable, Mapping
from copyreg import dispatch_table
from enum import Enum
from functools import lru_cache
from types import FunctionType, MemberDescriptorType
from typing import Any, Final, Generic, final

from msgspec import Struct

from gong.checker.models.classes.locks import LOCKS
from gong.checker.models.classes.snapshots import (
    UncopyableError,
    is_constant,
    restored,
    snapshot_and_parts,
)
from gong.checker.support.shrink_steps import Layout, Pattern
from gong.introspection.parts import attributes_of

Place = tuple[Hashable, ...]

Content = Any
"""What an entry holds: a `Snapshot`, a `Container`, a `Mark`, or a value of one of the `VERBATIM` types."""

EACH: Final = "*"

VERBATIM: Final = frozenset({type(None), int, str, bytes})
"""Equal values of these types cannot be told apart. That is not so for 1, 1.0 and True."""

_KEYS: Final = VERBATIM | {bool}

_BUILT_IN: Final = (object, dict, defaultdict, Counter, OrderedDict, set, list, Generic)

_HARMLESS: Final = frozenset({
    "__init__", "__missing__", "__repr__", "__annotate__", "__annotate_func__",
})  # fmt: skip
"""The special methods that a subclass of a container may define."""

_AS_IN_OBJECT: Final = (
    "__new__", "__reduce__", "__reduce_ex__", "__getstate__", "__setstate__", "__getattribute__",
    "__getattr__", "__setattr__", "__delattr__", "__del__",
)  # fmt: skip


@final
class Mark:
    """A content that is not the copy of a value."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __repr__(self) -> str:
        return self._name


ABSENT: Final = Mark("absent")
PRESENT: Final = Mark("present")
"""The element is in its set."""
UNREAD: Final = Mark("any value")
NUMBER: Final = Mark("any number")
LOG: Final = Mark("any list")


class Container(Struct, frozen=True):
    """The content of an entry that is split further. Once an entry has it, it never changes."""

    kind: type
    base: type
    """`dict`, `set`, `list` or `object`."""
    detail: Any = None
    """The default factory of a dictionary, the length of a list, or the attribute names of an object."""


class Escape(BaseException):
    """A method has used the entries of a pattern in a way that the layout cannot describe.

    It is not an `Exception`, which the method might catch.
    """

    def __init__(self, pattern: Pattern) -> None:
        super().__init__(pattern)
        self.pattern: Final = pattern


def is_key(key: object) -> bool:
    """Whether this key is equal to its copies, and its comparisons run none of the user's code."""
    kind = type(key)
    if kind in _KEYS:
        return True
    if issubclass(kind, tuple) and kind.__eq__ is tuple.__eq__:
        return all(map(is_key, key))  # type: ignore[call-overload]
    if kind is float:
        return key == key  # noqa: PLR0124 - NaN
    return issubclass(kind, Enum) and not isinstance(kind.__eq__, FunctionType)


def container_of(value: Any) -> Container | None:  # noqa: ANN401 - any object
    """Describe a value that can be split, or return None."""
    kind: type = type(value)
    base = _base_of(kind)
    if base is object:
        names = tuple(attributes_of(value))
        is_plain = not any(_is_intercepted(kind, name) for name in names)
        return Container(kind, object, names) if is_plain else None
    if base is None or getattr(value, "__dict__", None):
        return None
    if base is list:
        return Container(kind, list, len(value))
    factory = value.default_factory if isinstance(value, defaultdict) else None
    is_plain = is_constant(factory) and all(map(is_key, value))
    return Container(kind, base, factory) if is_plain else None


@lru_cache(maxsize=256)
def _base_of(kind: type) -> type | None:
    """Return the type whose behaviour this one has, if none of its own code takes part in an access."""
    own = [one for one in kind.__mro__ if one not in _BUILT_IN]
    if type(kind) not in (type, ABCMeta) or kind in (object, *LOCKS) or kind in dispatch_table:
        return None
    base = next((one for one in (dict, set, list) if issubclass(kind, one)), None)
    if base is None:
        is_plain = all(getattr(kind, n, None) is getattr(object, n, None) for n in _AS_IN_OBJECT)
        is_written = all(isinstance(vars(one).get("__module__"), str) for one in own)
        has_hook = any("__init_subclass__" in vars(one) for one in own)
        return object if is_plain and is_written and not has_hook else None
    for one in own:
        for name, member in vars(one).items():
            is_inherited = name.startswith("__") or hasattr(base, name)
            is_code = callable(member) or isinstance(member, classmethod | property)
            if isinstance(member, MemberDescriptorType):
                return None
            if is_inherited and is_code and name not in _HARMLESS:
                return None
    return base


def _is_intercepted(kind: type, name: str) -> bool:
    member = next((vars(one)[name] for one in kind.__mro__ if name in vars(one)), None)
    return hasattr(member, "__set__") and not isinstance(member, MemberDescriptorType)


class Splitter:
    """Converts values to entries under one layout."""

    def __init__(self, layout: Layout) -> None:
        self.split: Final = frozenset({(), *layout.split})
        self._tallied, self._unread = frozenset(layout.tallied), frozenset(layout.unread)
        self.constants: Final[dict[int, object]] = {}
        """The classes and functions to which any value has referred so far, by their identities."""
        self.tallies: Final = {one[0] for one in self._tallied - self._unread if len(one) == 1}
        """The tallied attributes of the object itself that have held only numbers and lists so far."""

    def entries_of(self, values: Iterable[tuple[Place, Pattern, object]]) -> dict[Place, Content]:
        """Return the entries at and below these places.

        Raises:
            Escape: two entries share a mutable object, or a value cannot be copied.
        """
        found: dict[Place, Content] = {}
        owners: dict[int, tuple[Pattern, object]] = {}
        todo = list(values)
        for place, pattern, value in todo:  # the list grows meanwhile
            if pattern in self._unread and value is not ABSENT:
                self.note(value, pattern)
                found[place] = UNREAD
                continue
            if pattern in self._tallied and type(value) in (int, float):
                found[place] = NUMBER
                continue
            if len(pattern) == 1 and (pattern in self.split or type(value) not in (list, deque)):
                self.tallies.discard(pattern[0])
            if type(value) in VERBATIM or type(value) is Mark:
                found[place] = value
                continue
            parts: Iterable[object] = (value,)
            if pattern in self.split and (container := container_of(value)) is not None:
                found[place] = container
                self.constants.update((id(one), one) for one in _constants_of(container))
                todo += _children(place, pattern, value, container.base)
            elif pattern in self._tallied and type(value) in (list, deque):
                self.note(value, pattern)
                found[place] = LOG
            else:
                found[place], parts = self.note(value, pattern)
            for part in parts:
                if id(part) in owners:
                    raise Escape(max(pattern, owners[id(part)][0], key=len)[:-1])
                owners[id(part)] = pattern, part
        return found

    def note(self, value: object, pattern: Pattern) -> tuple[Content, Iterable[object]]:
        """Add to `constants`, and return the snapshot of a value with its mutable parts."""
        try:
            copy, parts = snapshot_and_parts(value)
        except UncopyableError:
            raise Escape(pattern[:-1]) from None
        for one in copy.constants:
            self.constants[id(one)] = one
        return copy, parts


def _constants_of(container: Container) -> tuple[object, ...]:
    return (container.kind, container.detail) if callable(container.detail) else (container.kind,)


def _children(
    place: Place,
    pattern: Pattern,
    value: Any,  # noqa: ANN401 - any container
    base: type,
) -> list[tuple[Place, Pattern, object]]:
    if base is object:
        return [((*place, n), (*pattern, n), part) for n, part in attributes_of(value).items()]
    each = (*pattern, EACH)
    if base is set:
        return [((*place, key), each, PRESENT) for key in sorted(value, key=repr)]
    items = value.items() if base is dict else enumerate(value)
    return [((*place, key), each, item) for key, item in items if item is not ABSENT]


def joined(entries: Mapping[Place, Content]) -> Any:  # noqa: ANN401 - the user's object
    """Return a plain object that has only these entries. A list has `ABSENT` in place of the others.

    An entry is left out if its container is, or has no room for it.
    """
    made: dict[Place, Any] = {}
    for place in sorted(entries, key=len):
        content = entries[place]
        if content is ABSENT:
            continue
        if place and not (place[:-1] in made and _has_room(entries[place[:-1]], place[-1])):
            continue
        value = value_of(content)
        if type(content) is Container:
            made[place] = value
        if not place:
            continue
        parent, base, key = made[place[:-1]], entries[place[:-1]].base, place[-1]
        if base is object:
            object.__setattr__(parent, str(key), value)
        elif base is set:
            parent.add(key)
        else:
            parent[key] = value
    return made[()]


def _has_room(container: Container, key: Hashable) -> bool:
    return container.base is not list or (type(key) is int and 0 <= key < container.detail)


def value_of(content: Content) -> object:
    """Return a new value for a content. A container is empty."""
    if type(content) in VERBATIM:
        return content
    if type(content) is Mark:
        return [] if content is LOG else 0
    if type(content) is not Container:
        return restored(content)
    value = content.kind.__new__(content.kind)  # type: ignore[call-overload]
    if isinstance(value, defaultdict):
        value.default_factory = content.detail
    elif content.base is list:
        value.extend([ABSENT] * content.detail)
    return value
