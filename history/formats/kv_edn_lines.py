"""Read Porcupine's key-value histories: one EDN map per line, with get, put and append of strings.

`{:process 9, :type :invoke, :f :append, :key "0", :value "x 9 0 y"}`

A key that was never written reads as `""`, which becomes `None`, as in the model `kv`. Events have
no times. An invocation without a response has an unknown outcome.
"""

import re
from collections.abc import Iterator
from typing import BinaryIO, Final

lazy from gong.history.errors import HistoryError
lazy from gong.history.event import Event
lazy from gong.history.formats import edn, jepsen
lazy from gong.history.formats.logs import read_log
lazy from gong.history.history import History

NAME: Final = "kv-edn-lines"

_OPERATIONS: Final = frozenset({"get", "put", "append"})

_OTHERWISE: Final = "; for a Jepsen history, pass --format jepsen-edn"


_FIRST: Final = re.compile(
    r"""\{(?:[\s,]*(?: :process\s+\d+ | :type\s+:invoke | :f\s+:(?:get|put|append) | :key\s+"[^"]*"
    | :value\s+(?:nil|"[^"]*") ))+[\s,]*\}\s*""",
    re.VERBOSE,
)
"""Matches a map with only these fields. Jepsen's own maps also have a `:time` or an `:index`."""


def recognises(head: str) -> bool:
    """Return whether the first line is a Porcupine invocation with a string key and value."""
    first = head.split("\n", 1)[0]
    return ":key" in first and _FIRST.fullmatch(first) is not None


def read(file: BinaryIO, *, source: str | None = None) -> History:
    """Read and pair a whole file."""
    return read_log(file, events, format=NAME, source=source)


def events(text: str, source: str | None, warnings: list[str]) -> Iterator[tuple[int, Event]]:
    """Yield each event with its line."""
    for line, fields in edn.read_maps(text, source=source, warnings=warnings):
        yield line, _event(fields, line, source)


def _event(fields: object, line: int, source: str | None) -> Event:
    if not isinstance(fields, dict):
        raise HistoryError("expected a map with :process, :type, :f and :key", line, source)
    kind = jepsen.kind(fields.get(":type"))
    process = fields.get(":process")
    f = jepsen.name(fields.get(":f"))
    if kind is None:
        raise HistoryError("expected a :type of :invoke, :ok, :fail or :info", line, source)
    if not isinstance(process, int) or isinstance(process, bool):
        raise HistoryError("expected a :process that is an integer", line, source)
    if f not in _OPERATIONS:
        raise HistoryError(f"expected an :f of :get, :put or :append{_OTHERWISE}", line, source)
    if ":key" not in fields:
        raise HistoryError("expected a :key", line, source)
    value = fields.get(":value")
    if not isinstance(value, str | None):
        raise HistoryError(f"expected a :value that is a string or nil{_OTHERWISE}", line, source)
    absent = value == "" and f != "append"
    return kind(
        process=process,
        f=f,
        key=fields[":key"],
        value=None if absent else value,
        error=jepsen.error(fields.get(":error")),
    )
