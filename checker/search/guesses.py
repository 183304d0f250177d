"""Look for an order with the help of guesses about a model that a user wrote.

A guess only narrows the search. An order that is found is replayed against the model, so a wrong guess
costs time but cannot change a verdict. If no order is found, nothing has been proved.
"""

import time
from collections.abc import Callable
from functools import partial
from math import inf
from typing import Final

from gong.checker.budget import Meter
from gong.checker.errors import ModelError
from gong.checker.limits import check_limits, watched
from gong.checker.search.guessed_declarations import Guesser
from gong.checker.search.lowering import (
    OBSERVER,
    OTHER,
    Answer,
    Effect,
    Lowered,
    NativeSearch,
    Step,
    run,
)
from gong.checker.search.mentions import Mention, keeping_order, mentioned_orders
from gong.checker.search.prepare import Problem
from gong.checker.search.reference import Found, Stopped
from gong.checker.search.table import IMPOSSIBLE, Table

_Guess = Callable[[], tuple[Lowered, Step]]
"""Returns the problem as it would be if the guess were true, and its transitions."""

ROUND_S: Final = 0.1
"""The CPU time for the first round of a guess. It doubles for as long as the search gets further."""

_SECOND_CHANCE_S: Final = 1.0
"""The same for the second attempt at a good guess that made no more progress."""


class _Part(Meter):
    """A meter that ends one search early, in addition to the limits of the check."""

    def __init__(self, meter: Meter) -> None:
        super().__init__(meter.budget, deadline=meter.deadline)
        self._meter = meter

    def exhausted(self) -> str | None:
        return self._meter.exhausted() or ("this attempt has ended" if self._is_done() else None)

    def is_late(self) -> bool:
        return self._meter.is_late()

    def _is_done(self) -> bool:
        raise NotImplementedError


class Round(_Part):
    """This counts CPU time, so that a busy machine does not make a good guess look bad."""

    def __init__(self, meter: Meter, seconds: float) -> None:
        super().__init__(meter)
        self._until = time.thread_time() + seconds

    def _is_done(self) -> bool:
        return time.thread_time() > self._until


class FirstLook(_Part):
    """A meter for a search that ends after some calls of the model, or once it makes no more calls."""

    def __init__(self, meter: Meter, table: Table, steps: int) -> None:
        super().__init__(meter)
        self._table, self._steps, self._last_step = table, -1, table.steps + steps

    def is_late(self) -> bool:
        """Return whether the model may not be called again."""
        return self._table.steps >= self._last_step or self._meter.is_late()

    def _is_done(self) -> bool:
        before, self._steps = self._steps, self._table.steps
        return self._steps == before or self._steps >= self._last_step


class _NoObserver(Exception):
    """An action that was taken for an observer has changed a state."""


def _in_order(
    problem: Problem, lowered: Lowered, guesser: Guesser, order: list[Mention]
) -> tuple[Lowered, Step]:
    """Only real states occur in this guess, so it shares the table of the exhaustive search."""
    effects = [Effect(OBSERVER if is_one else OTHER) for is_one in guesser.observers()]
    rows = problem.table.rows
    step = keeping_order(problem, order, lambda state, kind: rows[state][kind])
    return lowered.with_effects(effects), step


class Guesses:
    """The guesses about one object. Every method raises `LimitReached` if the check is out of budget."""

    def __init__(
        self, native: NativeSearch, problem: Problem, lowered: Lowered, meter: Meter
    ) -> None:
        self._native, self._problem, self._lowered, self._meter = native, problem, lowered, meter
        self._guesser = guesser = Guesser(problem.table, lowered)
        orders = mentioned_orders(problem, guesser.observers())
        ordered: list[_Guess] = [
            partial(_in_order, problem, lowered, guesser, order) for order in orders
        ]
        # Results do not mention the updates that were overwritten, so an order is then a poor guess.
        if guesser.has_overwrites or (guesser.has_growth and not ordered):
            self._best, self._rest = [guesser.declared], ordered
        else:
            self._best, self._rest = ordered, [guesser.declared]
        self._stalled: list[_Guess] = []
        self.reached = 0
        """The last response that a search with guesses got to. A violation is often near it."""
        self.is_refuted = False
        """Whether one of the best guesses allows no order, which makes a violation likely."""

    def try_the_best(self) -> Found | None:
        """Search with the guesses that leave few choices, if there are any."""
        for guess in self._best:
            answer = self._try(guess, ROUND_S)
            if isinstance(answer, Found):
                return answer
            if answer is None:
                self.is_refuted = True
            else:
                self._stalled.append(guess)
        return None

    def gets_far_past(self, event: int) -> bool:
        """Whether one round with one of the remaining guesses gets twice as far as this response."""
        for guess in (*self._stalled, *self._rest):
            if self.reached >= 2 * event or isinstance(self._try(guess, ROUND_S, rounds=1), Found):
                return True
        return self.reached >= 2 * event

    def try_the_rest(self) -> Found | None:
        """Search again with the guesses that stalled, and then with the others."""
        for guesses, seconds in ((self._stalled, _SECOND_CHANCE_S), (self._rest, ROUND_S)):
            for guess in guesses:
                if isinstance(answer := self._try(guess, seconds), Found):
                    return answer
        return None

    def missing_declarations(self) -> dict[str, list[str]]:
        """Return the declarations that appear to be true and that the model lacks."""
        return self._guesser.missing()

    def _try(self, guess: _Guess, seconds: float, rounds: float = inf) -> Found | Stopped | None:
        """Return None if the guess is wrong or the history has no order."""
        while True:
            try:
                return self._search(*guess(), seconds, rounds)
            except _NoObserver:
                continue  # this ends, because one more family of actions is known to change states

    def _search(
        self, lowered: Lowered, step: Step, seconds: float, rounds: float
    ) -> Found | Stopped | None:
        def checked_step(state: int, kind: int) -> int:
            after = step(state, kind)
            if lowered.kinds[kind] == OBSERVER and after not in (state, IMPOSSIBLE):
                self._guesser.note_change(kind)
                raise _NoObserver
            return after

        table, reached = self._guesser.table, -1
        while True:
            try:
                meter = Round(self._meter, seconds)
                answer = run(self._native, table, lowered, meter, step=checked_step)
                if isinstance(answer, Answer) and answer.status == "found":
                    return Found(answer.order) if self._replays(answer.order) else None
            except ModelError:
                return None  # the exhaustive search reports it if it gets there
            self.reached = max(self.reached, answer.event)
            check_limits()
            if isinstance(answer, Answer):
                return None
            if answer.event <= reached or rounds == 1:
                return answer
            seconds, reached, rounds = 2 * seconds, answer.event, rounds - 1

    def _replays(self, order: list[int]) -> bool:
        """Whether the model allows the order. The search keeps real time, whatever was guessed."""
        state, rows = 0, self._problem.table.rows
        for number in watched(order):
            state = rows[state][self._problem.classes[number]]
            if state == IMPOSSIBLE:
                return False
        return True
