"""Refuse an ordinary class whose methods depend on more than the object and the arguments.

A check copies objects and goes back to old ones. That is only right if a copy behaves as the original does,
and does so each time. This module compares the copies with one object that is never copied.
"""

from collections.abc import Hashable, Iterator, Sequence
from contextlib import suppress
from typing import Final, NoReturn

from msgspec.structs import replace

from gong.checker.errors import ModelError, StepError
from gong.checker.input.trials import attempt, in_likely_order, sample
from gong.checker.limits import watched
from gong.checker.model import ILLEGAL, UNKNOWN, Action, Model
from gong.checker.models.classes.model import ClassModel, class_model
from gong.checker.models.classes.orders import Ascending, Descending
from gong.checker.models.classes.results import Raised, readable
from gong.checker.models.classes.snapshots import Snapshot, restored
from gong.checker.values import Value, show, token
from gong.history import Operation

_REPEATED_MAX: Final = 20
"""The number of calls of each method that are repeated in other ways."""


def reject_class_mistakes(operations: Sequence[Operation], model: Model) -> None:
    """Call the methods for these operations, in this order.

    Raises:
        ModelError: a method is not deterministic, or a copy behaves differently from the original.
    """
    own = class_model(model)
    assert own is not None
    objects: dict[Hashable, tuple[object, Snapshot]] = {}
    calls: dict[str, list[tuple[Snapshot, Action, Value, Snapshot]]] = {}
    for operation in watched(operations):
        action, part = own.action(operation), own.partition(operation)
        if own.problem(action) is not None:
            return  # the search reports that
        original, state = objects.pop(part, None) or (own.new_object(), own.initial)
        # The order may be one that the method need not expect. The next call then has a new object.
        with suppress(StepError):
            after = own.step(state, replace(action, output=UNKNOWN))
            result = own.call(restored(state), action)
            if len(repeated := calls.setdefault(action.f, [])) < _REPEATED_MAX:
                repeated.append((state, action, result, after))
                _reject_order_of_sets(own, state, action)
            if token(real := own.call(original, action)) != token(result):
                _reject_order_of_sets(own, state, action)
                what = f"returned {show(real)}, but {show(result)} on a copy"
                _refuse(own, action, what, is_copy=True)
            objects[part] = original, after
    for state, action, result, after in (one for each in calls.values() for one in each):
        value = restored(state)
        if token(again := own.call(value, action)) != token(result):
            _refuse(own, action, f"returned {show(result)}, but {show(again)} on an equal object")
        if token(readable(value)) != token(readable(restored(after))):
            _refuse(own, action, "changed two equal objects in different ways")


def class_advice(operations: Sequence[Operation], model: ClassModel) -> Iterator[str]:
    """Yield the changes to a class that would shorten a search which was undecided."""
    states: dict[Hashable, Snapshot] = {}
    changes: dict[str, bool] = {}
    for operation in sample(in_likely_order(operations, model)):
        action, part = replace(model.action(operation), output=UNKNOWN), model.partition(operation)
        state = states.get(part, model.initial)
        if (after := attempt(model, state, action)) is not ILLEGAL:
            states[part] = after
            changes[action.f] = changes.get(action.f, False) or after != state
    for f in (f for f in changes if not changes[f] and not model.is_observer(Action(f))):
        yield (
            f"{model.name}.{f} appears to change nothing. If so, mark it with @gong.read_only, "
            f"which shortens the search ({model.place(f)})"
        )
    start, ends = restored(model.initial), [restored(state) for state in states.values()]
    for name in model.iterated(operations):
        if any(list(getattr(end, name, None) or ()) != list(getattr(start, name)) for end in ends):
            yield (
                f"a method of {model.name} iterates over self.{name}, so each order in which it "
                "gains keys is another state. If that order does not matter, create all keys in "
                "__init__, or sort the dictionary after each insertion"
            )


def unrecorded_exception(operations: Sequence[Operation], model: Model, culprit: int) -> str | None:
    """Return a caveat if the method of a violation's culprit raises an exception that no operation records.

    That may be how the class refuses an impossible call, so the violation stands.
    """
    if (own := class_model(model)) is None:
        return None
    stuck = next(one for one in watched(operations) if one.index == culprit)
    name, state = model.partition(stuck), own.initial
    for one in watched(in_likely_order(operations, model)):
        if one.index == culprit:
            break
        if model.partition(one) == name:
            after = attempt(own, state, replace(own.action(one), output=UNKNOWN))
            state = state if after is ILLEGAL else after
    result = own.call(restored(state), action := own.action(stuck))
    if type(result) is not Raised or any(one.output == result.name for one in watched(operations)):
        return None
    return (
        f"Check the model: {own.name}.{action.f} raises {result.name} in the state "
        f"{own.describe_state(state):.80} ({own.place(action.f)}), and no operation records that "
        "exception. If it is a mistake in the model, this violation may be false."
    )


def _refuse(model: ClassModel, action: Action, what: str, *, is_copy: bool = False) -> NoReturn:
    shared = [
        name
        for base in model.kind.__mro__
        for name, member in vars(base).items()
        if not name.startswith("__") and hasattr(member, "clear") and not callable(member)
    ]
    advice = "A method must not use the time, random numbers or data outside its object"
    if is_copy:
        advice += ", and a sentinel for `is` must be a plain object() or a member of an Enum"
    if shared:
        advice += f". All copies share the class attribute {shared[0]}, so create it in __init__"
    raise ModelError(f"{model.name}.{action.f} {what} ({model.place(action.f)}). {advice}")


def _reject_order_of_sets(model: ClassModel, state: Snapshot, action: Action) -> None:
    def outcome(sets: type) -> Hashable:
        value = restored(state, sets)
        return token([model.call(value, action), readable(value)])

    # The third call rules out other causes.
    if (first := outcome(Ascending)) != outcome(Descending) and first == outcome(Ascending):
        raise ModelError(
            f"{model.name}.{action.f} depends on the order of a set, which Python does not define "
            f"({model.place(action.f)}). Use `sorted` or `min`, or return the set itself, which "
            "matches its elements in any order"
        )
