"""Read the text format of Plume, PolySI and AWDIT: `w(KEY,VALUE,SESSION,TRANSACTION)` or `r(…)`.

Each line is one micro-operation, and all fields are integers. The transactions of a session are in the
order of their first lines. The transaction -1 stands for all aborted transactions.

Every key starts as 0, so a read of 0 becomes a read of null. Some tools also list the initial values,
as writes of 0 at the start of a session. Those are dropped, because they precede every transaction. A
key that the file sets to 0 at any other point keeps all its reads and writes of 0.
"""

import re
from itertools import islice
from typing import BinaryIO, Final

lazy from gong.history.errors import AmbiguousZero, HistoryError
lazy from gong.history.files.lines import torn_line
lazy from gong.history.formats.sessions import SessionTransaction, history_of_sessions
lazy from gong.history.formats.text import read_rest
lazy from gong.history.history import History
lazy from gong.history.schema.header import Records

NAME: Final = "plume"

_ABORTED: Final = b"-1"

# The group is bounded, because each repetition keeps memory for backtracking.
_RUN: Final = re.compile(
    rb"[rw]\(N,N(,(N),(N)\)\n)(?:[rw]\(N,N\1){0,999}|.*\n".replace(b"N", rb"(?:-?[1-9]\d{0,19}+|0)")
)
"""The successive lines of one transaction, which are converted together, or else any one line."""

_FIELDS: Final = ("key", "value", "session", "transaction")
_EXPECTED: Final = "expected r or w, and four integers: w(KEY,VALUE,SESSION,TRANSACTION)"

_BLANKS: Final = b" \t\r"
_ZERO_WRITE: Final = re.compile(rb'\["w",(-?\d+),0],?')
_ZERO_READ: Final = re.compile(rb'"r",(-?\d+),0]')


def recognises(head: str) -> bool:
    """Return whether `head` begins like a micro-operation."""
    return re.match(r"[rw][ \t]*\([ \t]*-?\d+[ \t]*,", head) is not None


def read(file: BinaryIO, *, source: str | None = None) -> History:
    """Read a whole file."""
    warnings: list[str] = []
    transactions = _transactions(_whole_lines(read_rest(file, source), warnings), source)
    for key, line in islice(_interpret_zeros(transactions).items(), 1):
        doubt = AmbiguousZero(
            f"the transaction in line {line} writes 0 to key {int(key)}, but 0 is also the initial "
            "value. gong assumes that a read of 0 saw such a write, whereas Plume ignores the "
            "write, so the verdict may be wrong; write only values other than 0"
        )
        warnings.append(doubt)
    return history_of_sessions((one for one in transactions if one.parts), NAME, source, warnings)


def records(text: str, source: str | None, warnings: list[str]) -> Records:
    """Yield each micro-operation as it is written."""
    for line, words in enumerate(_whole_lines(text.encode(), warnings).split(b"\n"), start=1):
        if _RUN.match(words + b"\n")[1]:  # type: ignore[index] # it matches any line
            numbers = map(int, words[2:-1].split(b","))
            yield line, {"f": chr(words[0]), **dict(zip(_FIELDS, numbers, strict=True))}
        elif words:
            raise HistoryError(_EXPECTED, line, source)


def _whole_lines(data: bytes, warnings: list[str]) -> bytes:
    """Return the lines without blanks, each with its newline, and without a torn last line."""
    data = _without_blanks(data)
    begin = data.rfind(b"\n") + 1
    if 0 < begin < len(data) and b")" not in data[begin:]:
        warnings.append(torn_line(data.count(b"\n") + 1))
        return data[:begin]
    return data + b"\n"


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
            raise HistoryError(_EXPECTED, line, source)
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
