"""Take instances apart exactly as gong 0.7.0 did, so that the data of that version still opens.

A replay must reproduce the digests that 0.7.0 has stored, and those cover the encoded bytes. An object
therefore keeps `Style.OLD` up to the slot in which its members leave it (see `offers`).
"""

from enum import Enum
from typing import Any

from gong.node.replicated.classes import (
    CONVERSIONS,
    NEWER_TYPES,
    Classes,
    Conversion,
    Style,
    slots_of,
)
from gong.node.replicated.models import ATOMS, FIELDS_SET, PLAIN, Model, model_of


class _OldClasses(Classes):
    def _find_name(self, kind: type) -> str | None:
        return None if kind in NEWER_TYPES or kind in self._of_pydantic else self._names.get(kind)

    def _conversion(self, kind: type) -> Conversion | None:
        return CONVERSIONS.get(kind) or super()._conversion(kind)  # a datetime is never text

    def _layout(self, kind: type) -> tuple[Model, list[str]]:
        model = model_of(kind)
        if model.library != "dataclasses":
            return PLAIN, slots_of(kind)
        defaults = {name: value for name, value in model.defaults.items() if _is_omitted(value)}
        return model._replace(defaults=defaults), slots_of(kind)


def _is_omitted(default: object) -> bool:
    """Whether a field that has this default is left out."""
    is_empty_tuple = type(default) is tuple and not default
    return type(default) in ATOMS or isinstance(default, Enum) or is_empty_tuple


def in_old_style(classes: Classes) -> Classes:
    """Return the same classes with the shapes of `Style.OLD`."""
    return classes.styled(Style.OLD, _OldClasses)


def first_attributes(classes: Classes, initial: object, stored: dict[str, Any]) -> list[str]:
    """List the `stored` attributes of a new object as 0.7.0 does. Every digest includes this list."""
    if FIELDS_SET in stored:  # of a pydantic model, that version sees only what the hooks name
        stored = initial.__getstate__()  # type: ignore[assignment]
    attributes = in_old_style(classes).shape_of(initial).attributes(initial)
    return [name for name in attributes if name in stored]
