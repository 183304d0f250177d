"""Prune configurations that overwrite a value which is still needed and cannot be restored.

If a register loses a value that no remaining operation writes, while a remaining operation must
still find that value, the order cannot be completed. The test needs to know the single state that
an operation requires and the state that it produces, so it applies only to gong's register-like
models. Other models are searched without it. It rejects only configurations from which no order can
be completed.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from gong.checker.models.cas_register import CasRegister
from gong.checker.models.kv import KeyValue
from gong.checker.models.register import Register
lazy from gong.checker.model import UNKNOWN, Action, Model, State
lazy from gong.checker.models.names import OVERWRITES
lazy from gong.checker.sequential.problem import SequentialProblem
lazy from gong.checker.values import token
lazy from gong.history.operation import READS

_REGISTERS: Final = (Register, CasRegister, KeyValue)


class _Place(NamedTuple):
    """The position of a required operation in its chain, or the bit of an optional operation."""

    number: int
    chain: int
    place: int
    bit: int

    def is_left(self, positions: Sequence[int], used: int) -> bool:
        return not used & self.bit if self.bit else positions[self.chain] <= self.place


class Lookahead:
    """For each object and value, the operations that need or write it, latest invocation first."""

    def __init__(self, problem: SequentialProblem) -> None:
        self._states = [table.states for table in problem.tables]
        self._needed_by: list[dict[State, list[_Place]] | None] = []
        self._made_by: list[dict[State, list[_Place]]] = [{} for _ in problem.tables]
        for table in problem.tables:
            known = all(_is_known(table.model, action) for action in table.actions)
            self._needed_by.append({} if known else None)
        bits = {optional.number: 1 << bit for bit, optional in enumerate(problem.optional)}
        latest_first = sorted(
            range(len(problem.operations)), key=lambda number: -problem.operations[number].call
        )
        for number in latest_first:
            part, bit = problem.parts[number], bits.get(number, 0)
            needed_by = self._needed_by[part]
            if needed_by is None:
                continue
            action = problem.tables[part].actions[problem.kinds[number]]
            place = _Place(number, problem.chain_of[number], problem.place_of[number], bit)
            if not bit:
                for state in _needs(action):
                    needed_by.setdefault(state, []).append(place)
            for state in _writes(action):
                self._made_by[part].setdefault(state, []).append(place)

    def is_lost(
        self, part: int, state: int, number: int, positions: Sequence[int], used: int
    ) -> bool:
        """Return whether leaving `state` by operation `number` loses a value that is needed."""
        needed_by = self._needed_by[part]
        if needed_by is None:
            return False
        value = self._states[part][state]
        if not any(
            place.number != number and place.is_left(positions, used)
            for place in needed_by.get(value, ())
        ):
            return False
        return not any(
            place.number != number and place.is_left(positions, used)
            for place in self._made_by[part].get(value, ())
        )


def _is_known(model: Model, action: Action) -> bool:
    return type(model) in _REGISTERS and action.f != "append"


def _needs(action: Action) -> tuple[State, ...]:
    """Return the only state in which the action is legal, or () if there are several."""
    if action.output is UNKNOWN:
        return ()
    if action.f in READS:
        return (token(action.output),)
    if action.f == "cas" and action.output is not False:
        return (token(action.value[0]),)
    return ()


def _writes(action: Action) -> tuple[State, ...]:
    """Return the new state that the action may produce, or () if it produces none."""
    if action.f in OVERWRITES:
        return (token(action.value),)
    if action.f == "cas" and action.output is not False:
        return (token(action.value[1]),)
    return (None,) if action.f == "delete" else ()
