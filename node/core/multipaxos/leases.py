"""Leases: while no other replica can be elected, the leader answers queries on its own.

    follower   replies to heartbeat 8:    promises no other replica's ballot    for L from now
    leader     a quorum has replied to 8: no other replica leads                for D from round 8

Each side measures its duration with its own clock, which keeps running while the process is paused.
Ticks would not do, because they may be longer on one replica than on another. D is measured from
the start of the round, and is shorter than L:

    D = (L - 2 ticks) · (1 - d) / (1 + d)

Here d is the configured bound on how far any clock's rate deviates from the true rate. The two
ticks allow for followers that run an older version and count L in ticks: two ticks can arrive back
to back when the first is late.

A follower that restarts has forgotten its grants, so it makes no promise for L after any start. A
leadership transfer ends the lease for the rest of the ballot, and the target's `Prepare` names the
released ballot.

Leases are off by default. They follow Chandra, Griesemer and Redstone, "Paxos made live" (2007),
section 5.2. docs/internals/multipaxos.md states the assumptions.
"""

from gong.node.core.ballot import NO_BALLOT, Ballot
from gong.node.core.settings import Settings
from gong.node.types import ReplicaId


class Grant:
    """A follower's commitment not to help replace one leader for a certain time.

    Messages carry no clock reading, so the time runs from the next reading. That reading is later
    than the message, which errs on the safe side.
    """

    def __init__(self, lasts_ns: int) -> None:
        """A replica that starts has forgotten its grants, so at first it supports no candidate."""
        self._ballot = NO_BALLOT
        self._lasts_ns = lasts_ns
        self._ends_ns: int | None = None
        """When the grant expires by the local clock; None until the next clock reading."""

    def observe_clock(self, clock: int) -> None:
        """Record a clock reading, which starts the time of a new grant."""
        if self._ends_ns is None:
            self._ends_ns = clock + self._lasts_ns

    def renew(self, ballot: Ballot, lasts_ns: int) -> None:
        """Make a new grant to the leader of `ballot`.

        This ends any grant to a lower ballot. A quorum has promised the higher ballot, and that
        quorum includes either the old leader itself or a replica whose grant had expired.
        """
        self._ballot = ballot
        self._lasts_ns = lasts_ns
        self._ends_ns = None

    def forbids(self, candidate: ReplicaId, released: Ballot | None, clock: int) -> bool:
        """Whether the grant forbids a promise to `candidate`, whose `Prepare` names `released`.

        `clock` is a reading taken now or earlier.
        """
        if not self._lasts_ns or (self._ends_ns is not None and clock >= self._ends_ns):
            return False
        if self._ballot == NO_BALLOT:
            return True
        return candidate != self._ballot.replica and released != self._ballot


class Lease:
    """How long a leader may assume that it leads, in nanoseconds of its own clock."""

    def __init__(self, held_ns: int) -> None:
        self._held_ns = held_ns
        self._began: dict[int, int] = {}
        """For each unconfirmed round, a clock reading taken no later than its start."""
        self._until = 0
        self._is_over = held_ns <= 0

    def begin_round(self, number: int, clock: int) -> None:
        """Note that the heartbeat of round `number` is about to be sent."""
        if not self._is_over:
            self._began[number] = clock

    def confirm(self, confirmed_upto: int) -> None:
        """Extend the lease, because a quorum has acknowledged all rounds up to this one."""
        for number in [number for number in self._began if number <= confirmed_upto]:
            self._until = max(self._until, self._began.pop(number) + self._held_ns)

    def holds(self, clock: int) -> bool:
        """Whether the lease rules out any other leader at the time `clock`."""
        return not self._is_over and clock < self._until

    def reset(self) -> None:
        """Discard the grants so far, because the members have changed."""
        self._until = 0
        self._began.clear()

    def end(self) -> None:
        """Give up the lease permanently."""
        self._is_over = True
        self._began.clear()


def granted_ns(settings: Settings) -> int:
    """Return L: how long a follower supports no other candidate, in nanoseconds."""
    return settings.lease_ticks * settings.tick_ns


def held_ns(settings: Settings) -> int:
    """Return D: how long a leader relies on a follower's grant, in nanoseconds."""
    drift = settings.clock_drift_percent
    ticks_ns = max(0, settings.lease_ticks - 2) * settings.tick_ns
    return ticks_ns * (100 - drift) // (100 + drift)
