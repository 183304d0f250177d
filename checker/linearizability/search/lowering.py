"""Lower a prepared history to integers for the native search, and decode the result.

Only integers cross the boundary. The search identifies operations, classes and states by number,
and calls back for each transition that it does not know. The model's declarations about an action
(`Model.only_in`, `Model.overwrites`) are lowered to the same integers. Declarations are checked as
far as is cheap: each is tested in the initial state, and every witness is replayed.
"""

from __future__ import annotations  # a struct would import the types of its fields

from collections.abc import Callable, Generator
from typing import Final, Literal, NamedTuple

from msgspec import Struct, structs

lazy from gong.checker._native import GeneralSearch
lazy from gong.checker.budget import Meter
lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import LimitReached, Watch, current_meter, limited, spend, watched
lazy from gong.checker.linearizability.search.prepare import Problem
lazy from gong.checker.linearizability.search.reachability import Reachability, reachability_of
lazy from gong.checker.linearizability.search.table import IMPOSSIBLE, TransitionTable
lazy from gong.checker.linearizability.search.wing_gong import SearchStopped
lazy from gong.checker.model import ANYWHERE
lazy from gong.checker.support.native_part import (
    native_search as native_search,  # noqa: PLC0414 - a re-export
    unexpected_status,
)

OTHER: Final = 0
OBSERVER: Final = 1
OVERWRITE: Final = 2
GROWTH: Final = 3
"""The kinds of class. They match `Kind` in `native/search/problem.hpp`."""

NOT_ASKED: Final = -2
"""Marks a successor state that is not known in advance."""

NO_STATE: Final = -3
"""The `only_in` value of a class that is not confined to one state."""


Step = Callable[[int, int], int]
"""The callback for a transition that the search does not know, given a state and a class."""

MayBecome = Callable[[int, int], bool]
"""The callback that says whether a state can grow into a state that an operation needs."""

NativeSearch = Callable[..., "GeneralSearch"]
"""The type of `gong.checker._native.search`. `Lowered`, `NativeRun` and `NativeResult` explain its numbers."""

SLICE: Final = 5_000
"""The work after which a native search returns to Python. Doing so costs about ten units."""


class Effect(NamedTuple):
    """What is known about a class. `Lowered` describes the fields."""

    kind: int
    only_in: int = NO_STATE
    target: int = NOT_ASKED


class Lowered(Struct, frozen=True):
    """The input of the native search."""

    live_count: int
    classes: list[int]
    """The class of each operation."""
    arrivals: list[int]
    """For each operation, the first response after its invocation."""
    kinds: list[int]
    """The kind of each class."""
    only_in: list[int]
    """For each class, the only state in which it matters, or `NO_STATE`."""
    targets: list[int]
    """For each class, the next state if it is known in advance, or `NOT_ASKED`."""

    grows: list[int]
    """For each class, 1 if the model declares that it grows the state."""
    reachability: Reachability | None = None
    """The states that growth can reach, if the model declares them."""
    unseen: int = NO_STATE
    """The state that represents all unobserved states (`gong.checker.linearizability.search.unobserved_states`)."""

    @property
    def needs_are_known(self) -> bool:
        """Whether every class either overwrites the state or needs one particular state."""
        kinds = set(self.classes)
        return all(self.kinds[k] == OVERWRITE or self.only_in[k] != NO_STATE for k in kinds)

    def with_effects(self, effects: list[Effect]) -> Lowered:
        """Replace all that is known about the classes.

        Observers with unknown outcome are never required, so they are not invoked before the end. Their
        classes are confined to one state, because they must not disable the native reductions.
        """
        required = set(self.classes[: self.live_count])
        effects = [
            Effect(OBSERVER, 0, 0) if effect.kind == OBSERVER and kind not in required else effect
            for kind, effect in enumerate(watched(effects))
        ]
        kinds, only_in, targets = map(list, zip(*effects, strict=True))
        arrivals = list(self.arrivals)
        for number in range(self.live_count, len(arrivals)):
            if kinds[self.classes[number]] == OBSERVER:
                arrivals[number] = self.live_count
        grows = [0] * len(kinds)
        return Lowered(self.live_count, self.classes, arrivals, kinds, only_in, targets, grows)

    def with_probe(self, event: int, state: int | None) -> Lowered:
        """Replace operation `event` with an observer of `state`, invoked just before its response.

        If `state` is None, the observer is illegal in every state.
        """
        classes, arrivals = list(self.classes), list(self.arrivals)
        classes[event] = len(self.kinds)
        arrivals[event] = event
        return structs.replace(
            self,
            classes=classes,
            arrivals=arrivals,
            kinds=[*self.kinds, OBSERVER],
            only_in=[*self.only_in, NO_STATE if state is None else state],
            targets=[*self.targets, IMPOSSIBLE if state is None else state],
            grows=[*self.grows, 0],
        )


class NativeResult(Struct, frozen=True):
    """The result of a native search that ran to its end."""

    status: Literal["found", "stuck"]
    order: list[int]
    """If found: the operation numbers, in order."""
    event: int
    """If stuck: the last response that was reached."""
    states: list[int]
    """If stuck: the states reached at that response."""
    reached: list[int]
    """If stuck: the states reached anywhere in the search."""
    looked_ahead: bool
    """If stuck: whether a configuration was pruned because of operations after `event`."""
    configurations: int


class NativeRun:
    """A search for a linearization of the first `end` responses, or by default of all. It can be continued.

    `step` replaces the transitions of the table.
    """

    def __init__(
        self,
        native: NativeSearch,
        table: TransitionTable,
        lowered: Lowered,
        *,
        end: int | None = None,
        look_ahead: bool = True,
        step: Step | None = None,
    ) -> None:
        rows, reachability = table.rows, lowered.reachability

        def ask(state: int, kind: int) -> int:
            successor = rows[state][kind] if step is None else step(state, kind)
            if reachability is not None:
                reachability.saw(state, kind, successor)
            return successor

        self._table, self._ask = table, ask
        self._may_become = None if reachability is None else reachability.may_become
        self._search = native(
            lowered.live_count, lowered.classes, lowered.arrivals, lowered.kinds, lowered.only_in,
            lowered.targets, lowered.grows, lowered.live_count if end is None else end, look_ahead,
        )  # fmt: skip
        self._set_up = len(lowered.classes) // 4
        """The work of building the native problem, which the first call of `advance` does."""

    @property
    def reached(self) -> int:
        """The last response that the search got to."""
        return self._search.reached

    def advance(self, work: int = SLICE) -> NativeResult | None:
        """Continue for about this much work, and return the result if there is one.

        Raises:
            LimitReached: see `gong.checker.limits`. The search cannot be continued after an exception.
            ModelError: the model's declarations contradict its `step`.
        """
        with Watch(counts_steps=False) as watch:
            has_ended, work_ns = self._search.advance(
                watch, 1000 * work, self._ask, self._may_become
            )
        work, self._set_up = self._set_up + work_ns // 1000 + 1, 0
        if not has_ended:
            spend(work)
            return None
        current_meter().spend(work)
        status, *found = self._search.result()
        match status:
            case "found" | "stuck":
                return NativeResult(status, *found)  # type: ignore[arg-type]
            case "contradicted":
                raise contradicted(self._table)
            case _:
                raise unexpected_status(status)

    def slices(self, work: int = SLICE) -> Generator[None, None, NativeResult]:
        """Yield after each call of `advance`, and return the result."""
        while (answer := self.advance(work)) is None:
            yield None
        return answer

    def finish(self, meter: Meter) -> NativeResult | SearchStopped:
        """Continue until there is a result or the meter runs out."""
        try:
            with limited(meter):
                while (answer := self.advance()) is None:
                    pass
        except LimitReached as why:
            if meter.is_allowance and meter.is_late():  # so there is memory to list the states
                return SearchStopped(str(why), self.reached, self._search.result()[3])
            return SearchStopped(str(why), self.reached)
        return answer


def run(
    native: NativeSearch,
    table: TransitionTable,
    lowered: Lowered,
    meter: Meter,
    *,
    end: int | None = None,
    look_ahead: bool = True,
) -> NativeResult | SearchStopped:
    """Do all of a `NativeRun`."""
    return NativeRun(native, table, lowered, end=end, look_ahead=look_ahead).finish(meter)


def contradicted(table: TransitionTable, said: str = "`grows` and `may_become`") -> ModelError:
    """Return the error for a linearization that the model's declarations had ruled out."""
    return ModelError(
        f"the model {table.model.name} contradicts itself: its `step` allows a linearization "
        f"that is impossible according to its {said}"
    )


def lower(problem: Problem) -> Lowered:
    """Lower the problem, including the model's declarations and the effects that they imply."""
    arrivals = [0] * len(problem.rows)
    for event, came in enumerate(watched(problem.arrivals)):
        for operation in came:
            arrivals[operation] = event
    crashed = problem.live_count
    for event, called in enumerate(watched(problem.crashed_before)):
        while crashed < problem.live_count + called:
            arrivals[crashed] = event
            crashed += 1
    arrivals[crashed:] = [problem.live_count] * (len(arrivals) - crashed)
    kinds, only_in, targets = [], [], []
    for kind in range(len(problem.table.actions)):
        what, state, target = _declared(problem.table, kind)
        kinds.append(what)
        only_in.append(state)
        targets.append(target)
    changing = {kind for kind in problem.classes if kinds[kind] != OBSERVER}
    reachability = reachability_of(
        problem.table, changing, {state for state in only_in if state >= 0}
    )
    grows = [
        int(reachability is not None and kind in reachability.growing) for kind in range(len(kinds))
    ]
    return Lowered(
        problem.live_count, problem.classes, arrivals, kinds, only_in, targets, grows, reachability
    )


def _declared(table: TransitionTable, kind: int) -> Effect:
    """Return what the model declares about a class."""
    # Bypass `table.rows`, from which explanations infer the states that the history reaches.
    model, action = table.model, table.actions[kind]
    if model.nondeterministic:
        return Effect(OTHER)
    if not table.observers[kind] and model.overwrites(action):
        target = table.step(0, kind)
        if target == IMPOSSIBLE or table.step(target, kind) != target:
            raise ModelError(f"the model says that {action} overwrites any state, but it does not")
        return Effect(OVERWRITE, target=target)
    what = OBSERVER if table.observers[kind] else OTHER
    only = model.only_in(action)
    if only is ANYWHERE:
        return Effect(what)
    state = table.number(only)
    if state != 0 and table.attempt(0, kind) not in (IMPOSSIBLE, 0):
        raise ModelError(
            f"the model says that {action} matters only in the state {only!r}, but it also "
            f"changes {model.initial!r}"
        )
    return Effect(what, state, table.step(state, kind))


def missed_by(table: TransitionTable, kind: int) -> int:
    """Return the state in which the model declares a class illegal, or `NO_STATE`.

    For a class that is confined to one state, the declaration adds nothing and is ignored.
    """
    model, action = table.model, table.actions[kind]
    if model.nondeterministic or model.only_in(action) is not ANYWHERE:
        return NO_STATE
    state = model.not_in(action)
    if state is ANYWHERE:
        return NO_STATE
    missed = table.number(state)
    if table.step(missed, kind) != IMPOSSIBLE:
        raise ModelError(
            f"the model says that {action} is illegal in the state {state!r}, but it is not"
        )
    return missed
