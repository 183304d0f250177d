"""Notice changes of a recorded object that bypass its recorded methods, and that a model therefore cannot repeat.

This runs none of the user's code, because even reading a container can change it, as it does an LRU cache. It
takes no lock either. A change that an overlapping call makes to a value which it shares with a caller looks like
one of the caller's. The recorded copy of such a value cannot be trusted anyway.
"""

import sys
from collections import Counter, deque
from collections.abc import Iterable
from datetime import date, timedelta
from enum import Enum
from gc import get_referents
from hashlib import sha256
from numbers import Number
from operator import is_
from types import FunctionType, ModuleType
from typing import Any, Final

from gong.history.rich_values import fields_in

_ATOMS: Final = frozenset({type(None), bool, int, float, str, bytes})
_MUTABLE: Final = (list, dict, set, deque)
_CODE: Final = (type, ModuleType, FunctionType)

_FOLLOWED_MAX: Final = 16
_PARTS_MAX: Final = 8
"""The number of mutable values that are followed, and that of the parts of one value that are examined."""

_HARMLESS_MAX: Final = 5
"""If a caller has changed this many arguments or results of a method without effect, the method makes copies."""

_DEPTH_MAX: Final = 6


class _Followed:
    """A mutable value that a caller has passed or received."""

    def __init__(self, value: object, source: str) -> None:
        self.value, self.source = value, source
        self.contents = get_referents(value)

    def has_changed(self) -> bool:
        """Compare the contents with those of the last time."""
        before, now = self.contents, get_referents(self.value)
        self.contents = now
        return len(before) != len(now) or not all(map(is_, before, now))


class UnseenChanges:
    """Watches an instance of the class that is the model, or of a subclass."""

    def __init__(self, kind: type, target: object) -> None:
        self.kind: Final = kind
        self.target: Final = target
        self.first_state: dict[str, str] | None = None
        """The `digests` of the object before the first call."""
        self.found: str | None = None
        """A noun phrase for the first change between two calls."""
        self._assigned: str | None = None
        self._followed: deque[_Followed] = deque(maxlen=_FOLLOWED_MAX)
        self._harmless = Counter[str]()

    def begin(self) -> None:
        """Note the state. No call may have started."""
        self.first_state, self._assigned = digests(self.target), None

    def assigned(self, name: str) -> None:
        """Note an assignment. It matters only if a call follows."""
        self._assigned = f"an assignment to the attribute {name}"

    def before_call(self) -> None:
        """Look for changes since the latest call."""
        self.found = self.found or self._assigned
        for one in () if self.found else tuple(self._followed):
            if one.has_changed() and self._harmless[one.source] < _HARMLESS_MAX:
                if _refers_to(self.target, one.value):
                    self.found = (
                        f"a change to {one.source}, which the object shares with its caller"
                    )
                    return
                self._harmless[one.source] += 1

    def after_call(self, f: str, arguments: Iterable[object], result: object) -> None:
        """Accept the changes that the call has made, and follow the values that it may share."""
        if self.found:
            return
        for one in tuple(self._followed):
            one.contents = get_referents(one.value)
        for role, values in (("an argument", arguments), ("a result", (result,))):
            for part in _mutable_parts(values):
                self._followed.append(_Followed(part, f"{role} of {f}"))


def _mutable_parts(values: Iterable[object]) -> list[object]:
    """Return the first few containers in these values. An object counts as the dictionary of its attributes."""
    todo, found = [one for one in values if type(one) not in _ATOMS], list[object]()
    for _ in range(_PARTS_MAX):
        if not todo:
            break
        value = todo.pop(0)
        if not issubclass(type(value), (*_MUTABLE, tuple)):
            if not (_is_users(value) and type(value).__dictoffset__):
                continue
            value = object.__getattribute__(value, "__dict__")
        if not isinstance(value, tuple):
            found.append(value)
        todo += [one for one in get_referents(value)[:_PARTS_MAX] if type(one) not in _ATOMS]
    return found


def _is_users(value: object) -> bool:
    """Whether this is an object with data, and not one of Python's own, such as a lock or a logger."""
    kind = type(value)
    package = str(kind.__module__).partition(".")[0]
    return package not in sys.stdlib_module_names and not issubclass(kind, (*_CODE, Enum))


def _refers_to(target: object, part: object) -> bool:
    seen, level = {id(target): target}, [target]
    while level and id(part) not in seen:
        referents = get_referents(*level)
        new = {id(one): one for one in referents if id(one) not in seen}
        seen |= new
        level = [one for one in new.values() if not issubclass(type(one), _CODE)]
    return id(part) in seen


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
