"""Prove a violation of a user's model in one part of its state, such as one entry of a list.

Operations with unknown outcome make a search hard because any set of them may have taken effect. Few of them touch any
one part, so the search of a part is easy. The greedy search only says which parts to try. The proof rests on what
`gong.checker.models.source` has derived from the source of `step` or of a flat class, and on an exhaustive search. It counts only if
the verifier confirms it (`gong.checker.linearizability.confirmation`).
"""

from bisect import bisect_left, bisect_right
from collections import deque
from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import chain, islice, repeat, zip_longest
from typing import Final

lazy from gong.checker.explain.diagnosis.own_models import difference_in_part
lazy from gong.checker.explain.findings import mentions_in
lazy from gong.checker.limits import current_meter, watched
lazy from gong.checker.linearizability.key_engine import Refuted, refuted, with_evidence
lazy from gong.checker.linearizability.search.causes import mention
lazy from gong.checker.linearizability.search.culprit import first_failure
lazy from gong.checker.linearizability.search.lowering import (
    Lowered,
    NativeRun,
    NativeSearch,
    lower,
)
lazy from gong.checker.linearizability.search.prepare import Problem, prepare
lazy from gong.checker.linearizability.user_models.finders.greedy.search import GreedySearch
lazy from gong.checker.linearizability.user_models.provers.few_states import with_proven_effects
lazy from gong.checker.linearizability.user_models.provers.windows import search_windows
lazy from gong.checker.model import State
lazy from gong.checker.models.source.agreement import disagreement
lazy from gong.checker.models.source.projection import (
    Projection,
    Traces,
    part_of,
    project,
    successors,
    view_of,
)
lazy from gong.checker.models.source.terms import STATE, Application, Path, Term, field, subterms
lazy from gong.checker.models.source.tracing import UntraceableError
lazy from gong.checker.support.records import fields_of
lazy from gong.checker.support.shrink_steps import Part, PartKind, Rule, Step
lazy from gong.checker.values import Value, scalars

type Parts = tuple[Part, ...]

_VALUES_MAX: Final = 3
"""The number of differing values that are tried on each side of a mismatch."""

_KEYS_MAX: Final = 100
"""The number of keys of a map that are compared with a result."""

_LATER_MAX: Final = 10
"""The number of later results that suggest parts too. The first wrong result may not suffice for a proof."""

_AHEAD: Final = 200
"""The number of responses after the suspect that the search of a part includes."""

_PROVING_WORK: Final = 10_000
"""The work of trying every transition of a part, which usually has two states or very many."""

_FIRST_WORK: Final = 100_000
"""The work that each search of a part does before the next part is tried."""


def with_proven_part(problem: Problem, lowered: Lowered) -> Lowered:
    """Add what trying every transition proves, if a part has very few states."""
    if lowered.needs_are_known or problem.table.model.nondeterministic:
        return lowered
    return with_proven_effects(problem.table, lowered, _PROVING_WORK) or lowered


class InParts:
    """The searches of the parts that have to do with the response at which the greedy search is stuck."""

    def __init__(
        self,
        native: NativeSearch,
        problem: Problem,
        greedy: GreedySearch,
        suspects: list[tuple[int, list[Value]]],
    ) -> None:
        """Trace the model. `suspects` are further responses, each with the elements that may explain it."""
        self._native, self._problem, self._greedy = native, problem, greedy
        self.obstacle: str | None = None
        """Why the model cannot be traced, or why its trace is wrong. Nothing is searched then."""
        try:
            self._traces = Traces(problem.table.model, problem.operations)
        except UntraceableError as why:
            self.obstacle = str(why)
        self._hinted = iter(
            [
                ((Part(PartKind.ELEMENTS, tuple(dict.fromkeys(scalars(values)))),), event)
                for event, values in suspects
                if scalars(values)
            ]
        )
        self._general = self._general_candidates()
        self._suspect, self._closest = -1, greedy.path[-1]

    def slices(self) -> Iterator[Refuted | None]:
        """Search the parts for the response at which the greedy search is now, each new one first.

        This must not be called if there is an `obstacle`.
        """
        self._suspect = self._greedy.event
        self._closest = self._greedy.prefixes.closest(self._greedy.path[-1])
        parts = chain(self._hinted, zip(self._candidates(), repeat(self._suspect)), self._general)
        untried = (search for one, event in parts for search in self._searches(one, event))
        unfinished, meter = deque[Iterator[Refuted | None]](), current_meter()
        for search in chain(untried, _emptying(unfinished)):
            end = meter.spent + _FIRST_WORK
            for found in search:
                yield found
                if meter.spent > end:
                    unfinished.append(search)
                    break
            if self.obstacle is not None:
                return
            yield None

    def _searches(self, parts: Parts, suspect: int) -> Iterator[Iterator[Refuted | None]]:
        """Yield the search of the windows of one part, and that of its whole history."""
        whole, native, projection = self._problem, self._native, Projection(self._traces, parts)
        near, last = (
            whole.operations[min(event, whole.live_count - 1)].return_ or 0
            for event in (suspect, suspect + _AHEAD)
        )
        relevant = [
            o for o in whole.operations if o.call < last and not projection.is_irrelevant(o)
        ]
        problem = prepare(relevant, projection)
        returns = [o.return_ or 0 for o in problem.operations[: problem.live_count]]
        if not (end := bisect_right(returns, last)):
            yield iter(())
            return
        lowered = with_proven_part(problem, lower(problem))

        def refuted_at(event: int, anchor: int | None = None) -> Refuted | None:
            start = None if anchor is None else problem.operations[anchor].index
            return self._refuted(
                projection, whole.operations.index(problem.operations[event]), start
            )

        def search() -> Iterator[Refuted | None]:
            answer = yield from NativeRun(native, problem.table, lowered, end=end).slices()
            if answer.status == "stuck":
                share = current_meter().allowing(_FIRST_WORK)
                yield refuted_at(first_failure(native, problem, lowered, answer.event, share)[0])

        windows = search_windows(native, problem, lowered, min(bisect_left(returns, near), end - 1))
        yield (None if found is None else refuted_at(found[1], found[0]) for found in windows)
        yield search()

    def _refuted(self, projection: Projection, event: int, start: int | None) -> Refuted | None:
        """`start` is the index of the operation after which the window begins, if the proof needs only a window."""
        problem, greedy = self._problem, self._greedy
        order = [problem.operations[one] for one in greedy.order()]
        try:
            wrong = disagreement(self._traces, projection, order, [problem.operations[event]])
        except UntraceableError as why:
            self.obstacle = str(why)
            return None
        if wrong is not None:
            self.obstacle = f"what it derives for {wrong.f} differs from what `step` does"
            return None
        is_next = event in greedy.path[-1].pending and greedy.prefixes.mismatch(
            self._closest, event
        )
        states = (self._closest.state,) if is_next else ()
        culprit = mention(problem, event)

        def evidence() -> Refuted:
            finding = difference_in_part(culprit, states, problem.operations, projection.parts)
            shown = [one.operation for one in mentions_in(finding)]
            return refuted("search", culprit.operation, shown, finding)

        found = with_evidence([culprit.operation], problem.model, evidence)
        window: tuple[Step, ...] = (
            Step(rule=Rule.PART, parts=projection.parts),
            Step(rule=Rule.UNTIL, operation=culprit.operation.index),
        )
        if start is not None:
            window = (window[0], Step(rule=Rule.AFTER, operation=start), window[1])
        counterexample = replace(found.counterexample, window=window, states=states)
        return Refuted(counterexample, found.rule, found.finding)

    def _candidates(self) -> Iterator[Parts]:
        """Yield the parts of the closest state that rule out the suspect's result, or a later one."""
        prefixes, closest = self._greedy.prefixes, self._closest
        later = (
            one
            for one in range(self._suspect, min(self._suspect + _AHEAD, prefixes.end))
            if not prefixes.is_placed(closest, one) and prefixes.mismatch(closest, one) is not None
        )
        tried: set[Parts] = set()
        for result in islice(later, 1 + _LATER_MAX):
            paths, _ = self._traces.paths[self._problem.operations[result].index]
            for parts in self._parts_for(result):
                views = [view_of(part) for part in parts]
                if parts not in tried and not successors(
                    project(paths, views), part_of(self._traces.state_of(closest.state), views)
                ):
                    tried.add(parts)
                    yield parts

    def _general_candidates(self) -> Iterator[tuple[Parts, int]]:
        """Yield the fields and sizes for the whole history, because the greedy search may be stuck too early."""
        paths = (path for paths, _ in self._traces.paths.values() for path in paths)
        records = []
        for place in _places_in(paths):
            value = part_of(self._traces.state_of(self._greedy.path[-1].state), map(view_of, place))
            initial = part_of(self._traces.model.initial, map(view_of, place))
            if place and _is_record(value, initial):
                records.append(place)
            if isinstance(value, tuple | frozenset | str):
                yield (*place, Part(PartKind.SIZE)), self._problem.live_count
            if not isinstance(value, tuple | frozenset) and fields_of(value) is None:
                yield place, self._problem.live_count
        yield from zip(records, repeat(self._problem.live_count))

    def _parts_for(self, result: int) -> Iterator[Parts]:
        """Yield the parts that may have to do with a result, those with the easiest searches first."""
        prefixes, state = self._greedy.prefixes, self._traces.state_of(self._closest.state)
        paths, _ = self._traces.paths[self._problem.operations[result].index]
        places = _places_in(paths)
        arguments = scalars(prefixes.actions[result].value)
        for place in list(places):
            keys = _keys_of(part_of(state, map(view_of, place)), prefixes.actions[result].output)
            named = dict.fromkeys([*arguments, *keys])
            places += [(*place, Part(PartKind.KEY, (key,))) for key in named]
        groups = list(self._groups_of_values(result, arguments))
        places.sort(key=len, reverse=True)
        for size in (1, 2, 3):
            for place in places:
                if isinstance(part_of(state, map(view_of, place)), tuple | frozenset):
                    chosen = (group for group in groups if len(group) == size)
                    yield from ((*place, Part(PartKind.ELEMENTS, group)) for group in chosen)
            if size == 1:
                yield from ((*place, Part(PartKind.SIZE)) for place in places)
                yield from filter(None, places)
        yield ()

    def _groups_of_values(
        self, result: int, arguments: list[Hashable]
    ) -> Iterator[tuple[Hashable, ...]]:
        """Yield single values on which the two sides of a mismatch differ, and some with their neighbours."""
        mismatch = self._greedy.prefixes.mismatch(self._closest, result)
        sides = [scalars(fields_of(side) or side) for side in mismatch or ((), ())]
        # An entry that the result lacks gives the clearest explanation.
        returned = set(scalars(self._greedy.prefixes.actions[result].output))
        sides.sort(key=returned.issuperset)
        updates, operations = self._greedy.mentions.updates, self._problem.operations

        def age(value: Hashable) -> float:
            """An update that completed long ago is the most certain one."""
            return (value in updates and operations[updates[value][0]].return_) or float("inf")

        differing = [
            sorted(set(side) - set(other), key=lambda value: (age(value), repr(value)))[
                :_VALUES_MAX
            ]
            for side, other in (sides, sides[::-1])
        ]
        values = [value for pair in zip_longest(*differing) for value in pair if value is not None]
        # The model may have stripped or split the strings that its state holds.
        texts = [one for one in updates if isinstance(one, str)]
        for word in [one for one in values if isinstance(one, str) and one not in updates]:
            values += sorted((text for text in texts if word in text), key=len)[:1]
        yield from ((value,) for value in dict.fromkeys([*values, *arguments[:_VALUES_MAX]]))
        ends = [value for side in sides for value in (*side[:1], *side[-1:])]
        unequal = next((pair for pair in zip(*sides, strict=False) if pair[0] != pair[1]), ())
        for value in [*values[:2], *unequal[:1]]:
            for other in dict.fromkeys([*unequal, *values, *ends]):
                if other != value:
                    yield tuple(sorted({value, other}, key=repr))
            if len(three := {value, *ends[:2]}) == 3:
                yield tuple(sorted(three, key=repr))


def _is_record(value: State, initial: State) -> bool:
    """Whether a field appears to keep its size, as a version `(term, number)` does, which is compared as a whole."""
    if isinstance(value, tuple) and isinstance(initial, tuple):
        return 0 < len(value) == len(initial)
    return fields_of(value) is not None


def _emptying[T](queue: deque[T]) -> Iterator[T]:
    while queue:
        yield queue.popleft()


def _places_in(paths: Iterable[Path]) -> list[Parts]:
    """Return the fields that the conditions of these paths look at, and at last the whole state."""
    terms = (
        one for path in watched(paths) for term, _ in path.conditions for one in subterms(term)
    )
    return list(dict.fromkeys([*filter(None, map(_fields_to, terms)), ()]))


def _fields_to(term: Term) -> Parts | None:
    """Return the fields that lead from the state to this term, or None if it is no part of the state."""
    if isinstance(term, Application) and term.function is field:
        before = _fields_to(term.arguments[0])
        number = term.arguments[1].value  # type: ignore[union-attr]  # always a constant
        return None if before is None else (*before, Part(PartKind.FIELD, (number,)))
    return () if term == STATE else None


def _keys_of(*values: State) -> Sequence[Hashable]:
    """Return the keys of these values, as far as they are maps whose keys a certificate can store."""
    keys: list[State] = []
    for value in values:
        if isinstance(value, dict | frozendict):
            keys += value
        elif isinstance(value, tuple | list | frozenset):
            keys += sorted(
                (one[0] for one in value if isinstance(one, tuple | list) and len(one) == 2),
                key=repr,
            )
    return [key for key in keys if _is_storable(key)][:_KEYS_MAX]


def _is_storable(key: State) -> bool:
    return (
        all(map(_is_storable, key)) if type(key) is tuple else type(key) in (str, int, type(None))
    )
