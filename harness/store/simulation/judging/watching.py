"""The interface through which a simulator reports its replicas' activity to invariant checks.

simulator ── on_started, on_asked, on_event, on_ready, on_sent,
             on_executed, on_read, on_stepped ──▶ Watcher
"""

from collections.abc import Sequence
from typing import Any, Final, Protocol

from gong.node.core.interface import (
    Core,
    Envelope,
    Input,
    Ready,
    Received,
)
from gong.node.state_machine.kv import VALUE_CHARACTERS_MAX, KeyValueStore
from gong.node.types import Query, ReplicaId
from gong.node.wire.messages import Answer

COMPARED: Final = "compared states"
"""The rule that the replicas check themselves: see `gong.node.runtime.comparison`."""

POINTS_EVERY: Final = 8
"""The number of slots between state comparisons. It is low because simulated runs are short."""

Event = Received[Any] | Input
"""An input to a core's `step`."""


class CountingStore(KeyValueStore):
    """A key-value store that counts the commands it executes."""

    def __init__(self, value_max: int = 0) -> None:
        """`value_max` is that of the scenario."""
        super().__init__(value_max or VALUE_CHARACTERS_MAX)
        self.executions = 0

    def execute(self, body: bytes) -> bytes:
        """Count and execute a command."""
        self.executions += 1
        return super().execute(body)

    def snapshot(self) -> tuple[tuple[str, str], ...]:
        """Return the contents in a comparable form. The strings are shared, not copied."""
        return tuple(sorted(self._values.items()))


class Watched(Protocol):
    """The current incarnation of a replica, as a watcher sees it."""

    @property
    def number(self) -> ReplicaId: ...  # noqa: D102
    @property
    def core(self) -> Core[Any, Any] | None: ...  # noqa: D102
    @property
    def store(self) -> CountingStore: ...  # noqa: D102


class Violation(Exception):
    """An invariant does not hold."""

    def __init__(self, rule: str, what: str) -> None:
        super().__init__(what)
        self.rule: Final = rule
        self.what: Final = what


class Watcher:
    """Observes the replicas of a group. Subclasses check the invariants of a protocol."""

    compares_states = True
    """Whether to compare the replicas' states and results. Execution counts are always checked."""

    def __init__(
        self, replicas: Sequence[ReplicaId], members: Sequence[ReplicaId] | None = None
    ) -> None:
        """`members` is the initial membership, which defaults to all replicas."""
        self._members = tuple(members or replicas)

    @property
    def newest(self) -> tuple[ReplicaId, ...]:
        """The latest membership, whether or not the replicas know it yet."""
        return self._members

    @property
    def needed(self) -> list[tuple[ReplicaId, ...]]:
        """The latest membership, and the earlier ones that are still needed for progress."""
        return [self._members]

    def on_started(self, replica: Watched) -> None:
        """Called for a new incarnation, before its first step."""

    def on_asked(self, replica: Watched, query: Query) -> None:
        """Called when a query arrives. If the replica is paused, the core gets it later."""

    def on_disk_lost(self, replica: Watched) -> None:
        """Called when the replica has lost everything that it stored."""

    def on_restored(self, replica: Watched, slot: int) -> None:
        """Called when the state has been replaced by a snapshot taken after `slot`."""

    def on_captured(self, replica: Watched, slot: int, image: bytes) -> None:
        """Called when a snapshot has been taken."""

    def on_event(self, replica: Watched, event: Event) -> None:
        """Called before the core handles `event`."""

    def on_ready(self, replica: Watched, ready: Ready[Any, Any]) -> None:
        """Called before `ready` is carried out."""

    def on_sent(self, replica: Watched, envelope: Envelope[Any]) -> None:
        """Called when a message is sent to a peer or to the replica itself."""

    def on_executed(
        self, replica: Watched, slot: int, commands: Sequence[Any], answers: Sequence[Answer]
    ) -> None:
        """Called when a slot has been executed."""

    def on_read(self, replica: Watched, query: Query, executed_upto: int) -> None:
        """Called before a query is answered from the state after slot `executed_upto`."""

    def on_stepped(self, replica: Watched) -> None:
        """Called when all work of a step is done."""
