"""Read LiMo's histories of queues and stacks: `[3] call push(a)`, `[3] return`, `[4] return a`.

The first non-blank line names the object: `# @object atomic-queue` or `atomic-stack`. Each other
line is an event of the client in brackets, without a time. Values are names, numbers or terms such
as `?<0,1>`, and all are read as strings.

A removal gives its result in its return or in its call (`call pop(a)`). No result, or `empty` in
any letter case, means that the object was empty. A call has an unknown outcome if it never returns,
or if its client calls again first.
"""

import re
from collections.abc import Iterator
from typing import BinaryIO, Final

lazy from gong.history.errors import HistoryError
lazy from gong.history.event import Event, Invocation, Ok
lazy from gong.history.formats.logs import parsed_lines, read_log
lazy from gong.history.history import History
lazy from gong.history.schema.header import Records

NAME: Final = "limo-hist"

_OBJECT: Final = re.compile(r"#\s*@object\s+(\S+)\s*")
_CALL: Final = re.compile(r"\[(\d{1,18})\]\s+call\s+(\w+)(?:\s*+\((.*)\)|\s+(.*))?")
_CLIENT: Final = re.compile(r"^[ \t]*+\[(\d{1,18})\]", re.MULTILINE)
_RETURN: Final = re.compile(r"\[(\d{1,18})\]\s+return(?:\s+(.*))?")

_OPERATIONS: Final = {
    "atomic-queue": {"enq": "enqueue", "add": "enqueue", "deq": "dequeue", "remove": "dequeue"},
    "atomic-stack": {"push": "push", "add": "push", "pop": "pop", "remove": "pop"},
}
"""For each kind of object, a map from LiMo's operation names to those of gong's models."""

_INSERTS: Final = frozenset({"enqueue", "push"})

_EMPTY: Final = "empty"


def recognises(head: str) -> bool:
    """Return whether a comment in `head` declares an object."""
    return re.search(r"^#\s*@object\s", head, re.MULTILINE) is not None


def read(file: BinaryIO, *, source: str | None = None) -> History:
    """Read and pair a whole file."""
    return read_log(file, _events, format=NAME, source=source)


def records(text: str, source: str | None, warnings: list[str]) -> Records:
    """Yield each event as a dictionary, with the names of gong's models."""
    for line, event in _events(text, source, warnings):
        kind = event.__struct_config__.tag
        yield line, {"type": kind, "process": event.process, "f": event.f, "value": event.value}


def _events(text: str, source: str | None, warnings: list[str]) -> Iterator[tuple[int, Event]]:
    return parsed_lines(text, _Reader(text).event, source, warnings)


class _Reader:
    """Converts lines to events."""

    def __init__(self, text: str) -> None:
        self._names: dict[str, str] | None = None
        """The operation names, once the object has been declared."""
        self._open: dict[int, tuple[int, str, str | None]] = {}
        """The open call of each client: its process, operation and argument."""
        self._unused = 1 + max(map(int, _CLIENT.findall(text)), default=0)

    def _comment(self, words: str) -> None:
        """Process a comment, which may declare the object."""
        declared = _OBJECT.fullmatch(words)
        if declared is None:
            return
        self._names = _OPERATIONS.get(declared[1])
        if self._names is None:
            known = " or ".join(_OPERATIONS)
            raise HistoryError(f"unknown object {declared[1]}, expected {known}")

    def event(self, line: str) -> Event | None:
        """Parse the event on a line, if it has one."""
        if not (words := line.strip()) or words.startswith("#"):
            self._comment(words)
            return None
        if (call := _CALL.fullmatch(words)) is not None:
            return self._call(int(call[1]), call[2], (call[3] or call[4] or "").strip() or None)
        if (returned := _RETURN.fullmatch(words)) is not None:
            return self._return(int(returned[1]), returned[2])
        raise HistoryError("expected `[CLIENT] call NAME` or `[CLIENT] return`")

    def _call(self, client: int, name: str, argument: str | None) -> Event:
        if self._names is None:
            raise HistoryError("expected `# @object …` before the first event")
        f = self._names.get(name)
        if f is None:
            raise HistoryError(
                f"unknown operation {name}, expected one of {', '.join(self._names)}"
            )
        if f in _INSERTS and argument is None:
            raise HistoryError(f"{name} has no value")
        process = client
        if client in self._open:
            # The earlier call has no response and may still take effect, so use a new process.
            process, self._unused = self._unused, self._unused + 1
        self._open[client] = process, f, argument
        return Invocation(process=process, f=f, value=argument if f in _INSERTS else None)

    def _return(self, client: int, result: str | None) -> Event:
        if client not in self._open:
            raise HistoryError(f"this is a return, but no call of client {client} is open")
        process, f, argument = self._open.pop(client)
        if f in _INSERTS:
            return Ok(process=process, f=f, value=argument)
        result = result or argument
        return Ok(
            process=process, f=f, value=None if (result or _EMPTY).lower() == _EMPTY else result
        )
