"""Ask a model whether any result of a history depends on an update.

A system that discards all updates stays in its initial state. So a result is evidence against such a
system exactly if the model rejects it in that state. The last operations are tried first, and an ordinary
history is settled by one of them.
"""

from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from itertools import repeat
from typing import Final

from gong.checker.answers import Answer
from gong.checker.errors import ModelError
from gong.checker.limits import watched
from gong.checker.model import ILLEGAL, Action, Model, State
from gong.checker.models.built_in import is_built_in, traits_of
from gong.history import History, Operation, Outcome
from gong.history.columns import NULL, OUTCOMES, Columns
lazy from gong.checker.linearizability.variants.counter_sums import has_returned_sums
lazy from gong.checker.models.counter import SumAfter, SumBefore
lazy from gong.checker.models.set import SilentSet

OPERATIONS_MIN: Final = 40
"""A shorter history need not have evidence. Hypothesis generates many such, and judges each by itself."""

_REPLAYED_MAX: Final = 1000
"""The calls of one kind that are replayed on one object. A state may grow with each."""


def depends_on_update(history: History, model: Model) -> bool:
    """Whether the model rejects some result in its initial state."""
    traits = traits_of(model)
    if traits.is_set:  # a remove without a result need not have found its element
        model = SilentSet(model.initial)
    if _rejects_initially(history, model):
        return True
    if traits.is_counter and has_returned_sums(history, model):
        return all(_rejects_initially(history, m(model.initial)) for m in (SumAfter, SumBefore))
    return False


def can_refuse(operations: Sequence[Operation], order: Sequence[int], model: Model) -> bool:
    """Whether the model would refuse a call without the calls of other kinds.

    Each acquire of a lock is legal in the initial state, but the second one needs a release.
    """
    by_index = {o.index: o for o in watched(operations)}
    states: dict[tuple[Hashable, str], State] = {}
    replayed = Counter[tuple[Hashable, str]]()
    for operation in map(by_index.__getitem__, watched(order)):
        replayed[kind := (model.partition(operation), operation.f)] += 1
        if replayed[kind] <= _REPLAYED_MAX:
            states[kind] = _after(model, states.get(kind, model.initial), model.action(operation))
            if states[kind] is ILLEGAL:
                return True
    return False


def _rejects_initially(history: History, model: Model) -> bool:
    initial, actions = model.initial, map(model.action, watched(_latest_first(history, model)))
    return any(_after(model, initial, action) is ILLEGAL for action in actions)


def _after(model: Model, state: State, action: Action) -> State:
    try:
        return model.after(state, action)
    except ModelError:  # a user's model may wait or fail where an update must come first
        return ILLEGAL


def _latest_first(history: History, model: Model) -> Iterator[Operation]:
    """Yield the successful operations, apart from some whose legality is known."""
    answers = model.answers if is_built_in(model) else {}
    always_legal = {f for f in answers if answers[f] is Answer.DONE}
    if is_built_in(model) and history.columns is not None:
        return _distinct(history.columns, always_legal, has_keys=not traits_of(model).fits_columns)
    operations = reversed(history.operations)
    return (o for o in operations if o.outcome is Outcome.OK and o.f not in always_legal)


def _distinct(columns: Columns, left_out: set[str], *, has_keys: bool) -> Iterator[Operation]:
    """Yield one operation for each action. Its times are made up, because ranks would cost a sort."""
    native, value = columns.native, columns.value
    names = {number: f for number, f in enumerate(native.names) if f not in left_out}
    keys = reversed(native.key) if has_keys and native.key is not None else repeat(NULL)
    fields = (reversed(each) for each in (native.f, native.outcome, native.value, native.output))
    ok, seen = OUTCOMES.index(Outcome.OK), set[tuple[int, ...]]()
    for row in zip(*fields, keys, strict=False) if names else ():
        if row[0] in names and row[1] == ok and row not in seen:
            seen.add(row)
            f, _, argument, output, key = row
            yield Operation(
                index=0, process=0, f=names[f], key=value(key), value=value(argument),
                output=value(output), outcome=Outcome.OK, call=0, return_=1, call_time=0,
                return_time=1,
            )  # fmt: skip
