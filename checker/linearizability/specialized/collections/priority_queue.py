"""Check priority queues whose items are distinct. Priorities may be equal.

A peek or poll of an item needs a moment that no greater item covers, using the tightened intervals
of `lifetimes`. This condition is also sufficient. Give each item the shortest lifetime possible:
its poll takes the first such moment, each peek the last one up to the poll, and its insert the last
moment that precedes them all. This lifetime exceeds the time that the item covers only at moments
that greater items cover, which no lesser item can use anyway. The lifetimes therefore block no
operation, and the operations that share a moment can be ordered as follows:

    1. peeks and polls of items that were inserted earlier, the greatest first
    2. operations that found the queue empty
    3. items whose insert shares the moment with a peek or poll, the least first
    4. other inserts

The cost is O(n log n), plus O(sqrt n) to find a moment for each long operation. The condition is
from Lee and Mathur (see `lifetimes`), and the construction is gong's own. `tests/property` compares
the engine with brute force.
"""

from functools import partial
from heapq import heappop, heappush
from typing import Final

lazy from gong.checker.explain.findings import GreaterPresent, mention
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import (
    Accepted,
    Declined,
    Refuted,
    refuted,
    with_evidence,
)
lazy from gong.checker.linearizability.specialized.collections import unknown_removals
lazy from gong.checker.linearizability.specialized.collections.lifetimes import (
    Contents,
    ItemEvent,
    ItemOperation,
    Lifetime,
    OperationNames,
    Role,
    cover_of,
    gather,
    place_empties,
    shortest_cover,
)
lazy from gong.checker.model import Model
lazy from gong.checker.models.priority_queue import Rank, rank
lazy from gong.history import Operation

_BLOCK: Final = 256
"""The moments per block with a cached minimum: about the square root of a long history."""

_NOTHING: Final[Rank] = (float("-inf"), False)


class DistinctPriorityQueue:
    """The engine for `priority-queue` with distinct items."""

    name = "priority-queue"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part` if no item is inserted twice. Unknown outcomes of polls may prevent it."""
        (initial,) = model.initial
        contents = gather(part, model, OperationNames("insert", "poll"), list(initial))
        if not isinstance(contents, Contents):
            return contents
        return unknown_removals.decide(
            contents,
            lambda contents: _arrange(contents, model),
            unknown_removals.PriorityQueueState,
            model,
        )


def _arrange(contents: Contents, model: Model) -> list[ItemEvent] | Refuted:
    placed = place_empties(contents, model)
    if isinstance(placed, Refuted):
        return placed
    ceiling = _Ceiling(contents)
    keyed: list[tuple[int, int, Rank, int, int, ItemEvent]] = []
    for number, item in enumerate(watched(contents.items)):
        life = _moments_of(item, ceiling)
        if isinstance(life, ItemOperation):
            evidence = partial(_refute, contents, item, life, model)
            return with_evidence(contents.operations(), model, evidence)
        keyed += _keyed(item, life, number)
    # This is phase 2 in the module docstring. The sort keys are unique.
    keyed += [
        (gap, 2, _NOTHING, number, 0, ItemEvent(Role.EMPTY, span))
        for number, (gap, span) in enumerate(placed)
    ]
    keyed.sort(key=lambda entry: entry[:5])
    return [entry[5] for entry in keyed]


def _moments_of(item: Lifetime, ceiling: _Ceiling) -> list[int] | ItemOperation:
    """Return the moments of the insert, the peeks and the poll, or a span that has no moment."""
    own = rank(item.value)
    polled = ceiling.first(item.take, own)
    if polled is None:
        return item.take
    moments: list[int] = []
    for peek in item.peeks:
        moment = ceiling.last(peek, own, polled)
        if moment is None:
            return peek
        moments.append(moment)
    return [min([item.insert.end - 1, polled, *moments]), *moments, polled]


def _keyed(
    item: Lifetime, life: list[int], number: int
) -> list[tuple[int, int, Rank, int, int, ItemEvent]]:
    """Return the item's events with sort keys: moment, phase, rank, item, step in the item."""
    priority, is_bare = rank(item.value)
    inserted, fronts = life[0], life[1:]
    is_burst = inserted in fronts
    keyed: list[tuple[int, int, Rank, int, int, ItemEvent]] = []
    insert = ItemEvent(Role.INSERT, item.insert, item)
    keyed.append((inserted, 3 if is_burst else 4, (priority, is_bare), number, 0, insert))
    for place, (moment, span) in enumerate(zip(fronts, [*item.peeks, item.take], strict=True), 1):
        role = Role.TAKE if span is item.take else Role.PEEK
        if moment == inserted:
            key = (moment, 3, (priority, is_bare))
        else:
            key = (moment, 1, (-priority, not is_bare))
        is_take = len(fronts) if role is Role.TAKE else place
        keyed.append((*key, number, is_take, ItemEvent(role, span, item)))
    return keyed


class _Ceiling:
    """For each moment, the greatest rank of an item that is certainly present."""

    def __init__(self, contents: Contents) -> None:
        covers = [item for item in contents.items if item.insert.end < item.take.call]
        starts = sorted((item.insert.end, number) for number, item in enumerate(covers))
        self._ranks: list[Rank] = []
        heap: list[tuple[float, bool, int]] = []
        following = 0
        for moment in watched(range(contents.horizon + 1)):
            while following < len(starts) and starts[following][0] == moment:
                item = covers[starts[following][1]]
                priority, is_bare = rank(item.value)
                heappush(heap, (-priority, not is_bare, item.take.call))
                following += 1
            while heap and heap[0][2] <= moment:
                heappop(heap)
            self._ranks.append((-heap[0][0], not heap[0][1]) if heap else _NOTHING)
        ranks = self._ranks
        self._least = [min(ranks[at : at + _BLOCK]) for at in range(0, len(ranks), _BLOCK)]

    def first(self, span: ItemOperation, own: Rank) -> int | None:
        """Return the first moment of `span` that no item greater than `own` covers."""
        ranks = self._ranks
        moment, end = span.call, min(span.end, len(ranks))
        while moment < end:
            if moment % _BLOCK == 0 and self._least[moment // _BLOCK] > own:
                moment += _BLOCK
            elif ranks[moment] <= own:
                return moment
            else:
                moment += 1
        return None

    def last(self, span: ItemOperation, own: Rank, limit: int) -> int | None:
        """Return the last such moment that is no later than `limit`."""
        ranks = self._ranks
        moment = min(span.end - 1, limit)
        while moment >= span.call:
            if moment % _BLOCK == _BLOCK - 1 and self._least[moment // _BLOCK] > own:
                moment -= _BLOCK
            elif ranks[moment] <= own:
                return moment
            else:
                moment -= 1
        return None


def _refute(contents: Contents, item: Lifetime, span: ItemOperation, model: Model) -> Refuted:
    own = rank(item.value)
    greater = [
        other
        for other in contents.items
        if rank(other.value) > own and other.insert.end < other.take.call
    ]
    chain = shortest_cover(greater, span)
    operation = span.operation
    assert operation is not None, "no item covers a moment after the end of the history"
    evidence = [*item.operations(), *(o for other in chain for o in other.operations())]
    return refuted(
        "covered by greater items",
        operation,
        evidence,
        GreaterPresent(mention(operation, model), cover_of(chain, model)),
    )
