"""Complete and name the proofs that either analysis finds."""

from collections.abc import Iterator, Sequence

from gong.checker.isolation import VISIBILITY_LEVELS, Level
from gong.checker.transactions.cycles import classify
from gong.checker.transactions.found import Assumption, Found, Proof
from gong.checker.transactions.graph import NOBODY, WR, WW, Edge
from gong.checker.transactions.parsing import RW_REGISTER, parse
from gong.history import Operation


def assumed_by(*cycles: Sequence[Edge]) -> Iterator[Assumption]:
    """Yield the orders of writes on which the edges of the cycles depend."""
    return ((e.key, e.assumes, e.target) for cycle in cycles for e in cycle if e.assumes != NOBODY)


def completed(proof: Proof, operations: Sequence[Operation], model: str) -> Proof:
    """Add the G1c cycle that justifies each assumption that a write follows its read."""
    if model != RW_REGISTER:
        return proof
    cycles, given = list(proof.cycles), {one.order for one in proof.given}
    for key, earlier, later in dict.fromkeys(assumed_by(*proof.cycles)):
        version = tuple(parse(operations[earlier], model).writes[key][-1:])
        reads = ((read.key, read.values) for _, read in parse(operations[later], model).reads())
        if (key, earlier, later) not in given and (key, version) in reads:
            cycles.append(
                [Edge(later, earlier, WW, key, assumes=later), Edge(earlier, later, WR, key)]
            )
    return proof._replace(cycles=cycles)


def refutation(level: Level, proof: Proof, operations: Sequence[Operation], model: str) -> Found:
    """Name the proof that a level has no schedule. That of a search is named by its mildest cycle."""
    if level in VISIBILITY_LEVELS:
        return Found(VISIBILITY_LEVELS[level], 1, [proof])
    proof = completed(proof, operations, model)
    proof.cycles.sort(key=lambda cycle: (classify(cycle), -len(cycle)), reverse=True)
    classes, orderings = zip(*map(classify, proof.cycles), strict=True)
    return Found(max(classes).anomaly(max(orderings)), 1, [proof])
