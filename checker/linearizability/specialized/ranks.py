"""Response ranks, treating an operation without a response as completing after all others."""

from typing import Final

lazy from gong.history import Operation

FOREVER: Final = 1 << 62
"""The rank of a missing response, which is greater than every real rank."""


def end(operation: Operation) -> int:
    """Return the rank of the operation's response, or `FOREVER`."""
    return FOREVER if operation.return_ is None else operation.return_
