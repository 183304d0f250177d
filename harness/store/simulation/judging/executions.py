"""Invariants for protocols whose replicas may execute commands in different orders.

    equal changes   for each key, all replicas execute the same writes in the same order, with
                    the same results
    exactly once    an incarnation executes each request of a session at most once
    restored state  a replica restores only a state that some replica has captured

The clients' history is checked separately, as always. A replica that restores a snapshot continues
with the progress of the replica that took it. If several replicas captured the same keys and values
at the same position after different commands, its executions are not checked until it restarts.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from gong.harness.store.simulation.judging.watching import Violation, Watched, Watcher
from gong.node.core.interface import Ready
from gong.node.types import ClientId, Command, ReplicaId, RequestNumber
from gong.node.wire.kv import Get, decode_operation
from gong.node.wire.messages import Answer, Executed

_Change = tuple[ClientId, RequestNumber, bytes]
"""A write: its client, its request number and its result."""


@dataclass(slots=True)
class _Progress:
    """The commands that have produced a state."""

    changes: dict[str, int] = field(default_factory=dict)
    """For each key, how many of its writes were executed."""
    requests: dict[tuple[int, int], None] = field(default_factory=dict)

    def copy(self) -> _Progress:
        return _Progress(dict(self.changes), dict(self.requests))


class Members(Watcher):
    """Follows the membership changes that the replicas of one group report as chosen."""

    def __init__(
        self, replicas: Sequence[ReplicaId], members: Sequence[ReplicaId] | None = None
    ) -> None:
        super().__init__(replicas, members)
        self._before = self._members
        self._changed_in = 0
        self._is_settled = True

    def on_ready(self, replica: Watched, ready: Ready[Any, Any]) -> None:
        """Note each membership change, and the first later slot, which settles it."""
        for chosen in ready.chosen:
            if chosen.slot > self._changed_in:
                self._is_settled = chosen.configuration is None
                if chosen.configuration is not None:
                    self._before, self._members = self._members, chosen.configuration.members
                    self._changed_in = chosen.slot

    @property
    def needed(self) -> list[tuple[ReplicaId, ...]]:
        """The latest membership, and the previous one until the change has settled."""
        return [self._members] if self._is_settled else [self._members, self._before]


class Executions(Members):
    """Watches the replicas of one group."""

    def __init__(
        self, replicas: Sequence[ReplicaId], members: Sequence[ReplicaId] | None = None
    ) -> None:
        super().__init__(replicas, members)
        self._changes: Final[dict[str, list[_Change]]] = {}
        """The writes to each key, as far as any replica has executed them."""
        self._progress: dict[ReplicaId, _Progress | None] = {}
        """The progress of each replica's incarnation, or None if it is unknown."""
        self._captured: dict[object, _Progress | None] = {}
        """The progress behind each snapshot, by its position and its keys and values."""
        self._executions: dict[ReplicaId, int] = {}

    def on_started(self, replica: Watched) -> None:
        """Reset the counts, because the replica executes its stored commands again."""
        self._progress[replica.number] = _Progress()
        self._executions[replica.number] = 0

    def on_captured(self, replica: Watched, slot: int, image: bytes) -> None:
        """Remember which commands the snapshot includes."""
        progress, name = self._progress[replica.number], (slot, replica.store.snapshot())
        is_clear = progress is not None and self._captured.get(name, progress) == progress
        self._captured[name] = progress.copy() if progress is not None and is_clear else None

    def on_restored(self, replica: Watched, slot: int) -> None:
        """Continue with the progress of the replica that took the snapshot."""
        name = slot, replica.store.snapshot()
        if name not in self._captured:
            raise Violation(
                "restored state",
                f"replica {replica.number} restored a state at position {slot} that no replica "
                "has captured",
            )
        progress = self._captured[name]
        self._progress[replica.number] = None if progress is None else progress.copy()

    def on_executed(
        self, replica: Watched, slot: int, commands: Sequence[Command], answers: Sequence[Answer]
    ) -> None:
        """Check a group of commands that were executed together."""
        done = replica.store.executions - self._executions[replica.number]
        self._executions[replica.number] += done
        progress, fresh = self._progress[replica.number], 0
        if progress is None:
            return
        for command, answer in zip(commands, answers, strict=True):
            if isinstance(answer, Executed) and command.request not in progress.requests:
                progress.requests[command.request] = None
                fresh += 1
                self._compare(replica.number, progress, command, answer)
        if done != fresh:
            raise Violation(
                "exactly once",
                f"replica {replica.number} executed {done} commands at position {slot}, but "
                f"{fresh} were new",
            )

    def _compare(
        self, replica: ReplicaId, progress: _Progress, command: Command, answer: Executed
    ) -> None:
        operation = decode_operation(command.body)
        if isinstance(operation, Get):
            return
        changes = self._changes.setdefault(operation.key, [])
        place = progress.changes.get(operation.key, 0)
        progress.changes[operation.key] = place + 1
        change = command.client, command.number, answer.body
        if place == len(changes):
            changes.append(change)
        elif changes[place] != change:
            raise Violation(
                "equal changes",
                f"write {place + 1} to {operation.key!r} is {change} at replica {replica}, but "
                f"{changes[place]} at another replica",
            )
