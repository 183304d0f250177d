"""The objects that a watched method gets in place of its containers.

A stand-in holds no data, and that of a container is not a subclass of it. Code in C, which could read a subclass
without calling its methods, must therefore ask the stand-in or fail. Each access either names one entry, or is an
`Escape`. `isinstance` sees the plain class.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, MutableMapping, MutableSequence
from functools import lru_cache
from types import FunctionType, MethodType
from typing import Any, Final, NoReturn, Protocol

from gong.checker.models.watching.entries import ABSENT, EACH, PRESENT, Container, Place, is_key
from gong.checker.support.shrink_steps import Pattern

Item = Any

_OPERATORS: Final = (
    "add", "sub", "mul", "truediv", "floordiv", "mod", "divmod", "pow", "lshift", "rshift", "and",
    "or", "xor",
)  # fmt: skip

_SPECIAL: Final = (
    "eq", "ne", "lt", "le", "gt", "ge", "hash", "bool", "len", "iter", "reversed", "contains",
    "getitem", "setitem", "delitem", "repr", "str", "format", "bytes", "int", "float", "complex",
    "index", "round", "trunc", "floor", "ceil", "neg", "pos", "abs", "invert", "reduce",
    "reduce_ex", "getstate", "sizeof", "dir", "getattr", "setattr", "delattr",
    *(side + name for name in _OPERATORS for side in ("", "r", "i")),
)  # fmt: skip
"""Python looks these methods up in the class, and would give most of them a default."""

SITE: Final = "_gong_site"


class Store(Protocol):
    """The entries during one call."""

    def get(self, place: Place, pattern: Pattern) -> Item:
        """Return the value of an entry, or `ABSENT`."""

    def put(self, place: Place, pattern: Pattern, value: Item) -> None:
        """Replace the value of an entry."""

    def note(self, value: object, pattern: Pattern) -> None:
        """Examine a value that becomes a part of the object, but of no entry."""

    def escape(self, pattern: Pattern) -> NoReturn:
        """End the call. It counts as escaped even if the method catches the exception."""


class Site:
    """What a stand-in stands for."""

    __slots__ = ("container", "each", "pattern", "place", "store")

    def __init__(self, store: Store, place: Place, pattern: Pattern, container: Item) -> None:
        self.store, self.place, self.pattern, self.container = store, place, pattern, container
        self.each = (*pattern, EACH)

    def get(self, key: Item) -> Item:
        """Return the item for a key, or `ABSENT`."""
        if type(key) is not str and not is_key(key):
            self.escape()
        return self.store.get((*self.place, key), self.each)

    def put(self, key: Item, value: Item) -> None:
        """Replace the item for a key."""
        if type(key) is not str and not is_key(key):
            self.escape()
        self.store.put((*self.place, key), self.each, value)

    def escape(self) -> NoReturn:
        """End the call, because it needs more than single entries."""
        self.store.escape(self.pattern)


def _escape(self: Item, *_: object, **__: object) -> NoReturn:
    site: Site = self._gong_site
    site.escape()


class StandIn:
    """Any use is an escape, unless a subclass supports it."""

    __slots__ = (SITE,)
    _gong_site: Site

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        if self._gong_site.container is None:
            self._gong_site.escape()
        return self._gong_site.container.kind  # type: ignore[no-any-return]


for _name in _SPECIAL:
    setattr(StandIn, f"__{_name}__", _escape)


class _Collection(StandIn):
    __slots__ = ()

    def __getattr__(self, name: str) -> Callable[..., Any]:
        """Run the methods that a subclass adds on the stand-in."""
        method = getattr(self._gong_site.container.kind, name, None)
        if type(method) is not FunctionType or method.__module__ == "collections":
            self._gong_site.escape()
        return MethodType(method, self)


class _Dict(_Collection):
    __slots__ = ()

    def __contains__(self, key: Item) -> bool:
        return self._gong_site.get(key) is not ABSENT

    def __getitem__(self, key: Item) -> Item:
        site = self._gong_site
        if (value := site.get(key)) is not ABSENT:
            return value
        missing = getattr(site.container.kind, "__missing__", None)
        if missing is defaultdict.__missing__ and site.container.detail is not None:
            site.put(key, value := site.container.detail())
            return value
        if missing is None or missing is defaultdict.__missing__:
            raise KeyError(key)
        return missing(self, key)

    def __setitem__(self, key: Item, value: Item) -> None:
        self._gong_site.put(key, value)

    def __delitem__(self, key: Item) -> None:
        if key not in self and not issubclass(self._gong_site.container.kind, Counter):
            raise KeyError(key)
        self._gong_site.put(key, ABSENT)

    def get(self, key: Item, default: Item = None, /) -> Item:
        value = self._gong_site.get(key)
        return default if value is ABSENT else value

    def setdefault(self, key: Item, default: Item = None, /) -> Item:
        if (value := self._gong_site.get(key)) is ABSENT:
            self._gong_site.put(key, value := default)
        return value

    def pop(self, key: Item, default: Item = ABSENT, /) -> Item:
        if (value := self._gong_site.get(key)) is not ABSENT:
            self._gong_site.put(key, ABSENT)
            return value
        if default is ABSENT:
            raise KeyError(key)
        return default

    def update(self, other: Item = (), /, **named: Item) -> None:
        if issubclass(self._gong_site.container.kind, Counter) or type(other) not in (dict, tuple):
            self._gong_site.escape()
        for key, value in [*dict(other).items(), *named.items()]:
            self._gong_site.put(key, value)


class _Set(_Collection):
    __slots__ = ()

    def __contains__(self, element: Item) -> bool:
        return self._gong_site.get(element) is not ABSENT

    def add(self, element: Item, /) -> None:
        self._gong_site.put(element, PRESENT)

    def discard(self, element: Item, /) -> None:
        self._gong_site.put(element, ABSENT)

    def remove(self, element: Item, /) -> None:
        if element not in self:
            raise KeyError(element)
        self._gong_site.put(element, ABSENT)

    def update(self, elements: Iterable[Item], /) -> None:
        for element in elements:
            self._gong_site.put(element, PRESENT)


class _List(_Collection):
    """A list of constant length."""

    __slots__ = ()

    def __len__(self) -> int:
        return self._gong_site.container.detail  # type: ignore[no-any-return]

    def __getitem__(self, index: Item) -> Item:
        return self._gong_site.get(_position(self._gong_site, index, "list"))

    def __setitem__(self, index: Item, value: Item) -> None:
        self._gong_site.put(_position(self._gong_site, index, "list assignment"), value)


def _position(site: Site, index: Item, what: str) -> int:
    if type(index) is not int:
        site.escape()
    length: int = site.container.detail
    if not -length <= index < length:
        raise IndexError(f"{what} index out of range")
    return index % length


MutableMapping.register(_Dict)  # `match` reads a flag of the class, which these set
MutableSequence.register(_List)


class Number(StandIn):
    """A number whose value is not known. It can be added to."""

    __slots__ = ()

    def __add__(self, other: object) -> Number:
        if type(other) not in (int, float, bool):
            self._gong_site.escape()
        return self

    __radd__ = __iadd__ = __sub__ = __isub__ = __add__


class Log(StandIn):
    """A list whose items are not known. It can be appended to."""

    __slots__ = ()

    def append(self, item: object, /) -> None:
        """Forget the item."""
        self._gong_site.store.note(item, self._gong_site.pattern)


@lru_cache(maxsize=256)
def _watched_class(kind: type, names: tuple[str, ...]) -> type:
    """Return a subclass whose attributes are entries. `super` and the properties of the class work as usual."""

    def attribute(name: str) -> property:
        def get(self: Item) -> Item:
            site = self._gong_site
            return site.store.get((*site.place, name), (*site.pattern, name))

        def put(self: Item, value: Item) -> None:
            site = self._gong_site
            site.store.put((*site.place, name), (*site.pattern, name), value)

        return property(get, put, _escape)

    members: dict[str, object] = {name: attribute(name) for name in names}
    members |= dict.fromkeys(("__reduce__", "__reduce_ex__", "__getstate__", "__dir__"), _escape)
    members |= {
        "__slots__": (SITE,),
        "__dict__": property(_escape, _escape),
        "__class__": property(lambda _: kind, _escape),
        "__module__": kind.__module__,
        "__qualname__": kind.__qualname__,
    }
    return type(kind)(kind.__name__, (kind,), members)


_COLLECTIONS: Final[dict[type, type]] = {dict: _Dict, set: _Set, list: _List}


def class_for(container: Container) -> type:
    """Return the class of the stand-in for a container."""
    return _COLLECTIONS.get(container.base) or _watched_class(container.kind, container.detail)


def stand_in(kind: type, site: Site) -> Item:
    """Create a stand-in, without running any constructor."""
    made: object = object.__new__(kind)
    object.__setattr__(made, SITE, site)
    return made
