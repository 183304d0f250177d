"""Complete and name the proofs that either analysis finds."""

from collections.abc import Callable, Iterator, Sequence

lazy from gong.checker.models.isolation import VISIBILITY_LEVELS, CycleClass, Level
lazy from gong.checker.transactions.cycles import classify
lazy from gong.checker.transactions.found import Assumption, Occurrences, Proof
lazy from gong.checker.transactions.graph import NOBODY, WR, WW, Edge
lazy from gong.checker.transactions.parsing import Transaction


def assumed_by(*cycles: Sequence[Edge]) -> Iterator[Assumption]:
    """Yield the orders of writes on which the edges of the cycles depend."""
    return ((e.key, e.assumes, e.target) for cycle in cycles for e in cycle if e.assumes != NOBODY)


def completed(proof: Proof, transaction: Callable[[int], Transaction], *, has_lists: bool) -> Proof:
    """Add the G1c cycle that justifies each assumption that a write follows its read."""
    if has_lists:
        return proof
    cycles, given = list(proof.cycles), {one.order for one in proof.given}
    for key, earlier, later in dict.fromkeys(assumed_by(*proof.cycles)):
        first, second = transaction(earlier), transaction(later)
        if (key, earlier, later) in given or key not in first.writes or key not in second.writes:
            continue
        if (key, (first.writes[key][-1],)) in (read[1:] for _, read in second.reads()):
            cycles.append(
                [Edge(later, earlier, WW, key, assumes=later), Edge(earlier, later, WR, key)]
            )
    return proof._replace(cycles=cycles)


def refutation(
    level: Level, proof: Proof, transaction: Callable[[int], Transaction], *, has_lists: bool
) -> Occurrences:
    """Name the proof that a level has no schedule. That of a search is named by its mildest cycle."""
    if level in VISIBILITY_LEVELS:
        return Occurrences(VISIBILITY_LEVELS[level], 1, [proof])
    proof = completed(proof, transaction, has_lists=has_lists)
    if not proof.cycles:  # the missing rows alone rule out both orders of two writes
        reader, _, key, writer, _, _ = proof.misses[0]
        pairs = (reader, writer), (writer, reader)
        proof.cycles.append([Edge(a, b, WW, key, assumes=a) for a, b in pairs])
    proof.cycles.sort(key=lambda cycle: (classify(cycle), -len(cycle)), reverse=True)
    classes, orderings = zip(*map(classify, proof.cycles), strict=True)
    # A missing row rules out an order only at the levels that forbid G-single.
    mildest = max(*classes, CycleClass.G_SINGLE if proof.misses else CycleClass.G0)
    is_phantom = any(miss.is_scan for miss in proof.misses) or any(
        edge.is_phantom for cycle in proof.cycles for edge in cycle
    )
    return Occurrences(mildest.anomaly(max(orderings), is_phantom=is_phantom), 1, [proof])
