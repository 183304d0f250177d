"""Search as if a user's model had the declarations that appear to fit it.

A guess only narrows the search. An order that is found is replayed against the model, so a wrong guess
costs time but cannot change a verdict. If no order is found, nothing has been proved.
"""

from gong.checker.budget import Meter
from gong.checker.errors import ModelError
from gong.checker.limits import watched
from gong.checker.linearizability.search.guessed_declarations import Guesser
from gong.checker.linearizability.search.lowering import (
    OBSERVER,
    Lowered,
    NativeResult,
    NativeSearch,
    Step,
    run,
)
from gong.checker.linearizability.search.prepare import Problem
from gong.checker.linearizability.search.table import IMPOSSIBLE
from gong.checker.linearizability.search.wing_gong import SearchAccepted


class _NoObserver(Exception):
    """An action that was taken for an observer has changed a state."""


class GuessedSearch:
    """The search of one object with guessed declarations."""

    def __init__(self, native: NativeSearch, problem: Problem, guesser: Guesser) -> None:
        self._native, self._problem, self._guesser = native, problem, guesser
        self._declared: tuple[Lowered, Step] | None = None
        self.reached = 0
        """The last response that the search got to. A violation is often near it."""
        self.is_refuted = False
        """Whether the history has no order if the guesses are true."""
        self.is_over = False
        """Whether more time would not help."""

    def run(self, meter: Meter) -> SearchAccepted | None:
        """Search from the start until the meter runs out."""
        while not self.is_over:
            try:
                return self._search(meter)
            except _NoObserver:
                # The loop ends, because one more family is now known to change states.
                self._declared = None
            except ModelError:
                self.is_over = True  # the exhaustive search reports it if it gets there
        return None

    def _search(self, meter: Meter) -> SearchAccepted | None:
        self._declared = lowered, step = self._declared or self._guesser.declared()

        def checked_step(state: int, kind: int) -> int:
            after = step(state, kind)
            if lowered.kinds[kind] == OBSERVER and after not in (state, IMPOSSIBLE):
                self._guesser.note_change(kind)
                raise _NoObserver
            return after

        answer = run(self._native, self._guesser.table, lowered, meter, step=checked_step)
        if isinstance(answer, NativeResult):
            self.is_over, self.is_refuted = True, answer.status == "stuck"
            if answer.status == "found":
                return replayed(self._problem, answer.order)
        self.reached = max(self.reached, answer.event)
        return None


def replayed(problem: Problem, order: list[int]) -> SearchAccepted | None:
    """Return an order that keeps real time, if the model allows it."""
    state = 0
    for number in watched(order):
        state = problem.table.attempt(state, problem.classes[number], keeps=True)
        if state == IMPOSSIBLE:
            return None
    return SearchAccepted(order)
