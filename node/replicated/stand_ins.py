"""Decode a result for a client whose classes are older or newer than those of the members.

The call has been executed by then, so an error would lose its result. A field that the client lacks is
left out, and a `StandIn` replaces a class or an enum member that it lacks. No stand-in can be encoded,
so none finds its way back into the object.
"""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any

import cbor2

from gong.node.errors import ClassMismatch
from gong.node.replicated.classes import Classes, Conversion, Shape
from gong.node.replicated.reading import (
    FIELDS,
    STATES,
    DepthFirstReader,
    base_note,
    comparable,
    notes_of,
)
from gong.node.replicated.values import decode


class StandIn:
    """Has the attributes of an instance, or the `name` of an enum member, that this process lacks."""

    def __setstate__(self, state: object) -> None:
        vars(self).update(state if isinstance(state, dict) else {"state": state})

    def __repr__(self) -> str:
        return f"<stand-in for {type(self).__name__}: {vars(self)}>"


def decode_result(classes: Classes, data: bytes) -> list[Any]:
    """Like `decode`, but make up for what the classes lack. Raises ClassMismatch."""
    with suppress(ClassMismatch):
        return decode(classes, data)
    try:
        return _TolerantReader(classes, data).read()
    except Exception as error:  # such as that of the application's `__setstate__`
        raise ClassMismatch(
            f"the call was executed, but this process cannot decode its outcome: {error!r}"
        ) from error


def _stand_in(kind: str, name: object) -> StandIn:
    value: StandIn = type(kind, (StandIn,), {})()
    vars(value)["name"] = name
    return value


class _TolerantReader(DepthFirstReader):
    def __init__(self, classes: Classes, data: bytes) -> None:
        super().__init__(classes, [], notes_of(data), [])
        self._unread: list[Any] = cbor2.loads(comparable(data))[::-1]
        """The next item is the last, so that this reader can look ahead."""
        self._next = self._unread.pop

    def _shape(self, name: str) -> Shape:
        with suppress(ClassMismatch):
            return super()._shape(name)
        # After their number, the members of an enum have a column, and other instances a form.
        if type(self._unread[-2]) is list:
            return Shape(StandIn, name, (repr, partial(_stand_in, name)))
        base: type = object
        if base_name := self._defaults.get(base_note(name)):
            base = self._classes.named(base_name.decode()).kind
        kind = type(name, (StandIn,) if base is object else (base, StandIn), {})
        return Shape(kind, name, base=base, has_dict=True)

    def _converted(self, shape: Shape, conversion: Conversion) -> list[Any]:
        convert, convert_back = conversion

        def or_stand_in(stored: object) -> object:
            with suppress(KeyError, ValueError, ClassMismatch):
                return convert_back(stored)
            return _stand_in(shape.kind.__name__, stored)

        return super()._converted(shape, (convert, or_stand_in))

    def _states(self, shape: Shape) -> tuple[Shape, Any]:
        form = self._unread[-1]
        if form == STATES and issubclass(shape.kind, StandIn):
            shape = replace(shape, has_hooks=True)
        shape, states = super()._states(shape)
        if form in (STATES, FIELDS) or shape.has_dict:
            return shape, states
        return shape, map(partial(_only, shape.slots), states)

    def _fields(self, shape: Shape) -> Iterator[dict[str, Any]]:
        notes = (note.rpartition(".") for note in self._defaults)
        omitted = [field for owner, _, field in notes if owner == shape.name]
        stored = [*self._unread[-1], *omitted]
        own = [name for name in shape.fields if name in stored or name in shape.defaults]
        unknown = [name for name in stored if name not in shape.fields]
        rows = super()._fields(replace(shape, fields=(*own, *unknown)))
        if not shape.fields:  # a stand-in or a plain class takes them all
            return rows
        return ({name: it for name, it in row.items() if name not in unknown} for row in rows)

    def _omitted_default(self, data: bytes) -> list[Any]:
        return decode_result(self._classes, data)


def _only(names: tuple[str, ...], attributes: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in attributes.items() if name in names}
