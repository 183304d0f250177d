"""Errors that several parts of the harness share."""

from collections.abc import Iterator
from contextlib import contextmanager


class InputError(Exception):
    """Invalid arguments or input. The message says what is wrong, where, and what was expected."""


@contextmanager
def as_input_error(*kinds: type[Exception], where: str = "") -> Iterator[None]:
    """Turn these exceptions into InputError. `where` is the option or file that caused them."""
    try:
        yield
    except kinds as error:
        raise InputError(f"{where}: {error}" if where else str(error)) from error


class StartError(Exception):
    """A server process did not start. The message names it and quotes its log."""


class NeverHealthy(StartError):
    """A server kept running, but did not become healthy in time."""


class UserCodeError(Exception):
    """A user's workload, model or fault has a bug. The message gives its file and line."""


class WorkLost(Exception):
    """A task on another machine has no result and will not get one, so the outcome is undecided."""
