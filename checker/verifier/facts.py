"""Verify verdicts that rest on declared facts, by the rules of `gong.checker.stamps`.

An order is replayed. For a violation, the responses of one object are swept in time order, with all
configurations that are possible before each (Lowe 2017, "Testing for linearizability"). Three reductions
skip orders for which an equivalent order is tried:

- An observer is taken at once if that uses up neither a gap nor a deadline.
- A configuration is dropped if another differs only in having more unknown operations or gaps left.
- Of equal operations with unknown outcomes, the one that was called first is used first.
"""

from collections import Counter, deque
from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from math import inf
from operator import le
from typing import NamedTuple

lazy from gong.checker.assumptions import Assumptions
lazy from gong.checker.limits import check_limits, watched
lazy from gong.checker.model import Model, State, each_of
lazy from gong.checker.stamps import Shard, Visibility, batching_shards, kind_of
lazy from gong.history import Operation, Outcome


class _Configuration(NamedTuple):
    state: State
    positions: tuple[tuple[float, bool], ...]
    """For each shard, its latest number, and whether no further update may have that number."""
    early: frozenset[int] = frozenset()
    """The completed operations that have taken effect before their responses."""
    gone: frozenset[int] = frozenset()
    """The operations with unknown outcomes that cannot take effect any more."""


class TooLarge(Exception):
    """The limit on configurations was reached."""


def stamps_contradict_time(operations: Iterable[Operation]) -> bool:
    """Whether an operation completed before one with a smaller number of its shard started."""
    stamped = [(o.stamp, o) for o in operations if o.stamp is not None]
    latest_call: dict[Shard, int] = {}
    groups: dict[tuple[Shard, int], list[Operation]] = {}
    for stamp, operation in watched(sorted(stamped, key=lambda each: each[0][1])):
        groups.setdefault(stamp, []).append(operation)
    for (shard, _), group in groups.items():
        if any((o.return_ or 0) < latest_call.get(shard, -1) for o in group):
            return True
        latest_call[shard] = max(latest_call.get(shard, -1), *(o.call for o in group))
    return False


def flaw_under_facts(
    operations: Sequence[Operation], model: Model, facts: Assumptions, order: Sequence[int]
) -> str | None:
    """Return how a linearization contradicts the facts, or None if it does not."""
    if facts.trust_stamps and stamps_contradict_time(operations):
        return "the stamps contradict real time"
    batching = batching_shards(operations if facts.trust_stamps else (), model)
    by_index = {operation.index: operation for operation in watched(operations)}
    objects: dict[Hashable, list[Operation]] = {}
    for operation in map(by_index.__getitem__, watched(order)):
        objects.setdefault(model.partition(operation), []).append(operation)
    for part in objects.values():
        rules, now = _Rules(part, model, facts, batching), -inf
        possible = set(rules.starts())
        for operation in watched(part):
            if operation.return_ is None and rules.deadline(operation) < now:
                return f"operation {operation.index} takes effect after its deadline"
            now = max(now, operation.call_time)
            possible = {after for each in possible for after in rules.apply(each, operation)}
            if not possible:
                return f"operation {operation.index} has a place that contradicts the stamps"
    return None


def has_order_under_facts(
    operations: Sequence[Operation],
    model: Model,
    facts: Assumptions,
    on_object: Operation,
    configurations_max: int,
) -> bool:
    """Return whether the stamps agree with real time, and the object of `on_object` has a valid order.

    Raises:
        TooLarge: that takes more configurations.
        LimitReached: see `gong.checker.limits`.
    """
    if facts.trust_stamps and stamps_contradict_time(operations):
        return False
    name = model.partition(on_object)
    part = [o for o in operations if o.outcome is not Outcome.FAILED and model.partition(o) == name]
    batching = batching_shards(operations if facts.trust_stamps else (), model)
    return _Sweep(part, _Rules(part, model, facts, batching), configurations_max).has_order()


class _Rules:
    """What one operation does to the state and to the positions."""

    def __init__(
        self,
        part: Sequence[Operation],
        model: Model,
        facts: Assumptions,
        batching: Collection[Shard],
    ) -> None:
        self._model, self._batching = model, batching
        self._visibility = Visibility(part, model)
        self.actions = {o.index: model.action(o) for o in watched(part)}
        self.stamps = {o.index: o.stamp for o in part if o.stamp and facts.trust_stamps}
        self.shards = list(dict.fromkeys(shard for shard, _ in self.stamps.values()))
        self.needs_gaps = len(self.shards) == 1 and self.shards[0] not in batching
        self._results: dict[tuple[State, int], Iterable[State]] = {}
        within_s = facts.effect_within_s
        self._within_ns = inf if within_s is None else round(within_s * 1e9)

    def starts(self) -> list[_Configuration]:
        positions = ((-inf, False),) * len(self.shards)
        return [_Configuration(state, positions) for state in each_of(self._model.initial)]

    def deadline(self, operation: Operation) -> float:
        return operation.call_time + self._within_ns

    def is_observer(self, operation: Operation) -> bool:
        model = self._model
        return not model.nondeterministic and model.is_observer(self.actions[operation.index])

    def apply(self, before: _Configuration, operation: Operation) -> Iterator[_Configuration]:
        """Yield what may follow, without regard to time and to the operations that are left."""
        stamp, known = self.stamps.get(operation.index), (before.state, operation.index)
        if known not in self._results:
            after = self._model.after(before.state, self.actions[operation.index])
            self._results[known] = each_of(after)
        for state in self._results[known]:
            changes, positions = state != before.state, before.positions
            if stamp is not None:
                at = self.shards.index(stamp[0])
                latest, is_closed = positions[at]
                if stamp[1] > latest:
                    is_closed = stamp[0] not in self._batching and self.is_observer(operation)
                elif stamp[1] < latest or (
                    changes and is_closed and self._visibility.shows(operation, before.state, state)
                ):
                    continue
                positions = (*positions[:at], (stamp[1], is_closed), *positions[at + 1 :])
            elif operation.return_ is None and changes and self.needs_gaps:
                positions = ((positions[0][0] + 1, True),)
            yield _Configuration(state, positions, before.early, before.gone)


class _Sweep:
    def __init__(self, part: Sequence[Operation], rules: _Rules, configurations_max: int) -> None:
        self._part, self._rules, self._left = part, rules, configurations_max
        self._in_flight: dict[int, Operation] = {}
        self._updates = [o for o in part if o.return_ is None and not rules.is_observer(o)]
        self._updates.sort(key=lambda o: o.call_time)
        self._kinds = {o.index: kind_of(rules.actions[o.index]) for o in self._updates}
        self._unknown: list[Operation] = []
        """Those of the updates with unknown outcomes that have been called."""
        self._late: dict[int, frozenset[int]] = {}
        self._numbers: dict[Shard, deque[int]] = {}
        """For each shard, the sorted numbers of the operations from the first without a response."""
        for shard, number in sorted(rules.stamps.values(), key=lambda stamp: stamp[1]):
            self._numbers.setdefault(shard, deque()).append(number)
        self._unanswered = Counter(rules.stamps.values())

    def has_order(self) -> bool:
        events = [(o.call, o) for o in self._part]
        events += [(o.return_, o) for o in self._part if o.return_ is not None]
        possible = self._rules.starts()
        for rank, operation in sorted(events, key=lambda event: event[0]):
            if operation.return_ is None:
                self._unknown = [o for o in self._updates if o.call <= rank]
            elif rank == operation.call:
                self._in_flight[operation.index] = operation
            elif possible := self._until(operation.index, possible):
                self._forget(operation.index)
            else:
                return False
        return True

    def _forget(self, index: int) -> None:
        del self._in_flight[index]
        if (stamp := self._rules.stamps.get(index)) is not None:
            self._unanswered[stamp] -= 1
            numbers = self._numbers[stamp[0]]
            while numbers and not self._unanswered[stamp[0], numbers[0]]:
                numbers.popleft()

    def _until(self, index: int, possible: list[_Configuration]) -> list[_Configuration]:
        """Return all ways to go on until this operation has taken effect."""
        found: dict[Hashable, list[_Configuration]] = {}
        seen: dict[Hashable, list[_Configuration]] = {}
        todo = deque(possible)
        while todo:
            each = todo.popleft()
            if index in each.early:
                _add_if_new(found, each._replace(early=each.early - {index}))
            elif _add_if_new(seen, each):
                check_limits()
                self._left -= 1
                if self._left < 0:
                    raise TooLarge
                todo += self._steps(each)
        return [each for alike in found.values() for each in alike]

    def _steps(self, before: _Configuration) -> list[_Configuration]:
        rules, steps = self._rules, []
        next_numbers = self._next_numbers(before)
        ready = [
            operation
            for index, operation in self._in_flight.items()
            if index not in before.early
            and ((stamp := rules.stamps.get(index)) is None or stamp[1] == next_numbers[stamp[0]])
        ]
        for operation in sorted(ready, key=lambda o: not rules.is_observer(o)):
            early, gone = before.early | {operation.index}, self._gone(before, operation)
            for after in rules.apply(before, operation):
                steps.append(_Configuration(after.state, after.positions, early, gone))
                if after == before and gone == before.gone and rules.is_observer(operation):
                    return steps[-1:]
        if rules.needs_gaps and before.positions[0][0] >= next_numbers[rules.shards[0]]:
            return steps
        kinds: dict[Hashable, Operation] = {}
        for operation in self._unknown:
            if operation.index not in before.gone:
                kinds.setdefault(self._kinds[operation.index], operation)
        for operation in kinds.values():
            steps += (
                after._replace(gone=self._gone(before, operation) | {operation.index})
                for after in rules.apply(before, operation)
                if after.state != before.state
            )
        return steps

    def _next_numbers(self, before: _Configuration) -> dict[Shard, float]:
        """Return the smallest number of each shard whose operations have not all taken effect."""
        early = Counter(self._rules.stamps.get(index) for index in before.early)
        return {
            shard: next((n for n in numbers if self._unanswered[shard, n] > early[shard, n]), inf)
            for shard, numbers in self._numbers.items()
        }

    def _gone(self, before: _Configuration, taken: Operation) -> frozenset[int]:
        """An operation with an unknown outcome cannot follow one that began after its deadline."""
        if (late := self._late.get(taken.index)) is None:
            late = self._late[taken.index] = frozenset(
                o.index for o in self._updates if self._rules.deadline(o) < taken.call_time
            )
        return before.gone if late <= before.gone else before.gone | late


def _add_if_new(known: dict[Hashable, list[_Configuration]], new: _Configuration) -> bool:
    alike = known.setdefault((new.state, new.early), [])
    if any(_allows_as_much(other, new) for other in alike):
        return False
    alike[:] = [*(other for other in alike if not _allows_as_much(new, other)), new]
    return True


def _allows_as_much(one: _Configuration, other: _Configuration) -> bool:
    return one.gone <= other.gone and all(map(le, one.positions, other.positions))
