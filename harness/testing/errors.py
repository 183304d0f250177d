"""Errors that a test sees as one sentence, reported at the line of the test that caused them."""


class NotJudged(Exception):
    """A test recorded operations, but gong cannot decide whether they were correct."""


class Misuse(Exception):
    """A test requested something impossible, such as starting a node that is already running."""


class NoAnswer(AssertionError):
    """A node does not serve requests although no fault is active, so its data cannot be read."""


class ServerEnded(AssertionError):
    """A server exited unexpectedly."""


class RunFailed(AssertionError):
    """The model accepts a system's history, but `gong run` would not let the run pass."""
