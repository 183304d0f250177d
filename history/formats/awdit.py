"""Read the format of AWDIT's tests, in which each line is `w KEY VALUE` or `r KEY VALUE`.

A line of hyphens ends a transaction, and a line of equals signs also ends its session. Keys have no
initial value, so the file has a write for every value that it reads.
"""

import re
from collections.abc import Iterator
from typing import BinaryIO, Final

lazy from gong.history.errors import HistoryError
lazy from gong.history.formats.logs import parsed_lines
lazy from gong.history.formats.sessions import SessionTransaction, history_of_sessions
lazy from gong.history.formats.text import decoded, read_rest
lazy from gong.history.history import History
lazy from gong.history.schema.header import Records

NAME: Final = "awdit"

_MICRO_OPERATION: Final = re.compile(r"([rw])[ \t]+0*([0-9]{1,20})[ \t]+0*([0-9]{1,20})")

_Line = tuple[re.Match[str], int, int]
"""A micro-operation, and the numbers of its session and its transaction."""


def recognises(head: str) -> bool:
    """Return whether the first line after any separators is a micro-operation."""
    return _MICRO_OPERATION.fullmatch(head.lstrip("=- \t\n").partition("\n")[0].strip()) is not None


def read(file: BinaryIO, *, source: str | None = None) -> History:
    """Read a whole file."""
    warnings: list[str] = []
    lines = _lines(decoded(read_rest(file, source), source), source, warnings)
    transactions: dict[int, SessionTransaction] = {}
    for line, (micro, session, number) in lines:
        if number not in transactions:
            transactions[number] = SessionTransaction(line, session, [])
        transactions[number].parts.append(f'["{micro[1]}",{micro[2]},{micro[3]}]'.encode())
    return history_of_sessions(transactions.values(), NAME, source, warnings)


def records(text: str, source: str | None, warnings: list[str]) -> Records:
    """Yield each micro-operation, with the numbers of its session and its transaction."""
    for line, (micro, session, transaction) in _lines(text, source, warnings):
        place = {"session": session, "transaction": transaction}
        yield line, {"f": micro[1], "key": int(micro[2]), "value": int(micro[3]), **place}


def _lines(text: str, source: str | None, warnings: list[str]) -> Iterator[tuple[int, _Line]]:
    session = transaction = 0

    def parse(words: str) -> _Line | None:
        nonlocal session, transaction
        if micro := _MICRO_OPERATION.fullmatch(words := words.strip()):
            return micro, session, transaction
        if set(words) in ({"-"}, {"="}):
            session, transaction = session + words.startswith("="), transaction + 1
        elif words:
            raise HistoryError(
                "expected `r KEY VALUE` or `w KEY VALUE` with integers, `-----` or `=====`"
            )
        return None

    return parsed_lines(text, parse, source, warnings)
