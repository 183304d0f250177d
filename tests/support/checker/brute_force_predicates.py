"""The isolation levels of a small history with predicates, from Adya's definitions.

It tries every outcome of the unknown transactions, every order of each key's versions, and every
version set of each read. For each choice it builds the direct serialization graph of "Weak consistency"
(1999), and looks for the phenomena that a level forbids. Nothing here imports the checker.
"""

from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import combinations, pairwise, permutations, product, starmap
from typing import Any, NamedTuple

from gong.history import Operation, Outcome

Json = Any
Edges = frozenset[tuple[Any, ...]]

UNBORN = None
"""The writer of the version with which every key starts."""

LEVELS = {
    "read-committed": ("G1c", 0),
    "strong-session-read-committed": ("G1c", 1),
    "strong-read-committed": ("G1c", 2),
    "consistent-view": ("G-single", 0),
    "snapshot-isolation": ("G-nonadjacent", 0),
    "strong-session-snapshot-isolation": ("G-nonadjacent", 1),
    "strong-snapshot-isolation": ("G-nonadjacent", 2),
    "repeatable-read": ("G2-item", 0),
    "serializable": ("G2", 0),
    "strong-session-serializable": ("G2", 1),
    "strict-serializable": ("G2", 2),
}
"""The mildest cycle that each level forbids, and whether process order (1) or real time (2) counts."""


def matches(predicate: Json, key: int, value: int | None) -> bool:
    """Whether a version matches. None is an unborn or a dead version."""
    if value is None or predicate is True:
        return value is not None
    name, *arguments = predicate
    if name == "and":
        return all(matches(part, key, value) for part in arguments)
    first, last = arguments[0], arguments[-1]
    if name == "range":
        return (first is None or first <= key) and (last is None or key < last)
    if name == "mod":
        return bool(value % first == last)
    order = (value > first) - (value < first)
    return order in {"=": [0], "<": [-1], "<=": [-1, 0], ">": [1], ">=": [0, 1]}[name]


class Read(NamedTuple):
    """What one read shows about one key."""

    reader: int
    key: int
    value: int | None
    predicate: Json
    """The predicate that did not return the key, or None for a read of an item."""
    own: tuple[int | None, ...]
    """What the reader had written to the key before."""

    def fits(self, value: int | None) -> bool:
        if self.predicate is None:
            return value == self.value
        return not matches(self.predicate, self.key, value)


class Enumeration:
    def __init__(self, operations: Sequence[Operation]) -> None:
        self.operations = operations
        self.has_init = operations[0].f == "init"
        self.micros: list[Json] = [
            [["w", *row] for row in o.value.items()] if o.f == "init" else o.output or o.value
            for o in operations
        ]
        self.writes: list[dict[int, list[int | None]]] = [{} for _ in operations]
        self.keys = {m[1] for micros in self.micros for m in micros if m[0] != "rp"}
        self.reads: list[Read] = []
        self.has_wrong_rows = False
        for number, micros in enumerate(self.micros):
            for f, key, value in micros:
                if f not in ("r", "rp"):
                    self.writes[number].setdefault(key, []).append(value)
                elif operations[number].outcome is Outcome.OK:
                    self.add_reads(number, f, key, value)

    def add_reads(self, number: int, f: str, subject: Json, result: Json) -> None:
        def add(key: int, value: int | None, predicate: Json = None) -> None:
            own = tuple(self.writes[number].get(key, ()))
            self.reads.append(Read(number, key, value, predicate, own))

        if f == "r":
            add(subject, result)
            return
        self.has_wrong_rows |= len(dict(result)) < len(result)
        for key, value in result:
            self.has_wrong_rows |= not matches(subject, key, value)
            add(key, value)
        for key in self.keys - dict(result).keys():
            add(key, None, subject)

    def sources(self, read: Read, committed: Sequence[int]) -> list[int | None]:
        """Return the writers of the versions that the read may have seen without G1a or G1b."""
        if any(map(read.fits, read.own)) or (read.own and read.predicate is not None):
            return [read.reader]
        found: list[int | None] = [
            number
            for number in committed
            if number != read.reader
            and any(map(read.fits, self.writes[number].get(read.key, [])[-1:]))
        ]
        is_initialized = self.has_init and read.key in self.writes[0]
        tried = (value for writes in self.writes for value in writes.get(read.key, ()))
        if read.fits(None) and not (is_initialized and any(map(read.fits, tried))):
            found.append(UNBORN)
        return found

    def satisfied(self) -> set[str]:
        found: set[str] = set()
        outcomes = [o.outcome for o in self.operations]
        ok = [n for n, outcome in enumerate(outcomes) if outcome is Outcome.OK]
        unknown = [n for n, outcome in enumerate(outcomes) if outcome is Outcome.UNKNOWN]
        chosen = (c for size in range(len(unknown) + 1) for c in combinations(unknown, size))
        sees_own_writes = all(read.fits(read.own[-1]) for read in self.reads if read.own)
        for committed in () if self.has_wrong_rows else (sorted([*ok, *c]) for c in chosen):
            orderings = [self.ordering_edges(committed, strength) for strength in range(3)]
            for graph in self.graphs(committed):
                found |= {
                    level
                    for level, (cycle, strength) in LEVELS.items()
                    if level not in found
                    and (sees_own_writes or cycle in ("G1c", "G-single"))
                    and not has_cycle(cycle, graph[0] | orderings[strength], *graph[1:])
                }
                if len(found) == len(LEVELS):
                    return found
        return found

    def ordering_edges(self, committed: Sequence[int], strength: int) -> set[tuple[int, int]]:
        edges = {(0, n) for n in committed if n and self.has_init}
        for a, b in permutations(committed, 2):
            first, second = self.operations[a], self.operations[b]
            is_before = first.outcome is Outcome.OK and (first.return_ or 0) < second.call
            if is_before and strength > (first.process != second.process):
                edges.add((a, b))
        return edges

    def graphs(self, committed: Sequence[int]) -> Iterator[tuple[Edges, ...]]:
        """Yield each graph as its dependencies, its item `rw` edges and its predicate `rw` edges."""
        keys = self.keys | {read.key for read in self.reads}
        per_key = [least(set(self.edges_of(key, committed))) for key in keys]
        for edges in starmap(frozenset().union, product(*per_key)):
            yield tuple(
                frozenset((a, b) for a, b, kind in edges if kind == wanted and a != b)
                for wanted in ("dependency", "item", "predicate")
            )

    def edges_of(self, key: int, committed: Sequence[int]) -> Iterator[Edges]:
        """Yield the edges of one key, for each order of its versions and each choice of the reads."""
        reads = [read for read in self.reads if read.key == key]
        for writers in permutations(n for n in committed if key in self.writes[n]):
            if self.has_init and 0 in writers[1:]:
                continue  # a write cycle, because the init precedes every transaction
            order = [UNBORN, *writers]
            graphs = [frozenset((a, b, "dependency") for a, b in pairwise(writers))]
            for read in reads:
                options = [self.read_edges(read, s, order) for s in self.sources(read, committed)]
                graphs = least({graph | option for graph in graphs for option in options})
            yield from graphs

    def read_edges(self, read: Read, source: int | None, order: list[int | None]) -> Edges:
        if source == read.reader:
            return frozenset()
        is_implied = source is UNBORN or (self.has_init and source == 0)
        edges: set[tuple[Any, ...]] = set() if is_implied else {(source, read.reader, "dependency")}
        later: list[Any] = order[order.index(source) + 1 :]
        if read.predicate is None:
            edges |= {(read.reader, writer, "item") for writer in later[:1]}
        else:  # each later version that changes the matches
            changers = (n for n in later if not read.fits(self.writes[n][read.key][-1]))
            edges |= {(read.reader, writer, "predicate") for writer in changers}
        return frozenset(edges)


def least(graphs: set[Edges]) -> list[Edges]:
    """Leave out each graph that contains another, and therefore all of its cycles."""
    kept: list[Edges] = []
    for graph in sorted(graphs, key=len):
        if not any(map(graph.issuperset, kept)):
            kept.append(graph)
    return kept


def reached(edges: Edges) -> dict[int, set[int]]:
    """Return the vertices that a path leads to from each vertex, by Warshall's algorithm."""
    found: dict[int, set[int]] = {vertex: set() for edge in edges for vertex in edge}
    for a, b in edges:
        found[a].add(b)
    for middle, onward in found.items():
        for targets in found.values():
            if middle in targets:
                targets.update(onward)
    return found


@lru_cache(4096)
def has_cycle(name: str, dependencies: Edges, items: Edges, predicates: Edges) -> bool:
    """Whether the graph has a cycle of this class, or of a more serious one."""
    anti, more = items | predicates, frozenset[tuple[Any, ...]]()
    if name == "G-nonadjacent":
        more = frozenset((a, d) for a, b in dependencies for c, d in anti if b == c)
    elif name.startswith("G2"):
        more = items if name == "G2-item" else anti
    paths = reached(dependencies | more)
    is_single = name == "G-single" and any(a in paths.get(b, ()) for a, b in anti)
    return is_single or any(vertex in targets for vertex, targets in paths.items())
