"""What a reader reports about a file: an error if it cannot be read, and otherwise doubts and notes."""

import sys
from typing import ClassVar, Final

lazy from gong.history.positions import NO_LINE, Position

_MESSAGE_MAX: Final = 800
"""The longest message, in characters. A message may quote a value of many megabytes."""


class ReadingDoubt(str):
    """A message about a file that can be read, but whose history cannot pass a check.

    Each subclass is one kind of doubt. Any other message of a reader is a note.
    """

    __slots__ = ()

    name: ClassVar[str]
    """The name with which a user accepts the doubt."""
    invalidates: ClassVar[bool] = False
    """Whether the cause of the doubt could also produce a false violation."""


class TruncatedFile(ReadingDoubt):
    """The file is one list, whose end is missing."""

    __slots__ = ()
    name = "truncated file"


class AmbiguousZero(ReadingDoubt):
    """A read of 0 may have seen a write, or the initial value."""

    __slots__ = ()
    name = "ambiguous zero"
    invalidates = True


class Dropped(str):
    """A note that a part of a file was not read, which even a brief result must show."""

    __slots__ = ()


class Torn(Dropped):
    """A note that the writer stopped partway through the last record, which was dropped."""

    __slots__ = ()


class Unterminated(str):
    """A note that the last record may be torn, because its format ends a record only with a newline."""

    __slots__ = ()


class NilAfterWrite(str):
    """A note about reads of nil, which the checker takes both as unknown and as an absent value."""

    __slots__ = ()


OF_TORN_END: Final = (Torn, Unterminated, TruncatedFile)
"""The messages that say that the end of a file is missing, or may be."""


def log_note(message: str) -> None:
    """Print a note for which there is no result to carry it. Unlike a warning, it never raises."""
    sys.stderr.write(f"gong: note: {message}\n")


class HistoryError(Exception):
    """A history cannot be read. The message says what was found and what was expected.

    No conclusion is drawn from the part that could be read, and no verdict may rest on it.
    """

    def __init__(self, message: str, line: int | None = None, source: str | None = None) -> None:
        if len(message) > _MESSAGE_MAX:
            half = _MESSAGE_MAX // 2
            message = f"{message[:half]} … {message[-half:]}"
        super().__init__(message, line, source)
        self.message = message
        self.line = line
        """Counted from 1; `None` when the file as a whole is wrong."""
        self.source = source
        """The file, as the caller named it."""

    def __str__(self) -> str:
        """Format the error as compilers do: `FILE:LINE: message` or `FILE:LINE:COLUMN: message`."""
        match self.source, self.line:
            case source, Position() as line if line.column == NO_LINE:
                return f"{source}: record {line}: {self.message}"
            case None, None:
                return self.message
            case None, line:
                return f"line {line}: {self.message}"
            case source, None:
                return f"{source}: {self.message}"
            case source, Position() as line:
                return f"{source}:{int(line)}:{line.column}: {self.message}"
            case source, line:
                return f"{source}:{line}: {self.message}"


class NeedsRest(HistoryError):
    """An error that more text could resolve, such as a bracket that is never closed."""
