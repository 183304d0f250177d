"""Read the text format of Plume, PolySI and AWDIT: `w(KEY,VALUE,SESSION,TRANSACTION)` or `r(…)`.

Each line is one micro-operation, and all fields are integers. The transactions of a session are in the
order of their first lines. The transaction -1 stands for all aborted transactions. Every key starts
as 0, so a read of 0 becomes a read of null, unless the file itself writes 0 to that key.
"""

import re
from typing import BinaryIO, Final

from gong.history.errors import HistoryError
from gong.history.formats.sessions import Listed, history_of_sessions
from gong.history.formats.text import whole
from gong.history.history import History

NAME: Final = "plume"

_ABORTED: Final = b"-1"

# Python before 3.11.5 can consume a partial match of a possessive group, so this one is bounded.
_RUN: Final = re.compile(
    rb"[rw]\(N,N(,(N),(N)\)\n)(?:[rw]\(N,N\1){0,999}|.*\n".replace(b"N", rb"(?:-?[1-9]\d{0,19}+|0)")
)
"""The successive lines of one transaction, which are converted together, or else any one line."""


def recognises(head: str) -> bool:
    """Return whether `head` begins like a micro-operation."""
    return re.match(r"[rw]\(-?\d+,", head) is not None


def read(file: BinaryIO, *, source: str | None = None) -> History:
    """Read a whole file."""
    data = whole(file, source).replace(b"\r\n", b"\n").replace(b", ", b",") + b"\n"
    initialized = set(re.findall(rb"w\((-?\d+),0,(?!-?\d+,-1\))", data))

    def initial(read: re.Match[bytes]) -> bytes:
        return read[0] if read[1] in initialized else b'"r",%b,null]' % read[1]

    transactions: dict[bytes | int, Listed] = {}
    line = 1
    for run in _RUN.finditer(data):
        text, ending, session, number = run.group(0, 1, 2, 3)
        if ending:
            is_committed = number != _ABORTED
            new = Listed(line, int(session), [], is_committed)
            transaction = transactions.setdefault(number if is_committed else line, new)
            if transaction.session != new.session:
                raise HistoryError(
                    f"transaction {int(number)} is in session {new.session}, but line "
                    f"{transaction.line} puts it in session {transaction.session}; each "
                    "transaction needs its own number",
                    line,
                    source,
                )
            part = text.replace(ending, b"],").replace(b"r(", b'["r",').replace(b"w(", b'["w",')
            if b",0]" in part:
                part = re.sub(rb'"r",(-?\d+),0]', initial, part)
            transaction.parts.append(part[:-1])
        elif text.strip():
            expected = "expected r or w, and four integers: w(KEY,VALUE,SESSION,TRANSACTION)"
            raise HistoryError(expected, line, source)
        line += text.count(b"\n")
    return history_of_sessions(transactions.values(), NAME, source)
