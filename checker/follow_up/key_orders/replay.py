"""Compute the states along a valid order, without keeping them, because they may be large."""

from collections import deque
from collections.abc import Sequence
from typing import Final

lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.columnar.operations import operations_at
lazy from gong.checker.model import ILLEGAL, Model, State
lazy from gong.history import History, Operation

_LOOK_BACK: Final = 200
"""How many operations are searched for one that overwrites the state, so that the rest can be skipped."""

_AHEAD: Final = 64
"""Creating this many operations at once takes little longer than creating ten one by one."""


class InvalidOrderError(Exception):
    """The model rejects an order that a check has accepted, so it is not the model of that check."""


class StateCursor:
    """A cursor in the order of one key, which only moves forward."""

    def __init__(
        self, history: History, model: Model, order: Sequence[int], position: int, state: State
    ) -> None:
        """`state` is the state before the operation at `position`."""
        self._history, self._model, self._order = history, model, order
        self._position, self._state = position, state
        self._ahead = deque[Operation]()
        """The operations from that position on, as far as they have been created."""

    def state_before(self, position: int) -> State:
        """Return the state before the operation at `position`, or after the last one.

        Raises:
            InvalidOrderError, LimitReached: the replay cannot go on.
        """
        model, operations = self._model, self._history.operations
        if position - self._position > _LOOK_BACK:
            for earlier in range(position - 1, position - _LOOK_BACK, -1):
                if model.overwrites(model.action(operations[self._order[earlier]])):
                    self._position = earlier
                    self._ahead.clear()
                    break
        for at in watched(range(self._position, position)):
            if not self._ahead:
                self._ahead += operations_at(self._history, self._order[at : at + _AHEAD])
            operation = self._ahead.popleft()
            self._state = model.after(self._state, model.action(operation))
            if self._state is ILLEGAL:
                raise InvalidOrderError(f"the model rejects operation {operation.index}")
        self._position = position
        return self._state
