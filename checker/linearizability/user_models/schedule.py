"""The searches for a model that a user wrote. They take turns, because each is hopeless for some models.

Guesses and the greedy search can only find an order. A violation comes from an exhaustive search, of the whole
history or of a part of the state, that uses nothing but the model's declarations and what has been proved
about it. `turns` has their interface.

The guesses are the model's declarations, that it is a built-in collection under other names, and
that each action changes the state by a fixed amount. The greedy search repairs a result that does
not fit by moving a few operations, and one that it cannot repair is the suspect for a violation.
For a class with one attribute, these searches take that attribute's value as the state.

Most operations do not touch a part of the state, which makes its search short. In the long run, the
exhaustive search has most turns, because only it is certain to end.

Each search decides some history with crashes in `benchmarks` that the others leave undecided for five seconds:
guesses `Text`, collections `Undo`, fixed amounts `Account`, the greedy search `Feed`, parts a lossy `Journal`, and the
single attribute the classes `Text` and `Bank`. `few_states` refutes a wrong read of a register that is a class.
"""

from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Final

from gong.checker.explain.hard_keys import Suspicion
from gong.checker.limits import LimitReached, current_meter
from gong.checker.linearizability.user_models.provers.by_entries import ByEntries
from gong.checker.linearizability.search.exhaustive import ExhaustiveSearch
from gong.checker.linearizability.user_models.provers.few_states import proving_effects
from gong.checker.linearizability.user_models.finders.greedy.search import GreedySearch
from gong.checker.linearizability.user_models.guessed_declarations import Guesser
from gong.checker.linearizability.user_models.finders.guessed import GuessedSearch
from gong.checker.linearizability.search.guided import AdditiveSearch
from gong.checker.linearizability.user_models.provers.parts import InParts
from gong.checker.linearizability.user_models.finders.as_collection import AsCollection
from gong.checker.linearizability.user_models.suspicions import suspicion_of
from gong.checker.linearizability.search.turns import (
    TURN,
    Entry,
    Result,
    Search,
    Slices,
    take_turns,
)
from gong.checker.linearizability.user_models.finders.unwrapped import unwrapped_searches
from gong.checker.linearizability.search.wing_gong import SearchStopped
from gong.checker.support.progress import suspect
from gong.checker.support.rewriting import is_users

_FIRST_WORK: Final = 2_000
"""The work before any guess is made. It decides a short key, and shows some real states."""

_LOOKING_AHEAD_WORK: Final = 50_000
"""The same for a model that declares growth, whose search rarely goes astray."""

_LOOKING_AHEAD_SHARE: Final = 8
"""The share of the exhaustive search of such a model."""

_ABREAST_SHARE: Final = 5
"""The share of the exhaustive search while it keeps up with the others. If they are stuck at a violation, it is
the likeliest to prove that."""

_CATCHING_UP_WORK: Final = 1_000
"""The work for each response, within which the exhaustive search usually refutes a history of five clients."""

_MARGIN: Final = 200
"""If single entries show no violation within this many events after a probable one, the whole object may."""

_STUCK_WORK: Final = 200_000
"""After this much work without progress, the response that the greedy search cannot get past is a suspect."""


def search_in_turns(
    exhaustive: ExhaustiveSearch, ordered: int, nearby: Search
) -> Result | SearchStopped:
    """Return the result of the first search that has one, or what is known when a limit is reached.

    `ordered` is the response at which the live search has given up, and `nearby` searches around it.
    """
    has_growth, searches = exhaustive.lowered.reachability is not None, None
    try:
        if found := exhaustive.advance(_LOOKING_AHEAD_WORK if has_growth else _FIRST_WORK):
            return found
        by_entries = ByEntries(exhaustive)
        if found := by_entries.while_quick(until=ordered + _MARGIN):
            return found
        # The guesses sample the states so far, and must not depend on how far the live search got.
        guesser = Guesser(exhaustive.problem.table, exhaustive.lowered)
        found = _catch_up(exhaustive, ordered)
        if found is None and by_entries.is_promising:
            found = by_entries.while_quick()
        if found is not None:
            return found
        searches = _Searches(exhaustive, guesser)
        share = _LOOKING_AHEAD_SHARE if has_growth else 1
        entry = Entry(exhaustive, share, is_complete=True, abreast_share=_ABREAST_SHARE)
        of_classes = [Entry(one, 2, debt=TURN) for one in unwrapped_searches(exhaustive)]
        of_classes.append(Entry(by_entries, 4 if by_entries.is_promising else 1, debt=2 * TURN))
        return take_turns([*searches.entries(entry), *of_classes, Entry(nearby, 4)])
    except LimitReached as why:
        return (
            searches.stopped(str(why)) if searches else SearchStopped(str(why), exhaustive.reached)
        )


def _catch_up(exhaustive: ExhaustiveSearch, ordered: int) -> Result | None:
    """Let the exhaustive search run alone if it gets quickly to the probable violation.

    Up to there, the searches that only find orders would just repeat what the live search has done.
    """
    meter, start = current_meter(), current_meter().spent
    while exhaustive.reached <= ordered:
        if meter.spent - start >= _CATCHING_UP_WORK * min(exhaustive.reached, ordered):
            break
        if found := exhaustive.advance():
            return found
    return None


class _Steps:
    """A search that is given by a generator function."""

    def __init__(self, slices: Callable[[], Slices], reached: Callable[[], int] = int) -> None:
        self.slices, self._reached = slices, reached

    @property
    def reached(self) -> int:
        return self._reached()


class _Searches:
    """The searches of one object, and what they tell each other."""

    def __init__(self, exhaustive: ExhaustiveSearch, guesser: Guesser) -> None:
        native, problem = exhaustive.native, exhaustive.problem
        self._native, self._problem, self._exhaustive = native, problem, exhaustive
        self._guesser = guesser
        self._guessed = GuessedSearch(native, problem, self._guesser)
        self._additive = AdditiveSearch(problem, exhaustive.lowered)
        self._collection = AsCollection(problem, self._guesser.observers())
        self._greedy: GreedySearch | None = None
        self._stuck: int | None = None
        """The response that the greedy search has been stuck at for a while."""
        self._missing: dict[str, list[str]] | None = None
        self._suspected: tuple[int, Suspicion] | None = None
        self._obstacle: str | None = None

    def entries(self, exhaustive: Entry) -> list[Entry]:
        """Return all searches, those that usually decide soonest first."""
        guessed = Entry(self._guessed)
        is_promising = self._guesser.has_overwrites or self._guesser.has_growth
        entries = [guessed, exhaustive] if is_promising else [exhaustive, guessed]
        entries += [
            Entry(self._collection, 4, debt=TURN),
            Entry(_Steps(self._proving), 2),
            Entry(self._additive, 2, debt=TURN),
            Entry(_Steps(self._greedily, self._greedy_reached), 4, debt=2 * TURN),
        ]
        # A stage such as shrinking checks an excerpt. No traced proof is verified there, and no suspect matters.
        if not current_meter().is_excerpt:
            entries.append(Entry(_Steps(self._reporting)))
            if is_users(self._problem.table.model.step):
                entries.append(Entry(_Steps(self._in_parts), 4))
        return entries

    def stopped(self, why: str) -> SearchStopped:
        """Return what is known without a verdict."""
        event, suspicion = self._reached(), None
        if self._suspected is not None and self._is_suspect(self._suspected[0]):
            event, suspicion = self._suspected
            suspicion = replace(suspicion, obstacle=self._obstacle)
        return SearchStopped(why, event, missing_declarations=self._missing, suspicion=suspicion)

    def _greedy_reached(self) -> int:
        return 0 if self._greedy is None else self._greedy.event

    def _reached(self) -> int:
        searches: tuple[Search, ...] = (self._exhaustive, self._guessed, self._additive)
        return max(self._greedy_reached(), *(one.reached for one in searches))

    def _is_suspect(self, event: int) -> bool:
        """Whether the greedy search is stuck at this response, and no other search is much further."""
        if self._greedy is None or event != self._stuck:
            return False
        return event >= self._reached() - len(self._greedy.path[-1].pending)

    def _reporting(self) -> Iterator[None]:
        while True:
            if self._suspected is not None and self._is_suspect(self._suspected[0]):
                suspect(self._suspected[1].operation, self._suspected[1].details)
            yield None

    def _proving(self) -> Iterator[None]:
        self._missing = self._guesser.missing()
        for proven in proving_effects(self._problem.table, self._exhaustive.lowered):
            if proven is not None:
                self._missing = {}
                self._exhaustive.replace_with(proven)
            yield None

    def _greedily(self) -> Slices:
        greedy = self._greedy = GreedySearch(self._problem, self._guesser.observers())
        meter, event, patience = current_meter(), -1, 0
        before = meter.spent
        for found in greedy.slices():
            patience -= meter.spent - before
            if greedy.event != event:
                event, patience, self._stuck = greedy.event, _STUCK_WORK, None
            elif patience <= 0 and found is None:
                self._note_stuck(greedy)
                patience = 2 * _STUCK_WORK  # the other searches may have learned more by then
            yield found
            before = meter.spent
        self._note_stuck(greedy)

    def _note_stuck(self, greedy: GreedySearch) -> None:
        if greedy.prefixes.failure is not None:
            state, number = greedy.prefixes.failure
            self._problem.table.model.after(state, greedy.prefixes.actions[number])  # this raises
        self._stuck = greedy.event
        if self._is_suspect(greedy.event):
            suspicion = suspicion_of(greedy, self._guesser, self._guessed, self._obstacle)
            self._suspected = greedy.event, suspicion

    def _in_parts(self) -> Slices:
        while self._stuck is None:
            yield None
        assert self._greedy is not None
        parts = InParts(self._native, self._problem, self._greedy, self._collection.suspects)
        searched = None
        while parts.obstacle is None:
            if self._stuck not in (None, searched):
                searched = self._stuck
                for found in parts.slices():
                    yield found
                    if self._stuck != searched:
                        break
            yield None
        self._obstacle = parts.obstacle
