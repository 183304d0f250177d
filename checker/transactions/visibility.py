"""Decide monotonic atomic view, read atomic and causal consistency, which need no search.

Each of these levels makes certain transactions visible to a read, whatever the order of the writes. If
a visible transaction wrote the key, its write must precede the version that the read returned. The
level holds exactly if these forced orders form no cycle with the known dependencies (Biswas and Enea,
"On the complexity of checking transactional consistency", 2019).
"""

from collections.abc import Hashable, Iterator, Sequence
from typing import Final, NamedTuple

lazy from gong.checker.limits import watched
lazy from gong.checker.models.isolation import BaseLevel, Level
lazy from gong.checker.transactions.cycles import simplified
lazy from gong.checker.transactions.found import Proof
lazy from gong.checker.transactions.graph import (
    NOBODY,
    ORDERING_KINDS,
    PROCESS,
    RW,
    WR,
    WW,
    Edge,
    arcs_of,
    components,
    path_along,
    shortest_path,
)
lazy from gong.checker.transactions.inference import Inferred
lazy from gong.checker.transactions.parsing import Transactions

_BATCH: Final = 4096
"""The number of transactions whose causal future one pass computes, as the bits of an integer."""

_STARTS_MAX: Final = 8
"""The number of forced orders from which a short cycle is sought."""


class _Forced(NamedTuple):
    """`reader` read the key from `writer`, although the write of `visible` was visible to it."""

    visible: int
    writer: int
    key: Hashable
    reader: int


class Visibility:
    """The check of one level. The history must have no other anomaly that the level forbids."""

    def __init__(
        self, history: Transactions, inferred: Inferred, level: Level, by_completion: Sequence[int]
    ) -> None:
        self._history, self._committed, self._level = history, inferred.committed, level
        edges = inferred.graph.of_kinds(WW | WR | ORDERING_KINDS[level.ordering])
        self._arcs = arcs_of(len(history.all), edges)
        self._position, self._order = components(
            self._arcs, [*by_completion, *range(len(history.all))]
        )
        self._previous = {edge.target: edge.source for edge in edges if edge.kind == PROCESS}
        self._sources: list[dict[int, int]] = [{} for _ in history.all]
        """The writers that each transaction observed, each with the position of the first such read."""
        self._reads: list[dict[Hashable, dict[int, int]]] = [{} for _ in history.all]
        """The versions of each key that a transaction read, each with the position of its last read."""
        for reader, transaction in enumerate(watched(history.all)):
            for at, (_, key, values) in transaction.reads():
                writer = NOBODY
                for writer in map(history.writers[key].__getitem__, values):
                    if writer != reader:
                        self._sources[reader].setdefault(writer, at)
                if writer != reader:
                    self._reads[reader].setdefault(key, {})[writer] = at

    def run(self) -> list[int] | Proof:
        """Return a schedule, or a proof that there is none."""
        position, is_causal = self._position, self._level.base is BaseLevel.CAUSAL
        forced: dict[Edge, _Forced] = {}
        for one in watched(self._causal_orders() if is_causal else self._direct_orders()):
            visible, writer, key, _ = one
            # The order of a list's appends is known, and the initial version always comes first.
            if writer == NOBODY or (
                self._history.has_lists and position[visible] > position[writer]
            ):
                return self._proof([self._missed(one._replace(writer=NOBODY))])
            edge = Edge(visible, writer, WW, key, assumes=visible)
            if visible != writer and forced.setdefault(edge, one) is one:
                self._arcs[writer].append((visible, edge))
        rank, order = components(self._arcs, self._order)
        starts = [
            edge
            for edge in watched(forced)
            if rank[edge.source] == rank[edge.target]
            and position[edge.source] > position[edge.target]
        ]
        if not starts:
            return [number for number in order if self._committed[number]]
        cycle = min((self._cycle_through(edge, rank) for edge in starts[:_STARTS_MAX]), key=len)
        return self._proof([*(self._missed(forced[e]) for e in cycle if e in forced), cycle])

    def _cycle_through(self, edge: Edge, rank: list[int]) -> list[Edge]:
        path, _ = shortest_path(
            self._arcs, edge.target, edge.source, transactions=len(rank), rank=rank
        )
        return [edge, *path]

    def _proof(self, cycles: list[list[Edge]]) -> Proof:
        return Proof([simplified(cycle, len(self._order)) for cycle in cycles])

    def _direct_orders(self) -> Iterator[_Forced]:
        """Yield the orders that the writers that a transaction observed, and its session, force."""
        transactions, is_atomic = self._history.all, self._level.base is BaseLevel.READ_ATOMIC
        latest: dict[tuple[int | str, Hashable], int] = {}
        for reader, reads in enumerate(watched(self._reads)):
            step = transactions[reader].step
            for visible, since in self._sources[reader].items():
                writes = transactions[visible].writes
                for key in reads if len(reads) < len(writes) else writes:
                    for writer, at in reads.get(key, {}).items() if key in writes else ():
                        if is_atomic or step(since) < step(at):
                            yield _Forced(visible, writer, key, reader)
            if is_atomic and self._level.ordering and transactions[reader].is_ok:
                process = transactions[reader].operation.process
                for key, writers in reads.items():
                    if (process, key) in latest:
                        yield from (_Forced(latest[process, key], w, key, reader) for w in writers)
                latest.update(((process, key), reader) for key in transactions[reader].writes)

    def _causal_orders(self) -> Iterator[_Forced]:
        """Yield the orders that a reader's causal past forces, without those that causality implies."""
        for first in range(0, len(self._order), _BATCH):
            pasts: dict[int, int] = {}
            writers: dict[Hashable, int] = {}
            for bit, reader in enumerate(watched(self._order[first:])):
                past = pasts.get(self._previous.get(reader, NOBODY), 0)
                for source in self._sources[reader]:
                    past |= pasts.get(source, 0)
                for key, (writer,) in self._reads[
                    reader
                ].items():  # a second one would be `internal`
                    rivals = past & writers.get(key, 0) & ~pasts.get(writer, 0)
                    while rivals:
                        visible = self._order[first + rivals.bit_length() - 1]
                        yield _Forced(visible, writer, key, reader)
                        rivals &= ~pasts[visible]
                if bit < _BATCH:
                    past |= 1 << bit
                    for key in self._history.all[reader].writes:
                        writers[key] = writers.get(key, 0) | 1 << bit
                pasts[reader] = past

    def _missed(self, forced: _Forced) -> list[Edge]:
        """Return the cycle that exists unless the writes have the forced order."""
        visible, writer, key, reader = forced
        onward: dict[int, tuple[int, Edge | None]] = {}
        reached = [reader]
        for later in reached:
            for edge in self._causes(later, visible):
                is_late_enough = self._position[edge.source] >= self._position[visible]
                if is_late_enough and edge.source not in onward:
                    onward[edge.source] = later, edge
                    reached.append(edge.source)
            if visible in onward:
                break
        return [
            Edge(reader, visible, RW, key, assumes=writer),
            *path_along(onward, visible, reader),
        ]

    def _causes(self, later: int, goal: int) -> Iterator[Edge]:
        """Yield the edges into a transaction. A process edge leads straight from `goal` if it can."""
        transaction, origin = self._history.all[later], self._history.all[goal]
        for source, at in self._sources[later].items():
            yield Edge(source, later, WR, transaction.micros[at].key)
        if later in self._previous:
            is_same = origin.operation.process == transaction.operation.process
            is_direct = is_same and origin.is_ok and goal < later
            yield Edge(goal if is_direct else self._previous[later], later, PROCESS)
