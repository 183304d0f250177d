"""A client of one shard, which numbers its requests, retries them and classifies their outcomes.

A request keeps its number on every attempt, and the replicated state machine executes each number
only once, so retrying is always safe, even at another replica. When time runs out, the error is:

    every attempt was either not sent or refused     Rejected: certainly not executed
    as above, and the last refusal was an overload   Overloaded, a kind of Rejected
    as above, and the last refusal was a full disk   NoSpace, a kind of Rejected
    anything else                                    Indeterminate

A query changes nothing, so it has no number in the session and may be sent any number of times. A
query without a response is Rejected, because it makes no difference whether a replica ran it.

After an Indeterminate the session is abandoned, and the next request opens a new one. If the cluster
has ended a session, a request that was certainly not executed in it is repeated in a new session.

An `mdl` shard is used in the same way. Each request is a dispatch without a predecessor, so that
the calls of different tasks neither wait for each other nor fail together.
"""

from collections.abc import Callable, Sequence
from random import Random
from typing import Final

import trio

from gong.clients.attempt_timeout import AttemptTimeout
from gong.clients.attempts import Attempts
from gong.clients.connection import CannotConnect, ConnectionLost, Distrust
from gong.clients.errors import ClientError, Indeterminate, Rejected
from gong.clients.refusals import is_final, too_large
from gong.clients.routing import Router
from gong.node.dispatch import (
    FAILED_EARLIER,
    NO_PREDECESSOR,
    NOT_CONFIRMED,
    Dispatch,
    encode_dispatch,
)
from gong.node.types import OPEN_SESSION, Address, ClientId, Query, RequestNumber
from gong.node.wire import messages
from gong.node.wire.messages import (
    COMMAND_BYTES_MAX,
    Answer,
    Evicted,
    Executed,
    Failed,
    Interrupted,
    NotExecuted,
    Opened,
    Request,
)

PATIENT_ATTEMPTS: Final = 4
"""The number of attempts at an overloaded replica before the client tries another one."""

IDLE_S: Final = 60.0
"""A session that has been idle for this long is not used again.

A firewall may have dropped its connection, and the cluster may have evicted it. The first attempt
would then get no response, and no later attempt could tell whether it was executed.
"""


class _SessionEnded(Rejected):
    """The request was not executed because its session has ended. A new session may succeed."""


class Session:
    """A session's ID and request numbers, as the replicated state machine tracks them."""

    def __init__(self, name: ClientId) -> None:
        self.name = name
        self._last = OPEN_SESSION
        self._outstanding: dict[RequestNumber, None] = {}

    def next_number(self) -> RequestNumber:
        """Allocate the number for a new request, which is then outstanding."""
        self._last = RequestNumber(self._last + 1)
        self._outstanding[self._last] = None
        return self._last

    def finish(self, number: RequestNumber) -> None:
        """Mark a request as no longer outstanding."""
        self._outstanding.pop(number, None)

    @property
    def answered(self) -> RequestNumber:
        """The number up to which all requests have finished."""
        oldest = next(iter(self._outstanding), None)
        return self._last if oldest is None else RequestNumber(oldest - 1)


class ShardClient:
    """A client of one group of replicas. Any number of tasks may use it at once."""

    def __init__(self, router: Router, random: Random, *, is_dispatched: bool = False) -> None:
        """`is_dispatched` says whether the shard orders sessions, as with `mdl`."""
        self._is_dispatched = is_dispatched
        self._router = router
        self._random = random
        self._session: Session | None = None
        self._used_at = 0.0
        """When a request last began in `_session`."""
        self._opening = trio.Lock()
        self._why_not_opened: Rejected | None = None
        """The error of the last failed opening, for the calls that waited for it."""
        self._nonce = ClientId(random.getrandbits(62))
        """Identifies this client in queries, which have no session."""
        self._queries = RequestNumber(0)
        self._attempt_timeout = AttemptTimeout()
        self.retries = 0
        """The number of attempts after the first, summed over all requests."""
        self.retry_margin_s = 0.0
        """A command that was certainly not executed is not retried with less time left than this.

        If the deadline cut that attempt short, Rejected would become Indeterminate.
        """
        self.responder: Address | None = None
        """The replica that sent the most recent result."""

    async def follow_members(self, given: Sequence[Address]) -> None:
        """See `Router.follow_members`."""
        await self._router.follow_members(given)

    async def execute(self, body: bytes, deadline: float) -> bytes:
        """Execute one command exactly once and return its result, retrying until `deadline`.

        Raises Rejected or Indeterminate, never in an exception group. If the call is cancelled, the
        command may still be executed.
        """
        if self._is_dispatched:
            body = encode_dispatch(Dispatch(NO_PREDECESSOR, body))
        if len(body) > COMMAND_BYTES_MAX:
            raise Rejected(too_large(body, COMMAND_BYTES_MAX))
        while True:
            session = await self._open_session(deadline)
            try:
                return await self._execute_in(session, body, deadline)
            except _SessionEnded:
                self._abandon(session)
                self.retries += 1
            await self._router.back_off(0, deadline)

    async def _execute_in(self, session: Session, body: bytes, deadline: float) -> bytes:
        number = session.next_number()

        def request() -> Request:
            return Request(session.name, number, session.answered, body)

        try:
            answer = await self._ask_until(deadline, request)
        except Rejected:
            session.finish(number)  # it has no result that the cluster would need to keep
            raise
        except BaseException:
            # The outcome is unknown, or the call was cancelled. If the session continued, this
            # number would stay outstanding, and the cluster would have to keep all later results.
            self._abandon(session)
            raise
        session.finish(number)
        if isinstance(answer, Executed):
            return answer.body
        assert isinstance(answer, Failed), answer
        self._abandon(session)  # the shard fails all later numbers too
        if answer.reason in (FAILED_EARLIER, NOT_CONFIRMED):
            raise _SessionEnded(answer.reason)
        raise Rejected(answer.reason)

    async def query(self, body: bytes, deadline: float) -> bytes:
        """Run a read-only query against a state that is at least as recent as the call.

        Raises Rejected, never in an exception group, if no response arrives in time.
        """
        if len(body) > COMMAND_BYTES_MAX:
            raise Rejected(too_large(body, COMMAND_BYTES_MAX))
        self._queries = RequestNumber(self._queries + 1)
        query = Query(self._nonce, self._queries, body)
        try:
            answer = await self._ask_until(deadline, lambda: query)
        except Indeterminate as error:
            raise Rejected(str(error)) from error
        assert isinstance(answer, Executed), answer
        return answer.body

    async def commit_no_op(self, deadline: float) -> None:
        """Commit a command that the application does not see, by opening a new session.

        Raises Rejected if that has not succeeded by `deadline`.
        """
        self._session = None
        await self._open_session(deadline)

    async def _open_session(self, deadline: float) -> Session:
        """Return the current session, or open one. Opening has no effect that clients can see."""
        now = trio.current_time()
        if now > self._used_at + IDLE_S:
            self._session = None
        self._used_at = now
        if self._session is None:
            await self._open_in_turn(deadline)
        if self._session is not None:
            return self._session
        why = self._why_not_opened or Rejected("no answer before the request timed out")
        raise type(why)(f"no session could be opened: {why}")

    async def _open_in_turn(self, deadline: float) -> None:
        """Wait for the calls that came first, and open a session unless one of them has."""
        with trio.move_on_at(deadline) as waiting:
            await self._opening.acquire()
        if waiting.cancelled_caught:
            return
        try:
            if self._session is None and trio.current_time() < deadline:
                await self._try_to_open(deadline)
        finally:
            self._opening.release()

    async def _try_to_open(self, deadline: float) -> None:
        opening = Request(ClientId(self._random.getrandbits(62)), OPEN_SESSION, OPEN_SESSION, b"")
        try:
            answer = await self._ask_until(deadline, lambda: opening)
        except ClientError as error:
            self._why_not_opened = error if isinstance(error, Rejected) else Rejected(str(error))
        else:
            assert isinstance(answer, Opened), answer
            self._session, self._why_not_opened = Session(answer.session), None

    def _abandon(self, session: Session) -> None:
        if self._session is session:
            self._session = None

    async def _ask_until(
        self, deadline: float, next_request: Callable[[], Request | Query]
    ) -> Opened | Executed | Failed:
        """Send `next_request()` repeatedly until an attempt succeeds or the deadline passes."""
        attempts = Attempts()
        while trio.current_time() < deadline:
            if attempts.count:
                self.retries += 1
            request = next_request()
            try:
                answer = await self._attempt(request, deadline, attempts.overloads)
            except (CannotConnect, ConnectionLost, trio.TooSlowError) as error:
                attempts.record_no_response(error, is_past_deadline=trio.current_time() >= deadline)
                if attempts.distrusts and attempts.distrusts >= self._router.known:
                    break  # TLS failed with every replica, so retrying is useless
            else:
                if isinstance(answer, Opened | Executed | Failed):
                    return answer
                attempts.record_refusal(answer, request.body)
                if is_final(answer):
                    if isinstance(answer, Evicted) and not attempts.may_be_executed:
                        raise _SessionEnded(attempts.problem)
                    break
            await self._router.back_off(attempts.overloads, deadline)
            is_certain = type(request) is Request and not attempts.may_be_executed
            if is_certain and deadline - trio.current_time() < self.retry_margin_s:
                break
        raise attempts.conclusion()

    async def _attempt(self, request: Request | Query, deadline: float, overloads: int) -> Answer:
        """Send a request to one replica once, and switch replicas if that one cannot serve it.

        `overloads` counts the consecutive overload responses so far. The client leaves an
        overloaded replica only occasionally: it is probably the leader, but may be a follower that
        is too busy to redirect.

        Raises CannotConnect if nothing was sent, and otherwise ConnectionLost or TooSlowError.
        """
        connection = None
        with trio.move_on_at(deadline):
            connection = await self._router.connection()
        began = trio.current_time()
        # A connection can be ready just after the deadline. Nothing has been sent on it then.
        if connection is None or began >= deadline:
            raise CannotConnect("no connection in time")
        address = self._router.address
        timeout_s = self._attempt_timeout.seconds
        try:
            with trio.fail_at(deadline):
                answer = await connection.ask(request, timeout_s)
        except ConnectionLost, Distrust:
            self._router.leave(connection)
            raise
        except trio.TooSlowError as error:
            self._router.leave(connection)
            if trio.current_time() >= deadline:
                # This attempt had only what was left of the caller's time, which says nothing
                # about the replica and would mean nothing in a message.
                raise trio.TooSlowError("no answer before the request timed out") from error
            if timeout_s == self._attempt_timeout.seconds:  # once for all concurrent attempts
                self._attempt_timeout.no_answer()
            raise
        if isinstance(answer, Opened | Executed):
            self.responder = address
            self._attempt_timeout.answered(trio.current_time() - began)
        if isinstance(answer, NotExecuted | Interrupted) and not is_final(answer):
            self._router.leave(connection, leader_address=answer.leader_address)
        elif isinstance(answer, messages.Overloaded) and (overloads + 1) % PATIENT_ATTEMPTS == 0:
            self._router.leave(connection)
        return answer
