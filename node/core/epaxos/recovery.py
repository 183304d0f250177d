"""Recovery: decide an instance whose coordinator is silent.

A replica picks a ballot, and asks a quorum what it knows. Below, a fast quorum has n - e of the n
replicas. There are five cases (`decide`):

1. A replica knows the committed result. It reports the result, and recovery is complete.
2. A replica has voted. The value with the highest ballot is proposed again, as in Paxos.
3. The coordinator is among the reporting replicas. It has not committed the instance, or case 1
   would apply, and it will not, because it has promised the new ballot. A no-op is therefore safe.
   If the commands came from the coordinator's own clients, it proposes them again.
4. Too few replicas agree with the coordinator's dependencies. After a fast commit, all but e of the
   reporting replicas would agree. If fewer do, the instance becomes a no-op.
5. Otherwise, the instance may have been committed on the fast path, which leaves no vote. The
   reporting replicas are asked whether they know an instance that rules this out (`Validate`).

A conflicting instance rules out a fast commit if neither of the two depends on the other.
Validation has four outcomes:

- There is no such instance, and the commands are proposed with the coordinator's dependencies.
- Such an instance is committed, so the one in recovery becomes a no-op.
- It is uncommitted, its coordinator did not report, and the instance in recovery has only the
  minimum of support. That coordinator would then have been in the fast quorum, and would have
  reported the conflict. The result is again a no-op.
- Otherwise the recovery waits for the other instance. Two recoveries that wait for each other
  compare their support. No replica can have supported both, so enough support for one makes the
  other a no-op.

This follows Ryabinin, Gotsman and Sutra, "Making democracy work: fixing and simplifying Egalitarian
Paxos" (OPODIS 2025).
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum

from gong.node.core.ballot import Ballot
from gong.node.core.epaxos.context import Context
from gong.node.core.epaxos.log import Phase
from gong.node.core.epaxos.messages import (
    Commands,
    Declined,
    Fetch,
    PromiseRecord,
    Recover,
    RecoverReply,
    Validate,
    Validated,
    Waiting,
)
from gong.node.core.epaxos.quorums import Quorums
from gong.node.core.epaxos.voting import Voting
from gong.node.core.quorum_reads import Numbers
from gong.node.core.timeouts import RetryTimer
from gong.node.instances import text_of
from gong.node.marks import sometimes
from gong.node.types import ReplicaId

_BEGINS = sometimes("an instance is recovered")
_NO_OP = sometimes("a recovery ends in a no-op")
_VALIDATES = sometimes("a recovery validates a possible fast commit")
_WAITS = sometimes("a recovery waits for other instances")
_RESOLVED = sometimes("a recovery that waited proposes the original commands")


@dataclass(frozen=True, slots=True)
class Value:
    """The commands and dependencies of a proposal."""

    commands: Commands
    deps: Numbers


NO_OP = Value((), ())


@dataclass(frozen=True, slots=True)
class FastPathCandidate:
    """A value that may have been committed on the fast path, and how many reports support it."""

    value: Value
    supporters: int


def decide(
    reports: Mapping[ReplicaId, RecoverReply], coordinator: ReplicaId, quorums: Quorums
) -> Value | FastPathCandidate:
    """Return the value to propose, or one to validate first, given a quorum's reports."""
    accepted = [report for report in reports.values() if report.phase == Phase.ACCEPTED]
    if accepted:
        newest = max(accepted, key=lambda report: report.voted)
        assert newest.commands is not None
        return Value(newest.commands, newest.deps)
    if coordinator in reports:
        return NO_OP  # the coordinator would have reported a commit, and can no longer make one
    supporters = [
        report
        for report in reports.values()
        if report.phase == Phase.PRE_ACCEPTED and report.deps == report.first_deps
    ]
    if len(supporters) < len(reports) - quorums.fast_path_failures or not supporters:
        return NO_OP  # a fast quorum would have left more supporters among these reports
    first = supporters[0]
    assert first.first_commands is not None
    return FastPathCandidate(Value(first.first_commands, first.first_deps), len(supporters))


class Stage(Enum):
    """What a recovery waits for."""

    REPORTS = "reports"
    VALIDATION = "validation"
    OTHERS = "other instances"
    VOTES = "votes"


class Recovery:
    """One attempt, under one ballot."""

    __slots__ = (
        "ballot",
        "begun_at",
        "contradictions",
        "quorum",
        "reports",
        "retry_timer",
        "stage",
        "suspect",
        "validated",
    )  # fmt: skip

    def __init__(self, ballot: Ballot, now: int, retry_timer: RetryTimer) -> None:
        self.ballot = ballot
        self.begun_at = now
        self.retry_timer = retry_timer
        self.stage = Stage.REPORTS
        self.reports: dict[ReplicaId, RecoverReply] = {}
        self.quorum: tuple[ReplicaId, ...] = ()
        """The replicas whose reports led to `suspect`."""
        self.suspect: FastPathCandidate | None = None
        self.validated: dict[ReplicaId, Validated] = {}
        self.contradictions: list[int] = []
        """The instances that this recovery is waiting for."""


class Recoveries:
    """The recoveries that one replica has started."""

    def __init__(self, context: Context, voting: Voting) -> None:
        self._context = context
        self._log = context.log
        self._outbox = context.outbox
        self._voting = voting
        self.running: dict[int, Recovery] = {}
        self._supporters: dict[int, int] = {}
        """For each instance whose recovery is waiting, the number of reports that support it."""

    # ── Phase 1 ──────────────────────────────────────────────────────────────────────────────

    def begin(self, instance: int) -> None:
        """Start to recover an instance, with a ballot above all those seen for it."""
        _BEGINS.hit()
        context = self._context
        entry = context.get_or_create(instance)
        ballot = Ballot(max(entry.ballot.round, entry.rival) + 1, context.me)
        self._voting.drop(instance)
        self.running[instance] = Recovery(ballot, context.now, context.retry_timer())
        self._outbox.note(f"recovers instance {text_of(instance)} in ballot {ballot}")
        # Persist the ballot before any peer hears of it, or a later incarnation could reuse it.
        entry.ballot = ballot
        self._outbox.record(PromiseRecord(instance, ballot))
        for member in context.members:
            self._outbox.send_after_persist(member, Recover(instance, ballot))

    def on_recover_reply(self, sender: ReplicaId, report: RecoverReply) -> None:
        """Process a replica's report."""
        instance = report.instance
        recovery = self.running.get(instance)
        if recovery is None or recovery.ballot != report.ballot or recovery.stage is Stage.VOTES:
            return
        recovery.reports[sender] = report
        context = self._context
        if sender == context.coordinator(instance) != context.me:
            context.timeout.was_too_short(context.now)
        if recovery.stage is Stage.REPORTS:
            if len(recovery.reports) < context.quorums.slow:
                return
            found = self.evaluate(instance, recovery)
            if isinstance(found, Value):
                self._propose(instance, recovery, found)
            else:
                self._validate(instance, recovery, found)
        elif report.phase == Phase.ACCEPTED or sender == context.coordinator(instance):
            # This report came after the quorum, but it settles the question on its own.
            late = decide(recovery.reports, context.coordinator(instance), context.quorums)
            assert isinstance(late, Value)
            self._propose(instance, recovery, late)

    def evaluate(self, instance: int, recovery: Recovery) -> Value | FastPathCandidate:
        """Evaluate the reports received so far."""
        return decide(recovery.reports, self._context.coordinator(instance), self._context.quorums)

    # ── Validating a possible fast commit ────────────────────────────────────────────────────

    def _validate(self, instance: int, recovery: Recovery, suspect: FastPathCandidate) -> None:
        _VALIDATES.hit()
        recovery.stage = Stage.VALIDATION
        recovery.suspect = suspect
        recovery.quorum = tuple(recovery.reports)
        self._ask_to_validate(instance, recovery)

    def _ask_to_validate(self, instance: int, recovery: Recovery) -> None:
        assert recovery.suspect is not None
        value = recovery.suspect.value
        request = Validate(instance, recovery.ballot, value.commands, value.deps)
        for member in recovery.quorum:
            if member not in recovery.validated:
                self._outbox.send(member, request)

    def on_validated(self, sender: ReplicaId, answer: Validated) -> None:
        """Process a replica's list of the instances that contradict a fast commit."""
        instance = answer.instance
        recovery = self.running.get(instance)
        if (
            recovery is None
            or recovery.ballot != answer.ballot
            or recovery.stage is not Stage.VALIDATION
        ):
            return
        recovery.validated[sender] = answer
        if len(recovery.validated) < len(recovery.quorum):
            return
        suspect, context = recovery.suspect, self._context
        assert suspect is not None
        answers = recovery.validated.values()
        committed = {other for each in answers for other in each.committed}
        others = sorted({other for each in answers for other in each.uncommitted} - committed)
        is_tight = suspect.supporters == len(recovery.quorum) - context.quorums.fast_path_failures
        if committed:
            self._propose(instance, recovery, NO_OP)
        elif not others:
            self._propose(instance, recovery, suspect.value)
        elif is_tight and any(context.coordinator(o) not in recovery.quorum for o in others):
            # Every replica that did not report would have to be in the fast quorum. But one of them
            # coordinates a contradicting instance, and would have reported the conflict.
            self._propose(instance, recovery, NO_OP)
        else:
            _WAITS.hit()
            recovery.stage = Stage.OTHERS
            recovery.contradictions = others
            for other in others:
                if not self._log.is_truncated(other):
                    context.get_or_create(other)
            waiting = Waiting(instance, suspect.supporters)
            context.broadcast(waiting)
            self.on_waiting(waiting)

    def on_waiting(self, waiting: Waiting) -> None:
        """Note a waiting recovery's support, which may rule out instances that contradict it."""
        entry = self._log.entries.get(waiting.instance)
        if entry is not None and not entry.is_committed:
            before = self._supporters.get(waiting.instance, 0)
            self._supporters[waiting.instance] = max(before, waiting.supporters)
            self.recheck_waiting()

    def recheck_waiting(self) -> None:
        """Re-examine the waiting recoveries, after an event that may unblock them."""
        for instance, recovery in list(self.running.items()):
            if recovery.stage is Stage.OTHERS:
                self.recheck(instance, recovery)

    def recheck(self, instance: int, recovery: Recovery) -> None:
        """Finish a waiting recovery if the instances that it waits for now determine the result."""
        assert recovery.suspect is not None
        quorums = self._context.quorums
        bound = quorums.slow - quorums.fast_path_failures
        is_open = False
        for other in recovery.contradictions:
            entry = self._log.entries.get(other)
            if entry is None:
                # `other` was truncated, so the last checkpoint was executed after it, and without
                # this instance. The two are ordered only if this instance follows the checkpoint.
                is_ruled_out = not self._log.is_behind_checkpoint(recovery.suspect.value.deps)
            elif entry.is_committed:
                is_ruled_out = bool(entry.commands) and not entry.depends_on(instance)
            else:
                is_ruled_out = self._supporters.get(other, 0) > bound
                is_open = True
            if is_ruled_out:
                self._propose(instance, recovery, NO_OP)
                return
        if not is_open:
            _RESOLVED.hit()
            self._propose(instance, recovery, recovery.suspect.value)

    # ── Phase 2 ──────────────────────────────────────────────────────────────────────────────

    def _propose(self, instance: int, recovery: Recovery, value: Value) -> None:
        if not value.commands:
            _NO_OP.hit()
        recovery.stage = Stage.VOTES
        self._voting.begin(instance, recovery.ballot, value.commands, value.deps)

    def on_declined(self, answer: Declined) -> None:
        """Back off, so that the recovery with the higher ballot can finish."""
        entry = self._log.entries.get(answer.instance)
        if entry is None or entry.is_committed:
            return
        entry.rival = max(entry.rival, answer.ballot.round)
        recovery = self.running.get(answer.instance)
        proposal = self._voting.proposals.get(answer.instance)
        mine = recovery or (proposal and proposal.request)
        if mine and mine.ballot < answer.ballot:
            self.running.pop(answer.instance, None)
            self._voting.drop(answer.instance)
            self._context.timeout.was_too_short(self._context.now)
            entry.due = self._context.recovery_deadline(answer.instance)

    def forget_truncated(self) -> None:
        """Discard the support counts of truncated instances."""
        for instance in [each for each in self._supporters if self._log.is_truncated(each)]:
            del self._supporters[instance]

    def settle(self, instance: int) -> None:
        """End any recovery of an instance that has been decided."""
        self.running.pop(instance, None)
        self._supporters.pop(instance, None)
        self.recheck_waiting()

    def retransmit(self) -> None:
        """Repeat overdue requests, and abandon stalled recoveries. Called every heartbeat."""
        context = self._context
        for instance, recovery in list(self.running.items()):
            entry = self._log.entries[instance]
            is_overtaken = entry.ballot > recovery.ballot
            if is_overtaken or context.now - recovery.begun_at > 4 * context.timeout.ticks:
                # A member of its quorum may be down, or the timeout may be too short.
                context.timeout.was_too_short(context.now)
                del self.running[instance]
                self._voting.drop(instance)
                entry.due = context.recovery_deadline(instance)
            elif not recovery.retry_timer.is_due(context.now):
                continue
            elif recovery.stage is Stage.REPORTS:
                for member in context.members:
                    if member not in recovery.reports:
                        request = Recover(instance, recovery.ballot)
                        self._outbox.send_after_persist(member, request)
            elif recovery.stage is Stage.VALIDATION:
                self._ask_to_validate(instance, recovery)
            elif recovery.stage is Stage.OTHERS:
                assert recovery.suspect is not None
                context.broadcast(Waiting(instance, recovery.suspect.supporters))
                # Instances that came here in a snapshot count as executed, so nothing else would
                # fetch their values.
                context.broadcast(Fetch(tuple(recovery.contradictions)))
