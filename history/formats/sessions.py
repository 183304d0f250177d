"""Shared code for the formats that list register transactions by session, without real time."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from msgspec import Struct

lazy from gong.history.formats.relined import read_objects
lazy from gong.history.history import History

_COMMITTED: Final = b'{"process":%d,"f":"txn","call":%d,"return":%d,"value":[%b],"output":[%b]}'
_ABORTED: Final = b'{"process":%d,"f":"txn","call":%d,"return":%d,"value":[%b],"outcome":"fail"}'


class SessionTransaction(Struct):
    """A transaction, and the line of its first micro-operation."""

    line: int
    session: int
    parts: list[bytes]
    """Its micro-operations as JSON. A part may hold several, separated by commas."""
    is_committed: bool = True

    def as_json(self, index: int) -> bytes:
        """Return the transaction as a finished operation that follows `index` others."""
        micros = b",".join(self.parts)
        fields = self.session, 2 * index, 2 * index + 1, micros
        return _COMMITTED % (*fields, micros) if self.is_committed else _ABORTED % fields


def history_of_sessions(
    transactions: Iterable[SessionTransaction], name: str, source: str | None, warnings: list[str]
) -> History:
    """Return the history of transactions that are in order within each session."""
    objects = ((one.line, one.as_json(index)) for index, one in enumerate(transactions))
    history = read_objects(objects, source=source, warnings=warnings, format=name)
    header = {"model": "txn-rw-register"}
    return replace(history, header=header, format=name, has_times=False, has_invocations=False)
