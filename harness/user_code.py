"""Report an exception in a user's test as a mistake at a line, and never as a finding."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from traceback import walk_tb
from typing import Final

from gong.checker.user_code import described, place_in_user_code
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


def with_place(error: BaseException) -> str:
    """Describe an exception, with the last line of the user's code that led to it."""
    modules = (str(frame.f_globals.get("__name__")) for frame, _ in walk_tb(error.__traceback__))
    users = [name for name in modules if name.partition(".")[0] not in _CALLERS]
    place = place_in_user_code(error, users[:1])
    return described(error) + (f" ({place})" if place else "")
