"""`ReplicaParts`: the core, messages and records that a protocol supplies to build a replica."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property, partial
from typing import Any

from gong.node.core.interface import Add, Core, Remove, Status
from gong.node.core.records import JOURNAL_RECORDS
from gong.node.protocols import Protocol, find_part
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.types import ReplicaId, ReplicaInfo
from gong.node.wire.codec import Codec, joined
from gong.node.wire.messages import PEER_MESSAGES, HardState

CoreFactory = Callable[..., Core[Any, Any]]
"""Creates a core from the keyword arguments `replica`, `members`, `settings`, `random`, `records`
and `snapshot`.
"""


@dataclass(frozen=True, kw_only=True)
class Surroundings:
    """What a core may need to know beyond its own group."""

    machine: SessionedStateMachine
    """The state machine that executes the core's chosen commands."""
    shard: int
    shards: Sequence[Sequence[ReplicaId | ReplicaInfo]]
    """The members of each shard, according to the configuration file."""
    coordination: str


def _nothing_else(_: Surroundings) -> dict[str, Any]:
    return {}


def _never_truncated(_: Iterable[Any]) -> int:
    return 0


@dataclass(frozen=True, slots=True)
class Filling:
    """The messages that make a journal grow. A replica with a full disk processes all others."""

    lost: tuple[type, ...] = ()
    """Such a replica drops these messages. Dropping them must not block any other replica."""
    asking: tuple[type, ...] = ()
    """It does not send these requests, because their responses would be dropped."""


@dataclass(frozen=True, kw_only=True)
class ReplicaParts:
    """Everything that a replica needs to run a protocol."""

    core: CoreFactory
    messages: Mapping[int, type]
    """The messages between replicas, by tag from 1 to 63. Never reuse a tag."""
    records: Mapping[int, type]
    """The core's journal records, by tag. All protocols share 5 to 7 and 120. Never reuse a tag."""
    values: Mapping[int, type]
    """The other tagged types that messages and records contain. Both codecs include them."""
    machine: Callable[..., SessionedStateMachine] = SessionedStateMachine
    arguments: Callable[[Surroundings], dict[str, Any]] = _nothing_else
    """Returns the core's protocol-specific keyword arguments."""
    truncated_upto: Callable[[Iterable[Any]], int] = _never_truncated
    """Returns the slot after which a journal begins. A snapshot must reach at least that far."""
    takes_snapshots: bool = True
    """Whether replicas take snapshots. If not, the journal keeps everything."""
    starting_over: str = (
        "begin another cluster with a backup of this one (gong admin backup, gong admin restore)"
    )
    """The advice for an operator when a replica cannot be taken back, as a clause."""
    rescuing: str = "gong admin rescue, gong admin restore"
    """The steps that create a new cluster from the data of one replica."""
    may_rejoin: bool = True
    """Whether a replica that lost its disk can rejoin by asking its peers."""
    vouches: Mapping[type, Callable[[Any], HardState]] = field(default_factory=dict)
    """For each message type that depends on a promise or vote, a function that returns the durable
    state that it implies. Without this, a replica started from an old copy of its directory goes
    undetected.
    """
    has_common_states: bool = False
    """Whether replicas at the same `SessionedStateMachine.point` have the same state. If so, they
    compare digests, and a replica that has diverged stops.
    """
    obstacle: Callable[[Status, Add | Remove], str] | None = None
    """Explains why a membership change cannot start, or returns an empty string if it can. None
    means that the membership is fixed.
    """

    filling: Filling = Filling()
    """The messages that a replica does without while its disk is full."""

    @cached_property
    def peer_codec(self) -> Codec[Any]:
        """The codec for links between replicas. Two classes with the same tag are refused."""
        return Codec(joined(self.messages, self.values, PEER_MESSAGES))

    @cached_property
    def record_codec(self) -> Codec[Any]:
        """The codec for the journal. Two classes with the same tag are refused."""
        return Codec(joined(self.records, self.values, JOURNAL_RECORDS))

    def core_among(self, around: Surroundings, core: CoreFactory | None = None) -> CoreFactory:
        """Return a factory for one replica's core. Tests pass `core` to replace the default."""
        return partial(core or self.core, **self.arguments(around))


def parts_of(protocol: Protocol) -> ReplicaParts:
    """Import and return the replica parts of `protocol`."""
    found = find_part(protocol.replica)
    assert isinstance(found, ReplicaParts), found
    return found
