"""Explain a violation in a set that is read whole, in terms of the few elements that matter.

A read of a thousand elements is described only by whether it contained the elements involved in the
violation.
"""

from collections import Counter
from collections.abc import Hashable, Iterable
from dataclasses import replace
from typing import Final

from msgspec import Struct, structs

from gong.checker.explain.findings import (
    Element,
    ElementTwice,
    Mention,
    NotUndone,
    SeenInCircle,
    mention,
)
from gong.checker.limits import watched
from gong.checker.linearizability.key_engine import Declined, Refuted, refuted
from gong.checker.linearizability.specialized.ranks import end
from gong.checker.linearizability.specialized.toggles import Kind, Use, decide
from gong.checker.model import Model
from gong.checker.values import Value, show, token
from gong.history import Operation, Outcome

_PLAIN: Final = frozenset({str, int, type(None)})
"""The types whose values are their own tokens."""


class Link(Struct, frozen=True):
    """A constraint that one operation must precede another."""

    before: int
    """The position of the earlier operation in the object's history."""
    element: Hashable
    """The element that causes the constraint, or None if real time does."""


def kind_of(operation: Operation) -> Kind | None:
    """Classify an operation on one element. Return None for a `contains` with unknown outcome."""
    is_known = operation.return_ is not None
    is_false = operation.output is False
    if operation.f == "contains":
        if not is_known:
            return None
        return Kind.IS_DOWN if is_false else Kind.IS_UP
    if operation.f == "add":
        return Kind.IS_UP if is_known and is_false else Kind.UP
    return Kind.IS_DOWN if is_known and is_false else Kind.DOWN


def of_repetition(read: Operation, model: Model) -> Refuted:
    """Report a read that returned an element twice."""
    count = Counter(map(token, read.output))
    twice = next(element for element in count if count[element] > 1)
    return refuted("element twice", read, [read], ElementTwice(mention(read, model), twice))


def elements_of(output: Value) -> set[Hashable]:
    """Return the tokens of a read's elements, skipping the conversion for plain values."""
    return set(output) if _PLAIN.issuperset(map(type, output)) else set(map(token, output))


def uses_of(part: list[Operation], elements: Iterable[Hashable]) -> dict[Hashable, list[Use]]:
    """Return the changes and observations of each given element. A read observes all of them."""
    uses: dict[Hashable, list[Use]] = {element: [] for element in elements}
    for operation in watched(part):
        if operation.f != "read":
            kind, element = kind_of(operation), token(operation.value)
            if element in uses and kind is not None:
                uses[element].append(Use(operation, kind))
        elif operation.return_ is not None:
            seen = elements_of(operation.output)
            for element, found in uses.items():
                if element in seen:
                    found.append(Use(operation, Kind.IS_UP, there=(element,)))
                else:
                    found.append(Use(operation, Kind.IS_DOWN, absent=(element,)))
    return uses


def of_element(part: list[Operation], model: Model, element: Hashable) -> Refuted | Declined:
    """Report an element whose own operations have no linearization."""
    uses = uses_of(part, [element])[element]
    changes = [use.operation for use in uses if use.kind in (Kind.UP, Kind.DOWN)]
    is_there = element in model.initial
    found = decide(uses, is_up=is_there, model=model, thing=Element(element))
    if not isinstance(found, Refuted):
        return Declined(f"element {show(element)} is not the only one that matters")
    culprit = next(u for u in uses if u.operation.index == found.counterexample.operation)
    found = _of_what_was_known(culprit, uses, model) or found
    return _with_its_change(found, part, changes)


def _of_what_was_known(culprit: Use, uses: list[Use], model: Model) -> Refuted | None:
    """Report a result that contradicts an earlier operation which nothing can have undone."""
    read = culprit.operation
    if culprit.kind is Kind.IS_DOWN:
        telling, undoing, rule = (Kind.UP, Kind.IS_UP), Kind.DOWN, "lost"
    elif culprit.kind is Kind.IS_UP:
        telling, undoing, rule = (Kind.DOWN, Kind.IS_DOWN), Kind.UP, "back"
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
        NotUndone(culprit.mention(model), before.mention(model), undoing is Kind.UP, last >= 0),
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


def of_circle(part: list[Operation], model: Model, circle: list[Link]) -> Refuted | Declined:
    """Report a cycle of precedence constraints."""
    elements = list(dict.fromkeys(link.element for link in circle if link.element is not None))
    if len(elements) == 1:
        return of_element(part, model, elements[0])
    mentions = tuple(
        _mention(part[link.before], [circle[at - 1].element, link.element], model)
        for at, link in enumerate(circle)
    )
    operations = [part[link.before] for link in circle]
    completed = [o for o in operations if o.outcome is Outcome.OK]
    return refuted(
        "precedence cycle",
        max(completed, key=end),
        operations,
        SeenInCircle(mentions, is_by_time=circle[-1].element is None),
    )


def _mention(operation: Operation, elements: list[Hashable], model: Model) -> Mention:
    """Describe an operation. A read is described only by the given elements."""
    if operation.f != "read":
        return mention(operation, model)
    seen = elements_of(operation.output)
    there = tuple(element for element in elements if element in seen)
    return mention(operation, model, there, tuple(e for e in elements if e not in seen))
