"""The error with which every package refuses a user's input. A command then exits with 254."""

from collections.abc import Iterator
from contextlib import contextmanager


class InputError(Exception):
    """Invalid arguments or input. The message says what is wrong, where, and what was expected."""

    def __init__(self, *args: object, where: str = "") -> None:
        """`where` is the option or file that caused the error. The message begins with it."""
        super().__init__(*args)
        self.where = where
        self.problem = str(self)
        if where:
            self.args = (f"{where}: {self.problem}",)


@contextmanager
def as_input_error(*kinds: type[Exception], where: str = "") -> Iterator[None]:
    """Turn these exceptions into InputError. `where` is the option or file that caused them."""
    try:
        yield
    except kinds as error:
        raise InputError(str(error), where=where) from error
