"""The sequence of searches for a model that a user wrote, from the cheapest to the exhaustive one.

Guesses can only find an order. A violation comes from an exhaustive search, of the whole history or of a
window, that uses nothing but the model's declarations and what has been proved about it.
"""

from typing import Final

from gong.checker.budget import Meter
from gong.checker.limits import LimitReached
from gong.checker.search.culprit import Share, find_culprit
from gong.checker.search.few_states import with_proven_effects
from gong.checker.search.guesses import ROUND_S, FirstLook, Guesses, Round
from gong.checker.search.guided import search_if_additive
from gong.checker.search.lowering import Lowered, NativeSearch, run
from gong.checker.search.prepare import Problem
from gong.checker.search.reference import Found, Stopped, Stuck
from gong.checker.search.windows import stuck_near

_FIRST_STEPS: Final = 300
"""The calls of the model before any guess is made. They decide a short key, and show some real states."""

_FIRST_STEPS_LOOKING_AHEAD: Final = 5_000
"""The same for a model that declares growth, whose search rarely goes astray."""

_UNGUIDED_S: Final = 0.1
"""The time for the exhaustive search before the guided search. Most keys need much less."""

_LOOKING_AHEAD_S: Final = 1.0
"""The same for a model that declares growth, with which the exhaustive search usually finishes."""


def brief_share(lowered: Lowered, meter: Meter) -> Share:
    """Return the meter for an exhaustive search that gives way to the guided search."""
    return Share(meter, _UNGUIDED_S if lowered.reachability is None else _LOOKING_AHEAD_S)


class Attempts:
    """The searches of one object. `apart` is `lowered` without merged states."""

    def __init__(
        self,
        native: NativeSearch,
        problem: Problem,
        lowered: Lowered,
        meter: Meter,
        *,
        apart: Lowered,
    ) -> None:
        self._native, self._problem, self._meter = native, problem, meter
        self._lowered, self._apart = lowered, apart
        self._last = Stopped("", 0)
        """Why the latest search stopped, and the last response that any valid order got to."""
        self._searched = 0
        """The last response that the exhaustive search got to."""
        self._missing: dict[str, list[str]] | None = None

    def search(self) -> Found | Stuck | Stopped:
        """Return the result of the first attempt that has one."""
        steps = _FIRST_STEPS if self._lowered.reachability is None else _FIRST_STEPS_LOOKING_AHEAD
        try:
            found = (
                self._exhaustively(FirstLook(self._meter, self._problem.table, steps))
                or self._with_guesses()
                or self._exhaustively(self._meter)
            )
        except LimitReached as why:
            return Stopped(str(why), self._last.event, missing_declarations=self._missing)
        return found or Stopped(
            self._last.why, self._last.event, missing_declarations=self._missing
        )

    def _with_guesses(self) -> Found | Stuck | None:
        guesses = Guesses(self._native, self._problem, self._lowered, self._meter)
        found = (
            guesses.try_the_best()
            or self._in_window(guesses.reached)
            or self._exhaustively(brief_share(self._lowered, self._meter))
        )
        if found is not None:
            return found
        proven = with_proven_effects(self._problem.table, self._lowered)
        if proven is None:
            self._missing = guesses.missing_declarations()
            return (
                self._as_additive()
                or self._if_likely_violated(guesses)
                or self._unless_slower(guesses)
                or guesses.try_the_rest()
            )
        self._lowered = self._apart = proven
        self._missing = {}
        return self._exhaustively(brief_share(proven, self._meter)) or self._as_additive()

    def _if_likely_violated(self, guesses: Guesses) -> Found | Stuck | None:
        """Give the proof of a violation a turn before weaker guesses."""
        share = Share(self._meter, _LOOKING_AHEAD_S)
        return self._exhaustively(share) if guesses.is_refuted else None

    def _unless_slower(self, guesses: Guesses) -> Found | Stuck | None:
        """Search exhaustively for as long as that gets further, unless a guess is much faster.

        A guess cannot prove a violation, so one that merely keeps pace would double the time.
        """
        if guesses.gets_far_past(self._searched):
            return None
        seconds, before = 2 * ROUND_S, -1
        while self._searched > before:
            before = self._searched
            if (found := self._exhaustively(Round(self._meter, seconds))) is not None:
                return found
            seconds *= 2
        return None

    def _exhaustively(self, meter: Meter) -> Found | Stuck | None:
        native, problem = self._native, self._problem
        answer = run(native, problem.table, self._lowered, meter)
        if isinstance(answer, Stopped):
            self._last = Stopped(answer.why, max(self._last.event, answer.event))
            self._searched = max(self._searched, answer.event)
            return None
        if answer.status == "found":
            return Found(answer.order)
        return find_culprit(native, problem, self._lowered, answer, self._meter, apart=self._apart)

    def _as_additive(self) -> Found | Stuck | None:
        answer = search_if_additive(self._problem, self._lowered)
        if isinstance(answer, Found):
            return answer
        event = answer.event if isinstance(answer, Stopped) else answer
        self._last = Stopped(self._last.why, max(self._last.event, event))
        if isinstance(answer, Stopped):
            raise LimitReached(answer.why)
        return self._in_window(event)

    def _in_window(self, event: int) -> Stuck | None:
        """Look for a violation near the place where a guess failed, unless a search got past it."""
        if event < self._last.event or event == 0:
            return None
        share = Share(self._meter, _LOOKING_AHEAD_S)
        return stuck_near(self._native, self._problem, self._apart, event, share)
