"""Find a few operations of a user's model that contradict each other, for an explanation to list.

A core keeps nearly all updates, because gong cannot prove that deleting one is sound. A reader needs far fewer,
but not just any that have no valid order: a read without the write of its value has none either. So the operations
that remain meet three conditions.

- They have no valid order, even with the help of the omitted updates that lead towards the culprit's result.
- They have one without the culprit's result, so they include the sources of all other results.
- They include the *sources* of the culprit's result: updates after which it is legal, if time is ignored.

An older update is omitted only if the model expects the same result of the culprit without it. This only chooses
what the explanation shows; the verdict does not depend on it.
"""

import heapq
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import suppress
from itertools import count, islice, zip_longest
from math import inf
from operator import lt
from typing import Final, NamedTuple

from msgspec.structs import replace

from gong.checker.models.source.comparisons import Comparisons, FailedComparison
lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import LimitReached, current_meter, limited, spend
lazy from gong.checker.linearizability.shrink.valid_prefix import ValidPrefix
lazy from gong.checker.model import ILLEGAL, UNKNOWN, State
lazy from gong.checker.support.distance import Distance
lazy from gong.checker.values import scalars

WORK_MAX: Final = 100_000
"""The work for the whole search. A small contradiction usually takes about a tenth."""

_RECENT: Final = (4, 16, 48)
"""The numbers of last operations before the culprit from which the attempts start."""

_BACK_MAX: Final = 200
"""The number of earlier states in which the culprit's result is tried."""

_NAMING_MAX: Final = 2_000
"""The number of earlier operations that are searched for the values in the culprit's result."""

_VALUES_MAX: Final = 40
"""A result with more values has too many sources to list."""

_EXPANDED_MAX: Final = 12
"""The number of states from which the search for sources tries every update."""

_PROBED_MAX: Final = 6
"""The number of states during the culprit in which each concurrent update is tried."""

_COMPARING_WORK: Final = 10

_NOTHING: Final = FailedComparison(None, None)
"""`step` has rejected the culprit without comparing two values."""


class Contradiction(NamedTuple):
    """Operations without a valid order, by their indices."""

    sources: frozenset[int]
    others: frozenset[int]
    """The other operations, including the culprit."""
    states: tuple[State, ...]
    """The states that the culprit can meet among these operations, or none if it is legal in some."""


def find_contradiction(prefix: ValidPrefix) -> Contradiction | None:
    """Return the contradiction that ends with the culprit, or None if no small one is found within the limits."""
    with suppress(LimitReached, ModelError), limited(current_meter().allowing(WORK_MAX)):
        search = _Search(prefix)
        for recent in _RECENT:
            if (found := search.attempt(recent)) is not None:
                return found
            if recent >= prefix.first:
                break
    return None


class _Search:
    """Operations are their indices here, and states are numbered, because most steps are taken many times."""

    def __init__(self, prefix: ValidPrefix) -> None:
        self._prefix, self._model, self._culprit = prefix, prefix.model, prefix.culprit
        self._comparisons, self._distance = Comparisons(prefix.model), Distance(())
        self._states: list[State] = []
        self._numbers: dict[State, int] = {}
        self._steps: dict[tuple[int, int, bool], int | None] = {}
        self._compared: dict[int, FailedComparison | None] = {}
        self._gaps: dict[int, tuple[float, ...]] = {}
        self._initial = self._number(prefix.states[0])
        self._positions = {one.index: at for at, one in enumerate(prefix.whole_order)}
        self._before = self._number(prefix.states[prefix.first])
        self._concurrent = [
            one.index
            for one in prefix.known.values()
            if self._positions.get(one.index, inf) >= prefix.first
            and one.index != self._culprit.index
        ]
        during = [*dict.fromkeys(map(self._number, prefix.states[prefix.first :]))]
        probed = [*during[:: -(-len(during) // _PROBED_MAX)], during[-1]]
        self._helpers = {one for one in self._concurrent if self._may_help(one, probed)}
        """The updates that may precede the culprit, and bring the state closer to its result."""

    def attempt(self, recent: int) -> Contradiction | None:
        """Start from some recent operations, and delete those that the contradiction does not need."""
        kept = self._legal({*self._candidates(recent), *self._concurrent, self._culprit.index})
        if not (self._expects_same(kept) and self._is_impossible(kept, self._helpers)):
            return None
        if (sources := self._sources(kept)) is None:
            return None
        needed = {one for one in sources if one in kept}

        def suffices(some: list[int]) -> bool:
            left = self._legal({*some, *needed})
            is_whole = len(left) == len(some) + len(needed)
            return (
                is_whole and self._expects_same(left) and self._is_impossible(left, self._helpers)
            )

        others = _reduced([one for one in kept if one not in needed], suffices)
        optional = {*self._helpers, *others}

        def suffices_with_optional(some: list[int]) -> bool:
            left = self._legal({*some, *needed})
            return len(left) == len(some) + len(needed) and self._is_impossible(left, optional)

        others = _reduced(others, suffices_with_optional)
        met = self._met([*others, *sources], ())
        if met is None:
            return None
        is_illegal = all(self._comparison(state) is not None for state in met)
        return Contradiction(
            frozenset(sources),
            frozenset((*others, self._culprit.index)),
            tuple(self._states[state] for state in met if is_illegal),
        )

    # The operations to start from

    def _candidates(self, recent: int) -> set[int]:
        """Return the last operations, and the last ones that have a value in common with the culprit."""
        prefix, culprit = self._prefix, self._culprit
        earlier = prefix.order[: prefix.first]
        found = {one.index for one in earlier[-recent:]}
        values = scalars([culprit.value, culprit.output, *(self._comparison(self._before) or ())])
        wanted = Counter(dict.fromkeys(islice(dict.fromkeys(values), _VALUES_MAX), recent // 2))
        changes = (
            at
            for at in reversed(range(max(0, prefix.first - _NAMING_MAX), prefix.first))
            if prefix.states[at] != prefix.states[at + 1]
        )
        has_source = False
        for age, at in enumerate(changes):
            one = earlier[at]
            if named := [value for value in scalars([one.value, one.output]) if wanted[value] > 0]:
                wanted.subtract(named)
                found.add(one.index)
            if age < min(recent * recent, _BACK_MAX) and not has_source:
                has_source = self._allows(prefix.states[at + 1]) and not self._allows(
                    prefix.states[at]
                )
                found.update([one.index] if has_source else [])
        return found

    def _allows(self, state: State) -> bool:
        return self._comparison(self._number(state)) is None

    def _may_help(self, index: int, states: list[int]) -> bool:
        for state in states:
            after = self._step(state, index, has_result=False)
            if after is None or after == state:
                continue
            if self._comparison(state) == _NOTHING or any(
                map(lt, self._gap(after), self._gap(state))
            ):
                return True
        return False

    def _sources(self, kept: list[int]) -> list[int] | None:
        """Return a few updates after which the culprit is legal. They are tried from each state of the order."""
        paths: dict[int, list[int]] = {self._initial: []}
        state, updates = self._initial, list[int]()
        for index in kept:
            if index != self._culprit.index and (after := self._step(state, index)) not in (
                None,
                state,
            ):
                assert after is not None
                state, updates = after, [*updates, index]
                paths[state] = updates
        pool = list(dict.fromkeys([*reversed(updates), *sorted(self._helpers)]))
        state, chosen = self._initial, list[int]()
        for index in pool:  # a result may hold old values, which no later update brings back
            after = self._step(state, index, has_result=False)
            if after is not None and self._gap(after) < self._gap(state):
                state, chosen = after, [*chosen, index]
        paths.setdefault(state, chosen)
        turns = count()
        todo = sorted((self._gap(state), next(turns), state) for state in reversed(paths))
        for _ in range(_EXPANDED_MAX):
            if not todo:
                break
            _, _, state = heapq.heappop(todo)
            if self._comparison(state) is None:
                return list(dict.fromkeys(_reduced(paths[state], self._lead_to_result)))
            for index in pool:
                after = self._step(state, index, has_result=False)
                if after is not None and after not in paths:
                    paths[after] = [*paths[state], index]
                    heapq.heappush(todo, (self._gap(after), next(turns), after))
        return None

    def _lead_to_result(self, updates: list[int]) -> bool:
        state: int | None = self._initial
        for index in updates:
            state = None if state is None else self._step(state, index, has_result=False)
        return state is not None and self._comparison(state) is None

    def _gap(self, state: int) -> tuple[float, ...]:
        """Estimate in three ways how far a state is from one in which the culprit is legal."""
        if (compared := self._comparison(state)) is None:
            return -1, -1, -1
        if state not in self._gaps:
            left, right = map(scalars, compared)
            misplaced = sum(one != other for one, other in zip_longest(left, right))
            unmatched = (Counter(left) - Counter(right)) + (Counter(right) - Counter(left))
            self._gaps[state] = unmatched.total(), misplaced, self._distance(*compared)
        return self._gaps[state]

    # The conditions

    def _legal(self, some: Iterable[int]) -> list[int]:
        """Return these operations as they stand in the valid order, without those whose sources are missing."""
        state, legal = self._initial, []
        for index in sorted(
            filter(self._positions.__contains__, some), key=self._positions.__getitem__
        ):
            if (after := self._step(state, index)) is not None:
                state = after
                legal.append(index)
        return legal

    def _expects_same(self, legal: list[int]) -> bool:
        state: int | None = self._initial
        for index in legal:
            if state is not None and self._positions[index] < self._prefix.first:
                state = self._step(state, index)
        return state is not None and self._expected(state) == self._expected(self._before)

    def _is_impossible(self, kept: Collection[int], optional: Iterable[int]) -> bool:
        return self._met(kept, optional) is not None

    def _met(self, kept: Collection[int], optional: Iterable[int]) -> list[int] | None:
        """Try all orders. Return the states that the culprit meets, or None if one order is valid.

        An optional operation may have any result, or be left out, but keeps its place in time.
        """
        known, culprit = self._prefix.known, self._culprit
        indices = {*kept, *optional} - {culprit.index}
        items = sorted([*map(known.__getitem__, indices), culprit], key=lambda one: one.call)
        ends = [inf if one.return_ is None else one.return_ for one in items]
        required = _bits(
            one is culprit or (one.return_ is not None and one.index in kept) for one in items
        )
        gone = [_bits(end < one.call for end in ends) | 1 << at for at, one in enumerate(items)]
        todo = [((1 << len(items)) - 1, self._initial)]
        seen, met = set(todo), dict[int, None]()
        while todo:
            left, state = todo.pop()
            if not left & required:
                return None
            spend(left.bit_count())
            first_end = inf
            for at, one in enumerate(items):
                if one.call > first_end:
                    break
                if not left >> at & 1:
                    continue
                is_required = bool(required >> at & 1)
                first_end = min(first_end, ends[at]) if is_required else first_end
                if one is culprit:
                    met[state] = None
                after = self._step(
                    state, ~one.index if one is culprit else one.index, has_result=is_required
                )
                if after is None or (after == state and not is_required):
                    continue
                if (node := (left & ~gone[at], after)) not in seen:
                    seen.add(node)
                    todo.append(node)
        return list(met)

    # The model

    def _number(self, state: State) -> int:
        if (number := self._numbers.setdefault(state, len(self._states))) == len(self._states):
            self._states.append(state)
        return number

    def _step(self, state: int, index: int, *, has_result: bool = True) -> int | None:
        """Return the next state, or None. A negative index stands for the culprit with its result."""
        if (name := (state, index, has_result)) not in self._steps:
            action = self._model.action(self._culprit if index < 0 else self._prefix.known[index])
            after = ILLEGAL
            with suppress(ModelError):  # the model need not expect this state
                action = action if has_result else replace(action, output=UNKNOWN)
                after = self._model.after(self._states[state], action)
            self._steps[name] = None if after is ILLEGAL else self._number(after)
        return self._steps[name]

    def _comparison(self, state: int) -> FailedComparison | None:
        """Return what makes the culprit illegal in a state, or None if it is legal."""
        if state not in self._compared:
            found: object = _NOTHING
            with suppress(ModelError):  # the model need not expect this state
                spend(_COMPARING_WORK)
                found = self._comparisons.step(
                    self._states[state], self._model.action(self._culprit)
                )
            self._compared[state] = found if isinstance(found, FailedComparison) else None
        return self._compared[state]

    def _expected(self, state: int) -> object:
        """Return what the culprit's result is compared with. If that is unknown, all of the state matters."""
        compared = self._comparison(state)
        return state if compared == _NOTHING else compared


def _bits(truths: Iterable[bool]) -> int:
    return sum(1 << at for at, is_set in enumerate(truths) if is_set)


def _reduced(items: Sequence[int], suffices: Callable[[list[int]], bool]) -> list[int]:
    """Delete runs of items, the long and early ones first, until no single item can go."""
    kept, size = list(items), len(items)
    while kept:
        before, at = len(kept), 0
        while at < len(kept):
            if suffices(rest := [*kept[:at], *kept[at + size :]]):
                kept = rest
            else:
                at += size
        if size == 1 and len(kept) == before:
            break
        size = max(1, min(size, len(kept)) // 2)
    return kept
