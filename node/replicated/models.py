"""What dataclasses, attrs and pydantic declare about a class. Neither library is imported."""

import dataclasses
import sys
from collections import Counter, OrderedDict, deque
from collections.abc import Iterable
from dataclasses import MISSING
from datetime import date, timedelta, tzinfo
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from functools import partial
from typing import Any, Final, NamedTuple, get_origin

ATOMS: Final = frozenset({type(None), bool, int, float, str, bytes})
"""CBOR stores these types as they are."""

CONTAINERS: Final = frozenset({list, dict, set, deque, OrderedDict, Counter})
"""An empty one of these can be the default of a field. Each instance then has its own."""

EXACT_IN_TEXT: Final = frozenset({tuple, frozenset, frozendict, Decimal, Fraction, date, timedelta})
"""Equal values of these types may differ, as `(1,)` and `(True,)` do, but then their `repr` does too."""

FIELDS_SET: Final = "__pydantic_fields_set__"
"""The slot in which a pydantic model notes which fields were given."""


class Model(NamedTuple):
    """The declaration of a class."""

    fields: tuple[str, ...]
    """The attributes that the constructor sets."""
    defaults: dict[str, Any]
    """The defaults of those fields, if they are simple constants or empty containers."""
    is_frozen: bool
    library: str
    """The module that has written the class's `__getstate__`, if the application has not."""


class _Field(NamedTuple):
    """A field of any library. What it does not declare is `MISSING`."""

    default: Any
    factory: Any
    converter: Any = MISSING


PLAIN: Final = Model((), {}, is_frozen=False, library="")


def model_of(kind: Any) -> Model:  # noqa: ANN401 - any class
    """Return what a class declares."""
    if _has(kind, "__dataclass_params__"):
        return _of_dataclass(kind)
    if _has(kind, "__attrs_attrs__"):
        return _of_attrs(kind)
    if _has(kind, FIELDS_SET):
        return _of_pydantic(kind)
    return PLAIN


def parametrized(kind: Any) -> tuple[type, tuple[Any, ...]] | None:  # noqa: ANN401 - any class
    """Return the origin and the arguments of a class that pydantic has made for `Box[int]`."""
    metadata = vars(kind).get("__pydantic_generic_metadata__")
    if not metadata or metadata["origin"] is None:
        return None
    return metadata["origin"], metadata["args"]


def pydantic_values(kinds: Iterable[type]) -> dict[type, Any]:
    """Return conversions for the values of pydantic's own making, if one of these classes is a model."""
    if not any(_has(kind, FIELDS_SET) for kind in kinds):
        return {}
    conversions: dict[type, Any] = {}
    for name, kind in vars(sys.modules["pydantic_core"]).items():  # early versions lack some
        if name == "TzInfo":
            conversions[kind] = _offset_seconds, kind
        elif name in ("Url", "MultiHostUrl"):
            conversions[kind] = str, partial(_url, kind)
    return conversions


def _offset_seconds(zone: tzinfo) -> float:
    return (zone.utcoffset(None) or timedelta()).total_seconds()


def _url(kind: Any, text: str) -> object:  # noqa: ANN401 - a class
    url = kind(text)
    return url if str(url) == text else kind(text, preserve_empty_path=True)


def _of_dataclass(kind: Any) -> Model:  # noqa: ANN401 - any class
    # Without slots, a field that is no parameter and has no factory stays a class attribute.
    declared = {
        field.name: _Field(field.default, field.default_factory)
        for field in dataclasses.fields(kind)
        if field.init or field.default_factory is not MISSING or not kind.__dictoffset__
    }
    return _model(declared, "dataclasses", is_frozen=kind.__dataclass_params__.frozen)


def _of_attrs(kind: Any) -> Model:  # noqa: ANN401 - any class
    declared = {}
    for field in kind.__attrs_attrs__:
        # attrs marks a missing default, and a factory, with objects of its own.
        default, factory = field.default, MISSING
        if type(default).__module__.startswith("attr."):
            factory = getattr(default, "factory", MISSING)
            default = MISSING
        declared[field.name] = _Field(default, factory, field.converter or MISSING)
    is_frozen = getattr(kind.__setattr__, "__name__", "") == "_frozen_setattrs"
    return _model(declared, "attr", is_frozen=is_frozen)


def _of_pydantic(kind: Any) -> Model:  # noqa: ANN401 - any class
    declared = {}
    for name, field in kind.model_fields.items():
        default = MISSING if field.is_required() else field.default
        declared[name] = _Field(default, field.default_factory or MISSING)
    return _model(declared, "pydantic", is_frozen=bool(kind.model_config.get("frozen")))


def _model(declared: dict[str, _Field], library: str, *, is_frozen: bool) -> Model:
    defaults = {}
    for name, field in declared.items():
        default = _default(field)
        if _is_constant(default):
            defaults[name] = default
    return Model(tuple(declared), defaults, is_frozen, library)


def _default(field: _Field) -> object:
    """Call only a factory whose result is always the same. Others may read a clock or a counter."""
    if field.converter is not MISSING:
        return MISSING
    kind = get_origin(field.factory) or field.factory  # `list[str]` is a factory too
    if type(kind) is type and kind in {*CONTAINERS, tuple, frozenset, frozendict}:
        return kind()
    return field.default


def _is_constant(value: Any) -> bool:  # noqa: ANN401 - any value
    kind = type(value)
    if kind in CONTAINERS or kind in (frozenset, frozendict):
        return not value
    if kind is tuple:
        return ATOMS.issuperset(map(type, value))
    return (
        kind in ATOMS or kind in EXACT_IN_TEXT or (isinstance(value, Enum) and value is not MISSING)
    )


def _has(kind: type, name: str) -> bool:
    """Unlike `hasattr`, this does not ask a metaclass, which may claim to have every name."""
    return any(name in vars(base) for base in kind.__mro__)
