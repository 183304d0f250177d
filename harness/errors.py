"""Errors that several parts of the harness share."""


class InputError(Exception):
    """Invalid arguments or input. The message says what is wrong, where, and what was expected."""


class StartError(Exception):
    """A server process did not start. The message names it and quotes its log."""


class UserCodeError(Exception):
    """A user's workload, model or fault has a bug. The message gives its file and line."""


class WorkLost(Exception):
    """A task on another machine has no result and will not get one, so the outcome is undecided."""
