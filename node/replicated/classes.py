"""The classes whose instances can be encoded, and the parts of which those instances consist.

Encoded data can name only the classes that are listed here or that the application has offered.
Decoding imports nothing, and never calls the application's constructors. A name leaves out the
module, so a class can move, and one member may run as `__main__` what another one imports.
"""

import sys
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import MISSING, dataclass, field, fields
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum, Flag
from fractions import Fraction
from operator import attrgetter
from pathlib import PosixPath, PurePosixPath
from random import Random
from types import MemberDescriptorType, ModuleType, SimpleNamespace
from typing import Any, Final, NoReturn
from uuid import UUID
from zoneinfo import ZoneInfo

from gong.node.errors import ClassMismatch

ATOMS: Final = frozenset({type(None), bool, int, float, str, bytes})
"""CBOR stores these types as they are."""

MAPPINGS: Final = (dict, OrderedDict, defaultdict)
COLLECTIONS: Final = (list, deque, set, tuple, frozenset)

Conversion = tuple[Callable[[Any], Any], Callable[[Any], Any]]
"""A function that turns an immutable value into a simpler one, and its inverse."""

_CLOCK: Final = ("hour", "minute", "second", "microsecond", "tzinfo", "fold")

_CONVERSIONS: Final[dict[type, Conversion]] = {
    complex: (attrgetter("real", "imag"), lambda parts: complex(*parts)),
    range: (attrgetter("start", "stop", "step"), lambda parts: range(*parts)),
    Decimal: (str, Decimal),
    Fraction: (Fraction.as_integer_ratio, lambda parts: Fraction(*parts)),
    UUID: (attrgetter("bytes"), lambda data: UUID(bytes=data)),
    PosixPath: (str, PosixPath),
    PurePosixPath: (str, PurePosixPath),
    date: (date.toordinal, date.fromordinal),
    time: (attrgetter(*_CLOCK), lambda parts: time(*parts[:-1], fold=parts[-1])),
    datetime: (
        attrgetter("year", "month", "day", *_CLOCK),
        lambda parts: datetime(*parts[:-1], fold=parts[-1]),  # noqa: DTZ001 - a part
    ),
    timedelta: (attrgetter("days", "seconds", "microseconds"), lambda parts: timedelta(*parts)),
    timezone: (lambda zone: zone.__getinitargs__(), lambda parts: timezone(*parts)),
    ZoneInfo: (lambda zone: zone.key or _nameless(zone), ZoneInfo),
}

_BASES: Final[tuple[type, ...]] = (
    OrderedDict, defaultdict, dict, list, deque, set, bytearray, tuple, frozenset, Random,
    SimpleNamespace,
)  # fmt: skip
"""The types with contents other than attributes, from which an application's class may derive."""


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
    """Whether the class defines `__getstate__` or `__setstate__`."""
    is_delicate: bool = False
    """Whether decoding runs code of the application, which may fail."""
    fields: tuple[str, ...] = ()
    """The attributes that the constructor of a dataclass sets."""
    defaults: dict[str, Any] = field(default_factory=dict)
    """The defaults of those fields, if they are atoms, members of enums or empty tuples."""

    def are_default(self, name: str, values: list[Any]) -> bool:
        """Whether all these values of an attribute are exactly its default."""
        default = self.defaults.get(name, MISSING)
        if default is MISSING or set(map(type, values)) != {type(default)}:
            return False
        if type(default) is float:  # 0.0 equals -0.0, and NaN does not equal itself
            return set(map(float.hex, values)) == {default.hex()}
        return values.count(default) == len(values)

    def attributes(self, value: object) -> dict[str, Any]:
        """Return the attributes of an instance, including those in slots."""
        found = dict(vars(value)) if self.has_dict else {}
        for name in self.slots:
            with suppress(AttributeError):  # the slot is empty
                found[name] = object.__getattribute__(value, name)
        return found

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


class Classes:
    """The classes that one replicated class can use."""

    def __init__(self, root: type, others: Iterable[type] = ()) -> None:
        """Offer `root`, `others`, and the classes that the modules of `root` define or import."""
        standard = (*ATOMS, *_CONVERSIONS, *_BASES, Counter, type)
        self._by_name: dict[str, type] = {f".{kind.__name__}": kind for kind in standard}
        self._by_name["."] = root
        self._names = {kind: name for name, kind in self._by_name.items()}
        modules = [sys.modules.get(base.__module__) for base in root.__mro__ if _is_own(base)]
        for kind in (*others, *_classes_in([*root.__mro__, *filter(None, modules)])):
            if self._by_name.setdefault(_name_of(kind), kind) is kind:
                self._names.setdefault(kind, _name_of(kind))
        self._shapes: dict[type, Shape] = {}

    def shape_of(self, value: object) -> Shape:
        """Return the shape of a value that is not an atom. Raises UnsupportedError."""
        kind = type if isinstance(value, type) else type(value)
        if (shape := self._shapes.get(kind) or self._describe(kind)) is not None:
            return shape
        module = "" if _is_own(kind) or kind.__module__ == "builtins" else f"{kind.__module__}."
        what = f"a value of the type {module}{kind.__qualname__}"
        if kind not in self._names and _is_own(kind):
            is_taken = _name_of(kind) in self._by_name
            what += (
                " (another class has that name)" if is_taken else " (list that class in `types`)"
            )
        raise UnsupportedError(value, what)

    def named(self, name: str) -> Shape:
        """Return the shape of the class with this name. Raises ClassMismatch."""
        kind = self._class(name)
        if (shape := self._shapes.get(kind) or self._describe(kind)) is None:
            raise ClassMismatch(f"this member cannot create an instance of its class {name}")
        return shape

    def _class(self, name: str) -> type:
        if name not in self._by_name:
            raise ClassMismatch(f"this member does not know the class {name}")
        return self._by_name[name]

    def _name(self, kind: type) -> str:
        if kind not in self._names:
            raise UnsupportedError(kind, f"the class {kind.__qualname__}")
        return self._names[kind]

    def _describe(self, kind: type) -> Shape | None:
        if (name := self._names.get(kind)) is None:
            return None
        conversion = _CONVERSIONS.get(kind)
        if kind is type:
            conversion = self._name, self._class
        elif issubclass(kind, Flag):
            conversion = attrgetter("_value_"), kind
        elif issubclass(kind, Enum):
            names = {id(member): member.name for member in kind}
            conversion = lambda it: names.get(id(it)) or _nameless(it), kind.__members__.__getitem__
        shape = Shape(kind, name, conversion) if conversion else _composite(kind, name)
        if shape is not None:
            self._shapes[kind] = shape
        return shape


def _composite(kind: Any, name: str) -> Shape | None:  # noqa: ANN401 - any class
    base: Any = next((base for base in _BASES if issubclass(kind, base)), object)
    try:
        base.__new__(kind)
    except TypeError:  # a base class that is written in C has contents that cannot be seen
        return None
    options = getattr(kind, "__dataclass_params__", None)
    is_value = base in (tuple, frozenset) or bool(options and options.frozen and options.eq)
    has_hooks = any(
        getattr(getattr(kind, hook, None), "__module__", None) not in (None, "dataclasses")
        for hook in ("__getstate__", "__setstate__")
    )
    # The generated hash of a frozen dataclass only combines those of its fields, like a tuple's.
    code = getattr(kind.__hash__, "__code__", None)
    is_generated = is_value and code is not None and code.co_qualname.startswith("__create_fn__")
    has_own_hash = not is_generated and kind.__hash__ not in (None, object.__hash__, base.__hash__)
    # The replicated class itself gets its new attributes through the log.
    declared = [
        each
        for each in (fields(kind) if options and name != "." else ())
        if each.init or each.default_factory is not MISSING or not kind.__dictoffset__
    ]
    return Shape(
        kind,
        name,
        base=base,
        has_identity=not is_value,
        has_dict=kind.__dictoffset__ != 0,
        slots=tuple(
            slot
            for each in reversed(kind.__mro__)
            if "__slots__" in vars(each)
            for slot, member in vars(each).items()
            if isinstance(member, MemberDescriptorType)
        ),
        has_hooks=has_hooks,
        is_delicate=_is_own(kind) and (has_hooks or has_own_hash),
        fields=tuple(each.name for each in declared),
        defaults={each.name: each.default for each in declared if _is_constant(each.default)},
    )


def _is_constant(value: object) -> bool:
    return type(value) in ATOMS or isinstance(value, Enum) or (type(value) is tuple and not value)


def _nameless(value: object) -> NoReturn:
    raise UnsupportedError(value, f"a {type(value).__name__} that cannot be looked up by its name")


def _name_of(kind: type) -> str:
    return kind.__qualname__.rpartition("<locals>.")[2]


def _is_own(kind: type) -> bool:
    """Whether a class is not from the standard library, whose attributes change between versions."""
    return str(kind.__module__).partition(".")[0] not in sys.stdlib_module_names


def _classes_in(spaces: Iterable[type | ModuleType]) -> Iterator[type]:
    """Yield the application's classes in these namespaces, and the classes that are nested in them."""
    queue, seen = deque(spaces), set[int]()
    while queue:
        for member in list(vars(queue.popleft()).values()):
            # `isinstance` would make a lazy proxy, such as a framework's settings, load its target.
            if issubclass(type(member), type) and id(member) not in seen and _is_own(member):
                seen.add(id(member))
                queue.append(member)
                yield member
