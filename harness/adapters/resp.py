"""Encode a command and read its reply in RESP, the protocol of Redis."""

import re
from collections.abc import Callable, Sequence

type Reply = "str | bytes | list[Reply] | None"
"""A bulk string is `bytes`. Any other line is a `str` that begins with its type, as in "+OK"."""


def encode_command(words: Sequence[bytes]) -> bytes:
    """Return the words as an array of bulk strings."""
    strings = b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words)
    return b"*%d\r\n%b" % (len(words), strings)


def read_reply(read_line: Callable[[], bytes], read_exactly: Callable[[int], bytes]) -> Reply:
    """Read one reply. Both functions raise an exception if the connection ends too early."""
    line = read_line().decode(errors="replace").strip()
    if line in ("$-1", "*-1", "_"):
        return None
    if re.fullmatch(r"\*\d+", line):
        return [read_reply(read_line, read_exactly) for _ in range(int(line[1:]))]
    if re.fullmatch(r"\$\d+", line):
        string = read_exactly(int(line[1:]))
        read_line()
        return string
    return line
