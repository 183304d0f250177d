"""Detect the format of a file from its beginning.

A format is a module with `recognises(head)` and `read(file)`. To add one, list it in `_MODULES`.
"""

import re
from collections.abc import Callable
from importlib import import_module
from typing import BinaryIO, Final, Protocol, cast

from gong.history.formats.porcupine import WRITE_INSTEAD
lazy from gong.history.errors import HistoryError
lazy from gong.history.files.opening import CBOR_MAGIC, head_of
lazy from gong.history.history import History

AUTO: Final = "auto"
CBOR: Final = "cbor"

_SHOWN_MAX: Final = 60

_BESIDE_HISTORIES: Final = {
    r"<.{0,2000}<title>Porcupine": (
        f"this is Porcupine's visualization of a history, not its data; {WRITE_INSTEAD}"
    ),
    r"\{(?=:)(?:(?!:type\s).){0,2000}?:valid\?": (
        "this is Jepsen's results file; pass history.edn from the same folder instead"
    ),
    r'\{\s*(?:"ClientId".{0,100}"LeaseGrant"|"Request".{0,500}"WithProgressNotify")': (
        "this is one client of a report of etcd's robustness tests; pass the report's directory, "
        "which holds the folders client-N"
    ),
}
"""The files that other checkers leave, and that users pass in place of their histories."""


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
    CBOR: "gong.history.formats.cbor",
}
"""The module of each format, which is imported when the format is first tried."""

FORMAT_NAMES: Final = tuple(dict.fromkeys(("gong", "operations", *_MODULES)))
"""The names that `--format` accepts besides `AUTO`, with gong's own formats first."""


def format_of(file: BinaryIO) -> str | None:
    """Return the format of an opened file, or `None` if no format matches. The position stays.

    Raises:
        HistoryError: the file is one of those that lie beside a history.
    """
    if (begin := head_of(file)).startswith(CBOR_MAGIC):
        return CBOR
    head = begin.decode(errors="replace")
    for pattern, words in _BESIDE_HISTORIES.items():
        if re.match(pattern, head.lstrip(), re.DOTALL):
            raise HistoryError(words)
    return recognise(head)


def recognise(head: str) -> str | None:
    """Return the format of a file that begins with `head`, or `None` if no format matches."""
    lines = head.splitlines()
    while lines and (not lines[0].strip() or lines[0].lstrip().startswith(";")):
        del lines[0]
    begin = "\n".join(lines).lstrip()
    return next((name for name in _MODULES if module_of(name).recognises(begin)), None)


def module_of(name: str) -> _Format:
    """Return the module that reads a format."""
    return cast("_Format", import_module(_MODULES[name]))


def unrecognised(file: BinaryIO) -> HistoryError:
    """Return the error for a file that has no format."""
    first = head_of(file).decode(errors="replace").lstrip().split("\n", 1)[0].strip()
    shown = first if len(first) <= _SHOWN_MAX else first[:_SHOWN_MAX] + "…"
    return HistoryError(
        f"the format is not recognised, expected one of {', '.join(FORMAT_NAMES)}; the file begins "
        f"with {shown!r}"
    )
