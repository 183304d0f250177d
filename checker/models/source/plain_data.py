"""Decide which values a trace may treat as data, whose operators mean what they mean for built-in types."""

import dataclasses
import enum
from collections.abc import Iterator, MappingView
from functools import cache, partial
from types import FunctionType, MethodType
from typing import Final

from gong.checker.model import Action
from gong.checker.models.source.symbols import MAPPINGS, Lazy, Symbol
from gong.checker.models.source.terms import ATOMS, Data
from gong.checker.support.records import field_names, fields_of
from gong.checker.support.rewriting import is_users
from gong.checker.values import Token

CONTAINERS: Final = (tuple, list, set, frozenset)

_HARMLESS: Final = frozenset({"__repr__", "__str__", "__annotate__", "__annotate_func__"})
"""The special methods that a record may define. A trace never formats a record."""


def is_record(kind: type) -> bool:
    """Whether this is a named tuple or a frozen dataclass whose fields alone decide how it behaves."""
    return _is_record(kind)


@cache
def _is_record(kind: Data) -> bool:
    if field_names(kind) is None:
        return False
    if dataclasses.is_dataclass(kind):
        options = kind.__dataclass_params__  # type: ignore[union-attr]
        fields = dataclasses.fields(kind)
        if not (options.frozen and options.eq and all(one.compare and one.init for one in fields)):
            return False
    members = (pair for base in kind.__mro__ for pair in vars(base).items())
    return not any(_is_special(name, member) for name, member in members)


def _is_special(name: str, member: object) -> bool:
    if name.startswith("__") and name.endswith("__"):
        return name not in _HARMLESS and is_users(getattr(member, "__func__", member))
    is_descriptor = hasattr(type(member), "__get__")
    return is_descriptor and type(member).__module__ not in (
        "builtins",
        "collections",
        "_collections",
    )


def is_atom(value: Data) -> bool:
    """Whether a value is plain and has no parts that a term could look at."""
    kind = type(value)
    if kind is float:
        return bool(value == value)  # noqa: PLR0124 - NaN is not equal to itself
    if issubclass(kind, enum.Enum):
        members = (pair for base in kind.__mro__ for pair in vars(base).items())
        is_bare = not issubclass(kind, (*CONTAINERS, dict))
        return is_bare and not any(name[:2] == "__" and is_users(one) for name, one in members)
    return kind in ATOMS or kind is Token


def is_concrete(value: Data) -> bool:
    """Whether a value certainly holds no symbol. A trace never stores one in an object of another class."""
    kind = type(value)
    if kind in ATOMS:
        return True
    if kind in MAPPINGS:
        return is_concrete(tuple(value.values()))
    if kind is Action:
        return is_concrete((value.value, value.output))
    if issubclass(kind, CONTAINERS):
        return ATOMS.issuperset(map(type, value)) or all(map(is_concrete, value))
    if kind is slice:
        return is_concrete((value.start, value.stop, value.step))
    if is_record(kind):
        return is_concrete(fields_of(value))
    if kind is MethodType or kind is type(len):
        owner = value.__self__
        return is_concrete(owner)
    return not issubclass(kind, Symbol | Lazy | FunctionType | Iterator | MappingView | partial)
