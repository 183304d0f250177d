"""A valid order of the history as it was just before the first impossible result arrived."""

from collections.abc import Sequence
from contextlib import suppress
from math import inf
from typing import Final

from msgspec.structs import replace

lazy from gong.checker.budget import Meter
lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import LimitReached, limited, watched
lazy from gong.checker.linearizability.key_engine import Accepted, Refuted
lazy from gong.checker.linearizability.per_key.one_key import search_key
lazy from gong.checker.model import ILLEGAL, UNKNOWN, Model, State
lazy from gong.history import Operation, Outcome

_TRIES: Final = 3
"""The culprit of a search need not be the first, so this many ever earlier ones are tried."""


class ValidPrefix:
    """The order, and the states along it."""

    def __init__(
        self, part: Sequence[Operation], model: Model, culprit: Operation, order: Sequence[int]
    ) -> None:
        self.part, self.model, self.culprit = part, model, culprit
        self.known: Final = {one.index: one for one in until(part, culprit.return_ or 0)}
        """The operations by their indices. Those that were still in flight have no result."""
        self.whole_order: Final = [self.known[index] for index in order]
        """It has the culprit, without its result, if another result needs its effect."""
        self.order: Final = [one for one in self.whole_order if one.index != culprit.index]
        self.actions: Final = [model.action(one) for one in self.order]
        self.states: Final = [model.initial]
        """The state before each position of `order`, and the last one."""
        for at in range(len(self.order)):
            self.states.append(self.forced(self.states[-1], at)[0])
        before = [at for at, one in enumerate(self.order) if (one.return_ or inf) < culprit.call]
        self.first: Final = max(before, default=-1) + 1
        """The first position at which the culprit can take effect."""

    def forced(self, state: State, at: int) -> tuple[State, bool]:
        """Return the state after an operation of the order, whatever it returns, and whether its result fits."""
        action = self.actions[at]
        with suppress(ModelError):  # the model need not expect this state
            if (after := self.model.after(state, action)) is not ILLEGAL:
                return after, True
            if self.states[at + 1 : at + 2] != [self.states[at]]:
                after = self.model.after(state, replace(action, output=UNKNOWN))
                return state if after is ILLEGAL else after, False
        return state, False


def valid_prefix(
    part: Sequence[Operation], model: Model, culprit: int, meter: Meter, search_work: int
) -> ValidPrefix | None:
    """Return the order before the operation with the index `culprit`, or None if that takes too much work."""
    with suppress(LimitReached, ModelError), limited(meter):
        for _ in range(_TRIES):
            stuck = next(one for one in part if one.index == culprit)
            earlier = until(part, stuck.return_ or 0)
            _, found = search_key(earlier, model, meter.allowing(search_work))
            if isinstance(found, Accepted):
                return ValidPrefix(part, model, stuck, found.order)
            if not isinstance(found, Refuted):
                break
            culprit = found.counterexample.operation
    return None


def without_result(operation: Operation) -> Operation:
    """Return an operation that may or may not have taken effect."""
    return replace(operation, outcome=Outcome.UNKNOWN, return_=None, output=None)


def until(part: Sequence[Operation], end: float) -> list[Operation]:
    """Return the history as it was just before this rank."""
    return [
        one if one.return_ is None or one.return_ < end else without_result(one)
        for one in watched(part)
        if one.call < end
    ]
