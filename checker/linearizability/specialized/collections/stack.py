"""Check stacks whose items are distinct.

An item can be *peeled* if each of its operations has a moment that no other item covers, using the
tightened intervals of `lifetimes`. Its push, peeks and pop then cut the history into segments, and
every other item fits into one segment, either on top of the item or outside its lifetime. A
linearizable history always has such an item, namely one pushed onto the empty stack, and peeling an
item does not change whether the rest is linearizable. The history is therefore linearizable iff all
items can be peeled, in any order in which they become free. Items that cover no moment block
nothing.

The linearization is built during peeling. The remaining items do not cover the moments of peeled
items, so each lies between two adjacent such moments, and its own moments are chosen between them.

Items are tried in rounds, longest cover first. A round costs O(n log n), plus O(sqrt n) for each
cover that is longer than a block. Linearizable histories usually take one or two rounds, and there
are never more rounds than items.

The characterization is from Abdulla et al. (see `lifetimes`) and is proved independently here.
`tests/property` compares the engine with brute force.
"""

from functools import partial

lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted, with_evidence
lazy from gong.checker.linearizability.specialized.collections import unknown_removals
lazy from gong.checker.linearizability.specialized.collections.cover import Cover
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
lazy from gong.checker.linearizability.specialized.collections.line import EventList
lazy from gong.checker.linearizability.specialized.collections.stack_evidence import refute
lazy from gong.checker.model import Model
lazy from gong.history import Operation


class DistinctStack:
    """The engine for `stack` with distinct items."""

    name = "stack"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part` if no item is pushed twice. Unknown outcomes of pops may prevent it."""
        contents = gather(part, model, OperationNames("push", "pop"), list(model.initial))
        if not isinstance(contents, Contents):
            return contents
        return unknown_removals.decide(
            contents, lambda contents: _arrange(contents, model), unknown_removals.StackState, model
        )


def _arrange(contents: Contents, model: Model) -> list[ItemEvent] | Refuted:
    placed = place_empties(contents, model)
    if isinstance(placed, Refuted):
        return placed
    length = contents.horizon + 2
    line = EventList(length)
    for gap, span in sorted(placed, key=lambda entry: entry[0]):
        line.append(gap, ItemEvent(Role.EMPTY, span))
    covering = [item for item in watched(contents.items) if item.insert.end < item.take.call]
    cover = Cover(length, [(item.insert.end, item.take.call) for item in watched(covering)])
    left = sorted(covering, key=lambda item: item.insert.end - item.take.call)
    while left:
        stuck = [item for item in watched(left) if not _peel(item, cover, line)]
        if len(stuck) == len(left):
            return with_evidence(contents.operations(), model, partial(refute, stuck, model))
        left = stuck
    bursts = [
        (item.take.call, item)
        for item in watched(contents.items)
        if item.insert.end > item.take.call
    ]
    return line.with_bursts(
        [
            (moment, _events(item))
            for moment, item in watched(sorted(bursts, key=lambda burst: burst[0]))
        ]
    )


def _events(item: Lifetime) -> list[ItemEvent]:
    peeks = [ItemEvent(Role.PEEK, peek, item) for peek in item.peeks]
    return [
        ItemEvent(Role.INSERT, item.insert, item),
        *peeks,
        ItemEvent(Role.TAKE, item.take, item),
    ]


def _peel(item: Lifetime, cover: Cover, line: EventList) -> bool:
    """Place the item's operations at moments that no other item covers, or return False."""
    insert, take = item.insert, item.take
    if cover.first(insert.call, insert.end) is None or cover.first(take.call, take.end) is None:
        return False
    if not all(_is_free(peek, item, cover) for peek in item.peeks):
        return False
    cover.lift(insert.end, take.call)
    low, high = line.around(insert.end, take.call)
    pushed = cover.first(max(insert.call, low), insert.end)
    popped = cover.last(take.call, min(take.end, high + 1))
    assert pushed is not None
    assert popped is not None
    moments = [pushed]
    for peek in item.peeks:
        moment = cover.first(max(peek.call, pushed), min(peek.end, popped + 1))
        assert moment is not None
        moments.append(moment)
    events = _events(item)
    line.insert(insert.end, sorted(zip([*moments, popped], events, strict=True), key=_moment))
    return True


def _moment(placed: tuple[int, ItemEvent]) -> int:
    return placed[0]


def _is_free(peek: ItemOperation, item: Lifetime, cover: Cover) -> bool:
    first, last = item.insert.end, item.take.call
    return (
        cover.first(max(peek.call, first), min(peek.end, last), 1) is not None
        or cover.first(peek.call, min(peek.end, first)) is not None
        or cover.first(max(peek.call, last), peek.end) is not None
    )
