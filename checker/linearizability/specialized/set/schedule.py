"""A greedy heuristic that often finds a linearization of a set's history.

An element is added or removed only at the response of an operation that needs the change, and the
change with the earliest response goes first. An observer takes effect as soon as the set matches its
result. This is the algorithm of `gong.checker.linearizability.specialized.toggles`, which is exact for
one element. Reads of the whole set can conflict, however: one may need an element removed that another
has yet to see. The other read then goes first, provided that the changes it needs do not set the first
one back. A failure proves nothing.

Each change costs one pass over the waiting reads.
"""

from collections.abc import Hashable
from heapq import heappop, heappush
from typing import Final

from msgspec import Struct

lazy from gong.checker.limits import check_time, watched
lazy from gong.checker.linearizability.specialized.ranks import end
lazy from gong.checker.linearizability.specialized.set.evidence import elements_of, kind_of
lazy from gong.checker.linearizability.specialized.toggles import ToggleKind
lazy from gong.checker.values import token
lazy from gong.history import Operation

_DEPTH_MAX: Final = 100
"""The limit on nested reads that let another go first. Python's stack overflows at about 400."""


class _Waiting(Struct, eq=False):
    """An observer that has been invoked and whose result does not match the set yet."""

    place: int
    wrong: set[Hashable]
    """The elements that must be added or removed for the result to match."""
    is_of_all: bool
    """True for a read of the whole set, and False for an operation on one element."""
    element: Hashable


def schedule(part: list[Operation], initial: frozenset[Hashable]) -> list[int] | None:
    """Return a linearization as positions in `part`, or None if none was found."""
    events = [(o.call, place) for place, o in enumerate(watched(part))]
    events += [(o.return_, place) for _, place in events if (o := part[place]).return_ is not None]
    events.sort()
    run = _SetSweep(part, initial)
    for rank, place in watched(events):
        if rank == part[place].call:
            run.call(place)
        elif not run.is_done[place] and not run.settle(place):
            return None
    return run.order


class _SetSweep:
    def __init__(self, part: list[Operation], initial: frozenset[Hashable]) -> None:
        self._part = part
        self._there = set(initial)
        self._changes: dict[tuple[Hashable, bool], list[tuple[int, int]]] = {}
        """Maps (element, whether it is an add) to a heap of the pending changes, by response."""
        self._waiting: dict[int, _Waiting] = {}
        self.order: list[int] = []
        self.is_done = [False] * len(part)

    def call(self, place: int) -> None:
        """Process an invocation."""
        operation = self._part[place]
        if operation.f == "read":
            if operation.return_ is not None:
                wrong = elements_of(operation.output) ^ self._there
                self._observe(_Waiting(place, wrong, is_of_all=True, element=None))
            return
        kind, element = kind_of(operation), token(operation.value)
        if kind is ToggleKind.UP or kind is ToggleKind.DOWN:
            heap = self._changes.setdefault((element, kind is ToggleKind.UP), [])
            heappush(heap, (end(operation), place))
        elif kind is not None:
            is_right = (element in self._there) is (kind is ToggleKind.IS_UP)
            wrong = set() if is_right else {element}
            self._observe(_Waiting(place, wrong, is_of_all=False, element=element))

    def settle(self, place: int) -> bool:
        """Make the operation take effect at its response, or return False if it cannot."""
        waiting = self._waiting.get(place)
        if waiting is not None:
            return self._satisfy(waiting, [place])
        element = token(self._part[place].value)
        # The operation is a change, and may need the opposite change first.
        return all(self.is_done[place] or self._flip(element, []) for _ in range(2))

    def _observe(self, waiting: _Waiting) -> None:
        if waiting.wrong:
            self._waiting[waiting.place] = waiting
        else:
            self._do(waiting.place)

    def _do(self, place: int) -> None:
        self.is_done[place] = True
        self.order.append(place)

    def _satisfy(self, waiting: _Waiting, before: list[int]) -> bool:
        """Make the changes that `waiting` needs. `before` lists the observers being served."""
        while not self.is_done[waiting.place]:
            element = min(waiting.wrong, key=repr)
            if not self._flip(element, before):
                return False
        return True

    def _flip(self, element: Hashable, before: list[int]) -> bool:
        """Toggle the element by its most urgent change, after reads that need it unchanged."""
        check_time()
        was_there = element in self._there
        minding = [other for other in self._waiting.values() if self._minds(other, element)]
        for other in sorted(minding, key=lambda one: len(one.wrong)):  # closest to matching first
            if self._minds(other, element) and self._may_go_first(other, before):
                self._satisfy(other, [*before, other.place])
        if (element in self._there) is not was_there:
            return True
        heap = self._changes.get((element, not was_there))
        if not heap:
            return False
        place = heappop(heap)[1]
        self._there ^= {element}
        self._do(place)
        for other in list(self._waiting.values()):
            if other.is_of_all or other.element == element:
                other.wrong ^= {element}
                if not other.wrong:
                    del self._waiting[other.place]
                    self._do(other.place)
        return True

    def _minds(self, other: _Waiting, element: Hashable) -> bool:
        return other.is_of_all and element not in other.wrong and other.place in self._waiting

    def _may_go_first(self, other: _Waiting, before: list[int]) -> bool:
        """Return whether `other` can be satisfied now without setting back a read in `before`."""
        if other.place in before or len(before) >= _DEPTH_MAX:
            return False
        later = [self._waiting[place] for place in before if place in self._waiting]
        return all(
            self._changes.get((element, element not in self._there))
            and all(element in one.wrong or not one.is_of_all for one in later)
            for element in other.wrong
        )
