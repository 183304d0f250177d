"""The awaitable result of an operation that a session has issued."""

from collections.abc import Awaitable, Callable, Generator
from typing import Any, Protocol

import trio

from gong.clients.errors import ClientError, Rejected
from gong.node.bridge import Owned
from gong.node.dispatch import Stamp
from gong.node.types import Address, RequestNumber


class Asker(Protocol):
    """The session that an operation belongs to."""

    def flush(self) -> None:
        """Send all issued operations now."""

    def shard_before(self, seq: RequestNumber) -> int:
        """Return the shard of the operation before `seq`, or -1 if it has completed or is absent."""


def nobody(_: Handle[Any]) -> None:
    """Do nothing. This is the default completion callback."""


class Handle[ResultT](Owned, Awaitable[ResultT]):
    """One operation of a session, which can be awaited for its result.

    Awaiting may raise Rejected or Indeterminate. Any number of tasks may await it, any number of
    times. Cancelling the wait does not cancel the operation. In blocking code, `result` waits.
    """

    __slots__ = (
        "_asked_by",
        "_decode",
        "_is_done",
        "_outcome",
        "_told",
        "_waits",
        "body",
        "deadline",
        "responder",
        "seq",
        "shard",
        "stamp",
        "unrefused",
        "was_sent",
    )

    def __init__(  # noqa: PLR0917 - keyword arguments would cost as much as this body
        self,
        session: Asker,
        seq: RequestNumber,
        shard: int,
        body: bytes,
        deadline: float,
        decode: Callable[[bytes], ResultT],
        told: Callable[[Handle[ResultT]], None],
    ) -> None:
        self._asked_by = session
        self._decode = decode
        self._told = told
        self._outcome: bytes | ClientError | None = None
        self._is_done = False
        self._waits: trio.Event | None = None
        self.seq = seq
        self.shard = shard
        self.body = body
        self.deadline = deadline
        self.stamp: Stamp | None = None
        """The position in the shard's order: it comes after all operations with smaller stamps."""
        self.responder: Address | None = None
        """The replica that sent the result."""
        self.was_sent = False
        self.unrefused = 0
        """The number of attempts that were not refused. Without one, it cannot take effect."""

    @property
    def after(self) -> int:
        """The shard of the previous operation, or -1 if that operation is no longer in flight."""
        return self._asked_by.shard_before(self.seq)

    @property
    def is_done(self) -> bool:
        """Whether the outcome has been delivered, so that awaiting returns immediately."""
        return self._is_done

    @property
    def is_settled(self) -> bool:
        """Whether the outcome is known. It is delivered after those of all earlier operations."""
        return self._outcome is not None

    def result(self) -> ResultT:
        """Return the result of an operation that is done, or raise Rejected or Indeterminate."""
        assert self._is_done, "the operation is not done yet; await it first"
        assert self._outcome is not None
        if isinstance(self._outcome, ClientError):
            raise self._outcome
        return self._decode(self._outcome)

    def __await__(self) -> Generator[Any, Any, ResultT]:
        if not self._is_done:
            self._asked_by.flush()
            self._waits = self._waits or trio.Event()
            yield from self._waits.wait().__await__()
        return self.result()

    def settle(self, outcome: bytes | ClientError, stamp: Stamp | None = None) -> None:
        """Set the outcome, unless it has been set before."""
        if self._outcome is None:
            self._outcome = outcome
            self.stamp = stamp

    def overrule(self, outcome: ClientError) -> None:
        """Replace the outcome because an earlier operation ended the session.

        A result that has already arrived must not be delivered. Only a definite rejection is kept.
        """
        if not isinstance(self._outcome, Rejected):
            self._outcome = outcome

    def hand_over(self) -> bytes | ClientError:
        """Deliver the outcome to the callback and to all waiting tasks, and return it."""
        assert self._outcome is not None
        self._is_done = True
        self._told(self)
        if self._waits is not None:
            self._waits.set()
        return self._outcome
