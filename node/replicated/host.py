"""Connect one member's object, calls and leadership to its replica."""

import math
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from random import Random
from typing import Any, Final

import trio

from gong.node.config import REPLICA_ID_MAX, ClusterConfig
from gong.node.core.interface import LeaderHint, Propose
from gong.node.errors import Diverged, NotEncodable, StorageError
from gong.node.outcomes import Rejected
from gong.node.replicated.caller import Call, Caller
from gong.node.replicated.calls import Calls
from gong.node.replicated.context import MethodContext
from gong.node.replicated.core import Busy, MemberCore, Serving
from gong.node.replicated.forwarding import Forwarder
from gong.node.replicated.machine import CHECKPOINT, ObjectMachine
from gong.node.replicated.membership import Membership
from gong.node.replicated.offers import Roster
from gong.node.replicated.replay import ReplayFiles
from gong.node.replicated.starting import Starting, WrongRelease
from gong.node.replicated.state import ObjectState
from gong.node.runtime.logs import Sparingly, logger
from gong.node.runtime.persistence.disk import OsDisk
from gong.node.runtime.replica import Replica
from gong.node.types import Query, ReplicaId, Role
from gong.node.wire.messages import Answer, Request

_log = logger("object")

CHECKPOINT_S: Final = 1.0
CHECKPOINT_SHARE: Final = 0.02
"""A large object is compared less often, so that comparisons take only this share of the time."""

BUSY_MARGIN: Final = 10
BUSY_S_MAX: Final = 10.0
"""The next encoding may take much longer than the last, because the object grows or the machine is
loaded. If the leader crashes while it encodes, the election is delayed by the announced time.
"""

NOT_DETERMINISTIC: Final = (
    "a method is probably not deterministic: it may use a clock, random numbers, a global variable"
    " or the order of a set, change the object although it is marked with @gong.read_only, or"
    " differ between the members. Correct that first"
)

_CLOSED: Final = "this member has stopped"


class Host:
    """Everything that runs behind a `Member`. It exists before the replica does."""

    def __init__(
        self,
        calls: Calls,
        initial: object,
        random: Random,
        config: ClusterConfig,
        *,
        me: ReplicaId,
        screen: Callable[[Host, Request | Query], Answer | None],
        timeout_s: float,
        release: int,
        caches: Sequence[str],
        context: MethodContext,
    ) -> None:
        self.calls: Final = calls
        self.initial: Final = initial
        self._timeout_s = timeout_s
        self._snapshots = config.snapshots
        timing = config.timing
        self._heartbeat_s = timing.heartbeat_ticks * timing.tick_ms / 1000
        self._election_s = timing.election_timeout_ticks * timing.tick_ms / 1000
        self.files: Final = ReplayFiles(OsDisk(), config.journal_path(me).parent)
        self.membership: Final = Membership(self, config, me, timeout_s)
        self.state: Final = self._make_state(me, release, caches, context)
        self._caller = Caller(
            self.state,
            initial,
            random,
            repeat_s=self._election_s,
            has_space=self._has_space,
            may_set_up=lambda: self._starting.may_set_up(),  # noqa: PLW0108 - made later
        )
        self.forwarder: Final = Forwarder(
            config.cluster, self.membership.credentials, random, timeout_s
        )
        self.machine: Final = self._make_machine(partial(screen, self))
        self._starting: Starting = Starting(
            self.state,
            self.machine,
            self._caller,
            initial,
            leader=lambda: self.leader,
            repeat_s=self._election_s,
        )
        self._core: MemberCore | None = None
        self._sealed_version = 0
        """The last version that was saved because the members differ."""
        self._recorded_at = -math.inf
        self._executing_at = math.inf
        """When the member's release could last execute calls."""
        self._stalls = Sparingly()
        self._replica: Replica | None = None
        self._hint: LeaderHint | None = None
        self.is_closed = False
        self._are_links_closed = False
        self._pauses = Sparingly()
        self._alarms = Sparingly()
        self._has_alarm = False
        self._caches_reported = 0
        self.leader: int | None = None
        self.token: int | None = None
        """The ballot with which this member leads, as one number."""
        self.on_deposed: list[Callable[[], None]] = []
        """Called, and cleared, when `token` changes."""
        self.executions: Final = trio.lowlevel.ParkingLot()
        self.elections: Final = trio.lowlevel.ParkingLot()

    def _make_state(
        self, me: ReplicaId, release: int, caches: Sequence[str], context: MethodContext
    ) -> ObjectState:
        return ObjectState(
            self.calls,
            release,
            declared_caches=caches,
            context=context,
            roster=Roster(me, self._members, self._removed),
            before_encoding=self._announce_pause,
            on_pause=self._on_pause,
        )

    def _make_machine(self, screen: Callable[[Request | Query], Answer | None]) -> ObjectMachine:
        return ObjectMachine(
            self.state,
            self._caller,
            screen=screen,
            is_recent=self._is_recent,
            on_executed=self._on_executed,
            on_digest=self.files.digest.save,
        )

    @property
    def replica(self) -> Replica | None:
        """The member's replica, once it has started."""
        return self._replica

    def make_core(self, *, has_journal: bool, **named: Any) -> MemberCore:  # noqa: ANN401
        """Read the member's own files, and create the core. Raises WrongRelease.

        The directory is locked by now, and the snapshot has been loaded.
        """
        releases = self.state.releases
        outcomes, digest = self.files.load(has_journal=has_journal)
        self.state.before_restart = outcomes
        self.machine.before_restart = digest
        self.state.variables.expect(*self.files.variables.load(is_valid=any(outcomes)))
        self.state.variables.on_record = self.files.variables.save
        stopped, _ = self.files.stopped.load(is_valid=has_journal)
        if stopped >= releases.own:  # that release is about to execute calls again
            stopped, _ = self.files.stopped.load(is_valid=False)
        releases.cleanly_stopped = stopped
        if releases.is_outdated:
            raise WrongRelease(releases.obstacle())
        self._core = MemberCore(
            machine=self.machine,
            limits=self._snapshots,
            on_leader=self._on_leader,
            may_add=self.state.offers.may_add,
            **named,
        )
        return self._core

    def begin(self, replica: Replica) -> None:
        """Attach the replica, which has replayed its journal. Raises WrongRelease."""
        self._replica = replica
        self._starting.check_release()
        self._on_executed()
        self._on_leader(self._hint)

    def close(self, cause: Exception | None = None) -> None:
        """End all calls, waits and leads. Blocking code sees their errors before `cause`."""
        self._on_leader(None)
        self.is_closed = True
        if self._core is not None:
            self._core.is_stopping = True
        self._give_up(math.inf, lambda: _CLOSED if cause is None else f"{_CLOSED}: {cause}")
        self.executions.unpark_all()
        self.elections.unpark_all()

    def save_last(self) -> None:
        """Leave what the next start needs. Call this when no further slot can be executed."""
        assert self._replica is not None
        releases = self.state.releases
        self._are_links_closed = True
        is_saved = False
        # Without a release, a snapshot would hide a changed method from the next start.
        if releases.own or releases.is_outdated or self._doubt():
            try:
                is_saved = self._replica.snapshots.save_last()
            except (NotEncodable, StorageError) as error:
                _log.warning("no final snapshot was saved, so the log keeps the calls: %s", error)
        if not is_saved:
            self.machine.record_digest()
        elif releases.own <= releases.in_force and not self.machine.is_replaying:
            # Until the member has caught up, an earlier process may have executed more than this.
            self.files.stopped.save(releases.own, self.machine.executed_upto)
        self.files.close()

    def obstacle(self) -> str:
        """Return why this member would not serve a call even with a quorum, or an empty string."""
        if self.is_closed:
            return _CLOSED
        if doubt := self._doubt():
            return f"it refuses all calls, because {doubt}"
        if not self.state.releases.is_outdated:
            return self.why_not_current()
        problem = self.forwarder.problem
        if not problem:
            return ""
        own_reason = self.why_not_current()
        if problem.endswith(own_reason):  # the leader's "this member" would seem to mean this one
            problem = "the leader is outdated too"
        return f"it cannot forward its calls ({problem}), and {own_reason}"

    def why_not_current(self) -> str:
        """Return why this member's object may lack an update, or an empty string."""
        if problem := self.state.why_unusable():
            return problem
        if self._caller.is_set_up:
            return ""
        if self.machine.has_unchecked_calls:
            return "it has yet to compare its replayed object with another member's"
        return "it is still setting up the object"

    def check_is_usable(self) -> None:
        """Raise Rejected if the member has stopped, or Diverged if its object may be wrong."""
        if self.is_closed:
            raise Rejected(_CLOSED)
        if doubt := self._doubt():
            raise Diverged(
                f"{NOT_DETERMINISTIC}. A comparison found that {doubt}. To keep one member's object"
                " and give up the others, stop all members, run `gong admin rescue FILE --directory"
                " DIR --id ID` for that member, and start all with new directories and restore=FILE"
            )

    def _doubt(self) -> str:
        comparison = None if self._replica is None else self._replica.comparison
        return "" if comparison is None else comparison.doubt

    async def perform(self, body: bytes, *, is_read: bool) -> bytes:
        """Return the outcome of an encoded call. Raises Rejected, Indeterminate or Diverged."""
        await trio.lowlevel.checkpoint_if_cancelled()
        done = trio.Event()
        call = Call(body, is_read, done.set)
        try:
            self.start(call)
            await done.wait()
        except Rejected, Diverged:
            await trio.lowlevel.checkpoint()  # a loop that retries must not starve the replica
            raise
        except BaseException:
            self.withdraw(call)
            raise
        return call.result()

    def start(self, call: Call) -> None:
        """Start a call without waiting for it. Raises Rejected or Diverged."""
        self.check_is_usable()
        call.deadline = trio.current_time() + self._timeout_s
        if call.body and self._must_forward():
            self.forwarder.submit(call)
        else:
            self._caller.submit(call)

    def withdraw(self, call: Call) -> None:
        """Forget a call. An update that was sent may still be executed."""
        self._caller.withdraw(call)
        self.forwarder.withdraw(call)

    def _give_up(self, now: float, why: Callable[[], str]) -> None:
        self._caller.give_up(now, why)
        self.forwarder.give_up(now, why)

    async def run(self) -> None:
        """Do the periodic work until cancelled. One timer is much cheaper than one for each call."""
        compared_at = counted_at = trio.current_time()
        while True:
            await trio.sleep(self._heartbeat_s)
            now = trio.current_time()
            self._give_up(now, self._why_late)
            self.state.offers.pass_time(self._heartbeat_s / self._election_s)
            self._caller.repeat_overdue()
            self.state.allow_audits(self._heartbeat_s)
            self._report_alarm()
            self._report_caches()
            if self._doubt():
                self.executions.unpark_all()
            if self._replica is not None and not self.is_closed:
                self._protect_object(now)
                self._follow_release(self._replica, now)
            if self._replica is None or self.token is None or self.state.releases.is_stalled:
                compared_at = now  # a checkpoint must not prolong a failover
                continue
            if self._core is not None and now >= counted_at + self._election_s:
                counted_at = now
                self._caller.declare_absent(self._core.silent_followers())
            pause_s = max(CHECKPOINT_S, self.state.encoding_s / CHECKPOINT_SHARE)
            if not self._has_space():
                self._replica.client_port.let_another_lead()
            elif now >= compared_at + pause_s and self._has_changed():
                compared_at = now
                self._replica.inbox.post(Propose(CHECKPOINT))

    def _protect_object(self, now: float) -> None:
        """Make sure that a restart after a crash does not arrive at another object unnoticed."""
        state = self.state
        if self._doubt() and state.version != self._sealed_version:
            self._sealed_version = state.version
            self.machine.seal()
        # The comparisons record digests too. A small object can afford more of them.
        pause_s = state.encoding_s / CHECKPOINT_SHARE
        if pause_s < CHECKPOINT_S and now >= self._recorded_at + pause_s and not state.alarm:
            self._recorded_at = now
            self.machine.record_digest()

    def _follow_release(self, replica: Replica, now: float) -> None:
        releases = self.state.releases
        self._starting.on_tick()
        self._forward(replica)
        if releases.is_stalled:
            self._executing_at = min(self._executing_at, now)
            if now > self._executing_at + self._timeout_s:
                self._stalls.log(_log, "this member executes no calls: %s", releases.obstacle())
            return
        self._executing_at = now
        if not releases.in_force or self.leader is None or self.token is not None:
            return
        # Clients call only the leader.
        if self._caller.is_set_up and self.state.offers.release_of(self.leader) != releases.own:
            replica.send_to_shard(Serving())

    def _forward(self, replica: Replica) -> None:
        """Let the leader execute this member's calls, while this member cannot."""
        must_forward = self._must_forward()
        if must_forward:
            for call in self._caller.take_unexecuted():
                self.forwarder.submit(call)
        leads_in_vain = self.token is not None and self.state.releases.is_outdated
        if self.leader is None or leads_in_vain or not (must_forward or self.forwarder.has_calls):
            self.forwarder.route(None)
        else:
            self.forwarder.route(replica.replies.address(ReplicaId(self.leader)))

    def _must_forward(self) -> bool:
        """Whether this member is outdated, or cannot follow the log because its disk is full."""
        releases = self.state.releases
        if releases.own != releases.in_force:
            return releases.is_outdated  # the calls of a newer release wait until it has begun
        return self.token is None and not self._has_space()

    def _has_changed(self) -> bool:
        """Whether another checkpoint could find anything new."""
        if self.state.alarm:
            return self.state.version != self.state.alarm_version
        # A member may have skipped the last checkpoint, and only an agreement ends a doubt.
        return not self.machine.point(1) or bool(self._doubt())

    def _report_alarm(self) -> None:
        if self.state.alarm:
            consequence = "This member goes on serving, but its log grows until that is repaired"
            self._alarms.log(_log, "%s. %s", self.state.alarm, consequence)
        elif self._has_alarm:
            _log.warning("the state of %s can be saved again", self.calls.name)
            self._alarms = Sparingly()
        self._has_alarm = bool(self.state.alarm)

    def _report_caches(self) -> None:
        for method in list(self.state.emptied_caches)[self._caches_reported :]:
            _log.warning(
                "the cache of %s is emptied around each update, because no snapshot has it. That is"
                " harmless if it only saves time. If it has to remember a result or to prevent a"
                " repetition, use a dictionary in the instance",
                method,
            )
        self._caches_reported = len(self.state.emptied_caches)

    def _why_late(self) -> str:
        if self._replica is None:
            obstacle = "it is loading its data, or has none and is waiting for all other members"
        else:
            obstacle = self._replica.obstacle()
        late = f"it did not complete within {self._timeout_s:g} s"
        return f"{late}, and this member is not ready: {obstacle}" if obstacle else late

    # ── Called by the parts, also during the replay that precedes `begin` ───────────────────

    @property
    def _running_core(self) -> MemberCore | None:
        return None if self._replica is None else self._core

    def _members(self) -> Sequence[int]:
        core = self._running_core
        return () if core is None else core.membership.members

    def _removed(self) -> Sequence[int]:
        core = self._running_core
        return () if core is None else core.membership.configuration.removed

    def _is_recent(self, slot: int) -> bool:
        core = self._running_core
        return core is not None and core.is_recent(slot)

    def _has_space(self) -> bool:
        return self._replica is None or self._replica.client_port.has_space()

    def on_compared(self, slot: int, is_equal: Mapping[ReplicaId, bool]) -> None:
        """Take the results of a comparison with the other members. Raises ReplayMismatch."""
        if self._replica is not None:
            self._starting.on_compared(slot, is_equal)

    def _on_executed(self) -> None:
        if self._replica is None:
            return
        # Otherwise a restart with more memory, or with the previous class, has other outcomes.
        if self.machine.is_trusted:
            self.files.outcomes.save(self.state.version, self.state.outcomes)
        if self.executions:
            self.executions.unpark_all()

    def _on_leader(self, hint: LeaderHint | None) -> None:
        self._hint = hint
        if self._replica is None or self.is_closed:
            return
        self.leader = None if hint is None else hint.leader
        self.token = None
        if hint is not None and hint.role is Role.LEADER:
            self.token = hint.ballot.round * (REPLICA_ID_MAX + 1) + hint.ballot.replica
        while self.on_deposed:
            self.on_deposed.pop()()
        self.elections.unpark_all()
        self._caller.route(None if self.leader is None else self._replica.inbox.post)
        self._forward(self._replica)

    def _announce_pause(self) -> None:
        seconds = BUSY_MARGIN * self.state.encoding_s
        if self._replica is not None and not self._are_links_closed and seconds > self._heartbeat_s:
            self._replica.send_to_shard(Busy(round(1000 * min(seconds, BUSY_S_MAX))))

    def _on_pause(self, what: str, seconds: float) -> None:
        if self._replica is not None and seconds > self._election_s:
            self._pauses.log(
                _log,
                "%s.%s blocked this member for %.2f s, which is longer than the election timeout"
                " of %g s; shorten it, or raise timing.election_timeout_ticks",
                *(self.calls.name, what, seconds, self._election_s),
            )
