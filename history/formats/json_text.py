"""Read JSON that is not one object per line: arrays, indented objects and concatenated objects.

The events or operations may be in an array, in an array inside a wrapper object, or simply one
after another. Commas and comments between them are ignored. This module only finds the objects;
`gong.history.schema` interprets them.
"""

import re
from collections.abc import Generator, Iterator
from typing import BinaryIO, Final

from gong.history.errors import HistoryError, NeedsRest
lazy from gong.history.files.lines import is_one_record, torn_line, unclosed_list
lazy from gong.history.formats.relined import Objects, read_objects
lazy from gong.history.formats.text import decoded, read_rest
lazy from gong.history.formats.wrappers import LIST, NEVER_CLOSED, Wrapper
lazy from gong.history.history import History
lazy from gong.history.nesting import end_of
lazy from gong.history.positions import Cursor, positioned

NAME: Final = "json"

_FILLER: Final = re.compile(
    rb"(?: [\s,]++ | (?: // | \# | ``` )[^\n]*+ | /\*.*?\*/ )*+",
    re.DOTALL | re.VERBOSE,
)
"""What may come between two objects: commas, comments and Markdown code fences."""

_OBJECT: Final = re.compile(rb'\{\s*+["}]')
"""The start of a JSON object. It does not match an EDN map, which begins with a keyword."""

_Located = tuple[tuple[int, int], bytes]
"""An object with its line and column."""


def recognises(head: str) -> bool:
    """Return True for JSON, except for one object per line, which other readers can stream."""
    text = head.encode(errors="replace")
    begin = skip(text, 0)
    if text.startswith(b"[", begin):
        begin = skip(text, begin + 1)
        return text.startswith((b"]", b"[", b'"'), begin) or _OBJECT.match(text, begin) is not None
    if _OBJECT.match(text, begin) is None:
        return False
    end = end_of(text, begin) or len(text)
    following = skip(text, end)
    if text[:begin].strip() or b"\n" in text[begin:end] or text[end:following].strip():
        return True
    if following == len(text):  # a single object may hold the records
        return LIST.search(text, begin) is not None
    return b"\n" not in text[end:following] or text.startswith(b"[", following)


def read(file: BinaryIO, *, source: str | None = None) -> History:
    """Read a whole file."""
    warnings: list[str] = []
    objects = objects_of(file, source=source, warnings=warnings)
    return read_objects(objects, source=source, warnings=warnings, format=NAME)


def objects_of(
    file: BinaryIO,
    *,
    source: str | None,
    warnings: list[str],
    array: str | None = None,
    may_wrap: bool = True,
) -> Objects:
    """Yield the objects of a file in any of these forms, each with the line in which it begins.

    The scalar members of a wrapper object become a header. `array` names the members that hold the
    history, or is "*" for all its arrays. Without `may_wrap`, no object is taken for a wrapper.

    Raises:
        HistoryError: the text is not JSON, has something else where objects belong, or is
            truncated.
    """
    text = read_rest(file, source)
    if not text.isascii():
        decoded(text, source)  # validate it here, because unused members are never decoded
    return positioned(_Reader(text, source, warnings, array).read(may_wrap=may_wrap))


class _Reader:
    """Finds the objects of one JSON text in a single pass."""

    def __init__(
        self, text: bytes, source: str | None, warnings: list[str], array: str | None
    ) -> None:
        self._array = array
        self._text = text
        self._source = source
        self._warnings = warnings
        self._cursor = Cursor(text)

    def read(self, *, may_wrap: bool) -> Iterator[_Located]:
        """Yield the objects, whichever form the text has."""
        text = self._text
        begin = first = skip(text, 0)
        while begin < len(text):
            if text.startswith(b"[", begin):
                end = yield from self._elements(begin)
            elif not text.startswith(b"{", begin):
                raise self._error("expected JSON objects", begin)
            elif may_wrap and begin == first:
                end = yield from self._object_or_its_arrays(begin)
            elif (closed := end_of(text, begin)) is not None:
                end = closed
                yield self._cursor.record_at(begin), text[begin:end]
            elif is_one_record(text[begin:].decode()):
                self._warnings.append(torn_line(self._cursor.error_at(begin)))
                return
            else:
                raise self._error(NEVER_CLOSED, begin, NeedsRest)
            begin = skip(text, end)

    def _elements(self, begin: int) -> Generator[_Located, None, int]:
        """Yield the objects of the array at `begin`, and return where the array ends."""
        text, at = self._text, skip(self._text, begin + 1)
        first_line = self._cursor.error_at(begin)
        while not text.startswith(b"]", at):
            is_object = text.startswith(b"{", at)
            if at < len(text) and not is_object:
                raise self._error(
                    "the array has elements that are not objects; write each event as an object "
                    'with named fields, such as {"type": "invoke", "process": 1, "f": "read"}',
                    at,
                )
            end = end_of(text, at) if is_object else None
            if end is None:
                if not is_one_record(text[at:].decode()):
                    raise self._error(NEVER_CLOSED, at, NeedsRest)
                self._warnings.append(unclosed_list("[", first_line))
                return len(text)
            yield self._cursor.record_at(at), text[at:end]
            at = skip(text, end)
        return at + 1

    def _object_or_its_arrays(self, begin: int) -> Generator[_Located, None, int]:
        """Yield the object at `begin`, or else a header and its records. Return where it ends."""
        try:
            wrapper = Wrapper(self._text, begin)
            # If another object follows the first, the first is a record, whatever arrays it has.
            is_record = self._array is None and self._text.startswith(
                b"{", skip(self._text, wrapper.end)
            )
            arrays = [] if is_record else wrapper.history(self._array, self._warnings)
        except HistoryError as why:
            raise self._error(why.message, begin, type(why)) from why
        place = self._cursor.record_at(begin)
        yield place, wrapper.header() if arrays else self._text[begin : wrapper.end]
        for array in arrays:
            yield from self._elements(array.begin)
        return wrapper.end

    def _error(
        self, message: str, offset: int, kind: type[HistoryError] = HistoryError
    ) -> HistoryError:
        return kind(message, self._cursor.error_at(offset), self._source)


def skip(text: bytes, offset: int) -> int:
    """Skip whitespace, commas and comments, and return the offset after them."""
    found = _FILLER.match(text, offset)
    assert found is not None
    return found.end()
