"""The steps of a model between numbered states. Several searches of one object share them."""

from collections.abc import Hashable, Sequence
from typing import Final

lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import watched
lazy from gong.checker.model import ILLEGAL, Model, Several, State, each_of
lazy from gong.history import Operation


class Transitions:
    """One object's operations, and what each does in the states that a search has reached."""

    def __init__(self, part: Sequence[Operation], model: Model) -> None:
        """`part` has no failed operations."""
        self._model = model
        completed = sorted((o for o in part if o.return_ is not None), key=lambda o: o.return_ or 0)
        unknown = [o for o in part if o.return_ is None and not self._is_observer(o)]
        self.operations: Final = [*completed, *sorted(unknown, key=lambda o: o.call_time)]
        """The completed operations by response, and then the updates with unknown outcomes by call."""
        self.completed: Final = len(completed)
        self.actions: Final = [model.action(o) for o in watched(self.operations)]
        self.observers: Final = [self._is_observer(o) for o in watched(self.operations)]
        self.states: Final[list[State]] = []
        self._numbers: dict[Hashable, int] = {}
        self._successors: dict[int, tuple[int, ...]] = {}
        self.initial: Final = self._intern(model.initial)

    def _is_observer(self, operation: Operation) -> bool:
        model = self._model
        return not model.nondeterministic and model.is_observer(model.action(operation))

    @property
    def steps(self) -> int:
        """How often `step` was called."""
        return len(self._successors)

    def after(self, state: int, i: int) -> tuple[int, ...]:
        """Return the states to which operation `i` may lead."""
        key = state * len(self.operations) + i
        found = self._successors.get(key)
        if found is None:
            before, action = self.states[state], self.actions[i]
            after = self._model.after(before, action)
            if isinstance(after, Several) and not self._model.nondeterministic:
                raise ModelError(f"{action} led to several states: set `nondeterministic` to True")
            found = (state,) if after is before else self._intern(after)
            if self.observers[i] and found not in ((), (state,)):
                raise ModelError(
                    f"the model calls {action} an observer, but it changes {before!r} to {after!r}"
                )
            self._successors[key] = found
        return found

    def _intern(self, state: State) -> tuple[int, ...]:
        if state is ILLEGAL:
            return ()
        if isinstance(state, Several):
            return tuple(self._intern(one)[0] for one in each_of(state))
        try:
            number = self._numbers.setdefault(state, len(self.states))
        except TypeError as why:
            raise ModelError(f"the state {state!r} cannot be hashed: {why}") from why
        if number == len(self.states):
            self.states.append(state)
        return (number,)
