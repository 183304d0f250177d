"""Read the format of AWDIT's tests, in which each line is `w KEY VALUE` or `r KEY VALUE`.

A line of hyphens ends a transaction, and a line of equals signs also ends its session. Keys have no
initial value, so the file has a write for every value that it reads.
"""

import re
from dataclasses import replace
from typing import BinaryIO, Final

from gong.history.errors import HistoryError
from gong.history.files.lines import unterminated_line
from gong.history.formats.sessions import SessionTransaction, history_of_sessions
from gong.history.formats.text import decoded, read_rest
from gong.history.history import History

NAME: Final = "awdit"

_MICRO_OPERATION: Final = re.compile(r"([rw])[ \t]+([0-9]{1,20})[ \t]+([0-9]{1,20})")


def recognises(head: str) -> bool:
    """Return whether the first line after any separators is a micro-operation."""
    return _MICRO_OPERATION.fullmatch(head.lstrip("=- \t\n").partition("\n")[0].strip()) is not None


def read(file: BinaryIO, *, source: str | None = None) -> History:
    """Read a whole file."""
    transactions: list[SessionTransaction] = []
    session, is_open = 0, False
    lines = decoded(read_rest(file, source), source).split("\n")
    for line, text in enumerate(map(str.strip, lines), start=1):
        if micro := _MICRO_OPERATION.fullmatch(text):
            if not is_open:
                transactions.append(SessionTransaction(line, session, []))
            part = f'["{micro[1]}",{int(micro[2])},{int(micro[3])}]'
            transactions[-1].parts.append(part.encode())
            is_open = True
        elif set(text) in ({"-"}, {"="}):
            session, is_open = session + text.startswith("="), False
        elif text:
            raise HistoryError(
                "expected `r KEY VALUE` or `w KEY VALUE` with integers, `-----` or `=====`",
                line,
                source,
            )
    history = history_of_sessions(transactions, NAME, source)
    if lines[-1][-1:].isalnum():
        return replace(history, warnings=[*history.warnings, unterminated_line(len(lines))])
    return history
