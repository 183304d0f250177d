"""The base class of queues, stacks and priority queues, which return null when they are empty.

The state is a tuple, and the subclass says at which end the next item is. An item is never null,
because null means "empty". A peek and a removal that found the collection empty are observers. A
removal with unknown outcome, if it took effect, removed the next item if there was one.
"""

from collections import deque
from collections.abc import Hashable
from typing import ClassVar

from gong.checker.model import ILLEGAL, UNKNOWN, Action, Running, State
from gong.checker.models.starting import BaseModel
lazy from gong.checker.errors import ModelError
lazy from gong.checker.values import Value, show, token, value_of


class _RunningCollection(Running):
    def __init__(self, model: Collection) -> None:
        self._collection = model
        self._items: deque[Hashable] = deque(model.initial)

    def play(self, action: Action) -> bool:
        """Apply `Collection.step` in place."""
        items, model = self._items, self._collection
        if action.f == model.insert:
            items.append(token(action.value))
            return True
        next_item = items[model.next_at] if items else None
        if action.f == model.take and items:
            items.popleft() if model.next_at == 0 else items.pop()
        return action.output is UNKNOWN or token(action.output) == next_item


class Collection(BaseModel):
    """An ordered collection. A subclass names the operations and says which item is next."""

    initial: State = ()
    state_noun = "content"
    insert: ClassVar[str]
    take: ClassVar[str]
    next_at: ClassVar[int]
    """Position in the state of the item that leaves next."""

    def step(self, state: State, action: Action) -> State:
        """Insert at the end; take and peek at `next_at`."""
        if action.f == self.insert:
            return (*state, token(action.value))
        next_item = state[self.next_at] if state else None
        if action.output is not UNKNOWN and token(action.output) != next_item:
            return ILLEGAL
        if action.f == "peek" or not state:
            return state
        return state[1:] if self.next_at == 0 else state[:-1]

    def running(self) -> Running:
        """Replay without copying the items for each insertion or removal."""
        return _RunningCollection(self)

    def is_observer(self, action: Action) -> bool:
        """Peeks are observers, and so are removals that found the collection empty."""
        return action.f == "peek" or (action.f == self.take and action.output is None)

    def problem(self, action: Action) -> str | None:
        """An item must not be null."""
        if action.f == self.insert and action.value is None:
            return f"{self.insert} takes a value other than null, which means empty"
        return super().problem(action)

    def parse_initial(self, value: Value) -> State:
        """Accept a list of items in insertion order, or null for the empty list."""
        if value is not None and not isinstance(value, list | tuple):
            raise ModelError(
                f"the initial value of {self.name} must be a list of items, not {show(value)}"
            )
        return tuple(token(item) for item in value or ())

    def describe(self, action: Action) -> str:
        """`push 1`, `pop returned 1`, `pop found it empty`."""
        if action.output is UNKNOWN:
            return super().describe(action)
        if action.f == self.insert:
            return f"{action.f} {show(action.value)}"
        if action.output is None:
            return f"{action.f} found it empty"
        return f"{action.f} returned {show(action.output)}"

    def describe_state(self, state: State) -> str:
        """`[1, 2]`, or `empty`."""
        return show([value_of(item) for item in state]) if state else "empty"
