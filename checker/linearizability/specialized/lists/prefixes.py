"""Check append-only lists, whether or not the elements are distinct.

A list only grows, so every read returns a prefix of the longest read, which fixes the element at
each position. The greedy algorithm fills a position only at the response of an operation that needs
it, using the pending append of that element with the earliest response. Filling it earlier helps no
operation, and two pending equal appends can be exchanged so that the earlier response goes first.
Beyond the longest read, appends take effect in response order. There is therefore no linearization
if the list is already longer than a read's result at its invocation, or if no append is available
for a position.

The cost is O(n log n) plus the total length of all reads. A property test
compares the engine with brute force.
"""

from collections import defaultdict
from collections.abc import Hashable
from heapq import heappop, heappush

lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted
lazy from gong.checker.linearizability.specialized.contradiction import contradiction
lazy from gong.checker.linearizability.specialized.ranks import end
lazy from gong.checker.model import Model
lazy from gong.checker.models.append_list import tokens_of
lazy from gong.checker.values import token
lazy from gong.history import Operation


class ListPrefixes:
    """The engine for any `append-list` history."""

    name = "prefixes"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part`. Only a history with an invalid operation is declined."""
        reads = sorted(
            (o for o in watched(part) if o.f == "read" and o.return_ is not None), key=end
        )
        longest: tuple[Hashable, ...] = model.initial
        shown_by: list[Operation] = []
        """For each position after the initial elements, the first read that showed it."""
        for read in watched(reads):
            shown = tokens_of(read.output)
            if shown[: len(longest)] != longest[: len(shown)]:
                return contradiction("order disagreement", [*shown_by[-1:], read], model)
            if len(shown) > len(longest):
                shown_by += [read] * (len(shown) - len(longest))
                longest = shown
        appends = [operation for operation in watched(part) if operation.f == "append"]
        growth = _ListSweep(longest, len(model.initial))
        stuck = growth.play([*reads, *appends])
        if stuck is None:
            return Accepted(list(growth.order))
        until = max(map(end, [stuck, *shown_by[: growth.length - len(model.initial) + 1]]))
        return contradiction("no such prefix", [o for o in part if o.call < until], model)


class _ListSweep:
    def __init__(self, longest: tuple[Hashable, ...], length: int) -> None:
        self.length = length
        self.order: dict[int, None] = {}
        self._longest = longest
        self._appends: dict[Hashable, list[tuple[int, int]]] = defaultdict(list)
        """The pending appends of each element, as a heap of (response rank, index)."""
        self._reads: dict[int, list[int]] = defaultdict(list)
        """The pending reads, by the length that they wait for."""

    def play(self, operations: list[Operation]) -> Operation | None:
        """Run the greedy algorithm, and return the first operation it cannot place, or None."""
        events = [(o.call, o) for o in operations]
        events += [(o.return_, o) for o in operations if o.return_ is not None]
        events.sort(key=lambda event: event[0])
        for rank, operation in watched(events):
            if not (self._call if rank == operation.call else self._settle)(operation):
                return operation
        return None

    def _call(self, operation: Operation) -> bool:
        if operation.f == "append":
            heappush(self._appends[token(operation.value)], (end(operation), operation.index))
            return True
        length = len(operation.output or ())
        self._reads[length].append(operation.index)
        self._let_read()
        return length >= self.length

    def _settle(self, operation: Operation) -> bool:
        while operation.index not in self.order:
            is_read = self.length < len(self._longest)
            equals = self._appends[
                self._longest[self.length] if is_read else token(operation.value)
            ]
            if not equals:
                return False
            self.order[heappop(equals)[1]] = None
            self.length += 1
            self._let_read()
        return True

    def _let_read(self) -> None:
        self.order.update(dict.fromkeys(self._reads.pop(self.length, ())))
