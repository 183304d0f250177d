"""Read and write Jepsen's `history.edn`: a stream of maps, or one vector or list of maps.

`{:process 0, :type :invoke, :f :cas, :value [1 2], :index 4, :time 71213456}`

An operation's key is its `:key`, its `:keyspace`, both together, or the first item of a `:value`
that is a `[key value]` pair (see `gong.history.schema.keyed`). Events whose `:process` is a
keyword, such as `:nemesis`, are annotations. `:index` may have gaps, because users filter
histories; it is only used to reorder concatenated files. A read that is ok with nil has an unknown
result. Transactions without a `:process`, as in Elle's examples, all belong to process 0.
"""

import json
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import lru_cache
from itertools import islice
from typing import TYPE_CHECKING, Any, BinaryIO, Final

from msgspec import UNSET, structs

from gong.history.columns import Columns, OperationsView
from gong.history.files.columnar import IS_NATIVE, feed_all, start_of
from gong.history.schema.fields import ANSWER, ARGUMENT, AROUND_KEYS, IGNORED, KEY, VALUE, plain
from gong.history.schema.header import DEADLINE, DECLARED
lazy from gong.history.errors import HistoryError
lazy from gong.history.event import Event, Value
lazy from gong.history.formats import edn, jepsen
lazy from gong.history.formats.text import decoded, read_rest
lazy from gong.history.history import History, history_of
lazy from gong.history.marks import FLAGS, MarkedInvocation, Marks
lazy from gong.history.operation import MISMATCH, Operation, Outcome, is_transaction
lazy from gong.history.schema.keyed import has_keys, would_show_keys
lazy from gong.history.schema.ordering import rejoined
lazy from gong.history.schema.readings import split
lazy from gong.history.schema.unknown_fields import IgnoredFields
lazy from gong.history.unpairing import events_of

if TYPE_CHECKING or IS_NATIVE:
    from gong.history._native import EdnReader

NAME: Final = "jepsen-edn"

_OBJECT: Final = frozenset({*KEY, *AROUND_KEYS}) - {"key", "keyspace"}
"""Other recorders' names for the key, as in JSON."""
_VALUE: Final = frozenset({*VALUE, *ARGUMENT, *ANSWER}) - {"value"}
"""Other recorders' names for the argument or the result."""

_FACTS: Final = {DEADLINE: ":effect-within-s", DECLARED: ":declared-facts"}
"""The fields of a header that the first map may have."""
_OWN: Final = frozenset({"stamp", *map(plain, _FACTS.values())})
"""The fields that gong adds to Jepsen's. The native reader does not know them."""

_IGNORED: Final = IGNORED | {"exception", "node", "debug", "clockoffsets", "final"}
"""Fields that are safe to ignore, including those that Jepsen's own tests add."""
_KNOWN: Final = _IGNORED | _OBJECT | _VALUE | _OWN | {
    "process", "type", "f", "value", "key", "keyspace", "index", "time", "error", "session"
}  # fmt: skip

_Filter = Callable[[Iterator[tuple[int, Any]]], Iterator[tuple[int, Any]]]

_HEAD_BYTES: Final = 1 << 18
"""How much of a file to scan for unknown fields, which usually appear early."""

_INTEGER_KEY: Final = "\x7f"
"""Columns hold JSON, so the native reader writes an integer key as this character and the digits."""


def recognises(head: str) -> bool:
    """True for text that begins with a map, or a list, that has Jepsen's keywords."""
    has_clients = any(word in head for word in (":process", "[:append ", "[:r ", "[:w "))
    return head.startswith(("{", "[", "(", "#")) and ":type" in head and has_clients


def read(
    file: BinaryIO,
    *,
    source: str | None = None,
    keyed: bool | None = None,
    through: _Filter | None = None,
) -> History:
    """Read and pair a whole file; `keyed` as in `gong.history.schema.readings.split`.

    `through` may change the maps before they are interpreted.
    """
    start = start_of(file) if through is None else None
    unread = IgnoredFields()
    history = None if start is None else _read_natively(file, source, unread)
    if history is None:
        if start is not None:
            file.seek(start)
        history = jepsen.noting_twin_numbers(_read(file, source, unread, through or iter))
    history = split(history, keyed, jepsen.as_in_knossos)
    if not has_keys(history):
        history = replace(history, warnings=[*history.warnings, *unread.keys(source)])
    return history


def _read_natively(file: BinaryIO, source: str | None, unread: IgnoredFields) -> History | None:
    """Read the file with the faster native reader, or return `None` if that reader gives up."""
    start = file.tell()
    reader = EdnReader()
    if not feed_all(reader, file) or not reader.feed(b"\n") or not reader.finish():
        return None
    others = set(map(plain, reader.others))
    if not others.isdisjoint(_OBJECT | _VALUE | _OWN):
        return None
    if others - _IGNORED:
        file.seek(start)
        _look_at(file.read(_HEAD_BYTES), unread)
    try:
        annotations = [
            event
            for line, text in reader.unread()
            for _, event in _events(edn.read_all(text.decode(), first_line=line), source=source)
            if isinstance(event.process, str)
        ]
    except HistoryError, UnicodeDecodeError:
        return None
    native = reader.take_columns()
    history = History(
        operations=(),
        annotations=annotations,
        source=source,
        format=NAME,
        has_times=native.has_times,
    )
    if reader.has_integer_keys:  # the users of columns expect JSON, so they get only the operations
        return replace(history, operations=[*_WithIntegerKeys(native).operations(0, len(native))])
    columns = Columns(native)
    return replace(history, operations=OperationsView(columns), columns=columns)


def _restored(members: dict[str, Any]) -> dict[int | str, Any]:
    return {int(k[1:]) if k[:1] == _INTEGER_KEY else k: item for k, item in members.items()}


class _WithIntegerKeys(Columns):
    """Columns that restore the integer keys of maps when they decode a value."""

    _decoder: Final = json.JSONDecoder(object_hook=_restored)

    def _decode(self, text: bytes) -> Value:
        if _INTEGER_KEY.encode() in text:
            return self._decoder.raw_decode(text.decode())[0]
        return super()._decode(text)


def _look_at(head: bytes, unread: IgnoredFields) -> None:
    """Examine the unknown fields in the first maps of a file."""
    with suppress(HistoryError):  # the head ends mid-value; the whole file was already parsed
        for line, found in edn.read_all(head.decode(errors="replace"), unwrap=True):
            _note_unread(line, found, unread)


def _note_unread(line: int, fields: dict[Any, Any], unread: IgnoredFields) -> None:
    process = fields.get(":process")
    names = [name for name in fields if isinstance(name, str) and _word(name) not in _KNOWN]
    if isinstance(process, int):
        ours = {"type": jepsen.name(fields.get(":type")), "process": process}
        ours |= {"f": jepsen.name(fields.get(":f")), "value": fields.get(":value")}
        if names:
            unread.take(line, fields, names, ours)
        unread.look_for_key(fields, names, ours)


def _read(file: BinaryIO, source: str | None, unread: IgnoredFields, through: _Filter) -> History:
    text = decoded(read_rest(file, source), source)
    warnings: list[str] = []
    maps = edn.read_maps(text, source=source, doubles=True, warnings=warnings)
    header: dict[str, Any] = {}
    found = _events(_noting_facts(through(maps), header), source=source, unread=unread)
    events = rejoined(jepsen.without_remarks([*found], warnings), warnings=warnings)
    events = jepsen.with_written_values(events, warnings)
    return history_of(
        events, source=source, format=NAME, warnings=warnings, header=header, ranked_by_time=False
    )


def _noting_facts(
    maps: Iterator[tuple[int, Any]], header: dict[str, Any]
) -> Iterator[tuple[int, Any]]:
    """Pass the maps through, and copy the facts of the first one to `header`."""
    for line, first in islice(maps, 1):
        if isinstance(first, dict):
            header.update({name: first[word] for name, word in _FACTS.items() if word in first})
        yield line, first
    yield from maps


def write(
    file: BinaryIO,
    operations: Iterable[Operation],
    marks: Marks | None = None,
    facts: Mapping[str, Any] | None = None,
) -> None:
    """Write a stream of maps, one per line, in rank order.

    If an operation has a key, its values are written as `[key value]` pairs if a reader will
    recognize those, and otherwise it has the field `:key`. A cas mismatch is a `:fail` with the error `:mismatch`. Jepsen cannot express that a
    read found nothing, so such a read has an unknown result when it is read back. A write repeats its
    argument if it has no result, or if that would be mistaken for the value that was written. The first map
    also has the `facts` of a header, as `gong.history.schema.header.facts_in` returns them.
    """
    operations = list(operations)
    # A reader could not tell the pairs of these operations from their ordinary values.
    are_ambiguous = any(o.f in ("send", "echo") for o in operations)
    as_pairs = not are_ambiguous and would_show_keys(operations)
    repeats_puts = _puts_return_nothing(operations)
    told = (
        structs.replace(o, output=o.value)
        if (repeats_puts and o.f.lower() == "put")
        or (jepsen.reports_written_value(o.f, o.value, o.output) and o.f.lower() != "cas")
        else o
        for o in operations
    )
    more = {_FACTS[name]: value for name, value in (facts or {}).items()}
    events = events_of(told, marks=marks)
    file.writelines(_as_line(event, more, as_pairs=as_pairs) for event in islice(events, 1))
    file.writelines(_as_line(event, {}, as_pairs=as_pairs) for event in events)


def _puts_return_nothing(operations: Sequence[Operation]) -> bool:
    """Return whether puts have no result. Null may also be the old value of a key that is put once."""
    puts = [o for o in operations if o.f.lower() == "put" and o.outcome is Outcome.OK]
    if any(o.output is not None or o.pycall is not None for o in puts):
        return False
    return len({repr(o.key) for o in puts}) < len(puts)


def _as_line(event: Event, more: Mapping[str, Any], *, as_pairs: bool) -> bytes:
    """Return the event's map, which also has the fields in `more`."""
    fields: dict[str, Any] = {}
    value = "nil" if event.value is UNSET else edn.write_one(event.value)
    kind = event.__struct_config__.tag
    if event.key is not UNSET and not as_pairs:
        fields[":key"] = event.key
    elif event.key is not UNSET and not (kind == "ok" and event.f == "put" and value == "nil"):
        value = (
            f"[{edn.write_one(event.key)} {value}]"  # a put of [key nil] would look like a write
        )
    if event.error is not None:
        fields[":error"] = ":mismatch" if event.error == MISMATCH else event.error
    if event.stamp is not None:
        fields[":stamp"] = list(event.stamp)
    if isinstance(event, MarkedInvocation):
        fields |= {f":{f.replace('_', '-')}?": True for f in FLAGS.values() if getattr(event, f)}
    rest = f", {edn.write_one({**fields, **more})[1:-1]}" if fields or more else ""
    return (
        f"{{:process {event.process}, :type :{kind}, :f {_keyword(event.f)}, :value {value}, "
        f":time {event.time}{rest}}}\n"
    ).encode()


@lru_cache(maxsize=1024)
def _keyword(name: str) -> str:
    return edn.write_one(f":{name}")


def _events(
    maps: Iterator[tuple[int, Any]], *, source: str | None, unread: IgnoredFields | None = None
) -> Iterator[tuple[int, Event]]:
    objects: dict[str, Any] = {}
    for line, found in maps:
        if not isinstance(found, dict):
            raise HistoryError("expected a map with :process, :type and :f", line, source)
        fields = found if ":type" in found else _unqualified(found)
        kind = jepsen.kind(fields.get(":type"))
        if kind is None:
            raise HistoryError("expected a :type of :invoke, :ok, :fail or :info", line, source)
        process = fields.get(":process", 0 if is_transaction(fields.get(":value")) else None)
        if not isinstance(process, int | str) or isinstance(process, bool):
            raise HistoryError("expected a :process that is an integer or a keyword", line, source)
        if isinstance(process, int) and (unclear := _unclear(fields, objects)) is not None:
            raise HistoryError(unclear, line, source)
        if unread is not None:
            _note_unread(line, fields, unread)
        session = fields.get(":session")
        if not isinstance(session, int | str | None) or isinstance(session, bool):
            raise HistoryError("expected a :session that is an integer or a name", line, source)
        yield (
            line,
            kind(
                index=_index(fields),
                time=_time(fields),
                process=jepsen.name(process) if isinstance(process, str) else process,
                f=(jepsen.label if isinstance(process, str) else jepsen.name)(fields.get(":f")),
                key=_key(fields),
                value=fields.get(":value", UNSET),
                session=jepsen.name(session) if isinstance(session, str) else session,
                error=_error(fields, is_annotation=isinstance(process, str)),
                stamp=fields.get(":stamp"),
            ),
        )


def _error(fields: dict[Any, Any], *, is_annotation: bool) -> Value:
    """Return the error. A nemesis that threw may have recorded only its exception."""
    error, exception = fields.get(":error"), fields.get(":exception")
    if error is None and is_annotation and exception is not None:
        return (exception.get(":cause") if isinstance(exception, dict) else None) or "exception"
    return jepsen.error(error)


def _unclear(fields: dict[Any, Any], objects: dict[str, Any]) -> str | None:
    """Return an error message if a client's map has its key or value under a non-Jepsen name.

    `objects` holds the first value of each field that may be the key. A field whose value never
    changes does not matter.
    """
    for name, value in fields.items():
        if value is None:
            continue
        word = _word(name)
        is_name = word in _OBJECT and not isinstance(value, bool)
        if is_name and (first := objects.setdefault(name, value)) != value:
            return (
                f"{name} is {edn.write_one(value)} here, but earlier it was "
                f"{edn.write_one(first)}. If it identifies the object of an operation, rename it "
                "to :key or :keyspace; otherwise leave it out"
            )
        if word in _VALUE and fields.get(":value") is None:
            written = edn.write_one(value)
            return (
                f"the map has {name} {written} but no :value; put the argument or the result in "
                ":value"
            )
    return None


@lru_cache(maxsize=1024)
def _word(name: object) -> str:
    """Normalise a field name for comparison."""
    return plain(name) if isinstance(name, str) else ""


def _unqualified(fields: dict[Any, Any]) -> dict[Any, Any]:
    """Remove the namespaces from a map's keys, so that `:op/type` becomes `:type`."""
    return {
        f":{key.rpartition('/')[2]}" if isinstance(key, str) and key.startswith(":") else key: value
        for key, value in fields.items()
    }


def _key(fields: dict[Any, Any]) -> Any:  # noqa: ANN401
    """Return the operation's key: `:key`, `:keyspace`, or `keyspace/key` if it has both."""
    key, keyspace = fields.get(":key"), fields.get(":keyspace")
    if key is None or keyspace is None:
        one = key if keyspace is None else keyspace
        return UNSET if one is None else one
    return f"{_shown(keyspace)}/{_shown(key)}"


def _shown(value: Any) -> str:  # noqa: ANN401
    return value if isinstance(value, str) else edn.write_one(value)


def _index(fields: dict[Any, Any]) -> int | None:
    """Return the event's position in the original history, of which this file may be an excerpt."""
    index = fields.get(":index")
    return index if type(index) is int else None


def _time(fields: dict[Any, Any]) -> int | None:
    """Nanoseconds since the test began; Jepsen writes -1 where it does not know."""
    time = fields.get(":time")
    return time if isinstance(time, int) and time >= 0 else None
