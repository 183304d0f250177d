"""Carry the calls of one member through its replica, and repeat them until they have an outcome.

An update keeps its number in the member's session, so it is executed once however often it is sent.
Reads wait for a query that began after them, and all waiting reads share one query.
A call that some member cannot execute is held back, while the others go on.

When its time is up, an update that was ever sent is Indeterminate, and any other call is Rejected.

Invariant: a call in progress is in exactly one of `_held`, `_unsent`, `_sent`, `_reads` and `_covered`.
"""

import math
from collections import OrderedDict
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from random import Random
from typing import Any, Final

import trio

from gong.node.core.interface import Propose, Read
from gong.node.outcomes import ClientError, Indeterminate, Rejected
from gong.node.replicated.machine import CHECKPOINT
from gong.node.replicated.shortage import absence_of
from gong.node.replicated.state import ObjectState
from gong.node.runtime.ticker import clock_ns
from gong.node.state_machine.sessions import Told
from gong.node.types import OPEN_SESSION, ClientId, Command, Query, RequestNumber
from gong.node.wire.messages import REQUESTS_AHEAD_MAX, Executed, Opened

SENT_BYTES_MAX: Final = 2 * 1024 * 1024
"""Updates wait while this much is in flight, which is far less than the queue of a link holds."""

_PATIENCE_MAX: Final = 8
"""The pause before a repetition doubles up to this factor, since a copy also takes room in the log."""


@dataclass(slots=True, eq=False)
class Call:
    """One call. A read with an empty body only waits until the object is up to date."""

    body: bytes
    is_read: bool
    on_done: Callable[[], None]
    outcome: bytes | Exception | None = None
    deadline: float = math.inf
    number: RequestNumber = OPEN_SESSION
    """The number of an update that has been sent."""
    may_be_skipped: bool = False
    """Whether a snapshot, which may include this update, was installed after it was sent."""
    obstacle: str = ""
    """Why the call is held back, if it is."""

    def result(self) -> bytes:
        """Return the encoded outcome of a call that is done, or raise the reason why it has none."""
        if isinstance(self.outcome, Exception):
            raise self.outcome
        assert self.outcome is not None
        return self.outcome


class Caller:
    """The calls in progress. Each belongs to a waiting task, which bounds their number."""

    def __init__(
        self,
        state: ObjectState,
        initial: object,
        random: Random,
        *,
        repeat_s: float,
        has_space: Callable[[], bool] = lambda: True,
        may_set_up: Callable[[], bool] = lambda: True,
    ) -> None:
        self._state = state
        self._initial = initial
        self._random = random
        self._post: Callable[[Any], None] | None = None
        self._has_space = has_space
        self._may_set_up = may_set_up
        """Asked once the member has caught up, until it is set up."""
        self._nonce = self._new_nonce()
        self._session: ClientId | None = None
        self.is_set_up = False
        """Whether the object exists, with each attribute of this class that all members can take."""
        self._set_up_obstacle = ""
        self._announcement: bytes | None = None
        """What this member has proposed about its class, and has not yet found in the log."""
        self._held: dict[Call, None] = {}
        self._unsent: OrderedDict[Call, None] = OrderedDict()
        self._sent: OrderedDict[RequestNumber, Call] = OrderedDict()
        """In the order of their numbers. The session may forget the results before the first."""
        self._sent_bytes = 0
        self._last = OPEN_SESSION
        self._query = Query(self._new_nonce(), RequestNumber(0), b"")
        self._covered: dict[Call, None] = {}
        """The reads that began before `_query`."""
        self._reads: dict[Call, None] = {}
        """The reads that need the next query."""
        self._updates_timer = _Stall(repeat_s)
        self._query_timer = _Stall(repeat_s)
        self._announcement_timer = _Stall(repeat_s)
        self._shortage_timer = _Stall(repeat_s)

    def _new_nonce(self) -> ClientId:
        """Return a number above the name of any session."""
        return ClientId(1 << 62 | self._random.getrandbits(62))

    # ── For the member ───────────────────────────────────────────────────────────────────────

    def submit(self, call: Call) -> None:
        """Start a call. Its `on_done` is called once, unless it is withdrawn."""
        if call.is_read:
            self._reads[call] = None
        else:
            self._unsent[call] = None
        self._advance()

    def withdraw(self, call: Call) -> None:
        """Forget a call. An update that was sent may still be executed."""
        if self._sent.get(call.number) is call:
            del self._sent[call.number]
            self._sent_bytes -= len(call.body)
        else:
            for calls in (self._unsent, self._reads, self._covered, self._held):
                calls.pop(call, None)

    def route(self, post: Callable[[Any], None] | None) -> None:
        """Send everything to a new leader through `post`, or nothing while there is no leader."""
        self._post = post
        self._announcement = None
        self._state.shortage.repeat()
        self._repeat_updates()
        self._repeat_query()
        self._reconsider()

    def repeat_overdue(self) -> None:
        """Repeat the requests that may have been lost. Call this regularly."""
        # The nonce stands for the request that opens the session.
        oldest: object = None if self._state.releases.is_stalled else self._nonce
        if self._session is not None:
            oldest = next(iter(self._sent.values()), None)
        if self._updates_timer.is_overdue(oldest):
            self._repeat_updates()
        if self._query_timer.is_overdue(self._query if self._covered else None):
            self._repeat_query()
        if self._announcement_timer.is_overdue(self._announcement):
            self._announcement = None
        shortage = self._state.shortage
        if self._shortage_timer.is_overdue(shortage if shortage.obstacle() else None):
            shortage.repeat()
        self._reconsider()  # a member may have been removed

    def declare_absent(self, silent: Iterable[int]) -> None:
        """Propose that a MemoryError need not wait for these members."""
        for member in silent:
            if not self._state.shortage.is_absent(member):
                self.tell_all(absence_of(member))

    def give_up(self, now: float, why: Callable[[], str]) -> None:
        """End the calls whose deadline is not after `now`."""
        calls = (*self._sent.values(), *self._unsent, *self._covered, *self._reads, *self._held)
        late = [call for call in calls if call.deadline <= now]
        reason = why() if late else ""
        for call in late:
            obstacle = "" if call.number else call.obstacle or self._set_up_obstacle
            self._finish(call, late_error(call, obstacle or reason))

    def take_unexecuted(self) -> list[Call]:
        """Withdraw and return the calls of methods that have certainly had no effect.

        An update that was sent stays, until the log shows that its session had ended before it.
        """
        calls = (*self._held, *self._unsent, *self._covered, *self._reads)
        taken = [call for call in calls if call.body]
        for call in taken:
            self.withdraw(call)
        return taken

    # ── For the state machine ────────────────────────────────────────────────────────────────

    def on_answer(self, answer: Told) -> None:
        """Take the response to a command of any member."""
        if answer.client == self._session:
            if (call := self._sent.get(answer.number)) is None:
                return
            if type(answer) is Executed:
                self._finish(call, answer.body)
            else:
                self._replace_session()
            self._advance()
        elif self._session is None and type(answer) is Opened and answer.client == self._nonce:
            self._session = answer.session
            self._last = OPEN_SESSION
            self._advance()
        elif answer.client == CHECKPOINT.client:
            self._reconsider()

    def on_confirmed(self, query: Query) -> None:
        """Perform the reads that began before `query`."""
        if query == self._query:
            for call in list(self._covered):
                outcome = self._state.query(call.body) if call.body else b""
                self._finish(call, outcome)
            self._advance()

    def on_restored(self) -> None:
        """Ask again for the responses that may have been skipped. The session has them."""
        for call in self._sent.values():
            call.may_be_skipped = True
        if self._session is None:
            # Only a session that opens from now on voids this member's statement; see `releases`.
            self._nonce = self._new_nonce()
        self._repeat_updates()
        self._repeat_query()

    # ── Sending ──────────────────────────────────────────────────────────────────────────────

    def _finish(self, call: Call, outcome: bytes | ClientError) -> None:
        self.withdraw(call)
        call.outcome = outcome
        call.on_done()

    def _replace_session(self) -> None:
        """Move the updates of an evicted session to a new one, if they were certainly not executed."""
        for call in reversed(list(self._sent.values())):
            if call.may_be_skipped or not self.is_set_up:
                self._finish(call, _unknown("the other members have forgotten its session"))
            else:
                self.withdraw(call)
                call.number = OPEN_SESSION
                self._unsent[call] = None
                self._unsent.move_to_end(call, last=False)
        self._session = None
        self._nonce = self._new_nonce()
        self._repeat_updates()

    def _reconsider(self) -> None:
        """Go on with what has waited for the other members, whose offers may have changed."""
        if self._state.releases.is_stalled:
            return
        for call in reversed(self._held):
            call.obstacle = ""
            if call.is_read:
                self._reads[call] = None
            else:
                self._unsent[call] = None
                self._unsent.move_to_end(call, last=False)
        self._held.clear()
        if self._state.lacks_attributes and self._missing() is not None:
            self.is_set_up = False
        self._advance()
        if self.is_set_up or self._set_up_obstacle:
            self.announce()
        if self._post is not None and self._has_space():
            for body in self._state.shortage.take_due(self._state.point):
                self.tell_all(body)

    def tell_all(self, body: bytes) -> bool:
        """Propose a command of no session, or return False if that is not possible now."""
        if self._post is None or not self._has_space():
            return False
        self._post(Propose(Command(CHECKPOINT.client, CHECKPOINT.number, OPEN_SESSION, body)))
        return True

    def announce(self) -> None:
        """Propose this member's offer, unless it is in the log or on its way there."""
        due = self._state.offers.due()
        if self._post is None or due == self._announcement or not self._has_space():
            return
        self._announcement = due
        if due is not None:
            self.tell_all(due)

    def _missing(self) -> bytes | None:
        """Return the call that creates or extends the object, if it is needed and can be sent."""
        self._set_up_obstacle = ""
        self._state.lacks_attributes = False
        if not (self._state.exists or self._state.offers.is_switched):
            self._set_up_obstacle = "the object has not been created yet"
            return None  # this member's announcement comes first
        if (body := self._state.missing(self._initial)) is None:
            return None
        if not (problem := self._state.why_held(body, is_read=False)):
            return body
        if self._state.exists:
            self._state.lacks_attributes = True  # the old methods do not need them
        else:
            self._set_up_obstacle = f"the object cannot be set up yet, because {problem}"
        return None

    def _set_up(self) -> None:
        if self._sent or not self._may_set_up():
            return
        if self._state.offers.is_joining and self._state.exists:
            self._state.check_is_related(self._initial)
        if (body := self._missing()) is not None:
            self._send(Call(body, is_read=False, on_done=lambda: None))
        else:
            if not self._set_up_obstacle and self._state.offers.awaits_context():
                self._set_up_obstacle = "it is waiting for the other members to start"
            self.is_set_up = not self._set_up_obstacle
            self.announce()

    def _admits(self, call: Call) -> bool:
        """Hold a call back, and return False, unless all members can execute it."""
        if problem := self._state.why_held(call.body, is_read=call.is_read):
            call.obstacle = problem
            self._held[call] = None
        return not problem

    def _advance(self) -> None:
        """Send what can be sent now."""
        if self._post is None or self._session is None or self._state.releases.is_stalled:
            return
        if not self.is_set_up:
            self._set_up()
        if not self.is_set_up:
            return
        while self._unsent and self._has_room():
            call, _ = self._unsent.popitem(last=False)
            if self._admits(call):
                self._send(call)
        if self._state.lacks_attributes:
            self._reads = dict.fromkeys(filter(self._admits, self._reads))
        if self._reads and not self._covered:
            self._covered = self._reads
            self._reads = {}
            self._query = Query(self._query.client, RequestNumber(self._query.number + 1), b"")
            self._repeat_query()

    def _has_room(self) -> bool:
        oldest = next(iter(self._sent), self._last)
        ahead = self._last - oldest
        return (
            ahead < REQUESTS_AHEAD_MAX and self._sent_bytes < SENT_BYTES_MAX and self._has_space()
        )

    def _send(self, call: Call) -> None:
        call.number = self._last = RequestNumber(self._last + 1)
        self._sent[call.number] = call
        self._sent_bytes += len(call.body)
        self._propose(call)

    def _propose(self, call: Call) -> None:
        assert self._post is not None
        assert self._session is not None
        # A withdrawn update counts as answered, so a copy of it that arrives later is not executed.
        oldest = next(iter(self._sent))
        answered = RequestNumber(oldest - 1)
        self._post(Propose(Command(self._session, call.number, answered, call.body)))

    def _repeat_updates(self) -> None:
        if self._post is None or not self._has_space():
            return
        if self._session is None and not self._state.releases.is_stalled:
            self._post(Propose(Command(self._nonce, OPEN_SESSION, OPEN_SESSION, b"")))
        for call in self._sent.values():
            self._propose(call)

    def _repeat_query(self) -> None:
        if self._post is not None and self._covered:
            self._post(Read(self._query, clock_ns()))


class _Stall:
    """Notices that the same request has been the oldest one for too long."""

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._request: object = None
        self._since = 0.0
        self._patience = 1

    def is_overdue(self, request: object) -> bool:
        now = trio.current_time()
        if request is None or request is not self._request:
            self._request = request
            self._since = now
            self._patience = 1
        if now < self._since + self._patience * self._seconds:
            return False
        self._since = now
        self._patience = min(2 * self._patience, _PATIENCE_MAX)
        return True


def _unknown(reason: str) -> Indeterminate:
    return Indeterminate(f"the outcome of the call is unknown: {reason}")


def late_error(call: Call, reason: str) -> ClientError:
    """Return the outcome of a call whose time is up."""
    if call.number != OPEN_SESSION:  # a leader may execute an update even after its deadline
        return _unknown(reason)
    return Rejected(f"the call had no effect: {reason}")
