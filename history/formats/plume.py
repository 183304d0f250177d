"""Read the text format of Plume, PolySI and AWDIT: `w(KEY,VALUE,SESSION,TRANSACTION)` or `r(…)`.

Each line is one micro-operation, and all fields are integers. The transactions of a session are in the
order of their first lines. The transaction -1 stands for all aborted transactions.

Every key starts as 0, so a read of 0 becomes a read of null. Some tools also list the initial values,
as writes of 0 at the start of a session. Those are dropped, because they precede every transaction. A
key that the file sets to 0 at any other point keeps all its reads and writes of 0.
"""

import re
from dataclasses import replace
from typing import BinaryIO, Final

from gong.history.errors import AmbiguousZero, HistoryError
from gong.history.formats.sessions import SessionTransaction, history_of_sessions
from gong.history.formats.text import read_rest
from gong.history.history import History

NAME: Final = "plume"

_ABORTED: Final = b"-1"

# Python before 3.11.5 can consume a partial match of a possessive group, so this one is bounded.
_RUN: Final = re.compile(
    rb"[rw]\(N,N(,(N),(N)\)\n)(?:[rw]\(N,N\1){0,999}|.*\n".replace(b"N", rb"(?:-?[1-9]\d{0,19}+|0)")
)
"""The successive lines of one transaction, which are converted together, or else any one line."""

_BLANKS: Final = b" \t\r"
_ZERO_WRITE: Final = re.compile(rb'\["w",(-?\d+),0],?')
_ZERO_READ: Final = re.compile(rb'"r",(-?\d+),0]')


def recognises(head: str) -> bool:
    """Return whether `head` begins like a micro-operation."""
    return re.match(r"[rw][ \t]*\([ \t]*-?\d+[ \t]*,", head) is not None


def read(file: BinaryIO, *, source: str | None = None) -> History:
    """Read a whole file."""
    data = _without_blanks(read_rest(file, source)) + b"\n"
    transactions = _transactions(data, source)
    reset = _interpret_zeros(transactions)
    history = history_of_sessions((one for one in transactions if one.parts), NAME, source)
    if not reset:
        return history
    key, line = next(iter(reset.items()))
    doubt = AmbiguousZero(
        f"the transaction in line {line} writes 0 to key {int(key)}, but 0 is also the initial "
        "value. gong assumes that a read of 0 saw such a write, whereas Plume ignores the write, "
        "so the verdict may be wrong; write only values other than 0"
    )
    return replace(history, warnings=[*history.warnings, doubt])


def _without_blanks(data: bytes) -> bytes:
    """Remove spaces, except that one inside a number still makes its line invalid."""
    if b" " in data or b"\t" in data:
        data = re.sub(rb"(?<=\d)[ \t]++(?=\d)", b"?", data)
    return data.translate(None, _BLANKS)


def _transactions(data: bytes, source: str | None) -> list[SessionTransaction]:
    transactions: dict[bytes | int, SessionTransaction] = {}
    line = 1
    for run in _RUN.finditer(data):
        text, ending, session, number = run.group(0, 1, 2, 3)
        if ending:
            is_committed = number != _ABORTED
            new = SessionTransaction(line, int(session), [], is_committed)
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
            transaction.parts.append(part[:-1])
        elif text.strip():
            expected = "expected r or w, and four integers: w(KEY,VALUE,SESSION,TRANSACTION)"
            raise HistoryError(expected, line, source)
        line += text.count(b"\n")
    return [*transactions.values()]


def _interpret_zeros(transactions: list[SessionTransaction]) -> dict[bytes, int]:
    """Drop the initial writes and turn reads of the initial value into null, in place.

    Returns the keys that are set to 0 later, each with the line of the first such transaction.
    """
    started: set[int] = set()
    reset: dict[bytes, int] = {}
    with_zeros: list[tuple[SessionTransaction, bytes]] = []
    for one in transactions:
        if b",0]" in (micros := b",".join(one.parts)):
            with_zeros.append((one, micros))
        if not one.is_committed:
            continue
        end = 0
        while one.session not in started and (initial := _ZERO_WRITE.match(micros, end)):
            end = initial.end()
        if end < len(micros):
            started.add(one.session)
        for key in _ZERO_WRITE.findall(micros, end):
            reset.setdefault(key, one.line)

    def write(found: re.Match[bytes]) -> bytes:
        return found[0] if found[1] in reset else b""

    def read(found: re.Match[bytes]) -> bytes:
        return found[0] if found[1] in reset else b'"r",%b,null]' % found[1]

    for one, micros in with_zeros:
        kept = _ZERO_WRITE.sub(write, micros).removesuffix(b",") if one.is_committed else micros
        one.parts = [_ZERO_READ.sub(read, kept)] if kept else []
    return reset
