"""Search for a schedule, choosing the order of the writes that the history leaves open.

The search keeps a topological order of the known dependencies, which starts as close as possible to
the order of completion. That order is a schedule unless it puts a read behind the next write, or lets
two writers of a key overlap. For each such pair of writes the search assumes an order, adds its edges
and repairs the topological order. If the edges close a cycle, `learning` takes assumptions back.

If reads lack rows, `missing_rows` then executes the order. Where a read would have returned such a row,
the search moves the read ahead of the row's write, or behind a write that removes the row.

The problem is NP-complete, but a real database commits transactions in nearly the order in which they
complete, so the repairs are few and local.
"""

import heapq
from collections.abc import Hashable, Iterator, Sequence
from itertools import pairwise

lazy from gong.checker.limits import check_limits, watched
lazy from gong.checker.models.isolation import BaseLevel, CycleClass, Level
lazy from gong.checker.transactions.cycles import CycleSearch, simplified
lazy from gong.checker.transactions.found import Assumption, Proof
lazy from gong.checker.transactions.graph import (
    DATA,
    NOBODY,
    ORDERING_KINDS,
    RW,
    WR,
    WW,
    Edge,
    arcs_of,
    components,
    ends,
    path_along,
)
lazy from gong.checker.transactions.inference import Inferred
lazy from gong.checker.transactions.learning import Assumptions, Nogood
lazy from gong.checker.transactions.missing_rows import MissingRows
lazy from gong.checker.transactions.proofs import assumed_by


class ScheduleSearch:
    """The search at one level. The known dependencies must have no cycle that the level forbids."""

    def __init__(
        self,
        inferred: Inferred,
        level: Level,
        by_completion: Sequence[int],
        missing: MissingRows | None = None,
    ) -> None:
        self._inferred, self._missing = inferred, missing
        self._is_split = level.base is BaseLevel.SNAPSHOT_ISOLATION
        self._orders_reads = level.forbids("G-nonadjacent-item")
        self._checks_views = level.base is BaseLevel.CONSISTENT_VIEW
        graph = inferred.graph
        kinds = (DATA if self._orders_reads else WW | WR) | ORDERING_KINDS[level.ordering]
        edges = graph.of_kinds(kinds)
        if missing is not None and not level.forbids("G-single"):
            edges = [edge for edge in watched(edges) if not edge.is_phantom]
        self._arcs = arcs_of(graph.size, edges, is_split=self._is_split)
        roots = [*map(self._commit, by_completion), *range(len(self._arcs))]
        self._position, self._order = components(self._arcs, roots)
        assert len(set(self._position)) == len(self._order), "a forbidden cycle was overlooked"
        self._assumptions = Assumptions(self._apply, self._retract)
        self._heads: list[list[int]] = []
        """For each assumption that was applied, the vertices that received an arc from it."""
        self._keys = list(inferred.unordered) if self._orders_reads else []
        self._keys_of: dict[int, list[int]] = {}
        for number, key in enumerate(watched(self._keys)):
            for writer, readers in inferred.unordered[key].items():
                for transaction in (writer, *readers):
                    self._keys_of.setdefault(transaction, []).append(number)
        self._queue = list(range(len(self._keys)))
        """A heap of the keys whose writes may be out of order."""
        self._is_queued = [True] * len(self._keys)

    def run(self, steps_max: float) -> list[int] | Proof | None:
        """Return a schedule, a proof that there is none, or None if the steps run out.

        A search can run only once.
        """
        try:
            return self._search(steps_max)
        finally:
            # They refer back to this search, and the garbage collector is paused during a check.
            del self._assumptions

    def _search(self, steps_max: float) -> list[int] | Proof | None:
        for problem in self._missed_writes() if self._checks_views else self._conflicts():
            check_limits()
            if self._assumptions.steps > steps_max:
                return None
            if isinstance(problem, Nogood):
                refutation = self._assumptions.avoid(problem)
            else:
                refutation = self._assumptions.decide(problem)
            if refutation is not None:
                cycles, others = self._assumptions.core(refutation)
                return Proof(
                    [simplified(cycle, self._inferred.graph.transactions) for cycle in cycles],
                    [lemma.assumptions for lemma in others if lemma.miss is None],
                    misses=[nogood.miss for nogood in others if nogood.miss is not None],
                )
        committed = self._inferred.committed
        vertices = (vertex >> self._is_split for vertex in self._order)
        return [vertex for vertex in vertices if vertex < len(committed) and committed[vertex]]

    def _commit(self, transaction: int) -> int:
        return 2 * transaction + 1 if self._is_split else transaction

    def _neighbours(self, key: Hashable) -> list[Assumption]:
        """Return each pair of successive writes to a key, in the present order."""
        writers = sorted(
            self._inferred.unordered[key], key=lambda w: self._position[self._commit(w)]
        )
        self._assumptions.steps += len(writers)
        return [(key, earlier, later) for earlier, later in pairwise(writers)]

    def _edges(self, assumption: Assumption, *, with_reads: bool) -> Iterator[Edge]:
        key, earlier, later = assumption
        if self._missing is not None and (edge := self._missing.edge_of(assumption)):
            yield edge
            return
        yield Edge(earlier, later, WW, key, NOBODY, earlier)
        for reader in self._inferred.unordered[key][earlier] if with_reads else ():
            if reader != later:
                yield Edge(reader, later, RW, key, NOBODY, earlier)

    def _conflicts(self) -> Iterator[Assumption | Nogood]:
        """Yield what keeps the present order from being a schedule, until it is one."""
        yield from self._conflicting_writes()
        while self._missing and (nogood := self._missing.first(self._order, self._position)):
            self._assumptions.steps += len(nogood.assumptions)
            yield nogood
            yield from self._conflicting_writes()

    def _conflicting_writes(self) -> Iterator[Assumption]:
        """Yield pairs of writes that the present order cannot have, until there are none."""
        position = self._position
        while self._queue:
            number = heapq.heappop(self._queue)
            self._is_queued[number] = False
            for pair in watched(self._neighbours(self._keys[number])):
                _, earlier, later = pair
                edges = self._edges(pair, with_reads=True)
                arcs = (ends(edge, is_split=self._is_split) for edge in edges)
                if position[self._commit(earlier)] < position[self._commit(later)] and any(
                    position[tail] > position[head] for tail, head in arcs
                ):
                    self._enqueue(number)
                    yield pair

    def _missed_writes(self) -> Iterator[Nogood]:
        """Yield the G-single cycles of the present order, until there are none."""
        graph, unordered = self._inferred.graph, self._inferred.unordered
        known = [edge for edge in graph.of_kinds(DATA) if edge.assumes == NOBODY]
        while True:
            pairs = (pair for key in watched(unordered) for pair in self._neighbours(key))
            edges = known + [edge for pair in pairs for edge in self._edges(pair, with_reads=True)]
            self._assumptions.steps += 4 * len(edges)
            search = CycleSearch(graph, edges, CycleClass.G_SINGLE)
            if not search.starts:
                return
            for start in search.starts:
                cycle = search.short_cycle([start])
                yield Nogood(assumed_by(cycle), cycle)

    def _enqueue(self, key: int) -> None:
        if not self._is_queued[key]:
            self._is_queued[key] = True
            heapq.heappush(self._queue, key)

    def _apply(self, assumption: Assumption) -> Nogood | None:
        self._heads.append([])
        for edge in self._edges(assumption, with_reads=self._orders_reads):
            tail, head = ends(edge, is_split=self._is_split)
            if self._position[tail] > self._position[head]:
                path = self._move_before(tail, head)
                if path is not None:
                    cycle = [edge, *path]
                    # The inference made the other assumptions, which are not choices.
                    made = self._assumptions.depths
                    return Nogood((one for one in assumed_by(cycle) if one in made), cycle)
            self._arcs[head].append((tail, edge))
            self._heads[-1].append(head)
        return None

    def _retract(self) -> None:
        for head in self._heads.pop():
            self._arcs[head].pop()

    def _move_before(self, tail: int, head: int) -> list[Edge] | None:
        """Move `tail` and its ancestors in front of `head`, or return the path that prevents it."""
        position, first = self._position, self._position[head]
        onward: dict[int, tuple[int, Edge | None]] = {tail: (NOBODY, None)}
        ancestors = [tail]
        for vertex in ancestors:
            self._assumptions.steps += len(self._arcs[vertex])
            for earlier, edge in self._arcs[vertex]:
                if position[earlier] >= first and earlier not in onward:
                    onward[earlier] = vertex, edge
                    if earlier == head:
                        return path_along(onward, head, tail)
                    ancestors.append(earlier)
        if self._missing is not None:
            self._missing.rewind(first)
        window = self._order[first : position[tail] + 1]
        self._assumptions.steps += len(window)
        window.sort(key=onward.__contains__, reverse=True)
        self._order[first : first + len(window)] = window
        for at, vertex in enumerate(window, start=first):
            position[vertex] = at
        for vertex in ancestors:
            for key in self._keys_of.get(vertex >> self._is_split, ()):
                self._enqueue(key)
        return None
