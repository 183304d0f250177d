"""Explain a violation by the point at which the longest partial order got stuck.

Under `mdl`, the search proves that no order gets past a particular response, so that operation is
the culprit, as in `gong.checker.linearizability.search.causes`. Sequential consistency ignores real time, so no
single operation can be blamed. The explanation then describes the longest partial order and the
operations that could have extended it.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import Final

from msgspec import structs

lazy from gong.checker.explain.diagnosis import diagnose
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.findings import (
    Finding,
    LongestPrefix,
    Mention,
    NotInOrder,
    OverwritesNeededValue,
    SuffixRuleBroken,
)
lazy from gong.checker.explain.wording import explanation_of
lazy from gong.checker.linearizability.key_engine import Refuted
lazy from gong.checker.model import Action, Model
lazy from gong.checker.sequential.problem import Consistency, FailedPredecessor, SequentialProblem
lazy from gong.checker.sequential.search import DeadEnd, SequentialSearch
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import Operation

_SHOWN_MAX: Final = 8
"""The maximum number of candidate next operations to list."""


def refuted(
    culprit: Operation, operations: Iterable[Operation], finding: Finding, rule: str = "search"
) -> Refuted:
    """Build the refutation. Each operation is shown with its key, because the keys may differ."""
    indices = (operation.index for operation in operations)
    return Refuted(Counterexample.of(culprit, indices, explanation_of(finding)), rule, finding)


def explain(search: SequentialSearch, stuck: DeadEnd) -> Refuted:
    """Report the operation at which the longest partial order got stuck."""
    problem = search.problem
    waiting = problem.returns[stuck.event]
    next_ones = [
        chain[position]
        for chain, position in zip(problem.chains, stuck.positions, strict=True)
        if position < len(chain) and problem.calls[chain[position]] < problem.deadlines[stuck.event]
    ]
    if problem.order is Consistency.MDL:
        return _stuck_at_a_return(search, stuck, waiting, next_ones)
    return explain_longest_prefix(
        problem, stuck.placed, next_ones, lambda part: search.store.state(stuck.store, part)
    )


def explain_failed_predecessor(violation: FailedPredecessor, model: Model) -> Refuted:
    """Report a violation of the suffix rule."""
    # A failed operation need not fit the model, so the model is not asked for its action.
    failed = Mention(violation.failed, Action(violation.failed.f, violation.failed.value), model)
    completed = Mention(violation.completed, model.action(violation.completed), model)
    found = SuffixRuleBroken(violation.session, completed, failed)
    return refuted(
        violation.completed, [violation.completed, violation.failed], found, "suffix rule"
    )


def with_diagnosis(
    found: Refuted, parts: Iterable[Sequence[Operation]], model: Model, order: Consistency
) -> Refuted:
    """Explain the violation as a common anomaly on the culprit's key, if it is one.

    Sequential consistency allows stale reads and the like, so only a value that was never written counts.
    """
    example = found.counterexample
    part = next(part for part in parts if any(o.index == example.operation for o in part))
    finding = diagnose(part, model, [example.operation])
    if finding is None:
        return found
    details = explanation_of(finding, example.key)
    if order is Consistency.SEQUENTIAL and details.anomaly is not Anomaly.NEVER_WRITTEN:
        return found
    operations = tuple(sorted({*example.operations, *(step.operation for step in details.steps)}))
    return structs.replace(
        found, counterexample=replace(example.explained(details), operations=operations)
    )


def mention(problem: SequentialProblem, number: int) -> Mention:
    """Return operation `number` together with its action and model."""
    table = problem.tables[problem.parts[number]]
    return Mention(problem.operations[number], table.actions[problem.kinds[number]], table.model)


def _stuck_at_a_return(
    search: SequentialSearch, stuck: DeadEnd, waiting: int, next_ones: list[int]
) -> Refuted:
    problem = search.problem
    if search.has_looked_ahead:
        return stuck_looking_ahead(problem, stuck.placed, waiting)
    states = problem.tables[problem.parts[waiting]].states
    chain, place = problem.chain_of[waiting], problem.place_of[waiting]
    behind = problem.chains[chain][stuck.positions[chain] : place]
    found = NotInOrder(
        mention(problem, waiting),
        tuple(states[state] for state in stuck.states),
        mention(problem, behind[0]) if behind else None,
        problem.names[chain],
    )
    shown = [waiting, *behind[:_SHOWN_MAX], *next_ones[:_SHOWN_MAX]]
    return refuted(problem.operations[waiting], [problem.operations[n] for n in shown], found)


def stuck_looking_ahead(problem: SequentialProblem, placed: int, waiting: int) -> Refuted:
    """Report an `mdl` violation for which only a search with lookahead has finished."""
    culprit = problem.operations[waiting]
    total = sum(len(chain) for chain in problem.chains)
    return refuted(
        culprit, [culprit], OverwritesNeededValue(mention(problem, waiting), placed, total)
    )


def explain_longest_prefix(
    problem: SequentialProblem, placed: int, next_ones: list[int], state_of: Callable[[int], int]
) -> Refuted:
    """Report a sequential violation: the longest partial order, and what could extend it."""
    total = sum(len(chain) for chain in problem.chains)
    next_ones.sort(key=lambda number: problem.operations[number].call)
    shown = next_ones[:_SHOWN_MAX]
    parts = [problem.parts[number] for number in shown]
    following = tuple(
        (mention(problem, number), problem.tables[part].states[state_of(part)])
        for number, part in zip(shown, parts, strict=True)
    )
    found = LongestPrefix(placed, total, following, len(next_ones) - len(shown))
    operations = [problem.operations[number] for number in shown]
    return refuted(operations[0], operations, found)
