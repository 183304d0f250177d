"""Ask a model whether any result of a history depends on an update.

A system that discards all updates stays in its initial state. So a result is evidence against such a
system exactly if the model rejects it in that state. The last operations are tried first, and an ordinary
history is settled by one of them.
"""

from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from itertools import islice, repeat
from typing import Final

from msgspec.structs import replace

lazy from gong.checker.answers import Answer
lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.variants.counter_sums import has_returned_sums
lazy from gong.checker.model import ILLEGAL, UNKNOWN, Action, Model, State
lazy from gong.checker.models.built_in import is_built_in, traits_of
lazy from gong.checker.models.classes.model import class_model
lazy from gong.checker.models.counter import SumAfter, SumBefore
lazy from gong.checker.models.set import SilentSet
lazy from gong.checker.values import Value
lazy from gong.checker.verdict import Linearizable, Verdict
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.columns import NULL, OUTCOMES, Columns

OPERATIONS_MIN: Final = 40
"""A shorter history need not have evidence. Hypothesis generates many such, and judges each by itself."""

_REPLAYED_MAX: Final = 1000
"""The calls of one kind that are replayed on one object. A state may grow with each."""

_FIELDS_MAX: Final = 8
"""The number of fields of a result that are changed, each by itself. A model may ignore some."""


def has_evidence(history: History, model: Model, verdict: Verdict) -> bool:
    """Whether a result depends on an update, or a user's model could have refused a call, as a lock does."""
    if is_built_in(model):
        return _depends_on_update(history, model)
    if class_model(model) is None:  # the variant of a class has the same results
        model = model.reading(history.operations)
    if _rejects_initially(history, model):
        return True
    if isinstance(verdict, Linearizable):
        order = verdict.witness.order
    else:  # an undecided check has no better order than that of the file
        order = [o.index for o in watched(history.operations) if o.outcome is Outcome.OK]
    return _can_refuse(history.operations, order, model)


def _depends_on_update(history: History, model: Model) -> bool:
    """Ask the variant of a built-in model that reads the results most leniently."""
    traits = traits_of(model)
    if traits.is_set:  # a remove without a result need not have found its element
        model = SilentSet(model.initial)
    if _rejects_initially(history, model):
        return True
    if traits.is_counter and has_returned_sums(history, model):
        return all(_rejects_initially(history, m(model.initial)) for m in (SumAfter, SumBefore))
    return False


def _can_refuse(operations: Sequence[Operation], order: Sequence[int], model: Model) -> bool:
    """Whether the calls of one kind constrain each other, although each is legal in the initial state.

    The second acquire of a lock needs a release. And a model may accept any first result, but require a
    retry to repeat it. That is evidence only if there are no other updates, which might be discarded.
    """
    by_index = {o.index: o for o in watched(operations)}
    states: dict[tuple[Hashable, str], State] = {}
    replayed = Counter[tuple[Hashable, str]]()
    updating, repeating = set[str](), set[str]()
    for operation in map(by_index.__getitem__, watched(order)):
        replayed[kind := (model.partition(operation), operation.f)] += 1
        if replayed[kind] > _REPLAYED_MAX:
            continue
        state, action = states.get(kind, model.initial), model.action(operation)
        states[kind] = after = _after(model, state, action)
        if after is ILLEGAL:
            return True
        if after != state:
            updating.add(operation.f)
        elif state != model.initial and _has_fewer_results(model, state, action):
            repeating.add(operation.f)
    return bool(repeating) and updating <= repeating


def _has_fewer_results(model: Model, state: State, action: Action) -> bool:
    """Whether another result is legal in the initial state, but not in this one."""
    others = (replace(action, output=output) for output in other_results(action.output))
    return action.output is not UNKNOWN and any(
        _after(model, model.initial, other) is not ILLEGAL
        and _after(model, state, other) is ILLEGAL
        for other in others
    )


def other_results(output: Value) -> Iterator[Value]:
    """Yield results of the same form that differ from this one."""
    if output is None:
        yield from (0, "?")
        return
    if isinstance(output, bool):
        yield not output
    elif isinstance(output, int | float):
        yield from (output + 1, -1 - abs(output) * 2)
    elif isinstance(output, str):
        yield f"{output}?"
    elif isinstance(output, list | tuple):
        yield [*output[:-1]] if output else [0]
        yield from ([other, *output[1:]] for first in output[:1] for other in other_results(first))
    elif isinstance(output, dict):
        for name, item in islice(output.items(), _FIELDS_MAX):
            yield from ({**output, name: other} for other in other_results(item))
    yield None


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
