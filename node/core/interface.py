"""The interface of every protocol core: the events it consumes and the work it produces.

The driver calls `step(event)` any number of times, calls `take_ready()` once, and carries out the
`Ready` in field order. A core never blocks and never acts on its own.

A core hears from its own disk in the same way as from a peer. Anything that depends on its own
durable state is an envelope addressed to itself in `messages_after_persist`, which the driver hands
back as `Received` once the records are durable. So there is no event that reports how much is
durable: every vote, including the replica's own, is a message that follows its record.

The design follows etcd's raft library (`Step`, `Ready`), with messages separated by whether they
must wait for an fsync.
"""

from dataclasses import dataclass
from enum import Enum
from typing import Any, NamedTuple, Protocol

from msgspec import Struct

from gong.node.core.ballot import Ballot
from gong.node.types import (
    NO_MEMBERS,
    ClientId,
    Command,
    Configuration,
    Query,
    ReplicaId,
    ReplicaInfo,
    RequestNumber,
    Role,
    WireStruct,
)


class Received[MessageT](Struct, frozen=True):
    """A message arrived: from a peer, or from this replica's own disk (`sender` is itself)."""

    sender: ReplicaId
    message: MessageT


@dataclass(frozen=True, slots=True)
class Tick:
    """A unit of logical time has passed."""

    clock: int = 0
    """This replica's monotonic clock, in nanoseconds. Only leases need it."""


class Propose(WireStruct, frozen=True):
    """A client asks this replica to have `command` executed."""

    command: Command


@dataclass(frozen=True, slots=True)
class Withdraw:
    """The clients no longer wait for these requests, so those without a slot can be dropped."""

    requests: tuple[tuple[ClientId, RequestNumber], ...]


class Image(Protocol):
    """The immutable bytes of an encoded state, either in memory or read from a file on demand."""

    def __len__(self) -> int:
        """Return the total size in bytes."""

    def __getitem__(self, part: slice, /) -> bytes:
        """Return a range of the bytes."""


@dataclass(frozen=True, slots=True)
class Snapshot:
    """The state after every slot up to `slot` was executed. Opaque to a core."""

    slot: int
    image: Image
    configuration: Configuration | None = None
    """The configuration in force after `slot`; None if it never changed or has not been read
    yet.
    """
    checksum: int | None = None
    """The CRC-32 of the image. If it is None, the core reads the whole image to compute it."""


@dataclass(frozen=True, slots=True)
class SnapshotSaved:
    """A snapshot is durable, so the slots that it covers can be removed from the journal."""

    snapshot: Snapshot
    state: Any = None
    """The state that the driver decoded from a peer's snapshot; returned in `Ready.restored`."""


@dataclass(frozen=True, slots=True)
class Read:
    """A client's query, which must be answered from a state that is current now or later."""

    query: Query
    clock: int = 0
    """A reading of the monotonic clock, taken after the query arrived."""


@dataclass(frozen=True, slots=True)
class Transfer:
    """A request to transfer leadership. A replica that is not the leader ignores it."""

    to: ReplicaId | None
    """The target of the transfer; None lets the leader choose."""


@dataclass(frozen=True, slots=True)
class Add:
    """A change that adds a member. The replica must be new, and started with `--join`."""

    info: ReplicaInfo


@dataclass(frozen=True, slots=True)
class Remove:
    """A change that removes a member permanently."""

    replica: ReplicaId


@dataclass(frozen=True, slots=True)
class Reconfigure:
    """A request to add or remove one member. Only a leader that can start it now acts on it."""

    change: Add | Remove


Input = Tick | Propose | Withdraw | Read | Transfer | Reconfigure | SnapshotSaved
"""The events other than messages that `Core.step` accepts."""


class Envelope[MessageT](Struct, frozen=True):
    """A message and its recipient, which may be the sender itself."""

    to: ReplicaId
    message: MessageT
    may_wait: bool = False
    """Whether the message is not urgent. It may then be held back until the next message to the
    same peer, or until a whole tick has passed in which nothing was chosen.
    """


class Chosen(Struct, frozen=True):
    """What the cluster decided for one slot; a no-op has no commands."""

    slot: int
    """The next position in this replica's execution order. In a protocol that sets `name`, a no-op
    takes no position, and repeats that of the previous entry.
    """
    commands: tuple[Command, ...]
    configuration: Configuration | None = None
    """Set if the slot holds a membership change, which has no commands for the application."""
    name: int | None = None
    """An identifier that all replicas agree on, for protocols in which they may execute this entry
    at different positions. The names of the sessions that it opens are derived from it. None means
    that `slot` is the identifier.
    """


class Refusal(Enum):
    """Why this replica did not, and never will, put a proposal into the log, or answer a query."""

    NOT_LEADER = "not-leader"
    OVERLOADED = "overloaded"
    WITHDRAWN = "withdrawn"
    NO_PREDECESSOR = "no predecessor"
    """The session's previous operation has not arrived, or no replica answers for it."""


@dataclass(frozen=True, slots=True)
class Refused:
    """A proposal or query that the core refused without acting on it."""

    client: ClientId
    number: RequestNumber
    why: Refusal


class LeaderHint(NamedTuple):
    """Which replica this one believes to be the leader, and under which ballot."""

    role: Role
    ballot: Ballot
    leader: ReplicaId | None


# Not frozen: each slot produces several of these, and freezing this many fields makes construction
# five times slower.
@dataclass(slots=True, kw_only=True)
class Ready[MessageT, RecordT]:
    """Work left for the driver. Carry it out in field order."""

    records: tuple[RecordT, ...] = ()
    """Append to the journal, in order. Hard state is a record like any other. They need an fsync
    of their own only when `messages_after_persist` is not empty."""
    journal: tuple[RecordT, ...] | None = None
    """If not None, atomically replace the whole journal with these, then append `records`."""
    superseded: tuple[RecordT, ...] | None = None
    """If not None, `journal` only saves space. Until it is in place, the driver may keep the
    current journal, and append these records to it before `records`.
    """
    messages: tuple[Envelope[MessageT], ...] = ()
    """Messages that depend on no record, and may be sent immediately."""
    messages_after_persist: tuple[Envelope[MessageT], ...] = ()
    """Messages that must not be sent until `records` and all earlier records are durable."""
    received: Snapshot | None = None
    """A complete snapshot from a peer. Save it, decode it, and respond with `SnapshotSaved`."""
    restored: SnapshotSaved | None = None
    """Replace the executed state with this one. `chosen` continues after its slot."""
    chosen: tuple[Chosen, ...] = ()
    """Execute in this order, exactly once. Replicas may order non-conflicting entries
    differently.
    """
    reads: tuple[Query, ...] = ()
    """Answer these after executing `chosen`. The state then includes everything that any client had
    observed before the query arrived here.
    """
    answers: tuple[Any, ...] = ()
    """Responses for waiting clients that follow from the executed state, and need no log entry."""
    refused: tuple[Refused, ...] = ()
    """Tell these clients that this attempt was certainly not executed."""
    leader_hint: LeaderHint | None = None
    """Where clients should go, if that has changed. A replica that is no longer the leader cannot
    know the outcome of the commands that it proposed.
    """
    acquainted: tuple[ReplicaInfo, ...] | None = None
    """The replicas to connect to (see `Status`), if they changed. Apply before `messages`."""
    is_retired: bool = False
    """This replica was removed, and the others no longer need it. Reported only once."""
    looks_again: bool = False
    """Call `take_ready` again after this `Ready`, because executing it leads to more work."""
    notes: tuple[str, ...] = ()
    """Descriptions of what happened, for logs and golden files."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Status:
    """A replica's current status, for operators, reports and tests."""

    replica: ReplicaId
    role: Role
    ballot: Ballot
    """The highest ballot that this replica has promised."""
    leader: ReplicaId | None
    chosen_upto: int
    """Every slot up to this one is known to be chosen, and was handed out for execution. In a
    leaderless protocol, this is the number of entries handed out.
    """
    accepted_upto: int
    """The highest slot in which this replica has accepted anything."""
    noted_upto: tuple[int, ...] = ()
    """For each row, the position after which this replica has made no promise and cast no vote.
    Empty if the log has a single row, for which `accepted_upto` gives that position.
    """
    truncated_upto: int = 0
    """Slots up to this one have been removed from the log, because a snapshot covers them."""
    snapshot_slot: int = 0
    """The last slot of this replica's newest durable snapshot; 0 if it has none."""
    is_rejoining: bool = False
    """Whether this replica lost its disk and does not vote yet."""
    configuration: Configuration = NO_MEMBERS
    """The newest configuration known to be chosen. It is empty while the replica is joining."""
    is_settled: bool = True
    """Whether a slot after the newest membership change is chosen, so that removed members are no
    longer needed.
    """
    change: str = ""
    """A description of the leader's membership change in progress, of what a replica that lost its
    disk is waiting for, or of slow elections. Empty if there is nothing to report.
    """
    lag: str = ""
    """How far this replica has come, if it is catching up with its peers, and otherwise empty."""
    acquainted: tuple[ReplicaInfo, ...] = ()
    """The replicas to connect to: the members, the members before the last change, and any replica
    that is being added.
    """


class Core[MessageT, RecordT](Protocol):
    """A protocol as a deterministic state machine.

    A core may also have the property `idle_ticks`: the number of coming ticks that will cause no
    work unless another event arrives. The driver may deliver those together, before the next event.
    """

    def step(self, event: Received[MessageT] | Input, /) -> None:
        """Process one event. The only exception that a message can cause is `ProtocolViolation`."""

    def take_ready(self, *, more_comes: bool = False) -> Ready[MessageT, RecordT] | None:
        """Return all outstanding work, exactly once, or None if there is none.

        By passing `more_comes`, the driver commits to stepping any further input soon, and to
        calling again without the flag. Until then, commands may wait to be batched.
        """

    @property
    def waits_for_batch(self) -> bool:
        """Whether commands that could be proposed are being held back to form a larger batch."""

    def status(self) -> Status:
        """Return the replica's current status."""
