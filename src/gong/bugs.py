"""Keep a bug in gong from costing a verdict that has already been reached.

Each step after a verdict runs in `surviving`. The code that concludes runs in `noting_bugs`, and must not
pass if a step before the conclusion has raised, because that step might have found something.
"""

import errno
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final, NamedTuple
lazy import traceback

from gong.input_errors import InputError

STRICT: Final = "GONG_STRICT_BUGS"
"""With this environment variable, which gong's own tests set, `surviving` raises `StepFailed`."""
PLEASE_REPORT: Final = "this is a bug in gong; please report it with the traceback above"

_OF_THE_MACHINE: Final = (errno.ENOSPC, errno.EDQUOT, errno.EPIPE)
_MESSAGE_MAX: Final = 200


class StepFailed(Exception):
    """A step has raised under `STRICT`. It has a type of its own, so that no test or caller expects it."""


class Bug(NamedTuple):
    """An exception that has ended one step."""

    text: str
    traceback: str


_lists: Final[ContextVar[tuple[list[Bug], ...]]] = ContextVar("bugs", default=())


@contextmanager
def noting_bugs() -> Iterator[list[Bug]]:
    """Collect the bugs of the block. An outer block gets them too."""
    bugs: list[Bug] = []
    token = _lists.set((*_lists.get(), bugs))
    try:
        yield bugs
    finally:
        _lists.reset(token)


def has_bugs() -> bool:
    """Return whether a step has raised in the innermost block of `noting_bugs`."""
    return any(_lists.get()[-1:])


@contextmanager
def surviving(step: str, unless: Callable[[Exception], object] = lambda _: False) -> Iterator[None]:
    """Show an exception of the block on stderr, and go on after the block.

    `step` completes "gong could not". Bad input, a full disk and a closed pipe are not bugs, and neither is
    an exception for which `unless` is true.
    """
    try:
        yield
    except Exception as error:
        is_of_machine = isinstance(error, OSError) and error.errno in _OF_THE_MACHINE
        if isinstance(error, InputError | StepFailed) or is_of_machine or unless(error):
            raise
        said = " ".join(f"{type(error).__name__}: {error}".split())[:_MESSAGE_MAX]
        text = f"gong could not {step} ({said.removesuffix(':')})"
        if os.environ.get(STRICT):
            raise StepFailed(text) from error
        _note(Bug(text, "".join(traceback.format_exception(error))))


def _note(bug: Bug) -> None:
    """A check that is repeated for each key meets the same bug each time, which is shown once."""
    lists = _lists.get()
    if not (lists and any(each.text == bug.text for each in lists[0])):
        sys.stderr.write(f"{bug.traceback}{bug.text}; {PLEASE_REPORT}\n")
    for bugs in lists:
        if all(each.text != bug.text for each in bugs):
            bugs.append(bug)
