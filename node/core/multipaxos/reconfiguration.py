"""Reconfiguration: add and remove members, one at a time, through the log.

    slot      7    8    9    10         11      12
              a    b    c    {1,2,3,4}  no-op   d
              members 1,2,3 decide ──┘  └── members 1,2,3,4 decide

The members for a slot are those named by the last change in an earlier slot. A leader performs a
change in four steps:

1. If it is adding a replica, it waits until the newcomer has almost caught up and can be of use. It
   waits for as long as the newcomer makes progress.
2. It opens no more slots until all open slots are chosen. One of them must be of its own ballot.
3. It proposes the new members in the next slot, and the old members choose them.
4. When that slot is chosen and a quorum of the *new* members has promised its ballot (phase 1), it
   proposes a no-op. Once the no-op is chosen, the old members are no longer needed.

So no slot ever needs two configurations, and the pipeline is empty during a change. A new leader
that finds an accepted change recovers it like any other value, under the old members, and then
continues with step 4.

To see why this is safe, let C(n) be the members for slot n. Paxos is safe in each slot if all
proposers agree on C(n).

1. A leader of ballot b opens no slot after an unchosen change of its own. It can be wrong about
   C(n) only if a higher ballot b' puts a change into an earlier slot m. The leader of b' then holds
   promises from a quorum of C(m).
2. If that change is new, slot n never gets a quorum of C(m) in ballot b. Otherwise b' would have
   found the value in n, and a new change comes only after all reported slots.
3. If b' recovers an older change that b did not find, slot n can have such a quorum. But the value
   that b proposed in m was not chosen, so its leader never executed slot n. Every later leader
   finds the value of n and proposes it again, because majorities of sets that differ by one member
   intersect.
4. A leader that opens slot n has promises from a quorum of C(n), so it knows any value that a lower
   ballot chose there. It answers queries only after that, too.
5. A lagging candidate asks outdated members. A quorum of them chose the next change, so the
   candidate finds that change, and then needs a quorum of the new members.

After the no-op, the old members can be shut down. An acceptor votes in a later slot only when it
durably knows that the change is chosen. Without this rule, {1,2,3,4} could become {1,2,3}, replica
4 could stop, and replica 1, the only other one that knew of the change, could crash. Replicas 2 and
3 would wait forever for three of the four old members.

Replica IDs are never reused. A replica that returned under its old ID with an empty disk would have
forgotten its votes, and a lagging candidate would still count it.

Leases and lost disks stay safe. Successive majorities intersect, so a new configuration cannot
bypass the grants of a lease. A replica that lost its disk also asks each new member that it learns
of for its promise. It need not ask a removed one, which cannot lead in any later slot.

Other designs avoid the pause, at a price. If a change took effect some slots later, several
configurations would be in force at once. If it took effect before it was chosen, as in Raft, it
might have to be undone. Joint consensus needs two quorums. Changes are rare, so gong accepts a
pause of two round trips instead.

This follows Lamport, "Paxos made simple" (2001), section 3 ("the set of servers … as part of the
state"), and Lamport, Malkhi and Zhou, "Reconfiguring a state machine" (2010), section 3.
"""

from dataclasses import dataclass
from typing import Final

from gong.node.core.interface import Add, Remove, Status
from gong.node.core.log import Members, Noop, Value
from gong.node.core.multipaxos.clock import Clock
from gong.node.core.multipaxos.messages import Chunk, Message, Record
from gong.node.core.outbox import Outbox
from gong.node.core.settings import Settings
from gong.node.marks import sometimes
from gong.node.types import Configuration, ReplicaId, ReplicaInfo

MEMBERS_MAX: Final = 15
"""With more members, a round of messages costs more than the redundancy is worth."""

_WAITS_FOR_NEWCOMER = sometimes("a change of members waits until a newcomer has caught up")
_NEWCOMER_TOO_SLOW = sometimes("a newcomer makes no progress")
_DRAINS = sometimes("a change of members waits until all open slots are chosen")
_OWN_FIRST = sometimes("a new leader has a slot chosen before it changes the members")
_PROPOSES = sometimes("a leader proposes a membership change")

_TIMEOUT: Final = 20
"""For how many election timeouts a newcomer may make no progress."""

_INSTALLED_BYTES: Final = 1024 * 1024
"""A newcomer shows no progress while it installs a snapshot, so it gets another election timeout
for this many bytes. That is a twentieth of the usual speed.
"""


def obstacle(status: Status, change: Add | Remove) -> str:
    """Explain why the leader with `status` cannot start `change`, or return "" if it can."""
    configuration = status.configuration
    members = configuration.members
    if status.change or not status.is_settled:
        return (
            f"another membership change is in progress: {status.change or 'it is not settled yet'}"
        )
    if isinstance(change, Remove):
        if change.replica not in members:
            return f"replica {change.replica} is not a member; the members are {named(members)}"
        if len(members) == 1:
            return f"replica {change.replica} is the only member"
        return ""
    return obstacle_to_adding(change.info, configuration)


def obstacle_to_adding(newcomer: ReplicaInfo, configuration: Configuration) -> str:
    """Explain why these members cannot be joined by `newcomer`, or return "" if they can."""
    replica, members = newcomer.replica, configuration.members
    if replica in members:
        return f"replica {replica} is already a member"
    if replica in configuration.removed:
        return f"replica {replica} was removed, and IDs cannot be reused; choose a new ID"
    if len(members) >= MEMBERS_MAX:
        return f"there are already {len(members)} members; the maximum is {MEMBERS_MAX}"
    for info in configuration.replicas:
        for address in (info.peer_address, info.client_address):
            if address and address in (newcomer.peer_address, newcomer.client_address):
                return f"{address} is already used by replica {info.replica}"
    return ""


def named(members: tuple[ReplicaId, ...]) -> str:
    """Format the members for a message."""
    return ", ".join(str(member) for member in members)


@dataclass(slots=True)
class Plan:
    """A membership change that has not been proposed yet."""

    members: Members
    """The members after the change."""
    newcomer: ReplicaInfo | None
    """The replica to be added, if any."""
    waits_until: int
    """The tick by which the newcomer must have made further progress."""
    has_caught_up: bool
    reached: int = 0
    """The last slot that the newcomer has reported as chosen."""
    sent: tuple[int, int] = (0, 0)
    """The slot and the offset of the furthest chunk that the newcomer was sent."""
    goal: int = 0
    """The slot that ends the current round of catching up; 0 before the first round."""
    round_began_at: int = 0


class Reconfiguration:
    """A leader's progress with a membership change. It performs one change at a time."""

    def __init__(
        self, *, settings: Settings, clock: Clock, outbox: Outbox[Message, Record]
    ) -> None:
        self._settings: Final = settings
        self._clock: Final = clock
        self._outbox: Final = outbox
        self.plan: Plan | None = None
        """The change that is planned but not yet proposed."""
        self.slot = 0
        """The slot of a change that is proposed but not yet chosen; 0 if there is none."""
        self._proposed: tuple[ReplicaInfo, ...] = ()
        """The members that the proposed change names."""

    def begin(self, change: Add | Remove, now: Configuration) -> None:
        """Plan a change for which there is no `obstacle`."""
        if isinstance(change, Add):
            newcomer, removed = change.info, now.removed
            replicas = (*now.replicas, newcomer)
        else:
            newcomer, removed = None, (*now.removed, change.replica)
            replicas = tuple(info for info in now.replicas if info.replica != change.replica)
        self.plan = Plan(
            members=Members(
                tuple(sorted(replicas, key=lambda info: info.replica)), tuple(sorted(removed))
            ),
            newcomer=newcomer,
            waits_until=self._clock.now + _TIMEOUT * self._settings.election_timeout_ticks,
            has_caught_up=newcomer is None,
        )
        self._outbox.note(f"planned a membership change: {self.describe()}")

    def record_slot(self, follower: ReplicaId, slot: int, *, of: int) -> None:
        """Note that `follower` has reached `slot`, while the leader has reached slot `of`.

        A distant newcomer always lags by the slots of a round trip. So it has also caught up if it
        needs less than an election timeout to reach what the leader had (Ongaro, "Consensus:
        bridging theory and practice", 2014, section 4.2.1).
        """
        plan, now = self._plan_to_add(follower), self._clock.now
        if plan is None:
            return
        if slot > plan.reached:
            plan.reached = slot
            self._wait_longer(plan, _TIMEOUT)
        plan.has_caught_up |= of - slot <= self._settings.slots_in_flight_max
        if slot >= plan.goal:
            was_quick = now - plan.round_began_at < self._settings.election_timeout_ticks
            plan.has_caught_up |= plan.goal > 0 and was_quick
            plan.goal, plan.round_began_at = of, now

    def record_chunk(self, follower: ReplicaId, chunk: Chunk) -> None:
        """Note that `follower` was sent a chunk that it had requested."""
        plan = self._plan_to_add(follower)
        if plan is not None and (chunk.slot, chunk.offset) > plan.sent:
            plan.sent = (chunk.slot, chunk.offset)
            is_last = chunk.offset + len(chunk.data) == chunk.size
            self._wait_longer(plan, _TIMEOUT + (chunk.size // _INSTALLED_BYTES if is_last else 0))

    def _plan_to_add(self, replica: ReplicaId) -> Plan | None:
        plan = self.plan
        if plan is None or plan.newcomer is None or plan.newcomer.replica != replica:
            return None
        return plan

    def _wait_longer(self, plan: Plan, timeouts: int) -> None:
        until = self._clock.now + timeouts * self._settings.election_timeout_ticks
        plan.waits_until = max(plan.waits_until, until)

    def next_value(self, plan: Plan, *, has_open: bool, has_chosen: bool) -> Value | None:
        """Return the value to propose next for `plan`, or None if the plan has to wait.

        `has_open` says whether slots are open, `has_chosen` whether one was chosen in this ballot.
        """
        if not plan.has_caught_up:
            _WAITS_FOR_NEWCOMER.hit()
            if self._clock.now >= plan.waits_until:
                _NEWCOMER_TOO_SLOW.hit()
                self._outbox.note(
                    "abandoned the membership change: the new replica makes no progress"
                )
                self.plan = None
        elif has_open:
            _DRAINS.hit()
        elif not has_chosen:
            _OWN_FIRST.hit()
            return Noop()
        else:
            _PROPOSES.hit()
            self.plan = None
            return plan.members
        return None

    def note_proposal(self, slot: int, members: Members) -> None:
        """Note that a change has been proposed, whether it was planned or recovered."""
        self.slot, self._proposed = slot, members.replicas

    def end(self) -> None:
        """Reset after a change is chosen. Any plan was made for the previous members."""
        self.plan, self.slot, self._proposed = None, 0, ()

    @property
    def is_in_progress(self) -> bool:
        """Whether a change is planned or proposed."""
        return self.plan is not None or self.slot != 0

    @property
    def newcomers(self) -> tuple[ReplicaInfo, ...]:
        """The replicas that may soon be members. This can include current members."""
        if self.plan is not None and not self.slot:
            return () if self.plan.newcomer is None else (self.plan.newcomer,)
        return self._proposed

    def describe(self) -> str:
        """Describe the change in progress, or return an empty string."""
        if self.slot:
            return f"members {_named_all(self._proposed)} are proposed in slot {self.slot}"
        plan = self.plan
        if plan is None:
            return ""
        named = _named_all(plan.members.replicas)
        if not plan.has_caught_up and plan.newcomer is not None:
            return f"members {named}, once replica {plan.newcomer.replica} has caught up"
        return f"members {named}, once all open slots are chosen"


def _named_all(replicas: tuple[ReplicaInfo, ...]) -> str:
    return named(tuple(info.replica for info in replicas))
