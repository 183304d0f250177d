"""Know when a history's recorder can be trusted, so that an odd result is the system's violation.

A user's own logger may write "1" for 1, or "" for a missing value, so gong refuses such a history.
Jepsen and Maelstrom record what their own checkers then see.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final

lazy from gong.history import History

_is_faithful: Final = ContextVar("faithful", default=False)


@contextmanager
def trusting_recorder_of(history: History) -> Iterator[None]:
    """Within the block, `is_faithful` describes this history, also in checks of its excerpts."""
    is_trusted = history.is_of_jepsen_run or "maelstrom" in history.header
    previous = _is_faithful.set(is_trusted or is_faithful())
    try:
        yield
    finally:
        _is_faithful.reset(previous)


def is_faithful() -> bool:
    """Whether the results that are being checked are exactly what the system returned."""
    return _is_faithful.get()
