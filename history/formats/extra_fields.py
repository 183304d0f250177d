"""The fields of a file's records that are not part of an `Operation`, such as `tenant` or `generation`.

Readers drop these fields. They matter only if they tell objects apart, which gong needs to know in two
cases: the user names them as the key's fields, or the checker has found a violation and wants to know
whether one of them explains it. In the second case the file is read again, so loading costs nothing extra.
"""

import os
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from io import BytesIO
from itertools import islice
from pathlib import Path
from typing import Any, BinaryIO, Final
lazy import shlex

import msgspec
from msgspec import structs

from gong.history.python_calls import FIELD as PYCALL
from gong.history.schema import fields
from gong.history.schema.fields import Record, plain
lazy from gong.history.errors import HistoryError
lazy from gong.history.event import stamp_of
lazy from gong.history.files.copies import size_up_to
lazy from gong.history.files.lines import NonFinite, decoded_lines, numbered
lazy from gong.history.files.opening import Source, name_of, opened
lazy from gong.history.formats import (
    cbor,
    cbor_codec,
    edn,
    jepsen_edn,
    json_text,
    jsonl as json_lines,
    relined,
    tables,
    text,
)
lazy from gong.history.history import FieldReader, History, Watch
lazy from gong.history.operation import Operation
lazy from gong.history.positions import column_of
lazy from gong.history.schema.header import Records, is_header
lazy from gong.history.schema.keyed import has_keys
lazy from gong.history.schema.mapping import FieldMap
lazy from gong.history.schema.readings import as_split, split
lazy from gong.history.values import shown

EDN: Final = "jepsen-edn"
_CBOR: Final = "cbor"

LINE_FORMATS: Final = ("gong", "operations", EDN)
"""The formats that usually have one record in each line."""

FORMATS: Final = (*LINE_FORMATS, "json", "csv", _CBOR)
"""The formats whose records can have extra fields."""

_KEPT_BYTES_MAX: Final = 1 << 26
"""A pipe cannot be read twice, so this much of its text is kept in memory."""

_READ: Final = frozenset({
    *fields.PROCESS, *fields.NAME, *fields.KEY, *fields.VALUE, *fields.ARGUMENT, *fields.ANSWER,
    *fields.ERROR, *fields.STATUS, *fields.OURS, PYCALL, *fields.TIME, *fields.CALL, *fields.RETURN,
    "type",
})  # fmt: skip
"""The names of fields that readers understand."""

_PLAIN_TEXT: Final = re.compile(r'(?!(?:true|false|null)\Z)[^\d/"\[{-][^/]*')
"""A string that cannot be mistaken for another JSON value, or for two parts of a key."""

_HEAD_BYTES: Final = 1 << 16

Place = tuple[int, int]

_Raw = Iterable[tuple[int, Any]]
"""Values with their lines. In EDN they need not be maps, and their names need not be strings."""

_RECORDS: Final = msgspec.json.Decoder(Record)


def is_known_field(name: str) -> bool:
    """Return whether readers understand a field of this name."""
    return plain(name) in _READ


def joined_key(parts: Sequence[Any]) -> Any:  # noqa: ANN401 - any JSON value
    """Return one key for the values of several fields, such as `"orders/5"`; one value stays as it is."""
    if len(parts) == 1 and not isinstance(parts[0], list | dict):
        return parts[0]
    return "/".join(
        part
        if isinstance(part, str) and _PLAIN_TEXT.fullmatch(part)
        else msgspec.json.encode(part, enc_hook=repr, order="deterministic").decode()
        for part in parts
    )


class ExtraFields:
    """Reads the ignored fields of some operations from their file; see `History.extra_fields`."""

    def __init__(
        self,
        source: Source,
        file: BinaryIO,
        format: str,  # noqa: A002
        mapping: FieldMap | None = None,
    ) -> None:
        """`file` is the opened `source`, positioned at its beginning."""
        self.format = format
        self.mapping = mapping
        self.name = name_of(source)
        self._path: Path | None = None
        self._text: bytes | None = None
        if isinstance(source, str | os.PathLike) and Path(source).is_file():
            self._path = Path(source).resolve()
            self._version = _version(self._path)
            return
        start = file.tell()
        if size_up_to(file, _KEPT_BYTES_MAX) is not None:
            self._text = file.read()
        file.seek(start)

    def __call__(self, operations: Sequence[Operation], watch: Watch) -> list[Record]:
        """Return the ignored fields of each operation's invocation.

        Raises:
            HistoryError: the file has changed, or cannot be read again.
        """
        with self.reopened() as file:
            return self._read(file, [operation.line or 0 for operation in operations], watch)

    @contextmanager
    def reopened(self) -> Iterator[BinaryIO]:
        """Open the same content again.

        Raises:
            HistoryError: the file has changed, or cannot be read again.
        """
        if self._text is not None:
            yield BytesIO(self._text)
            return
        if self._path is None:
            raise HistoryError(
                "the input was too long to keep in memory, so it cannot be read again",
                None,
                self.name,
            )
        if _version(self._path) != self._version:
            raise HistoryError("the file has changed since it was loaded", None, self.name)
        with opened(self._path, [], is_text=self.format != _CBOR) as file:
            yield file

    def records(self, file: BinaryIO) -> Records:
        """Return all records of the reopened file."""
        return records_of(file, self.format, self.name, [], self.mapping)

    def _read(self, file: BinaryIO, lines: Sequence[int], watch: Watch) -> list[Record]:
        start, wanted = file.tell(), set(map(place_of, lines))
        if self.mapping is not None:
            found = _ignored(watch(self.records(file)), wanted)
            return [found.get(place_of(line), {}) for line in lines]
        if self.format == "csv" and not _has_ignored_column(file, self.name):
            return [{} for _ in lines]
        file.seek(start)
        found = _ignored(watch(_in_lines(file, self.format, lines)), wanted)
        if len(found) < len(wanted):  # the file does not have one record per line
            file.seek(start)
            found = _ignored(watch(self.records(file)), wanted)
        return [found.get(place_of(line), {}) for line in lines]


def place_of(line: int) -> Place:
    """Return the line and the column, in which records that share a line differ."""
    return int(line), column_of(line)


def _has_ignored_column(file: BinaryIO, source: str) -> bool:
    """Check the first rows for an ignored column. If they cannot be parsed, assume there is one."""
    head = file.read(_HEAD_BYTES)
    try:
        records = list(records_of(BytesIO(head[: head.rfind(b"\n") + 1]), "csv", source, []))
    except HistoryError:
        return True
    return not records or any(plain(name) not in _READ for name in records[0][1])


def _version(path: Path) -> tuple[int, int] | None:
    try:
        status = path.stat()
    except OSError:
        return None
    return status.st_size, status.st_mtime_ns


def _ignored(records: _Raw, wanted: set[Place]) -> dict[Place, Record]:
    names: dict[tuple[str, ...], list[str]] = {}
    found: dict[Place, Record] = {}
    for line, record in records:
        if (place := place_of(line)) not in wanted:
            continue
        if (shape := tuple(record)) not in names:
            names[shape] = [n for n in shape if isinstance(n, str) and plain(n) not in _READ]
        found[place] = {name.removeprefix(":"): record[name] for name in names[shape]}
        if len(found) == len(wanted):
            break
    return found


def _in_lines(file: BinaryIO, format: str, lines: Sequence[int]) -> Records:  # noqa: A002
    """Parse only these lines, for as long as each of them holds exactly one record."""
    if format not in LINE_FORMATS or any(map(column_of, lines)):
        return
    position = 0
    for line in sorted(set(lines)):
        text = next(islice(file, line - position - 1, None), b"")
        position = line
        try:
            (record,) = (
                [value for _, value in edn.read_all(text.decode())]
                if format == EDN
                else [_RECORDS.decode(text)]
            )
        except ValueError, HistoryError:
            return
        if not isinstance(record, dict):
            return
        yield line, record


def records_of(
    file: BinaryIO,
    format: str,  # noqa: A002
    source: str,
    warnings: list[str],
    mapping: FieldMap | None = None,
) -> Records:
    """Return all records of a file, each with its line. Only JSON and CSV take a `mapping`."""
    if format == EDN:
        whole = text.decoded(text.read_rest(file, source), source)
        return edn.read_maps(whole, source=source, warnings=warnings)
    if format == _CBOR:
        return cbor_codec.items(file, source=source, warnings=warnings)
    records: Records
    if format == "csv":
        records = tables.records_of(file, source=source, warnings=warnings, mapping=mapping)
    elif format == "json":
        array = mapping.array if mapping else None
        objects = json_text.objects_of(file, source=source, warnings=warnings, array=array)
        records = relined.decoded(objects, source=source, non_finite=NonFinite)
    else:
        decoded = decoded_lines(
            numbered(file), _RECORDS, source=source, warnings=warnings, non_finite=NonFinite
        )
        records = json_lines.without_gaps(decoded, source)
    return records if mapping is None else mapping.apply(records)


def odd_stamp(history: object) -> str | None:
    """Describe the first `stamp` of a history's file that readers ignore because of its form."""
    extra = getattr(history, "extra_fields", None)
    if not isinstance(extra, ExtraFields):
        return None
    # The caller has an error of its own, to which this only adds.
    with suppress(HistoryError), extra.reopened() as file:
        for line, record in extra.records(file):
            stamp = record.get("stamp", record.get(":stamp"))
            if stamp is not None and stamp_of(stamp) is None:
                return f"the stamp {shown(stamp)} in line {int(line)} is not such a pair"
    return None


def of_several(histories: Sequence[History], names: Sequence[str]) -> FieldReader:
    """Return `History.extra_fields` for merged files, whose processes are prefixed with `names`."""

    def read(operations: Sequence[Operation], watch: Watch) -> list[Record]:
        found: dict[int, Record] = {}
        for name, history in zip(names, histories, strict=True):
            own = [o for o in operations if str(o.process).startswith(f"{name}/")]
            if history.extra_fields is not None:
                records = history.extra_fields(own, watch)
                found.update(zip((o.index for o in own), records, strict=True))
        return [found.get(operation.index, {}) for operation in operations]

    return read


def read_rewritten(
    file: BinaryIO,
    format: str,  # noqa: A002 - named like the command-line option
    key_fields: Sequence[str],
    *,
    source: str,
    keyed: bool | None,
    mapping: FieldMap | None,
) -> History:
    """Read a history through `mapping`, or in which `key_fields` together name the object.

    Raises:
        HistoryError: the file is not a history, or no operation has one of the fields.
    """
    if format not in FORMATS:
        raise HistoryError(
            f"the format {format} has no fields from which to build a key", None, source
        )
    keys = Keys(key_fields, format, source=source)
    if format == EDN:
        return keys.assign(jepsen_edn.read(file, source=source, keyed=keyed, through=keys.take))
    if format == _CBOR:
        return keys.assign(split(cbor.read(file, source=source, through=keys.take), keyed))
    warnings: list[str] = []
    records = records_of(file, format, source, warnings, mapping)
    if key_fields:
        records = keys.take(records)
    encode = msgspec.json.Encoder(enc_hook=NonFinite.as_json).encode
    objects = ((line, encode(record)) for line, record in records)
    history = relined.read_objects(objects, source=source, warnings=warnings, format=format)
    if mapping is not None:
        names = dict.fromkeys((*history.omitted.fields, *mapping.omitted.fields))
        history = replace(history, omitted=mapping.omitted._replace(fields=tuple(names)))
    history = split(history, keyed)
    return keys.assign(history) if key_fields else history


class Keys:
    """Takes the key's fields out of the records, and later gives each operation its key.

    The name `key` stands for the key that the operation would have anyway, however the file spells it.
    """

    def __init__(self, names: Sequence[str], format: str, *, source: str) -> None:  # noqa: A002
        self._names = [name.removeprefix(":") for name in names]
        self._prefix = ":" if format == EDN else ""
        self._source = source
        self._values: dict[Place, list[Any]] = {}
        self._seen: dict[str, None] = {}
        """The names of all fields that occur in the file."""
        self._dropped: dict[tuple[object, ...], set[str]] = {}
        """The fields to hide from the reader, for each set of field names."""

    def take(self, records: _Raw) -> Iterator[tuple[int, Any]]:
        """Yield the records without the fields that a reader would refuse as a possible key."""
        for line, record in records:
            if not isinstance(record, dict) or is_header(record):
                yield line, record
                continue
            self._values[place_of(line)] = [record.get(self._prefix + name) for name in self._names]
            dropped = self._dropped_from(tuple(record))
            rest = {name: value for name, value in record.items() if name not in dropped}
            is_fault = rest.get(f"{self._prefix}process") == f"{self._prefix}nemesis"
            if "key" not in self._names and not is_fault:
                rest[f"{self._prefix}key"] = 0  # so that the reader does not look for a key
            yield line, rest

    def _dropped_from(self, shape: tuple[object, ...]) -> set[str]:
        if shape not in self._dropped:
            names = {n: n.removeprefix(self._prefix) for n in shape if isinstance(n, str)}
            self._seen.update(dict.fromkeys(names.values()))
            self._dropped[shape] = {n for n, bare in names.items() if self._is_dropped(bare)}
        return self._dropped[shape]

    def _is_dropped(self, name: str) -> bool:
        word, has_own_key = plain(name), "key" in self._names
        if word in fields.KEY:
            return not has_own_key or (name != "key" and name in self._names)
        if name in self._names:
            return word not in _READ
        is_part_of_own_key = has_own_key and self._prefix + word == ":keyspace"
        return word in fields.AROUND_KEYS and not is_part_of_own_key

    def assign(self, history: History) -> History:
        """Return the history with the new keys."""
        for name in self._names:
            is_there = has_keys(history) if name == "key" else name in self._seen
            if history.operations and not is_there:
                raise HistoryError(
                    f"no operation has the key field {name}; the file has "
                    f"{fields.describe_fields(self._seen)}",
                    None,
                    self._source,
                )
        warnings = list(history.warnings)
        if "key" in self._seen and "key" not in self._names:
            warnings.append(
                "the field key is ignored because it is not among the key's fields; to use it, "
                f"pass --key-fields {shlex.quote(','.join(['key', *self._names]))}"
            )
        operations = [structs.replace(o, key=self._key(o)) for o in as_split(history).operations]
        return replace(history, operations=operations, columns=None, warnings=warnings)

    def _key(self, operation: Operation) -> Any:  # noqa: ANN401 - any JSON value
        assert operation.line is not None
        values = zip(self._names, self._values[place_of(operation.line)], strict=True)
        parts = [operation.key if name == "key" else value for name, value in values]
        if all(part is None for part in parts) and self._names != ["key"]:
            message = (
                f"the invocation lacks {fields.describe_fields(self._names)}, so it has no key"
            )
            raise HistoryError(message, operation.line, self._source)
        return joined_key(parts)
