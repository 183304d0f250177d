"""Client errors, classified by what the caller may conclude about the operation."""

from gong.node.outcomes import ClientError, Indeterminate, Rejected

__all__ = ["ClientError", "Indeterminate", "NoRoom", "NoSpace", "Overloaded", "Rejected"]


class Overloaded(Rejected):
    """The request was rejected because the cluster is overloaded. Back off before retrying."""


class NoSpace(Rejected):
    """The request was rejected because a replica's disk is full. Reads still work.

    Writes resume once an operator has freed some space.
    """


class NoRoom(Rejected):
    """The operation was not issued because the session's window is full."""
