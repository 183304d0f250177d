"""Find cycles of dependencies between the transactions of Kafka-style logs.

A transaction commits between its call and its return, and after every transaction whose message it
polled (`wr`). With isolated writes, it also commits after the writers of lower offsets (`ww`). Such
commit points exist unless the dependencies form a cycle, alone or together with the real-time order.

An edge that agrees with the real-time order adds nothing to it, so the graph has only the others.
It is therefore small, and empty if no transaction both sends and polls.
"""

from itertools import pairwise
from operator import attrgetter

lazy from gong.checker.guarantees.kafka.logs import Log, Logs, Send, deadline
lazy from gong.checker.guarantees.rows import Row
lazy from gong.checker.guarantees.tally import Tally
lazy from gong.checker.limits import watched
lazy from gong.checker.transactions.graph import (
    WR,
    WW,
    Arcs,
    Edge,
    arcs_of,
    components,
    shortest_path,
)
lazy from gong.checker.values import show


class Dependencies:
    """The dependency graph. Call `add` for each log, and then `report_cycles`."""

    def __init__(self, logs: Logs, *, isolates_writes: bool) -> None:
        self._logs, self._isolates_writes = logs, isolates_writes
        self._causes: dict[tuple[Row, Row, int], tuple[Send, Send | None]] = {}
        """For each edge, the message that it starts from and, for `ww`, the one that follows it."""

    def add(self, log: Log, committed: list[Send]) -> None:
        """Add the edges that arise from one log."""
        mixed, causes = self._logs.mixed, self._causes
        if self._isolates_writes:
            placed = (send for send in committed if send.offset is not None)
            for send, later in watched(pairwise(sorted(placed, key=attrgetter("offset")))):
                writer, overwriter = send.operation, later.operation
                if writer is not overwriter and overwriter.call < deadline(writer):
                    causes.setdefault((writer, overwriter, WW), (send, later))
        elif not mixed:
            return
        sends = {send.message: send for send in committed}
        for reader, message in watched(zip(log.readers, log.messages, strict=True)):
            if (source := sends.get(message)) is None:
                continue
            writer = source.operation
            if writer.is_ok and writer.end < reader.call:
                continue
            # A read of the transaction's own message, or of a future one, has its own name.
            if writer is reader or deadline(reader) < writer.call or message in log.repeated:
                continue
            if self._isolates_writes or writer in mixed or reader in mixed:
                causes.setdefault((writer, reader, WR), (source, None))

    def report_cycles(self, tally: Tally) -> None:
        """Report the cycles of `ww` edges (G0) or, if there are none, those of all edges (G1c)."""
        rows = [*dict.fromkeys(row for s, t, _ in watched(self._causes) for row in (s, t))]
        vertex = {row: number for number, row in enumerate(rows)}
        edges = [Edge(vertex[s], vertex[t], kind) for s, t, kind in watched(self._causes)]
        for name, kinds in (("G0", WW), ("G1c", WW | WR)):
            if not (chosen := [edge for edge in edges if edge.kind & kinds]):
                continue
            arcs = arcs_of(len(rows), chosen)
            component, order = components(arcs)
            closing = {
                component[e.source]: e for e in chosen if component[e.source] == component[e.target]
            }
            if closing:
                edge = next(iter(closing.values()))
                tally.is_first(name, rows[edge.target], len(closing))
                path, _ = shortest_path(
                    arcs, edge.target, edge.source, transactions=len(rows), rank=component
                )
                self._explain(name, rows, [edge, *path], tally)
                return
            path, count = _against_real_time(rows, arcs, order)
            if path:
                tally.is_first(f"{name}-realtime", rows[path[-1].target], count)
                self._explain(f"{name}-realtime", rows, path, tally)
                return

    def _explain(self, name: str, rows: list[Row], path: list[Edge], tally: Tally) -> None:
        actions: dict[Row, dict[str, None]] = {}
        for edge in path:
            source, target = rows[edge.source], rows[edge.target]
            send, later = self._causes[source, target, edge.kind]
            key = f"key {show(self._logs.log_of(send).key)}"
            if later is None:
                done = (
                    f"sent {show(send.message)} to {key}",
                    f"polled {show(send.message)} from {key}",
                )
            else:
                done = _sent(send, key), _sent(later, key)
            for row, action in zip((source, target), done, strict=True):
                actions.setdefault(row, {})[action] = None
        lines = [(row, f"a transaction {' and '.join(words)}") for row, words in actions.items()]
        summary = f"{len(lines)} transactions depend on each other in a cycle"
        if path[0].source != path[-1].target:
            summary = "a transaction depends on one that started after it had ended"
        rules = {
            WR: "A transaction commits after those whose messages it polled.",
            WW: "If writes are isolated, transactions commit in the order of their offsets.",
        }
        kinds = sorted({edge.kind for edge in path})
        tally.explain(name, None, summary, lines, " ".join(rules[kind] for kind in kinds))


def _sent(send: Send, key: str) -> str:
    return f"sent {show(send.message)} to offset {send.offset} of {key}"


def _against_real_time(rows: list[Row], arcs: Arcs, order: list[int]) -> tuple[list[Edge], int]:
    """Find the transactions that ended before one of their ancestors in an acyclic graph started.

    Return the path to the first of them, and their number.
    """
    latest_call = [row.call for row in rows]
    through: list[Edge | None] = [None] * len(rows)
    for vertex in watched(order):
        for tail, edge in arcs[vertex]:
            if latest_call[tail] > latest_call[vertex]:
                latest_call[vertex], through[vertex] = latest_call[tail], edge
    late = [vertex for vertex in order if latest_call[vertex] > deadline(rows[vertex])]
    path: list[Edge] = []
    edge = through[late[0]] if late else None
    while edge is not None:
        path.append(edge)
        edge = through[edge.source]
    return path[::-1], len(late)
