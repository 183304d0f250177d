"""Read the text format of Plume, PolySI and AWDIT: `w(KEY,VALUE,SESSION,TRANSACTION)` or `r(…)`.

Each line is one micro-operation, and all fields are integers. The transactions of a session are in the
order of their first lines. The transaction -1 stands for all aborted transactions. Every key starts
as 0, so a read of 0 becomes a read of null, unless the file itself writes 0 to that key.
"""

import re
from collections.abc import Iterator
from typing import Any, BinaryIO, Final

import msgspec

from gong.history.errors import HistoryError
from gong.history.formats.sessions import Listed, history_of_sessions
from gong.history.formats.text import whole
from gong.history.history import History
from gong.history.operation import Outcome

NAME: Final = "plume"

_ABORTED: Final = -1

_CHUNK_BYTES: Final = 1 << 16

_NUMBER: Final = rb" *+-?+(?:[1-9][0-9]{0,19}+|0)"
_LINES: Final = re.compile(rb"(?:(?:[rw]\(%b,%b,%b,%b\))?+[ \t\r]*+\n)*+" % ((_NUMBER,) * 4))


def recognises(head: str) -> bool:
    """Return whether `head` begins like a micro-operation."""
    return re.match(r"[rw]\(-?\d+,", head) is not None


def read(file: BinaryIO, *, source: str | None = None) -> History:
    """Read a whole file."""
    transactions: dict[int | tuple[int], Listed] = {}
    zeros = []
    for line, row in enumerate(_rows(whole(file, source), source), start=1):
        if not row:
            continue
        f, key, value, session, number = row
        micro = [f, key, value]
        if number == _ABORTED:
            if f == "w":
                transactions[line,] = Listed(line, session, [micro], Outcome.FAILED)
            continue
        if value == 0:
            zeros.append(micro)
        transaction = transactions.get(number)
        if transaction is None:
            transactions[number] = Listed(line, session, [micro])
        elif transaction.session == session:
            transaction.micro_operations.append(micro)
        else:
            raise HistoryError(
                f"transaction {number} is in session {session}, but line {transaction.line} puts "
                f"it in session {transaction.session}; each transaction needs its own number",
                line,
                source,
            )
    initialized = {key for f, key, _ in zeros if f == "w"}
    for micro in zeros:
        if micro[1] not in initialized:
            micro[2] = None
    return history_of_sessions(transactions.values(), NAME, source)


def _rows(data: bytes, source: str | None) -> Iterator[list[Any]]:
    """Yield the fields of each line. Rewriting the lines as JSON is the fastest way to parse them."""
    data += b"\n"
    valid = _LINES.match(data)
    assert valid is not None
    if valid.end() < len(data):
        line = data.count(b"\n", 0, valid.end()) + 1
        raise HistoryError(
            "expected r or w, and four integers: w(KEY,VALUE,SESSION,TRANSACTION)", line, source
        )
    start = 0
    while start < len(data):
        end = data.index(b"\n", min(start + _CHUNK_BYTES, len(data) - 1))
        fields = data[start:end].replace(b"r(", b'"r",').replace(b"w(", b'"w",').replace(b")", b"")
        yield from msgspec.json.decode(b"[[%b]]" % fields.replace(b"\n", b"],["))
        start = end + 1
