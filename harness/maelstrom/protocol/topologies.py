"""The topologies that the broadcast workload suggests to the nodes. They do not restrict links."""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from math import ceil, sqrt
from typing import Final


def _line(node: int, count: int) -> Iterable[int]:
    return node - 1, node + 1


def _grid(node: int, count: int) -> Iterable[int]:
    width = ceil(sqrt(count))
    in_row = (other for other in (node + 1, node - 1) if other // width == node // width)
    return node + width, node - width, *in_row


def _tree(children: int, node: int, count: int) -> Iterable[int]:
    first = node * children + 1
    return (node - 1) // children, *range(first, first + children)


def _total(node: int, count: int) -> Iterable[int]:
    return (other for other in range(count) if other != node)


TOPOLOGIES: Final[dict[str, Callable[[int, int], Iterable[int]]]] = {
    "grid": _grid,
    "line": _line,
    "total": _total,
    "tree": partial(_tree, 2),
    "tree2": partial(_tree, 2),
    "tree3": partial(_tree, 3),
    "tree4": partial(_tree, 4),
}
"""Functions that return the indexes of a node's neighbours, possibly including some out of range."""


def topology(name: str, nodes: Sequence[str]) -> dict[str, list[str]]:
    """Return the neighbours of each node."""
    count = len(nodes)
    return {
        node: [nodes[other] for other in TOPOLOGIES[name](index, count) if 0 <= other < count]
        for index, node in enumerate(nodes)
    }
