"""Find the update whose loss or repetition would explain the result at which a search is stuck.

This only chooses what an explanation shows. The verdict does not depend on it.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from msgspec import structs

lazy from gong.checker.errors import StepError
lazy from gong.checker.linearizability.facts.search import Stuck
lazy from gong.checker.model import ILLEGAL, UNKNOWN, Model, State
lazy from gong.history import Operation

_STEPS_MAX: Final = 8_000
"""The calls of `step` for all trials, a fraction of a second. Likely updates are tried first."""

_FOLLOWING: Final = 30
"""How many later results decide between several updates that would each explain the first one."""


class Suspect(NamedTuple):
    """An update that the result appears to lack, or to include twice."""

    update: Operation
    is_repeated: bool


def find_suspect(stuck: Stuck, part: Sequence[Operation], model: Model) -> Suspect | None:
    """Return the change to the order that explains the culprit and the most other results.

    Raises:
        LimitReached: see `gong.checker.limits`.
    """
    order, _, culprit, _ = stuck
    placed = {operation.index for operation in (*order, culprit)}
    later = [o for o in part if o.return_ is not None and o.index not in placed]
    later.sort(key=lambda o: (o.stamp[1] if o.stamp else 0, o.call + (o.return_ or 0)))
    trials = _Trials(stuck, later[:_FOLLOWING], model)
    best: tuple[int, Suspect] | None = None
    for position in _by_likelihood(stuck, part):
        for is_repeated in (False, True):
            with suppress(StepError):  # the model need not expect the states of a trial
                misfits = trials.misfits(position, is_repeated=is_repeated)
                if misfits is not None and (best is None or misfits < best[0]):
                    best = misfits, Suspect(order[position], is_repeated)
        if trials.steps > _STEPS_MAX or (best is not None and not best[0]):
            break
    return None if best is None else best[1]


def _by_likelihood(stuck: Stuck, part: Sequence[Operation]) -> list[int]:
    """Return the positions of the order's updates.

    First come those whose stamp was used again, then those that share a value with the culprit, and
    those that ended shortly before an outcome was unknown, which is the trace of a crash.
    """
    order, states, culprit, _ = stuck
    changes = [i for i in range(len(order)) if states[i] != states[i + 1]]
    last_use = {operation.stamp: operation for operation in (*(order[i] for i in changes), culprit)}
    wanted = {*_atoms(culprit.value), *_atoms(culprit.output)}
    shared = {i: wanted.intersection(_atoms(order[i].value)) for i in changes}
    uses = Counter(atom for atoms in shared.values() for atom in atoms)
    calls = sorted(order[i].call for i in changes)
    crashes = sorted(bisect_left(calls, o.call) for o in part if o.return_ is None)

    def rank(age: int, i: int) -> float:
        update = order[i]
        if update.stamp is not None and last_use[update.stamp] is not update:
            return -1
        place = bisect_left(calls, update.call)
        near = crashes[max(0, (at := bisect_left(crashes, place)) - 1) : at + 1]
        return min([age, *(abs(each - place) for each in near), *(uses[a] for a in shared[i])])

    ranked = sorted((rank(age, i), age, i) for age, i in enumerate(reversed(changes)))
    return [i for _, _, i in ranked]


def _atoms(value: object) -> Iterator[str]:
    if isinstance(value, list | tuple | dict | frozendict):
        for item in value.items() if isinstance(value, dict | frozendict) else value:
            yield from _atoms(item)
    elif value is not None:
        yield repr(value)


class _Trials:
    def __init__(self, stuck: Stuck, later: list[Operation], model: Model) -> None:
        self._stuck, self._states, self._later, self._model = stuck, stuck.states, later, model
        self.steps = 0

    def misfits(self, position: int, *, is_repeated: bool) -> int | None:
        """Return how many other results the change contradicts, or None if the culprit is one."""
        (order, _, culprit, _), misfits = self._stuck, 0
        state = self._states[position]
        if is_repeated:
            state = self._forced(self._states[position + 1], order[position])
        for i in range(position + 1, len(order)):
            if state == self._states[i]:
                return None
            state, is_legal = self._played(state, order[i])
            misfits += not is_legal
        state, is_legal = self._played(state, culprit)
        if not is_legal:
            return None
        for operation in self._later:
            state, is_legal = self._played(state, operation)
            misfits += not is_legal
        return misfits

    def _played(self, state: State, operation: Operation) -> tuple[State, bool]:
        self.steps += 1
        after = self._model.after(state, self._model.action(operation))
        return (self._forced(state, operation), False) if after is ILLEGAL else (after, True)

    def _forced(self, state: State, operation: Operation) -> State:
        """Apply an operation, whatever it returned."""
        self.steps += 1
        action = structs.replace(self._model.action(operation), output=UNKNOWN)
        after = self._model.after(state, action)
        return state if after is ILLEGAL else after
