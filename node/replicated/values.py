"""Encode Python values as CBOR, with their types, their order and their shared references.

A member does nothing else while it encodes its object. So values are not visited one by one, but in
columns: all items of a list form one column, all attributes of those items form the next, and the
loops over a column run in C. The result is one flat CBOR array, in which a column is one of:

    [atom, …]                          None, booleans, numbers, strings and bytes
    0, [group, …], column…             values of several types: the group of each, and the groups
    1, column, [number, …]             the objects that are new, and the number of each reference
    class, count, parts…               instances of one class: see `_Writer._parts`

Mutable objects are numbered as they appear. Equal object graphs have equal bytes in every process, so
the members can compare digests of these bytes. Sets are sorted for that reason.

A model has a column for each field, unless all of that column is the field's default. Adding a field
therefore changes no digest. An empty container counts as a default only if nothing else refers to it.
The omitted defaults precede the array in a byte string, which is not
compared, so that stored values survive a change of a default.
"""

import math
from collections import Counter, defaultdict, deque
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from itertools import chain, compress, count, islice, repeat
from operator import attrgetter, itemgetter
from typing import Any, Final, NamedTuple

import cbor2

from gong.node.errors import ClassMismatch, NotEncodable
from gong.node.replicated.classes import (
    COLLECTIONS,
    MAPPINGS,
    ROOT,
    Classes,
    NotANumber,
    Shape,
    Style,
    Surrogates,
    UnknownTypeError,
    UnsupportedError,
)
from gong.node.replicated.models import ATOMS, CONTAINERS
from gong.node.replicated.old_style import in_old_style
from gong.node.replicated.ordering import Ordering
from gong.node.replicated.reading import (
    ATTRIBUTES,
    FIELDS,
    LATER,
    MIXED,
    NOTHING,
    NUMBERED,
    SHARED,
    STATES,
    VALUES,
    Use,
    base_note,
    comparable,
    read,
    with_notes,
)
from gong.node.replicated.serializing import Digest, check_room, digest, dumps
from gong.node.state_machine.digest import hashed

_DEFERRED_DEPTH: Final = 32
"""The parts of deeper objects follow at the end, so that a linked list does not exhaust the stack."""

_DEPTH_MAX: Final = 100
"""Immutable values cannot be deferred. A fixed limit refuses the same values on every member."""

_DEEP: Final = 8
_DEEP_VALUES_MAX: Final = 1 << 19
"""Each reference to an immutable value stores a copy, so nested sharing grows exponentially. What lies
within `_DEEP` immutable values is therefore counted before it is written. The count does not depend on
what is shared, which differs between members.
"""

_ITEMS_MAX: Final = 1 << 24
"""The same for a column of tuples, which can grow too large in fewer levels."""

_SETTING: Final = {defaultdict: attrgetter("default_factory"), deque: attrgetter("maxlen")}

_NAN: Final = cbor2.dumps(math.nan)
"""Every NaN has these bytes, so an encoding that lacks them has none."""

_flat: Final = chain.from_iterable


def encode(
    classes: Classes, values: list[Any], names: Collection[str], *, is_result: bool = False
) -> bytes:
    """Encode values, and check that they can be decoded.

    Raises NotEncodable, whose message calls the last values by `names`.
    """
    if data := _of_atoms(values):
        return data
    writer = _Writer(classes)
    data = writer.encode(values, names, always_decodes=True)
    return with_notes(data, writer.bases) if is_result else data


def decode(classes: Classes, data: bytes, uses: list[Use] | None = None) -> list[Any]:
    """Return new copies of the encoded values, and add to `uses`. Raises ClassMismatch."""
    try:
        return read(classes, data, uses)
    except ClassMismatch, MemoryError:
        raise
    except Exception as error:
        raise ClassMismatch(f"a value does not fit this member's classes: {error!r}") from error


def mutable_parts(classes: Classes, values: list[Any]) -> set[int]:
    """Return the `id` of each mutable object that these values consist of. Raises NotEncodable."""
    writer = _Writer(classes.styled(Style.EXACT))
    writer.omits_containers = False
    writer.encode(values, ("self",))
    parts = _flat(writer.numbered)
    compared = classes.styled(Style.COMPARED)
    return {id(part) for part in parts if compared.shape_of(part).has_identity}


class Encoder:
    """Encodes what the members produce, which is their object and the results of its methods.

    Invariant: members whose objects are equal get the same bytes to compare, whenever each of them
    last loaded a snapshot. After that, one member has a copy of a constant where another has the
    constant itself. So each reference to one of the `constants` is stored as a separate copy.
    """

    def __init__(self, classes: Classes, constants: Iterable[object]) -> None:
        self._classes = classes
        self._constants = {id(constant): constant for constant in constants}

    def encode(self, values: list[Any], names: Collection[str]) -> bytes:
        """Encode values. Raises NotEncodable."""
        return self._writer(Style.EXACT).encode(values, names)

    def compared(self, values: list[Any], names: Collection[str]) -> bytes:
        """Return the bytes that the members compare. Raises NotEncodable."""
        try:
            data = self._writer(Style.COMPARED).encode(values, names)
        except NotEncodable:  # perhaps only because frozen instances are deeply nested
            data = self.encode(values, names)
        return comparable(data)

    def digest(self, values: list[Any], names: Collection[str]) -> Digest:
        """Hash the result of `compared`, in a fraction of its time and memory if it is large."""
        writer = _HashingWriter(self._classes.styled(Style.COMPARED), self._constants)
        try:
            writer.encode(values, names)
        except NotEncodable:
            data = comparable(self.encode(values, names))
            return Digest(hashed(data), len(data))
        return writer.digest

    def both(self, values: list[Any], names: Collection[str]) -> tuple[bytes, bytes]:
        """Return the results of `encode` and `compared`, usually for the cost of one."""
        if data := _of_atoms(values):
            return data, data
        writer = self._writer(Style.EXACT)
        data = with_notes(writer.encode(values, names), writer.bases)
        if writer.is_compared_as_it_is:
            return data, comparable(data)
        return data, self.compared(values, names)

    def old(self, values: list[Any], names: Collection[str]) -> bytes | None:
        """Return the bytes that gong 0.7.0 writes, or None if it cannot encode the values."""
        if data := _of_atoms(values):
            return data
        writer = _Writer(in_old_style(self._classes))
        try:
            return writer.encode(values, names)
        except NotEncodable:
            return None

    def _writer(self, style: Style) -> _Writer:
        return _Writer(self._classes.styled(style), self._constants)


def _of_atoms(values: list[Any]) -> bytes | None:
    """Encode the values of most calls quickly, or return None."""
    if ATOMS.issuperset(map(type, values)):
        with suppress(UnicodeEncodeError):
            data = dumps([values])
            return None if _NAN in data else data
    return None


class _Writer:
    """Encodes one list of values."""

    def __init__(self, classes: Classes, constants: Collection[int] = ()) -> None:
        self._classes = classes
        self._constants = constants
        self._sentinels = classes.sentinels
        self._needs_check = False
        """Whether decoding may fail, because it runs code of the application."""
        self._marks_surrogates = False
        self._nans: dict[int, NotANumber] | None = None
        """What stands for each NaN, by its `id`, once the values are known to have one."""
        self.omits_containers = True
        self._shared_defaults: set[int] = set()
        """The `id` of each empty container that must be written, because it has several references."""
        self.is_compared_as_it_is = True
        self.bases: dict[str, bytes] = {}
        """The notes with which a reader can do without the application's containers."""
        self._start()

    def _start(self) -> None:
        self._out: list[Any] = []
        self._numbers: dict[int, int] = {}
        """The number of each mutable object, by its `id`. The reader counts them in the same order."""
        self.numbered: list[list[Any]] = []
        """These are kept alive, because the `id` of a temporary object could be used again."""
        self._deferred: deque[tuple[Shape, list[Any]]] = deque()
        self._ordering = Ordering(self._classes)
        self._defaults: dict[str, bytes] = {}
        self._omitted: list[Any] = []
        """The empty containers that were left out as defaults."""
        self._keys_open = 0
        """How many columns of keys or of set items are being written."""
        self._immutables_open = 0
        """How many immutable values enclose the current column, up to the nearest mutable one."""
        self._deep_values = 0
        self._sizes: dict[int, tuple[int, object]] = {}
        """Each result of `_size` is kept with its value, whose `id` could otherwise be used again."""

    def encode(
        self, values: list[Any], names: Collection[str], *, always_decodes: bool = False
    ) -> bytes:
        """Like `write`, but check the result if necessary. Raises NotEncodable."""
        try:
            data = self.write(values)
            if self._needs_check and self._classes.style is not Style.COMPARED:
                self.check(data)
            elif always_decodes:
                read(self._classes, data)
        except MemoryError:
            raise
        except Exception as error:
            named = zip(names, values[-len(names) :], strict=False)
            raise NotEncodable(_explain(self._classes, dict(named), error)) from None
        return data

    def check(self, data: bytes) -> None:
        """Bytes that cannot be decoded would stop all members, or replace the log uselessly."""
        check_room(2 * len(data))
        copies = read(self._classes, data)
        if _Writer(self._classes).write(copies) != data:
            raise ValueError("a decoded copy differs from the original")

    def write(self, values: list[Any]) -> bytes:
        try:
            return self._write(values)
        except UnicodeEncodeError:
            # Such strings are rare, and looking for them doubles the cost of all others.
            self._marks_surrogates = True
            self._start()
            return self._write(values)

    def _write(self, values: list[Any]) -> bytes:
        self._column(values, 0)
        while self._deferred:
            self._parts(*self._deferred.popleft(), 0)
        if shared := self._omitted_but_shared():
            self._shared_defaults |= shared
            self._start()
            return self._write(values)
        data = self._serialized()
        if self._nans is None and self._classes.style is Style.EXACT and _NAN in data:
            # The members do not compare this, since one may have copies from a snapshot of 0.7.0.
            self._nans = {}
            self.is_compared_as_it_is = False
            self._start()
            return self._write(values)
        return with_notes(data, self._defaults)

    def _serialized(self) -> bytes:
        return dumps(self._out)

    def _marked_nan(self, value: object) -> object:
        assert self._nans is not None
        if type(value) is float and math.isnan(value):
            return self._nans.setdefault(id(value), NotANumber(value))
        return value

    def _omitted_but_shared(self) -> set[int]:
        omitted = set(map(id, self._omitted))
        shared = self._numbers.keys() & omitted
        if len(omitted) < len(self._omitted):
            references = Counter(map(id, self._omitted))
            shared.update(key for key, number in references.items() if number > 1)
        return shared.difference(self._constants)  # each reference to a constant is a copy

    def _keys(self, values: list[Any], depth: int) -> None:
        """Write a column whose values are hashed when they are decoded."""
        self._keys_open += 1
        self._column(values, depth)
        self._keys_open -= 1

    def _column(self, values: list[Any], depth: int) -> None:
        if self._marks_surrogates:
            values = list(map(_marked, values))
        if self._nans is not None and float in map(type, values):
            values = list(map(self._marked_nan, values))
        if ATOMS.issuperset(map(type, values)):
            self._out.append(values)
            return
        # The types are kept in the order of their appearance, which is the same in every process.
        kinds = dict.fromkeys(map(type, values), 0)
        if self._classes.style is not Style.OLD and not self._sentinels.kinds.isdisjoint(kinds):
            is_compared = self._classes.style is Style.COMPARED
            replace = self._sentinels.copied if is_compared else self._sentinels.marked
            values = list(map(replace, values))
            self.is_compared_as_it_is = False
            kinds = dict.fromkeys(map(type, values), 0)
        if len(kinds) == 1:
            self._instances(values, depth + 1)
            return
        # All atoms form group 0, and each other type gets a group of its own.
        others = [kind for kind in kinds if kind not in ATOMS]
        kinds.update(zip(others, count(1)))
        groups = list(map(kinds.__getitem__, map(type, values)))
        self._out += MIXED, _packed(groups)
        for group in range(len(others) + 1):
            are_in_group = map(group.__eq__, groups)
            self._column(list(compress(values, are_in_group)), depth)

    def _instances(self, values: list[Any], depth: int) -> None:
        _check_depth(values[0], depth)
        shape = self._classes.shape_of(values[0])
        numbers = self._numbers
        self._needs_check |= shape.has_own_hooks
        self._needs_check |= shape.has_own_hash and self._keys_open > 0
        self.is_compared_as_it_is &= shape.is_compared_as_it_is
        if shape.has_identity:
            values = self._without_constants(values)
            free_numbers = count(len(numbers))
            new = dict(zip(map(id, values), free_numbers, strict=False))
            has_repetition = len(new) < len(values)
            if has_repetition or not numbers.keys().isdisjoint(new.keys()):
                self._shared(values, depth - 1)
                return
            numbers.update(new)
            self.numbered.append(values)
        if shape.base is not object and not shape.name.startswith(ROOT):
            self.bases[base_note(shape.name)] = f"{ROOT}{shape.base.__name__}".encode()
        self._out += shape.name, len(values)
        if shape.conversion is not None:
            convert, _ = shape.conversion
            self._column(list(map(convert, values)), depth)
        elif shape.has_identity and depth > _DEFERRED_DEPTH:
            self._out.append(LATER)
            self._deferred.append((shape, values))
        else:
            self._out.append(NUMBERED if shape.has_identity else VALUES)
            outside = self._immutables_open
            self._immutables_open = 0 if shape.has_identity else outside + 1
            if self._immutables_open:
                self._check_size(shape, values, depth)
            self._parts(shape, values, depth)
            self._immutables_open = outside

    def _shared(self, values: list[Any], depth: int) -> None:
        """Write the objects that have no number yet, and then the number of each value."""
        self._out.append(SHARED)
        unseen = {id(value): value for value in values if id(value) not in self._numbers}
        self._column(list(unseen.values()), depth)
        references = map(self._numbers.__getitem__, map(id, values))
        self._out.append(list(references))

    def _check_size(self, shape: Shape, values: list[Any], depth: int) -> None:
        """Refuse a column of immutable values whose copies would take too long to write."""
        if self._immutables_open == _DEEP:
            self._deep_values += sum(map(self._size, values, repeat(depth)))
        has_items = shape.base in (*COLLECTIONS, frozendict)
        items = sum(map(shape.base.__len__, values)) if has_items else 0
        if self._deep_values > _DEEP_VALUES_MAX or items > _ITEMS_MAX:
            what = "too large with a copy of each tuple or frozen instance for each reference"
            raise UnsupportedError(values[0], what)

    def _size(self, value: Any, depth: int) -> int:  # noqa: ANN401 - any value
        """Return how many values are written for this one. A mutable object counts as one."""
        if type(value) in ATOMS:
            return 1
        if known := self._sizes.get(id(value)):
            return known[0]
        shape = self._classes.shape_of(value)
        if shape.has_identity or shape.conversion is not None or shape.has_own_hooks:
            return 1
        _check_depth(value, depth)
        attributes = shape.attributes(value).items()
        parts = [part for name, part in attributes if not shape.are_default(name, [part])]
        if shape.base in COLLECTIONS:
            parts += shape.base.__iter__(value)
        elif shape.base is frozendict:
            parts += _flat(frozendict.items(value))
        size = 1 + sum(map(self._size, parts, repeat(depth + 1)))
        self._sizes[id(value)] = size, value
        return size

    def _without_constants(self, values: list[Any]) -> list[Any]:
        """Replace each reference to a constant with a copy of its own."""
        if not self._constants or not any(map(self._constants.__contains__, map(id, values))):
            return values
        exact = self._classes.styled(Style.EXACT)
        found = {id(value): value for value in values if id(value) in self._constants}
        encoded = {key: _Writer(exact).write([value]) for key, value in found.items()}
        return [read(exact, encoded[id(it)])[0] if id(it) in found else it for it in values]

    def _parts(self, shape: Shape, values: list[Any], depth: int) -> None:
        """Write the contents that the built-in base class holds, and then the attributes."""
        base = shape.base
        if base in _SETTING:
            self._column(list(map(_SETTING[base], values)), depth)
        if base in MAPPINGS:
            self._mappings(base, values, depth)
        elif base is bytearray:
            self._column(list(map(bytes, values)), depth)
        elif base in COLLECTIONS:
            lengths = list(map(base.__len__, values))
            self._out.append(_packed(lengths))
            items = map(base.__iter__, values)
            if base in (set, frozenset):
                in_order = self._ordering.each_sorted(list(map(list, items)))
                self._keys(list(_flat(in_order)), depth)
            else:
                self._column(list(_flat(items)), depth)
        if shape.has_hooks:
            self._out.append(STATES)
            self._column([value.__getstate__() for value in values], depth)
        elif shape.slots or shape.has_dict:
            self._attributes(shape, shape.rows(values), depth)
        else:
            self._out.append(NOTHING)

    def _attributes(self, shape: Shape, rows: list[dict[str, Any]], depth: int) -> None:
        """Write the fields, if all instances start with them, and then the other attributes."""
        size = len(shape.fields)
        if size and all(names[:size] == shape.fields for names in set(map(tuple, rows))):
            columns = {name: list(map(itemgetter(name), rows)) for name in shape.fields}
            for name in shape.defaults:
                if shape.are_default(name, columns[name]) and self._omit(columns[name]):
                    omitted = columns.pop(name)
                    default = _Writer(self._classes).write(omitted[:1])
                    self._defaults[f"{shape.name}.{name}"] = default
            self._out += FIELDS, list(columns)
            for column in columns.values():
                self._column(column, depth)
            if max(map(len, rows)) == size:
                # No instance has other attributes: these are the lengths, keys and values.
                self._out += bytes(len(rows)), [], []
                return
            others = map(islice, map(dict.items, rows), repeat(size), repeat(None))
            rows = list(map(dict, others))
        else:
            self._out.append(ATTRIBUTES)
        self._mappings(dict, rows, depth)

    def _omit(self, defaults: list[Any]) -> bool:
        """Note that a column of defaults is left out, or return False if it must not be."""
        if type(defaults[0]) not in CONTAINERS:
            return True
        if not (self.omits_containers and self._shared_defaults.isdisjoint(map(id, defaults))):
            return False
        self._omitted += defaults
        return True

    def _mappings(self, base: Any, values: list[Any], depth: int) -> None:  # noqa: ANN401 - a class
        """Write lengths, keys and values. If all have the same strings as keys, those appear once."""
        lengths = list(map(base.__len__, values))
        keys = list(_flat(map(base.keys, values)))
        if len(values) > 1 and {str}.issuperset(map(type, keys)):
            first = keys[: lengths[0]]
            if len(first) * len(values) == len(keys) and first * len(values) == keys:
                keys = first
        self._out.append(_packed(lengths))
        self._keys(keys, depth)
        items = _flat(map(base.values, values))
        self._column(list(items), depth)


class _HashingWriter(_Writer):
    """Leaves a digest instead of bytes. Only `Style.COMPARED` never looks at its bytes again."""

    digest: Digest

    def _serialized(self) -> bytes:
        self.digest = digest(self._out)
        return b""


def _check_depth(value: object, depth: int) -> None:
    if depth > _DEPTH_MAX:
        raise UnsupportedError(value, f"nested more than {_DEPTH_MAX} levels deep")


def _marked(value: object) -> object:
    if type(value) is str and not value.isascii():
        try:
            value.encode()
        except UnicodeEncodeError:
            return Surrogates(value)
    return value


def _packed(numbers: list[int]) -> bytes | list[int]:
    """Return small numbers as bytes, which are much faster to encode and are read in the same way."""
    return bytes(numbers) if max(numbers) <= 0xFF else numbers


class _Holder(NamedTuple):
    """The nearest instance that contains a value, apart from built-in types and the object itself."""

    path: str
    value: object


def _explain(classes: Classes, named: dict[str, Any], error: Exception) -> str:
    """Say which value caused `error`, and by which path it is reached."""
    if not isinstance(error, UnsupportedError):
        return f"{' or '.join(named)} cannot be encoded and decoded again: {error!r}"
    queue: deque[tuple[str, object, _Holder | None]] = deque()
    queue.extend((name, value, None) for name, value in named.items())
    seen = dict[int, object]()
    while queue:
        path, value, holder = queue.popleft()
        if value is error.value:
            advice = _advice(classes, error, holder)
            return f"{path} cannot be encoded, because it is {error}{advice}"
        if type(value) in ATOMS or id(value) in seen:
            continue
        seen[id(value)] = value
        steps = list(_steps(classes, value))
        if steps and not classes.shape_of(value).name.startswith(ROOT):
            holder = _Holder(path, value)
        queue.extend((f"{path}{step}"[:200], part, holder) for step, part in steps)
    advice = _advice(classes, error, None)
    return f"{' or '.join(named)} cannot be encoded, because a part of it is {error}{advice}"


def _advice(classes: Classes, error: UnsupportedError, holder: _Holder | None) -> str:
    """Advise `types` only if that works. An array, for example, has contents that cannot be seen."""
    if not isinstance(error, UnknownTypeError):
        return ""
    subject = "it"
    needed = _types_for(classes, error.value, type(error.value))
    if needed and holder is not None:
        # The list in a SortedDict could be stored, but the bound methods next to it could not.
        subject = f"{holder.path}, a {type(holder.value).__qualname__},"
        needed = _types_for(classes, holder.value, type(error.value))
    if not needed:
        return f" (convert {subject} to built-in types, such as numbers, lists and dictionaries)"
    home = dict(classes.items())[ROOT].__module__
    names = (f"{it.__module__}.{it.__qualname__}".removeprefix(f"{home}.") for it in needed)
    return f" (list {', '.join(names)} in `types`)"


def _types_for(classes: Classes, value: object, unknown: type) -> list[type]:
    """Return `unknown` and the further classes that a value needs, or none if they would not suffice."""
    needed: list[type] = []
    while offered := classes.offering(unknown):
        classes = offered
        needed.append(unknown)
        try:
            writer = _Writer(classes)
            writer.check(writer.write([value]))
        except UnknownTypeError as inner:
            unknown = type(inner.value)
        except Exception:  # whatever the reason is, `types` does not help
            break
        else:
            return needed
    return []


def _steps(classes: Classes, value: Any) -> Iterator[tuple[str, object]]:  # noqa: ANN401 - any value
    try:
        shape = classes.shape_of(value)
    except UnsupportedError:
        return
    if shape.base is defaultdict:
        yield ".default_factory", value.default_factory
    if shape.base in MAPPINGS:
        for key, item in shape.base.items(value):
            yield ".keys()[…]", key
            is_short = type(key) in ATOMS and not (type(key) is int and key.bit_length() > 128)
            yield f"[{key!r:.40}]" if is_short else "[…]", item
    elif shape.base in COLLECTIONS:
        for index, item in enumerate(shape.base.__iter__(value)):
            yield "{…}" if shape.base in (set, frozenset) else f"[{index}]", item
    for name, item in shape.attributes(value).items():
        yield f".{name}", item
