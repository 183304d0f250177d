"""A graph of precedence constraints, with topological sorting and cycle detection."""

from collections import deque
from collections.abc import Hashable, Iterable, Sequence
from itertools import pairwise
from typing import Final

lazy from gong.checker.limits import check_limits

_BETWEEN_LOOKS: Final = 4096
"""The number of nodes sorted between two checks of the limits, which takes milliseconds."""


class _Moment:
    """An auxiliary node for a point in time between two events. It is compared by identity."""

    __slots__ = ()


class PrecedenceGraph[Name: Hashable]:
    """A set of precedence constraints on operations, each of which has a `Name`.

    Sorting takes linear time. The result depends only on the order in which constraints are added.
    """

    def __init__(self) -> None:
        self._after: Final[dict[Name | _Moment, list[Name | _Moment]]] = {}
        """The direct successors of each node."""

    def add(self, first: Name | _Moment, second: Name | _Moment) -> None:
        """Require that `first` precedes `second`."""
        after = self._after
        following = after.get(first)
        if following is None:
            after[first] = [second]
        else:
            following.append(second)
        if second not in after:
            after[second] = []

    def add_chain(self, names: Sequence[Name]) -> None:
        """Require that each of `names` precedes the next."""
        for name in names[:1]:
            self._after.setdefault(name, [])
        for first, second in pairwise(names):
            self.add(first, second)

    def add_real_time(self, events: Iterable[tuple[bool, Name]]) -> None:
        """Add real-time order from `events`: responses (True) and invocations (False).

        To avoid storing every pair, the responses form a chain of auxiliary nodes, and each
        operation is linked between two of them.
        """
        latest = None
        for is_answer, name in events:
            if is_answer:
                moment = _Moment()
                if latest is not None:
                    self.add(latest, moment)
                self.add(name, moment)
                latest = moment
            elif latest is not None:
                self.add(latest, name)

    def order(self) -> list[Name] | None:
        """Return an order that satisfies every constraint, or None if there is none."""
        found, left = self._sorted()
        return None if left else [node for node in found if not isinstance(node, _Moment)]

    def cycle(self) -> list[Name]:
        """Return the operations on a cycle of constraints, or an empty list if there is none."""
        _, left = self._sorted()
        if not left:
            return []
        # Every remaining node has a remaining predecessor, so walk backwards until a node repeats.
        predecessor = {
            following: node for node in left for following in self._after[node] if following in left
        }
        node = next(iter(left))
        path: dict[Name | _Moment, None] = {}
        while node not in path:
            path[node] = None
            node = predecessor[node]
        places = list(path)
        cycle = reversed(places[places.index(node) :])
        return [node for node in cycle if not isinstance(node, _Moment)]

    def _sorted(self) -> tuple[list[Name | _Moment], dict[Name | _Moment, int]]:
        """Return the nodes that can be sorted and the remaining nodes (Kahn 1962)."""
        left = dict.fromkeys(self._after, 0)
        for nodes in self._after.values():
            for node in nodes:
                left[node] += 1
        free = deque(node for node, count in left.items() if count == 0)
        found: list[Name | _Moment] = []
        while free:
            if len(found) % _BETWEEN_LOOKS == 0:
                check_limits()
            node = free.popleft()
            del left[node]
            found.append(node)
            for following in self._after[node]:
                left[following] -= 1
                if left[following] == 0:
                    free.append(following)
        return found, left
