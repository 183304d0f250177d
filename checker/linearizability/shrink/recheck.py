"""Check whether a partly shrunk history still has a violation.

Unlike the verifier, this module uses the engines and the general search.
"""

from typing import Final

from msgspec import Struct

lazy from gong.checker.budget import Meter
lazy from gong.checker.explain.findings import Finding
lazy from gong.checker.linearizability.key_engine import Refuted
lazy from gong.checker.linearizability.per_key.one_key import search_key, try_engines
lazy from gong.checker.linearizability.search import REFERENCE, general
lazy from gong.checker.linearizability.shrink.counting import CountModel
lazy from gong.checker.linearizability.shrink.work import CountState, Facts, Work
lazy from gong.checker.model import Model, State
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.models.source.projection import Projection
lazy from gong.checker.models.starting import starting_in
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import Operation

_REFERENCE_MAX: Final = 30
"""Up to this many operations go to the reference search, because setting up the native one is
slower.
"""

_APPENDS_MAX: Final = 6
"""The limit on appends among them: the reference search has one state for each order of appends."""


class Violation(Struct, frozen=True):
    """Evidence that the remaining operations are not linearizable."""

    counterexample: Counterexample
    finding: Finding
    is_first: bool
    """Whether the violation exists as soon as the culprit returns, so that the rest can be cut off.
    """


def find_violation(
    work: Work, facts: Facts, meter: Meter
) -> Violation | general.OutOfBudget | None:
    """Return the violation in `work`, or None if it is linearizable.

    Engines ignore the results of cut operations, so an order that they find proves nothing here.
    They also name any one of the conflicting operations, not necessarily the one that completes the
    conflict.
    """
    if not work.operations:
        return None
    model = model_for_core(facts, work.initial)
    appends = (_is_append(operation, facts) for operation in work.operations)
    is_small = len(work.operations) <= _REFERENCE_MAX and sum(appends) <= _APPENDS_MAX
    is_small = is_small and not isinstance(facts.model, Projection)  # most of it may be optional
    if not is_small and (violation := _by_engines(work, model, meter)) is not None:
        return violation
    _, found = search_key(work.operations, model, meter, REFERENCE if is_small else "auto")
    if isinstance(found, Refuted):
        return _violation(found, is_first=True)
    if isinstance(found, general.OutOfBudget):
        return (_by_engines(work, model, meter) if is_small else None) or found
    return None


def _is_append(operation: Operation, facts: Facts) -> bool:
    """A user's model may call its appends anything, but it can declare that they grow the state."""
    if operation.f == "append":
        return True
    return not is_built_in(facts.model) and facts.model.grows(facts.action(operation))


def _violation(found: Refuted, *, is_first: bool) -> Violation:
    assert found.finding is not None  # it was found in this process
    return Violation(found.counterexample, found.finding, is_first)


def _by_engines(work: Work, model: Model, meter: Meter) -> Violation | None:
    """Only a violation counts. If a limit was reached, the search that follows reports it."""
    _, found = try_engines(work.operations, model, meter) or ("", None)
    return _violation(found, is_first=False) if isinstance(found, Refuted) else None


def model_for_core(facts: Facts, initial: State) -> Model:
    """Return the model for a core, which starts in `initial` and keeps cut operations' results.

    A cut makes an operation optional, but its result is still known: if it took effect, it had the
    result that it later returned. Without this, cores would have to be larger.
    """
    if isinstance(initial, CountState):
        return CountModel(facts.model, initial, facts)
    return starting_in(facts.model, initial, facts.action)
