"""Compute when each item of a queue, stack or priority queue was certainly present.

An *insert* is an enqueue, push or insert, and a *take* is a dequeue, pop or poll. Each item is
inserted once and taken at most once. Two facts follow from one item's operations alone:

- Its insert takes effect first and its take last. The operations' intervals are *tightened*
  accordingly, and an interval that becomes empty refutes the history.
- From the tightened response of its insert to the tightened invocation of its take, the item is
  certainly present: it *covers* that time. An item that is never taken gets a virtual take after
  the end of the history.

An operation that found the collection empty needs a moment that no item covers. That is also
sufficient, because at such a moment the items split into those that can be gone by then and those
that can arrive later. This holds whatever order the collection keeps.

A *gap* is the moment between two adjacent ranks, and is numbered like the first of them. Ranks are
renumbered from zero for each object. The initial items are inserted first, in sequence.

The approach follows Z. H. Lee and U. Mathur, "Efficient decrease-and-conquer linearizability
monitoring", OOPSLA 2025 (arXiv 2410.04581), and P. A. Abdulla et al., "Efficient linearizability
monitoring", PLDI 2025 (arXiv 2509.17795), and is derived independently here. Neither paper handles
operations with unknown outcome.
"""

from bisect import bisect_right
from collections.abc import Hashable, Iterator
from enum import Enum
from typing import ClassVar

from msgspec import Struct

lazy from gong.checker.explain.findings import (
    NeverEmpty,
    NeverInserted,
    OutOfOrder,
    Presence,
    TakenTwice,
    mention,
    precedence,
)
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import Declined, Refuted, refuted
lazy from gong.checker.linearizability.specialized.ranks import FOREVER, end
lazy from gong.checker.model import Model
lazy from gong.checker.values import show, token
lazy from gong.history import Operation


class ItemOperation(Struct, gc=False):
    """An operation on one item, with the ranks between which it took effect."""

    operation: Operation | None
    """None for a virtual operation: the insert of an initial item, or the take of a leftover one.
    """
    call: int
    end: int


class Lifetime(Struct, eq=False, gc=False):
    """The operations on one item."""

    value: Hashable
    insert: ItemOperation
    take: ItemOperation
    peeks: list[ItemOperation]
    was_taken: bool

    def spans(self) -> list[ItemOperation]:
        """Return the item's spans in an order in which they can take effect."""
        return [self.insert, *self.peeks, self.take]

    def first_return(self) -> ItemOperation:
        """Return the span from whose response on the item is certainly present."""
        # Tightening copies bounds between spans. On a tie, prefer the span that had the bound
        # first.
        return min([self.take, *self.peeks, self.insert], key=lambda span: span.end)

    def last_call(self) -> ItemOperation:
        """Return the span until whose invocation the item is certainly present."""
        return max([*self.peeks, self.take], key=lambda span: span.call)

    def operations(self) -> list[Operation]:
        """Return the operations that bound the item's lifetime, including at most two peeks."""
        peeks = self.peeks
        if len(peeks) > 2:
            peeks = [min(peeks, key=_end), max(peeks, key=_call)]
        spans = [self.insert, *peeks, self.take]
        return [span.operation for span in spans if span.operation is not None]


def _end(span: ItemOperation) -> int:
    return FOREVER if span.operation is None else end(span.operation)


def _call(span: ItemOperation) -> int:
    return -1 if span.operation is None else span.operation.call


class Role(Enum):
    """What an operation does to its item."""

    INSERT = 0
    PEEK = 1
    TAKE = 2
    EMPTY = 3


class ItemEvent(Struct, eq=False, gc=False):
    """One step of a linearization."""

    role: Role
    span: ItemOperation
    item: Lifetime | None = None
    """None for an operation that found the collection empty."""


class Contents(Struct):
    """The history of one collection, grouped by item."""

    items: list[Lifetime]
    empties: list[ItemOperation]
    """The operations that found the collection empty."""
    crashed_takes: list[ItemOperation]
    """The takes with unknown outcome, in invocation order."""
    horizon: int
    """A rank after the whole history, at which the leftover items are taken."""

    def operations(self) -> Iterator[Operation]:
        """Yield the operations on the items."""
        return (operation for item in self.items for operation in item.operations())


class OperationNames(Struct):
    """What a model calls its operations."""

    insert: str
    take: str
    peek: ClassVar[str] = "peek"


def gather(
    part: list[Operation], model: Model, names: OperationNames, initial: list[Hashable]
) -> Contents | Refuted | Declined:
    """Group the operations by item and tighten their intervals."""
    calls = [operation.call for operation in watched(part)]
    calls += [o.return_ for o in watched(part) if o.return_ is not None]
    order = sorted(calls)
    first = 2 * len(initial)
    rank = {at: number for number, at in enumerate(watched(order), start=first)}
    rank[FOREVER] = FOREVER
    horizon = first + len(order)
    imagined = ItemOperation(None, horizon, horizon + 1)
    items = {
        value: Lifetime(
            value, ItemOperation(None, 2 * position, 2 * position + 1), imagined, [], False
        )
        for position, value in enumerate(initial)
    }
    if len(items) < len(initial):
        return Declined("an item is in the initial state twice")
    empties: list[ItemOperation] = []
    crashed_takes: list[ItemOperation] = []
    looks: dict[Hashable, list[ItemOperation]] = {}
    for operation in watched(part):
        span = ItemOperation(operation, rank[operation.call], rank[end(operation)])
        if operation.f == names.insert:
            value = token(operation.value)
            if value in items:
                return Declined(f"{show(value)} is inserted more than once")
            items[value] = Lifetime(value, span, imagined, [], False)
        elif operation.return_ is None:
            if operation.f == names.take:
                crashed_takes.append(span)
        elif operation.output is None:
            empties.append(span)
        else:
            looks.setdefault(token(operation.output), []).append(span)
    wrong = _attach(items, looks, model, names)
    if wrong is not None:
        return wrong
    # Drop an insert with unknown outcome if its item was never observed: it enables nothing.
    kept = [
        item for item in watched(items.values()) if item.insert.end < FOREVER or item.value in looks
    ]
    for item in watched(kept):
        wrong = _tighten(item, model)
        if wrong is not None:
            return wrong
    crashed_takes.sort(key=lambda span: span.call)
    return Contents(kept, empties, crashed_takes, horizon)


def _attach(
    items: dict[Hashable, Lifetime],
    looks: dict[Hashable, list[ItemOperation]],
    model: Model,
    names: OperationNames,
) -> Refuted | None:
    """Attach each take and peek to the item that it returned."""
    for value, spans in watched(looks.items()):
        item = items.get(value)
        for span in spans:
            operation = span.operation
            assert operation is not None
            if item is None:
                found = NeverInserted(mention(operation, model), value)
                return refuted("never inserted", operation, [], found)
            if operation.f != names.take:
                item.peeks.append(span)
                continue
            if item.was_taken:
                other = item.take.operation
                assert other is not None
                return refuted(
                    "taken twice",
                    max(operation, other, key=lambda taken: taken.call),
                    [operation, other, *item.operations()],
                    TakenTwice(mention(other, model), mention(operation, model), value),
                )
            item.take, item.was_taken = span, True
    return None


def _tighten(item: Lifetime, model: Model) -> Refuted | None:
    """Shrink the item's intervals so that its insert comes first and its take last."""
    insert, take = item.insert, item.take
    spans = item.spans()
    first = min(spans, key=lambda span: span.end)
    if first.end < insert.call:
        return _refute_order(insert, first, item, model)
    last = max(spans[:-1], key=lambda span: span.call)
    if take.end < last.call:
        return _refute_order(last, take, item, model)
    item.insert = ItemOperation(insert.operation, insert.call, min(insert.end, first.end))
    item.take = ItemOperation(take.operation, max(take.call, last.call), take.end)
    item.peeks = [
        ItemOperation(peek.operation, max(peek.call, insert.call), min(peek.end, take.end))
        for peek in sorted(item.peeks, key=lambda peek: peek.call)
    ]
    return None


def _refute_order(
    needed: ItemOperation, early: ItemOperation, item: Lifetime, model: Model
) -> Refuted:
    """Report that `early` precedes `needed` in real time, although it must take effect later."""
    assert early.operation is not None
    assert needed.operation is not None
    is_inserted = needed.operation is item.insert.operation
    times = precedence(early.operation, needed.operation, model)
    return refuted(
        "item out of order",
        early.operation,
        [needed.operation, *item.operations()],
        OutOfOrder(times, item.value, is_inserted),
    )


def covered(items: list[Lifetime]) -> list[tuple[int, int, list[Lifetime]]]:
    """Return the covered time as sorted, disjoint intervals [first, last) of gaps.

    Each interval comes with items that cover it, each reaching further than the previous one.
    """
    ordered = sorted(
        (item for item in watched(items) if item.insert.end < item.take.call),
        key=lambda item: item.insert.end,
    )
    stretches: list[tuple[int, int, list[Lifetime]]] = []
    for item in watched(ordered):
        begin, last = item.insert.end, item.take.call
        if not stretches or begin > stretches[-1][1]:
            stretches.append((begin, last, [item]))
        elif last > stretches[-1][1]:
            chain = stretches[-1][2]
            chain.append(item)
            stretches[-1] = (stretches[-1][0], last, chain)
    return stretches


def place_empties(contents: Contents, model: Model) -> list[tuple[int, ItemOperation]] | Refuted:
    """Assign an uncovered gap to each operation that found nothing, or refute the history."""
    stretches = covered(contents.items)
    begins = [begin for begin, _, _ in stretches]
    placed: list[tuple[int, ItemOperation]] = []
    for span in watched(contents.empties):
        gap = span.call
        at = bisect_right(begins, gap) - 1
        if at >= 0 and gap < stretches[at][1]:
            gap = stretches[at][1]  # the first gap after the interval, since intervals never touch
        if gap >= span.end:
            chain = shortest_cover(stretches[at][2], span)
            assert span.operation is not None
            return refuted(
                "covered by items",
                span.operation,
                [operation for item in chain for operation in item.operations()],
                NeverEmpty(mention(span.operation, model), cover_of(chain, model)),
            )
        placed.append((gap, span))
    return placed


def shortest_cover(items: list[Lifetime], span: ItemOperation) -> list[Lifetime]:
    """Return the fewest items that cover all gaps of `span`, which `items` must cover."""
    chain: list[Lifetime] = []
    gap = span.call
    while gap < span.end:
        best = max(
            (item for item in watched(items) if item.insert.end <= gap),
            key=lambda item: item.take.call,
        )
        chain.append(best)
        gap = best.take.call
    return chain


def cover_of(chain: list[Lifetime], model: Model) -> tuple[Presence, ...]:
    """Describe the interval during which each item was certainly present."""
    return tuple(_inside(item, model) for item in chain)


def _inside(item: Lifetime, model: Model) -> Presence:
    first, last = item.first_return().operation, item.last_call().operation
    return Presence(
        item.value,
        None if first is None else mention(first, model),
        None if last is None else mention(last, model),
    )
