"""Take a member from its replay to its first call: check the object, and begin the member's release.

A member's own files say nothing about the calls that it has missed, or that it executed just before a
crash. If it has replayed such calls, it compares its object with the leader's before it serves or saves
anything. A leader compares with any follower.
"""

import math
from collections.abc import Callable, Mapping
from typing import Final

import trio

from gong.node.errors import ClassMismatch
from gong.node.replicated.caller import Caller
from gong.node.replicated.machine import CHECKPOINT, ObjectMachine
from gong.node.replicated.state import ObjectState
from gong.node.types import ReplicaId

_PAUSE_PER_ENCODING: Final = 10
"""A repeated proposal waits this much longer than an encoding takes, since it may cause another."""


class WrongRelease(ClassMismatch):
    """Only another release can use this member's data. The message names it."""


class Starting:
    """Decides when one member may set up its object and serve."""

    def __init__(
        self,
        state: ObjectState,
        machine: ObjectMachine,
        caller: Caller,
        initial: object,
        *,
        leader: Callable[[], int | None],
        repeat_s: float,
    ) -> None:
        self._state = state
        self._machine = machine
        self._caller = caller
        self._initial = initial
        self._repeat_s = repeat_s
        self._leader = leader
        self._caught_up_in: float = math.inf
        """The slot from which on a comparison covers the whole replay."""
        self._proposed: bytes | None = None
        self._repeat_at = 0.0

    def may_set_up(self) -> bool:
        """Take the next step of a member that has caught up, and return whether none is left."""
        machine = self._machine
        self._caught_up_in = min(self._caught_up_in, machine.executed_upto)
        if machine.has_unchecked_calls and self._can_compare():
            if self._state.is_trusted:
                self._propose(CHECKPOINT.body)
            return False
        machine.end_replay()
        return not self._begins_release()

    def _can_compare(self) -> bool:
        state = self._state
        others = state.offers.others()
        if state.alarm or not others:
            return False
        # A member with another release executes nothing, and so has no digest.
        in_force = state.releases.in_force
        return not in_force or all(state.offers.release_of(other) == in_force for other in others)

    def on_compared(self, slot: int, is_equal: Mapping[ReplicaId, bool]) -> None:
        """Take the results of a comparison with the other members. Raises ReplayMismatch."""
        if not self._machine.has_unchecked_calls:
            return
        offers = self._state.offers
        leader = self._leader()
        heard = [member for member in is_equal if member == leader or member in offers.others()]
        differing = [member for member in heard if not is_equal[member]]
        deciding = [member for member in heard if leader in (member, offers.me)]
        # A majority would otherwise mark the directory as diverged, and lock the old class out.
        if 2 * len(differing) > len(offers.members()):
            deciding = differing
        for member in deciding:
            if member in differing:
                raise self._state.mismatch(f"give another object than member {member} has")
        if deciding and slot >= self._caught_up_in:
            self._machine.end_replay()

    def on_tick(self) -> None:
        """Go on with a change of the release. Raises ClassMismatch."""
        releases = self._state.releases
        self.check_release()
        if releases.is_outdated:
            self._machine.end_replay()  # the new release needs its snapshot
        elif releases.behind_at:
            self._advance_from_behind()
        elif self._caller.is_set_up:
            self._begins_release()  # an object of gong 0.7.0 may have left the old style

    def check_release(self) -> None:
        """Raise WrongRelease if this member would wait forever."""
        releases = self._state.releases
        offers = self._state.offers
        is_stuck = releases.behind_at and not releases.can_vouch and not offers.others()
        if releases.is_outdated if offers.is_joining else is_stuck:
            raise WrongRelease(releases.obstacle())

    def _advance_from_behind(self) -> None:
        releases = self._state.releases
        offers = self._state.offers
        # Under load, a member catches up only after its release has begun. A peer's snapshot has
        # shown that its class can load the object.
        may_begin = offers.is_joining or self._can_peer_execute()
        if self._machine.has_peer_snapshot and may_begin and self._begins_release():
            return
        if offers.is_joining:
            return
        self._caller.announce()
        # A member that was removed since might have acknowledged the skipped calls.
        changed = self._machine.configuration
        if changed is None or changed.slot < releases.behind_at:
            self._propose(releases.statement(offers.me, offers.members()))

    def _can_peer_execute(self) -> bool:
        """Otherwise the skipped calls may have to be dropped, which a new release would prevent."""
        state = self._state
        present = (it for it in state.offers.others() if not state.shortage.is_absent(it))
        return state.releases.in_force in map(state.offers.release_of, present)

    def _begins_release(self) -> bool:
        """Work towards this member's release, and return False if there is nothing to wait for."""
        state = self._state
        beginning = state.releases.beginning()
        if beginning is None or not state.offers.is_switched:
            return False
        state.missing(self._initial)  # it refuses an unsafe class while the old release still works
        if not state.offers.is_joining:
            self._propose(beginning)
        elif state.exists:  # an outdated leader could not add this process
            state.check_is_related(self._initial)
            self._caller.announce()
        return True

    def _propose(self, body: bytes | None) -> None:
        now = trio.current_time()
        if body is None or (body == self._proposed and now < self._repeat_at):
            return
        if self._caller.tell_all(body):
            self._proposed = body
            self._repeat_at = now + self._repeat_s + _PAUSE_PER_ENCODING * self._state.encoding_s
