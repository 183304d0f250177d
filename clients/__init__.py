"""Clients of gong's replicated store, and wrappers that record their operations in a history.

Start with `client` and `kv`. `session` retries requests safely, and `routing` picks the replica.
`ordered` implements multi-dispatch sessions, and `pipeline` is a faster client for generating load.
`commands` has `gong kv` and `gong admin`, and `admin` has the logic of the latter.
"""

from typing import TYPE_CHECKING

from gong.packages import submodules_of
lazy from gong.clients.client import BlockingClient, Client, open_client
lazy from gong.clients.errors import (
    ClientError,
    Indeterminate,
    NoRoom,
    NoSpace,
    Overloaded,
    Rejected,
)
lazy from gong.clients.handle import Handle
lazy from gong.clients.kv import BlockingKvClient, KvClient, KvSession
lazy from gong.clients.recording import RecordingClient, RecordingSession
lazy from gong.clients.shards import shard_of

if not TYPE_CHECKING:
    __getattr__ = submodules_of(__name__)

__all__ = [
    "BlockingClient",
    "BlockingKvClient",
    "Client",
    "ClientError",
    "Handle",
    "Indeterminate",
    "KvClient",
    "KvSession",
    "NoRoom",
    "NoSpace",
    "Overloaded",
    "RecordingClient",
    "RecordingSession",
    "Rejected",
    "open_client",
    "shard_of",
]
