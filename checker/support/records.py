"""Read the fields of the records that users' models keep as states."""

import dataclasses
from typing import Any


def field_names(kind: type) -> tuple[str, ...] | None:
    """Return the fields of a named tuple or a dataclass, or None for any other class."""
    if issubclass(kind, tuple):
        return getattr(kind, "_fields", None)
    if dataclasses.is_dataclass(kind):
        return tuple(field.name for field in dataclasses.fields(kind))
    return None


def fields_of(value: object) -> dict[str, Any] | None:
    """Return the fields of a record with their values, or None for any other value."""
    names = field_names(type(value))
    return None if names is None else {name: getattr(value, name) for name in names}
