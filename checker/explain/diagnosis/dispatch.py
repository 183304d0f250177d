"""Chooses the diagnosis for a model, and tries it on each suspect."""

from collections.abc import Callable, Collection, Sequence
from typing import Final

lazy from gong.checker.explain.diagnosis import collections, counters, lists, locks, registers, sets
lazy from gong.checker.explain.diagnosis.case import Case, end
lazy from gong.checker.explain.findings import Finding
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.history import Operation

_SUSPECTS_MAX: Final = 8
"""Only this many suspects are tried, because each costs a pass over the history."""


def _diagnosis_for(model: Model) -> Callable[[Case, Operation], Finding | None] | None:
    traits = traits_of(model)
    diagnoses = (
        (traits.is_register, registers.diagnose),
        (traits.is_set, sets.diagnose),
        (traits.is_list, lists.diagnose),
        (traits.is_counter, counters.diagnose),
        (traits.is_collection, collections.diagnose),
        (traits.is_lock, locks.diagnose),
    )
    return next((diagnosis for applies, diagnosis in diagnoses if applies), None)


def diagnose(
    part: Sequence[Operation],
    model: Model,
    suspects: Collection[int],
    unexplained: int | None = None,
) -> Finding | None:
    """Return a common anomaly that one of the suspects shows, or None if there is none.

    `part` holds the operations on one object, without the failed ones. It may leave out reads, and all
    operations on values or elements that no suspect is about. `suspects` are indices of operations.
    `unexplained` is a suspect at whose response a search has run out of valid orders, if there is one.
    """
    diagnosis = _diagnosis_for(model)
    if diagnosis is None:
        return None
    wanted = frozenset(suspects)
    completed = sorted((o for o in part if o.index in wanted and o.return_ is not None), key=end)
    case = Case(part, model, completed[-_SUSPECTS_MAX:])
    # The earliest comes first: once a result is wrong, correct results after it can look wrong too.
    found = next(filter(None, (diagnosis(case, suspect) for suspect in case.suspects)), None)
    culprit = next((o for o in completed if o.index == unexplained), None)
    if found is None and culprit is not None and traits_of(model).is_register:
        return registers.diagnose_unexplained(case, culprit)
    return found
