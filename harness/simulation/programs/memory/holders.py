"""Holders: adapters that read and restore the contents of mutable module-level objects.

    Dictionary      a module's namespace, a dict, or the attributes of an instance
    Attributes      the attributes of a class
    Slots           an instance without a dictionary
    Sequence        a list, deque or bytearray
    Collection      a set
    Defaults        default arguments, among which functions may have to be replaced
    Cell            a closure variable, such as the state of a decorator

An image is a shallow snapshot of a holder: a plain dict, list or set that is never modified. Nested
objects have their own holders.
"""

from abc import ABC, abstractmethod
from collections import OrderedDict, deque
from collections.abc import Iterable, Iterator, Sized
from itertools import chain
from operator import is_
from types import FunctionType, LazyImportType, MemberDescriptorType
from typing import Any, Final, Protocol

Image = dict[Any, Any] | list[Any] | set[Any]

_MISSING = sentinel("_MISSING")


class Contents(Sized, Iterable[Any], Protocol):
    """A live view of a holder, which yields the current contents each time it is iterated."""


class Holder(ABC):
    """Reads and restores the contents of one object."""

    is_namespace = False
    """Whether the keys are identifiers, so that messages can name each entry."""

    has_loops = False
    """Whether `write` can invalidate iterators over the object."""

    def __init__(self, target: Any, name: str) -> None:  # noqa: ANN401 - whatever a module has
        self.target: Final = target
        self.name: Final = name
        """The name for messages, such as `module.name`."""

    @property
    @abstractmethod
    def contents(self) -> list[Contents]:
        """Views for fast comparison. Equal lengths and identical items mean no change."""

    @abstractmethod
    def read(self) -> Image:
        """Return an image of the current contents."""

    @abstractmethod
    def write(self, image: Image) -> None:
        """Replace the contents with those of `image`."""

    def differences(self, old: Image, new: Image) -> list[str]:
        """Return the names of what differs between two images, for messages."""
        if not self.is_namespace or not isinstance(old, dict) or not isinstance(new, dict):
            return [self.name]
        keys = [key for key in (old | new) if old.get(key, _MISSING) is not new.get(key, _MISSING)]
        # The first use of a lazy import replaces its placeholder, which changes no state.
        return [f"{self.name}.{key}" for key in keys if type(old.get(key)) is not LazyImportType]


class Dictionary(Holder):
    """A dict of any class."""

    def __init__(self, target: Any, name: str, *, is_namespace: bool = False) -> None:  # noqa: ANN401
        super().__init__(target, name)
        self.is_namespace = is_namespace
        self.has_loops = not is_namespace
        # Use the base class's methods: `Counter.update` adds, and a user's `__setitem__` may do
        # anything.
        self._base: Final[Any] = OrderedDict if isinstance(target, OrderedDict) else dict

    @property
    def contents(self) -> list[Contents]:
        """Keys and values."""
        return [self._base.keys(self.target), self._base.values(self.target)]

    def read(self) -> Image:
        """Return a plain dict."""
        items = self._base.items(self.target)
        return _without_pythons_own(items) if self.is_namespace else dict(items)

    def write(self, image: Image) -> None:
        """Restore the contents in the image's order. A namespace is never empty in between."""
        assert isinstance(image, dict)
        target, base = self.target, self._base
        if self.is_namespace:
            for key in [key for key in self.read() if key not in image]:
                del target[key]
        elif not are_same(base.keys(target), image):
            base.clear(target)
        if type(target) is dict:
            target.update(image)
        else:
            for key, value in image.items():
                base.__setitem__(target, key, value)


class Attributes(Holder):
    """The attributes of a class."""

    is_namespace = True

    @property
    def contents(self) -> list[Contents]:
        """The values. Deleting an attribute changes their number."""
        return [vars(self.target).values()]

    def read(self) -> Image:
        """Return the raw attributes by name."""
        return _without_pythons_own(vars(self.target).items())

    def write(self, image: Image) -> None:
        """Restore the attributes, bypassing the metaclass."""
        assert isinstance(image, dict)
        now = self.read()
        assert isinstance(now, dict)
        for name in [name for name in now if name not in image]:
            type.__delattr__(self.target, name)
        for name, value in image.items():
            if now.get(name, _MISSING) is not value:
                type.__setattr__(self.target, name, value)


class Slots(Holder):
    """The slots of an instance. Writing works even if the class is frozen."""

    is_namespace = True

    def __init__(self, target: Any, name: str, slots: dict[str, MemberDescriptorType]) -> None:  # noqa: ANN401
        super().__init__(target, name)
        self._slots: Final = slots

    def __len__(self) -> int:
        return len(self._slots)

    def __iter__(self) -> Iterator[Any]:
        for slot in self._slots.values():
            try:
                yield slot.__get__(self.target)
            except AttributeError:
                yield _MISSING

    @property
    def contents(self) -> list[Contents]:
        """The holder itself, which iterates over the slots."""
        return [self]

    def read(self) -> Image:
        """Return the slots that are set."""
        values = zip(self._slots, self, strict=True)
        return {name: value for name, value in values if value is not _MISSING}

    def write(self, image: Image) -> None:
        """Restore the slots that differ."""
        assert isinstance(image, dict)
        for (name, slot), now in zip(self._slots.items(), list(self), strict=True):
            value = image.get(name, _MISSING)
            if value is now:
                continue
            if value is _MISSING:
                slot.__delete__(self.target)
            else:
                slot.__set__(self.target, value)


class Sequence(Holder):
    """A list, a deque or a bytearray."""

    has_loops = True

    @property
    def contents(self) -> list[Contents]:
        """The sequence itself."""
        return [_plain(self.target)]

    def read(self) -> Image:
        """Return a plain list."""
        return list(_plain(self.target))

    def write(self, image: Image) -> None:
        """Restore the items. A deque of equal length is updated in place, so iterators survive."""
        assert isinstance(image, list)
        base = _base(self.target)
        if base is not deque:
            base.__setitem__(self.target, slice(None), image)
        elif len(self.target) == len(image):
            for index, value in enumerate(image):
                deque.__setitem__(self.target, index, value)
        else:
            deque.clear(self.target)
            deque.extend(self.target, image)


class Collection(Holder):
    """A set."""

    has_loops = True

    @property
    def contents(self) -> list[Contents]:
        """The set itself."""
        return [_plain(self.target)]

    def read(self) -> Image:
        """Return a plain set."""
        return set(_plain(self.target))

    def write(self, image: Image) -> None:
        """Add and remove only the elements that differ."""
        assert isinstance(image, set)
        now = set(_plain(self.target))
        set.difference_update(self.target, now - image)
        set.update(self.target, image - now)


class Cell(Holder):
    """A closure variable."""

    def __len__(self) -> int:
        return 1

    def __iter__(self) -> Iterator[Any]:
        try:
            yield self.target.cell_contents
        except ValueError:
            yield _MISSING

    @property
    def contents(self) -> list[Contents]:
        """The holder itself, which yields the value."""
        return [self]

    def read(self) -> Image:
        """Return a list of the value, or an empty list if the variable is unbound."""
        return [value for value in self if value is not _MISSING]

    def write(self, image: Image) -> None:
        """Assign or unbind the variable."""
        assert isinstance(image, list)
        if image:
            self.target.cell_contents = image[0]
        else:
            del self.target.cell_contents


def _without_pythons_own(items: Iterable[tuple[str, Any]]) -> dict[str, Any]:
    """Return a namespace without the dunder names, which Python itself may change."""
    return {
        name: value for name, value in items if not (name.startswith("__") and name.endswith("__"))
    }


class Defaults(Holder):
    """The default arguments of a function, such as `clock=time.monotonic`."""

    def __init__(self, target: FunctionType, name: str) -> None:
        super().__init__(target, name)

    @property
    def contents(self) -> list[Contents]:
        """Nothing to watch: programs mutate default values, but do not replace them."""
        return []

    def read(self) -> Image:
        """Return the defaults in order."""
        return list(self.target.__defaults__ or ())

    def write(self, image: Image) -> None:
        """Replace all defaults."""
        self.target.__defaults__ = tuple(image)


class _Plain:
    """A view of a container subclass that bypasses its overridden methods."""

    def __init__(self, target: Any, base: Any) -> None:  # noqa: ANN401 - one of those below
        self._target = target
        self._base = base

    def __len__(self) -> int:
        return self._base.__len__(self._target)  # type: ignore[no-any-return]

    def __iter__(self) -> Iterator[Any]:
        return self._base.__iter__(self._target)  # type: ignore[no-any-return]


def _plain(target: Any) -> Contents:  # noqa: ANN401 - one of those below
    base = _base(target)
    return target if type(target) is base else _Plain(target, base)


def _base(target: Any) -> Any:  # noqa: ANN401 - one of these
    return next(kind for kind in (list, set, deque, bytearray) if isinstance(target, kind))


def are_same(one: Contents, other: Contents) -> bool:
    """Whether both contain identical objects in the same order."""
    return len(one) == len(other) and all(map(is_, one, other))


def merge(image: Image, old: Image, new: Image) -> Image:
    """Return `image` with the change from `old` to `new` applied to it."""
    if isinstance(image, dict) and isinstance(old, dict) and isinstance(new, dict):
        return _merge_dicts(image, old, new)
    if isinstance(image, set) and isinstance(old, set) and isinstance(new, set):
        return (image - (old - new)) | (new - old)
    assert isinstance(image, list) and isinstance(old, list) and isinstance(new, list)  # noqa: PT018
    return _merge_lists(image, old, new)


def _merge_dicts(image: dict[Any, Any], old: dict[Any, Any], new: dict[Any, Any]) -> dict[Any, Any]:
    if is_same(image, old):
        return new
    kept = {key: value for key, value in image.items() if key in new or key not in old}
    changed = {key: value for key, value in new.items() if old.get(key, _MISSING) is not value}
    return kept | changed


def is_same(one: Image, other: Image) -> bool:
    """Whether two images have the same contents, in the same order if they are ordered."""
    if isinstance(one, set):
        return one == other
    if isinstance(one, dict) and isinstance(other, dict):
        return are_same(one.keys(), other.keys()) and are_same(one.values(), other.values())
    return are_same(one, other)


def _merge_lists(image: list[Any], old: list[Any], new: list[Any]) -> list[Any]:
    if are_same(image, old):
        return new
    if len(new) >= len(old) and all(map(is_, old, new)):
        return image + new[len(old) :]
    if len(image) == len(old) == len(new):
        return [
            now if now is not before else kept
            for kept, before, now in zip(image, old, new, strict=True)
        ]
    # Items were removed or inserted. Remove each removed item once, and append the new ones.
    gone, come = _without(old, new), _without(new, old)
    return _without(image, gone) + come


def _without(items: list[Any], others: list[Any]) -> list[Any]:
    """Return the multiset difference of `items` and `others`, by identity."""
    counts: dict[int, int] = {}
    for other in others:
        counts[id(other)] = counts.get(id(other), 0) + 1
    left = []
    for item in items:
        if counts.get(id(item), 0):
            counts[id(item)] -= 1
        else:
            left.append(item)
    return left


class Watch:
    """Detects quickly whether any of many holders has changed."""

    def __init__(self) -> None:
        self._contents: list[Contents] = []
        self._lengths: list[int] = []
        self._flat: list[Any] = []

    def add(self, holder: Holder) -> None:
        """Start watching a holder from its current state."""
        for contents in holder.contents:
            self._contents.append(contents)
            self._lengths.append(len(contents))
            self._flat.extend(contents)

    def is_unchanged(self) -> bool:
        """Whether no holder has changed since it was added or since the last `renew`."""
        return list(map(len, self._contents)) == self._lengths and all(
            map(is_, chain.from_iterable(self._contents), self._flat)
        )

    def renew(self) -> None:
        """Take the current state as the new baseline."""
        self._lengths = list(map(len, self._contents))
        self._flat = list(chain.from_iterable(self._contents))
