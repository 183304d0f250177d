"""The core of a replicated object as the simulator runs it, and its injected bugs."""

# ruff: noqa: ANN401 - a core takes any event or message

from dataclasses import replace
from functools import partial
from operator import attrgetter
from typing import Any, Final

from gong.harness.store.mutants.mutant import bug_of_core
from gong.node.core.interface import Read, Ready, Tick
from gong.node.replicated.core import Busy, Commit, Confirm, Confirmed, Forward, ObjectCore
from gong.node.types import ClientId, Command, Query, ReplicaId, RequestNumber

_TICKS_PER_PAUSE: Final = 100
"""On average, a member announces a pause about once in a second."""


class SimulatedMember(ObjectCore):
    """Treats the requests of the store's clients as the member's own calls, as `Caller` does.

    A follower thus forwards updates, and reads its own state. All reads that wait share one query.
    """

    def __init__(self, **named: Any) -> None:
        super().__init__(**named)
        self._own = Query(ClientId(self._random.randrange(1 << 62)), RequestNumber(0), b"")
        self._covered: list[Query] = []
        """The reads that began before `_own`."""
        self._waiting: list[Query] = []

    def step(self, event: Any, /) -> None:
        """Process one event."""
        # The leader also reads for processes that are not members.
        if type(event) is Read and (self.leadership is None or event.query.number % 2):
            self._waiting.append(event.query)
            self._ask(event.clock)
            return
        super().step(event)
        if type(event) is not Tick:
            return
        if self._covered and self._heartbeat_due():
            super().step(Read(self._own, event.clock))
        self._ask(event.clock)
        if self._random.randrange(_TICKS_PER_PAUSE) == 0:
            pause: Any = Busy(self._random.randrange(500))
            for peer in self.membership.peers:
                self.outbox.send(peer, pause)

    def _ask(self, clock_ns: int) -> None:
        if self._waiting and not self._covered:
            self._covered = self._waiting
            self._waiting = []
            self._own = Query(self._own.client, RequestNumber(self._own.number + 1), b"")
            super().step(Read(self._own, clock_ns))

    def take_ready(self, *, more_comes: bool = False) -> Ready[Any, Any] | None:
        """Return all outstanding work, with the reads that the member's query has covered."""
        ready = super().take_ready(more_comes=more_comes)
        if ready is None or not ready.reads:
            return ready
        reads = [query for query in ready.reads if query.body]
        if self._own in ready.reads:
            reads += self._covered
            self._covered = []
        return replace(ready, reads=tuple(reads))


class _ReadsBeforeCatchingUp(SimulatedMember):
    def _on_message(self, sender: ReplicaId, message: Any) -> None:
        if type(message) is Confirmed:
            message = replace(message, chosen_upto=0)
        super()._on_message(sender, message)


class _TakesAnyConfirmation(SimulatedMember):
    def _on_message(self, sender: ReplicaId, message: Any) -> None:
        if type(message) is Confirmed:
            message = replace(message, client=self._own.client, number=self._own.number)
        super()._on_message(sender, message)


class _ConfirmsAlone(SimulatedMember):
    def _on_message(self, sender: ReplicaId, message: Any) -> None:
        if type(message) is Confirm:
            reply: Any = Confirmed(message.client, message.number, self.log.chosen_upto)
            self.outbox.send(sender, reply)
        else:
            super()._on_message(sender, message)


class _CommitsAnyBallot(SimulatedMember):
    def _on_message(self, sender: ReplicaId, message: Any) -> None:
        log = self.log
        if type(message) is Commit:
            while log.chosen_upto < message.chosen_upto and log.get(log.chosen_upto + 1):
                self._choose(log.chosen_upto + 1)
        super()._on_message(sender, message)


class _RenumbersForwarded(SimulatedMember):
    def _on_message(self, sender: ReplicaId, message: Any) -> None:
        super()._on_message(sender, message)
        if type(message) is Forward:
            for call in filter(attrgetter("body"), message.commands):
                copy = Command(
                    call.client, RequestNumber(call.number + 1), call.answered, call.body
                )
                super()._on_message(sender, Forward((copy,)))


class _ExcusesForever(SimulatedMember):
    def step(self, event: Any, /) -> None:
        excused = dict(self._excused)
        super().step(event)
        self._excused.update(excused)


_bug: Final = partial(bug_of_core, protocol="object")

OBJECT: Final = (
    _bug(
        "B1", "read-before-catching-up", _ReadsBeforeCatchingUp,
        "A follower reads only when it has reached the slot that the leader has named.",
        "a stale read on a follower",
    ),
    _bug(
        "B2", "any-confirmation", _TakesAnyConfirmation,
        "A confirmation counts only for the query that has asked for it.",
        "a stale read after a delayed message",
    ),
    _bug(
        "B3", "confirm-alone", _ConfirmsAlone,
        "A follower's read is confirmed only by a leader that has heard from a quorum.",
        "a stale read on the follower of a deposed leader",
    ),
    _bug(
        "B4", "commit-any-ballot", _CommitsAnyBallot,
        "A commit applies only to the entries of the leader's own ballot.",
        "a follower executes a call that was not chosen",
    ),
    _bug(
        "B5", "renumber-forwarded", _RenumbersForwarded,
        "Every copy of a forwarded call has the same number in its session.",
        "an update is executed twice",
    ),
    _bug(
        "B6", "excuse-forever", _ExcusesForever,
        "The allowance for an announced pause runs out.",
        "a leader that has crashed is never replaced",
    ),
)  # fmt: skip
