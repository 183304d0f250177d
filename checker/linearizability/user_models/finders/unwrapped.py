"""Let the searches that guess see the state of an ordinary class that has only one attribute.

They compare results with states and measure states, which a snapshot does not allow. Here the state is the
attribute's value, in the form in which a `step` would keep it. That may lose something, such as the order of a
dictionary, so an order that they find is replayed on the class.
"""

from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

from gong.checker.model import ILLEGAL, Action, Model, State
lazy from gong.checker.errors import ModelError, StepError
lazy from gong.checker.limits import spend
lazy from gong.checker.linearizability.search.exhaustive import ExhaustiveSearch
lazy from gong.checker.linearizability.search.guided import AdditiveSearch
lazy from gong.checker.linearizability.search.lowering import NativeRun, lower
lazy from gong.checker.linearizability.search.prepare import prepare
lazy from gong.checker.linearizability.search.turns import Search, Slices
lazy from gong.checker.linearizability.search.wing_gong import SearchAccepted
lazy from gong.checker.linearizability.user_models.finders.guessed import GuessedSearch, replayed
lazy from gong.checker.linearizability.user_models.guessed_declarations import Guesser
lazy from gong.checker.models.classes.model import ClassModel, is_match
lazy from gong.checker.models.classes.snapshots import is_plain, restored
lazy from gong.history import Operation

_SAMPLING_WORK: Final = 1_000
"""The guesses need a few real states."""

_FROZEN: Final[dict[type, Callable[[Any], State]]] = {
    str: lambda value: value,
    int: lambda value: value,
    list: tuple,
    deque: tuple,
    set: frozenset,
    dict: lambda value: tuple(sorted(value.items())),
}


class _Unwrapped(Model):
    name = "unwrapped"

    def __init__(self, model: ClassModel, attribute: str, value: object) -> None:
        self._model, self._attribute = model, attribute
        self._kind: type = type(value)
        self.initial = self._frozen(value)

    def _frozen(self, value: object) -> State:
        try:
            hash(state := _FROZEN[self._kind](value))
        except TypeError as why:
            raise StepError(f"self.{self._attribute} is not flat") from why
        return state

    def step(self, state: State, action: Action) -> State:
        spend(len(state) // 10 if isinstance(state, tuple | frozenset) else 0)
        value: object = object.__new__(self._model.kind)
        vars(value)[self._attribute] = self._kind(state)
        if not is_match(self._model.call(value, action), action.output):
            return ILLEGAL
        return self._frozen(vars(value)[self._attribute])

    def action(self, operation: Operation) -> Action:
        return self._model.action(operation)

    def is_observer(self, action: Action) -> bool:
        return self._model.is_observer(action)


class _Replayed:
    def __init__(self, search: Search, exhaustive: ExhaustiveSearch) -> None:
        self._search, self._problem = search, exhaustive.problem

    @property
    def reached(self) -> int:
        return self._search.reached

    def slices(self) -> Slices:
        with suppress(StepError):  # the class need not fit this view
            for found in self._search.slices():
                yield (
                    replayed(self._problem, found.order) if type(found) is SearchAccepted else None
                )


def unwrapped_searches(exhaustive: ExhaustiveSearch) -> list[Search]:
    """Return the search with guessed declarations and the additive one, or none for any other model."""
    own, native = exhaustive.problem.table.model, exhaustive.native
    if not isinstance(own, ClassModel) or not is_plain(own.kind):
        return []
    attributes = list(getattr(restored(own.created), "__dict__", {}).items())
    if len(attributes) != 1 or type(attributes[0][1]) not in _FROZEN:
        return []
    try:
        problem = prepare(exhaustive.problem.operations, _Unwrapped(own, *attributes[0]))
        NativeRun(native, problem.table, lowered := lower(problem)).advance(_SAMPLING_WORK)
    except ModelError:
        return []  # the exhaustive search reports it if the class has a bug
    guesser = Guesser(problem.table, lowered)
    searches: list[Search] = [AdditiveSearch(problem, lowered)]
    if guesser.has_overwrites or guesser.has_growth:
        searches.append(GuessedSearch(native, problem, guesser))
    return [_Replayed(search, exhaustive) for search in searches]
