"""Explain a violation found by the native search: a cycle, or a value that was never written.

Before it searches, the native code derives precedence constraints (`native/sequential/precedence.hpp`).
If they form a cycle, no valid order exists, and the cycle is short evidence that a person can
follow.
"""

from dataclasses import replace
from typing import Final

from msgspec import structs

lazy from gong.checker.explain.findings import Constraint, Cycle, EdgeKind, NoSource
lazy from gong.checker.linearizability.key_engine import Refuted
lazy from gong.checker.linearizability.search.lowering import NO_STATE, missed_by
lazy from gong.checker.sequential.dead_ends import (
    explain_longest_prefix,
    mention,
    refuted,
    stuck_looking_ahead,
)
lazy from gong.checker.sequential.native import PrecedenceEdge, SequentialResult
lazy from gong.checker.sequential.problem import Consistency, SequentialProblem

_SHOWN_MAX: Final = 8
"""The maximum number of edges of a cycle to report."""


def explain_answer(problem: SequentialProblem, answer: SequentialResult) -> Refuted:
    """Build a counterexample from the result of the native search."""
    if answer.cycle:
        return _cycle(problem, answer.cycle)
    if answer.without_source >= 0:
        return _without_source(problem, answer.without_source)
    placed = sum(answer.fronts)
    if problem.order is Consistency.MDL:
        waiting = first_waiting(problem, answer.fronts)
        return stuck_looking_ahead(problem, placed, waiting)
    next_ones = [
        chain[front]
        for chain, front in zip(problem.chains, answer.fronts, strict=True)
        if front < len(chain)
    ]
    return explain_longest_prefix(problem, placed, next_ones, answer.states.__getitem__)


def with_cycle(found: Refuted, problem: SequentialProblem, answer: SequentialResult) -> Refuted:
    """Keep another search's culprit, but explain the violation by the cycle if it is short."""
    if not 0 < len(answer.cycle) <= _SHOWN_MAX:
        return found
    one, cycle = found.counterexample, _cycle(problem, answer.cycle).counterexample
    assert cycle.details is not None
    operations = tuple(sorted({*one.operations, *cycle.operations}))
    both = replace(one.explained(cycle.details), operations=operations)
    return structs.replace(found, counterexample=both)


def first_waiting(problem: SequentialProblem, fronts: list[int]) -> int:
    """Return the earliest-completing operation missing from the partial order `fronts`."""
    for number in problem.returns:
        if problem.place_of[number] >= fronts[problem.chain_of[number]]:
            return number
    return problem.returns[-1]


def _cycle(problem: SequentialProblem, cycle: list[PrecedenceEdge]) -> Refuted:
    reasons = tuple(_reason(problem, edge) for edge in cycle[:_SHOWN_MAX])
    found = Cycle(problem.order is Consistency.MDL, reasons, max(0, len(cycle) - _SHOWN_MAX))
    numbers = {number for edge in cycle for number in (edge.before, edge.after, edge.about)} - {-1}
    operations = [problem.operations[number] for number in sorted(numbers)]
    culprit = max(operations, key=lambda operation: operation.call)
    return refuted(culprit, operations, found)


def _reason(problem: SequentialProblem, edge: PrecedenceEdge) -> Constraint:
    return Constraint(
        EdgeKind(edge.why),
        mention(problem, edge.before),
        mention(problem, edge.after),
        None if edge.about < 0 else mention(problem, edge.about),
        problem.names[problem.chain_of[edge.after]],
    )


def _without_source(problem: SequentialProblem, number: int) -> Refuted:
    is_miss = missed_by(problem.tables[problem.parts[number]], problem.kinds[number]) != NO_STATE
    found = NoSource(problem.order is Consistency.MDL, mention(problem, number), is_miss)
    operation = problem.operations[number]
    return refuted(operation, [operation], found)
