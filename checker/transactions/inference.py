"""Infer the dependencies that every possible execution of a history has.

Every read of a list should be a prefix of its key's longest read, which then gives the order of the
appends. The appends that it lacks come later, in an unknown order. A key with garbage, duplicates or
contradictory reads gives only `wr` edges, so that no cycle rests on one side of a contradiction.

In a register, the initial version comes first, and a transaction that reads a version and writes the
key comes after that version. Everything else follows from the level and the user's assumptions.
"""

from collections.abc import Hashable, Sequence
from itertools import pairwise

from msgspec import Struct, field

lazy from gong.checker.limits import watched
lazy from gong.checker.transactions.found import AssumedOrder, Assumption, ReadAnomaly
lazy from gong.checker.transactions.graph import NOBODY, PROCESS, REALTIME, RW, WR, WW, Edge, Graph
lazy from gong.checker.transactions.parsing import Transactions
lazy from gong.checker.transactions.reads import Observations, Read, longest_of
lazy from gong.history import Outcome


class Inferred(Struct):
    """The known dependencies, and the writes whose order they leave open."""

    graph: Graph
    committed: Sequence[bool]
    unordered: dict[Hashable, dict[int, list[int]]]
    """For each key, the writers that may come in any order, each with the readers of its version."""
    contradictory: list[Hashable]
    """The lists whose reads give no order of the appends."""
    given: dict[Assumption, AssumedOrder] = field(default_factory=dict)
    """The orders of writes that follow from the rules that the user assumes."""
    reverted: dict[tuple[int, int], ReadAnomaly] = field(default_factory=dict)
    """The reads of the initial version that those rules put after a written version."""


def infer(history: Transactions, observations: Observations) -> Inferred:
    """Return the dependencies among committed transactions."""
    committed = observations.committed
    if history.has_absences:
        # Any unknown outcome may explain why a row is absent. One that explains nothing can still
        # commit after all other transactions, so counting it rules out no level.
        committed = [one.operation.outcome is not Outcome.FAILED for one in history.all]
    inferred = _with_ordering_edges(history, committed)
    for key in watched(history.writers):
        reads = observations.reads.get(key, [])
        if not history.has_lists:
            _infer_register(inferred, history, key, reads)
            continue
        foreign = _add_read_edges(inferred, history, key, reads)
        if key not in observations.unreliable and key not in observations.contradictory:
            longest = longest_of(reads) if reads else Read(NOBODY, 0, ())
            _add_write_edges(inferred, history, key, longest, foreign)
    return inferred


def infer_writes(history: Transactions, observations: Observations) -> Inferred:
    """Return the dependencies that hold at read uncommitted: `ww` among ok transactions.

    Reads may be dirty there, so the elements of all other transactions are left out. A read of a
    register says nothing about the order of its writes.
    """
    is_ok = [transaction.is_ok for transaction in history.all]
    inferred = _with_ordering_edges(history, is_ok)
    for key, reads in watched(observations.reads.items() if history.has_lists else ()):
        if key in observations.unreliable:
            continue
        writers = history.writers[key]
        clean = [
            read._replace(values=tuple(v for v in read.values if is_ok[writers[v]]))
            for read in watched(reads)
        ]
        longest = longest_of(clean)
        if all(read.values == longest.values[: len(read.values)] for read in watched(clean)):
            _add_write_edges(inferred, history, key, longest, [])
        else:
            inferred.contradictory.append(key)
    return inferred


def _with_ordering_edges(history: Transactions, committed: Sequence[bool]) -> Inferred:
    """Start a graph with the process and real-time edges, which only ok transactions send.

    Real time passes through a chain of auxiliary vertices, one for each invocation that follows a
    completion, so it needs at most three edges for each transaction. An `init` precedes every
    transaction at every level.
    """
    graph = Graph(len(history.all))
    completions = sorted(
        ((t.operation.return_ or 0, number) for number, t in enumerate(history.all) if t.is_ok),
        reverse=True,
    )
    latest_ok: dict[int | str, int] = {}
    barrier: list[int] = []  # the newest one, if any
    for number, transaction in enumerate(watched(history.all)):
        if not committed[number]:
            continue
        operation = transaction.operation
        completed = []
        while completions and completions[-1][0] < operation.call:
            completed.append(completions.pop()[1])
        if completed:
            vertex = graph.new_vertex()
            graph.edges += (Edge(source, vertex, REALTIME) for source in barrier + completed)
            barrier = [vertex]
        graph.edges += (Edge(source, number, REALTIME) for source in barrier)
        if history.has_init:
            graph.add(Edge(0, number, WW))
        if operation.process in latest_ok:
            graph.add(Edge(latest_ok[operation.process], number, PROCESS))
        if transaction.is_ok:
            latest_ok[operation.process] = number
    return Inferred(graph, committed, {}, [])


def _add_read_edges(
    inferred: Inferred, history: Transactions, key: Hashable, reads: list[Read]
) -> list[Read]:
    """Add the `wr` edges of a key, and return the reads that do not end in the reader's own write.

    A read that repeats the previous one of its transaction is left out.
    """
    foreign: list[Read] = []
    for read in watched(reads):
        if foreign and foreign[-1].reader == read.reader and foreign[-1].values == read.values:
            continue
        writer = history.writers[key].get(read.values[-1]) if read.values else None
        if writer != read.reader:
            foreign.append(read)
            if writer is not None and inferred.committed[writer]:
                inferred.graph.add(Edge(writer, read.reader, WR, key))
    return foreign


def _add_write_edges(
    inferred: Inferred, history: Transactions, key: Hashable, longest: Read, reads: list[Read]
) -> None:
    """Add the `ww` edges of a list, and the `rw` edges of `reads`, which are prefixes of `longest`."""
    graph, committed, writers = inferred.graph, inferred.committed, history.writers[key]
    in_order = [writers[value] for value in longest.values]
    observed = set(longest.values)
    unobserved = list(
        dict.fromkeys(w for value, w in writers.items() if committed[w] and value not in observed)
    )
    chain = [writer for writer in in_order if committed[writer]]
    for earlier, later in (*pairwise(chain), *((w, u) for w in chain[-1:] for u in unobserved)):
        graph.add(Edge(earlier, later, WW, key, longest.reader))
    following = [NOBODY] * (len(in_order) + 1)  # the first committed writer from each position on
    for at in reversed(range(len(in_order))):
        following[at] = in_order[at] if committed[in_order[at]] else following[at + 1]
    for read in watched(reads):
        if (overwriter := following[len(read.values)]) != NOBODY:
            graph.add(Edge(read.reader, overwriter, RW, key))
    up_to_date = (read.reader for read in reads if following[len(read.values)] == NOBODY)
    graph.add_overwrites(key, up_to_date, unobserved)
    if len(unobserved) > 1:
        inferred.unordered[key] = {writer: [] for writer in unobserved}


def _infer_register(
    inferred: Inferred, history: Transactions, key: Hashable, reads: list[Read]
) -> None:
    """Add the edges of a register, for which only two rules order the versions.

    The initial version comes first, followed by that of an `init`. A transaction that reads a version
    and writes the key comes after that version, because the opposite order would be G1c.
    """
    graph, writers = inferred.graph, history.writers[key]
    readers: dict[int, list[int]] = {w: [] for w in writers.values() if inferred.committed[w]}
    foreign = _add_read_edges(inferred, history, key, reads)
    graph.add_overwrites(key, (read.reader for read in foreign if not read.values), readers)
    for read in watched(foreign):
        writer = writers.get(read.values[0], NOBODY) if read.values else NOBODY
        is_final = writer in readers and history.all[writer].writes[key][-1] == read.values[0]
        if is_final and read.reader not in readers[writer][-1:]:
            readers[writer].append(read.reader)
    for writer, of_version in watched(readers.items()):
        if history.has_init and writer == 0:
            graph.add_overwrites(key, of_version, [w for w in readers if w != 0], assumes=0)
            continue
        # Two transactions that overwrite the same version are already an anomaly.
        for overwriter in [reader for reader in of_version if reader in readers][:2]:
            for reader in of_version:
                graph.add(Edge(reader, overwriter, RW, key, assumes=writer))
    if len(readers) > 1:
        inferred.unordered[key] = readers
