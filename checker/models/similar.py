"""Objects whose operations have the same names as those of a built-in model, but another meaning.

A user names one as `gong.checker.models.similar:Queue`, and it is checked like a model of their own.
"""

from typing import ClassVar

from msgspec import structs

from gong.checker.answers import Answer, Answers
from gong.checker.errors import ModelError
from gong.checker.model import ILLEGAL, UNKNOWN, Action, State
from gong.checker.models.collection import Collection
from gong.checker.models.fifo_queue import FifoQueue
from gong.checker.models.names import INSERTS, REMOVALS
from gong.checker.models.priority_queue import PriorityQueue
from gong.checker.models.starting import BaseModel
from gong.checker.values import Value, show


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
