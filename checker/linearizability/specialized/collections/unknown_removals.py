"""Handle takes with unknown outcome, each of which may have removed any leftover item, or none.

A *leftover* item is one that no completed take returned. There are four attempts. The first, third
and fourth can accept, and the second and fourth can refute:

1. Ignore these takes. A linearization without them is a linearization of the history.
2. Give every leftover item a virtual take, available from the first invocation of a take with
   unknown outcome. This relaxes the history, so if it has no linearization, neither has the
   original.
3. Follow the linearization of the second attempt, but remove a leftover item only when it blocks
   the next operation. This succeeds if enough takes were invoked early enough.
4. Search over the set of removed items, starting with the empty set. The counterexample for a set
   stays valid unless one of the leftover items in it is removed too, so each such item gives a
   larger set to try. A set cannot have more items than there are takes. If every set is refuted,
   the counterexamples together refute the history.

Otherwise the engine declines. In general, assigning takes to items is a matching problem.
"""

from collections import deque
from collections.abc import Callable
from heapq import heappop, heappush
from typing import Final, Protocol

from msgspec import structs

lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted
lazy from gong.checker.linearizability.specialized.collections.lifetimes import (
    Contents,
    ItemEvent,
    ItemOperation,
    Lifetime,
    Role,
)
lazy from gong.checker.linearizability.specialized.contradiction import contradiction
lazy from gong.checker.linearizability.specialized.ranks import FOREVER
lazy from gong.checker.model import Model
lazy from gong.checker.models.priority_queue import rank

type Arrange = Callable[[Contents], list[ItemEvent] | Refuted]
"""A function that decides a history while ignoring its takes with unknown outcome."""


_SETS_MAX: Final = 200
"""The maximum number of sets that the fourth attempt tries."""


class CollectionState(Protocol):
    """The contents of a collection while a linearization is replayed."""

    def insert(self, item: Lifetime) -> None:
        """Add an item."""

    def blocker(self, item: Lifetime | None) -> Lifetime | None:
        """Return an item that must leave before `item` is next, or None if there is none.

        If `item` is None, return an item that must leave before the collection is empty.
        """

    def take(self, item: Lifetime) -> None:
        """Remove an item that has no blocker."""


def decide(
    contents: Contents, arrange: Arrange, state: Callable[[], CollectionState], model: Model
) -> Accepted | Refuted | Declined:
    """Decide a history that may contain takes with unknown outcome."""
    without = arrange(contents)
    stayed = [item for item in watched(contents.items) if not item.was_taken]
    if not isinstance(without, Refuted):
        return accepted(without)
    if not contents.crashed_takes or not stayed:
        return without
    relaxed = arrange(_relaxed(contents, stayed))
    if isinstance(relaxed, Refuted):
        return relaxed
    order = _with_crashed_takes(relaxed, contents.crashed_takes, state())
    if order is not None:
        return Accepted(order)
    return _search(contents, without, arrange, state, model) or Declined(
        "it is not known which items the takes with unknown outcome removed"
    )


def _search(
    contents: Contents,
    without: Refuted,
    arrange: Arrange,
    state: Callable[[], CollectionState],
    model: Model,
) -> Accepted | Refuted | None:
    """Run the fourth attempt, growing each refuted set by one item of its counterexample."""
    items: dict[int, Lifetime] = {}
    for item in watched(contents.items):
        if not item.was_taken:
            if item.insert.operation is None:
                return None  # a counterexample cannot name an initial item
            items[item.insert.operation.index] = item
    evidence: set[int] = set()
    todo: list[tuple[frozenset[int], Refuted]] = [(frozenset(), without)]
    seen: set[frozenset[int]] = set()
    is_open = False
    while todo:
        taken, refutation = todo.pop()
        in_the_way = refutation.counterexample.operations
        evidence.update(in_the_way)
        if len(taken) == len(contents.crashed_takes):
            continue
        for one in in_the_way:
            more = taken | {one}
            if one not in items or more in seen:
                continue
            if len(seen) == _SETS_MAX:
                return None
            seen.add(more)
            found = arrange(_relaxed(contents, [items[number] for number in more]))
            if isinstance(found, Refuted):
                todo.append((more, found))
                continue
            order = _with_crashed_takes(found, contents.crashed_takes, state())
            if order is not None:
                return Accepted(order)
            is_open = True
    if is_open:
        return None
    spans = [span for item in contents.items for span in item.spans()]
    known = [span.operation for span in (*spans, *contents.empties) if span.operation is not None]
    crashed = [span.operation for span in contents.crashed_takes if span.operation is not None]
    return contradiction(
        "taken by too few", [*(o for o in known if o.index in evidence), *crashed], model
    )


def accepted(events: list[ItemEvent]) -> Accepted:
    """Convert a linearization to the indices of its real operations."""
    operations = [event.span.operation for event in watched(events)]
    return Accepted([o.index for o in watched(operations) if o is not None])


def _relaxed(contents: Contents, taken: list[Lifetime]) -> Contents:
    """Return the history with a virtual take for each item in `taken`."""
    first = contents.crashed_takes[0].call
    chosen = set(map(id, taken))
    items = []
    for item in watched(contents.items):
        if id(item) not in chosen:
            items.append(item)
            continue
        call = max(first, *(span.call for span in (item.insert, *item.peeks)))
        items.append(structs.replace(item, take=ItemOperation(None, call, contents.horizon + 1)))
    return structs.replace(contents, items=items, crashed_takes=[])


def _with_crashed_takes(
    events: list[ItemEvent], crashed_takes: list[ItemOperation], state: CollectionState
) -> list[int] | None:
    """Replay `events`, using the earliest unused take whenever an item blocks the next operation.

    Return the resulting order, or None if no take is available in time.
    """
    real = [
        event for event in events if event.span.operation is not None or event.role is Role.INSERT
    ]
    earliest = [FOREVER]
    for event in watched(reversed(real)):
        earliest.append(min(earliest[-1], event.span.end))
    earliest.reverse()
    order: list[int] = []
    used = 0
    for position, event in enumerate(watched(real)):
        if event.role is Role.INSERT:
            assert event.item is not None
            state.insert(event.item)
        else:
            while (blocker := state.blocker(event.item)) is not None:
                if blocker.was_taken or used == len(crashed_takes):
                    return None
                if crashed_takes[used].call > earliest[position]:
                    return None
                crashed_take = crashed_takes[used].operation
                assert crashed_take is not None
                order.append(crashed_take.index)
                state.take(blocker)
                used += 1
            if event.role is Role.TAKE:
                assert event.item is not None
                state.take(event.item)
        if event.span.operation is not None:
            order.append(event.span.operation.index)
    return order


class QueueState:
    """The contents of a FIFO queue."""

    def __init__(self) -> None:
        self._items: deque[Lifetime] = deque()

    def insert(self, item: Lifetime) -> None:
        """Add the item at the back."""
        self._items.append(item)

    def blocker(self, item: Lifetime | None) -> Lifetime | None:
        """Return the front item unless it is `item`."""
        if not self._items or self._items[0] is item:
            return None
        return self._items[0]

    def take(self, item: Lifetime) -> None:
        """Remove the front item, which must be `item`."""
        taken = self._items.popleft()
        assert taken is item


class StackState:
    """The contents of a stack."""

    def __init__(self) -> None:
        self._items: list[Lifetime] = []

    def insert(self, item: Lifetime) -> None:
        """Push the item."""
        self._items.append(item)

    def blocker(self, item: Lifetime | None) -> Lifetime | None:
        """Return the top item unless it is `item`."""
        if not self._items or self._items[-1] is item:
            return None
        return self._items[-1]

    def take(self, item: Lifetime) -> None:
        """Pop the top item, which must be `item`."""
        taken = self._items.pop()
        assert taken is item


class PriorityQueueState:
    """The contents of a priority queue. Items of equal rank may leave in any order."""

    def __init__(self) -> None:
        self._items: list[tuple[float, bool, int, Lifetime]] = []
        self._taken: set[int] = set()

    def insert(self, item: Lifetime) -> None:
        """Add the item to the heap."""
        priority, is_bare = rank(item.value)
        heappush(self._items, (-priority, not is_bare, id(item), item))

    def blocker(self, item: Lifetime | None) -> Lifetime | None:
        """Return the greatest item if it is greater than `item`, or if `item` is None."""
        while self._items and id(self._items[0][3]) in self._taken:
            heappop(self._items)
        if not self._items:
            return None
        greatest = self._items[0][3]
        if item is not None and rank(greatest.value) <= rank(item.value):
            return None
        return greatest

    def take(self, item: Lifetime) -> None:
        """Mark the item as removed. `blocker` drops it from the heap later."""
        self._taken.add(id(item))
