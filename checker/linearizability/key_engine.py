"""The interface of the Python engines, which check one key at a time."""

from __future__ import annotations  # a struct would import the types of its fields

from collections.abc import Callable, Iterable
from typing import Protocol

from msgspec import Struct

lazy from gong.checker.counterexamples import without_words
lazy from gong.checker.explain.findings import Finding, InvalidPrefix, mention
lazy from gong.checker.explain.optional import optional
lazy from gong.checker.explain.wording import explanation_of
lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import Operation


class Accepted(Struct, frozen=True):
    """The object's history is linearizable."""

    order: list[int]
    """A linearization, as indices of operations. It is replayed before it is accepted."""


class Refuted(Struct, frozen=True):
    """The object's history is not linearizable."""

    counterexample: Counterexample
    rule: str
    """The name of the structure that was found, such as "overlapping zones", or "search"."""
    finding: Finding | None
    """The facts from which the explanation is built, or None if another process sent the result."""


class Declined(Struct, frozen=True):
    """The engine cannot decide this history."""

    reason: str
    """The precondition that does not hold, such as "there are appends"."""


class KeyEngine(Protocol):
    """A stateless engine for the operations of one key."""

    name: str
    """Its label in `Statistics.engines`. Several engines can share a label."""

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part`: the operations of one object in file order, excluding failed ones.

        The model must accept every operation; see `invalid_operation`.

        Each engine states its cost. Most take O(n log n), but the exact searches
        (`ExactCollectionSearch`, `EqualPieces`, `FewElements` and `DifferentSteps`) are exponential
        in the worst case.
        """


def refuted(
    rule: str, culprit: Operation, operations: Iterable[Operation], finding: Finding
) -> Refuted:
    """Build a refutation whose operations are listed in file order."""
    indices = (operation.index for operation in operations)
    counterexample = Counterexample.of(culprit, indices, explanation_of(finding, culprit.key))
    return Refuted(counterexample, rule, finding)


def with_evidence(
    operations: Iterable[Operation], model: Model, evidence: Callable[[], Refuted]
) -> Refuted:
    """Refute operations that are known to have no valid order. `evidence` picks a few and says why.

    A bug in `evidence` leaves only the last response, by which there is no order. The engine goes on as
    usual, because it may have refuted no more than an assumption of its own.
    """
    with optional("explain the verdict"):
        return evidence()
    last = max(operations, key=lambda operation: operation.return_ or -1)  # type: ignore[unreachable]
    return Refuted(without_words(last), "search", InvalidPrefix(mention(last, model)))


def invalid_operation(part: list[Operation], model: Model) -> Declined | None:
    """Decline a history with an operation that the model rejects. The general search reports it."""
    known = frozenset(model.operations)
    # Validate each distinct operation once. With locks, counters or few values, most repeat.
    unlike = {(o.f, id(o.value), id(o.output), id(o.outcome)): o for o in watched(part)}.values()
    for operation in watched(unlike):
        if operation.f not in known:
            return Declined(f"{operation.f!r} is not an operation of {model.name}")
    for operation in watched(unlike):
        problem = model.problem(model.action(operation))
        if problem is not None:
            return Declined(problem)
    return None
