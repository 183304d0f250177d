"""Refuse a user's model whose `step` follows the conventions of another tool, or is not pure.

These mistakes raise no exception. A `step` that returns Porcupine's pair passes every history, and one
that changes its state in place, as Lincheck's specifications do, convicts correct ones. To find them, this
module applies the operations in the order of their responses. That need not be a valid order, so results
and exceptions mean nothing here. `Model.after` rejects the mistakes that a single result shows.
"""

import copy
import dataclasses
from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from contextlib import suppress
from enum import Enum
from typing import Final, NamedTuple, NoReturn
from weakref import WeakKeyDictionary

from msgspec import Struct, structs

lazy from gong.checker.errors import ModelError, StepError
lazy from gong.checker.input.class_mistakes import reject_class_mistakes
lazy from gong.checker.input.trials import in_likely_order, sample
lazy from gong.checker.limits import LimitReached, current_meter, watched
lazy from gong.checker.model import ILLEGAL, Action, Model, Several, State, as_written
lazy from gong.checker.models.classes.model import ClassModel, class_model
lazy from gong.checker.rows import by_responses, field, first_of_each, taken
lazy from gong.checker.support.user_code import place_of_definition
lazy from gong.history import Operation, Outcome

_TRIALS_PER_KIND: Final = 10
"""The number of operations with one name and one type of result that are tried on immutable states."""

_TRIALS_WORK: Final = 100_000
"""The work after which no further operation is tried."""

_EXAMINED_MAX: Final = 100
"""After this many calls of each method in one process, a class is examined only if it reports a violation.

That is enough for a right verdict, because a pass is replayed on one object, without any copies.
"""

_examined: Final = WeakKeyDictionary[type, Counter[str]]()

_SCALARS: Final = (str, int, float, bytes, type(None), Enum)


class _Trial(NamedTuple):
    state: State
    action: Action
    after: State


def reject_mistakes(operations: Sequence[Operation], model: Model) -> None:
    """Try the model on some of the operations.

    Raises:
        ModelError: `step` returns a pair, changes its state, or gives different results for one input.
    """
    if (own := class_model(model)) is not None:
        with suppress(LimitReached):
            _examine_class(operations, own)
        return
    try:
        hash(model.initial)
    except TypeError:
        return  # the search refuses that, before `step` can change it
    # A state may be too deep to examine. The search reports a limit, and says more about the place.
    with suppress(RecursionError, LimitReached):
        trials = list(_trials(operations, model))
        _reject_pairs(trials, model)
        _reject_hidden_state(trials, model)


def _examine_class(operations: Sequence[Operation], model: ClassModel) -> None:
    examined = _examined.setdefault(model.kind, Counter())
    if all(examined[f] >= _EXAMINED_MAX for f in {*field(operations, "f")}):
        return
    tried = sample(in_likely_order(operations, model), 0)
    reject_class_mistakes(tried, model)
    examined.update(one.f for one in tried)


def _reject_hidden_state(trials: list[_Trial], model: Model) -> None:
    """Repeat the trials backwards. A model may have a cache, so only its results show a mistake."""
    end = current_meter().spent + _TRIALS_WORK
    for state, action, after in reversed(trials):
        if current_meter().spent > end:
            break
        with suppress(StepError):
            if _differs(after, model.after(state, action)):
                _reject(
                    model,
                    f"gave two different results for the same {action.f} in the state "
                    f"{state!r:.60}: `step` must depend only on the state and the action, so keep "
                    "all data in the state, and none in the model",
                )


def _trials(operations: Sequence[Operation], model: Model) -> Iterator[_Trial]:
    """Apply operations until each kind has been tried, and refuse a `step` that changes its state."""
    states: dict[Hashable, State] = {}
    end = current_meter().spent + _TRIALS_WORK
    has_mutable_states = False
    ok = Outcome.OK
    answered = [at for at, outcome in enumerate(field(operations, "outcome")) if outcome is ok]
    completed = by_responses(taken(operations, answered))
    results = zip(field(completed, "f"), field(completed, "output"), strict=True)
    kinds: list[Hashable] = [(f, type(output), output is True) for f, output in watched(results)]

    def tried() -> Iterator[Operation]:
        for at in first_of_each(kinds, _TRIALS_PER_KIND):
            yield completed[at]
            if has_mutable_states:  # any branch of `step` might change such a state
                yield from completed[at + 1 :]
                return

    for operation in watched(tried()):
        if current_meter().spent > end:
            return
        action, part = model.action(operation), model.partition(operation)
        if (model.operations and action.f not in model.operations) or model.problem(action):
            return  # the search reports that
        state = states.get(part, model.initial)
        before = state if _is_immutable(state) else _copy_of(state)
        has_mutable_states |= before is not state
        try:
            after = model.after(state, action)
        except StepError:
            continue
        if _differs(before, state):
            _reject(
                model,
                f"changed its state in place for {action.f}: `step` must return a new state, "
                "because gong goes back to the old one to try other orders. Use a tuple or a "
                "frozen dataclass",
            )
        if isinstance(after, list | set | dict):
            return  # the search refuses a state that cannot be hashed
        if after is not ILLEGAL:
            states[part] = after
        yield _Trial(state, action, after)


def _reject(model: Model, mistake: str) -> NoReturn:
    raise ModelError(f"the model {model.name} {mistake} ({place_of_definition(model.step)})")


def _reject_pairs(trials: list[_Trial], model: Model) -> None:
    """Refuse a `step` that always returns whether the action is legal, together with a state.

    A real state may be a pair with a flag too, as that of a lock is. But then the initial state is
    usually one, and `step` returns `ILLEGAL` or another value for some action in the initial state.
    """
    initial = as_written(model).initial
    is_scalar = initial is not None and isinstance(initial, _SCALARS)
    if is_scalar:  # no state is a pair then, even if `step` also returns `ILLEGAL`
        trials = [trial for trial in trials if trial.after is not ILLEGAL]
    for flag in (0, 1):
        if not all(_has_flag(trial.after, flag) for trial in trials):
            continue
        first = list(_from_initial(trials, model))
        first = [trial for trial in first if not (is_scalar and trial.after is ILLEGAL)]
        if not (first and all(_has_flag(trial.after, flag) for trial in first)):
            continue
        if _has_flag(initial, flag):
            is_mistake = all(_has_flag(after[1 - flag], flag) for _, _, after in first)
        elif initial is None:  # it shows no type, but a read wraps the previous pair in a new one
            is_mistake = any(
                after[1 - flag] is state is not None and after[flag] is not action.value
                for state, action, after in trials
            )
        else:
            is_mistake = any(
                type(after[1 - flag]) is type(initial) and after[1 - flag] is not action.value
                for _, action, after in first
            )
        if is_mistake or (not _has_flag(initial, flag) and _flag_is_verdict(trials, model, flag)):
            _reject(
                model,
                f"returns a pair such as {first[0].after!r:.60}, as a Step of Porcupine does, and "
                "so would accept every history: `step` must return only the next state, or "
                "gong.ILLEGAL",
            )


def _flag_is_verdict(trials: list[_Trial], model: Model, flag: int) -> bool:
    """Whether `step` returns pairs in all states, and an action's flag depends on the other part."""
    states = [model.initial, *(trial.after[1 - flag] for trial in trials[:_TRIALS_PER_KIND])]
    varies = False
    for _, action, _ in trials:
        results = []
        for state in states:
            with suppress(StepError):
                results.append(model.after(state, action))
        if not all(_has_flag(result, flag) for result in results):
            return False
        varies |= len({result[flag] for result in results}) > 1
    return varies


def _has_flag(value: object, position: int) -> bool:
    return type(value) is tuple and len(value) == 2 and isinstance(value[position], bool)


def _from_initial(trials: list[_Trial], model: Model) -> Iterator[_Trial]:
    for _, action, _ in trials:
        with suppress(StepError):
            yield _Trial(model.initial, action, model.after(model.initial, action))


def _is_immutable(value: object) -> bool:
    if isinstance(value, _SCALARS):
        return True
    if isinstance(value, tuple | frozenset):
        return all(map(_is_immutable, value))
    if isinstance(value, Struct) and value.__struct_config__.frozen:
        return all(map(_is_immutable, structs.astuple(value)))
    is_frozen = getattr(getattr(value, "__dataclass_params__", None), "frozen", False)
    return is_frozen and all(_is_immutable(getattr(value, name)) for name in _attributes(value))


def _copy_of(state: State) -> State:
    try:
        return copy.deepcopy(state)
    except TypeError, copy.Error:
        return state  # this state cannot be examined


def _attributes(value: object) -> list[str]:
    if dataclasses.is_dataclass(value):
        return [field.name for field in dataclasses.fields(value) if field.compare]
    slots = (getattr(kind, "__slots__", ()) for kind in type(value).__mro__)
    names = [name for each in slots for name in ([each] if isinstance(each, str) else each)]
    return [name for name in (*getattr(value, "__dict__", ()), *names) if not name.startswith("__")]


def _differs(one: State, other: State) -> bool:
    """Whether two values certainly differ. Objects without `__eq__` are compared by their attributes."""
    if one is other or one == other:
        return False
    if type(one) is not type(other):
        return True
    if isinstance(one, Several):
        one, other = one.states, other.states
    if isinstance(one, set | frozenset):
        return len(one) != len(other) or (_is_immutable(tuple(one)) and _is_immutable(tuple(other)))
    if isinstance(one, dict):
        one, other = list(one.items()), list(other.items())
    if isinstance(one, Sequence) and not isinstance(one, str | bytes):
        return len(one) != len(other) or any(map(_differs, one, other))
    if names := {*_attributes(one), *_attributes(other)}:
        return any(_differs(getattr(one, n, None), getattr(other, n, None)) for n in sorted(names))
    return isinstance(one, _SCALARS) and repr(one) != repr(other)  # NaN does not equal itself
