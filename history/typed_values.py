"""Encode an argument as JSON together with its Python type, and rebuild it.

Null, booleans, strings, small integers and lists stand for themselves. Any other value is an object with
one member, whose name gives the type: `{"tuple": [2, "b"]}`. A value of a type that is not listed here is
`Opaque`, which only memory can hold.

Files are untrusted. Decoding creates only the types below, and the dataclasses, structs, named tuples,
enumerations and exceptions of modules that are already imported. It imports only what the model's own
module imports lazily.
"""

import copy
import dataclasses
import sys
from collections import Counter, OrderedDict, deque, namedtuple
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from enum import Enum
from typing import Any, Final
from uuid import UUID
lazy from fractions import Fraction

from msgspec import Struct, structs

from gong.history.python_calls import PythonCall
from gong.history.rich_values import Instance, fields_in
from gong.introspection.lazy_imports import loaded

Encoded = Any

_DEPTH_MAX: Final = 30
"""A level takes up to four levels of JSON. Deeper parts are opaque, which also ends a cycle."""

_INTEGER_BITS_MAX: Final = 53

_TEXTS: Final[dict[type, tuple[Callable[[Any], str], Callable[[str], object]]]] = {
    int: (hex, lambda text: int(text, 16)),
    float: (repr, float),
    complex: (repr, complex),
    bytes: (bytes.hex, bytes.fromhex),
    bytearray: (bytearray.hex, bytearray.fromhex),
    Decimal: (str, Decimal),
    UUID: (str, UUID),
    date: (date.isoformat, date.fromisoformat),
    datetime: (datetime.isoformat, datetime.fromisoformat),
}
"""The types that are stored as a string, with the functions that write and read it."""

_PARTS: Final[dict[type, tuple[Callable[[Any], Any], Callable[[list[Any]], object]]]] = {
    tuple: (list, tuple),
    set: (list, set),
    frozenset: (list, frozenset),
    dict: (lambda value: map(list, value.items()), dict),
    frozendict: (lambda value: map(list, value.items()), frozendict),
    OrderedDict: (lambda value: map(list, value.items()), OrderedDict),
    Counter: (lambda value: map(list, value.items()), lambda pairs: Counter(dict(pairs))),
    deque: (lambda value: [list(value), value.maxlen], lambda parts: deque(*parts)),
    range: (lambda value: [value.start, value.stop, value.step], lambda parts: range(*parts)),
    slice: (lambda value: [value.start, value.stop, value.step], lambda parts: slice(*parts)),
    timedelta: (
        lambda value: [value.days, value.seconds, value.microseconds],
        lambda parts: timedelta(*parts),
    ),
}
"""The types that are stored as a list, with the functions that take them apart and rebuild them."""

_BY_NAME: Final = {kind.__name__: kind for kind in (*_TEXTS, *_PARTS)}

_CLASSES: Final[dict[str, type]] = {}
"""The classes that this process has encoded. One that a function defines has no other address."""


class Opaque:
    """A value that cannot be encoded. With `is_copied`, later changes do not affect it."""

    def __init__(self, value: object, *, is_copied: bool) -> None:
        self.original: Final = value
        self._value = _copy_of(value) if is_copied else value

    def copy(self) -> object:
        """Return the value as it was recorded."""
        return _copy_of(self._value)

    def __repr__(self) -> str:
        return f"<opaque {id(self._value)}>"


def _copy_of(value: object) -> object:
    if type(value) is object:  # a sentinel
        return value
    try:
        return copy.deepcopy(value)
    except Exception:  # such as a lock; the checker refuses a model that keeps it
        return value


def encoded(value: Any, *, is_copied: bool, depth: int = 0) -> Encoded:  # noqa: ANN401 - any value
    """Return the encoding of a value. `is_copied` applies to its opaque parts."""
    kind = type(value)
    if value is None or kind in (bool, str):
        return value
    if kind is int and value.bit_length() <= _INTEGER_BITS_MAX:
        return value
    has_named_zone = kind is datetime and not isinstance(value.tzinfo, timezone | None)
    if kind in _TEXTS and not has_named_zone:
        return {kind.__name__: _TEXTS[kind][0](value)}

    def part(item: object) -> Encoded:
        return encoded(item, is_copied=is_copied, depth=depth + 1)

    if depth < _DEPTH_MAX:
        if kind is list:
            return list(map(part, value))
        if (kind.__module__, kind.__name__) == ("fractions", "Fraction"):  # it is slow to import
            return {"Fraction": [part(value.numerator), part(value.denominator)]}
        if kind in _PARTS:
            return {kind.__name__: list(map(part, _PARTS[kind][0](value)))}
        if (form := _form_of(kind)) is not None:
            fields = [[name, part(item)] for name, item in _fields_of(value).items()]
            return {form: [name_of_class(kind), fields]}
    return Opaque(value, is_copied=is_copied)


def _form_of(kind: type) -> str | None:
    """Return the name under which the objects of a user's class are encoded, if they are."""
    if hasattr(kind, "__del__"):
        return None
    if issubclass(kind, Enum):
        return "enum"
    if issubclass(kind, tuple):
        return "namedtuple" if hasattr(kind, "_fields") else None
    members: Any = kind
    if members.__eq__ is object.__eq__:  # a rebuilt object would be another one
        return None
    is_dataclass = dataclasses.is_dataclass(kind) and members.__new__ is object.__new__
    return "record" if is_dataclass or issubclass(kind, Struct) else None


def _fields_of(value: Any) -> dict[str, Any]:  # noqa: ANN401 - an object of a user's class
    if isinstance(value, Enum):
        return {str(value.name): value.value}
    if isinstance(value, tuple):
        return dict(zip(getattr(value, "_fields"), value, strict=True))  # noqa: B009
    return {**getattr(value, "__dict__", {}), **(fields_in(value) or {})}


def name_of_class(kind: type) -> str:
    """Return the name by which a `Decoder` finds the class."""
    name = f"{kind.__module__}:{kind.__qualname__}"
    while _CLASSES.setdefault(name, kind) is not kind:
        name += "'"
    return name


def opaque_parts(value: Encoded) -> Iterator[Opaque]:
    """Yield the parts of an encoded value that no file can hold."""
    if isinstance(value, Opaque):
        yield value
    elif isinstance(value, list | dict):
        for part in value.values() if isinstance(value, dict) else value:
            yield from opaque_parts(part)


def _storable(value: Encoded) -> Encoded:
    """Replace each opaque part with the name of its type."""
    if isinstance(value, Opaque):
        return {"unknown": type(value.original).__qualname__}
    if isinstance(value, dict):
        return {name: _storable(part) for name, part in value.items()}
    return list(map(_storable, value)) if isinstance(value, list) else value


class Decoder:
    """Rebuilds values. It also looks for a class in the module `home`, because a script's name varies."""

    def __init__(self, home: str) -> None:
        self._home = home
        self.missing: Final[dict[str, None]] = {}
        """The classes that were not found. Their objects are rebuilt with nothing but their fields."""

    def decoded(self, value: Encoded) -> Any:  # noqa: ANN401 - any value
        """Return a new object.

        Raises:
            ValueError: the value was not saved, or is not an encoding.
        """
        if type(value) is list:
            return list(map(self.decoded, value))
        if type(value) is not dict:
            return value.copy() if isinstance(value, Opaque) else value
        try:
            name, content = next(iter(value.items()))
            if name == "unknown":
                raise ValueError(f"the file could not keep an argument of the type {content}")
            if name == "Fraction":
                return Fraction(*map(int, self.decoded(content)))
            if name not in _BY_NAME:
                fields = {field: self.decoded(item) for field, item in content[1]}
                return self._object(name, content[0], fields)
            if (kind := _BY_NAME[name]) in _TEXTS:
                return _TEXTS[kind][1](content)
            return _PARTS[kind][1](self.decoded(content))
        except (ArithmeticError, AttributeError, LookupError, StopIteration, TypeError) as why:
            raise ValueError(f"{value!r:.60} is not the encoding of an argument") from why

    def exception(self, name: str) -> BaseException:
        """Return an exception of the class with this name. It has no arguments."""
        for kind in self._classes(name):
            if issubclass(kind, BaseExceptionGroup):  # a group cannot be empty
                return BaseExceptionGroup.__new__(kind, "", [Exception()])
            if issubclass(kind, BaseException):
                with suppress(TypeError):  # the class of an extension may need arguments
                    return kind.__new__(kind)
        self._note_missing(name)
        return Exception()

    def _note_missing(self, name: str) -> str:
        short = name.rstrip("'").rpartition(":")[2].rpartition(".")[2]
        self.missing[short] = None
        return short

    def _object(self, form: str, name: str, fields: dict[str, Any]) -> object:
        kind: Any = next((k for k in self._classes(name) if _form_of(k) == form), None)
        if kind is None:
            short = self._note_missing(name)
            if form == "namedtuple":
                return namedtuple(short, fields, rename=True)(*fields.values())  # noqa: PYI024
            if form == "enum":
                return Instance(f"{short}.{next(iter(fields))}", {})
            return Instance(short, fields)
        if form == "enum":
            return kind(*fields.values())
        if form == "namedtuple":
            return tuple.__new__(kind, fields.values())
        if issubclass(kind, Struct):
            return kind(**fields)
        made = object.__new__(kind)
        for field, item in fields.items():
            if field in kind.__dataclass_fields__:
                object.__setattr__(made, field, item)
            else:
                vars(made)[field] = item
        return made

    def _classes(self, name: str) -> list[type]:
        module, _, path = name.rstrip("'").partition(":")
        loaded(getattr(sys.modules.get(self._home), "__dict__", {}), path.partition(".")[0])
        candidates: list[object] = [_CLASSES.get(name)]
        for start in (module, self._home):
            found: object = sys.modules.get(start)
            for step in path.split("."):
                found = getattr(found, "__dict__", {}).get(step)
            candidates.append(found)
        return [kind for kind in candidates if isinstance(kind, type)]


def for_file(call: PythonCall | None) -> PythonCall | None:
    """Return the record without the parts that only memory can hold."""
    if call is not None and call.default is not None:
        call = structs.replace(call, default=_storable(call.default))
    if call is None or call.arguments is None:
        return call
    arguments = tuple((name, role, _storable(value)) for name, role, value in call.arguments)
    return structs.replace(call, arguments=arguments)
