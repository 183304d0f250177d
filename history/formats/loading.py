"""`load`: read a history in any format, from one file or from several."""

import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Any, BinaryIO, Final, cast

from gong.history.formats.detect import AUTO, CBOR, FORMAT_NAMES, format_of, module_of, unrecognised
lazy from gong.history.errors import HistoryError
lazy from gong.history.files.columnar import columns_of
lazy from gong.history.files.copies import is_copy
lazy from gong.history.files.directories import HISTORY_NAMES, history_in
lazy from gong.history.files.opening import Source, is_cbor, name_of, opened
lazy from gong.history.formats import completions, etcd, extra_fields
lazy from gong.history.formats.beginnings import check_beginning
lazy from gong.history.formats.jepsen_store import is_in_run
lazy from gong.history.formats.merge import FILES, merge_histories
lazy from gong.history.formats.reader import read_with
lazy from gong.history.history import Completion, History, Watch
lazy from gong.history.operation import Operation
lazy from gong.history.schema.mapping import FieldMap
lazy from gong.history.schema.readings import as_split, linked, split

_OF_JEPSEN: Final = frozenset({"jepsen-edn", "jepsen-log"})
"""Formats whose `read` takes `keyed`, because nil's meaning depends on writes to the same key."""


def load(
    path: Source | Sequence[Source],
    format: str = AUTO,  # noqa: A002 - named like the command-line option
    *,
    keyed: bool | None = None,
    key_fields: str | Sequence[str] = (),
    fields: Mapping[str, str] | None = None,
    reader: Callable[[Any], Iterable[Mapping[str, Any]]] | None = None,
) -> History:
    """Read a history from a file, a run directory of gong or Jepsen, or an open binary file.

    The format is detected unless `format` names one. The file may be compressed with gzip, bzip2, xz or
    zstd, and may use UTF-8, UTF-16 or UTF-32. A list of files is merged into one history; they must
    have been recorded at the same time by processes of one machine. The report of one of etcd's
    robustness tests is read from its directory.

    `keyed` says whether values are `[key value]` pairs, as Jepsen writes them; `None` detects this.
    `key_fields` names the fields that together identify an object, such as `["key", "generation"]`.
    `reader` reads any other layout: it is called with each path, and yields dictionaries with the
    fields of gong's operations or events, and optionally `line`. Its exceptions propagate.
    `fields` only renames the fields of JSON or CSV, as `--field` does: `{"f": "input.type"}`.

    Raises:
        HistoryError: a file cannot be read or is not a history in that format, or the files cannot
            be merged.
    """
    key_fields = tuple(key_fields.split(",") if isinstance(key_fields, str) else key_fields)
    is_several = isinstance(path, Sequence) and not isinstance(path, str | os.PathLike)
    paths = cast("Sequence[Source]", path if is_several else [path])
    if reader is None:
        mapping = _mapping(fields, files=len(paths))
        parts = [_load_one(one, format, keyed, key_fields, mapping) for one in paths]
    elif fields or key_fields or format != AUTO:
        raise HistoryError("a reader takes the place of --field, --key-fields and --format")
    else:
        parts = [read_with(reader, one, keyed=keyed) for one in paths]
    if is_several:
        merged = merge_histories([*map(as_split, parts)])
        if all(others := [part.other_reading for part in parts]):
            merged = linked(merged, merge_histories([*filter(None, others)]))
        return replace(
            merged,
            key_fields=key_fields,
            extra_fields=extra_fields.of_several(parts, merged.header[FILES]),
            completions=completions.of_several(parts, merged.header[FILES]),
        )
    return parts[0]


def _mapping(fields: Mapping[str, str] | None, *, files: int) -> FieldMap | None:
    if not fields:
        return None
    return FieldMap(fields, files=files)


def _load_one(
    path: Source,
    format: str,  # noqa: A002 - as in `load`
    keyed: bool | None,
    key_fields: Sequence[str],
    mapping: FieldMap | None,
) -> History:
    if isinstance(path, str | os.PathLike) and os.path.isdir(path):  # noqa: PTH112 - it never raises
        if (file_path := history_in(Path(path))) is None:
            return _read_directory(Path(path), format)
        path = file_path
    source = name_of(path)
    warnings: list[str] = []
    if format == AUTO and is_cbor(source):
        format = CBOR  # noqa: A001 - the argument
    with opened(path, warnings, is_text=format != CBOR) as file:
        name = _name_of_format(file, format, mapping)
        if is_copy(file) and name != CBOR:  # that is not text, and its reader streams
            check_beginning(file, name, source, key_fields=key_fields, mapping=mapping)
        extra = (
            extra_fields.ExtraFields(path, file, name, mapping)
            if name in extra_fields.FORMATS
            else None
        )
        if key_fields and name == "porcupine":
            history = module_of(name).read(file, source=source, key_fields=key_fields)
        elif key_fields or mapping:
            history = extra_fields.read_rewritten(
                file, name, key_fields, source=source, keyed=keyed, mapping=mapping
            )
        elif name in _OF_JEPSEN:
            history = module_of(name).read(file, source=source, keyed=keyed)
        else:
            history = split(module_of(name).read(file, source=source), keyed)
    history = replace(history, key_fields=key_fields, extra_fields=extra)
    if name in _OF_JEPSEN:
        history = replace(history, is_of_jepsen_run=is_in_run(source))
    if warnings:
        history = replace(history, warnings=[*warnings, *history.warnings])
    if history.columns is None:
        history = replace(history, columns=columns_of(list(history.operations)))
    if extra is not None:
        history = replace(history, completions=_Completions(extra, history))
    return history


class _Completions:
    """Imports the reader of completions on first use, because few models need it."""

    def __init__(self, file: extra_fields.ExtraFields, history: History) -> None:
        self._arguments = file, history

    @cached_property
    def _reader(self) -> completions.Completions:
        return completions.Completions(*self._arguments)

    def __call__(self, operation: Operation, watch: Watch) -> Completion:
        return self._reader(operation, watch)


def _name_of_format(file: BinaryIO, given: str, mapping: FieldMap | None) -> str:
    if given != AUTO and given not in FORMAT_NAMES:
        known = ", ".join((AUTO, *FORMAT_NAMES))
        raise HistoryError(f"unknown format {given!r}, expected one of {known}")
    name = format_of(file) if given == AUTO else given
    if mapping is None:
        if name is None:
            raise unrecognised(file)
        return name
    if name not in ("gong", "operations", "json", "csv", "porcupine", None):
        raise HistoryError(
            f"--field applies to JSON and CSV, but the format is {name}; pass --reader"
        )
    return "json" if mapping.array or name == "porcupine" else name or "csv"


def _read_directory(directory: Path, format_name: str) -> History:
    """Read a directory that has no history file."""
    if format_name == AUTO and etcd.is_report(directory):
        return etcd.read(directory)
    known = " or ".join(HISTORY_NAMES)
    problem = f"cannot be read: it is a directory without {known}; name the file"
    raise HistoryError(problem, None, str(directory))
