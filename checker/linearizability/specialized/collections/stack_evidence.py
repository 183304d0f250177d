"""Explain a stack violation by a small set of items that block each other.

Every item that could not be peeled has an operation that other items cover completely. Start from
one item, add the fewest items that cover its operation, and repeat for each added item. The
resulting closed set is a violation on its own. Items that it does not need are then removed.
"""

from collections.abc import Iterable
from typing import Final

lazy from gong.checker.explain.findings import Blocked, NoBottomItem, mention
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import Refuted, refuted
lazy from gong.checker.linearizability.specialized.collections.lifetimes import (
    ItemOperation,
    Lifetime,
    cover_of,
)
lazy from gong.checker.model import Model

_STARTS: Final = 12
"""The number of starting items. The smallest closure is kept; most starts give the same one."""


def refute(stuck: list[Lifetime], model: Model) -> Refuted:
    """Build the counterexample from items of which none can be peeled."""
    by_begin = sorted(stuck, key=lambda item: item.insert.end)
    step = max(1, len(stuck) // _STARTS)
    cores = [_closure(item, by_begin) for item in stuck[::-1][::step]]
    core = _least(min(cores, key=len))
    operations = [operation for item in core for operation in item.operations()]
    items = []
    for item in core:
        span, cover = _kept(item, core)
        what = None if span.operation is None else mention(span.operation, model)
        items.append(Blocked(item.value, what, span is item.insert, cover_of(cover, model)))
    later = [operation for operation in operations if operation.f != "push"] or operations
    return refuted(
        "items in each other's way",
        max(later, key=lambda operation: operation.call),
        operations,
        NoBottomItem(tuple(items)),
    )


def _closure(start: Lifetime, items: list[Lifetime]) -> list[Lifetime]:
    """Return a set that contains `start` and in which every item is blocked by other members."""
    closed: dict[int, Lifetime] = {id(start): start}
    todo = [start]
    for item in todo:
        found = _keeping(item, list(closed.values()))
        if found is None:
            found = _keeping(item, items)
        assert found is not None, "every remaining item is blocked by other remaining items"
        for other in found[1]:
            if id(other) not in closed:
                closed[id(other)] = other
                todo.append(other)
    return list(closed.values())


def _keeping(
    item: Lifetime, items: Iterable[Lifetime]
) -> tuple[ItemOperation, list[Lifetime]] | None:
    """Return the operation of `item` that the fewest other items cover, and those items.

    Return None if no operation of `item` is covered.
    """
    best: tuple[ItemOperation, list[Lifetime]] | None = None
    for span in item.spans():
        chain = _chain(span, item, items)
        if chain is not None and (best is None or len(chain) < len(best[1])):
            best = span, chain
    return best


def _chain(span: ItemOperation, item: Lifetime, items: Iterable[Lifetime]) -> list[Lifetime] | None:
    """Return the fewest other items that cover all moments of `span`, or None."""
    near = [
        other
        for other in watched(items)
        if other is not item and other.take.call > span.call and other.insert.end < span.end
    ]
    chain: list[Lifetime] = []
    moment = span.call
    while moment < span.end:
        reach = [other for other in near if other.insert.end <= moment]
        if not reach:
            return None
        chain.append(max(reach, key=lambda other: other.take.call))
        if chain[-1].take.call <= moment:
            return None
        moment = chain[-1].take.call
    return chain


def _kept(item: Lifetime, items: list[Lifetime]) -> tuple[ItemOperation, list[Lifetime]]:
    found = _keeping(item, items)
    assert found is not None
    return found


def _least(core: list[Lifetime]) -> list[Lifetime]:
    """Remove items for as long as some of the rest still block each other."""
    for item in list(core):
        rest = _stuck([other for other in core if other is not item])
        if rest:
            core = rest
    return core


def _stuck(items: list[Lifetime]) -> list[Lifetime]:
    """Return the items that remain when no more can be peeled."""
    while True:
        kept = [item for item in items if _keeping(item, items) is not None]
        if len(kept) == len(items):
            return kept
        items = kept
