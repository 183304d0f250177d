"""Report an exception in a user's test as a mistake at a line, and never as a finding."""

from collections.abc import Iterator
from contextlib import contextmanager

from gong.checker.user_code import described, place_in_user_code
from gong.harness.errors import UserCodeError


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
    place = place_in_user_code(error)
    return described(error) + (f" ({place})" if place else "")
