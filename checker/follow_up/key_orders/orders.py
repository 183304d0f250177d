"""Order the operations of each key, and describe the state before and after each of them.

A valid history has a witness. In any other history the keys are checked one by one, so that a violation
or a limit on one key does not hide the order of the others.
"""

from collections.abc import Collection, Hashable, Iterable, Sequence
from math import inf
from time import monotonic
from typing import Final

from msgspec import Struct

lazy from gong.checker.budget import Budget, Meter, with_memory_limit
lazy from gong.checker.explain.diagnosis.case import end
lazy from gong.checker.follow_up.key_orders.longest import Longest, longest_order
lazy from gong.checker.follow_up.key_orders.prefixes import check_until, last_valid
lazy from gong.checker.follow_up.key_orders.replay import InvalidOrderError, StateCursor
lazy from gong.checker.follow_up.other_keys import indices_by_key, order_by_zones
lazy from gong.checker.input.interpretation import interpreted
lazy from gong.checker.input.suspect_answers import placeholders_as_values
lazy from gong.checker.limits import LimitReached, current_meter, limited
lazy from gong.checker.linearizability.columnar.operations import operations_at
lazy from gong.checker.linearizability.search.prepare import validate_against_model
lazy from gong.checker.model import Model, State, defines
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.support.user_code import described
lazy from gong.checker.values import show, value_of
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import History

_STATES_S: Final = 2.0
_STATE_S: Final = 50e-6
"""The time for describing states, and what each operation adds. It matters only if states are large."""
_LAST_STATES: Final = 10
"""The number of states at the end of a longest order that are described however long that takes."""
_SHARES_MAX: Final = 3
"""One key may use a third of the remaining time, so that a hard one cannot starve the others."""


class KeyOrder(Struct, kw_only=True):
    """The order of one key's operations. They are given by their indices."""

    key: str
    """The key's name, which is empty if the history has only one object."""
    is_valid: bool | None = None
    """Whether the order is complete. If not, it is a longest one. None means that there is no order."""
    placed: list[int] = []
    unplaced: list[int] = []
    """The other operations that did not fail."""
    states: dict[int, str] = {}
    """The state before some positions of `placed`. The position after the last has the final state."""
    blocked: list[int] = []
    """The completed operations that may follow in real time, but that the final state rules out."""
    problem: str = ""
    """Why the order or some of its states are missing."""


def key_orders(
    history: History,
    model: Model,
    wanted: Collection[int],
    *,
    witness: Sequence[int] | None = None,
    counterexample: Sequence[int] = (),
    seconds: float,
) -> list[KeyOrder]:
    """Return the orders of the keys of the operations `wanted`, with the states around those.

    `witness` is an order of the whole history, and `counterexample` has the operations of a violation.
    `seconds` limits the search for orders.

    Raises:
        OperationError: the operations do not fit a built-in model.
    """
    history = interpreted(history, model)
    parts = {
        key: indices
        for key, indices in indices_by_key(history, model).items()
        if not set(indices).isdisjoint(wanted)
    }
    cited = set(counterexample)
    keys = sorted(parts, key=lambda key: cited.isdisjoint(parts[key]))
    search = Meter(with_memory_limit(Budget(time_limit_s=seconds)))
    if witness is None:
        placed = _by_zones(history, model, parts, counterexample, search)
    else:
        placed = _by_key(witness, parts)
    orders = [KeyOrder(key=_name(key)) for key in keys]
    states_s = _STATES_S + _STATE_S * len(wanted)
    for done, (key, order) in enumerate(zip(keys, orders, strict=True)):
        indices, left = parts[key], min(_SHARES_MAX, len(keys) - done)
        # The key with the violation matters most, so it may use all of the time.
        suspects = sorted(cited.intersection(indices))
        search.share(1 if suspects else left)
        try:
            reading = _reading(history, model, indices)
            if key in placed:
                order.is_valid, order.placed = True, placed[key]
            else:
                with limited(search), placeholders_as_values():
                    _search(order, history, reading, indices, suspects)
            started = monotonic()
            try:
                share = Budget(time_limit_s=max(states_s, 0) / left)
                with limited(Meter(with_memory_limit(share))):
                    _describe(order, history, reading, wanted)
            finally:
                states_s -= monotonic() - started
        except LimitReached:
            order.problem = "the report has reached its limits of time or memory"
        except InvalidOrderError as why:
            order.problem = str(why)
        except Exception as why:
            if is_built_in(model):
                raise
            order.problem = f"the model raised {described(why)}"
        order.unplaced = sorted(set(indices).difference(order.placed))
    return orders


def _by_zones(
    history: History,
    model: Model,
    parts: dict[Hashable, list[int]],
    counterexample: Sequence[int],
    meter: Meter,
) -> dict[Hashable, list[int]]:
    """Order the valid keys of an invalid history all at once, if the native engine for registers can."""
    violated = {model.partition(history.operations[index]) for index in counterexample[:1]}
    order = order_by_zones(history, model, violated, meter) if violated else None
    valid = {key: indices for key, indices in parts.items() if key not in violated}
    return {} if order is None else _by_key(order, valid)


def _by_key(order: Iterable[int], parts: dict[Hashable, list[int]]) -> dict[Hashable, list[int]]:
    found: dict[Hashable, list[int]] = {key: [] for key in parts}
    lists = {index: found[key] for key, indices in parts.items() for index in indices}
    for index in filter(lists.__contains__, order):
        lists[index].append(index)
    return found


def _name(key: Hashable) -> str:
    return key if isinstance(key, str) else "" if key is None else show(value_of(key))


def _reading(history: History, model: Model, indices: Sequence[int]) -> Model:
    return model.reading(operations_at(history, indices)) if defines(model, "reading") else model


def _search(
    order: KeyOrder,
    history: History,
    model: Model,
    indices: Sequence[int],
    suspects: Sequence[int],
) -> None:
    """Fill in the order of a key. If it has `suspects`, it is known to have a violation among them."""
    part, meter = operations_at(history, indices), current_meter()
    validate_against_model(part, model)
    if not suspects:
        found = check_until(part, model, meter)
        if not isinstance(found, Counterexample):
            order.is_valid, order.placed = True, found
            return
        suspects = found.operations
    returns = (end(each) for each in operations_at(history, suspects))
    violated = max((each for each in returns if each < inf), default=inf)
    ends = sorted(end(each) for each in part if end(each) < violated)
    beginning, _ = last_valid(part, model, meter, ends)
    longest = longest_order(history, model, part, beginning)
    order.is_valid, order.placed = False, longest.order
    order.blocked = [operation.index for operation in longest.blocked]
    _describe_end(order, history, model, longest)


def _describe_end(order: KeyOrder, history: History, model: Model, longest: Longest) -> None:
    """Describe the last states first, because the time may not suffice for the earlier ones."""
    replay = StateCursor(history, model, order.placed, longest.position, longest.state)
    positions = range(longest.position, len(order.placed) + 1)[-_LAST_STATES:]
    states = {position: replay.state_before(position) for position in positions}
    order.states = {position: model.describe_states(state) for position, state in states.items()}


def _describe(order: KeyOrder, history: History, model: Model, wanted: Collection[int]) -> None:
    replay = StateCursor(history, model, order.placed, 0, model.initial)
    chosen = (position for position, index in enumerate(order.placed) if index in wanted)
    previous: tuple[State, str] | None = None
    for position in (each for before in chosen for each in (before, before + 1)):
        if position not in order.states:
            state = replay.state_before(position)
            if previous is None or previous[0] is not state:
                previous = state, model.describe_states(state)
            order.states[position] = previous[1]
