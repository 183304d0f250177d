"""Look for a violation near the response at which the live search is stuck, without the history before it.

An *excerpt* has only the calls on the suspect's key (the rule `VALUES`), or begins after a result that shows the
whole object (`AFTER`). `gong.checker.models.locality` says where a model allows that. The suspect only
chooses the excerpts. Each is searched exhaustively, and the verifier repeats the deletions and the search.

Two results in which a rising number falls (`VERSIONS`) need no search, however many outcomes are unknown.
"""

from bisect import bisect_right
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from functools import cached_property, partial
from itertools import chain, islice
from math import inf
from typing import Final

from msgspec import structs

lazy from gong.checker.counterexamples import counterexample_of, worded
lazy from gong.checker.errors import ModelError
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.limits import current_meter, watched
lazy from gong.checker.linearizability.key_engine import Refuted
lazy from gong.checker.linearizability.search.causes import explain_briefly
lazy from gong.checker.linearizability.search.lowering import NativeRun, NativeSearch, lower
lazy from gong.checker.linearizability.search.prepare import Problem, prepare
lazy from gong.checker.linearizability.search.wing_gong import SearchStuck
lazy from gong.checker.model import Restarted, State
lazy from gong.checker.models.locality import Locality
lazy from gong.checker.rows import field, taken
lazy from gong.checker.stamps import first_regression, stamp_of
lazy from gong.checker.support.shrink_steps import Rule, Step
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import Operation, Outcome

_SUSPECT_MIN: Final = 50
"""Before this response, a search of the whole object is as quick, and explains more."""

_BEGINNINGS: Final = (0, 3, 15)
"""How many of the latest results that show the object are passed over. The calls that overlap the beginning of an
excerpt may seem to take effect twice, and so hide a violation that follows at once."""

type _Excerpt = tuple[list[int], State, Step, float]
"""The numbers of operations, their initial state, the step that leaves them, and the rank by which that state had been reached."""


class Nearby:
    """The search of the excerpts of one object. It continues where it was for as long as the suspect stays."""

    reached: Final = 0

    def __init__(self, native: NativeSearch | None, problem: Problem) -> None:
        """Without `native`, it finds nothing."""
        self._native, self._problem, self._model = native, problem, problem.model
        self._suspect, self._slices = -1, iter(list[Refuted | None]())

    def refute(self, suspect: int, work: int) -> Refuted | None:
        """Search around the response with this number, for about this much work."""
        is_new = suspect != self._suspect and _SUSPECT_MIN <= suspect < self._problem.live_count
        if is_new and self._native is not None:
            self._suspect, self._slices = suspect, self._searched(self._native, suspect)
        meter = current_meter()
        end = meter.spent + work
        for found in self._slices:
            if found is not None or meter.spent >= end:
                return found
        return None

    def slices(self) -> Iterator[Refuted | None]:
        """Report a number that falls anywhere, or else continue with the latest suspect."""
        return chain((found for _, found in self._falls), self._slices)

    @cached_property
    def _calls(self) -> list[int]:
        return field(self._problem.rows, "call")

    @cached_property
    def _ends(self) -> list[float]:
        rows, live = self._problem.rows, self._problem.live_count
        return field(rows[:live], "return_") + [inf] * (len(rows) - live)

    @cached_property
    def _locality(self) -> Locality:
        return Locality(self._model, self._problem.table.actions)

    @cached_property
    def _falls(self) -> list[tuple[float, Refuted]]:
        """For each rising number, the first result in which it has fallen, and the rank of that response."""
        if self._native is None:
            return []
        falls = []
        live = self._problem.rows[: self._problem.live_count]
        for name, values in self._locality.rising_values().items():
            pairs = zip(live, (values[kind] for kind in self._problem.classes), strict=False)
            stamped = [structs.replace(o, stamp=(name, n)) for o, n in pairs if n is not None]
            if (fall := first_regression(stamped)) is not None:
                found = worded(fall.later, partial(self._fallen, name, *fall))
                falls.append((_end_of(fall.later), Refuted(found, "versions", None)))
        return sorted(falls, key=lambda fall: fall[0])

    def _fallen(self, name: str, earlier: Operation, later: Operation) -> Counterexample:
        lines = [(one, self._model.describe(self._model.action(one))) for one in (earlier, later)]
        summary = f"{name} fell from {stamp_of(earlier)[1]} to {stamp_of(later)[1]}"
        reason = f"Both operations show {name}, and the model only adds to it."
        found = counterexample_of(Anomaly.NO_VALID_ORDER, later.key, summary, lines, reason)
        key = Step(rule=Rule.KEY, operation=later.index, key=later.key)
        steps = key, Step(rule=Rule.VERSIONS, keep=found.operations)
        return replace(found, steps=steps, core=found.operations)

    def _searched(self, native: NativeSearch, suspect: int) -> Iterator[Refuted | None]:
        culprit = self._problem.rows[suspect]
        yield from (found for end, found in self._falls if end <= _end_of(culprit))
        for numbers, initial, step, begin in self._excerpts(suspect):
            # A method may fail in a state that an excerpt allows, but that no order reaches.
            with suppress(ModelError):
                problem = self._prepared(numbers, initial, begin, _end_of(culprit))
                run = NativeRun(native, problem.table, lower(problem))
                if (yield from run.slices()).status != "found":
                    found = explain_briefly(self._problem, SearchStuck(suspect, []))
                    window = step, Step(rule=Rule.UNTIL, operation=culprit.index)
                    counterexample = replace(found.counterexample, window=window)
                    yield structs.replace(found, counterexample=counterexample)

    def _excerpts(self, suspect: int) -> Iterator[_Excerpt]:
        rows, actions, calls, ends = (
            self._problem.rows,
            self._problem.actions,
            self._calls,
            self._ends,
        )
        keys, kinds, initial = self._locality.keys, self._problem.classes, self._model.initial
        if keys is not None and (key := keys[kinds[suspect]]) is not None:
            few = [number for number, kind in enumerate(kinds) if keys[kind] == key]
            keep = tuple(sorted(field(taken(rows, few), "index")))
            yield few, initial, Step(rule=Rule.VALUES, keep=keep), -inf
        showing = (
            (number, state)
            for number in reversed(range(suspect if self._locality.may_show_states else 0))
            if ends[number] < calls[suspect]
            and (state := self._locality.state_after(actions[number], initial)) is not None
        )
        for passed, (first, state) in enumerate(islice(showing, _BEGINNINGS[-1] + 1)):
            if passed in _BEGINNINGS:
                overlapping = bisect_right(ends, calls[first])
                later = [number for number in range(overlapping, len(rows)) if number != first]
                yield later, state, Step(rule=Rule.AFTER, operation=rows[first].index), ends[first]

    def _prepared(self, numbers: list[int], initial: State, begin: float, end: float) -> Problem:
        """An operation that overlaps either end becomes optional, but keeps its result."""
        called = [number for number in watched(numbers) if self._calls[number] < end]
        kept = {one.index: one for one in watched(taken(self._problem.rows, called))}
        cut = [
            one
            if begin < one.call and _end_of(one) <= end
            else structs.replace(one, outcome=Outcome.UNKNOWN, return_=None)
            for one in kept.values()
        ]
        model = self._model
        return prepare(cut, Restarted(model, initial, lambda one: model.action(kept[one.index])))


def _end_of(operation: Operation) -> float:
    is_completed = operation.outcome is Outcome.OK
    return operation.return_ if is_completed and operation.return_ is not None else inf
