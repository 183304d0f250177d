"""Clients of gong's replicated store, and wrappers that record their operations in a history.

Start with `client` and `kv`. `session` retries requests safely, and `routing` picks the replica.
`ordered` implements multi-dispatch sessions, and `pipeline` is a faster client for generating load.
`commands` has `gong kv` and `gong admin`, and `admin` has the logic of the latter.
"""

from typing import TYPE_CHECKING

from gong.clients.client import BlockingClient, Client, open_client
from gong.clients.errors import ClientError, Indeterminate, NoRoom, NoSpace, Overloaded, Rejected
from gong.clients.handle import Handle
from gong.clients.kv import BlockingKvClient, KvClient, KvSession
from gong.clients.shards import shard_of
from gong.on_demand import names_of

if TYPE_CHECKING:
    from gong.clients.recording import RecordingClient, RecordingSession
else:
    # Recording imports the formats of histories, which would slow down the start of `gong kv`.
    __getattr__, __dir__, _ = names_of(__name__, {"recording": "RecordingClient RecordingSession"})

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
