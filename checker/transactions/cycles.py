"""Find and classify the cycles of a dependency graph. Every search is complete.

In each strongly connected component the classes are tried from the most serious to the mildest, up
to the first that is present. That is repeated with process edges and then with real-time edges, for
the classes that are more serious than what the component already has. Each of these three rounds
first leaves out the `rw` edges of predicates, and then includes them. If the split graph has no
cycle, as under snapshot isolation, every cycle is G2 and the other classes are skipped.

The *split graph* has a begin and a commit for each transaction. `rw` leads from a begin to a commit
and every other edge from a commit to a begin, so its cycles are exactly those that snapshot isolation
forbids.
"""

from collections.abc import Iterator, Sequence
from itertools import product
from typing import Final

from gong.checker.models.isolation import CycleClass, Ordering
lazy from gong.checker.limits import watched
lazy from gong.checker.transactions.found import EXAMPLES_MAX, Occurrences, Proof
lazy from gong.checker.transactions.graph import (
    DATA,
    LINK,
    NOBODY,
    ORDERING_KINDS,
    PROCESS,
    REALTIME,
    RW,
    WR,
    WW,
    Edge,
    Graph,
    arcs_of,
    components,
    ends,
    shortest_path,
)

_STARTS_MAX: Final = 32
"""The number of edges from which a short cycle is sought in one component."""

_VISITS_MAX: Final = 50_000
"""No further start is tried once the searches in one component have visited this many vertices."""

_BATCH: Final = 1024
"""The number of `rw` edges that one pass tests for G-single, as the bits of an integer."""

_NO_CYCLE: Final = len(CycleClass)


def find_cycles(graph: Graph, mildest: CycleClass) -> Iterator[Occurrences]:
    """Yield each class of cycle, with the number of components in which it is the most serious."""
    tangled, _ = _within_components(graph, graph.edges)
    worst = [_NO_CYCLE] * graph.size
    classes = [CycleClass.G2] if tangled and _is_only_g2(graph, tangled) else list(CycleClass)
    rounds = product(ORDERING_KINDS, sorted({False, *(edge.is_phantom for edge in tangled)}))
    for ordering, is_phantom in rounds if tangled else ():
        kinds = DATA | ORDERING_KINDS[ordering]
        edges, component = _within_components(
            graph, [e for e in tangled if e.kind & kinds and (is_phantom or not e.is_phantom)]
        )
        bound = [_NO_CYCLE] * graph.size
        for vertex in watched(range(graph.size)):
            bound[component[vertex]] = min(bound[component[vertex]], worst[vertex])
        for cycle_class in classes:
            edges = [edge for edge in watched(edges) if bound[component[edge.source]] > cycle_class]
            if not edges or cycle_class > mildest:
                break
            search = CycleSearch(graph, edges, cycle_class)
            starts: dict[int, list[Edge]] = {}
            for edge in watched(search.starts):
                starts.setdefault(component[edge.source], []).append(edge)
                bound[component[edge.source]] = cycle_class
            if starts:
                first = sorted(starts)[:EXAMPLES_MAX]
                examples = [Proof([search.short_cycle(starts[number])]) for number in first]
                name = cycle_class.anomaly(ordering, is_phantom=is_phantom)
                yield Occurrences(name, len(starts), examples)
        worst = [bound[number] for number in component]


def _is_only_g2(graph: Graph, edges: Sequence[Edge]) -> bool:
    """Whether every cycle has two `rw` edges in succession."""
    component, _ = components(arcs_of(graph.size, edges, is_split=True))
    return len(set(component)) == len(component)


def _within_components(graph: Graph, edges: Sequence[Edge]) -> tuple[list[Edge], list[int]]:
    component, _ = components(arcs_of(graph.size, edges))
    return [e for e in watched(edges) if component[e.source] == component[e.target]], component


class CycleSearch:
    """The search for one class of cycle, among edges that form no cycle of a more serious class."""

    def __init__(self, graph: Graph, edges: Sequence[Edge], cycle_class: CycleClass) -> None:
        self._transactions = graph.transactions
        self._is_split = cycle_class is CycleClass.G_NONADJACENT
        excluded = (WR | RW | LINK, RW | LINK, RW, 0, 0)[cycle_class]
        walked = [edge for edge in watched(edges) if not edge.kind & excluded]
        self._arcs = arcs_of(graph.size, walked, is_split=self._is_split)
        self._component, order = components(self._arcs)
        wanted = (WW, WR, RW, RW, RW)[cycle_class]
        candidates = [edge for edge in watched(edges) if edge.kind == wanted]
        self.starts: Final = (
            list(self._closed_by_dependencies(candidates, order))
            if cycle_class is CycleClass.G_SINGLE
            else list(filter(self._is_within_component, watched(candidates)))
        )
        """Edges that lie on a cycle of the class. Every such cycle has at least one of them."""

    def _is_within_component(self, edge: Edge) -> bool:
        tail, head = ends(edge, is_split=self._is_split)
        return self._component[tail] == self._component[head]

    def _closed_by_dependencies(self, edges: list[Edge], order: list[int]) -> Iterator[Edge]:
        """Yield the `rw` edges whose target reaches their source without another `rw` edge."""
        rank = self._component  # the dependencies are acyclic, so this is a position in `order`
        backward = [edge for edge in edges if rank[edge.target] < rank[edge.source]]
        backward.sort(key=lambda edge: rank[edge.target])
        for first in range(0, len(backward), _BATCH):
            batch = backward[first : first + _BATCH]
            reached_from: dict[int, int] = {}
            for bit, edge in enumerate(batch):
                reached_from[edge.target] = reached_from.get(edge.target, 0) | 1 << bit
            last = max(rank[edge.source] for edge in batch)
            for vertex in watched(order[rank[batch[0].target] : last + 1]):
                bits = reached_from.get(vertex, 0)
                for tail, _ in self._arcs[vertex]:
                    bits |= reached_from.get(tail, 0)
                reached_from[vertex] = bits
            yield from (e for bit, e in enumerate(batch) if reached_from[e.source] >> bit & 1)

    def short_cycle(self, starts: Sequence[Edge]) -> list[Edge]:
        """Return the shortest cycle through one of the first few of these edges."""
        cycles, visits = [], 0
        for edge in watched(starts[:_STARTS_MAX]):
            tail, head = ends(edge, is_split=self._is_split)
            path, visited = shortest_path(
                self._arcs, head, tail, transactions=self._transactions, rank=self._component
            )
            cycles.append(simplified([edge, *path], self._transactions))
            visits += visited
            if len(cycles[-1]) == 2 or visits > _VISITS_MAX:
                break
        return min(cycles, key=len)


def simplified(cycle: Sequence[Edge], transactions: int) -> list[Edge]:
    """Return the cycle as it is shown: no auxiliary vertices, and no transaction twice."""
    steps = []
    for at, edge in enumerate(cycle):
        if edge.source < transactions:
            last = at
            while cycle[last % len(cycle)].target >= transactions:
                last += 1
            steps.append(edge._replace(target=cycle[last % len(cycle)].target))
    steps = _merged(_cut(steps))
    first = min(range(len(steps)), key=lambda at: steps[at].source)
    return steps[first:] + steps[:first]


def _cut(cycle: list[Edge]) -> list[Edge]:
    """Cut a cycle of the split graph where it visits a transaction twice.

    At least one of the two parts still has no two `rw` edges in succession.
    """
    while True:
        seen: dict[int, int] = {}
        again = next((at for at, e in enumerate(cycle) if seen.setdefault(e.source, at) < at), None)
        if again is None:
            return cycle
        first = seen[cycle[again].source]
        inner, outer = cycle[first:again], cycle[again:] + cycle[:first]
        cycle = outer if inner[0].kind == inner[-1].kind == RW else inner


def _merged(cycle: list[Edge]) -> list[Edge]:
    """Merge successive steps along one process, along real time, or along one list."""
    # In G0, the appends of two transactions may interleave, so their order is not transitive.
    kinds = PROCESS | REALTIME | (0 if all(edge.kind == WW for edge in cycle) else WW)

    def continues(before: Edge, after: Edge) -> bool:
        is_alike = before[2:] == after[2:] and after.assumes == NOBODY
        return is_alike and bool(after.kind & kinds)

    first = next(at for at, edge in enumerate(cycle) if not continues(cycle[at - 1], edge))
    merged = [cycle[first]]
    for edge in cycle[first + 1 :] + cycle[:first]:
        if continues(merged[-1], edge):
            merged[-1] = merged[-1]._replace(target=edge.target)
        else:
            merged.append(edge)
    return merged


def classify(cycle: Sequence[Edge]) -> tuple[CycleClass, Ordering]:
    """Return the class of a simplified cycle, and the ordering whose edges it uses."""
    kinds = [edge.kind for edge in cycle]
    ordering = Ordering(2 if REALTIME in kinds else 1 if PROCESS in kinds else 0)
    if RW not in kinds:
        return CycleClass.G1C if WR in kinds else CycleClass.G0, ordering
    if any(kinds[at - 1] == kind == RW for at, kind in enumerate(kinds)):
        return CycleClass.G2, ordering
    return CycleClass.G_SINGLE if kinds.count(RW) == 1 else CycleClass.G_NONADJACENT, ordering
