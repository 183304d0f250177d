"""Define the basic types of `gong.node`: ids, commands, queries, configurations, addresses and roles."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum
from typing import Annotated, Final, NamedTuple, NewType

import msgspec

ReplicaId = NewType("ReplicaId", int)
"""The id of a replica, from 1."""

ClientId = NewType("ClientId", int)
"""A session id, assigned by the state machine. Until the session is open, it is a client's
nonce.
"""

RequestNumber = NewType("RequestNumber", int)
"""Counts a session's requests from 1; 0 opens a session."""

OPEN_SESSION: RequestNumber = RequestNumber(0)


class WireStruct(
    msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True, gc=False
):
    """The base class of values that occur in every operation. msgspec handles them in C.

    The garbage collector does not track them (`gc=False`), so they must not be part of a reference
    cycle.
    """


Natural = msgspec.Meta(ge=0, le=2**63 - 1)
"""The range of an integer in a `WireStruct`: non-negative, and within a signed 64-bit word."""


class Command(WireStruct, frozen=True):
    """What a client asks the replicated state machine to execute, exactly once.

    `(client, number)` is its identity: it stays the same when the client tries again, at another
    replica too.
    """

    client: Annotated[ClientId, Natural]
    number: Annotated[RequestNumber, Natural]
    answered: Annotated[RequestNumber, Natural]
    """The client has the responses up to this number, so their results may be discarded."""
    body: bytes
    """Opaque to consensus; the state machine decodes it when it executes it."""

    @property
    def request(self) -> tuple[ClientId, RequestNumber]:
        """The identity that survives a retry."""
        return self.client, self.number


class Query(WireStruct, frozen=True, tag=74):
    """A request that reads the replicated state without changing it.

    A query takes no slot in the log and no number in a session. Repeating it is harmless, so
    replicas keep no record of it.
    """

    client: Annotated[ClientId, Natural]
    """A nonce chosen by the client, not a session id."""
    number: Annotated[RequestNumber, Natural]
    """Numbers the client's queries, so that it can match the responses."""
    body: bytes
    """Opaque to consensus. The state machine refuses a body that would change the state."""


@dataclass(frozen=True, slots=True)
class ReplicaInfo:
    """Where a replica can be reached."""

    replica: ReplicaId
    peer_address: str
    client_address: str


@dataclass(frozen=True, slots=True)
class Configuration:
    """The members of a cluster, from one slot of the log until the next membership change."""

    slot: int
    """The slot that decided it, or 0 for the initial one. It applies from the next slot on."""
    replicas: tuple[ReplicaInfo, ...]
    """The members, ascending."""
    removed: tuple[ReplicaId, ...] = ()
    """The former members. Their ids can never be used again."""

    @property
    def members(self) -> tuple[ReplicaId, ...]:
        """The ids of the members, in ascending order."""
        return tuple(info.replica for info in self.replicas)


NO_MEMBERS: Final = Configuration(0, ())
"""The configuration of a joining replica that has not learned the members yet."""


class Address(NamedTuple):
    """A host and a TCP port."""

    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    @classmethod
    def parse(cls, text: str) -> Address:
        """Parse `HOST:PORT` or `[V6]:PORT`. Raises ValueError with a message for users."""
        match = re.fullmatch(r"(?:\[(?P<v6>[^\]]+)\]|(?P<host>[^:\[\]]+)):(?P<port>\d{1,5})", text)
        if match is None or not 0 < int(match["port"]) < 65536:
            raise ValueError(f"{text!r} is not HOST:PORT with a port from 1 to 65535")
        return cls(match["v6"] or match["host"], int(match["port"]))


class Role(Enum):
    """The role that a replica believes it has."""

    EQUAL = "equal"
    """The role of every replica in a leaderless protocol."""
    FOLLOWER = "follower"
    CANDIDATE = "candidate"
    LEADER = "leader"


LOST_DISK: Final = "it lost its disk"
"""The beginning of the remark in the status of a replica that cannot vote yet."""


def majority(members: Sequence[ReplicaId]) -> int:
    """How many of `members` form a majority."""
    return len(members) // 2 + 1
