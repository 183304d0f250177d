"""A heuristic for queues and priority queues with duplicates: guess which take got which item.

Once takes are matched with inserts, equal items can be renamed apart and the engines for distinct items
apply. The matching is guessed while the history is replayed
(`gong.checker.linearizability.specialized.dive`). A take is deferred until its response, and an item's
position stays undecided until it is taken. An item can be taken if no item that is certainly present is
certainly ahead of it:

- in a queue, no remaining item's insert precedes this item's insert in real time;
- in a priority queue, no greater item's insert has completed.

If another item is in the way, it is first removed by a pending take of that value or by a take with
unknown outcome. If the engine for distinct items accepts the renamed history, its order is a
linearization. If it refutes it, another matching might still work. This engine therefore only
accepts or declines.

Stacks are not supported: an item's position depends on all items present when it was pushed, so
most guesses are wrong.
"""

from bisect import bisect_left, insort
from collections import Counter
from collections.abc import Hashable, Iterator
from typing import Final, Self

from msgspec import structs

lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import (
    Accepted,
    Declined,
    KeyEngine,
    Refuted,
)
lazy from gong.checker.linearizability.specialized.collections.fifo_queue import DistinctQueue
lazy from gong.checker.linearizability.specialized.collections.priority_queue import (
    DistinctPriorityQueue,
)
lazy from gong.checker.linearizability.specialized.dive import dive
lazy from gong.checker.linearizability.specialized.ranks import FOREVER, end
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.collection import Collection
lazy from gong.checker.models.priority_queue import rank
lazy from gong.checker.values import token
lazy from gong.history import Operation, Outcome

_WAYS_MAX: Final = 4
"""The number of equal items that are tried for one take."""

_DETOURS: Final = 5
_DETOURS_MIN: Final = 10_000
"""The budget for letting another take go first: `_DETOURS` per operation plus `_DETOURS_MIN`.

Using it up takes a few tenths of a second.
"""


class GreedyDuplicateMatching:
    """Renames equal items apart by a guess, and passes the result to the engine `distinct`."""

    def __init__(self, distinct: KeyEngine) -> None:
        self.name = distinct.name
        self._distinct = distinct

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Accept `part` if the guessed matching has a linearization, and otherwise decline."""
        assert isinstance(model, Collection)
        if any(model.initial if traits_of(model).is_ranked else map(repr, model.initial)):
            return Declined("there are duplicate items and initial items")
        last = dive(part, _Guess(_SharedFacts(part, model)))
        if last is None:
            return Declined("items are equal, and no order was found")
        found = self._distinct.decide(with_distinct_items(part, model, last.taken()), model)
        return (
            found
            if isinstance(found, Accepted)
            else Declined("the guessed matching of takes and items has no linearization")
        )


def for_fifo_queue() -> GreedyDuplicateMatching:
    """Return the engine for FIFO queues."""
    return GreedyDuplicateMatching(DistinctQueue())


def for_priority_queue() -> GreedyDuplicateMatching:
    """Return the engine for priority queues."""
    return GreedyDuplicateMatching(DistinctPriorityQueue())


def with_distinct_items(
    part: list[Operation], model: Collection, taken: dict[int, int]
) -> list[Operation]:
    """Return the history with a distinct value for each item, according to `taken`."""
    values = [token(operation.value) for operation in watched(part)]
    is_ranked = traits_of(model).is_ranked
    inserted = [values[n] for n, o in enumerate(part) if is_ranked and o.f == model.insert]
    # Compare full ranks, because 2 and [2, "a"] are ordered although their priority is equal.
    ranks = {found: number for number, found in enumerate(sorted({rank(v) for v in inserted}))}

    def name(place: int) -> object:
        return [ranks[rank(values[place])], place] if is_ranked else place

    horizon = 2 * max(max(o.call, o.return_ or 0) for o in part) + 2
    apart: list[Operation] = []
    for place, operation in enumerate(watched(part)):
        if operation.f == model.insert:
            apart.append(structs.replace(operation, value=name(place)))
        elif place not in taken:
            apart.append(operation)
        elif operation.return_ is not None:
            apart.append(structs.replace(operation, output=name(taken[place])))
        else:  # the take is now required and has a result, but its response time is unbounded
            apart.append(
                structs.replace(
                    operation,
                    output=name(taken[place]),
                    outcome=Outcome.OK,
                    return_=horizon + place,
                )
            )
    return apart


class _SharedFacts:
    """Data that all branches of the search share."""

    def __init__(self, part: list[Operation], model: Collection) -> None:
        self.part = part
        self.insert, self.take = model.insert, model.take
        self.is_fifo = traits_of(model).is_fifo
        self.values: list[Hashable] = [
            token(o.value if o.f == model.insert else o.output) for o in watched(part)
        ]
        self.ends = [end(operation) for operation in watched(part)]
        self.crashed_takes: list[int] = []
        """The takes with unknown outcome, in invocation order."""
        self.spare = Counter(
            value for o, value in zip(part, self.values, strict=True) if o.f == model.insert
        )
        """For each value, how many items are left over for takes with unknown outcome."""
        self.spare.subtract(
            value
            for o, value in zip(part, self.values, strict=True)
            if o.f == model.take and o.return_ is not None
        )
        self.detours_left = _DETOURS_MIN + _DETOURS * len(part)
        self.tried: set[tuple[int, Hashable]] = set()
        """The configurations already tried on the way to each operation.

        Reaching one again in a different order is pointless, because the search has backtracked
        from it.
        """
        inserts = sorted(
            (self.ends[place], o.call) for place, o in enumerate(part) if o.f == model.insert
        )
        self.returns = [returned for returned, _ in inserts]
        self.least_call = [FOREVER]
        """For the inserts in response order, the earliest invocation from each one onwards."""
        for _, call in reversed(inserts):
            self.least_call.append(min(call, self.least_call[-1]))
        self.least_call.reverse()


_Pairs = tuple[int, int, "_Pairs | None"]
"""A linked list of pairs: an operation, and the item that it took or saw."""


class _Guess:
    """One branch of the search: the items present, the pending operations and the matching."""

    def __init__(self, known: _SharedFacts) -> None:
        self.known = known
        self.items: list[tuple[int, int]] = []
        """The items not yet taken, ordered by the response of their insert."""
        self.takes: list[tuple[int, int]] = []
        """The pending takes that returned an item, in response order."""
        self.looks: list[int] = []
        self.empties: list[int] = []
        self.front: int | None = None
        """The item that a peek saw at the front, which must be taken next."""
        self.crashed_takes = 0, 0
        """How many takes with unknown outcome have been invoked, and how many have been used."""
        self.spent: dict[Hashable, int] = {}
        """How many items of each value those takes have removed."""
        self.mixed = 0
        self.pairs: _Pairs | None = None

    def taken(self) -> dict[int, int]:
        """Map each take or peek to the insert of the item that it returned."""
        found: dict[int, int] = {}
        pairs = self.pairs
        while pairs is not None:
            place, item, pairs = pairs
            found[place] = item
        return found

    def call(self, place: int) -> bool:
        """Process an invocation."""
        known = self.known
        operation = known.part[place]
        if operation.f == known.insert:
            insort(self.items, (known.ends[place], place))
        elif operation.return_ is None:
            if operation.f == known.take:
                called, used = self.crashed_takes
                if called == len(known.crashed_takes):  # otherwise another branch has recorded it
                    known.crashed_takes.append(place)
                self.crashed_takes = called + 1, used
        elif operation.output is None:
            if not self.is_empty(operation.call):
                self.empties.append(place)
        elif operation.f == known.take:
            insort(self.takes, (known.ends[place], place))
        elif self.front is not None and known.values[self.front] == known.values[place]:
            self.pairs = place, self.front, self.pairs
        else:
            self.looks.append(place)
            self.satisfy_peeks(operation.call)
        return True

    def is_settled(self, place: int) -> bool:
        """Return whether the operation needs no step. An insert needs one only if others wait."""
        known = self.known
        operation = known.part[place]
        if operation.f == known.insert:
            is_idle = not self.empties
            if not known.is_fifo:
                is_idle = is_idle and not self.takes and not self.looks
            return is_idle or (known.ends[place], place) not in self.near(place)
        if operation.output is None:
            return place not in self.empties
        if operation.f == known.take:
            return (known.ends[place], place) not in self.takes
        return place not in self.looks

    def near(self, place: int) -> list[tuple[int, int]]:
        at = bisect_left(self.items, (self.known.ends[place], place))
        return self.items[at : at + 1]

    def key(self) -> Hashable:
        """Return a key for the items taken and the operations still pending."""
        return self.mixed, self.front, self.crashed_takes, tuple(self.looks), tuple(self.empties)

    def steps(self, place: int) -> Iterator[tuple[Self, bool]]:
        """Yield the branches that take the returned item, or remove an item in its way."""
        known = self.known
        operation, now = known.part[place], known.ends[place]
        if operation.f == known.insert:
            yield from ((play, True) for play in self.ways_to_insert(now))
            return
        if operation.output is None:
            if self.is_empty(now):
                play = self.copy()
                play.empties.clear()
                yield play, True
                return
            yield from self.steps_around(place, now, None)
            return
        wanted = known.values[place]
        there = self.available(now)
        for item in [item for item in there if known.values[item] == wanted][:_WAYS_MAX]:
            play = self.copy()
            if operation.f == known.take:
                play.remove(item, place, now)
            else:
                play.see(item)
                if known.is_fifo:  # in a priority queue, a greater item may still overtake it
                    play.front = item
            yield play, True
        yield from self.steps_around(place, now, wanted)

    def steps_around(self, place: int, now: int, wanted: Hashable) -> Iterator[tuple[Self, bool]]:
        """Yield the branches in which another take goes first."""
        values = self.known.values
        others = {values[item]: item for item in reversed(self.available(now))}
        others.pop(wanted, None)
        crashed_takes = {
            values[crashed_take]: crashed_take for _, crashed_take in reversed(self.takes)
        }
        ways = [
            (item, crashed_takes[value]) for value, item in others.items() if value in crashed_takes
        ]
        called, used = self.crashed_takes
        if used < called:
            crashed = self.known.crashed_takes[used]
            ways += [
                (item, crashed)
                for value, item in others.items()
                if value not in crashed_takes and self.spent.get(value, 0) < self.known.spare[value]
            ]
        for item, crashed_take in ways:
            self.known.detours_left -= 1
            if self.known.detours_left < 0:
                return
            play = self.copy()
            play.remove(item, crashed_take, now)
            been_here = place, play.key()
            if been_here not in self.known.tried:
                self.known.tried.add(been_here)
                yield play, play.is_settled(place)

    def ways_to_insert(self, now: int) -> Iterator[Self]:
        """Before an insert completes, let pending takes remove the items it would block."""
        play = self.copy()
        play.satisfy_peeks(now - 1)
        values = play.known.values
        is_changed = True
        while is_changed and play.takes:
            is_changed = False
            there = {values[item]: item for item in reversed(play.available(now - 1))}
            for _, crashed_take in play.takes:
                if values[crashed_take] in there:
                    play.remove(there[values[crashed_take]], crashed_take, now - 1)
                    is_changed = True
                    break
        yield play
        yield self.copy()

    def available(self, now: int) -> list[int]:
        """Return the items that can be taken next, the most promising first."""
        if self.front is not None:
            return [self.front]
        if not self.items:
            return []
        known, items = self.known, self.items
        part = known.part
        if known.is_fifo:
            first = items[0][0]
            found = []
            for returned, place in items:
                if part[place].call < first:
                    found.append(place)
                elif known.least_call[bisect_left(known.returns, returned)] > first:
                    break
            return found
        returned = bisect_left(items, (now, 0))
        pending = [place for _, place in items[returned:] if part[place].call < now]
        ranks = [rank(known.values[place]) for _, place in items[:returned]]
        greatest = max(ranks, default=(float("-inf"), False))
        found = [place for (_, place), one in zip(items, ranks, strict=False) if one == greatest]
        return found + [place for place in pending if rank(known.values[place]) >= greatest]

    def is_empty(self, now: int) -> bool:
        """Return whether the collection can be empty at rank `now`."""
        return self.front is None and (not self.items or self.items[0][0] > now)

    def copy(self) -> Self:
        play = type(self)(self.known)
        play.items, play.takes = self.items.copy(), self.takes.copy()
        play.looks, play.empties = self.looks.copy(), self.empties.copy()
        play.front, play.crashed_takes, play.spent = self.front, self.crashed_takes, self.spent
        play.mixed, play.pairs = self.mixed, self.pairs
        return play

    def satisfy_peeks(self, now: int) -> None:
        """Satisfy the pending peeks. In a queue this would fix the next item, so it is deferred."""
        if self.looks and not self.known.is_fifo:
            for item in self.available(now):
                self.see(item)

    def see(self, item: int) -> None:
        """Satisfy the pending peeks that returned this item's value."""
        values = self.known.values
        for place in [place for place in self.looks if values[place] == values[item]]:
            self.looks.remove(place)
            self.pairs = place, item, self.pairs

    def remove(self, item: int, crashed_take: int, now: int) -> None:
        """Let the take `crashed_take` remove `item`."""
        known = self.known
        self.see(item)
        key = known.ends[item], item
        del self.items[bisect_left(self.items, key)]
        if known.part[crashed_take].return_ is None:
            called, used = self.crashed_takes
            self.crashed_takes = called, used + 1
            value = known.values[item]
            self.spent = {**self.spent, value: self.spent.get(value, 0) + 1}
        else:
            del self.takes[bisect_left(self.takes, (known.ends[crashed_take], crashed_take))]
        self.pairs = crashed_take, item, self.pairs
        self.mixed ^= hash((item, 1)) ^ hash((crashed_take, 2))
        self.front = None
        self.satisfy_peeks(now)
        if self.empties and self.is_empty(now):
            self.empties.clear()
