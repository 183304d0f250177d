"""Find out why an operation cannot be linearized.

The search got stuck at the response of one operation, the *culprit*. The configurations that
reached this response contain every state that the object could have been in, and the culprit is
illegal in all of them. This module answers two questions from the transition table:

- Which operations could have produced the culprit's result? These *sources* lead to a state in
  which the culprit is legal.
- Why did that state not last? Some operation between the sources and the culprit undid it.

The answers are structured findings, which `gong.checker.explain` turns into sentences.
"""

from typing import Final

from msgspec import Struct, structs

lazy from gong.checker.explain.findings import (
    InvalidPrefix,
    Mention,
    NoLinearizationPoint,
    NoStateAllows,
    OnlyInitialState,
    Sources,
    Undone,
    unknown_updates,
)
lazy from gong.checker.linearizability.key_engine import Refuted, refuted
lazy from gong.checker.linearizability.search.prepare import Problem
lazy from gong.checker.linearizability.search.table import IMPOSSIBLE
lazy from gong.checker.linearizability.search.wing_gong import SearchStuck
lazy from gong.checker.model import UNKNOWN
lazy from gong.checker.models.built_in import traits_of
lazy from gong.history import Operation

_NEIGHBOURS_MAX: Final = 12
"""The maximum number of operations near the culprit to cite. A report can show more context."""


class _Evidence(Struct, frozen=True):
    """The numbers of the operations that are relevant to the culprit's result."""

    sources: list[int]
    """The sources invoked before the culprit's response, in response order, unknown outcomes last.
    """
    alive: list[int]
    """The sources that were not certainly undone before the culprit was invoked."""
    burial: int | None
    """An operation that follows the last source, and hence every source, and after which the
    culprit is illegal. It is None if any source is alive.
    """
    is_change: bool = False
    """Whether `burial` can change the state. Otherwise it only observed another change."""


def explain(problem: Problem, stuck: SearchStuck) -> Refuted:
    """Explain why the operation at which the search got stuck cannot be linearized."""
    event = stuck.event
    evidence = _gather(problem, event)
    finding: NoLinearizationPoint | InvalidPrefix = InvalidPrefix(mention(problem, event))
    if stuck.is_first:
        finding = NoLinearizationPoint(
            structs.replace(mention(problem, event), is_rejected=True),
            tuple(problem.table.states[state] for state in stuck.states),
            are_all=stuck.are_all,
            origin=_origin(problem, event, evidence)
            if stuck.are_all and stuck.is_explored
            else None,
            unknown=unknown_updates(_uncertain(problem, event) if stuck.states else []),
        )
    shown = {event}
    if evidence.burial is None:
        shown.update(evidence.alive[-_NEIGHBOURS_MAX:], _neighbours(problem, event))
    else:
        shown.update(evidence.sources[-1:], [evidence.burial])
    operations = [problem.operations[number] for number in shown]
    return refuted("search", problem.operations[event], operations, finding)


def explain_briefly(problem: Problem, stuck: SearchStuck) -> Refuted:
    """Identify the culprit without calling the model, and so without giving a cause."""
    culprit = mention(problem, stuck.event)
    finding = (
        NoLinearizationPoint(culprit) if stuck.is_first else InvalidPrefix(culprit, is_brief=True)
    )
    return refuted("search", culprit.operation, [], finding)


def mention(problem: Problem, number: int) -> Mention:
    """Return operation `number` together with its action and model."""
    return Mention(problem.rows[number], problem.actions[number], problem.model)


def _uncertain(problem: Problem, event: int) -> list[Mention]:
    """Return the updates with unknown outcomes that the possible states may include.

    A value in a register or a collection shows which write it comes from, but a sum does not.
    """
    model, end = problem.table.model, problem.operations[event].return_ or 0
    traits = traits_of(model)
    if traits.has_common_operations and not traits.is_counter:
        return []
    optional = (mention(problem, n) for n in range(problem.live_count, len(problem.operations)))
    return [
        one
        for one in optional
        if one.operation.call < end
        and one.action.output is UNKNOWN
        and not (model.is_observer(one.action) or model.overwrites(one.action))
    ]


def _gather(problem: Problem, event: int) -> _Evidence:
    """Find the sources of the culprit's result, and whether an operation certainly undid them.

    An undoing operation that follows a source and precedes the culprit in real time took effect
    between the two. It also undoes every source that completed earlier, so only the last source
    matters.
    """
    culprit = problem.operations[event]
    assert culprit.return_ is not None
    makes, undoes, changing, breaking = _classes_that_matter(problem, problem.classes[event])
    called = [
        number
        for number, operation in enumerate(problem.operations)
        if operation.call < culprit.return_ and number != event
    ]
    sources = [number for number in called if problem.classes[number] in makes]
    undoing = [
        number
        for number in called
        if problem.classes[number] in undoes and _precedes(problem, number, culprit)
    ]
    undoing.sort(
        key=lambda number: (problem.classes[number] in changing, problem.operations[number].call)
    )
    # Once the result is impossible, it stays impossible after unrelated operations. Prefer the
    # operations that made it impossible.
    causes = [number for number in undoing if problem.classes[number] in breaking]
    if not sources:
        until = (causes or undoing)[-1] if undoing and _fits_at_first(problem, event) else None
        return _Evidence([], [], until)
    latest = max((problem.operations[number].call for number in undoing), default=-1)
    alive = [number for number in sources if (_end(problem, number) or latest) >= latest]
    if alive:
        return _Evidence(sources, alive, None)
    last_end = _end(problem, sources[-1])
    assert last_end is not None
    over = [number for number in undoing if problem.operations[number].call > last_end]
    changes = [number for number in over if problem.classes[number] in changing]
    blamed = [number for number in changes if problem.classes[number] in breaking]
    return _Evidence(sources, [], (blamed or changes or over)[0], bool(changes))


def _classes_that_matter(
    problem: Problem, wanted: int
) -> tuple[set[int], set[int], set[int], set[int]]:
    """Classify actions by their effect on the action `wanted`.

    Return four sets: the actions that can make it legal, those after which it is never legal, those
    that change some state, and those that can make it illegal.

    The sets come from the part of the table that the search filled, so the model need not declare
    its observers.
    """
    rows = list(problem.table.rows)
    allows = [problem.table.attempt(state, wanted, keeps=True) >= 0 for state in range(len(rows))]
    # States that the line above discovered.
    allows += [False] * (len(problem.table.rows) - len(rows))
    makes: set[int] = set()
    leaves: set[int] = set()
    changing: set[int] = set()
    breaking: set[int] = set()
    for state, row in enumerate(rows):
        for kind, after in row.items():
            if after not in (state, IMPOSSIBLE):
                changing.add(kind)
            if after >= 0 and allows[after]:
                leaves.add(kind)
                if not allows[state]:
                    makes.add(kind)
            elif after >= 0 and allows[state]:
                breaking.add(kind)
    legal_somewhere = {kind for row in rows for kind, after in row.items() if after >= 0}
    return makes, legal_somewhere - leaves, changing, breaking


def _fits_at_first(problem: Problem, event: int) -> bool:
    return problem.table.attempt(0, problem.classes[event], keeps=True) >= 0


def _end(problem: Problem, number: int) -> int | None:
    return problem.operations[number].return_


def _precedes(problem: Problem, number: int, culprit: Operation) -> bool:
    end = _end(problem, number)
    return end is not None and end < culprit.call


def _origin(
    problem: Problem, event: int, evidence: _Evidence
) -> NoStateAllows | OnlyInitialState | Sources | Undone:
    """Describe where the culprit's result could have come from, and what undid it."""
    burial = None if evidence.burial is None else mention(problem, evidence.burial)
    if not evidence.sources:
        if not _fits_at_first(problem, event):
            return NoStateAllows()
        return OnlyInitialState(problem.table.states[0], burial)
    if burial is None:
        return Sources(tuple(mention(problem, number) for number in evidence.alive[-3:]))
    return Undone(mention(problem, evidence.sources[-1]), burial, evidence.is_change)


def _neighbours(problem: Problem, event: int) -> list[int]:
    """Return operations concurrent with the culprit, and the last ones that precede it."""
    culprit = problem.operations[event]
    end = culprit.return_
    assert end is not None
    before = [number for number in range(event) if _precedes(problem, number, culprit)]
    concurrent = [
        number
        for number, operation in enumerate(problem.operations)
        if number != event and operation.call < end and not _precedes(problem, number, culprit)
    ]
    half = _NEIGHBOURS_MAX // 2
    return before[-half:] + concurrent[:half]
