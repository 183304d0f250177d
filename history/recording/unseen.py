"""Notice changes of a recorded object that bypass its recorded methods, and that a model therefore cannot repeat.

This runs none of the user's code, because even reading a container can change it, as it does an LRU cache. It
takes no lock either. It compares the attributes only across moments at which no call runs, and only their first
parts, so it can miss a change that bypasses the proxy. It cannot tell which thread has made one.
"""

from argparse import Namespace
from collections import ChainMap, Counter, UserDict, UserList, deque
from collections.abc import Iterable, Sequence
from datetime import date, timedelta
from enum import Enum
from gc import get_referents
from hashlib import sha256
from itertools import islice
from numbers import Number
from operator import is_
from types import FunctionType, ModuleType, SimpleNamespace
from typing import Any, Final, NamedTuple

from gong.history.recording.calls import is_same
from gong.history.rich_values import fields_in
from gong.introspection.ownership import is_users_module
from gong.introspection.parts import (
    attributes_of,
    dictionary_of,
    parts_of,
)

_ATOMS: Final = frozenset({type(None), bool, int, float, str, bytes})
_MUTABLE: Final = (list, dict, set, deque)
_HOLDERS: Final = (SimpleNamespace, Namespace, ChainMap, UserDict, UserList, bytearray)
"""These classes of the standard library also hold their user's data."""
_CODE: Final = (type, ModuleType, FunctionType)

_FOLLOWED_MAX: Final = 16
_PARTS_MAX: Final = 8
"""The number of mutable values that are followed, and that of the parts of one value that are examined."""

_HARMLESS_MAX: Final = 5
"""If a caller has changed this many arguments or results of a method without effect, the method makes copies."""

_DEPTH_MAX: Final = 6

_ITEMS_MAX: Final = 200
"""Of a longer container in an attribute, only the length is compared, so that the cost of a call is bounded."""

_NESTED_MAX: Final = 32
"""For the same reason, only this many containers and objects within one attribute are compared."""


class Change(NamedTuple):
    """A change that the model may not have seen."""

    what: str
    """A clause that describes it."""
    after: int
    """A time up to which it has affected no call that had returned."""
    attribute: str | None = None


class _Rest(NamedTuple):
    """The object at a moment when no call ran."""

    latest: object
    """The call that had begun last. If another has begun since, `parts` means nothing."""
    time: int
    parts: dict[str, Sequence[object]]


class _Followed:
    """A mutable value that a caller has passed or received."""

    def __init__(self, value: object, source: str, since: int) -> None:
        self.value, self.source, self.since = value, source, since
        self.contents = parts_of(value)

    def has_changed(self) -> bool:
        """Compare the contents with those of the last time."""
        before, now = self.contents, parts_of(self.value)
        self.contents = now
        return len(before) != len(now) or not all(map(is_, before, now))


class UnseenChanges:
    """Watches an instance of the class that is the model, or of a subclass."""

    def __init__(self, kind: type, target: object) -> None:
        self.kind: Final = kind
        self.target: Final = target
        self.first_state: dict[str, str] | None = None
        """The `digests` of the object before the first call."""
        self.found: Final[dict[str, Change]] = {}
        """The first change of each attribute, and of the arguments and the results of each method."""
        self._followed: deque[_Followed] = deque(maxlen=_FOLLOWED_MAX)
        self._harmless = Counter[str]()
        self._running = set[object]()
        self._latest: object = None
        self._rest: _Rest | None = None

    def begin(self) -> None:
        """Note the state. No call may have started."""
        self.first_state = digests(self.target)
        self.found.clear()

    def before_assignment(self, name: str, value: object, time: int) -> None:
        """Note an assignment through the proxy, which is certain even while calls run."""
        attributes = attributes_of(self.target)
        if name not in attributes or not is_same(attributes[name], value):
            self.found.setdefault(name, Change(f"self.{name} was assigned", time, name))

    def after_look_up(self, name: str, value: object, time: int) -> None:
        """Note that the proxy has handed out an attribute, which may be used while calls run."""
        if name not in self.found:
            # A property may have returned a copy.
            is_shared = any(_refers_to(self.target, part) for part in _mutable_parts([value]))
            if is_shared:
                self.found[name] = Change(f"self.{name} was used outside a method", time, name)

    def before_call(self, call: object) -> None:
        """Look for changes since the latest call."""
        self._compare_with_rest()
        # `at_end` relies on this order.
        self._running.add(call)
        self._latest = call
        for one in tuple(self._followed):
            is_open = one.source not in self.found and self._harmless[one.source] < _HARMLESS_MAX
            if is_open and one.has_changed():
                if _refers_to(self.target, one.value):
                    what = f"{one.source}, which the object shares with its caller, has changed"
                    self.found.setdefault(one.source, Change(what, one.since))
                else:
                    self._harmless[one.source] += 1

    def after_call(self, f: str, arguments: Sequence[object], result: object, begin: int) -> None:
        """Accept the changes that the call has made, and follow the values that it may share.

        An overlapping call's change to such a value looks like one of the caller's.
        """
        for one in tuple(self._followed):
            one.contents = parts_of(one.value)
        if type(result) in _ATOMS and _ATOMS.issuperset(map(type, arguments)):
            return
        for role, values in (("an argument", arguments), ("a result", (result,))):
            if (source := f"{role} of {f}") not in self.found:
                for part in _mutable_parts(values):
                    self._followed.append(_Followed(part, source, begin))

    def at_end(self, call: object, time: int | None) -> None:
        """Note the state if no other call runs. The result must have been copied, which can change it."""
        self._running.discard(call)
        latest = self._latest
        if time is not None and not self._running:
            self._rest = _Rest(latest, time, _contents(self.target))

    def _compare_with_rest(self) -> None:
        rest, self._rest = self._rest, None
        if rest is None or rest.latest is not self._latest:
            return
        if _is_flat_and_same(self.target, rest.parts):
            return
        now = _contents(self.target)
        if rest.latest is not self._latest:
            return
        for name in rest.parts | now:
            before, after = rest.parts.get(name, ()), now.get(name, ())
            if len(before) != len(after) or not (
                all(map(is_, before, after)) or all(map(is_same, before, after))
            ):
                part = f"self.{name}" if name else "its length"
                what = f"{part} changed while no recorded call ran"
                self.found.setdefault(name, Change(what, rest.time, name or None))


def _contents(target: object) -> dict[str, Sequence[object]]:
    """Return the parts of each attribute. The object's own length has the name ""."""
    parts = {name: _flattened(value) for name, value in attributes_of(target).items()}
    if issubclass(type(target), _MUTABLE):
        parts[""] = (_length(target),)
    return parts


def _is_flat_and_same(target: object, parts: dict[str, Sequence[object]]) -> bool:
    """A shortcut for the usual object, whose attributes are atoms, locks, or lists and dictionaries of atoms."""
    attributes = attributes_of(target)
    if attributes.keys() != parts.keys():
        return False
    for name, value in attributes.items():
        before = parts[name]
        if type(before) is not tuple or before[0] is not value:
            return False
        if type(value) in _ATOMS or (len(before) == 1 and not _has_data(value)):
            continue
        if type(value) not in (dict, list) or len(value) != before[1]:
            return False
        if len(before) > 2 and not all(map(is_, parts_of(value), before[2:])):
            return False
    return True


def _flattened(value: object) -> Sequence[object]:
    """Return the value, and the lengths and items of its first containers and objects.

    The result is a tuple if the value holds nothing but atoms.
    """
    if type(value) in _ATOMS:
        return (value,)
    found, todo = [value], [value]
    for one in islice(todo, _NESTED_MAX):  # the list grows meanwhile
        if issubclass(type(one), _MUTABLE):
            length = _length(one)
            found.append(length)
            items = parts_of(one) if length <= _ITEMS_MAX else []
        elif type(one) is tuple:
            items = list(one[:_ITEMS_MAX])
        elif type(one) is frozendict:
            items = list(islice(one.values(), _ITEMS_MAX))
        elif type(one) is bytearray and len(one) > _ITEMS_MAX:
            items = [len(one)]
        elif _has_data(one):
            items = parts_of(one)[:_ITEMS_MAX]
        else:
            continue
        found += items
        if not _ATOMS.issuperset(map(type, items)):
            todo += [item for item in items if type(item) not in _ATOMS]
    return tuple(found) if len(todo) == 1 else found


def _length(container: Any) -> int:  # noqa: ANN401 - any container
    """Bypass the `__len__` of a subclass."""
    if type(container) in _MUTABLE:
        return len(container)
    base: Any = next(one for one in _MUTABLE if issubclass(type(container), one))
    return int(base.__len__(container))


def _mutable_parts(values: Iterable[object]) -> list[object]:
    """Return the first few containers and objects in these values."""
    todo, found = [one for one in values if type(one) not in _ATOMS], list[object]()
    for _ in range(_PARTS_MAX):
        if not todo:
            break
        value = todo.pop(0)
        if not issubclass(type(value), (*_MUTABLE, tuple, frozendict)) and not _has_data(value):
            continue
        if not issubclass(type(value), tuple | frozendict):
            found.append(value)
        todo += [one for one in parts_of(value)[:_PARTS_MAX] if type(one) not in _ATOMS]
    return found


def _has_data(value: object) -> bool:
    """Whether this is an object that holds the user's data, such as in attributes or slots."""
    kind = type(value)
    has_fields = bool(kind.__dictoffset__) or hasattr(kind, "__slots__")
    return kind in _HOLDERS or (has_fields and _is_users(value))


def _is_users(value: object) -> bool:
    """Whether this is an object with data, and not one of Python's or gong's, such as a lock or a logger."""
    kind = type(value)
    return is_users_module(kind.__module__) and not issubclass(kind, (*_CODE, Enum))


def _refers_to(target: object, part: object) -> bool:
    """Whether the target leads to the part, or to the dictionary of its attributes."""
    wanted = [id(one) for one in (part, dictionary_of(part)) if one is not None]
    seen, level = {id(target): target}, [target]
    while level and seen.keys().isdisjoint(wanted):
        referents = get_referents(*level)
        new = {id(one): one for one in referents if id(one) not in seen}
        seen |= new
        level = [one for one in new.values() if not issubclass(type(one), _CODE)]
    return not seen.keys().isdisjoint(wanted)


def digests(target: object) -> dict[str, str]:
    """Return a digest of each attribute that is the same in every process. That of the items has the name ""."""
    parts = {"": _items(target, 0, set())}
    parts |= {name: _outline(one, 0, set()) for name, one in (fields_in(target) or {}).items()}
    return {n: sha256(ascii(text).encode()).hexdigest()[:12] for n, text in parts.items()}


def _outline(value: Any, depth: int, seen: set[int]) -> str:  # noqa: ANN401 - any value
    kind = type(value)
    if kind is int:
        return hex(value)  # `repr` refuses very long numbers
    if kind in _ATOMS or issubclass(kind, Number | date | timedelta | Enum):
        return repr(value)
    if depth > _DEPTH_MAX or id(value) in seen:
        return "?"
    if issubclass(kind, frozendict):
        return _items(dict(frozendict.items(value)), depth, seen)
    if not issubclass(kind, tuple | frozenset):
        seen.add(id(value))
    if issubclass(kind, (*_MUTABLE, tuple, frozenset)):
        return _items(value, depth, seen)
    fields = (fields_in(value) or {}) if _is_users(value) else {}
    return _items(fields, depth, seen)


def _items(value: Any, depth: int, seen: set[int]) -> str:  # noqa: ANN401 - any value
    base: Any = next((b for b in (*_MUTABLE, tuple, frozenset) if issubclass(type(value), b)), None)
    if base is None:
        return "[]"
    items = list(dict.items(value) if base is dict else base.__iter__(value))
    texts = [_outline(one, depth + 1, seen) for one in items]
    return f"[{', '.join(texts if base in (list, deque, tuple) else sorted(texts))}]"
