"""Errors that several parts of the harness share."""

from gong.input_errors import InputError as InputError, as_input_error as as_input_error


class StartError(Exception):
    """A server process did not start. The message names it and quotes its log."""


class UnfitWorkload(StartError):
    """The nodes were not started, because their client lacks a method that the workload needs."""


class NeverHealthy(StartError):
    """A server kept running, but did not become healthy in time."""


class UserCodeError(Exception):
    """A user's workload, model or fault has a bug. The message gives its file and line."""


class Mistake(UserCodeError):
    """The bug is in the user's code alone, so another run would not help."""


class TooFewEffects(UserCodeError):
    """An invariant cannot pass, because too few requests of this run took effect."""


class WorkLost(Exception):
    """A task on another machine has no result and will not get one, so the outcome is undecided."""
