"""The classes whose instances can be encoded, and the parts of which those instances consist.

Encoded data can name only the classes that are listed here or that the application has offered.
Decoding imports nothing, and never calls the application's constructors. A name leaves out the
module, so a class can move, and one member may run as `__main__` what another one imports.
"""

import math
import re
import sys
from _thread import LockType, RLock, allocate_lock
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import MISSING, dataclass, field
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum, Flag, auto
from fractions import Fraction
from functools import cached_property
from inspect import getattr_static
from itertools import chain, repeat
from operator import attrgetter, contains, or_
from pathlib import PosixPath, PurePosixPath
from random import Random
from types import FunctionType, MemberDescriptorType, ModuleType, SimpleNamespace
from typing import Any, Final, NoReturn, get_args, get_origin
from uuid import UUID
from zoneinfo import ZoneInfo

from gong.introspection.lazy_imports import loaded
from gong.introspection.ownership import is_standard_module
from gong.node.errors import ClassMismatch
from gong.node.replicated import generics
from gong.node.replicated.caches import outside_caches
from gong.node.replicated.models import (
    ATOMS,
    CONTAINERS,
    EXACT_IN_TEXT,
    FIELDS_SET,
    Model,
    model_of,
    parametrized,
    pydantic_values,
)
from gong.node.replicated.sentinels import SentinelName, Sentinels

ROOT: Final = "."
"""The name of the replicated class itself. The names of standard classes begin with it too."""

MAPPINGS: Final = (dict, OrderedDict, defaultdict, frozendict)
COLLECTIONS: Final = (list, deque, set, tuple, frozenset)
IMMUTABLE: Final = (tuple, frozenset, frozendict)

Conversion = tuple[Callable[[Any], Any], Callable[[Any], Any]]
"""A function that turns an immutable value into a simpler one, and its inverse."""

_CLOCK: Final = ("hour", "minute", "second", "microsecond", "tzinfo", "fold")

_datetime_parts: Final = attrgetter("year", "month", "day", *_CLOCK)


def _datetime_text(value: datetime) -> object:
    """Return text where that loses nothing, because it is encoded several times faster."""
    if (value.tzinfo is None or value.tzinfo is UTC) and not value.fold:
        return value.isoformat()
    return _datetime_parts(value)


def _datetime_from(parts: Any) -> datetime:  # noqa: ANN401 - from one of the functions above
    if type(parts) is str:
        return datetime.fromisoformat(parts)
    return datetime(*parts[:-1], fold=parts[-1])  # noqa: DTZ001 - a part


CONVERSIONS: Final[dict[type, Conversion]] = {
    complex: (attrgetter("real", "imag"), lambda parts: complex(*parts)),
    range: (attrgetter("start", "stop", "step"), lambda parts: range(*parts)),
    Decimal: (str, Decimal),
    Fraction: (Fraction.as_integer_ratio, lambda parts: Fraction(*parts)),
    UUID: (attrgetter("bytes"), lambda data: UUID(bytes=data)),
    PosixPath: (str, PosixPath),
    PurePosixPath: (str, PurePosixPath),
    date: (date.toordinal, date.fromordinal),
    time: (attrgetter(*_CLOCK), lambda parts: time(*parts[:-1], fold=parts[-1])),
    datetime: (_datetime_parts, _datetime_from),
    timedelta: (attrgetter("days", "seconds", "microseconds"), lambda parts: timedelta(*parts)),
    timezone: (lambda zone: zone.__getinitargs__(), lambda parts: timezone(*parts)),
    ZoneInfo: (lambda zone: zone.key or _nameless(zone), ZoneInfo),
}


class Surrogates(str):
    """Marks a string with a lone surrogate, which CBOR's own strings cannot hold."""

    __slots__ = ()


class NotANumber:
    """Stands for a NaN while it is encoded. A list or a dictionary finds one only by its identity."""

    def __init__(self, value: float) -> None:
        self.value = value


def _lock(is_held: bool) -> LockType:
    lock = allocate_lock()
    if is_held:
        lock.acquire()
    return lock


def _require_released(lock: RLock) -> None:
    if lock.locked():
        raise UnsupportedError(lock, "an RLock that a thread still holds")


_NEWER_CONVERSIONS: Final[dict[type, Conversion]] = {
    LockType: (LockType.locked, _lock),
    RLock: (_require_released, lambda _: RLock()),
    NotANumber: (
        lambda marked: marked.value is math.nan,  # noqa: PLW0177 - the identity is meant
        lambda is_constant: math.nan if is_constant else float("nan"),
    ),
    Surrogates: (
        lambda text: text.encode(errors="surrogatepass"),
        lambda data: data.decode(errors="surrogatepass"),
    ),
    re.Pattern: (attrgetter("pattern", "flags"), lambda parts: re.compile(*parts)),
}

NEWER_TYPES: Final = (*_NEWER_CONVERSIONS, *generics.ALIASES, SentinelName, frozendict)
"""The types that `Style.OLD` lacks."""

_WAITING: Final = ("threading", "queue", "_queue", "asyncio.locks", "asyncio.queues")
_NO_FUNCTIONS: Final = "as a default_factory, use a class, such as list or one of your own"
_NO_WAITING: Final = (
    "a member runs one method at a time, so no method can wait for another: replace a queue with a"
    " deque or a heapq list, and an event, a condition or a semaphore with a plain value"
)

_BASES: Final[tuple[type, ...]] = (
    OrderedDict, defaultdict, dict, list, deque, set, bytearray, tuple, frozenset, Random,
    SimpleNamespace, frozendict,
)  # fmt: skip
"""The types with contents other than attributes, from which an application's class may derive."""


class Style(Enum):
    """A way to take instances apart. A reader need not know which one was used."""

    OLD = auto()
    """Exactly the bytes of gong 0.7.0; see `old_style`."""
    EXACT = auto()
    """This has more types, and treats the fields of attrs and pydantic like those of a dataclass."""
    COMPARED = auto()
    """For digests only. It leaves out what depends on when a member last loaded a snapshot: whether
    two frozen instances are identical, and what they have cached.
    """


@dataclass(frozen=True, slots=True)
class Shape:
    """How the instances of one class are taken apart."""

    kind: Any
    name: str
    conversion: Conversion | None = None
    base: Any = object
    has_identity: bool = False
    """Whether two references to one instance must remain so. Immutable values are just repeated,
    because whether equal ones are identical depends on when a member last loaded a snapshot.
    """
    has_dict: bool = False
    slots: tuple[str, ...] = ()
    has_hooks: bool = False
    """Whether instances are stored by `__getstate__` and `__setstate__`."""
    has_own_hash: bool = False
    """Whether the hash may depend on attributes that are not decoded yet."""
    fields: tuple[str, ...] = ()
    """See `Model`."""
    defaults: dict[str, Any] = field(default_factory=dict)
    omitted: tuple[str, ...] = ()
    """The attributes that this style leaves out."""
    is_compared_as_it_is: bool = True
    """Whether `Style.EXACT` and `Style.COMPARED` certainly give the same bytes."""

    @property
    def has_own_hooks(self) -> bool:
        """Whether the hooks are the application's, which may fail or look at other objects."""
        return self.has_hooks and _is_own(self.kind)

    def are_default(self, name: str, values: list[Any]) -> bool:
        """Whether all these values of an attribute are exactly its default."""
        default = self.defaults.get(name, MISSING)
        if default is MISSING or set(map(type, values)) != {type(default)}:
            return False
        if type(default) is float:  # 0.0 equals -0.0, and NaN does not equal itself
            return set(map(float.hex, values)) == {default.hex()}
        if type(default) in CONTAINERS:
            # A deque may have a limit, and an instance of the last two classes may have attributes.
            extras = (
                map(getattr, values, repeat(it), repeat(None)) for it in ("maxlen", "__dict__")
            )
            return not any(values) and all(extra in (None, {}) for extra in chain(*extras))
        if type(default) is tuple and not ATOMS.issuperset(map(type, chain.from_iterable(values))):
            return False
        if type(default) in EXACT_IN_TEXT:
            return all(map(repr(default).__eq__, map(repr, values)))
        return values.count(default) == len(values)

    def attributes(self, value: object) -> dict[str, Any]:
        """Return the attributes of an instance, including those in slots."""
        found = dict(vars(value)) if self.has_dict else {}
        for name in self.slots:
            with suppress(AttributeError):  # the slot is empty
                found[name] = object.__getattribute__(value, name)
        for name in self.omitted:
            found.pop(name, None)
        return found

    def rows(self, values: list[Any]) -> list[dict[str, Any]]:
        """Return `attributes` of each value, with loops that run in C. Do not change the rows."""
        rows: list[Any] = list(map(vars, values)) if self.has_dict else [{}] * len(values)
        if any(any(map(contains, rows, repeat(name))) for name in self.omitted):
            return list(map(self.attributes, values))
        if not self.slots:
            return rows
        columns = [map(object.__getattribute__, values, repeat(name)) for name in self.slots]
        pairs = map(zip, repeat(self.slots), zip(*columns, strict=True))
        in_slots = map(dict, pairs)
        try:
            return list(map(or_, rows, in_slots) if self.has_dict else in_slots)
        except AttributeError:  # a slot is empty
            return list(map(self.attributes, values))

    def set_attributes(self, value: object, attributes: dict[str, Any]) -> None:
        """Set attributes without calling the class's `__setattr__`."""
        if self.slots or not self.has_dict:
            for name, item in attributes.items():
                object.__setattr__(value, name, item)
        else:
            vars(value).update(attributes)


class UnsupportedError(Exception):
    """A value cannot be encoded. The message says what it is."""

    def __init__(self, value: object, what: str) -> None:
        super().__init__(what)
        self.value = value


class UnknownTypeError(UnsupportedError):
    """The value is of a class from the application or a library that has no shape."""


class Classes:
    """The classes that one replicated class can use."""

    def __init__(self, root: type, others: Iterable[type] = ()) -> None:
        """Offer `root`, `others`, and the classes that the modules of `root` define or import."""
        standard = (*ATOMS, *CONVERSIONS, *_BASES, *NEWER_TYPES, Counter, type)
        self._by_name: dict[str, type] = {f".{kind.__name__}": kind for kind in standard}
        self._by_name[ROOT] = root
        self._names = {kind: name for name, kind in self._by_name.items()}
        modules = [sys.modules.get(base.__module__) for base in root.__mro__ if _is_own(base)]
        spaces: list[type | ModuleType] = [*root.__mro__, *filter(None, modules)]
        offered = [*others, *_classes_in(spaces)]
        self._of_pydantic = pydantic_values([root, *offered])
        for kind in self._of_pydantic:
            self._by_name[f".{kind.__name__}"] = kind
            self._names[kind] = f".{kind.__name__}"
        self.sentinels: Final = Sentinels(root, spaces)
        for kind in offered:
            if self._by_name.setdefault(_name_of(kind), kind) is kind:
                self._names.setdefault(kind, _name_of(kind))
        self.caches: Final[dict[Any, str]] = {}
        """The `outside_caches` of the classes in use. A module's other classes are left alone."""
        self.decoded: Final[dict[type, None]] = {}
        """The classes that encoded data has named so far."""
        self.style = Style.EXACT
        self._shapes: dict[type, Shape] = {}
        self._styles = {self.style: self}

    def styled(self, style: Style, kind: type[Classes] | None = None) -> Classes:
        """Return the same classes with the shapes of another style, which a subclass may define."""
        if style not in self._styles:
            other = object.__new__(kind or Classes)
            vars(other).update(vars(self))
            other.style, other._shapes = style, {}
            self._styles[style] = other
        return self._styles[style]

    def offering(self, kind: type) -> Classes | None:
        """Return these classes and `kind`, or None if its name is taken."""
        if _name_of(kind) in self._by_name:
            return None
        own = [it for name, it in self.items() if not name.startswith(ROOT)]
        return Classes(self._by_name[ROOT], [*own, kind])

    def items(self) -> Iterable[tuple[str, type]]:
        """Return each class with its name."""
        return self._by_name.items()

    def note_caches(self, kind: type) -> None:
        """Add to `caches`, if the object can hold instances of this class that change."""
        if self._find_name(kind) is None or issubclass(kind, (*IMMUTABLE, Enum)):
            return
        if (found := outside_caches(kind)) and not model_of(kind).is_frozen:
            self.caches.update(found)

    def shape_of(self, value: object) -> Shape:
        """Return the shape of a value that is not an atom. Raises UnsupportedError."""
        kind = type if isinstance(value, type) else type(value)
        if (shape := self._shapes.get(kind) or self._describe(kind)) is not None:
            return shape
        module = "" if _is_own(kind) or kind.__module__ == "builtins" else f"{kind.__module__}."
        what = f"a value of the type {module}{kind.__qualname__}"
        if kind.__module__ in _WAITING:
            raise UnsupportedError(value, f"{what} ({_NO_WAITING})")
        if kind is FunctionType:
            raise UnsupportedError(value, f"{what} ({_NO_FUNCTIONS})")
        if not _is_own(kind):
            raise UnsupportedError(value, what)
        if self._by_name.get(_name_of(kind), kind) is not kind:
            raise UnsupportedError(value, f"{what} (another class has that name)")
        raise UnknownTypeError(value, what)

    def named(self, name: str) -> Shape:
        """Return the shape of the class with this name. Raises ClassMismatch."""
        kind = self._class(name)
        if (shape := self._shapes.get(kind) or self._describe(kind)) is None:
            raise ClassMismatch(f"this member cannot create an instance of its class {name}")
        return shape

    def _class(self, name: str) -> Any:  # noqa: ANN401 - a class or a subscripted generic
        if name in self._by_name:
            self.decoded[self._by_name[name]] = None
            return self._by_name[name]
        if "[" in name:
            return generics.parsed(name, self._class)
        raise ClassMismatch(f"this member does not know the class {name}")

    def _find_name(self, kind: type) -> str | None:
        if parametrized(kind):
            # pydantic validates with these arguments, so none of them may be replaced.
            name = generics.written(kind, self._names.get, unnamed="?")
            if "?" not in name:
                return name
        return self._names.get(kind)

    def _name(self, kind: type) -> str:
        if (name := self._find_name(kind)) is None:
            raise UnsupportedError(kind, f"the class {kind.__qualname__}")
        return name

    def _alias_conversion(self, alias_type: Any) -> Conversion:  # noqa: ANN401 - a class
        def write(alias: object) -> str:
            text = generics.written(alias, self._names.get, unnamed=generics.ANY)
            if text == generics.ANY:
                raise UnsupportedError(alias, f"the type {alias}")
            return text

        def read(text: str) -> object:
            alias = self._class(text)
            return alias_type(get_origin(alias) or alias, get_args(alias))

        return write, read

    def _conversion(self, kind: type) -> Conversion | None:
        if kind is type:
            return self._name, self._class
        if kind is SentinelName:
            return str, self.sentinels.by_name.__getitem__
        if kind is datetime:
            return _datetime_text, _datetime_from
        if kind in generics.ALIASES:
            return self._alias_conversion(kind)
        if issubclass(kind, Flag):
            return attrgetter("_value_"), kind
        if issubclass(kind, Enum):
            names = {id(member): member.name for member in kind}
            return lambda it: names.get(id(it)) or _nameless(it), kind.__members__.__getitem__
        return CONVERSIONS.get(kind) or _NEWER_CONVERSIONS.get(kind) or self._of_pydantic.get(kind)

    def _layout(self, kind: type) -> tuple[Model, list[str]]:
        """Return the declaration of a class, and its slots in the order of their encoding."""
        model = model_of(kind)
        return model, _slots_in_order(kind, model)

    def _describe(self, kind: type) -> Shape | None:
        if (name := self._find_name(kind)) is None:
            return None
        conversion = self._conversion(kind)
        if conversion is None:
            shape = _composite(kind, name, self.style, *self._layout(kind))
            self.note_caches(kind)
        else:
            is_nan = kind is NotANumber and self.style is Style.EXACT
            is_numbered = is_nan or kind in (LockType, RLock)
            shape = Shape(kind, name, conversion, has_identity=is_numbered)
        if shape is not None:
            self._shapes[kind] = shape
        return shape


def _composite(kind: Any, name: str, style: Style, model: Model, slots: list[str]) -> Shape | None:  # noqa: ANN401
    base: Any = next((base for base in _BASES if issubclass(kind, base)), object)
    try:
        base.__new__(kind)
    except TypeError:  # a base class that is written in C has contents that cannot be seen
        return None
    options = getattr(kind, "__dataclass_params__", None)
    is_value = base in IMMUTABLE or bool(options and options.frozen and options.eq)
    # The generated hash of a frozen dataclass only combines those of its fields, like a tuple's.
    code = getattr(kind.__hash__, "__code__", None)
    is_generated = is_value and code is not None and code.co_qualname.startswith("__create_fn__")
    has_own_hash = not is_generated and kind.__hash__ not in (None, object.__hash__, base.__hash__)
    not_compared = _not_compared(kind, model)
    is_compared = style is Style.COMPARED
    omitted = not_compared if is_compared else ()
    return Shape(
        kind,
        name,
        base=base,
        has_identity=not (is_value or (is_compared and model.is_frozen)),
        has_dict=kind.__dictoffset__ != 0,
        slots=tuple(slot for slot in slots if slot not in omitted),
        has_hooks=_has_hooks(kind, model),
        has_own_hash=has_own_hash,
        # The replicated class itself gets its new attributes through the log.
        fields=() if name == ROOT else model.fields,
        defaults={} if name == ROOT else model.defaults,
        omitted=omitted,
        is_compared_as_it_is=not not_compared and (is_value or not model.is_frozen),
    )


def _has_hooks(kind: type, model: Model) -> bool:
    """A library's own hooks store just the attributes, so they are not needed."""
    if hasattr(kind, "_attrs_cached_hash"):
        return True  # these hooks also reset the hash
    for name in ("__getstate__", "__setstate__"):
        module = getattr(getattr(kind, name, None), "__module__", None)
        if module is not None and module.partition(".")[0] not in ("dataclasses", model.library):
            return True
    return False


def slots_of(kind: type) -> list[str]:
    """Return the slots of a class. Python sorts those of each base class by their names."""
    return [
        slot
        for each in reversed(kind.__mro__)
        if "__slots__" in vars(each)
        for slot, member in vars(each).items()
        if isinstance(member, MemberDescriptorType)
    ]


def _slots_in_order(kind: type, model: Model) -> list[str]:
    """Return the slots that hold state, with the fields first."""
    slots = [
        slot
        for slot in slots_of(kind)
        if isinstance(getattr_static(kind, slot), MemberDescriptorType)  # not hidden by a subclass
    ]
    fields = [name for name in model.fields if name in slots]
    if model.library == "attr" and hasattr(kind, "__setstate__"):
        return fields  # attrs keeps cached properties in the other slots, and does not save them
    return fields + [slot for slot in slots if slot not in fields]


def _not_compared(kind: type, model: Model) -> tuple[str, ...]:
    """Return the attributes in which equal instances may differ."""
    names = []
    if model.library == "pydantic":
        names.append(FIELDS_SET)  # a mutable set, even in a frozen instance
    elif kind.__dictoffset__ and hasattr(kind, "__class_getitem__"):
        names.append("__orig_class__")  # its text depends on the classes that a member knows
    if model.is_frozen:
        for base in kind.__mro__:
            names += (name for name, it in vars(base).items() if isinstance(it, cached_property))
    return tuple(names)


def _nameless(value: object) -> NoReturn:
    raise UnsupportedError(value, f"a {type(value).__name__} that cannot be looked up by its name")


def _name_of(kind: type) -> str:
    return kind.__qualname__.rpartition("<locals>.")[2]


def _is_own(kind: type) -> bool:
    """Whether a class is not from the standard library, whose attributes change between versions."""
    return not is_standard_module(kind.__module__)


def _members_of(space: type | ModuleType) -> list[Any]:
    """Perform all lazy imports, or the known classes would depend on what this process has used."""
    if isinstance(space, ModuleType):
        return [loaded(vars(space), name) for name in list(vars(space))]
    return list(vars(space).values())


def _classes_in(spaces: Iterable[type | ModuleType]) -> Iterator[type]:
    """Yield the application's classes in these namespaces, and the classes that are nested in them."""
    queue = deque(spaces)
    seen = set[int]()
    while queue:
        for member in _members_of(queue.popleft()):
            # `isinstance` would make a lazy proxy, such as a framework's settings, load its target.
            if issubclass(type(member), type) and id(member) not in seen and _is_own(member):
                seen.add(id(member))
                queue.append(member)
                yield member
