"""The dependency graph of transactions, and the two algorithms that run on it.

The first vertices are the transactions. Auxiliary vertices keep the graph linear in size where many
transactions precede many others.
"""

from collections import deque
from collections.abc import Hashable, Iterable, Sequence
from typing import Final, NamedTuple

from gong.checker.models.isolation import Ordering
lazy from gong.checker.limits import check_limits, watched

WW: Final = 1
WR: Final = 2
RW: Final = 4
PROCESS: Final = 8
REALTIME: Final = 16
LINK: Final = 32
"""The second half of an `rw` edge that passes through an auxiliary vertex."""

DATA: Final = WW | WR | RW | LINK
ORDERING_KINDS: Final = {
    Ordering.NONE: 0,
    Ordering.PROCESS: PROCESS,
    Ordering.REALTIME: PROCESS | REALTIME,
}

NOBODY: Final = -1


class Edge(NamedTuple):
    """`source` must precede `target`. The verifier's `Dependency` explains the last three fields."""

    source: int
    target: int
    kind: int
    key: Hashable = None
    reader: int = NOBODY
    assumes: int = NOBODY
    scan: int = NOBODY

    @property
    def is_phantom(self) -> bool:
        """Whether it is an `rw` edge from a predicate read that lacks a row."""
        return self.kind == RW and self.scan != NOBODY


class Graph:
    """A list of edges."""

    def __init__(self, transactions: int) -> None:
        self.transactions: Final = transactions
        self.size = transactions
        self.edges: list[Edge] = []

    def new_vertex(self) -> int:
        """Add an auxiliary vertex."""
        self.size += 1
        return self.size - 1

    def add(self, edge: Edge) -> None:
        """Add an edge, unless it joins a transaction to itself."""
        if edge.source != edge.target:
            self.edges.append(edge)

    def add_overwrites(
        self, key: Hashable, readers: Iterable[int], writers: Iterable[int], assumes: int = NOBODY
    ) -> None:
        """Add `rw` edges from each reader to each writer, in linear space.

        A reader that is also a writer would reach itself through an auxiliary vertex, so it gets
        direct edges. Two such readers are already an anomaly, so further ones get none.
        """
        targets, sources = dict.fromkeys(writers), dict.fromkeys(readers)
        for reader in [reader for reader in sources if reader in targets][:2]:
            self.edges += (
                Edge(reader, w, RW, key, assumes=assumes) for w in targets if w != reader
            )
        others = [reader for reader in sources if reader not in targets]
        if others and targets:
            middle = self.new_vertex()
            self.edges += (Edge(reader, middle, RW, key, assumes=assumes) for reader in others)
            self.edges += (Edge(middle, writer, LINK, key) for writer in targets)

    def of_kinds(self, kinds: int) -> list[Edge]:
        """Return the edges of some kinds, which are given as a bit mask."""
        return [edge for edge in watched(self.edges) if edge.kind & kinds]


Arcs = list[list[tuple[int, Edge | None]]]
"""For each vertex, the vertices that directly precede it, each with the edge that says so."""


def ends(edge: Edge, *, is_split: bool) -> tuple[int, int]:
    """Return the two vertices that an edge joins.

    In the split graph, a vertex `v` begins at `2v` and commits at `2v + 1`. An `rw` edge leads from
    a begin to a commit and a dependency from a commit to a begin, so no path has two `rw` edges in
    succession. Its cycles are those that snapshot isolation forbids.
    """
    if not is_split:
        return edge.source, edge.target
    return 2 * edge.source + (edge.kind != RW), 2 * edge.target + (edge.kind in (RW, LINK))


def arcs_of(size: int, edges: Iterable[Edge], *, is_split: bool = False) -> Arcs:
    """Index the edges by the vertex that they lead to."""
    arcs: Arcs = [
        [(vertex - 1, None)] if is_split and vertex % 2 else []
        for vertex in watched(range(2 * size if is_split else size))
    ]
    for edge in watched(edges):
        tail, head = ends(edge, is_split=is_split)
        arcs[head].append((tail, edge))
    return arcs


def _poll(vertex: int) -> None:
    """Check the limits at a small share of the vertices, because one search can visit all of them."""
    if vertex % 1021 == 0:
        check_limits()


def components(arcs: Arcs, roots: Iterable[int] | None = None) -> tuple[list[int], list[int]]:
    """Return each vertex's strongly connected component, and the vertices in topological order.

    This is Tarjan's algorithm on the reversed graph. It keeps the order of `roots`, except that it
    moves a vertex's ancestors in front of it. Only the roots and their ancestors are visited.
    """
    component, low = [NOBODY] * len(arcs), [0] * len(arcs)
    order: list[int] = []
    stack: list[int] = []
    for root in watched(range(len(arcs)) if roots is None else roots):
        if low[root]:
            continue
        stack.append(root)
        low[root] = 1
        path = [(root, 1, iter(arcs[root]))]
        while path:
            vertex, depth, earlier = path[-1]
            for tail, _ in earlier:
                if not low[tail]:
                    stack.append(tail)
                    low[tail] = len(stack)
                    path.append((tail, len(stack), iter(arcs[tail])))
                    _poll(tail)
                    break
                if component[tail] == NOBODY and low[tail] < low[vertex]:
                    low[vertex] = low[tail]
            else:
                path.pop()
                if low[vertex] < depth:
                    low[path[-1][0]] = min(low[path[-1][0]], low[vertex])
                    continue
                for member in stack[depth - 1 :]:
                    component[member] = len(order)
                order += stack[depth - 1 :]
                del stack[depth - 1 :]
    return component, order


def shortest_path(
    arcs: Arcs, start: int, end: int, *, transactions: int, rank: Sequence[int]
) -> tuple[list[Edge], int]:
    """Return a path with the fewest transactions, and the number of vertices that were visited.

    The path must exist. `rank` must not decrease along any arc, which bounds the search.
    """
    onward: dict[int, tuple[int, Edge | None]] = {}
    queue: deque[tuple[int, int, Edge | None]] = deque([(end, NOBODY, None)])
    while start not in onward:
        vertex, following, edge = queue.popleft()
        if vertex in onward:
            continue
        onward[vertex] = following, edge
        _poll(vertex)
        for tail, arc in arcs[vertex]:
            if tail not in onward and rank[tail] >= rank[start]:
                is_free = arc is None or arc.target >= transactions
                (queue.appendleft if is_free else queue.append)((tail, vertex, arc))
    return path_along(onward, start, end), len(onward)


def path_along(onward: dict[int, tuple[int, Edge | None]], start: int, end: int) -> list[Edge]:
    """Follow the result of a backward search from `start` to `end`."""
    path = []
    while start != end:
        start, edge = onward[start]
        if edge is not None:
            path.append(edge)
    return path
