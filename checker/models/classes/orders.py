"""Containers that show whether a method depends on the order of a dictionary or a set.

A dictionary remembers the order of its insertions. After concurrent insertions, each of their orders is
therefore another state for ever, and a search drowns in them. But that order cannot matter as long as no
method iterates over the dictionary. An `Unordered` dictionary has one snapshot for all orders, and notes
any attempt to see one.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from operator import itemgetter
from typing import Any, ClassVar, Final

observed: Final[ContextVar[list[str] | None]] = ContextVar("observed", default=None)
"""While a method runs, the attributes over which it has iterated."""

_ITERATING: Final = (
    "__iter__", "__reversed__", "__repr__", "__or__", "__ror__", "keys", "values", "items",
    "popitem", "copy", "__copy__",
)  # fmt: skip
"""`dict(other)`, `update` and `**` also call these, because `__iter__` is replaced."""


class Unordered(dict[Any, Any]):
    """The dictionary in one attribute of a model's object."""

    attribute: str

    def __reduce_ex__(self, protocol: object) -> tuple[Any, ...]:
        return parts_of_unordered(self)

    def __setstate__(self, items: dict[Any, Any]) -> None:
        dict.update(self, items)


def _noting(base: type, name: str) -> Callable[..., Any]:
    def method(self: Unordered, *arguments: object) -> object:
        if (names := observed.get()) is not None:
            names.append(self.attribute)
        if name in ("copy", "__copy__", "__or__", "__ror__"):  # these would call `type(self)`
            return getattr(base, name)(_plain(self), *arguments)
        return getattr(base, name)(self, *arguments)

    return method


def _variant(base: type) -> type:
    methods = {name: _noting(base, name) for name in _ITERATING if hasattr(base, name)}
    return type(base.__name__, (Unordered,) if base is dict else (Unordered, base), methods)


_UNORDERED: Final[dict[type, type]] = {
    base: _variant(base) for base in (dict, defaultdict, Counter)
}
_PLAIN: Final = {variant: base for base, variant in _UNORDERED.items()}
UNORDERED_TYPES: Final = frozenset(_PLAIN)


def unordered(attribute: str, base: type, factory: object) -> Unordered:
    """Return an empty dictionary that behaves like one of the type `base`."""
    made: Unordered = _UNORDERED[base](factory) if base is defaultdict else _UNORDERED[base]()
    made.attribute = attribute
    return made


def parts_of_unordered(value: Unordered) -> tuple[Any, tuple[Any, ...], dict[Any, Any]]:
    """Return the function and arguments that create an empty one, and the items in a fixed order."""
    factory = getattr(value, "default_factory", None)
    return unordered, (value.attribute, _PLAIN[type(value)], factory), _sorted(value)


def without_order(attribute: str, value: object) -> Unordered | None:
    """Return an `Unordered` copy of a dictionary, or None for any other value."""
    if not isinstance(value, dict) or type(value) not in _UNORDERED:
        return None
    made = unordered(attribute, type(value), getattr(value, "default_factory", None))
    dict.update(made, value)
    return made


def _plain(value: Any) -> Any:  # noqa: ANN401 - an `Unordered` of any kind
    base = _PLAIN[type(value)]
    made = base(value.default_factory) if base is defaultdict else base()
    dict.update(made, dict.items(value))
    return made


def _sorted(value: Unordered) -> dict[Any, Any]:
    """Any order is correct. One that depends only on the keys lets more states be equal."""
    kinds = set(map(type, dict.keys(value)))
    if kinds in ({str}, {int}):
        return dict(sorted(dict.items(value), key=itemgetter(0)))
    return dict(sorted(dict.items(value), key=lambda pair: repr(pair[0])))


class Ascending(set[Any]):
    """A set that is iterated in a fixed order, as are the sets that are computed from it."""

    is_reversed: ClassVar[bool] = False

    def __iter__(self) -> Iterator[Any]:
        return iter(sorted(set.__iter__(self), key=repr, reverse=self.is_reversed))

    def pop(self) -> Any:  # noqa: ANN401 - any element
        """Remove the first element."""
        if not self:
            return set.pop(self)
        self.remove(first := next(iter(self)))
        return first


class Descending(Ascending):
    """A set that is iterated in the opposite order."""

    is_reversed = True


def _keeping_type(name: str) -> Callable[..., Any]:
    def method(self: Ascending, *others: object) -> object:
        found = getattr(set, name)(self, *others)
        return found if found is NotImplemented else type(self)(found)

    return method


for _name in (
    "copy",
    "difference",
    "intersection",
    "union",
    "__sub__",
    "__rsub__",
    "__and__",
    "__or__",
):
    setattr(Ascending, _name, _keeping_type(_name))
