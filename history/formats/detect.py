"""Detect the format of a file from its beginning, and load a history in any format.

A format is a module with `recognises(head)` and `read(file)`. To add one, list it in `_MODULES`.
"""

import os
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Any, BinaryIO, Final, Protocol, cast

from gong.history.errors import HistoryError
from gong.history.files.columnar import columns_of
from gong.history.files.directories import HISTORY_NAMES, history_in
from gong.history.files.opening import CBOR_MAGIC, Source, is_cbor, name_of, opened
from gong.history.formats import completions, extra_fields
from gong.history.formats.porcupine import WRITE_INSTEAD
from gong.history.history import History
from gong.history.schema.keyed import linked, split

if TYPE_CHECKING:
    from gong.history.schema.mapping import FieldMap

AUTO: Final = "auto"
_CBOR: Final = "cbor"

_HEAD_BYTES: Final = 1 << 16
"""Enough to reach the first event of any history, even after a long comment."""

_SHOWN_MAX: Final = 60

_ETCD_CLIENT: Final = re.compile(
    r'\{\s*(?:"ClientId".{0,100}"LeaseGrant"|"Request".{0,500}"WithProgressNotify")', re.DOTALL
)

_OTHERS: Final = (
    (
        r"<.{0,2000}<title>porcupine",
        f"this is Porcupine's visualization of a history, not its data; {WRITE_INSTEAD}",
    ),
    (r"<!doctype html|<html", "this is a web page; save the history itself"),
    (
        r".*?\n```\w*\s*[\[{]",
        "there is text before a Markdown code fence; keep only the lines between the fences",
    ),
    (r"<\?xml", "this is XML; write one JSON object per line"),
    (
        r"\{:[\w-]+\s+\{?:valid\?|\{:valid\?",
        "this is Jepsen's results file; pass history.edn from the same folder instead",
    ),
    (r"[\[(\s]*\{\s*:", "these are maps of EDN, but without Jepsen's :type and :process"),
    (r"\{\\rtf", "this is rich text; save it as plain text"),
    (r"[\[({\s]*'\w+'\s*:", "these are dicts as Python prints them; write json.dumps(event)"),
    (r"---\s|-\s+\w+:|\w+:\s", "this looks like YAML; write one JSON object per line"),
    (r'[^\n{]+\{\s*"[^\n]*\}', "there is text before the JSON objects"),
    (
        r"(?![\[{])[^\n]*\n\s*[\[{]",
        "the first line is not part of the history; comment it out with #",
    ),
)


class _Format(Protocol):
    """The interface of a format's module."""

    recognises: Callable[[str], bool]
    """Returns whether a file that begins with the given text is in this format."""
    read: Callable[..., History]
    """Reads a history from a file; takes the keyword argument `source`."""


# Formats are tried in this order: a finished operation is also a JSON object, and the maps of
# kv-edn-lines could also be Jepsen's.
_MODULES: Final = {
    "porcupine": "gong.history.formats.porcupine",
    "json": "gong.history.formats.json_text",
    "operations": "gong.history.formats.operations",
    "gong": "gong.history.formats.jsonl",
    "jepsen-log": "gong.history.formats.jepsen_log",
    "limo-hist": "gong.history.formats.limo",
    "plume": "gong.history.formats.plume",
    "awdit": "gong.history.formats.awdit",
    "kv-edn-lines": "gong.history.formats.kv_edn_lines",
    "jepsen-edn": "gong.history.formats.jepsen_edn",
    "csv": "gong.history.formats.tables",
    _CBOR: "gong.history.formats.cbor",
}
"""The module of each format, which is imported when the format is first tried."""

_OF_JEPSEN: Final = frozenset({"jepsen-edn", "jepsen-log"})
"""Formats whose `read` takes `keyed`, because nil's meaning depends on writes to the same key."""

FORMAT_NAMES: Final = tuple(dict.fromkeys(("gong", "operations", *_MODULES)))
"""The names that `--format` accepts besides `AUTO`, with gong's own formats first."""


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
        from gong.history.formats.reader import read_with  # noqa: PLC0415 - if asked

        parts = [read_with(reader, one, keyed=keyed) for one in paths]
    if is_several:
        from gong.history.formats.merge import FILES, merge_histories  # noqa: PLC0415 - only needed for several files

        merged = merge_histories(parts)
        if all(others := [part.other_reading for part in parts]):
            merged = replace(merged, other_reading=merge_histories([*filter(None, others)]))
        return replace(
            linked(merged),
            key_fields=key_fields,
            extra_fields=extra_fields.of_several(parts, merged.header[FILES]),
            completions=completions.of_several(parts, merged.header[FILES]),
        )
    return linked(parts[0])


def _mapping(fields: Mapping[str, str] | None, *, files: int) -> "FieldMap | None":
    if not fields:
        return None
    from gong.history.schema.mapping import FieldMap  # noqa: PLC0415 - if asked

    return FieldMap(fields, files=files)


def _load_one(
    path: Source,
    format: str,  # noqa: A002 - as in `load`
    keyed: bool | None,
    key_fields: Sequence[str],
    mapping: "FieldMap | None",
) -> History:
    if isinstance(path, str | os.PathLike) and os.path.isdir(path):  # noqa: PTH112 - it never raises
        if (file_path := history_in(Path(path))) is None:
            return _read_directory(Path(path), format)
        path = file_path
    source = name_of(path)
    warnings: list[str] = []
    if format == AUTO and is_cbor(source):
        format = _CBOR  # noqa: A001 - the argument
    with opened(path, warnings, is_text=format != _CBOR) as file:
        name = _name_of_format(file, source, format, mapping)
        extra = (
            extra_fields.ExtraFields(path, file, name, mapping)
            if name in extra_fields.FORMATS
            else None
        )
        if key_fields and name == "porcupine":
            history = _format(name).read(file, source=source, key_fields=key_fields)
        elif key_fields or mapping:
            history = extra_fields.read_rewritten(
                file, name, key_fields, source=source, keyed=keyed, mapping=mapping
            )
        elif name in _OF_JEPSEN:
            history = _format(name).read(file, source=source, keyed=keyed)
        else:
            history = split(_format(name).read(file, source=source), keyed)
    history = replace(history, key_fields=key_fields, extra_fields=extra)
    if name in _OF_JEPSEN:
        from gong.history.formats.jepsen_store import is_in_run  # noqa: PLC0415 - only for Jepsen

        history = replace(history, is_of_jepsen_run=is_in_run(source))
    if warnings:
        history = replace(history, warnings=[*warnings, *history.warnings])
    if history.columns is None:
        history = replace(history, columns=columns_of(list(history.operations)))
    if extra is not None:
        history = replace(history, completions=completions.Completions(extra, history))
    return history


def _name_of_format(file: BinaryIO, source: str, given: str, mapping: "FieldMap | None") -> str:
    if given != AUTO and given not in _MODULES:
        known = ", ".join((AUTO, *FORMAT_NAMES))
        raise HistoryError(f"unknown format {given!r}, expected one of {known}", None, source)
    if mapping is None:
        return _recognise(file, source) if given == AUTO else given
    name = _of_records(file, given)
    return "json" if mapping.array else name


def _of_records(file: BinaryIO, given: str) -> str:
    """Return the format in which to read records whose fields may have any names."""
    start = file.tell()
    head = file.read(_HEAD_BYTES)
    file.seek(start)
    name = given
    if given == AUTO:
        name = recognise(head.decode(errors="replace")) or "csv"
    if head.startswith(CBOR_MAGIC):
        name = _CBOR
    if name not in ("gong", "operations", "json", "csv", "porcupine"):
        raise HistoryError(
            f"--field applies to JSON and CSV, but the format is {name}; pass --reader"
        )
    return "json" if name == "porcupine" else name


def _read_directory(directory: Path, format_name: str) -> History:
    """Read a directory that has no history file."""
    from gong.history.formats import etcd  # noqa: PLC0415 - only for a directory

    if format_name == AUTO and etcd.is_report(directory):
        return etcd.read(directory)
    known = " or ".join(HISTORY_NAMES)
    problem = f"cannot be read: it is a directory without {known}; name the file"
    raise HistoryError(problem, None, str(directory))


def recognise(head: str) -> str | None:
    """Return the format of a file that begins with `head`, or `None` if no format matches."""
    lines = head.splitlines()
    while lines and (not lines[0].strip() or lines[0].lstrip().startswith(";")):
        del lines[0]
    begin = "\n".join(lines).lstrip()
    return next((name for name in _MODULES if _format(name).recognises(begin)), None)


def _format(name: str) -> _Format:
    return cast("_Format", import_module(_MODULES[name]))


def _recognise(file: BinaryIO, source: str) -> str:
    start = file.tell()
    begin = file.read(_HEAD_BYTES)
    file.seek(start)
    if begin.startswith(CBOR_MAGIC):
        return _CBOR
    head = begin.decode(errors="replace")
    if _ETCD_CLIENT.match(head):
        raise HistoryError(
            "this is one client of a report of etcd's robustness tests; pass the report's "
            "directory, which holds the folders client-N",
            None,
            source,
        )
    name = recognise(head)
    if name is None:
        raise HistoryError(f"the format is not recognised{_explained(head)}", None, source)
    return name


def _explained(head: str) -> str:
    """Describe an unrecognised file and, if it is a common mistake, what to pass instead."""
    begin = head.lstrip()
    for pattern, words in _OTHERS:
        if re.match(pattern, begin, re.DOTALL | re.IGNORECASE):
            return f": {words}"
    first = begin.split("\n", 1)[0].strip()
    shown = first if len(first) <= _SHOWN_MAX else first[:_SHOWN_MAX] + "…"
    return f", expected one of {', '.join(FORMAT_NAMES)}; the file begins with {shown!r}"
