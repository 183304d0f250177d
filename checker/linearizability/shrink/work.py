"""The state of shrinking: the remaining operations, and the facts that deletions do not change.

A *cut* is a deletion rule (`UNTIL` or `AFTER`) that drops one end of the history, and makes some
operations that span the cut optional. `gong.checker.linearizability.shrink.deletions` defines the rules.
"""

from collections.abc import Iterable
from functools import cached_property
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

lazy from gong.checker.linearizability.shrink import knowledge
lazy from gong.checker.model import Action, Model, State
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.locality import Key, Locality
lazy from gong.history import Operation, Outcome


class CountState(Struct, frozen=True):
    """A state that is only a count; see `gong.checker.linearizability.shrink.counting`."""

    count: int


class Work(Struct, frozen=True):
    """A partly shrunk history."""

    operations: list[Operation]
    """In file order. An operation that a cut made optional has the outcome UNKNOWN and no return.
    """
    initial: State

    def indices(self) -> set[int]:
        """Return the indices of the remaining operations."""
        return {operation.index for operation in self.operations}


class Facts:
    """The model and the original operations of one object, which deletions do not change."""

    def __init__(self, model: Model, part: Iterable[Operation]) -> None:
        self.model: Final = model
        self.traits: Final = traits_of(model)
        self.originals: Final = {operation.index: operation for operation in part}
        self._actions: dict[int, Action] = {}

    def action(self, operation: Operation) -> Action:
        """Return the operation's action, with the result that it had before any cut."""
        action = self._actions.get(operation.index)
        if action is None:
            action = self.model.action(self.originals[operation.index])
            self._actions[operation.index] = action
        return action

    @cached_property
    def keys(self) -> dict[int, Key | None] | None:
        """For a user's model, the only key that each operation can touch; see `Locality.keys`."""
        keys = self.locality.keys
        return None if keys is None else dict(zip(self.originals, keys, strict=True))

    @cached_property
    def locality(self) -> Locality:
        """What the source of a user's model proves."""
        return Locality(self.model, map(self.action, self.originals.values()))

    def is_observer(self, operation: Operation) -> bool:
        """Whether the rule `OBSERVERS` may delete the operation."""
        return knowledge.is_observer(self.model, self.action(operation))


def is_optional(operation: Operation) -> bool:
    """Whether a linearization may omit the operation."""
    return operation.return_ is None or operation.outcome is Outcome.UNKNOWN


def cut(operation: Operation) -> Operation:
    """Return the operation as an optional one. `Facts` remembers its result."""
    return replace(operation, outcome=Outcome.UNKNOWN, return_=None)
