"""Search as if a user's model had the declarations that appear to fit it.

A guess only narrows the search. An order that is found is replayed against the model, so a wrong guess
costs time but cannot change a verdict. If no order is found, nothing has been proved.
"""

from collections.abc import Iterator

lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.search.lowering import OBSERVER, NativeRun, NativeSearch
lazy from gong.checker.linearizability.search.prepare import Problem
lazy from gong.checker.linearizability.search.table import IMPOSSIBLE
lazy from gong.checker.linearizability.search.wing_gong import SearchAccepted
lazy from gong.checker.linearizability.user_models.guessed_declarations import Guesser


class _NoObserver(Exception):
    """An action that was taken for an observer has changed a state."""


class GuessedSearch:
    """The search of one object with guessed declarations."""

    def __init__(self, native: NativeSearch, problem: Problem, guesser: Guesser) -> None:
        self._native, self._problem, self._guesser = native, problem, guesser
        self.reached = 0
        """The last response that the search got to. A violation is often near it."""
        self.is_refuted = False
        """Whether the history has no order if the guesses are true."""

    def slices(self) -> Iterator[SearchAccepted | None]:
        """Search, and begin anew whenever a guess turns out to be wrong."""
        while True:
            try:
                yield from self._search()
            except _NoObserver:
                continue  # the loop ends, because one more family is now known to change states
            except ModelError:
                pass  # the exhaustive search reports it if it gets there
            return

    def _search(self) -> Iterator[SearchAccepted | None]:
        lowered, step = self._guesser.declared()

        def checked_step(state: int, kind: int) -> int:
            after = step(state, kind)
            if lowered.kinds[kind] == OBSERVER and after not in (state, IMPOSSIBLE):
                self._guesser.note_change(kind)
                raise _NoObserver
            return after

        run = NativeRun(self._native, self._guesser.table, lowered, step=checked_step)
        while (answer := run.advance()) is None:
            self.reached = max(self.reached, run.reached)
            yield None
        self.is_refuted = answer.status == "stuck"
        if self.is_refuted:
            self.reached = max(self.reached, answer.event)
        else:
            yield replayed(self._problem, answer.order)


def replayed(problem: Problem, order: list[int]) -> SearchAccepted | None:
    """Return an order that keeps real time, if the model allows it."""
    state = 0
    for number in watched(order):
        state = problem.table.attempt(state, problem.classes[number], keeps=True)
        if state == IMPOSSIBLE:
            return None
    return SearchAccepted(order)
