"""Count one object's operations with unknown outcome, and choose which are worth trying.

A *crashed* operation, one with unknown outcome, may take effect once at any later time, or never.
Crashed operations with the same effect form a class. A configuration records how many of each class
it has used, as a vector of counts packed into one integer. A configuration that has used fewer
dominates one that has used more, because it can do everything that the other can.

Three rules limit which crashed operations are tried:

1. One is tried only if it changes what another available operation does, by making it legal or by
   changing the state that it leads to.
2. Of two ways to reach a state, the search takes the one that keeps more options. An operation that
   matters only in state `x`, where it leads to `y`, can later be replaced by any unused run of
   operations from `x` to `y`. So while such an operation is available, nothing else is spent on
   that transition: a spare `cas 1 2` is used before `write 2`, and before `cas 1 3` followed by
   `cas 3 2`. Likewise, a single overwrite is used before a run that begins with an overwrite. If an
   observer takes effect during a run, the intermediate state matters, so the run restarts there.
3. An operation that enables nothing after it, according to `Model.preparing`, can equally well go
   last, so it is deferred. For example, crashed adds are not tried until the set is read.
"""

from collections.abc import Iterable
from typing import Final

lazy from gong.checker.errors import ModelError
lazy from gong.checker.linearizability.search.table import IMPOSSIBLE, TransitionTable
lazy from gong.checker.model import ANYWHERE, defines

FIELD_BITS: Final = 32
"""The width of one count in a packed vector. The highest bit stays free as a guard."""

_ONE_GUARD: Final = 1 << (FIELD_BITS - 1)
COUNT: Final = _ONE_GUARD - 1
_FIELD: Final = (1 << FIELD_BITS) - 1

_REACH_MAX: Final = 64
"""If crashed operations can reach more states than this, they are assumed to be useful."""

EVERY: Final = -1
"""A wildcard state in an `Effect`: any state before the action, or an unknown state after it."""

Effect = tuple[int, int]
"""The only state in which an action is legal and matters, or `EVERY`, and the next state."""

DEPENDS: Final = (EVERY, EVERY)


def _effect_of(table: TransitionTable, kind: int) -> Effect:
    """Return the effect that the model declares for an action, or `DEPENDS` if it declares none."""
    model, action = table.model, table.actions[kind]
    if model.nondeterministic:
        return DEPENDS
    if not table.observers[kind] and model.overwrites(action):
        after = table.step(0, kind)
        if after == IMPOSSIBLE or table.step(after, kind) != after:
            raise ModelError(f"the model says that {action} overwrites any state, but it does not")
        return EVERY, after
    only = model.only_in(action)
    if only is ANYWHERE:
        return DEPENDS
    state = table.number(only)
    after = table.step(state, kind)
    return (state, after) if after != IMPOSSIBLE else DEPENDS


class Effects(dict[int, Effect]):
    """The effect of each action, computed lazily because only crashed operations need it."""

    __slots__ = ("_table",)

    def __init__(self, table: TransitionTable) -> None:
        super().__init__()
        self._table = table

    def __missing__(self, kind: int) -> Effect:
        self[kind] = effect = _effect_of(self._table, kind)
        return effect


class Crashed:
    """Counts of crashed operations by class, and the steps worth taking with them."""

    def __init__(self, table: TransitionTable) -> None:
        self._table = table
        self.kinds: list[int] = []
        """One action of each class. Its position in this list is the class's field number."""
        self.available = 0
        """The vector of the crashed operations invoked so far.

        Its lowest bits hold the total over the classes whose effect is not declared.
        """
        self.guards = _ONE_GUARD
        self._effects: list[Effect] = []
        self._ones: list[int] = []
        """For each class, the vector that represents one operation."""
        self._fields: dict[Effect | int, int] = {}
        """Maps an effect, or an action whose effect is not declared, to its field."""
        self._onward: dict[int, list[int]] = {}
        """Maps a state to the fields of the classes that matter only in that state."""
        self._targets: set[int] = set()
        self._is_declared = True
        """Whether the effects of all classes are declared."""
        self._gains: dict[tuple[int, int], tuple[int, int]] = {}
        """Maps (state, class) to bit sets of the actions tested and the actions that benefit."""
        self._gainers: dict[tuple[int, int], bool] = {}
        self._reach: dict[int, list[int]] = {}
        """This cache and `_gainers` depend on all classes, so they are cleared when one is added.
        """
        self._preparing: dict[int, list[int]] = {}
        """Maps an action to the fields of the classes that enable it. Cleared like `_reach`."""
        self._prepares_all = not defines(table.model, "preparing")

    def add(self, kind: int, effect: Effect, count: int = 1) -> None:
        """Add `count` crashed operations of the action `kind`."""
        name = kind if effect == DEPENDS else effect
        field = self._fields.get(name)
        if field is None:
            field = len(self.kinds)
            self._add_class(kind, effect)
        self.available += count * self._ones[field]

    def _add_class(self, kind: int, effect: Effect) -> None:
        # Copies of this object share these containers, so replace them instead of mutating them.
        field = len(self.kinds)
        name = kind if effect == DEPENDS else effect
        self._fields = {**self._fields, name: field}
        self.kinds = [*self.kinds, kind]
        self._effects = [*self._effects, effect]
        one = 1 << (FIELD_BITS * (field + 1))
        self._ones = [*self._ones, one + 1 if effect == DEPENDS else one]
        self.guards |= _ONE_GUARD << (FIELD_BITS * (field + 1))
        self._gainers, self._reach, self._preparing = {}, {}, {}
        only, after = effect
        if effect == DEPENDS:
            self._is_declared = False
        elif only != EVERY:
            self._onward = {**self._onward, only: [*self._onward.get(only, ()), field]}
        self._targets = self._targets | {after}

    def steps(
        self,
        path: tuple[int, ...],
        used: int,
        needs: dict[int, Effect],
    ) -> Iterable[tuple[int, int, tuple[int, ...]]]:
        """Return the crashed steps worth trying, each as (next state, used vector, path).

        `path` lists the states visited by the current run of consecutive crashed operations.
        `EVERY` in it stands for any state, and precedes the result of an overwrite. `needs` maps
        the actions of the live operations that have not taken effect to their effects.
        """
        state = path[-1]
        fields = self._helpful_classes(state, needs, is_start=len(path) == 1)
        left = self.available - used
        if not fields:
            return ()
        rows, found = self._table.rows, []
        for field in fields:
            effect = self._effects[field]
            if not left >> (FIELD_BITS * (field + 1)) & COUNT:
                continue
            if effect == DEPENDS and not left & COUNT:
                continue
            after = rows[state][self.kinds[field]]
            if after in path or self._is_dominated(field, path, after, left):
                continue
            overwrites = effect[0] == EVERY and effect != DEPENDS
            onward = (*path, EVERY, after) if overwrites else (*path, after)
            found.append((after, used + self._ones[field], onward))
        return found

    def _is_dominated(self, field: int, path: tuple[int, ...], after: int, left: int) -> bool:
        """Return whether a single other operation reaches `after` and keeps more options open."""
        for state in path:
            other = self._fields.get((state, after))
            if other is not None and other != field and left >> (FIELD_BITS * (other + 1)) & COUNT:
                return True
        return False

    def _helpful_classes(
        self, state: int, needs: dict[int, Effect], *, is_start: bool
    ) -> list[int]:
        """Return the classes that may benefit another available operation."""
        wanted = {only for only, _ in needs.values() if only not in {EVERY, state}}
        is_declared = self._is_declared and DEPENDS not in needs.values()
        if not is_declared:
            if not self._prepares_all:
                return self._useful(needs)
            if any(self._may_gain(state, kind) for kind in needs):
                return self._helpful_by_table(state, needs)
            return []
        if wanted.isdisjoint(self._targets):
            return []
        onward, effects = self._onward, self._effects
        worth = []
        for field in onward.get(state, ()):
            after = effects[field][1]
            if after in wanted or after in onward:
                worth.append(field)
        # An overwrite makes the operations before it useless, so it can only start a run.
        if is_start:
            for after in wanted.union(onward):
                writer = self._fields.get((EVERY, after))
                if writer is not None and after != state:
                    worth.append(writer)
        return worth

    def _useful(self, needs: Iterable[int]) -> list[int]:
        """Return the classes that enable a live operation, directly or through other classes."""
        found: dict[int, None] = {}
        todo = list(needs)
        while todo:
            kind = todo.pop()
            fields = self._preparing.get(kind)
            if fields is None:
                actions = self._table.actions
                fields = self._table.model.preparing(
                    [actions[crashed] for crashed in self.kinds], actions[kind]
                )
                self._preparing[kind] = fields
            todo += [self.kinds[field] for field in fields if field not in found]
            found.update(dict.fromkeys(fields))
        return list(found)

    def _helpful_by_table(self, state: int, needs: dict[int, Effect]) -> list[int]:
        """Do the work of `_helpful_classes` from the transition table, for effects that are not declared."""
        present = 0
        for kind in needs:
            present |= 1 << kind
        for kind in self.kinds:
            present |= 1 << kind
        return [field for field, kind in enumerate(self.kinds) if self._gain(state, kind, present)]

    def _gain(self, state: int, kind: int, present: int) -> bool:
        """Return whether a crashed operation changes what any action in `present` does."""
        rows = self._table.rows
        after = rows[state][kind]
        if after < 0 or after == state:
            return False
        asked, gaining = self._gains.get((state, kind), (0, 0))
        if gaining & present:
            return True
        todo = present & ~asked
        if todo:
            here, there = rows[state], rows[after]
            while todo:
                bit = todo & -todo
                todo ^= bit
                other = bit.bit_length() - 1
                if there[other] >= 0 and there[other] != here[other]:
                    gaining |= bit
            self._gains[state, kind] = asked | present, gaining
        return bool(gaining & present)

    def _may_gain(self, state: int, kind: int) -> bool:
        """Return whether crashed operations can reach a state where `kind` acts differently."""
        known = self._gainers.get((state, kind))
        if known is None:
            rows = self._table.rows
            here = rows[state][kind]
            states = self._reachable(state)
            known = len(states) > _REACH_MAX or any(
                rows[there][kind] >= 0 and rows[there][kind] != here for there in states
            )
            self._gainers[state, kind] = known
        return known

    def _reachable(self, state: int) -> list[int]:
        """Return the states that crashed operations alone can reach, ignoring their counts.

        The search stops after `_REACH_MAX` states, because a crashed append reaches infinitely
        many.
        """
        found = self._reach.get(state)
        if found is None:
            found, seen, todo = [], {state}, [state]
            while todo and len(found) <= _REACH_MAX:
                row = self._table.rows[todo.pop()]
                for kind in self.kinds:
                    after = row[kind]
                    if after >= 0 and after not in seen:
                        seen.add(after)
                        found.append(after)
                        todo.append(after)
            self._reach[state] = found
        return found

    def merged(self, one: int, other: int) -> int:
        """Return the element-wise minimum, which allows everything that either vector allows.

        The total is merged as a separate count, so it records that some operation was used even
        when the class is no longer known. Without it, a counter could be changed at no cost
        indefinitely. (A total over all classes would be more precise, but measured two to four
        times slower.)
        """
        guards = self.guards
        greater = ((one | guards) - other) & guards
        # The count bits of the fields where `one` >= `other`.
        mask = greater - (greater >> (FIELD_BITS - 1))
        return other & mask | one & ~mask

    def nearest(self, vectors: tuple[int, ...], used: int) -> int:
        """Return the vector that loses the least information when merged with `used`."""
        return min(vectors, key=lambda v: (v + used - 2 * self.merged(v, used)) % _FIELD)

    def shares(self, vectors: list[int]) -> tuple[list[tuple[int, int]], int]:
        """Subtract the operations that all `vectors` have used from the available operations.

        Return the remaining (field, count) pairs, and the vector that was subtracted.
        """
        found, spent_by_all = [], 0
        for field, one in enumerate(self._ones):
            shift = FIELD_BITS * (field + 1)
            spent = min(used >> shift & COUNT for used in vectors)
            spent_by_all += spent * one
            left = (self.available >> shift & COUNT) - spent
            if left:
                found.append((field, left))
        return found, spent_by_all


def packed(vector: int, fields: list[tuple[int, int]]) -> int:
    """Return `vector` with only the given fields and the total."""
    result = vector & COUNT
    for place, (field, _) in enumerate(fields, start=1):
        count = vector >> (FIELD_BITS * (field + 1)) & COUNT
        result |= count << (FIELD_BITS * place)
    return result
