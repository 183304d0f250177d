"""The mutable object on which the live search applies operations, for a class and for a `step`."""

from abc import ABC, abstractmethod
from collections.abc import Hashable, Sequence, Sized
from functools import lru_cache
from typing import Final

lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import current_meter, spend
lazy from gong.checker.linearizability.search.prepare import Problem
lazy from gong.checker.model import ILLEGAL, UNKNOWN, Several, State
lazy from gong.checker.models.classes.model import ClassModel
lazy from gong.checker.models.classes.snapshots import restored, snapshot_and_parts
lazy from gong.checker.models.watching.purity import changes_nothing

_CALL_WORK: Final = 4

_COPY_WORK: Final = 8
_BYTES_PER_WORK: Final = 150
_PART_WORK: Final = 2
"""The work of a copy grows with its bytes, and with the number of its mutable parts."""

_ITEMS_PER_WORK: Final = 10
"""A `step` that copies its state takes longer for a large one."""


class LiveObject(ABC):
    """Operations have the numbers of the `Problem`."""

    families: Sequence[Hashable]
    """The family of each operation."""
    reads: set[Hashable]
    """The families that appear to change nothing."""
    checks_reads: bool
    """Whether `observe` notices a change. Otherwise a wrong guess in `reads` can give an invalid order."""
    spacing = 1
    """The number of calls that cost about as much as one copy."""

    def __init__(self, problem: Problem) -> None:
        self.actions: Final = problem.actions

    @abstractmethod
    def play(self, number: int) -> bool:
        """Apply an operation, and return whether its result fits. If not, the object must be restored."""

    @abstractmethod
    def observe(self, number: int) -> bool:
        """Return whether one of the `reads` fits."""

    @abstractmethod
    def copy(self) -> Hashable:
        """Return the present state, which is never None."""

    @abstractmethod
    def restore(self, copy: State) -> None:
        """Return to the state of a copy."""


def live_object(problem: Problem) -> LiveObject:
    """Return an object in the model's initial state."""
    model = problem.model
    return _Instance(problem, model) if isinstance(model, ClassModel) else _Stepped(problem)


class _Instance(LiveObject):
    checks_reads = False

    def __init__(self, problem: Problem, model: ClassModel) -> None:
        super().__init__(problem)
        self._model, self._meter = model, current_meter()
        self._value = restored(model.created)
        self.families = [action.f for action in self.actions]
        marks = dict(zip(self.families, problem.observers, strict=True))
        # Reading the source takes longer than the search of a short history.
        self.reads = {
            f
            for f, is_marked in marks.items()
            if is_marked or (f not in model.updates and _is_pure(model.kind, f))
        }

    def play(self, number: int) -> bool:
        if self._meter.spend(_CALL_WORK):
            spend(0)  # this raises
        return self._model.allows(self._value, self.actions[number])

    observe = play

    def copy(self) -> Hashable:
        state, parts = snapshot_and_parts(self._value)
        self.spacing = _COPY_WORK + len(state.data) // _BYTES_PER_WORK + _PART_WORK * len(parts)
        spend(self.spacing)
        return state

    def restore(self, copy: State) -> None:
        self._meter.spend(self.spacing)
        self._value = restored(copy)


@lru_cache(maxsize=256)
def _is_pure(kind: type, f: str) -> bool:
    return changes_nothing(kind, f, ())


class _Stepped(LiveObject):
    checks_reads = True

    def __init__(self, problem: Problem) -> None:
        super().__init__(problem)
        self._model, self._declared = problem.model, problem.observers
        self._state = self._model.initial
        # An update that was refused usually changes nothing.
        self.families = [
            (action.f, action.output is False, is_declared)
            for action, is_declared in zip(self.actions, self._declared, strict=True)
        ]
        with_results = {one.f for one in self.actions if one.output not in (None, UNKNOWN)}
        self.reads = {
            family
            for family, action, is_declared in zip(
                self.families, self.actions, self._declared, strict=True
            )
            if is_declared or action.f in with_results
        }

    def play(self, number: int) -> bool:
        self._state = self._model.after(self._state, self.actions[number])
        return self._state is not ILLEGAL

    def observe(self, number: int) -> bool:
        after = self._model.after(self._state, self.actions[number])
        if after is ILLEGAL:
            return False
        if after is self._state or after == self._state:
            return True
        if self._declared[number]:
            raise ModelError("an observer has changed the state")
        self.reads.remove(self.families[number])
        return False

    def copy(self) -> Hashable:
        state = self._state
        try:
            hash(state)
        except TypeError as why:
            raise ModelError("a state cannot be hashed") from why
        if isinstance(state, Several):
            raise ModelError("a deterministic model has several states")
        spend(len(state) // _ITEMS_PER_WORK if isinstance(state, Sized) else 0)
        return (state,)

    def restore(self, copy: State) -> None:
        (self._state,) = copy
