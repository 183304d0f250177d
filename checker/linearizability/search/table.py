"""A model's transition function, as a lazily filled table of small integers.

Equal states share a number (hash-consing), and so do equal actions. The model's `step` is therefore
called once per pair, however many configurations the search visits. The table is filled on demand
because a history reaches few states, while the model may have infinitely many.
"""

import weakref
from collections.abc import Hashable, Sized
from typing import Final

lazy from gong.checker.errors import ModelError, StepError
lazy from gong.checker.limits import current_meter
lazy from gong.checker.model import ILLEGAL, Action, Model, Several, State

IMPOSSIBLE: Final = -1
"""The successor for an action that is illegal in a state. Real state numbers are not negative."""

_ITEMS_PER_WORK: Final = 4
"""A set takes about 50 bytes for each element, so a second of work then stands for at most 200 MB."""


class Successors(dict[int, int]):
    """The successors of one state by action number, computed on first access."""

    __slots__ = ("_state", "_table")

    def __init__(self, table: TransitionTable, state: int) -> None:
        super().__init__()
        self._table = table
        self._state = state

    def __missing__(self, action: int) -> int:
        self[action] = successor = self._table.step(self._state, action)
        return successor


class TransitionTable:
    """Transitions of `model` between numbered states, under the numbered `actions`."""

    def __init__(self, model: Model, actions: list[Action], observers: list[bool]) -> None:
        self.model: Final = model
        self.actions: Final = actions
        self.observers: Final = observers
        self.states: Final[list[State]] = []
        self.rows: Final[list[Successors]] = []
        """`rows[state][action]` is the next state, or `IMPOSSIBLE`."""
        self.outgrown: int | None = None
        """The state that represents all unread strings (`gong.checker.linearizability.search.unread_strings`)."""
        self.steps = 0
        """The number of transitions that have been evaluated."""
        self.counts_sizes = False
        """Whether a new state counts as work by its size, so that a limit on the work also bounds the memory."""
        self._numbers: Final[dict[Hashable, int]] = {}
        # `gong check` disables the cyclic garbage collector, so rows must not keep their table alive.
        self._weak: Final[TransitionTable] = weakref.proxy(self)
        self.number(model.initial)

    def number(self, state: State) -> int:
        """Return the number of a state. The initial state is 0."""
        states = self.states
        try:
            number = self._numbers.setdefault(state, len(states))  # hashing may take long
        except TypeError as why:
            raise ModelError(f"the state {state!r} cannot be hashed: {why}") from why
        if number == len(states):
            states.append(state)
            self.rows.append(Successors(self._weak, number))
            if self.counts_sizes and isinstance(state, Sized):
                current_meter().spend(len(state) // _ITEMS_PER_WORK)
        return number

    def attempt(self, state: int, action: int, *, keeps: bool = False) -> int:
        """Like `step`, for a pair that perhaps no order reaches: an exception counts as illegal.

        With `keeps`, this uses and fills `rows`, except with the result of an exception.
        """
        try:
            return self.rows[state][action] if keeps else self.step(state, action)
        except StepError:
            return IMPOSSIBLE

    def step(self, state: int, action: int) -> int:
        """Evaluate a transition, and check that a declared observer does not change the state."""
        before, letter = self.states[state], self.actions[action]
        after = self.model.after(before, letter)
        self.steps += 1
        if after is ILLEGAL:
            return IMPOSSIBLE
        if isinstance(after, Several) and not self.model.nondeterministic:
            raise ModelError(f"{letter} led to several states: set `nondeterministic` to True")
        successor = state if after is before else self.number(after)
        if self.observers[action] and successor != state:
            raise ModelError(
                f"the model calls {letter} an observer, but it changes {before!r} to {after!r}"
            )
        return successor
