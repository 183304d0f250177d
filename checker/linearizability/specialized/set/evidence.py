"""Explain a violation in a set that is read whole, in terms of the few elements that matter.

A read of a thousand elements is described only by whether it contained the elements involved in the
violation.
"""

from collections import Counter
from collections.abc import Hashable, Iterable
from dataclasses import replace
from typing import Final

from msgspec import Struct, structs

lazy from gong.checker.explain.findings import (
    Element,
    ElementTwice,
    Mention,
    NotUndone,
    SetCycle,
    mention,
)
lazy from gong.checker.explain.optional import optional
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import Declined, Refuted, refuted, with_evidence
lazy from gong.checker.linearizability.specialized.ranks import end
lazy from gong.checker.linearizability.specialized.toggles import ToggleKind, ToggleUse, decide
lazy from gong.checker.model import Model
lazy from gong.checker.values import Value, show, token
lazy from gong.history import Operation, Outcome

_PLAIN: Final = frozenset({str, int, type(None)})
"""The types whose values are their own tokens."""


class Link(Struct, frozen=True):
    """A constraint that one operation must precede another."""

    before: int
    """The position of the earlier operation in the object's history."""
    element: Hashable
    """The element that causes the constraint, or None if real time does."""


def kind_of(operation: Operation) -> ToggleKind | None:
    """Classify an operation on one element. Return None for a `contains` with unknown outcome."""
    is_known = operation.return_ is not None
    is_false = operation.output is False
    if operation.f == "contains":
        if not is_known:
            return None
        return ToggleKind.IS_DOWN if is_false else ToggleKind.IS_UP
    if operation.f == "add":
        return ToggleKind.IS_UP if is_known and is_false else ToggleKind.UP
    return ToggleKind.IS_DOWN if is_known and is_false else ToggleKind.DOWN


def of_repetition(read: Operation, model: Model) -> Refuted:
    """Report a read that returned an element twice."""
    count = Counter(map(token, read.output))
    twice = next(element for element in count if count[element] > 1)
    return refuted("element twice", read, [read], ElementTwice(mention(read, model), twice))


def elements_of(output: Value) -> set[Hashable]:
    """Return the tokens of a read's elements, skipping the conversion for plain values."""
    return set(output) if _PLAIN.issuperset(map(type, output)) else set(map(token, output))


def uses_of(part: list[Operation], elements: Iterable[Hashable]) -> dict[Hashable, list[ToggleUse]]:
    """Return the changes and observations of each given element. A read observes all of them."""
    uses: dict[Hashable, list[ToggleUse]] = {element: [] for element in elements}
    for operation in watched(part):
        if operation.f != "read":
            kind, element = kind_of(operation), token(operation.value)
            if element in uses and kind is not None:
                uses[element].append(ToggleUse(operation, kind))
        elif operation.return_ is not None:
            seen = elements_of(operation.output)
            for element, found in uses.items():
                if element in seen:
                    found.append(ToggleUse(operation, ToggleKind.IS_UP, there=(element,)))
                else:
                    found.append(ToggleUse(operation, ToggleKind.IS_DOWN, absent=(element,)))
    return uses


def of_element(part: list[Operation], model: Model, element: Hashable) -> Refuted | Declined:
    """Report an element whose own operations have no linearization."""
    uses = uses_of(part, [element])[element]
    changes = [use.operation for use in uses if use.kind in (ToggleKind.UP, ToggleKind.DOWN)]
    is_there = element in model.initial
    found = decide(uses, is_up=is_there, model=model, thing=Element(element))
    if not isinstance(found, Refuted):
        return Declined(f"element {show(element)} is not the only one that matters")
    culprit = next(u for u in uses if u.operation.index == found.counterexample.operation)
    with optional("explain the verdict"):
        return _with_its_change(_of_what_was_known(culprit, uses, model) or found, part, changes)
    return found  # type: ignore[unreachable]


def _of_what_was_known(culprit: ToggleUse, uses: list[ToggleUse], model: Model) -> Refuted | None:
    """Report a result that contradicts an earlier operation which nothing can have undone."""
    read = culprit.operation
    if culprit.kind is ToggleKind.IS_DOWN:
        telling, undoing, rule = (ToggleKind.UP, ToggleKind.IS_UP), ToggleKind.DOWN, "lost"
    elif culprit.kind is ToggleKind.IS_UP:
        telling, undoing, rule = (ToggleKind.DOWN, ToggleKind.IS_DOWN), ToggleKind.UP, "back"
    else:
        return None
    last = max(
        (end(u.operation) for u in uses if u.kind is undoing and u.operation.call < end(read)),
        default=-1,
    )
    known = [u for u in uses if u.kind in telling and last < u.operation.call]
    known = [use for use in known if end(use.operation) < read.call]
    if not known:
        return None
    before = max(known, key=lambda use: (use.kind is telling[0], end(use.operation)))
    return refuted(
        f"element {rule}",
        read,
        [before.operation, read],
        NotUndone(
            culprit.mention(model), before.mention(model), undoing is ToggleKind.UP, last >= 0
        ),
    )


def _with_its_change(found: Refuted, part: list[Operation], changes: list[Operation]) -> Refuted:
    """If the counterexample has only observers, add a change of the element for context."""
    shown = set(found.counterexample.operations)
    if not changes or any(change.index in shown for change in changes):
        return found
    begin = min(operation.call for operation in part if operation.index in shown)
    last = max(changes, key=lambda change: (end(change) < begin, end(change)))
    operations = tuple(sorted({*shown, last.index}))
    return structs.replace(
        found, counterexample=replace(found.counterexample, operations=operations)
    )


def of_cycle(part: list[Operation], model: Model, cycle: list[Link]) -> Refuted | Declined:
    """Report a cycle of precedence constraints."""
    elements = list(dict.fromkeys(link.element for link in cycle if link.element is not None))
    if len(elements) == 1:
        return of_element(part, model, elements[0])
    return with_evidence(part, model, lambda: _of_several_elements(part, model, cycle))


def _of_several_elements(part: list[Operation], model: Model, cycle: list[Link]) -> Refuted:
    mentions = tuple(
        _mention(part[link.before], [cycle[at - 1].element, link.element], model)
        for at, link in enumerate(cycle)
    )
    operations = [part[link.before] for link in cycle]
    completed = [o for o in operations if o.outcome is Outcome.OK]
    return refuted(
        "precedence cycle",
        max(completed, key=end),
        operations,
        SetCycle(mentions, is_by_time=cycle[-1].element is None),
    )


def _mention(operation: Operation, elements: list[Hashable], model: Model) -> Mention:
    """Describe an operation. A read is described only by the given elements."""
    if operation.f != "read":
        return mention(operation, model)
    seen = elements_of(operation.output)
    there = tuple(element for element in elements if element in seen)
    return mention(operation, model, there, tuple(e for e in elements if e not in seen))
