"""Track every configuration that one object can be in: a breadth-first search without history.

A configuration consists of the state, the *live* operations (in flight, with a known result) that
have taken effect, and the number of *crashed* operations (with unknown outcome) of each class that
have taken effect. Its size does not depend on the length of the history, and the set of
configurations captures everything about the past that affects the future. Configurations advance
only at the response of an operation that has not taken effect in all of them (just-in-time
linearization, Lowe 2017). Each is then extended by every sequence of operations that ends with the
responding operation. If none survives, the history has no linearization, however it continues.

The reductions of `gong.checker.linearizability.search.wing_gong` apply and are proved there. There is
one more: a crashed operation is taken only if it makes another available operation legal or changes the
state which that operation leads to. In any linearization, the crashed operation is either last, and can
be removed, or is followed by another operation. If that operation would do the same without it, it can
be removed too. The same holds for a run of crashed operations and the live operation after it, so no
run starts unless some live operation acts differently in another state.
`gong.checker.linearizability.streaming.crashed` chooses among alternative runs.

These reductions keep the frontier exact, but the number of count vectors can still grow without
bound. When more than `counts_max` configurations differ only in their vectors, some are merged into
their element-wise minimum. No possibility is lost, so an alarm is still a proof.
"""

from collections.abc import Hashable
from copy import copy
from typing import Final

from msgspec import Struct

lazy from gong.checker.errors import OperationError
lazy from gong.checker.linearizability.search.table import TransitionTable
lazy from gong.checker.linearizability.streaming.crashed import (
    DEPENDS,
    Crashed,
    Effect,
    Effects,
    packed,
)
lazy from gong.checker.model import UNKNOWN, Action, Model, State
lazy from gong.checker.values import token

_COARSER: Final = 4
"""The factor by which `counts_max` is reduced after the first merge, when exactness is lost anyway.

In `benchmarks.built_in_models.streaming`, with 2% unknown outcomes and five values, this measured
twice as fast as keeping the limit, and detected nearly as many violations.
"""

_STATES_KEPT_MAX: Final = 4096
"""The number of states and actions in the table above which unused entries are dropped."""

Configurations = dict[tuple[int, int], tuple[int, ...]]
"""Maps (state, bits of the slots taken) to the minimal vectors of used crashed operations."""


class TooManyConfigurations(Exception):
    """There are more configurations than allowed. `OneObject` catches this."""


class Slot(Struct, frozen=True, order=True):
    """A live operation. Slots sort by the rank of their response."""

    rank: int
    """The rank of the response."""
    bit: int
    kind: int
    is_observer: bool


class Frontier:
    """The configurations of one object, which `call`, `crash` and `return_` advance."""

    def __init__(self, model: Model, configurations_max: int, counts_max: int) -> None:
        self._model = model
        self._counts_max = counts_max
        self.configurations_max = configurations_max
        self._table = TransitionTable(model, [], [])
        self._kinds: dict[Hashable, int] = {}
        self._configurations: Configurations = {(0, 0): (0,)}
        self._live: list[Slot] = []
        self._taken_bits = 0
        self.crashed = Crashed(self._table)
        self._effects = Effects(self._table)
        self.is_coarse = False
        """Whether count vectors have been merged, which makes the frontier an over-approximation.
        """
        self.reached: list[State] = []
        """After a violation, the states of the last configurations."""

    def __len__(self) -> int:
        """Return the number of configurations."""
        return sum(len(vectors) for vectors in self._configurations.values())

    @property
    def table_size(self) -> int:
        """The number of states and actions in the table."""
        return len(self._table.states) + len(self._table.actions)

    def copy(self) -> Frontier:
        """Return a copy for a provisional check. It shares the transition table."""
        twin = copy(self)  # the other containers are replaced, never mutated
        twin.crashed = copy(self.crashed)
        return twin

    def call(self, action: Action, rank: int) -> int:
        """Process an invocation whose result and response rank are known, and return its bit."""
        kind = self._kind(action)
        bit = ~self._taken_bits & (self._taken_bits + 1)
        slot = Slot(rank, bit, kind, self._table.observers[kind])
        self._taken_bits |= bit
        self._live = sorted([*self._live, slot])
        if slot.is_observer:
            rows = self._table.rows
            self._configurations = {
                (state, taken | bit if rows[state][kind] >= 0 else taken): vectors
                for (state, taken), vectors in self._configurations.items()
            }
        return bit

    def crash(self, action: Action) -> None:
        """Process the invocation of an operation with unknown outcome."""
        kind = self._kind(action)
        if self._table.observers[kind]:
            return
        self.crashed.add(kind, self._effects[kind])

    def return_(self, bit: int) -> bool:
        """Process a response, and return False if the operation cannot have taken effect.

        Raises:
            TooMany: there are more configurations than allowed.
        """
        survivors: Configurations = {}
        waiting: Configurations = {}
        for (state, taken), vectors in self._configurations.items():
            if taken & bit:
                survivors[state, taken ^ bit] = vectors
            else:
                waiting[state, taken] = vectors
        if waiting:
            self._place(bit, waiting, survivors)
        self._live = [slot for slot in self._live if slot.bit != bit]
        self._taken_bits ^= bit
        self._configurations = survivors
        return bool(survivors)

    def forget(self) -> None:
        """Drop unused states and actions, and crashed operations that all configurations used."""
        if self.table_size > _STATES_KEPT_MAX + 2 * len(self._configurations):
            self._rebuild()

    def _place(self, bit: int, waiting: Configurations, survivors: Configurations) -> None:
        """Extend the `waiting` configurations by every sequence that ends with operation `bit`."""
        rows, live, crashed = self._table.rows, self._live, self.crashed
        effects, are_there = self._effects, bool(crashed.kinds)
        work: list[tuple[tuple[int, int], int, tuple[int, ...]]]
        work = [(name, used, (name[0],)) for name, vectors in waiting.items() for used in vectors]
        while work:
            name, used, path = work.pop()
            if used not in waiting[name]:
                continue  # a dominating configuration has replaced it
            state, taken = name
            row = rows[state]
            needs: dict[int, Effect] = {}
            steps: list[tuple[int, int, int, tuple[int, ...]]] = []
            for other in live:
                kind = other.kind
                if taken & other.bit or kind in needs:
                    continue
                needs[kind] = effects[kind] if are_there else DEPENDS
                after = row[kind]
                if after >= 0:
                    steps.append((after, taken | other.bit, used, (after,)))
            if are_there:
                steps += [(s, taken, u, p) for s, u, p in crashed.steps(path, used, needs)]
            for after, was_taken, now_used, onward in steps:
                now_taken = was_taken
                if after != state:
                    now_taken |= self._visible(after, was_taken)
                if now_taken & bit:
                    self._put(survivors, (after, now_taken ^ bit), now_used)
                    continue
                best = self._put(waiting, (after, now_taken), now_used)
                if best is not None:
                    # Restart the run if an observer took effect or vectors were merged, because the
                    # run then did more than reach this state.
                    is_run = now_taken == was_taken and best == now_used
                    work.append(((after, now_taken), best, onward if is_run else (after,)))
            if len(waiting) + len(survivors) > self.configurations_max:
                raise TooManyConfigurations
        if not survivors:
            states = {self._table.states[state] for state, _ in waiting}
            self.reached = list(states)

    def _put(self, configurations: Configurations, name: tuple[int, int], used: int) -> int | None:
        """Add a configuration unless it is dominated, and remove those that it dominates.

        If too many configurations differ only in their counts, the new one is merged with the
        nearest. This may add possibilities but never removes any. Return the vector that was added,
        or None.
        """
        vectors = configurations.get(name)
        if vectors is None:
            configurations[name] = (used,)
            return used
        guards = self.crashed.guards
        while True:
            for vector in vectors:
                if ((used | guards) - vector) & guards == guards:
                    return None
            vectors = tuple(v for v in vectors if ((v | guards) - used) & guards != guards)
            if len(vectors) < self._counts_max:
                break
            if not self.is_coarse:
                self.is_coarse = True
                self._counts_max = max(1, self._counts_max // _COARSER)
            used = self.crashed.merged(self.crashed.nearest(vectors, used), used)
        configurations[name] = (*vectors, used)
        if len(vectors) >= self.configurations_max:
            raise TooManyConfigurations
        return used

    def _visible(self, state: int, taken: int) -> int:
        """Return the bits of the live observers that are not yet taken and are legal in `state`."""
        row, bits = self._table.rows[state], 0
        for other in self._live:
            if other.is_observer and not taken & other.bit and row[other.kind] >= 0:
                bits |= other.bit
        return bits

    def _kind(self, action: Action) -> int:
        output = action.output if action.output is UNKNOWN else token(action.output)
        name = (action.f, token(action.value), output, token(action.key))
        known = self._kinds.get(name)
        if known is not None:
            return known
        model = self._model
        if model.operations and action.f not in model.operations:
            expected = ", ".join(model.operations)
            raise OperationError(
                f"the model {model.name} has no operation {action.f!r}; expected {expected}"
            )
        problem = model.problem(action)
        if problem is not None:
            raise OperationError(problem)
        self._kinds[name] = known = len(self._table.actions)
        self._table.actions.append(action)
        self._table.observers.append(model.is_observer(action))
        return known

    def _rebuild(self) -> None:
        """Replace the table with one that has only the states and actions still in use."""
        old, live, crashed = self._table, self._live, self.crashed
        vectors = [v for vectors in self._configurations.values() for v in vectors]
        fields, spent = crashed.shares(vectors)
        states = [(name, old.states[name[0]]) for name in self._configurations]
        self._table, self._kinds = TransitionTable(self._model, [], []), {}
        self._effects = Effects(self._table)
        self._live = [
            Slot(slot.rank, slot.bit, self._kind(old.actions[slot.kind]), slot.is_observer)
            for slot in live
        ]
        self.crashed = Crashed(self._table)
        for field, left in fields:
            kind = self._kind(old.actions[crashed.kinds[field]])
            self.crashed.add(kind, self._effects[kind], left)
        self._configurations = {
            (self._table.number(state), name[1]): tuple(
                packed(vector - spent, fields) for vector in self._configurations[name]
            )
            for name, state in states
        }
