"""Where a record is in its file: a line number, with a column if the line holds several records."""

from collections.abc import Iterable, Iterator
from typing import Final, Self


class Position(int):
    """A line number that also has a column, because the line alone does not identify the record.

    It compares as its line number and prints as `1, column 345`, so every message that says
    `line {line}` names the record.
    """

    column: int
    """Counted in characters, from 1."""

    def __new__(cls, line: int, column: int = 1) -> Self:
        """Create the position of the record that begins at `column` of `line`."""
        position = super().__new__(cls, line)
        position.column = column
        return position

    def __str__(self) -> str:
        return f"{self:d}" if self.column == NO_LINE else f"{self:d}, column {self.column}"


NO_LINE: Final = 1 << 30
"""The column of a position that counts the records of a user's reader, which has named no lines."""


def place(line: int | None) -> str:
    """Return `line 7`, or `record 7` if that is what the number counts."""
    return f"record {line:d}" if column_of(line) == NO_LINE else f"line {line}"


def line_in_file(line: int | None) -> int | None:
    """Return the plain number of a line, or None if there is none."""
    return None if line is None or column_of(line) == NO_LINE else int(line)


def column_of(line: int | None) -> int:
    """The column of a `Position`, or 0 for a plain line number."""
    return line.column if isinstance(line, Position) else 0


def position(line: int, column: int) -> int:
    """The inverse of `column_of`."""
    return Position(line, column) if column else line


class Cursor:
    """Converts increasing offsets in a text to lines and columns, reading the text only once."""

    def __init__(self, text: str | bytes, first_line: int = 1) -> None:
        self._text = text
        self._first_line = first_line
        self._offset, self._line, self._column = 0, first_line, 1
        self._record_line: int | None = None

    def record_at(self, offset: int) -> tuple[int, int]:
        """The line and column of the next record, which begins at `offset`."""
        self._line, self._column = self._measure(offset)
        self._offset, self._record_line = offset, self._line
        return self._line, self._column

    def error_at(self, offset: int) -> int:
        """The line of any offset, with a column if the latest record began on that line."""
        if offset < self._offset:
            line, column = Cursor(self._text, self._first_line).record_at(offset)
        else:
            line, column = self._measure(offset)
        return Position(line, column) if line == self._record_line and column > 1 else line

    def _measure(self, offset: int) -> tuple[int, int]:
        passed = self._text[self._offset : offset]
        if isinstance(passed, bytes):
            passed = passed.decode(errors="replace")
        newlines = passed.count("\n")
        if newlines:
            return self._line + newlines, len(passed) - passed.rindex("\n")
        return self._line, self._column + len(passed)


def positioned[T](records: Iterable[tuple[tuple[int, int], T]]) -> Iterator[tuple[int, T]]:
    """Replace each line and column by a `Position` if the line is shared, and otherwise by the line."""
    held: tuple[int, int, T] | None = None
    is_shared = False

    def release(*, continues: bool = False) -> Iterator[tuple[int, T]]:
        if held is not None:
            yield Position(held[0], held[1]) if is_shared or continues else held[0], held[2]

    try:
        for (line, column), record in records:
            continues = held is not None and held[0] == line
            yield from release(continues=continues)
            held, is_shared = (line, column, record), continues
    except Exception:
        yield from release()  # looking ahead must not lose the record before an error
        raise
    yield from release()
