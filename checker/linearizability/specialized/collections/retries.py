"""Check queues in which most items are distinct, but producers resent some after a timeout.

The engine reduces such a history to one with distinct items, in two ways:

- To find an order, it guesses which copy of a resent item each take returned. A copy whose insert
  completed goes first, because otherwise a take with unknown outcome has to remove it. It is chosen
  unless it would overtake another item, be overtaken, or be present while the queue was empty.
- To find a violation, it leaves out all operations on resent items. Removing them from a valid order
  leaves a valid order, so a violation among the other items is a violation of the history.

If neither succeeds, the engine declines. Each takes as long as the engine for distinct items.
"""

from bisect import bisect_left
from collections.abc import Hashable
from typing import Final

from msgspec import Struct

lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted
lazy from gong.checker.linearizability.specialized.collections.fifo_queue import DistinctQueue
lazy from gong.checker.linearizability.specialized.collections.greedy_matching import (
    with_distinct_items,
)
lazy from gong.checker.linearizability.specialized.contradiction import contradiction
lazy from gong.checker.linearizability.specialized.ranks import end
lazy from gong.checker.model import Model
lazy from gong.checker.models.collection import Collection
lazy from gong.checker.values import token
lazy from gong.history import Operation

_COPIES_MAX: Final = 20
"""An item with more copies was not merely resent. The exact search suits such histories better."""


class _Item(Struct, gc=False):
    """The operations on one value, as positions in the history. Each list is sorted by return."""

    inserts: list[int] = []
    takes: list[int] = []
    peeks: list[int] = []


class RetriedQueue:
    """The engine for `fifo-queue` with a few copies of some items."""

    name = "fifo-queue"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part` if the guess is right, or if the violation needs no resent item."""
        assert isinstance(model, Collection)
        items = _items(part)
        resent = [item for item in watched(items.values()) if len(item.inserts) > 1]
        if model.initial or not 0 < max((len(i.inserts) for i in resent), default=0) <= _COPIES_MAX:
            return Declined("the history does not look like one with resent items")
        taken = _guess(part, items)
        if taken is not None:
            found = DistinctQueue().decide(with_distinct_items(part, model, taken), model)
            if isinstance(found, Accepted):
                return found
        for item in watched(resent):
            if len(item.takes) > len(item.inserts):
                shown = item.inserts + item.takes[: len(item.inserts) + 1]
                return contradiction("taken too often", [part[place] for place in shown], model)
        omitted = {place for item in resent for place in (*item.inserts, *item.takes, *item.peeks)}
        rest = [o for place, o in enumerate(watched(part)) if place not in omitted]
        found = DistinctQueue().decide(rest, model)
        return found if isinstance(found, Refuted) else Declined("the resent items matter")


def _items(part: list[Operation]) -> dict[Hashable, _Item]:
    """Group the operations by value. Those that found the queue empty have the value None."""
    items: dict[Hashable, _Item] = {None: _Item()}
    for place in watched(sorted(range(len(part)), key=lambda place: end(part[place]))):
        operation = part[place]
        if operation.f == "enqueue":
            items.setdefault(token(operation.value), _Item()).inserts.append(place)
        elif operation.return_ is not None:
            item = items.setdefault(token(operation.output), _Item())
            (item.takes if operation.f == "dequeue" else item.peeks).append(place)
    return items


def _guess(part: list[Operation], items: dict[Hashable, _Item]) -> dict[int, int] | None:
    """Map each take and peek of an item to an insert. Return None if there are too few inserts."""
    empty, placed = items[None], _Placed()
    real = [item for value, item in watched(items.items()) if value is not None]
    if any(len(i.takes) > len(i.inserts) or not i.inserts for i in watched(real)):
        return None
    certain = [(i.inserts[0], i.takes[0]) for i in real if len(i.inserts) == 1 and i.takes]
    certain += [(place, place) for place in empty.takes + empty.peeks]
    for insert, take in watched(sorted(certain, key=lambda pair: end(part[pair[1]]))):
        placed.add(part[insert], part[take])
    taken: dict[int, int] = {}
    for item in watched(real):
        inserts, takes = list(item.inserts), list(item.takes)
        for insert in item.inserts if len(inserts) > 1 else ():
            take_ = next((one for one in takes if placed.fits(part[insert], part[one])), None)
            if take_ is not None:
                taken[take_] = insert
                placed.add(part[insert], part[take_])
                inserts.remove(insert)
                takes.remove(take_)
        inserts.sort(key=lambda insert: part[insert].call)
        taken.update(zip(takes, inserts, strict=False))
        for peek in item.peeks:
            copies = [taken[take] for take in item.takes if end(part[take]) > part[peek].call]
            copies += sorted(inserts[len(takes) :], key=lambda insert: end(part[insert]))
            fitting = (copy for copy in copies if placed.fits(part[copy], part[peek]))
            taken[peek] = next(fitting, item.inserts[0])
    return taken


class _Placed:
    """The items whose insert and take are known."""

    def __init__(self) -> None:
        self._take_calls = _LatestCalls()
        self._insert_calls = _LatestCalls()

    def add(self, insert: Operation, take: Operation) -> None:
        self._take_calls.add(end(insert), take.call)
        self._insert_calls.add(end(take), insert.call)

    def fits(self, insert: Operation, take: Operation) -> bool:
        """Whether no item is certainly inserted before this one and taken after it, or vice versa."""
        return (
            insert.call < end(take)
            and self._take_calls.before(insert.call) < end(take)
            and self._insert_calls.before(take.call) < end(insert)
        )


class _LatestCalls:
    """Pairs of a return and a call. Only pairs that are records are kept, so both lists increase."""

    def __init__(self) -> None:
        self._returns: list[float] = [-1]
        self._calls: list[int] = [-1]

    def add(self, returned: float, call: int) -> None:
        at = bisect_left(self._returns, returned)
        if self._calls[at - 1] < call:
            until = bisect_left(self._calls, call, at)
            self._returns[at:until] = [returned]
            self._calls[at:until] = [call]

    def before(self, rank: int) -> int:
        """Return the latest call among the pairs whose return precedes `rank`."""
        return self._calls[bisect_left(self._returns, rank) - 1]
