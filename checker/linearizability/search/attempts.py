"""The searches for a model that a user wrote. They take turns, because each is hopeless for some models.

Guesses and the greedy search can only find an order. A violation comes from an exhaustive search, of the whole
history, of a window or of a part of the state, that uses nothing but the model's declarations and what has been proved
about it.
"""

from collections.abc import Callable, Iterator
from functools import cached_property
from typing import Final

from gong.checker.budget import Meter
from gong.checker.explain.hard_keys import Suspicion
from gong.checker.limits import LimitReached, check_limits, limited
from gong.checker.linearizability.key_engine import Refuted
from gong.checker.linearizability.search.culprit import find_culprit
from gong.checker.linearizability.search.few_states import with_proven_effects
from gong.checker.linearizability.search.greedy.search import GreedySearch
from gong.checker.linearizability.search.guessed_declarations import Guesser
from gong.checker.linearizability.search.guesses import GuessedSearch
from gong.checker.linearizability.search.guided import search_if_additive
from gong.checker.linearizability.search.in_parts import InParts
from gong.checker.linearizability.search.like_collections import AsCollection
from gong.checker.linearizability.search.lowering import Lowered, NativeSearch, run
from gong.checker.linearizability.search.prepare import Problem
from gong.checker.linearizability.search.rounds import FirstLook, Round
from gong.checker.linearizability.search.suspicions import suspicion_of
from gong.checker.linearizability.search.windows import stuck_near
from gong.checker.linearizability.search.wing_gong import SearchAccepted, SearchStopped, SearchStuck

_FIRST_STEPS: Final = 300
"""The calls of the model before any guess is made. They decide a short key, and show some real states."""

_FIRST_STEPS_LOOKING_AHEAD: Final = 5_000
"""The same for a model that declares growth, whose search rarely goes astray."""

_LOOKING_AHEAD_S: Final = 1.0
"""The CPU time in which the exhaustive search of such a model goes first, because it is usually the fastest."""

_ROUNDS_S: Final = (0.1, 0.3, 1.0, 3.0, 10.0)
"""The CPU time of each search in successive rounds. After the last, only the exhaustive search continues."""

_ROUND_SHARE: Final = 0.1
"""A round after the third is left out if one search would get more than this share of the remaining time."""

_LEAD: Final = 1.5
"""A search goes on out of turn if it has got this many times as far as the others."""

_Result = SearchAccepted | SearchStuck | Refuted | None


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
        self._why = ""
        """Why the latest exhaustive search stopped."""
        self._reached = 0
        """The last response that any search got to."""
        self._missing: dict[str, list[str]] | None = None
        self._suspected: tuple[int, Suspicion] | None = None
        """The response at which the greedy search is stuck, unless another search has got further."""
        self._is_additive = True

    def search(self) -> SearchAccepted | SearchStuck | Refuted | SearchStopped:
        """Return the result of the first search that has one."""
        steps = _FIRST_STEPS if self._lowered.reachability is None else _FIRST_STEPS_LOOKING_AHEAD
        try:
            found = (
                self._exhaustively(FirstLook(self._meter, self._problem.table, steps))
                or next(filter(None, self._turns()), None)
                or self._exhaustively(self._meter)
            )
        except LimitReached as why:
            found, self._why = None, str(why)
        suspected, suspicion = self._suspected or (self._reached, None)
        return found or SearchStopped(
            self._why, suspected, missing_declarations=self._missing, suspicion=suspicion
        )

    def _turns(self) -> Iterator[_Result]:
        if self._lowered.reachability is not None:
            yield self._while_leading(self._exhaustively, _LOOKING_AHEAD_S)
        for number, seconds in enumerate(_ROUNDS_S):
            left_s = self._meter.left_s()
            if number > 2 and left_s is not None and seconds > _ROUND_SHARE * left_s:
                return
            # In the first round, each search shows how fast it gets on.
            turn = self._while_leading if number > 0 else self._once
            if self._guesser.has_overwrites or self._guesser.has_growth or number > 0:
                yield turn(self._with_guesses, seconds)
                yield self._in_window(self._guessed.reached, seconds)
            yield turn(self._exhaustively, seconds)
            if number == 0:
                yield self._collection.order()
                yield self._with_proven_effects(seconds)
            yield turn(self._as_additive, seconds)
            yield from self._greedily(seconds)

    def _once(self, search: Callable[[Meter], _Result], seconds: float) -> _Result:
        found = search(Round(self._meter, seconds))
        if found is None:
            check_limits()
        return found

    def _while_leading(self, search: Callable[[Meter], _Result], seconds: float) -> _Result:
        """Run a search again with twice the time, for as long as it gets much further than any has before."""
        before = self._reached
        while (found := self._once(search, seconds)) is None and self._reached > _LEAD * before:
            before, seconds = self._reached, 2 * seconds
        return found

    @cached_property
    def _guesser(self) -> Guesser:
        return Guesser(self._problem.table, self._lowered)

    @cached_property
    def _guessed(self) -> GuessedSearch:
        return GuessedSearch(self._native, self._problem, self._guesser)

    @cached_property
    def _collection(self) -> AsCollection:
        return AsCollection(self._problem, self._guesser.observers())

    @cached_property
    def _greedy(self) -> GreedySearch:
        return GreedySearch(self._problem, self._guesser.observers())

    @cached_property
    def _in_parts(self) -> InParts:
        return InParts(self._native, self._problem, self._greedy, self._collection.suspects)

    def _with_guesses(self, meter: Meter) -> _Result:
        found = self._guessed.run(meter)
        self._reached = max(self._reached, self._guessed.reached)
        return found

    def _exhaustively(self, meter: Meter) -> _Result:
        native, problem = self._native, self._problem
        answer = run(native, problem.table, self._lowered, meter)
        if isinstance(answer, SearchStopped):
            self._why, self._reached = answer.why, max(self._reached, answer.event)
            return None
        if answer.status == "found":
            return SearchAccepted(answer.order)
        return find_culprit(native, problem, self._lowered, answer, self._meter, apart=self._apart)

    def _with_proven_effects(self, seconds: float) -> _Result:
        proven = with_proven_effects(
            self._problem.table, self._lowered, Round(self._meter, 2 * seconds)
        )
        if proven is None:
            self._missing = self._guesser.missing()
            return None
        self._lowered = self._apart = proven
        self._missing = {}
        return self._while_leading(self._exhaustively, seconds)

    def _as_additive(self, meter: Meter) -> _Result:
        if not self._is_additive:
            return None
        with limited(meter):
            answer = search_if_additive(self._problem, self._lowered)
        if isinstance(answer, SearchAccepted):
            return answer
        self._is_additive = isinstance(answer, SearchStopped)  # otherwise it has given up
        self._reached = max(
            self._reached, answer.event if isinstance(answer, SearchStopped) else answer
        )
        return None

    def _greedily(self, seconds: float) -> Iterator[_Result]:
        """Run the greedy search until it is stuck for a whole turn, and then suspect a violation there."""
        greedy, before = self._greedy, -1
        while greedy.event != before:
            if greedy.event * _LEAD * 2 < self._reached and before >= 0:
                return  # another search is much faster
            before = greedy.event
            if greedy.run(Round(self._meter, 2 * seconds)):
                yield SearchAccepted(greedy.order())
            self._reached = max(self._reached, greedy.event)
            self._suspected = self._suspected if greedy.event == before else None
            check_limits()
        if greedy.prefixes.failure is not None:
            state, number = greedy.prefixes.failure
            self._problem.table.model.after(state, greedy.prefixes.actions[number])  # this raises
        yield self._in_window(greedy.event, seconds)
        if greedy.event >= self._reached - len(greedy.path[-1].pending):
            suspicion = suspicion_of(greedy, self._guesser, self._guessed, self._in_parts.obstacle)
            self._suspected = greedy.event, suspicion
        else:
            self._suspected = None
        yield self._in_parts.run(Round(self._meter, 3 * seconds), seconds)

    def _in_window(self, event: int, seconds: float) -> _Result:
        """Look for a violation near the place where a search has failed, unless another has got past it."""
        if event < self._reached or event == 0:
            return None
        return stuck_near(
            self._native, self._problem, self._apart, event, Round(self._meter, seconds)
        )
