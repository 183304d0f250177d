"""Encode and decode a history as a CBOR sequence (RFC 8742), with one item per event.

    bytes, numbers, strings, lists, null  themselves
    a set                                 tag 258
    an object of a user-defined class     tag 27: the name of its class, and a map of its fields

Files are untrusted, so the decoder rejects anything that could make it hang or use unbounded
memory: references between items, deep nesting and regular expressions. It also rejects two keys of
one map that Python treats as equal.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Any, BinaryIO, Final, NoReturn

import cbor2
from msgspec import UNSET, to_builtins

lazy from gong.history.errors import HistoryError
lazy from gong.history.event import Event
lazy from gong.history.files.lines import torn_line
lazy from gong.history.files.opening import CBOR_MAGIC, dropped_zeros
lazy from gong.history.nesting import DEPTH_MAX
lazy from gong.history.python_calls import FIELD
lazy from gong.history.rich_values import BITS_MAX, Instance
lazy from gong.history.schema.fields import Record
lazy from gong.history.schema.header import is_header

_OBJECT_TAG: Final = 27
_SET_TAG: Final = 258

_REFUSED: Final = (5, 25, 28, 29, 35, 36, 52, 54, 256, 260, 261, 43000)
"""Tags that cbor2 would decode, but that no history needs, such as references and regular expressions."""

_READ_BYTES: Final = 512
"""The read size. The decoder seeks back after each item, so a larger buffer would be reread often."""

_NULLABLE_FIELDS: Final = frozenset({"value", "key", "answer"})
"""Fields for which null differs from absent."""

_MAP_OR_TAG: Final = (5, 6)
"""The major types (the top three bits of the first byte) with which a record can begin."""

_STARTS_OF_EVENTS: Final = (b"\x64type", b"\x64call")
"""Encoded field names that occur once in each event and each finished operation, respectively."""


def encode(value: Event | Mapping[str, Any]) -> bytes:
    """Encode one item: an event, or the header that begins a file.

    Raises:
        ValueError, TypeError: CBOR cannot hold a value, such as a `datetime` without a time zone.
    """
    fields = fields_of(value) if isinstance(value, Event) else value
    try:
        item = cbor2.dumps(fields, default=_encode_instance)
    except cbor2.CBOREncodeError as why:
        call = (
            f"{fields['f']} of process {fields.get('process')}" if "f" in fields else "the header"
        )
        raise ValueError(f"{call}: CBOR cannot hold a value: {why}") from why
    return CBOR_MAGIC + item if is_header(fields) else item


def fields_of(event: Event) -> Record:
    """Return the fields that the event would have in a JSON line."""
    fields: Record = {"type": type(event).__struct_config__.tag}
    for name in event.__struct_fields__:
        value = getattr(event, name)
        if value is not UNSET and (value is not None or name in _NULLABLE_FIELDS):
            fields[name] = to_builtins(value) if name == FIELD else value
    return fields


def _encode_instance(encoder: cbor2.CBOREncoder, value: object) -> None:
    if not isinstance(value, Instance):
        raise TypeError(f"a value of type {type(value).__name__} cannot be stored as CBOR")
    encoder.encode(cbor2.CBORTag(_OBJECT_TAG, [value.class_name_, value.parts_]))


def items(
    file: BinaryIO, *, source: str | None, warnings: list[str]
) -> Iterator[tuple[int, Record]]:
    """Yield the maps of a file, numbered from 1.

    A last item that was being written when its writer died is dropped, with a message in
    `warnings`.

    Raises:
        HistoryError: an item is not CBOR, is not a map with string keys, or has a rejected value.
    """
    start = file.tell()
    if file.read(len(CBOR_MAGIC)) == CBOR_MAGIC:
        start += len(CBOR_MAGIC)
    # Other text may look like a string of any length, for which the decoder would read all of it.
    if (first := _rest(file, start, 1)).strip(b"\0") and first[0] >> 5 not in _MAP_OR_TAG:
        raise HistoryError(_no_record(first), 1, source)
    file.seek(start)
    decoder = cbor2.CBORDecoder(
        file,
        tag_hook=_tagged,
        semantic_decoders=_DECODERS,
        read_size=_READ_BYTES,
        max_depth=DEPTH_MAX,
        allow_duplicate_keys=False,
    )
    number = 0
    names: set[str] = set()  # the keys that are known to be strings
    while True:
        begin, number = file.tell(), number + 1
        try:
            item = decoder.decode()
        except cbor2.CBORDecodeEOF as why:
            if rest := _rest(file, begin):
                _check_torn(rest, number, source, why)
                warnings.append(torn_line(number, "item"))
            return
        except (cbor2.CBORDecodeError, ValueError, TypeError, RecursionError) as why:
            raise HistoryError(_reason(why), number, source) from why
        if type(item) is dict and names.issuperset(item):
            yield number, item
            continue
        if isinstance(item, Mapping):  # a tagged map is decoded as an immutable mapping
            item = dict(item)
        elif item == 0 and _is_zero_from(file, begin):
            warnings.append(dropped_zeros(file.tell() - begin))
            return
        if not isinstance(item, dict) or not all(isinstance(name, str) for name in item):
            raise HistoryError(_no_record(_rest(file, begin, 1)), number, source)
        names.update(item)
        yield number, item


def _tagged(tag: cbor2.CBORTag, _: bool) -> Instance:  # the decoder's hook signature
    """Decode an object of a user-defined class, and reject any other tag."""
    if tag.tag == _OBJECT_TAG:
        match tag.value:
            case [str(name), Mapping() as parts] if all(isinstance(part, str) for part in parts):
                return Instance(name, {part: _thawed(value) for part, value in parts.items()})
    return _reject(tag.tag)


def _thawed(value: Any) -> Any:  # noqa: ANN401 - any value
    """Convert the immutable maps and tuples that the decoder creates in a tag to dicts and lists."""
    if isinstance(value, Mapping):
        return {name: _thawed(item) for name, item in value.items()}
    return [_thawed(item) for item in value] if isinstance(value, tuple) else value


def _set_of(value: Any, _: bool) -> frozenset[Any]:  # noqa: ANN401  # the decoder's hook signature
    if not isinstance(value, list | tuple):
        raise TypeError("the content of a set is not an array")
    found = frozenset(map(frozen, value))
    if len(found) < len(value):
        raise ValueError("a set has two elements that Python treats as equal, such as 1 and true")
    return found


def frozen(value: Any) -> Any:  # noqa: ANN401 - any value
    """Replace lists by tuples, so that the value can be a set element or a key."""
    return tuple(map(frozen, value)) if isinstance(value, list | tuple) else value


def _reject(tag: int, *_: object) -> NoReturn:
    raise ValueError(f"it has the tag {tag}; write the value without it")


def _number(value: Any, _: bool) -> int:  # noqa: ANN401  # the decoder's hook signature
    if not isinstance(value, bytes):
        raise TypeError("the content of a bignum is not a byte string")
    if len(value) * 8 > BITS_MAX:
        raise ValueError(f"the number has {len(value) * 8} bits, expected at most {BITS_MAX}")
    return int.from_bytes(value)


def _negative(value: Any, is_fixed: bool) -> int:  # noqa: ANN401  # the decoder's hook signature
    return -1 - _number(value, is_fixed)


_DECODERS: Final[dict[int, Callable[[Any, bool], Any]]] = {
    2: _number,
    3: _negative,
    _SET_TAG: _set_of,
    **{tag: partial(_reject, tag) for tag in _REFUSED},
}


def _check_torn(rest: bytes, number: int, source: str | None, why: Exception) -> None:
    """Raise unless the last item is merely truncated. A corrupt length would hide later events."""
    if rest[0] >> 5 not in _MAP_OR_TAG:
        raise HistoryError(_no_record(rest), number, source) from why
    if any(rest.count(name) > 1 for name in _STARTS_OF_EVENTS):
        raise HistoryError(
            "the file is damaged: the item claims to be longer than the rest of the file, which "
            "contains more events",
            number,
            source,
        ) from why


def _is_zero_from(file: BinaryIO, begin: int) -> bool:
    file.seek(begin)
    return all(block == bytes(len(block)) for block in iter(lambda: file.read(1 << 16), b""))


def _rest(file: BinaryIO, begin: int, size: int = -1) -> bytes:
    file.seek(begin)
    return file.read(size)


def _reason(why: Exception) -> str:
    """Describe a decoding error. If a hook rejected a value, its error is the cause of `why`."""
    if isinstance(why.__cause__, ValueError | TypeError) and not isinstance(why, ValueError):
        why = why.__cause__
    return f"expected CBOR that a history can hold: {why!s:.200}"


def _no_record(rest: bytes) -> str:
    return (
        "expected a map with the fields of an event, but the item begins with the byte "
        f"{rest[0]:#04x} ({rest[:1].decode('latin-1')!r})"
    )
