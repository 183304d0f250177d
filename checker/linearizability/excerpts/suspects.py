"""Look for a violation among the suspects of a sweep: a few items, and operations that saw the whole object.

The suspects are only a hint. All operations on these items are picked from the columns again, and must be
a violation by themselves.
"""

from collections.abc import Iterable
from dataclasses import replace
from itertools import compress
from typing import Final

from msgspec import structs

lazy from gong.checker.explain.findings import WHOLE, Scope
lazy from gong.checker.explain.wording import explanation_of
lazy from gong.checker.linearizability.columnar.operations import operations_at
lazy from gong.checker.linearizability.engine import Excerpt, HistoryRefuted, SweepHint, Task
lazy from gong.checker.linearizability.key_engine import Refuted
lazy from gong.checker.linearizability.per_key.one_key import check_key
lazy from gong.checker.linearizability.shrink.knowledge import element
lazy from gong.checker.model import Model
lazy from gong.checker.models.names import REMOVALS
lazy from gong.checker.support.shrink_steps import Rule, Step
lazy from gong.checker.values import token
lazy from gong.checker.verdict import Statistics
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.columns import ABSENT, NULL, Columns

_SUSPECTS_SHARE: Final = 2
"""The suspects get half of the time, because they may turn out to be correct."""

_AT_ONCE_MAX: Final = 100
"""Up to this many operations on suspected items are shrunk even if the caller did not ask for it."""

_OF_ALL: Final = ("search", "element twice")
"""Rules whose explanations show whole states and results. The others show single items, which are complete."""


def run(task: Task) -> HistoryRefuted | None:
    """Return the violation among the suspects, or decline if they have an order."""
    history, model, meter, hint = task.history, task.model, task.meter, task.stuck
    few, steps = _narrowed(history, model, hint)
    share = meter.rest()
    share.share(_SUSPECTS_SHARE)
    engine, found = check_key(few, model, "auto", share)
    if not isinstance(found, Refuted):
        return None
    assert found.finding is not None
    scope = Scope(elements=steps[-1].elements or (), is_part=True)
    is_of_all = found.rule in _OF_ALL
    details = explanation_of(found.finding, found.counterexample.key, scope if is_of_all else WHOLE)
    counterexample = replace(found.counterexample.explained(details), rule=found.rule)
    statistics = Statistics(engines={engine: 1})
    are_objects = isinstance(history.operations, list)
    shrink_now = not are_objects and len(steps[0].keep or ()) <= _AT_ONCE_MAX
    return HistoryRefuted(
        counterexample, statistics, hint.stuck, excerpt=Excerpt(few, steps, shrink_now)
    )


def _narrowed(
    history: History, model: Model, hint: SweepHint
) -> tuple[list[Operation], tuple[Step, ...]]:
    """Return the operations on the suspected items and observers, and the steps that leave them."""
    columns = history.columns
    assert columns is not None
    suspects, words = hint.suspects, hint.items
    one = history.operations[suspects[0]]
    name = model.partition(one)
    items = {token(value): value for value in map(columns.value, words)}
    named = frozenset(suspects)
    few, keep = [], []
    candidates = _on_key_of(suspects[0], columns, _candidates(columns, words))
    failed, unknown = Outcome.FAILED, Outcome.UNKNOWN
    for operation in operations_at(history, sorted(named.union(candidates))):
        is_apart = operation.key is not one.key and model.partition(operation) != name
        if operation.outcome is failed or is_apart:
            continue
        about = element(model.action(operation))
        if operation.outcome is unknown and operation.f in REMOVALS:
            few.append(operation)
        elif (about[0] in items) if about else (operation.index in named):
            few.append(operation)
            keep.append(operation.index)
    observers = Step(rule=Rule.OBSERVERS, keep=tuple(keep))
    if all(operation.f != "read" for operation in few):
        return few, (observers, Step(rule=Rule.VALUES, keep=tuple(keep)))
    for place, read in enumerate(few):
        if read.f == "read":
            shown = [value for value in read.output or () if token(value) in items]
            few[place] = structs.replace(read, output=shown)
    return few, (observers, Step(rule=Rule.ELEMENTS, elements=tuple(items.values())))


def _on_key_of(one: int, columns: Columns, indices: list[int]) -> Iterable[int]:
    """Filter `indices` to the key of operation `one`, without creating objects.

    Swept keys are equal if their words are, or if both are null or absent.
    """
    keys = columns.native.key
    if keys is None or (own := keys[one]) in (NULL, ABSENT):
        return indices
    return compress(indices, map(own.__eq__, map(keys.__getitem__, indices)))


def _candidates(columns: Columns, words: list[int]) -> list[int]:
    """Return the operations on any key that use these words, and removals with unknown outcome."""
    native = columns.native
    crashed = columns.words(native.value, REMOVALS, Outcome.UNKNOWN)
    found = columns.find(crashed, native.value, REMOVALS, Outcome.UNKNOWN) if crashed else []
    for column in (native.value, native.output):
        found += columns.find(words, column, native.names)
    return found
