"""Define the messages between clients, replicas and the master.

   client ── ClientHello, Request* ───────▶ replica ── Executed | Opened | Expired | Failed
                                   | NotExecuted | Overloaded | TooLarge | Interrupted ──▶ client
   client ── Query* ──────────────────────▶ replica ── Executed | NotExecuted
                                                 | Overloaded | TooLarge | Interrupted ──▶ client
   client ── StatusRequest ───────────────▶ replica ── StatusReply ──▶ client
   client ── ClusterRequest ──────────────▶ replica ── ClusterReply ─▶ client
   client ── ConditionRequest ────────────▶ replica ── ConditionReply ─▶ client
   client ── ReadyRequest ────────────────▶ replica ── ReadyReply ─▶ client
   client ── CopyRequest* ────────────────▶ replica ── CopyReply ────▶ client
   client ── CheckRequest* ───────────────▶ replica ── CheckReply ───▶ client
   client ── TransferRequest ─────────────▶ leader ─── TransferReply ──▶ client
   client ── AddRequest | RemoveRequest ──▶ leader ─── ChangeReply ────▶ client
   replica ─ Introduction, core messages ─▶ replica ── Dismissed, Outdone, Goodbye ─▶ replica
   replica ─ Affiliation, before the Introduction ──▶ replica ─ Affiliation* ─▶ replica
   client ── Affiliation, after the hello ──▶ replica ── Affiliation* ──▶ client
   replica ─ StateDigest*, Vouched* ──────▶ replica
   replica without a journal ─ IdentityRequest ─▶ replica ─ IdentityReply ─▶ replica
   replica ─ Register* ─────────▶ master
   client ── Locate ────────────▶ master ── Shards ───▶ client

The eight bytes of `gong.node.wire.preface` precede the hello. Requests and queries are identified
by `(client, number)`, so responses may arrive in any order, and a request may be retried on another
connection.
"""

import re
from dataclasses import dataclass
from typing import Annotated, Any, Final

from gong.node.dispatch import Stamp
from gong.node.types import (
    OPEN_SESSION,
    ClientId,
    Natural,
    Query,
    ReplicaId,
    ReplicaInfo,
    RequestNumber,
    WireStruct,
)
from gong.node.wire.codec import Codec

FRAME_BYTES_MAX: Final = 8 * 1024 * 1024
"""The size limit of any frame. The largest message, a report of accepted entries, stays below 2 MiB
plus one command.
"""

HELLO_BYTES_MAX: Final = 1024
"""The size limit of the first frame, so that an unidentified connection uses little memory."""

COMMAND_BYTES_MAX: Final = 1024 * 1024
"""The size limit of a request body in any configuration. A longer one gets `TooLarge`."""

REQUESTS_AHEAD_MAX: Final = 1024
"""How far a request number may exceed `answered`. It bounds the results that a session keeps."""


@dataclass(frozen=True, slots=True)
class PeerHello:
    """Identifies the replica that opens a link. Old versions send it without an `Introduction`."""

    cluster: str
    sender: ReplicaId
    to: ReplicaId
    """The intended recipient. The address may now belong to another replica."""
    incarnation: int
    """A random number chosen at each start of the sender."""
    peer_address: str = ""
    """The sender's address, for replicas that have not yet learned that it is a member."""
    client_address: str = ""


@dataclass(frozen=True, slots=True)
class SharedSetting:
    """A setting on which safety depends. Replicas compare its human-readable text."""

    name: str
    value: str


@dataclass(frozen=True, slots=True)
class HardState:
    """A summary of a replica's durable promises and votes. No field ever decreases."""

    ballot_round: int
    ballot_replica: ReplicaId
    """The highest ballot that it has promised."""
    upto: tuple[int, ...]
    """The highest position at which it has voted, in the log or in each row of instances."""


@dataclass(frozen=True, slots=True)
class Introduction:
    """First frame on a link between replicas."""

    hello: PeerHello
    settings: tuple[SharedSetting, ...]
    """The receiver ignores names that it does not know."""
    hard_state: HardState | None
    """The sender's durable state at startup, or None if it is unknown, as after a disk loss."""

    @property
    def cluster(self) -> str:
        """The name of the sender's cluster."""
        return self.hello.cluster


TOKENS_MAX: Final = 20
DIRECTORY_BYTES_MAX: Final = 160
"""With these limits an `Affiliation`, and a refusal that describes two, fit `HELLO_BYTES_MAX`."""

TOO_OLD: Final = "a member runs a version of gong before 0.10.0"
"""How the refusal of such a member begins."""
UPGRADE_STEP: Final = (
    "Upgrade all members and clients to 0.10.0 first, or stop all members and start them together"
)

OTHER_CLUSTER: Final = "two different clusters have the same name"
"""How a goodbye begins when cluster ids differ. Nothing sent on that connection was executed."""


@dataclass(frozen=True, slots=True)
class ClusterId:
    """Tells a cluster, or one shard of it, from all others; see `gong.node.runtime.cluster_id`."""

    text: Annotated[str, range(16, 17)]
    created_s: Annotated[int, range(2**37)]
    """In seconds since 1970; used in messages only."""
    is_migrated: bool
    """The cluster was founded by a version without ids, at some time before `created_s`."""
    tokens: Annotated[tuple[int, ...], range(1, TOKENS_MAX + 1)]
    """The tokens of the data directories from which `text` was computed."""


@dataclass(frozen=True, slots=True)
class Affiliation:
    """The cluster that the data directory of a replica belongs to.

    A client sends back the first one that it received, to say which cluster it expects.
    """

    cluster: str
    replica: ReplicaId
    shard: int
    directory: Annotated[str, range(DIRECTORY_BYTES_MAX + 1)]
    cluster_id: ClusterId | None
    token: int
    """Identifies a directory that has no id yet; 0 if it has no token either."""
    expects: ClusterId | None
    """For a replica of another shard: the id under which the sender knows that shard."""


@dataclass(frozen=True, slots=True)
class RecentAffiliation(Affiliation):
    """The response of a peer port, if both replicas run a version after 0.10.0."""


@dataclass(frozen=True, slots=True)
class IdentityRequest:
    """The first frame from a replica without a journal. It asks what the recipient knows of it."""

    cluster: str
    sender: ReplicaId
    to: ReplicaId
    directory_id: int
    """The durable random id of the sender's directory, or 0 if it had a journal and lost it."""
    members: tuple[ReplicaId, ...]
    """The replicas in the sender's configuration file."""
    settings: tuple[SharedSetting, ...]


@dataclass(frozen=True, slots=True)
class IdentityReply:
    """The response to an `IdentityRequest`."""

    replica: ReplicaId
    """The replica that responds."""
    directory_id: int
    """The responder's directory id while it has no journal either, and otherwise 0."""
    members: tuple[ReplicaInfo, ...]
    """The newest chosen members that the responder knows or, without a journal, those in its
    configuration file. It is empty if the responder is joining or has lost its own disk.
    """
    configured_in: int
    """The slot that decided these members, or 0 for the founding members."""
    removed: tuple[ReplicaId, ...]
    """The former members."""
    your_directory_id: int
    """The requester's directory id when the responder began to serve, or 0 if it is unknown."""
    is_rejoining: bool
    """Whether the responder has lost its disk and not yet recovered."""


@dataclass(frozen=True, slots=True)
class ClientHello:
    """First frame of a client, to a replica or to the master; an empty `cluster` means any."""

    cluster: str


@dataclass(frozen=True, slots=True)
class ForwardHello:
    """Replaces `ClientHello` to ask a follower to forward the connection to the leader."""

    cluster: str


@dataclass(frozen=True, slots=True)
class AllowMisplaced:
    """Asks a replica to accept keys of other shards on this connection, in order to remove them."""


@dataclass(frozen=True, slots=True)
class MemberHello:
    """First frame of a replica to the master."""

    cluster: str
    sender: ReplicaId


class Request(WireStruct, frozen=True, tag=66):
    """Asks for `body` to be executed exactly once, however often the request is sent."""

    client: Annotated[ClientId, Natural]
    """The session id, or a nonce from the client while the session is being opened (number 0)."""
    number: Annotated[RequestNumber, Natural]
    answered: Annotated[RequestNumber, Natural]
    """All requests up to this one were answered; their results may be forgotten."""
    body: bytes


@dataclass(frozen=True, slots=True)
class Opened:
    """Request 0 was executed: `session` replaces the nonce from now on."""

    client: ClientId
    session: ClientId

    @property
    def number(self) -> RequestNumber:
        """The request number, which all other responses carry as a field."""
        return OPEN_SESSION


class Executed(WireStruct, frozen=True, tag=68):
    """The request was executed once, or the query was answered. `body` is the result."""

    client: Annotated[ClientId, Natural]
    number: Annotated[RequestNumber, Natural]
    body: bytes
    stamp: Stamp | None = None
    """With `mdl`, the operation's stamp. Within a shard, stamps grow in execution order."""


@dataclass(frozen=True, slots=True)
class Expired:
    """The session, or this request's result, has been discarded. The outcome is unknown."""

    client: ClientId
    number: RequestNumber


@dataclass(frozen=True, slots=True)
class Evicted(Expired):
    """Like `Expired`, but this attempt certainly had no effect. A client's preface asks for it.

    An older replica may send `Expired` for an attempt that it executed by installing a snapshot.
    """


@dataclass(frozen=True, slots=True)
class NotExecuted:
    """This attempt was not executed and never will be. Retry at `leader`, if it is known."""

    client: ClientId
    number: RequestNumber
    reason: str
    leader: ReplicaId | None
    leader_address: str | None


class Failed(WireStruct, frozen=True, tag=94):
    """Neither this operation nor any later one of its session is ever executed, on any shard."""

    client: Annotated[ClientId, Natural]
    number: Annotated[RequestNumber, Natural]
    reason: str


class Overloaded(WireStruct, frozen=True, tag=90):
    """This attempt was not executed and never will be, because of overload. Retry later."""

    client: Annotated[ClientId, Natural]
    number: Annotated[RequestNumber, Natural]
    reason: str


NO_SPACE: Final = "the disk is full"
"""Begins the reason of an `Overloaded` for a full disk. Older clients treat it as overload."""


class TooLarge(WireStruct, frozen=True, tag=91):
    """The command exceeds the cluster's size limit. It was not executed; do not retry it."""

    client: Annotated[ClientId, Natural]
    number: Annotated[RequestNumber, Natural]
    bytes_max: Annotated[int, Natural]


@dataclass(frozen=True, slots=True)
class Interrupted:
    """This replica ceased to lead: what it had proposed may or may not be executed.

    The client retries with the same request number, as it does if it gets no response.
    """

    client: ClientId
    number: RequestNumber
    leader: ReplicaId | None
    leader_address: str | None


@dataclass(frozen=True, slots=True)
class StatusRequest:
    """Asks a replica for its status."""


@dataclass(frozen=True, slots=True)
class PeerState:
    """One peer, as a replica sees it."""

    replica: ReplicaId
    is_sending: bool
    """A link to it is open."""
    is_receiving: bool
    """A link from it is open."""
    queued_bytes: int
    """The number of bytes queued for the peer."""


@dataclass(frozen=True, slots=True)
class StatusReply:
    """A replica's status. The first fields are those of `gong.node.core.interface.Status`."""

    replica: ReplicaId
    role: str
    ballot_round: int
    ballot_replica: ReplicaId
    leader: ReplicaId | None
    chosen_upto: int
    executed_upto: int
    accepted_upto: int
    truncated_upto: int = 0
    snapshot_slot: int = 0
    peers: tuple[PeerState, ...] = ()
    connections: int = 0
    """The number of client connections, including this one."""
    requests: int = 0
    """The number of client requests in flight."""
    refused: int = 0
    """The number of connections closed since startup because of an error by the other side."""
    version: str = ""
    uptime_ms: int = 0
    resident_bytes: int = 0
    incarnation: int = 0
    peer_address: str = ""
    client_address: str = ""
    members: tuple[ReplicaInfo, ...] = ()
    """The newest members known to be chosen. It is empty until a joining replica learns them."""
    configured_in: int = 0
    """The slot that decided these members, or 0 for the founding members."""
    is_settled: bool = True
    """Whether a later slot is chosen, so that the previous members are no longer needed."""
    change: str = ""
    """On a leader, the membership change in progress. On other replicas, a remark such as that
    elections are slow. It is empty if there is nothing to report.
    """


LOADING: Final = "it is loading its data"
"""How `StatusReply.change` begins while a replica that has just started reads its disk."""


@dataclass(frozen=True, slots=True)
class ConditionRequest:
    """Asks a replica what impairs it."""


@dataclass(frozen=True, slots=True)
class ConditionReply:
    """What impairs a replica. Older clients could not decode this as part of `StatusReply`."""

    is_disk_full: bool
    """Whether the journal cannot grow, so that the replica accepts no writes."""
    lacks_snapshot_space: bool
    """Whether a snapshot is waiting for space on the disk."""
    lag: str
    """How far the replica has come, if it is catching up, and otherwise an empty string."""

    @property
    def problems(self) -> tuple[str, ...]:
        """The same information in words."""
        problems = []
        if self.is_disk_full:
            problems.append("its disk is full, so it cannot store writes")
        elif self.lacks_snapshot_space:
            problems.append("its disk has no space for a snapshot")
        if self.lag:
            problems.append(f"it is catching up: {self.lag}")
        return tuple(problems)


@dataclass(frozen=True, slots=True)
class ReadyRequest:
    """Asks what the replica's probe `/ready` would say."""


@dataclass(frozen=True, slots=True)
class ReadyReply:
    """The response to `ReadyRequest`."""

    obstacle: str
    """Why the replica is not ready, or an empty string if it is."""


@dataclass(frozen=True, slots=True)
class TransferRequest:
    """Asks the leader to transfer its leadership to `to`."""

    to: ReplicaId


LEADS_NOT: Final = "does not lead"
"""Appears in a response's `problem` if the client should retry at the current leader."""


def leads_not(replica: ReplicaId, leader: ReplicaId | None) -> str:
    """Return the error for a request that only the leader can handle."""
    who = "nobody" if leader is None else f"replica {leader}"
    return f"replica {replica} {LEADS_NOT}: {who} does"


@dataclass(frozen=True, slots=True)
class TransferReply:
    """The leader has started a leadership transfer, unless `problem` is set.

    Its status shows the outcome. It remains the leader if the other replica does not take over
    within an election timeout.
    """

    problem: str
    """The reason for a refusal, or an empty string."""


@dataclass(frozen=True, slots=True)
class AddRequest:
    """Asks the leader to add a replica that was started with --join."""

    info: ReplicaInfo


@dataclass(frozen=True, slots=True)
class RemoveRequest:
    """Asks the leader to remove a member permanently."""

    replica: ReplicaId


@dataclass(frozen=True, slots=True)
class ChangeReply:
    """The leader has started a membership change, unless `problem` is set.

    The status of this or a later leader shows the outcome. If the leader changes meanwhile, the
    membership change may or may not take effect.
    """

    problem: str
    """The reason for a refusal, or an empty string."""


@dataclass(frozen=True, slots=True)
class Register:
    """Tells the master that a replica is alive, and which leader and members it knows."""

    info: ReplicaInfo
    ballot_round: int
    ballot_replica: ReplicaId
    leader: ReplicaId | None
    configured_in: int = 0
    members: tuple[ReplicaId, ...] = ()
    """The newest known members, decided in slot `configured_in`. It is empty while joining."""
    shard: int = 0
    """The replica's shard."""


@dataclass(frozen=True, slots=True)
class Locate:
    """Asks the master for the replicas and leader of each shard."""


@dataclass(frozen=True, slots=True)
class Located:
    """The registered members of one shard, and the leader with the highest known ballot."""

    replicas: tuple[ReplicaInfo, ...]
    leader: ReplicaId | None
    epoch: int = 0
    """The leader's epoch, which only grows, even across restarts of the master. It starts at 0."""


@dataclass(frozen=True, slots=True)
class Shards:
    """The replicas and leader of each shard. `gong.node.shards` maps keys to shards."""

    protocol: str
    """The name of the consensus protocol, as in the configuration."""
    shards: tuple[Located, ...]
    """Indexed by shard number. Each shard has its own epochs."""


@dataclass(frozen=True, slots=True)
class ClusterRequest:
    """Asks a replica for the cluster's layout. It serves clients that do not know a master."""


@dataclass(frozen=True, slots=True)
class LinkState:
    """The state of the link from a replica to one of its peers."""

    replica: ReplicaId
    peer_address: str
    """The address that the link connects to."""
    is_open: bool
    refused_because: str
    """The reason that the peer gave when it closed the last connection."""


@dataclass(frozen=True, slots=True)
class ClusterReply:
    """One replica's view of the cluster, from its configuration file and its own shard's log."""

    cluster: str
    protocol: str
    shard: int
    """The responder's shard."""
    shards: tuple[Located, ...]
    """Indexed by shard number. Only its own shard has a leader, and none has an epoch."""
    links: tuple[LinkState, ...]


@dataclass(frozen=True, slots=True)
class CopyRequest:
    """Requests part of a copy of the application state. Part 0 starts a new copy."""

    part: Annotated[int, Natural]
    """The next part, or the previous part to receive it again."""


@dataclass(frozen=True, slots=True)
class CopyReply:
    """One part of a copy, or the reason why it is unavailable."""

    slot: int
    """All parts together are the state after this slot."""
    piece: bytes
    """Opaque to consensus; empty in the last part."""
    digest: bytes
    """The SHA-256 of all pieces in the last part, and empty in the other parts."""
    problem: str
    """The reason for a refusal, or an empty string."""


@dataclass(frozen=True, slots=True)
class StateDigest:
    """The digest of a replica's state at a point that all replicas pass through."""

    point: int
    """A slot or, if replicas execute in different orders, the number of executed checkpoints."""
    digest: int
    is_copy: bool
    """Whether the state came from a snapshot and is unconfirmed, so that it proves nothing."""


@dataclass(frozen=True, slots=True)
class Vouched:
    """Announces the sender's durable votes for its own proposals, which peers do not see."""

    hard_state: HardState


OUTDATED: Final = "outdated"
"""The `kind` of a `CheckReply` without points, from a member whose release is no longer in force."""


@dataclass(frozen=True, slots=True)
class CheckRequest:
    """Asks a replica for the digests of its state."""

    begins: bool
    """Whether to propose a checkpoint, if the protocol needs one for comparing states."""


@dataclass(frozen=True, slots=True)
class CheckReply:
    """What a replica knows of its own state."""

    kind: str
    """The unit of points, `slot` or `checkpoint`, or else `OUTDATED`."""
    digests: tuple[StateDigest, ...]
    """The digests at the most recent points, in ascending order."""
    next_point: int
    """The first point whose digest covers everything that has been executed so far."""
    equal_upto: int
    """The last point at which a majority had this state, or 0 if there was none since startup."""
    problem: str
    """The reason why the replica does not serve or cannot compare, or an empty string."""
    has_diverged: bool
    """Its state is known to be wrong."""


@dataclass(frozen=True, slots=True)
class Goodbye:
    """Announces the end of the connection and the reason, such as a wrong version or cluster."""

    reason: str


@dataclass(frozen=True, slots=True)
class Dismissed:
    """Precedes a goodbye to a replica that was removed and is no longer needed."""

    replica: ReplicaId


@dataclass(frozen=True, slots=True)
class Outdone:
    """Precedes a goodbye to a replica that has promised or voted for more than its disk holds."""

    replica: ReplicaId
    reason: str


Answer = Opened | Executed | Expired | Failed | NotExecuted | Overloaded | TooLarge | Interrupted

# Numbers on the wire: never reuse one. 1 to 63 belong to the messages of the core.
PEER_MESSAGES: Final[dict[int, type]] = {
    93: PeerHello,
    79: Goodbye,
    95: Dismissed,
    96: Introduction,
    97: Outdone,
    98: IdentityRequest,
    99: IdentityReply,
    104: StateDigest,
    107: Vouched,
    112: Affiliation,
    120: RecentAffiliation,
}  # 64 was a hello without addresses
HANDSHAKE_CODEC: Final[Codec[Any]] = Codec(PEER_MESSAGES)
"""The messages that begin and end a link. Each protocol defines the messages in between."""


def is_too_old(version: str) -> bool:
    """Whether the version in a status is before 0.10.0."""
    major, _, rest = version.partition(".")
    return major == "0" and rest.find(".") == 1


def too_old(replica: int) -> str:
    """Return the refusal of a replica of a version before 0.10.0."""
    return f"{TOO_OLD}: replica {replica}. {UPGRADE_STEP}"


def explain_goodbye(replica: int, reason: str) -> str:
    """Return a peer's reason, or the upgrade step if it does not know how a connection begins."""
    openings = (Affiliation, IdentityRequest)
    unknown = (f"tag {tag} is not one of" for tag, cls in PEER_MESSAGES.items() if cls in openings)
    return too_old(replica) if reason.startswith(tuple(unknown)) else reason


def explain_unknown(reason: str) -> str:
    """Return the reason for refusing a client, or the upgrade step if its request was unknown."""
    if re.match(r"tag \d+ is not one of", reason):
        return f"it is not a replica of 0.10.0 or later, which knows this request. {UPGRADE_STEP}"
    return reason


CLIENT_CODEC: Final[Codec[Any]] = Codec(
    {
        65: ClientHello,
        66: Request,
        67: Opened,
        68: Executed,
        69: Expired,
        70: NotExecuted,
        71: Interrupted,
        72: StatusRequest,
        73: StatusReply,
        74: Query,
        75: TransferRequest,
        76: TransferReply,
        77: AddRequest,
        78: RemoveRequest,
        79: Goodbye,
        90: Overloaded,
        91: TooLarge,
        92: ChangeReply,
        94: Failed,
        100: ClusterRequest,
        101: ClusterReply,
        102: CopyRequest,
        103: CopyReply,
        105: CheckRequest,
        106: CheckReply,
        110: ForwardHello,
        112: Affiliation,
        113: AllowMisplaced,
        114: Evicted,
        116: ConditionRequest,
        117: ConditionReply,
        118: ReadyRequest,
        119: ReadyReply,
    }
)
MASTER_CODEC: Final[Codec[Any]] = Codec(
    {
        65: ClientHello,
        79: Goodbye,
        83: MemberHello,
        85: Register,  # replaces tags 80 (without members) and 84 (without a shard)
        86: Locate,  # replaces tag 81 and its response 82, which supported only one shard
        87: Shards,
    }
)
