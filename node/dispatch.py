"""Define the requests and log entries of multi-dispatch sessions.

   client ── Request(body = Dispatch) ──▶ leader ── Begin, Announce, Place, Fail, Fence ──▶ log

An operation is identified by its session and its sequence number (`seq`), which counts across all
shards. Its body stays opaque. The types here wrap it, and form the body of a request or of a
command in the log. The leader of a shard writes them and each replica's state machine reads them,
so this module lies below both. docs/internals/mdl.md explains their meaning.

Other bytes are not an error of this replica: `read_dispatch` and `read_entry` return None for them.
"""

from enum import Enum
from typing import Annotated, Final, NamedTuple

import msgspec

from gong.node.types import ClientId, Natural, RequestNumber, WireStruct

Token = int
"""Identifies a session on all shards: 62 random bits chosen by its client."""

Term = tuple[Annotated[int, Natural], Annotated[int, Natural]]
"""The ballot of a leader, as two plain numbers: `(round, replica)`."""

NO_TERM: Final[Term] = (0, 0)
"""Lower than every real term."""

Stamp = Annotated[int, Natural]
"""A timestamp: the place of an operation in the order in which its shard decided."""

NO_PREDECESSOR: Final = -1

FAILED_EARLIER: Final = "an earlier operation of its session failed, or it timed out"
NOT_CONFIRMED: Final = "the previous operation failed, or its shard did not confirm it in time"
"""The reasons of a `Failed` that do not blame the operation, which may succeed in a new session.
Clients recognize these texts, so they must not change.
"""

WINDOW_MAX: Final = 1025
"""The longest chain of stamps: the operations that a session may have in flight, plus one."""

Stamps = Annotated[tuple[Stamp, ...], msgspec.Meta(max_length=WINDOW_MAX)]
"""A chain of stamps. The operation's own stamp is last, and is preceded by those of its
predecessors, back to the earliest one that was not known to be executed.
"""


class Dispatch(WireStruct, frozen=True, tag=101):
    """The body of a client's request: an operation, and the shard of its predecessor."""

    after: Annotated[int, msgspec.Meta(ge=NO_PREDECESSOR, le=2**31)]
    """The shard of operation `seq - 1`, or -1 if there is none or it has been answered."""
    body: bytes
    """What the application executes."""


class Begin(WireStruct, frozen=True, tag=102):
    """A leader's first entry. From here on, only the decisions of `term` count."""

    term: Term


class Announce(WireStruct, frozen=True, tag=103):
    """The operation is known to this shard, and not ordered yet."""

    after: Annotated[int, msgspec.Meta(ge=NO_PREDECESSOR, le=2**31)]
    body: bytes


class Place(WireStruct, frozen=True, tag=104):
    """A decision: execute the operation here."""

    term: Term
    decision: Annotated[int, Natural]
    """Numbers the decisions of this term from 1. A decision that is out of sequence is ignored."""
    stamps: Stamps
    body: bytes | None
    """None means the body that was announced."""


class Fail(WireStruct, frozen=True, tag=105):
    """A decision: neither this operation nor any later one of its session is executed, ever."""

    term: Term
    decision: Annotated[int, Natural]


class Fence(WireStruct, frozen=True, tag=106):
    """From here on, this shard ignores leaders of `shard` whose term is below `term`."""

    shard: Annotated[int, Natural]
    term: Term


Entry = Begin | Announce | Place | Fail | Fence

_DISPATCH: Final = msgspec.msgpack.Decoder(Dispatch)
_ENTRY: Final[msgspec.msgpack.Decoder[Entry]] = msgspec.msgpack.Decoder(Entry)
_encode: Final = msgspec.msgpack.Encoder().encode
_NOT_OURS: Final = (msgspec.DecodeError, ValueError, RecursionError, MemoryError)


def encode_dispatch(dispatch: Dispatch) -> bytes:
    """Encode the body of a request."""
    return _encode(dispatch)


def read_dispatch(body: bytes) -> Dispatch | None:
    """Decode the body of a request, or return None if it is not a dispatch."""
    try:
        return _DISPATCH.decode(body)
    except _NOT_OURS:
        return None


def encode_entry(entry: Entry) -> bytes:
    """Encode the body of a command in the log."""
    return _encode(entry)


def read_entry(body: bytes) -> Entry | None:
    """Decode the body of a command in the log, or return None if it is not an `Entry`."""
    try:
        return _ENTRY.decode(body)
    except _NOT_OURS:
        return None


class Standing(Enum):
    """What the executed state says about one operation."""

    NO_SESSION = "no session"
    """Its session is not open here, or was forgotten."""
    ANSWERED = "answered"
    """The client has received the responses to this operation and to all earlier ones."""
    UNKNOWN = "unknown"
    ANNOUNCED = "announced"
    PLACED = "placed"
    FAILED = "failed"


class Announced(NamedTuple):
    """An operation that is announced, and neither placed nor failed."""

    client: ClientId
    seq: RequestNumber
    token: Token
    after: int
    body: bytes
