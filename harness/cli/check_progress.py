"""Show how far a long check has got."""

import threading  # noqa: TID251 - a check is synchronous, and one step of a model may take long
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from time import monotonic
from typing import Final

lazy from gong.checker.budget import resident_mb
lazy from gong.checker.support.progress import Position, showing_suspicions, tracking
lazy from gong.harness.formatting.terminal import echo

_FIRST_WAIT_S: Final = 5.0
_WAIT_MAX_S: Final = 60.0
"""The wait between two lines doubles up to this, so that the log of a long check stays short."""


@contextmanager
def showing_progress(name: str, has_verdict: Callable[[], bool]) -> Iterator[None]:
    """Print lines to stderr while the check in this block has no verdict."""
    started = monotonic()
    ended = threading.Event()

    def show(position: Position) -> None:
        wait_s = _FIRST_WAIT_S
        while not ended.wait(wait_s) and not has_verdict():
            used = f"{monotonic() - started:.0f} s, with {resident_mb():.0f} MB"
            echo(f"{name}: still checking after {used}{_in_words(position)}", err=True)
            wait_s = min(2 * wait_s, _WAIT_MAX_S)

    with tracking() as position, showing_suspicions(partial(_print_suspicion, name)):
        thread = threading.Thread(target=show, args=(position,), daemon=True)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            thread.join()


def _in_words(position: Position) -> str:
    if position.has_violation:
        return "; gong has found a violation, and is examining it"
    words = ""
    if position.keys > 1:
        words += f"; {position.valid_keys} of {position.keys} keys have passed"
    if position.reached:
        search = "the search of the next" if words else "the search"
        words += f"; {search} has ordered {position.reached} of {position.operations} operations"
    return words


def _print_suspicion(name: str, explanation: str) -> None:
    lines = f"{name}: still checking. What follows is not proved yet.", *explanation.split("\n")
    echo("\n  ".join(lines), err=True)
