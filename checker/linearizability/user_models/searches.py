"""The searches of one object that `schedule` starts after the live search, and what they tell each other."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import cached_property
from typing import Final

lazy from gong.checker.explain.hard_keys import Suspicion
lazy from gong.checker.limits import current_meter
lazy from gong.checker.linearizability.search.exhaustive import ExhaustiveSearch
lazy from gong.checker.linearizability.search.guided import AdditiveSearch
lazy from gong.checker.linearizability.search.turns import (
    Result,
    Search,
    Slices,
)
lazy from gong.checker.linearizability.search.wing_gong import SearchStopped
lazy from gong.checker.linearizability.user_models.finders.as_collection import AsCollection
lazy from gong.checker.linearizability.user_models.finders.greedy.search import GreedySearch
lazy from gong.checker.linearizability.user_models.finders.guessed import GuessedSearch
lazy from gong.checker.linearizability.user_models.finders.unwrapped import unwrapped_searches
lazy from gong.checker.linearizability.user_models.guessed_declarations import Guesser
lazy from gong.checker.linearizability.user_models.provers.by_entries import ByEntries
lazy from gong.checker.linearizability.user_models.provers.few_states import proving_effects
lazy from gong.checker.linearizability.user_models.provers.parts import InParts
lazy from gong.checker.linearizability.user_models.suspicions import suspicion_of
lazy from gong.checker.models.classes.model import class_model
lazy from gong.checker.models.watching.locality import flat_attributes
lazy from gong.checker.support.progress import suspect
lazy from gong.checker.support.rewriting import is_users

_FIRST_WORK: Final = 2_000
"""The work before any guess is made. It decides a short key, and shows some real states."""

_LOOKING_AHEAD_WORK: Final = 50_000
"""The same for a model that declares growth, whose search rarely goes astray."""

_CATCHING_UP_WORK: Final = 1_000
"""The work for each response, within which the exhaustive search usually refutes a history of five clients."""

_MARGIN: Final = 200
"""If single entries show no violation within this many events after a probable one, the whole object may."""

_STUCK_WORK: Final = 200_000
"""After this much work without progress, the response that the greedy search cannot get past is a suspect."""


class Solo:
    """The searches that run alone for as long as they are quick, before the others are prepared."""

    def __init__(self, exhaustive: ExhaustiveSearch, ordered: int) -> None:
        """`ordered` is the response at which the live search has given up."""
        self.exhaustive: Final = exhaustive
        self._ordered = ordered

    @cached_property
    def by_entries(self) -> ByEntries:
        """The search of a class by its entries, which later continues in turns."""
        return ByEntries(self.exhaustive)

    @cached_property
    def guesser(self) -> Guesser:
        """It samples the states that the exhaustive search has seen when it is first asked for."""
        return Guesser(self.exhaustive.problem.table, self.exhaustive.lowered)

    def first_look(self) -> Result | None:
        """Search exhaustively for a moment."""
        has_growth = self.exhaustive.lowered.reachability is not None
        return self.exhaustive.advance(_LOOKING_AHEAD_WORK if has_growth else _FIRST_WORK)

    def entries_to_suspect(self) -> Result | None:
        """Search by entries until shortly after the probable violation."""
        return self.by_entries.while_quick(until=self._ordered + _MARGIN)

    def catch_up(self) -> Result | None:
        """Search exhaustively if that gets quickly to the probable violation.

        Up to there, the finders would just repeat what the live search has done.
        """
        _ = self.guesser  # the guesses must not depend on how far the live search got
        exhaustive, meter, start = self.exhaustive, current_meter(), current_meter().spent
        while exhaustive.reached <= self._ordered:
            if meter.spent - start >= _CATCHING_UP_WORK * min(exhaustive.reached, self._ordered):
                break
            if found := exhaustive.advance():
                return found
        return None

    def entries_to_end(self) -> Result | None:
        """Continue the search by entries, if the calls are spread over many."""
        return self.by_entries.while_quick() if self.by_entries.is_promising else None


class _Steps:
    """A search that is given by a generator function."""

    def __init__(self, slices: Callable[[], Slices], reached: Callable[[], int] = int) -> None:
        self.slices, self._reached = slices, reached

    @property
    def reached(self) -> int:
        return self._reached()


class Searches:
    """The searches that take turns."""

    def __init__(self, solo: Solo, nearby: Search) -> None:
        exhaustive = solo.exhaustive
        native, problem = exhaustive.native, exhaustive.problem
        self._native, self._problem = native, problem
        self.solo: Final = solo
        self.nearby: Final = nearby
        self.exhaustive: Final = exhaustive
        self.guesser: Final = solo.guesser
        self.guessed: Final = GuessedSearch(native, problem, self.guesser)
        self.additive: Final = AdditiveSearch(problem, exhaustive.lowered)
        self.collection: Final = AsCollection(problem, self.guesser.observers())
        self._greedy: GreedySearch | None = None
        self._stuck: int | None = None
        """The response that the greedy search has been stuck at for a while."""
        self._began = self._advanced = current_meter().spent
        """The work at the first turn, and when the greedy search last got past a response."""
        self._is_exhausted = False
        """Whether the greedy search has no repair left to try."""
        self._missing: dict[str, list[str]] | None = None
        self._suspected: tuple[int, Suspicion] | None = None
        self._obstacle: str | None = None

    def few_states(self) -> list[Search]:
        """Return the search that proves declarations for the exhaustive one."""
        return [_Steps(self._proving)]

    def greedy(self) -> list[Search]:
        """Return the greedy search."""
        return [_Steps(self._greedily, self._greedy_reached)]

    def reporter(self) -> list[Search]:
        """Return what reports the suspect to the caller. In an excerpt, as in shrinking, no suspect matters."""
        return [] if current_meter().is_excerpt else [_Steps(self._reporting)]

    def parts(self) -> list[Search]:
        """Return the search of parts of the state. In an excerpt, no traced proof would be verified."""
        table = self._problem.table
        is_possible = not current_meter().is_excerpt and (
            is_users(table.model.step) or flat_attributes(table.model, table.actions) is not None
        )
        return [_Steps(self._in_parts)] if is_possible else []

    def unwrapped(self) -> list[Search]:
        """Return the finders that take the only attribute of a class as the state."""
        return unwrapped_searches(self.exhaustive)

    def stopped(self, why: str) -> SearchStopped:
        """Return what is known without a verdict."""
        event, suspicion = self._reached(), None
        if (named := self._named()) is not None:
            event, suspicion = named
            suspicion = replace(suspicion, obstacle=self._obstacle)
        return SearchStopped(why, event, missing_declarations=self._missing, suspicion=suspicion)

    def _greedy_reached(self) -> int:
        return 0 if self._greedy is None else self._greedy.event

    def _reached(self) -> int:
        searches: tuple[Search, ...] = (self.exhaustive, self.guessed, self.additive)
        return max(self._greedy_reached(), *(one.reached for one in searches))

    def _is_suspect(self, event: int) -> bool:
        """Whether the greedy search is stuck at this response, and no other search is much further."""
        if self._greedy is None or event != self._stuck:
            return False
        return event >= self._reached() - len(self._greedy.path[-1].pending)

    def _named(self) -> tuple[int, Suspicion] | None:
        """Return the suspect if there is a reason to show it to the user.

        A hard but correct history has many slow repairs, and a limit usually falls into one of them. A violation
        stops the search permanently, and so soon takes most of its time.
        """
        if self._suspected is None or not self._is_suspect(self._suspected[0]):
            return None
        is_lasting = current_meter().spent - self._advanced >= self._advanced - self._began
        is_probable = self._suspected[1].assumption is not None
        return self._suspected if is_lasting or is_probable or self._is_exhausted else None

    def _reporting(self) -> Iterator[None]:
        while True:
            if (named := self._named()) is not None:
                suspect(named[1].operation, named[1].details)
            yield None

    def _proving(self) -> Iterator[None]:
        self._missing = self.guesser.missing()
        for proven in proving_effects(self._problem.table, self.exhaustive.lowered):
            if proven is not None:
                self._missing = {}
                self.exhaustive.replace_with(proven)
            yield None

    def _greedily(self) -> Slices:
        greedy = self._greedy = GreedySearch(self._problem, self.guesser.observers())
        meter, event, patience = current_meter(), -1, 0
        before = meter.spent
        for found in greedy.slices():
            patience -= meter.spent - before
            if greedy.event != event:
                event, patience, self._stuck = greedy.event, _STUCK_WORK, None
                self._advanced = meter.spent
            elif patience <= 0 and found is None:
                self._note_stuck(greedy)
                patience = 2 * _STUCK_WORK  # the other searches may have learned more by then
            yield found
            before = meter.spent
        self._is_exhausted = True
        self._note_stuck(greedy)

    def _note_stuck(self, greedy: GreedySearch) -> None:
        if greedy.prefixes.failure is not None:
            state, number = greedy.prefixes.failure
            self._problem.table.model.after(state, greedy.prefixes.actions[number])  # this raises
        self._stuck = greedy.event
        if self._is_suspect(greedy.event):
            suspicion = suspicion_of(greedy, self.guesser, self.guessed, self._obstacle)
            self._suspected = greedy.event, suspicion

    def _in_parts(self) -> Slices:
        while self._stuck is None:
            yield None
        assert self._greedy is not None
        parts = InParts(self._native, self._problem, self._greedy, self.collection.suspects)
        searched = None
        while parts.obstacle is None:
            if self._stuck not in (None, searched):
                searched = self._stuck
                for found in parts.slices():
                    yield found
                    if self._stuck != searched:
                        break
            yield None
        if class_model(self._problem.table.model) is None:  # only a `step` is worth rewriting
            self._obstacle = parts.obstacle
