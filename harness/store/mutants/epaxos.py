"""Injected bugs for EPaxos. Each class breaks one rule in one component."""

from collections.abc import Iterator

from msgspec import structs

from gong.node.core.epaxos.acceptor import Acceptor
from gong.node.core.epaxos.conflicts import Conflicts
from gong.node.core.epaxos.coordinator import Attempt, Coordinator
from gong.node.core.epaxos.execution import Execution
from gong.node.core.epaxos.log import Entry, Log
from gong.node.core.epaxos.messages import (
    Commands,
    Commit,
    PreAccept,
    PreAccepted,
    PromiseRecord,
    RecoverReply,
    Validate,
)
from gong.node.core.epaxos.reading import Reading
from gong.node.core.epaxos.recovery import NO_OP, FastPathCandidate, Recoveries, Recovery, Value
from gong.node.core.epaxos.replica import EPaxos
from gong.node.core.quorum_reads import Numbers, QuorumRead
from gong.node.types import ReplicaId


class _KnowsNothing(Acceptor):
    def conflicts_of(self, request: PreAccept) -> Numbers:
        return request.deps


class MissesConflicts(EPaxos):
    """An acceptor does not add the conflicts that it knows of to the dependencies."""

    acceptor_class: type[Acceptor] = _KnowsNothing


class _OneFewer(Coordinator):
    def count_equal(self, attempt: Attempt) -> int:
        return super().count_equal(attempt) + 1


class FastQuorumTooSmall(EPaxos):
    """The fast path commits with one reply too few."""

    coordinator_class: type[Coordinator] = _OneFewer


class _AnyAnswers(Coordinator):
    def count_equal(self, attempt: Attempt) -> int:
        return len(attempt.answers)


class UnequalAnswers(EPaxos):
    """The fast path counts replies with different dependencies as equal."""

    coordinator_class: type[Coordinator] = _AnyAnswers


class _OneBallot(Acceptor):
    def report(self, instance: int, entry: Entry) -> RecoverReply:
        return structs.replace(super().report(instance, entry), voted=entry.ballot)


class SingleBallot(EPaxos):
    """A promise makes an old vote look new."""

    acceptor_class: type[Acceptor] = _OneBallot


class _BelievesSupporters(Recoveries):
    def evaluate(self, instance: int, recovery: Recovery) -> Value | FastPathCandidate:
        found = super().evaluate(instance, recovery)
        return found.value if isinstance(found, FastPathCandidate) else found


class SkipsValidation(EPaxos):
    """Recovery commits a possible fast-path value without validating it."""

    recoveries_class: type[Recoveries] = _BelievesSupporters


class _PrefersNoOps(Recoveries):
    def evaluate(self, instance: int, recovery: Recovery) -> Value | FastPathCandidate:
        found = super().evaluate(instance, recovery)
        return NO_OP if isinstance(found, FastPathCandidate) else found


class NoOpOverCommitted(EPaxos):
    """Recovery replaces a possible fast-path value with a no-op."""

    recoveries_class: type[Recoveries] = _PrefersNoOps


class _AsFound(Execution):
    def in_order(self, component: list[int]) -> list[int]:
        return component


class UnstableTieBreak(EPaxos):
    """Inside a component the order depends on where the search began."""

    execution_class: type[Execution] = _AsFound


class _Impatient(Execution):
    def lower_dependency(self, instance: int) -> int | None:
        return None

    def needed_by(self, instance: int) -> Iterator[int]:
        for other in super().needed_by(instance):
            entry = self._log.entries.get(other)
            if entry is not None and entry.is_committed:
                yield other


class SkipsUncommitted(EPaxos):
    """Execution does not wait for uncommitted dependencies."""

    execution_class: type[Execution] = _Impatient


class _LocalReading(Reading):
    def known(self, request: QuorumRead) -> Numbers:
        return (0,) * len(self._context.members)


class ReadsSkipConflicts(EPaxos):
    """A query does not wait for conflicting writes."""

    reading_class: type[Reading] = _LocalReading


class _NoComponents(Execution):
    def execute(self, root: int) -> int | None:
        seen = {root: None}
        path = [(root, self.needed_by(root))]
        while path:
            instance, needed = path[-1]
            other = next((each for each in needed if each not in seen), None)
            if other is None:
                path.pop()
                self.hand_out([instance])
                continue
            entry = self._log.entries.get(other)
            if entry is None or not entry.is_committed or not entry.is_saved:
                return other
            seen[other] = None
            path.append((other, self.needed_by(other)))
        return None


class WrongComponents(EPaxos):
    """A dependency cycle is broken wherever the search happens to close it."""

    execution_class: type[Execution] = _NoComponents


class _Revives(Log):
    def is_truncated(self, instance: int) -> bool:
        return False


class RevivesTruncated(EPaxos):
    """A truncated instance is treated as a new one."""

    log_class: type[Log] = _Revives


class _ForgetsNoOps(Log):
    def commit(self, instance: int, entry: Entry, commands: Commands | None, deps: Numbers) -> None:
        super().commit(instance, entry, commands, deps)
        if entry.commands:
            return
        entry.touched, entry.first_commands = {}, None
        self.conflicts = Conflicts(self._rows, self.conflicts.floor)
        for each, other in self.entries.items():
            self.conflicts.note(each)
            if other.touched != {}:
                self.conflicts.add(each, other.touched)


class ForgetsNoOps(EPaxos):
    """An instance that becomes a no-op is removed from the conflict table."""

    log_class: type[Log] = _ForgetsNoOps


class _TellsAtOnce(Coordinator):
    def commit_on_fast_path(self, instance: int, entry: Entry) -> None:
        self._context.commit(instance, None, entry.first_deps)
        self._context.broadcast(Commit(instance, None, entry.first_deps))


class FastCommitUnsaved(EPaxos):
    """A client is answered before the commit is durable."""

    coordinator_class: type[Coordinator] = _TellsAtOnce


class _ForgetsQuestions(Acceptor):
    def remember(self, request: Validate) -> None:
        pass


class ValidationUnsaved(EPaxos):
    """Commands that were learned from a validation request are lost at a restart."""

    acceptor_class: type[Acceptor] = _ForgetsQuestions


class _EnlistsLate(Coordinator):
    def register_conflicts(self, instance: int, entry: Entry) -> None:
        pass

    def on_pre_accepted(self, sender: ReplicaId, answer: PreAccepted) -> None:
        entry = self._log.entries.get(answer.instance)
        if sender == self._context.me and entry is not None and entry.first_commands:
            super().register_conflicts(answer.instance, entry)
        super().on_pre_accepted(sender, answer)


class OwnPreAcceptLate(EPaxos):
    """A coordinator adds its instance to the conflict table after computing its dependencies."""

    coordinator_class: type[Coordinator] = _EnlistsLate


class _OverwritesBallots(Log):
    def replay(self, record: object) -> None:
        super().replay(record)
        if isinstance(record, PromiseRecord):
            entry = self.entries[record.instance]
            entry.voted = entry.ballot


class BallotOverwritten(EPaxos):
    """After a restart an old vote looks as new as the last promise."""

    log_class: type[Log] = _OverwritesBallots


class _AsksAtOnce(Coordinator):
    def send_pre_accept(self, request: PreAccept) -> None:
        self._context.broadcast(request)


class AsksBeforeItIsSaved(EPaxos):
    """A coordinator sends an instance to other replicas before it is durable."""

    coordinator_class: type[Coordinator] = _AsksAtOnce
