"""Objects whose operations have the same names as those of a built-in model, but another meaning.

A user names one as `gong.checker.models.similar:Queue`, and it is checked like a model of their own.
"""

from dataclasses import dataclass
from typing import ClassVar

from msgspec import structs

from gong.checker.answers import Answer, Answers
from gong.checker.models.collection import Collection
from gong.checker.models.fifo_queue import FifoQueue
from gong.checker.models.kv import MODEL as KV, KeyValue
from gong.checker.models.names import INSERTS, REMOVALS
from gong.checker.models.priority_queue import PriorityQueue
from gong.checker.models.starting import BaseModel
lazy from gong.checker.errors import ModelError
lazy from gong.checker.model import ANYWHERE, ILLEGAL, UNKNOWN, Action, State
lazy from gong.checker.values import Value, show
lazy from gong.history import Operation


class _WithAnyNames(Collection):
    """Accepts the names that any built-in collection has for its insertion and its removal."""

    operations: ClassVar[tuple[str, ...]] = (*sorted(INSERTS), *sorted(REMOVALS), "peek")
    without_argument = frozenset({*REMOVALS, "peek"})
    answers: ClassVar[Answers] = dict.fromkeys(sorted(INSERTS), Answer.DONE)

    def _renamed(self, action: Action) -> Action:
        if action.f in INSERTS:
            return structs.replace(action, f=self.insert)
        return structs.replace(action, f=self.take) if action.f in REMOVALS else action

    def step(self, state: State, action: Action) -> State:
        return super().step(state, self._renamed(action))

    def is_observer(self, action: Action) -> bool:
        return super().is_observer(self._renamed(action))

    def problem(self, action: Action) -> str | None:
        return super().problem(self._renamed(action))

    def describe(self, action: Action) -> str:
        if action.f in INSERTS and action.output is not UNKNOWN:
            return f"{action.f} {show(action.value)}"
        return super().describe(action)


class Queue(_WithAnyNames, FifoQueue):
    """The oldest item is removed first."""

    name = "FIFO queue"


class MaxHeap(_WithAnyNames, PriorityQueue):
    """The greatest item is removed first."""

    name = "max-heap"


class MinHeap(_WithAnyNames, PriorityQueue):
    """The least item is removed first."""

    name = "min-heap"
    next_at = 0


class Semaphore(BaseModel):
    """`acquire`; `release`. The initial value is the number of permits, all of which are free."""

    name = "semaphore"
    operations: ClassVar[tuple[str, ...]] = ("acquire", "release")
    answers: ClassVar[Answers] = {"acquire": Answer.CHANGED, "release": Answer.CHANGED}
    without_argument = frozenset({"acquire", "release"})
    initial: State = (0, 1)
    """The number of permits that are held, and of all permits."""

    def step(self, state: State, action: Action) -> State:
        """Take or return a permit. The result false means that there was none."""
        held, permits = state
        held += 1 if action.f == "acquire" else -1
        is_possible = 0 <= held <= permits
        if action.output is not UNKNOWN and (action.output is not False) != is_possible:
            return ILLEGAL
        return (held, permits) if is_possible else state

    def is_observer(self, action: Action) -> bool:
        """An attempt that returned false is an observer."""
        return action.output is False

    def parse_initial(self, value: Value) -> State:
        """Accept a positive number of permits."""
        if type(value) is not int or value < 1:
            raise ModelError(
                f"the initial value of a semaphore is its number of permits, not {show(value)}"
            )
        return 0, value

    def describe_state(self, state: State) -> str:
        """`1 of 3 permits held`."""
        return f"{state[0]} of {state[1]} permits held"


@dataclass(frozen=True, slots=True)
class _Unseen:
    """The value with which a key began, before any result has shown it."""

    excluded: frozenset[State] = frozenset()
    """The values that a cas has not found."""


class Preloaded(BaseModel):
    """A register or a key-value store, each of whose keys begins with any value, or with none."""

    name = "preloaded store"
    operations: ClassVar[tuple[str, ...]] = tuple(f for f in KeyValue.operations if f != "append")
    without_argument = KeyValue.without_argument
    answers: ClassVar[Answers] = KeyValue.answers
    initial: State = _Unseen()

    def action(self, operation: Operation) -> Action:
        """As for `kv`."""
        return KV.action(operation)

    def step(self, state: State, action: Action) -> State:
        """The first operation that needs a certain value decides how the key began."""
        if isinstance(state, _Unseen):
            if (missed := KV.not_in(action)) is not ANYWHERE:
                return _Unseen(state.excluded | {missed})
            if (needed := KV.only_in(action)) is not ANYWHERE:
                return ILLEGAL if needed in state.excluded else KV.step(needed, action)
        return KV.step(state, action)

    def problem(self, action: Action) -> str | None:
        """As for `kv`."""
        return super().problem(action) or KV.problem(action)

    def describe(self, action: Action) -> str:
        """As for `kv`."""
        return KV.describe(action)

    def describe_state(self, state: State) -> str:
        """`7`, or that no result has shown the value yet."""
        return "its first value" if isinstance(state, _Unseen) else KV.describe_state(state)
