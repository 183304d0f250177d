"""Report an exception in a user's test as a mistake at a line, and never as a finding."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from traceback import walk_tb
from typing import Final

from gong.checker.user_code import described, place_in_user_code, place_of_definition
from gong.harness.errors import UserCodeError

_CALLERS: Final = {"gong", "outcome", "trio", *sys.stdlib_module_names}
"""The packages through which gong calls a user's code."""


@contextmanager
def user_code(what: str) -> Iterator[None]:
    """Turn an exception of the block into UserCodeError. `what` is a subject, such as "the load"."""
    try:
        yield
    except UserCodeError:
        raise
    except (Exception, SystemExit) as error:
        raise UserCodeError(f"{what} raised {with_place(error)}") from error


def with_place(error: BaseException, called: object = None) -> str:
    """Describe an exception, with its place in the user's code.

    A function with the wrong parameters is never entered, so the place defaults to that of `called`.
    """
    place = place_of(error) or place_of_definition(called)
    return described(error) + (f" ({place})" if place else "")


def place_of(error: BaseException) -> str | None:
    """Return the last line of the user's code that led to an exception, if there is one."""
    modules = (str(frame.f_globals.get("__name__")) for frame, _ in walk_tb(error.__traceback__))
    users = [name for name in modules if name.partition(".")[0] not in _CALLERS]
    return place_in_user_code(error, users[:1])
