"""Find the value with which an object has probably begun, if that is not its model's initial state."""

from collections.abc import Hashable, Iterable, Iterator
from itertools import chain, islice
from math import inf
from typing import Final, NamedTuple

lazy from gong.checker.inference.preloaded import common_beginning
lazy from gong.checker.input.interpretation import interpreted
lazy from gong.checker.linearizability.columnar.operations import operations_at
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.names import OVERWRITES
lazy from gong.checker.values import Value, token
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.operation import READS

_BEGINNING: Final = 10_000
"""The initial value shows among the first operations, so the rest of a long history is not read."""


class EarlyValue(NamedTuple):
    """A value that an operation found before any write can have produced it."""

    value: Value
    operation: Operation


def early_value(history: History, model: Model, culprit: int) -> EarlyValue | None:
    """Return the first such value on the key of an operation. Only a check shows whether it fits."""
    traits = traits_of(model)
    if traits.is_transactional:
        common = common_beginning(history, model)
        return None if common is None or token(common[0]) == model.initial else EarlyValue(*common)
    if traits.is_register:
        search = _of_register
    elif traits.is_counter or traits.has_elements:
        search = _of_growing
    else:
        return None
    return search(_in_order(_on_key(interpreted(history, model), culprit)), model)


def is_about_beginning(history: History, model: Model, culprit: int) -> bool:
    """Return whether the key of an operation may only have begun with another value than the model."""
    early = early_value(history, model, culprit)
    if early is None or not traits_of(model).is_register:
        return early is not None
    first = (token(each.value) for each in first_values(history, model, culprit))
    return token(early.value) in first


def first_values(history: History, model: Model, culprit: int) -> list[EarlyValue]:
    """Return the values of a register that operations needed before its first update had completed.

    The first operation that depends on the initial value began by then, so that value is among them.
    """
    if not traits_of(model).is_register:
        return []
    found: dict[Hashable, EarlyValue] = {}
    for is_return, operation in _in_order(_on_key(interpreted(history, model), culprit)):
        if is_return and operation.f not in READS:
            break
        if operation.f == "cas" or (operation.outcome is Outcome.OK and operation.f in READS):
            value = operation.value[0] if operation.f == "cas" else operation.output
            found.setdefault(token(value), EarlyValue(value, operation))
    return [early for name, early in found.items() if name != model.initial]


def _on_key(history: History, index: int) -> Iterable[Operation]:
    """Return the operations on the key of this one, in the order of their calls."""
    operations, columns = history.operations, history.columns
    if columns is None:
        key = token(operations[index].key)
        own = (operation for operation in operations if token(operation.key) == key)
        return sorted(own, key=lambda operation: operation.call)
    indices: Iterable[int] = range(len(operations))
    if (keys := columns.native.key) is not None:
        indices = (other for other, word in enumerate(keys) if word == keys[index])
    calls, _ = columns.ranks
    ordered = sorted(indices, key=calls.__getitem__)
    later = map(operations.__getitem__, ordered[_BEGINNING:])
    return chain(operations_at(history, ordered[:_BEGINNING]), later)


def _in_order(operations: Iterable[Operation]) -> Iterator[tuple[bool, Operation]]:
    """Yield the first calls and successful returns in their order, with True for a return."""
    effective = (o for o in operations if o.outcome is not Outcome.FAILED and not o.is_mismatch)
    first = list(islice(effective, _BEGINNING))
    # A later return could be explained by an update that has been left out.
    following = next(effective, None)
    end = inf if following is None else following.call
    events = []
    for operation in first:
        events.append((operation.call, False, operation))
        if operation.return_ is not None and operation.return_ < end:
            events.append((operation.return_, True, operation))
    events.sort(key=lambda event: event[:2])
    return (event[1:] for event in events)


def _of_register(events: Iterable[tuple[bool, Operation]], model: Model) -> EarlyValue | None:
    possible: set[Hashable] = {model.initial}
    swaps: dict[Hashable, list[Hashable]] = {}
    """The new values of each cas whose old value is not possible yet, by that value."""
    for is_return, operation in events:
        value = operation.value
        if is_return and operation.f in (*READS, "cas"):
            found = value[0] if operation.f == "cas" else operation.output
            if token(found) not in possible:
                return EarlyValue(found, operation)
        elif operation.f == "append":
            return None  # any string may be the work of appends from here on
        elif not is_return and operation.f not in READS:
            new = [token(value if operation.f in OVERWRITES else None)]
            if operation.f == "cas":
                new = [token(value[1])]
                if token(value[0]) not in possible:
                    swaps.setdefault(token(value[0]), []).append(new.pop())
            while new:
                possible.add(reached := new.pop())
                new += swaps.pop(reached, ())
    return None


def _of_growing(events: Iterable[tuple[bool, Operation]], model: Model) -> EarlyValue | None:
    """Return what the first read of a counter, a set or a list has, and no update explains."""
    added: list[Value] = []
    for is_return, operation in events:
        if not is_return and operation.f in ("add", "append"):
            added.append(operation.value)
        elif is_return and operation.f in READS:
            found = operation.output
            if traits_of(model).is_counter:
                return None if added or found == model.initial else EarlyValue(found, operation)
            known = set(map(token, added))
            others = [each for each in found or () if token(each) not in known]
            return EarlyValue(others, operation) if others else None
    return None
