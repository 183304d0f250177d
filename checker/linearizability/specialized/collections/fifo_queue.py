"""Check FIFO queues whose items are distinct, in O(n log n).

Item a is ahead of item b in the queue iff a is inserted first and reaches the front first. Using
the tightened intervals of `lifetimes`, a must therefore be ahead of b in two cases: an operation on
a precedes the insert of b in real time, or a *front operation* (a peek or take) on a precedes one
on b. The history is linearizable iff this relation is acyclic. An operation that found the queue
empty is placed at a moment that no item covers, and is then treated as an item that enters and
leaves at that moment.

The items are sorted topologically. An item can be removed when its insert is invoked before any
remaining insert has completed, and its front operations are invoked before any other item's front
operation has completed. The removal order is the queue order. If no item can be removed, each one
is blocked by the item whose insert completes first or by the item whose front operation completes
first; that last item may itself be blocked by the runner-up. Following these edges therefore leads
to a cycle of at most three items.

The condition on two items without peeks is from Henzinger, Sezgin and Vafeiadis, "Aspect-oriented
linearizability proofs" (CONCUR 2013). The treatment of peeks and the monitor follow Lee and Mathur
(see `lifetimes`). `tests/property` compares the engine with brute force.
"""

from collections.abc import Callable
from heapq import heapify, heappop, heappush

from msgspec import Struct

lazy from gong.checker.explain.findings import Ahead, QueueCycle, mention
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
    gather,
    place_empties,
)
lazy from gong.checker.model import Model
lazy from gong.history import Operation


class DistinctQueue:
    """The engine for `fifo-queue` with distinct items."""

    name = "fifo-queue"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part` if no item is inserted twice. Unknown outcomes of takes may prevent it."""
        contents = gather(part, model, OperationNames("enqueue", "dequeue"), list(model.initial))
        if not isinstance(contents, Contents):
            return contents
        return unknown_removals.decide(
            contents, lambda contents: _arrange(contents, model), unknown_removals.QueueState, model
        )


class _Entry(Struct, eq=False, gc=False):
    """An item, or a moment at which the queue is empty, with its time bounds."""

    item: Lifetime | None
    events: list[ItemEvent]
    """The front operations, in order."""
    insert_call: float
    insert_end: float
    front_call: float
    """The latest invocation of a front operation."""
    front_end: float
    """The earliest response of a front operation."""


def _entry(item: Lifetime) -> _Entry:
    events = [ItemEvent(Role.PEEK, peek, item) for peek in item.peeks]
    events.append(ItemEvent(Role.TAKE, item.take, item))
    ends = [event.span.end for event in events]
    return _Entry(item, events, item.insert.call, item.insert.end, item.take.call, min(ends))


def _arrange(contents: Contents, model: Model) -> list[ItemEvent] | Refuted:
    placed = place_empties(contents, model)
    if isinstance(placed, Refuted):
        return placed
    entries = [_entry(item) for item in watched(contents.items)]
    order = _sorted(entries)
    if isinstance(order, _Removal):
        cycle = order.cycle
        return with_evidence(contents.operations(), model, lambda: _refute(cycle(), model))
    if placed:
        for gap, span in placed:
            moment = gap + 0.5
            events = [ItemEvent(Role.EMPTY, span)]
            entries.append(_Entry(None, events, moment, moment, moment, moment))
        order = _sorted(entries)
        assert not isinstance(order, _Removal), "a moment that no item covers splits the history"
    return _merged(order)


def _sorted(entries: list[_Entry]) -> list[_Entry] | _Removal:
    """Return the queue order, or the state of the sort when no item can be removed."""
    removal = _Removal(entries)
    order: list[_Entry] = []
    for _ in watched(range(len(entries))):
        position = removal.next()
        if position is None:
            return removal
        order.append(entries[position])
    return order


class _Removal:
    def __init__(self, entries: list[_Entry]) -> None:
        self._entries = entries
        self._alive = [True] * len(entries)
        self._passed = [0] * len(entries)
        """For each entry, how many of the two removal conditions hold. Neither is ever undone."""
        self._ready: list[tuple[bool, int]] = []
        self._insert_ends = _heap(entries, lambda entry: entry.insert_end)
        self._front_ends = _heap(entries, lambda entry: entry.front_end)
        self._insert_calls = _heap(entries, lambda entry: entry.insert_call)
        self._front_calls = _heap(entries, lambda entry: entry.front_call)

    def next(self) -> int | None:
        """Remove and return an entry that no other must precede, or return None."""
        inserted = self._least(self._insert_ends)
        fronted = self._least(self._front_ends)
        self._pass(self._insert_calls, inserted[0])
        self._pass(self._front_calls, fronted[0])
        if self._ready:
            position = heappop(self._ready)[1]
        else:
            # The entry with the earliest front response may be blocked only by itself.
            position = fronted[1]
            entry = self._entries[position]
            if entry.insert_call > inserted[0] or entry.front_call > self._second(fronted)[0]:
                return None
        self._alive[position] = False
        return position

    def _pass(self, calls: list[tuple[float, int]], limit: float) -> None:
        while calls and calls[0][0] <= limit:
            position = heappop(calls)[1]
            self._passed[position] += 1
            if self._passed[position] == 2 and self._alive[position]:
                item = self._entries[position].item
                stays = item is not None and not item.was_taken
                heappush(self._ready, (stays, position))

    def _least(self, heap: list[tuple[float, int]]) -> tuple[float, int]:
        while not self._alive[heap[0][1]]:
            heappop(heap)
        return heap[0]

    def _second(self, first: tuple[float, int]) -> tuple[float, int]:
        top = heappop(self._front_ends)
        assert top == first
        while self._front_ends and not self._alive[self._front_ends[0][1]]:
            heappop(self._front_ends)
        second = self._front_ends[0] if self._front_ends else (float("inf"), -1)
        heappush(self._front_ends, top)
        return second

    def cycle(self) -> list[tuple[Lifetime, bool, Lifetime]]:
        """Return a cycle, as edges (earlier item, whether the inserts force it, later item)."""
        inserted = self._least(self._insert_ends)
        fronted = self._least(self._front_ends)
        second = self._second(fronted)
        position = self._alive.index(True)
        path: list[tuple[int, bool, int]] = []
        seen: dict[int, int] = {}
        while position not in seen:
            seen[position] = len(path)
            if self._entries[position].insert_call > inserted[0]:
                keeper, by_insertion = inserted[1], True
            else:
                keeper = fronted[1] if fronted[1] != position else second[1]
                by_insertion = False
            path.append((keeper, by_insertion, position))
            position = keeper
        items = [entry.item for entry in self._entries]
        cycle: list[tuple[Lifetime, bool, Lifetime]] = []
        for before, by_insertion, after in path[seen[position] :]:
            one, other = items[before], items[after]
            assert one is not None
            assert other is not None
            cycle.append((one, by_insertion, other))
        return cycle


def _heap(entries: list[_Entry], key: Callable[[_Entry], float]) -> list[tuple[float, int]]:
    heap = [(key(entry), position) for position, entry in enumerate(watched(entries))]
    heapify(heap)
    return heap


def _merged(order: list[_Entry]) -> list[ItemEvent]:
    """Merge the inserts and the front operations, each in queue order, into a linearization.

    An operation can come next if no remaining operation precedes it in real time. Front operations
    are preferred, so that the queue is empty when an operation needs it to be.
    """
    fronts = [
        (position, event, entry)
        for position, entry in enumerate(watched(order))
        for event in entry.events
    ]
    inserts_left = _suffix_minima([entry.insert_end for entry in watched(order)])
    fronts_left = _suffix_minima([_end(event, entry) for _, event, entry in watched(fronts)])
    events: list[ItemEvent] = []
    inserted = done = 0
    for _ in watched(range(len(order) + len(fronts))):
        if done == len(fronts):
            break
        limit = min(inserts_left[inserted], fronts_left[done])
        position, event, entry = fronts[done]
        if position < inserted and _call(event, entry) <= limit:
            events.append(event)
            done += 1
            continue
        entry = order[inserted]
        assert entry.insert_call <= limit
        inserted += 1
        if entry.item is not None:
            events.append(ItemEvent(Role.INSERT, entry.item.insert, entry.item))
    return events


def _end(event: ItemEvent, entry: _Entry) -> float:
    return event.span.end if event.item is not None else entry.front_end


def _call(event: ItemEvent, entry: _Entry) -> float:
    return event.span.call if event.item is not None else entry.front_call


def _suffix_minima(ends: list[float]) -> list[float]:
    minima = [float("inf")]
    for end in watched(reversed(ends)):
        minima.append(min(minima[-1], end))
    minima.reverse()
    return minima


def _refute(cycle: list[tuple[Lifetime, bool, Lifetime]], model: Model) -> Refuted:
    cycle.reverse()
    operations = [operation for item, _, _ in cycle for operation in item.operations()]
    steps = tuple(_ahead(one, by_insertion, other, model) for one, by_insertion, other in cycle)
    fronts = [operation for operation in operations if operation.f != "enqueue"]
    return refuted(
        "order cycle",
        max(fronts, key=lambda operation: operation.call),
        operations,
        QueueCycle(steps),
    )


def _ahead(one: Lifetime, by_insertion: bool, other: Lifetime, model: Model) -> Ahead:
    early: ItemOperation
    if by_insertion:
        early, late = one.first_return(), other.insert
    else:
        early = min([one.take, *one.peeks], key=lambda span: span.end)
        late = max(other.spans(), key=lambda span: span.call)
    return Ahead(
        one.value,
        other.value,
        by_insertion,
        None if early.operation is None else mention(early.operation, model),
        None if late.operation is None else mention(late.operation, model),
    )
