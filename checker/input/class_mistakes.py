"""Refuse an ordinary class whose methods depend on more than the object and the arguments.

A check copies objects and goes back to old ones. That is only right if a copy behaves as the original does,
and does so each time. This module compares the copies with one object that is never copied.
"""

from collections.abc import Callable, Hashable, Iterator, Sequence
from contextlib import suppress
from itertools import product
from typing import Final, NoReturn

from msgspec.structs import replace

lazy from gong.checker.errors import ModelError, StepError
lazy from gong.checker.input.outside import guarding
lazy from gong.checker.input.representations import differs_only_in_order, is_sorted
lazy from gong.checker.input.trials import attempt, in_likely_order, sample
lazy from gong.checker.limits import watched
lazy from gong.checker.model import ILLEGAL, UNKNOWN, Action, Model, actions_of, on_object_of
lazy from gong.checker.models.classes.model import ClassModel, class_model, is_match
lazy from gong.checker.models.classes.orders import Ascending, Descending
lazy from gong.checker.models.classes.results import Raised, readable
lazy from gong.checker.models.classes.snapshots import Snapshot, UncopyableError, restored, snapshot
lazy from gong.checker.models.watching.locality import only_read
lazy from gong.checker.models.watching.purity import changes_nothing
lazy from gong.checker.rows import field, position_of
lazy from gong.checker.values import Value, show, token
lazy from gong.history import Operation

_REPEATED_MAX: Final = 20
"""The number of calls of each method that are repeated in other ways."""

_RECENT: Final = 30
"""The number of states before a violation in which the reads with unknown outcome are tried."""


def reject_class_mistakes(operations: Sequence[Operation], model: Model) -> None:
    """Call the methods for these operations, in this order.

    Raises:
        ModelError: a method is not deterministic, or a copy behaves differently from the original.
    """
    own = class_model(model)
    assert own is not None
    with guarding(own, lambda: operations) as after_call:
        _compare_copies(operations, own, after_call)


def _compare_copies(
    operations: Sequence[Operation], own: ClassModel, after_call: Callable[[str], None]
) -> None:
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
            after_call(action.f)
            # A restored object may have another snapshot than its original.
            if action.f not in own.updates and state != after != snapshot(restored(state)):
                own.updates.add(action.f)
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
        # A copy lacks the caches of objects such as a `Path`.
        if token(readable(restored(snapshot(value)))) != token(readable(restored(after))):
            _refuse(own, action, "changed two equal objects in different ways")


def reject_false_copies(operations: Sequence[Operation], model: Model) -> None:
    """Refuse a class if one object gives the recorded results in this order, but its copies do not.

    Unlike `reject_class_mistakes`, this covers all operations. It stops at the first wrong result.

    Raises:
        ModelError: the copies differ.
    """
    own = class_model(model)
    if own is None or own.initial != model.initial:
        return
    original, copy, state = own.new_object(), restored(own.created), own.initial

    def fits(action: Action) -> bool:
        own.call(copy, action)  # this raises where the original, with its real locks, would hang
        return is_match(own.call(original, action), action.output)

    with suppress(ModelError):  # the method need not expect this order
        if all(fits(own.action(one)) for one in watched(operations)):
            for operation in watched(operations):
                if (state := own.after(state, own.action(operation))) is ILLEGAL:
                    break
    if state is not ILLEGAL:
        return
    raise ModelError(
        f"the history is valid for one {own.name}, but not for the copies with which gong tries "
        f"other orders ({own.place('__init__')}). A method must not depend on the order of a set, "
        "on the identity of a value, or on anything that `copy.deepcopy` loses"
    )


def reject_false_marks(operations: Sequence[Operation], own: ClassModel) -> None:
    """Try the `read_only` calls with unknown outcome among the operations that lead to a violation.

    The searches leave these calls out, so they would not notice that one explains the violation. Each is
    tried at its own place in this order, and in the last states.

    Raises:
        ModelError: such a call changes the object.
    """
    actions = [own.action(one) for one in watched(operations)]
    doubted = {one.f for one in actions if one.output is UNKNOWN and own.is_observer(one)}
    if not doubted or only_read(own, doubted, actions):
        return
    value = restored(own.created)
    reads: dict[Hashable, Action] = {}
    recent: dict[Snapshot, None] = {}
    for number, action in enumerate(watched(actions)):
        with suppress(StepError, UncopyableError):  # the method need not expect this order
            if not own.is_observer(action):
                own.returned(value, action)
            elif action.output is UNKNOWN:
                reads[action.f, token(action.value)] = action
                own.step(snapshot(value), action)
            if number >= len(actions) - _RECENT:
                recent[snapshot(value)] = None
    for state, read in product(reversed(recent), reads.values()):
        with suppress(StepError):
            own.step(state, read)


def class_advice(operations: Sequence[Operation], model: ClassModel) -> Iterator[str]:
    """Yield the changes to a class that would shorten a search which was undecided."""
    states: dict[Hashable, Snapshot] = {}
    unmarked: dict[str, None] = {}
    for operation in sample(in_likely_order(operations, model)):
        action, part = replace(model.action(operation), output=UNKNOWN), model.partition(operation)
        state = states.get(part, model.initial)
        if (after := attempt(model, state, action)) is not ILLEGAL:
            states[part] = after
        if not model.is_observer(action):
            unmarked[action.f] = None
    # Calls that have changed nothing are no evidence: each `delete` may have missed its key.
    constants = [one for state in (model.initial, *states.values()) for one in state.constants]
    for f in unmarked:
        if changes_nothing(model.kind, f, constants):
            yield (
                f"{model.name}.{f} has no code that changes the object. Decorate it with "
                f"@gong.read_only, which shortens the search ({model.place(f)})"
            )
    start, ends = restored(model.initial), [restored(state) for state in states.values()]
    for name in model.iterated(operations):
        if any(list(getattr(end, name, None) or ()) != list(getattr(start, name)) for end in ends):
            yield (
                f"a method of {model.name} iterates over self.{name}, so each order in which it "
                "gains keys is another state. If that order does not matter, create all keys in "
                "__init__, or sort the dictionary after each insertion"
            )


def doubt_of_class(operations: Sequence[Operation], model: Model, culprit: int) -> str | None:
    """Return a caveat if a violation rests on an exception that no operation records, or on a sorted list.

    The class may mean to refuse the call, or to demand that order, so the violation stands.
    """
    if (own := class_model(model)) is None:
        return None
    stuck, value = operations[position_of(culprit, operations)], restored(own.created)
    ordered = in_likely_order(on_object_of(culprit, operations, model), model)
    for earlier in watched(actions_of(ordered[: position_of(culprit, ordered)], own)):
        with suppress(ModelError):  # the method need not expect this order
            own.allows(value, replace(earlier, output=UNKNOWN))
    state = snapshot(value)
    result = own.call(value, action := own.action(stuck))
    # A recording knows whether its result was a set, but a list in a file may stand for one.
    is_open = stuck.pycall is None and is_sorted(result)
    if is_open and differs_only_in_order(result, action.output):
        return (
            f"Check the representation: {own.name}.{action.f} returns a sorted list "
            f"({own.place(action.f)}), and the recorded result has the same elements in another "
            "order. If the order does not matter, return a set."
        )
    if action.f == "__enter__":  # the model of a lock raises an exception where the lock waits
        return None
    if type(result) is not Raised or result.name in field(operations, "output"):
        return None
    return (
        f"Check the model: {own.name}.{action.f} raises {result.name} in the state "
        f"{own.describe_state(state):.80} ({own.place(action.f)}), and no operation records that "
        "exception. If it is a mistake in the model, this violation may be false."
    )


def _refuse(model: ClassModel, action: Action, what: str, *, is_copy: bool = False) -> NoReturn:
    advice = "A method must not use the time, random numbers or data outside its object"
    if is_copy:
        advice += ", and a sentinel for `is` must be a plain object() or a member of an Enum"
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
