"""Encode the states of several objects as one integer, for comparison and memoization.

Objects that are checked together have one combined state. Most steps change one object among many, so
the states are stored in a tree with shared nodes (hash-consing, which
`gong.checker.linearizability.search.table` does for one object). Equal stores have the same number, and
the cost of a step is the height of the tree. For up to 16 objects, the tree is a single tuple.
"""

from typing import Final

_ARITY: Final = 16
"""The children per node. A tuple of 16 is cheap to copy, and 4096 objects need three levels."""


class CombinedStates:
    """The combined states of `parts` objects, each numbered by the object's own table."""

    def __init__(self, parts: int) -> None:
        self._height = 1
        while _ARITY**self._height < parts:
            self._height += 1
        self._numbers: list[dict[tuple[int, ...], int]] = [{} for _ in range(self._height)]
        self._nodes: list[list[tuple[int, ...]]] = [[] for _ in range(self._height)]
        node = 0  # the initial state is 0 in every table
        for level in range(self._height):
            node = self._number(level, (node,) * _ARITY)
        self.initial: Final = node
        """The store in which every object is in its initial state."""

    def state(self, store: int, part: int) -> int:
        """Return the state of object `part` in `store`."""
        node = store
        for level in range(self._height - 1, -1, -1):
            node = self._nodes[level][node][part // _ARITY**level % _ARITY]
        return node

    def replace(self, store: int, part: int, state: int) -> int:
        """Return the store that equals `store` except that object `part` is in `state`."""
        path = [store]
        for level in range(self._height - 1, 0, -1):
            path.append(self._nodes[level][path[-1]][part // _ARITY**level % _ARITY])
        child = state
        for level in range(self._height):
            node = self._nodes[level][path[-1 - level]]
            place = part // _ARITY**level % _ARITY
            child = self._number(level, (*node[:place], child, *node[place + 1 :]))
        return child

    def _number(self, level: int, node: tuple[int, ...]) -> int:
        numbers = self._numbers[level]
        known = numbers.get(node)
        if known is None:
            numbers[node] = known = len(numbers)
            self._nodes[level].append(node)
        return known
