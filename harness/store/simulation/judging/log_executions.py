"""Invariants for protocols whose replicas execute the slots of a log in order.

chosen prefix   the chosen prefix never shrinks within an incarnation
equal state     replicas that executed the same slots have the same results and state
exactly once    an incarnation executes each request of a session at most once
fresh reads     a query sees every slot that any replica had executed when it arrived, and
                therefore every acknowledged write
"""

from collections.abc import Sequence
from typing import Any

from gong.harness.store.simulation.judging.watching import Violation, Watched, Watcher
from gong.node.types import Query, ReplicaId
from gong.node.wire.messages import Answer, Executed, Expired, Opened


class LogExecutions(Watcher):
    """Watches what the replicas of one group execute."""

    def __init__(
        self, replicas: Sequence[ReplicaId], members: Sequence[ReplicaId] | None = None
    ) -> None:
        super().__init__(replicas, members)
        self._chosen_upto: dict[ReplicaId, int] = dict.fromkeys(replicas, 0)
        self._answers: dict[int, Sequence[Answer]] = {}
        self._states: dict[int, tuple[tuple[str, str], ...]] = {}
        self._images: dict[int, bytes] = {}
        self._executed: dict[ReplicaId, dict[tuple[int, int], None]] = {m: {} for m in replicas}
        self._executions: dict[ReplicaId, int] = dict.fromkeys(replicas, 0)
        self._executed_upto = 0
        """The highest slot that any replica has executed."""
        self._needed: dict[tuple[ReplicaId, Query], int] = {}
        """For each query at each replica, the last slot that it must see."""

    def on_started(self, replica: Watched) -> None:
        """Reset what is tracked for each incarnation."""
        self._chosen_upto[replica.number] = 0
        self._executed[replica.number] = {}
        self._executions[replica.number] = 0

    def on_restored(self, replica: Watched, slot: int) -> None:
        """Check that a restored state equals the state that other replicas reached by executing."""
        self._check_state(replica, slot)
        # The snapshot includes sessions, so requests up to its slot must not be executed again.
        self._executed[replica.number] = {
            (answer.client, answer.number): None
            for executed in range(1, slot + 1)
            for answer in self._answers[executed]
            if isinstance(answer, Executed)
        }

    def on_captured(self, replica: Watched, slot: int, image: bytes) -> None:
        """Check that all snapshots of one slot have the same bytes."""
        expected = self._images.setdefault(slot, image)
        if expected != image and self.compares_states:
            raise Violation(
                "equal state",
                (
                    f"replica {replica.number}'s snapshot of slot {slot} differs from an earlier "
                    "snapshot of that slot"
                ),
            )

    def on_executed(
        self, replica: Watched, slot: int, commands: Sequence[Any], answers: Sequence[Answer]
    ) -> None:
        """Check that replicas get the same results, and that nothing is executed twice."""
        self._executed_upto = max(self._executed_upto, slot)
        expected = self._answers.setdefault(slot, answers)
        if list(expected) != list(answers) and self.compares_states:
            raise Violation(
                "equal state",
                f"replica {replica.number} got the results {answers} in slot {slot}, but another "
                f"replica got {expected}",
            )
        self._check_state(replica, slot)
        self._check_once(replica, slot, commands, answers)

    def _check_once(
        self, replica: Watched, slot: int, commands: Sequence[Any], answers: Sequence[Answer]
    ) -> None:
        seen = self._executed[replica.number]
        fresh = 0
        for command, answer in zip(commands, answers, strict=True):
            match answer:
                case Executed():
                    if command.request not in seen:
                        fresh += 1
                    seen[command.request] = None
                case Opened() | Expired():
                    pass
                case _:
                    raise AssertionError(answer)
        executions = replica.store.executions
        done = executions - self._executions[replica.number]
        self._executions[replica.number] = executions
        if done != fresh:
            raise Violation(
                "exactly once",
                f"replica {replica.number} executed {done} commands in slot {slot}, but {fresh} "
                "were new",
            )

    def on_asked(self, replica: Watched, query: Query) -> None:
        """Record what the query must see. Only its first arrival counts, since it may be resent."""
        self._needed.setdefault((replica.number, query), self._executed_upto)

    def on_read(self, replica: Watched, query: Query, executed_upto: int) -> None:
        """Check that the read is not stale. Any executed slot may have been acknowledged."""
        needed = self._needed.get((replica.number, query), 0)
        if executed_upto < needed:
            raise Violation(
                "fresh reads",
                f"replica {replica.number} answered {query} from the state after slot "
                f"{executed_upto}, but slot {needed} had been executed before the query arrived",
            )

    def on_stepped(self, replica: Watched) -> None:
        """Check that the chosen prefix has not shrunk."""
        if replica.core is None:
            return
        chosen_upto = replica.core.status().chosen_upto
        if chosen_upto < self._chosen_upto[replica.number]:
            raise Violation(
                "chosen prefix",
                f"the chosen prefix of replica {replica.number} shrank from slot "
                f"{self._chosen_upto[replica.number]} to slot {chosen_upto}",
            )
        self._chosen_upto[replica.number] = chosen_upto

    def _check_state(self, replica: Watched, slot: int) -> None:
        state = replica.store.snapshot()
        if self._states.setdefault(slot, state) != state and self.compares_states:
            raise Violation(
                "equal state",
                f"replica {replica.number} has the state {state} after slot {slot}, but another "
                f"replica has {self._states[slot]}",
            )
