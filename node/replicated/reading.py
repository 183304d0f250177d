"""Rebuild the values that `values` has encoded. That module describes the format.

There are two readers. `_ColumnReader` fills all instances of a column at once, which is fast. But a
shared or deferred object may then still be empty when another object receives it. Only the
application's `__hash__` and `__setstate__` can notice that. Data that has both such objects and such
code goes to `DepthFirstReader`, which builds one object at a time, parts first, as `deepcopy` does.

Invariants of both:

- The items of the array are taken in the order in which the writer has appended them. So each method
  takes all of its items before it returns, even if its result is a lazy iterator.
- `_objects` lists the mutable objects in the order in which the writer has numbered them. An object
  is listed before its parts are read, because they may refer back to it.
- No column of instances is empty, and every column of their parts is in the order of the instances.
- No constructor or `__setattr__` of the application runs, since it could change what was stored.

The loops are chains of `map`, which run in C, because calls wait while a snapshot is read.
"""

from collections import OrderedDict, defaultdict, deque
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import chain, islice, repeat, starmap
from operator import ior
from typing import Any, Final, NamedTuple

import cbor2

from gong.node.errors import ClassMismatch
from gong.node.replicated.classes import (
    COLLECTIONS,
    IMMUTABLE,
    MAPPINGS,
    Classes,
    Conversion,
    Shape,
    Style,
)
from gong.node.replicated.models import CONTAINERS
from gong.node.replicated.old_style import in_old_style

MIXED, SHARED = 0, 1
"""What a column begins with, if it has neither atoms nor the instances of one class."""
VALUES, NUMBERED, LATER = 0, 1, 2
"""Whether instances have an identity, and whether their parts are deferred."""
NOTHING, ATTRIBUTES, STATES, FIELDS = 0, 1, 2, 3
"""What follows the contents. The data says so, because the class may have changed since."""

_NOTES: Final = b"\x5a"
"""In CBOR, this starts a byte string whose length follows in four bytes."""
_NOTES_START: Final = 5


class Use(NamedTuple):
    """What some data requires of a class."""

    shape: Shape
    parts: list[Any] | None
    """The converted values or the names of the stored fields, if the data has either."""


def with_notes(data: bytes, notes: Mapping[str, bytes]) -> bytes:
    """Add notes to an encoding. They are not compared, and a reader ignores those that it does not know."""
    if not notes:
        return data
    encoded = cbor2.dumps({**notes_of(data), **notes})
    length = len(encoded).to_bytes(4)
    return b"".join((_NOTES, length, encoded, comparable(data)))


def notes_of(data: bytes) -> dict[str, bytes]:
    """Return the notes of an encoding."""
    end = _end_of_notes(data)
    if not end:
        return {}
    notes: dict[str, bytes] = cbor2.loads(data[_NOTES_START:end])
    return notes


def base_note(name: str) -> str:
    """Return the note of a result that names the built-in base of a class, which a client may lack."""
    return f"base of {name}"


def comparable(data: bytes) -> bytes:
    """Return an encoding without its notes, which stays the same when a model gains a field."""
    return data[_end_of_notes(data) :]


def _end_of_notes(data: bytes) -> int:
    if not data.startswith(_NOTES):
        return 0
    length = int.from_bytes(data[len(_NOTES) : _NOTES_START])
    return _NOTES_START + length


def read(classes: Classes, data: bytes, uses: list[Use] | None = None) -> list[Any]:
    """Return new copies of the encoded values, and add what they require to `uses`."""
    items = cbor2.loads(comparable(data))
    if len(items) == 1:  # only atoms, as in most calls
        return list(items[0])
    classes = classes.styled(Style.EXACT)
    defaults = notes_of(data)
    uses = [] if uses is None else uses
    try:
        return _ColumnReader(classes, items, defaults, uses).read()
    except _OrderMattersError:
        return DepthFirstReader(classes, items, defaults, uses).read()


class _OrderMattersError(Exception):
    """The application's code could see an object that is not complete."""


class _ColumnReader:
    def __init__(
        self, classes: Classes, items: list[Any], defaults: dict[str, bytes], uses: list[Use]
    ) -> None:
        self._classes = classes
        self._next = iter(items).__next__
        self._defaults = defaults
        """The encoded defaults that the writer has omitted, by `Class.field`."""
        self._uses = uses
        self._objects: list[Any] = []
        self._deferred: deque[tuple[Shape, list[Any]]] = deque()
        """Instances that are still empty. Their parts follow the first column, in this order."""
        self._runs_own_code = False
        """Whether a class so far has a hook or a hash of the application."""
        self._has_gaps = False
        """Whether an object may have been handed out before it was filled."""

    def read(self) -> list[Any]:
        values = self._column()
        while self._deferred:
            shape, empty = self._deferred.popleft()
            self._fill(shape, empty)
        return values

    def _column(self) -> list[Any]:
        head = self._next()
        if type(head) is list:
            return head
        if head == MIXED:
            return self._mixed()
        if head == SHARED:
            values = self._shared()
        else:
            shape = self._shape(head)
            number = self._next()
            values = self._instances(shape, number)
        # The caller is about to put these values into their owners, and may hash them.
        self._check_order()
        return values

    def _shape(self, name: str) -> Shape:
        return self._classes.named(name)

    def _mixed(self) -> list[Any]:
        """Merge a column for each type. `groups` says from which of them each value comes."""
        groups = self._next()
        columns = [iter(self._column()) for _ in range(max(groups) + 1)]
        sources = map(columns.__getitem__, groups)
        return list(map(next, sources))

    def _shared(self) -> list[Any]:
        self._has_gaps = True  # a reference may lead to an object that is being filled
        self._column()  # this adds the new objects to `_objects`
        numbers = self._next()
        return list(map(self._objects.__getitem__, numbers))

    def _check_order(self) -> None:
        if self._runs_own_code and self._has_gaps:
            raise _OrderMattersError

    def _instances(self, shape: Shape, number: int) -> list[Any]:
        if shape.conversion is not None:
            return self._converted(shape, shape.conversion)
        self._runs_own_code |= shape.has_own_hooks or shape.has_own_hash
        form = self._next()
        values = self._create(shape, number)
        if form != VALUES:
            self._objects += values
        if form == LATER:
            self._has_gaps = True
            self._deferred.append((shape, values))
        else:
            self._fill(shape, values)
        return values

    def _converted(self, shape: Shape, conversion: Conversion) -> list[Any]:
        """Read values that are stored as simpler ones, such as dates and enum members."""
        _, convert_back = conversion
        stored = self._built(self._column())
        self._uses.append(Use(shape, stored))
        values = list(map(convert_back, stored))
        if shape.has_identity:
            self._objects += values
        return values

    def _built(self, column: list[Any]) -> list[Any]:
        """Return the real values of a column."""
        return column

    def _create(self, shape: Shape, number: int) -> list[Any]:
        """Create instances without calling their class. Immutable ones get their contents now."""
        kinds = repeat(shape.kind, number)
        if shape.base in IMMUTABLE:
            contents = self._contents(shape.base)
            return list(map(shape.base.__new__, kinds, contents))
        return list(map(shape.base.__new__, kinds))

    def _fill(self, shape: Shape, values: list[Any]) -> None:
        if shape.base not in IMMUTABLE:
            settings = self._settings(shape.base)
            contents = self._contents(shape.base)
            _put_contents(shape.base, values, settings, contents)
        shape, states = self._states(shape)
        _set_states(shape, values, states)

    def _settings(self, base: type) -> Iterable[Any]:
        """Return the `default_factory` or the `maxlen` of each instance."""
        if base in (defaultdict, deque):
            return self._column()
        return repeat(None)

    def _contents(self, base: type) -> Iterable[Iterable[Any]]:
        """Return the items of each instance. They share one iterator, so consume them in order."""
        if base is bytearray:
            return self._column()
        if base not in MAPPINGS and base not in COLLECTIONS:
            return repeat(())
        lengths = self._next()
        items = self._pairs(len(lengths)) if base in MAPPINGS else iter(self._column())
        return map(islice, repeat(items), lengths)

    def _pairs(self, mappings: int) -> Iterator[tuple[Any, Any]]:
        keys = self._column()
        values = self._column()
        if len(keys) < len(values):  # all mappings have these keys
            keys = keys * mappings
        return zip(keys, values, strict=True)

    def _states(self, shape: Shape) -> tuple[Shape, Iterable[Any]]:
        """Return the state of each instance, and the shape that says how to set it."""
        form = self._next()
        if form == FIELDS:
            return shape, self._fields(shape)
        self._uses.append(Use(shape, None))
        if form == ATTRIBUTES:
            return shape, map(dict, self._contents(dict))
        if form == STATES:
            if not shape.has_hooks:  # the old style uses the hooks of attrs and pydantic too
                shape = in_old_style(self._classes).named(shape.name)
                self._runs_own_code = True
            states = self._column()
            self._check_order()
            return shape, states
        return shape, ()

    def _fields(self, shape: Shape) -> Iterator[dict[str, Any]]:
        """Return the attributes of each instance: this member's fields, and then any others."""
        names = self._next()
        self._uses.append(Use(shape, names))
        stored: dict[str, Any] = {name: self._column() for name in names}
        others = self._contents(dict)
        columns: list[Iterable[Any]] = []
        for name in shape.fields:
            if name in stored:
                columns.append(stored.pop(name))
            else:
                columns.append(self._default(shape, name))
        if stored:  # the next snapshot would lose these values
            raise ClassMismatch(f"this member's {shape.name} lacks the field {min(stored)}")
        # A column of defaults has no end, but `others` has one item for each instance.
        rows = zip(*columns, strict=False) if columns else repeat(())
        pairs = map(zip, repeat(shape.fields), rows)
        attributes = map(dict, pairs)
        return map(ior, attributes, others)  # `attributes |= others` for each instance

    def _default(self, shape: Shape, name: str) -> Iterator[Any]:
        """Repeat the writer's default of a field, or else this member's, if the field is new."""
        if omitted := self._defaults.get(f"{shape.name}.{name}"):
            [default] = self._omitted_default(omitted)
        elif name in shape.defaults:
            default = shape.defaults[name]
        else:
            raise ClassMismatch(f"the new field {shape.name}.{name} lacks a constant default")
        if type(default) in CONTAINERS:
            return starmap(type(default), repeat(()))  # each instance gets its own
        return repeat(default)

    def _omitted_default(self, data: bytes) -> list[Any]:
        return read(self._classes, data, self._uses)


@dataclass(slots=True, eq=False)
class _Plan:
    """Stands for an instance until it is built. Its parts are values or other plans."""

    shape: Shape
    value: Any = None
    """The instance. A mutable one exists before its parts are built, so that cycles can close."""
    setting: Any = None
    contents: Any = ()
    state: Any = None
    is_begun: bool = False
    """A plan that is reached again through a cycle is used as it is by then."""


class DepthFirstReader(_ColumnReader):
    """Reads the columns as plans, which run no code of the application, and then builds those."""

    def read(self) -> list[Any]:
        """Return the values."""
        self._hashes: list[tuple[object, int]] = []
        """Each key, with the hash under which it was inserted."""
        plans = super().read()
        values = self._built(plans)
        for key, inserted_under in self._hashes:
            if hash(key) != inserted_under:
                raise ValueError(f"a {type(key).__name__} is in a cycle on which its hash depends")
        return values

    def _check_order(self) -> None:
        """Plans can be read in any order."""

    def _create(self, shape: Shape, number: int) -> list[Any]:
        return [_Plan(shape) for _ in range(number)]

    def _fill(self, shape: Shape, values: list[Any]) -> None:
        settings = self._settings(shape.base)
        contents = self._contents(shape.base)
        for plan, setting, items in zip(values, settings, contents, strict=False):
            plan.setting = setting
            plan.contents = list(items)
        shape, states = self._states(shape)
        for plan, state in zip(values, states, strict=False):
            plan.shape = shape
            plan.state = state

    def _built(self, column: list[Any]) -> list[Any]:
        """Build each plan once. The stack is explicit, because a chain of objects may be long."""
        stack = [iter(column)]
        while stack:
            waiting = filter(_is_waiting, stack[-1])
            plan = next(waiting, None)
            if plan is None:
                stack.pop()
            else:
                plan.is_begun = True
                stack.append(self._build(plan))
        return list(map(_value, column))

    def _build(self, plan: _Plan) -> Iterator[Any]:
        """Build one instance, and yield each part that must be built before this can go on."""
        kind, base = plan.shape.kind, plan.shape.base
        contents = chain.from_iterable(plan.contents) if base in MAPPINGS else plan.contents
        if base in IMMUTABLE:
            yield from contents
            plan.value = base.__new__(kind, self._items(plan))
        else:
            plan.value = base.__new__(kind)
        if type(plan.state) is dict:
            yield from _build_attributes(plan)
        if base not in IMMUTABLE:
            yield from contents
            items = self._items(plan)
            _put_contents(base, [plan.value], [plan.setting], [items])
        yield plan.state
        _set_states(plan.shape, [plan.value], [_value(plan.state)])

    def _items(self, plan: _Plan) -> list[Any]:
        """Return the built contents of a plan, and note the hashes that they have now."""
        if plan.shape.base in MAPPINGS:
            items = [(_value(key), _value(item)) for key, item in plan.contents]
            self._hashes += ((key, hash(key)) for key, _ in items)
        else:
            items = list(map(_value, plan.contents))
            if plan.shape.base in (set, frozenset):
                self._hashes += ((key, hash(key)) for key in items)
        return items


def _build_attributes(plan: _Plan) -> Iterator[_Plan]:
    """In a cycle, an instance is hashed early. So it gets each attribute as soon as possible."""
    so_far = {name: _value(part) for name, part in plan.state.items()}
    plan.shape.set_attributes(plan.value, so_far)
    for name, part in plan.state.items():
        if type(part) is _Plan:
            yield part
            plan.state[name] = part.value
            plan.shape.set_attributes(plan.value, {name: part.value})


def _is_waiting(part: object) -> bool:
    return type(part) is _Plan and not part.is_begun


def _value(part: object) -> Any:  # noqa: ANN401 - any value
    return part.value if type(part) is _Plan else part


def _put_contents(
    base: Any,  # noqa: ANN401 - a class
    values: list[Any],
    settings: Iterable[Any],
    contents: Iterable[Any],
) -> None:
    """Give mutable instances the contents that their built-in base class holds."""
    if base is defaultdict:
        _run(map(base.__init__, values, settings))
    if base is OrderedDict:  # its `update` would call the `__setitem__` of a subclass
        for value, pairs in zip(values, contents, strict=True):
            for key, item in pairs:
                base.__setitem__(value, key, item)
    elif base in MAPPINGS:
        _run(map(dict.update, values, contents))
    elif base is deque:
        _run(map(base.__init__, values, contents, settings))
    elif base in (list, set, bytearray):
        _run(map(base.__init__, values, contents))


def _set_states(shape: Shape, values: list[Any], states: Iterable[Any]) -> None:
    set_state = shape.set_attributes
    if shape.has_hooks:
        set_state = getattr(shape.kind, "__setstate__", set_state)
    for value, state in zip(values, states, strict=False):
        if state is not None:  # as in `pickle`
            set_state(value, state)


def _run(steps: Iterator[object]) -> None:
    """Exhaust an iterator in C."""
    deque(steps, maxlen=0)
