"""A replicated log that runs inside another program. Start with `open_log` in `log`."""

from gong.node.embedded.entries import LogEntry
from gong.node.embedded.log import (
    BlockingLog,
    Conflict,
    LogClosed,
    NotKept,
    Proposal,
    ReplicatedLog,
    open_log,
)

__all__ = [
    "BlockingLog",
    "Conflict",
    "LogClosed",
    "LogEntry",
    "NotKept",
    "Proposal",
    "ReplicatedLog",
    "open_log",
]
