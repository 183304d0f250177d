"""The in-memory state of a shard's leader, which can safely be lost when it steps down.

An operation is added when a client sends it, or when a new leader finds it announced in the
executed state. It is removed when it has been executed or has failed. Every commitment made about
it is either in this shard's log, or can be recovered by asking the other shards (see `recoverer`).
"""

from collections import deque
from collections.abc import Iterator
from typing import Final

from gong.node.core.mdl.messages import Tag
from gong.node.dispatch import NO_PREDECESSOR, Stamp, Term, Token
from gong.node.types import ClientId, Query, ReplicaId, RequestNumber


class Operation:
    """One operation, from its arrival until it is executed or fails."""

    __slots__ = (
        "after",
        "answered",
        "asked_at",
        "behind",
        "body",
        "came_at",
        "chain",
        "client",
        "decision",
        "is_announced",
        "is_announcing",
        "is_doomed",
        "is_executed",
        "is_failing",
        "key",
        "recovered",
        "seq",
        "stamps",
        "token",
        "unsettled",
    )

    def __init__(  # noqa: PLR0917 - keyword arguments would double the cost
        self,
        client: ClientId,
        seq: RequestNumber,
        token: Token,
        after: int,
        body: bytes,
        answered: RequestNumber,
        now: int,
    ) -> None:
        self.client: Final = client
        self.seq: Final = seq
        self.token: Final = token
        self.after: Final = after
        """The shard of its predecessor."""
        self.body: Final = body
        self.answered: Final = answered
        self.came_at: Final = now
        """The tick of its arrival, from which the wait for its predecessor times out."""
        self.asked_at = -1
        """The last tick at which the shard of its predecessor was asked."""
        self.is_announcing = False
        """Whether its `Announce` has been submitted to the log."""
        self.is_announced = False
        """Whether its `Announce` has been executed, so that no future leader can forget it."""
        self.chain: tuple[Stamp, ...] | None = () if after == NO_PREDECESSOR else None
        """The stamps of its predecessors once it is coordinated; None while it is waiting."""
        self.stamps: tuple[Stamp, ...] | None = None
        """The chain plus its own stamp, once this leader has decided its position."""
        self.key: str | None = None
        """The key that it may change, once its position is decided."""
        self.decision = 0
        """The number of that decision."""
        self.behind: Operation | None = None
        """Its predecessor, if that is on this shard and had not been executed at the time."""
        self.is_executed = False
        self.recovered: tuple[Stamp, ...] | None = None
        """The stamps that an earlier leader gave it and reported to other shards."""
        self.unsettled: dict[int, None] = {}
        """The shards that have not yet said whether they know its stamps."""
        self.is_doomed = False
        """Whether it will fail as soon as this leader may make decisions."""
        self.is_failing = False
        """Whether its `Fail` has been submitted to the log, so that it will never be placed."""

    @property
    def is_open(self) -> bool:
        """Whether it has been neither placed nor failed."""
        return self.stamps is None and not self.is_failing

    @property
    def waits(self) -> bool:
        """Whether it waits for its predecessor to be certain."""
        return self.chain is None and self.is_open

    @property
    def is_in_log(self) -> bool:
        """Whether it has a log entry, so that its outcome is unknown if this leader steps down."""
        return self.is_announcing or self.is_announced or self.stamps is not None or self.is_failing


class PendingStampsRequest:
    """The unanswered part of a `StampsRequest` request from another shard's new leader."""

    __slots__ = ("replica", "tags", "term")

    def __init__(self, replica: ReplicaId, term: Term) -> None:
        self.replica: Final = replica
        self.term: Final = term
        self.tags: dict[Tag, None] = {}


class PendingOperations:
    """The volatile state of the leader of a shard."""

    def __init__(self, term: Term) -> None:
        self.term: Final = term
        self.has_begun = False
        """Whether this term's `Begin` has been executed, so that all earlier entries are known."""
        self.may_decide = False
        """Whether recovery is complete."""
        self.decides_since = 0
        """The tick at which recovery completed."""
        self.decisions = 0
        """The number of decisions submitted to the log in this term."""
        self.vouched_upto = 0
        """The last decision that was declared certain to another shard before it was executed."""
        self.recovered_upto = 0
        """The last decision that only restores a position found by recovery."""
        self.queries: deque[tuple[int, Query]] = deque()
        """The waiting queries, each with the number of decisions that must be executed first."""
        self.clock: Stamp = 0
        """The highest stamp that was assigned, or that another shard may know of."""
        self._operations: dict[ClientId, dict[RequestNumber, Operation]] = {}
        self.count = 0
        """The number of pending operations."""
        self.ahead_bytes: dict[str | None, int] = {}
        """For each key, the size of its changes that are decided but not executed."""
        self.held: dict[Operation, None] = {}
        """The operations whose validity depends on such changes."""
        self.askers: dict[Tag, dict[ReplicaId, int]] = {}
        """For each operation, the replicas waiting for it to be certain, and when they last
        asked.
        """
        self.stamps_requests: dict[int, PendingStampsRequest] = {}
        """The unanswered requests for stamps, by shard."""
        self.fencing: dict[int, Term] = {}
        """The fences that have been submitted to the log but not executed yet."""

    def __iter__(self) -> Iterator[Operation]:
        for session in self._operations.values():
            yield from session.values()

    def get(self, client: ClientId, seq: RequestNumber) -> Operation | None:
        """Return a pending operation, or None."""
        session = self._operations.get(client)
        return None if session is None else session.get(seq)

    def of_session(self, client: ClientId) -> list[Operation]:
        """Return all pending operations of one session."""
        return list(self._operations.get(client, {}).values())

    def add(self, operation: Operation) -> None:
        """Add a pending operation."""
        session = self._operations.setdefault(operation.client, {})
        assert operation.seq not in session, f"{operation.client}#{operation.seq} is pending"
        session[operation.seq] = operation
        self.count += 1

    def remove(self, client: ClientId, seq: RequestNumber) -> Operation | None:
        """Remove an operation that was executed, has failed, or was dropped."""
        session = self._operations.get(client)
        operation = None if session is None else session.pop(seq, None)
        if operation is not None:
            self.count -= 1
            if operation.key is not None:
                self.ahead_bytes[operation.key] -= len(operation.body)
                if not self.ahead_bytes[operation.key]:
                    del self.ahead_bytes[operation.key]
            if not session:
                del self._operations[client]
        return operation
