"""Go through a stream of JSON in constant memory, and find the places at which records may begin.

A wrapper may have its history last, and a first record may be huge, so no beginning rules a file out.
"""

import re
from collections.abc import Iterator
from typing import BinaryIO, Final

from gong.history.formats.json_text import skip
from gong.history.nesting import NEXT_BRACKET, end_of
from gong.history.schema import fields

_OF_OBJECTS: Final = re.compile(rb"\[\s*+\{")
_SHORT_STRING: Final = re.compile(rb'"([\w .:-]{1,40})"')
_OF_RECORDS: Final = frozenset({*fields.NAME, *fields.PROCESS, "input", "history"})
"""Each record or header has one of these fields."""


class _Window:
    """The next bytes of a stream, and the brackets in them."""

    def __init__(self, text: bytes, stream: BinaryIO, size: int) -> None:
        self._text, self._at, self._stream, self._size = text, 0, stream, size

    def array_of_objects(self) -> bytes:
        """Return the beginning of the array that the last bracket has opened, if it holds objects."""
        if len(self._text) - self._at < self._size:
            self._text, self._at = self._text[self._at - 1 :] + self._stream.read(self._size), 1
        if not _OF_OBJECTS.match(self._text, self._at - 1):
            return b""
        part = self._text[self._at - 1 : self._at + self._size]
        return part[: end_of(part, 0)]

    def brackets(self) -> Iterator[tuple[bytes, bytes]]:
        """Yield each bracket outside strings with the text before it. Long text comes without one."""
        while True:
            found = NEXT_BRACKET.match(self._text, self._at)
            assert found is not None
            if (bracket := found[1]) not in (b"", b'"'):
                self._at = found.end()
                yield found[0], bracket
                continue
            yield found[0], b""
            rest = self._text[found.start(1) :]
            if len(rest) > self._size:  # of a long string, only an open escape matters
                rest = b'"' + b"\\" * ((len(rest) - len(rest.rstrip(b"\\"))) % 2)
            if not (more := self._stream.read(self._size)):
                return
            self._text, self._at = rest + more, 0


def parts_with_records(stream: BinaryIO, size: int) -> Iterator[bytes | None]:
    """Yield up to `size` bytes of each array of objects that a long first object may wrap.

    Yield None if that object may be a record or a header itself, or is not long.
    """
    text = stream.read(size)
    begin = skip(text, 0)
    begin = skip(text, begin + 1) if text.startswith(b"[", begin) else begin
    if not text.startswith(b"{", begin) or end_of(text, begin) is not None:
        yield None
        return
    window, depth, array_depth = _Window(text[begin:], stream, size), 0, 0
    for before, bracket in window.brackets():
        if depth == 1 and _may_name_a_field(before):
            yield None
        if bracket in (b"[", b"{"):
            depth += 1
            if bracket == b"[" and not array_depth:
                array_depth = depth
                if part := window.array_of_objects():
                    yield part
        elif bracket:
            array_depth = 0 if depth == array_depth else array_depth
            if not (depth := depth - 1):
                return


def _may_name_a_field(text: bytes) -> bool:
    words = (fields.plain(each.decode()) for each in _SHORT_STRING.findall(text))
    return not _OF_RECORDS.isdisjoint(words)
