"""Find the write whose loss or repetition explains a violation of a user's model.

gong does not know what such a model's operations mean, so it experiments. It takes a valid order of the
operations before the violation, and replays it without a write, with that write twice, or with a
rollback to the state before it. A change that brings
the impossible result closer is a *hypothesis*. The search then checks the history with that change, some way
beyond the violation. This only chooses what the explanation shows; the verdict does not depend on it.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from math import inf
from typing import Final, NamedTuple

from msgspec.structs import replace

lazy from gong.checker.budget import Meter
lazy from gong.checker.errors import ModelError
lazy from gong.checker.explain.diagnosis.own_models import closest_difference
lazy from gong.checker.explain.findings import (
    Fault,
    FaultyWrites,
    Mention,
    mention,
    unknown_updates,
)
lazy from gong.checker.limits import LimitReached, limited
lazy from gong.checker.linearizability.key_engine import Accepted, Refuted
lazy from gong.checker.linearizability.per_key.one_key import search_key
lazy from gong.checker.linearizability.search.lowering import (
    NativeResult,
    lower,
    native_search,
    run,
)
lazy from gong.checker.linearizability.search.prepare import prepare
lazy from gong.checker.linearizability.shrink.valid_prefix import ValidPrefix, until, without_result
lazy from gong.checker.model import ILLEGAL, Model, Restarted, State
lazy from gong.checker.models.source.comparisons import Comparisons, FailedComparison
lazy from gong.checker.support.distance import Distance
lazy from gong.checker.values import scalars
lazy from gong.history import Operation
lazy from gong.history.ranks import with_distinct_ranks

WORK_MAX: Final = 6_000_000
"""The work for everything, including the valid order. Its search may take a third."""

_SEARCH_WORK: Final = 50_000
"""The work of each of the two searches for a hypothesis. A right one rarely needs more, but a wrong one uses it all.

All hypotheses together must stay well below `WORK_MAX`, or no work is left to compare them.
"""

_LIKELIEST: Final = 3
_LIKELIEST_WORK: Final = 150_000
"""The first hypotheses get more work. This also bounds the memory, because a search keeps its states."""

_CONCLUDING_WORK: Final = 5 * _LIKELIEST_WORK
"""Choosing among the hypotheses takes at most four searches, and a few steps."""

_BEFORE: Final = 30
"""The search may reorder this many operations before the changed write."""

_AFTER: Final = 60
"""The number of responses after the violation that a hypothesis should also explain."""

_MISFITS_MAX: Final = 6
"""A replay ends when more earlier results than this contradict its change."""

_RECENT: Final = 10
"""A rollback is tried at this many of the last positions, and where the last two outcomes became unknown."""

_UNDONE_MAX: Final = 60
"""A rollback is tried over at most this many writes, and over all."""

_CHANGED_MAX: Final = 300
"""Only this many of the likeliest writes are left out or repeated."""

_TESTED_MAX: Final = 16

_COMPARED: Final = 5
"""This many hypotheses are checked even if the first fits, because the results may allow several."""

_SHOWN_MAX: Final = 3


class _Hypothesis(NamedTuple):
    writes: tuple[Operation, ...]
    is_repeated: bool
    position: int | None = None
    """The position in the order at which the change makes the culprit legal, if a replay has shown one."""
    is_late: bool = False
    """Whether the repetition comes long after the write. That explains much, so it is the last choice."""
    rollback: tuple[int, int] | None = None
    """For writes that took effect and were then undone: the position of the first, and that of the rollback."""


class _Outcome(NamedTuple):
    hypothesis: _Hypothesis
    reach: float
    """The rank of the first response that remains unexplained."""


def find_faulty_writes(prefix: ValidPrefix, meter: Meter) -> FaultyWrites | None:
    """Return the best hypotheses for the violation that follows a valid order, if there are any."""
    with suppress(LimitReached, ModelError), limited(meter):
        return _Experiments(prefix, meter).best()
    return None


class _Experiments:
    def __init__(self, prefix: ValidPrefix, meter: Meter) -> None:
        part, model, culprit = prefix.part, prefix.model, prefix.culprit
        self._part, self._model, self._culprit, self._meter = part, model, culprit, meter
        self._end = culprit.return_ or 0
        self._comparisons, self._distance = Comparisons(model), Distance(())
        self._order, self._actions, self._states = prefix.order, prefix.actions, prefix.states
        self._first, self._forced = prefix.first, prefix.forced
        later = sorted(o.return_ for o in part if o.return_ is not None and o.return_ >= self._end)
        self._horizon = later[: _AFTER + 1][-1]
        self._by_index = {one.index: one for one in part}

    def best(self) -> FaultyWrites | None:
        """Check the likeliest hypotheses, and report those that explain the most."""
        outcomes: list[_Outcome] = []
        with suppress(LimitReached):  # what has been found is still right
            for hypothesis in self._ranked()[:_TESTED_MAX]:
                is_explained = any(one.reach == inf for one in outcomes)
                if is_explained and len(outcomes) >= _COMPARED:
                    break
                if not (is_explained and hypothesis.rollback):
                    work = _LIKELIEST_WORK if len(outcomes) < _LIKELIEST else _SEARCH_WORK
                    outcomes.append(_Outcome(hypothesis, self._reach(hypothesis, work)))
        # The experiments may have used up the allowance, and must not have been in vain.
        fresh = Meter(self._meter.budget, deadline=self._meter.deadline)
        self._meter = fresh.allowing(_CONCLUDING_WORK)
        with limited(self._meter):
            return self._conclusion([one for one in outcomes if one.reach > self._end])

    def _conclusion(self, outcomes: list[_Outcome]) -> FaultyWrites | None:
        # If the later results are valid as they are, only the culprit's may be wrong.
        is_alone = any(one.reach < inf for one in outcomes) and self._reach(None) == inf
        if is_alone:
            outcomes = [o for o in outcomes if o.reach == inf or not o.hypothesis.rollback]
        if not outcomes:
            return None
        missed = [o for o in outcomes if not (o.hypothesis.is_repeated or o.hypothesis.rollback)]
        if is_alone and missed and all(one.reach < inf for one in missed):
            hypothesis, reach = missed[0]
            swapped = self._culprit_as_lost(hypothesis.writes[0])
            return swapped or self._finding([hypothesis], reach, is_stale=True)
        reach = max(one.reach for one in outcomes)
        chosen = [one.hypothesis for one in outcomes if one.reach == reach]
        chosen.sort(key=lambda one: (one.is_late, bool(one.rollback), one.is_repeated))
        others = [one for one in chosen[1:] if not (one.is_late or one.rollback)]
        return self._finding([chosen[0], *others][:_SHOWN_MAX], reach, is_stale=False)

    def _culprit_as_lost(self, other: Operation) -> FaultyWrites | None:
        """Of two updates that both started from one state, the lost one may have been the last to return."""
        model, lost = self._model, _Hypothesis((self._culprit,), is_repeated=False)
        after = model.after(self._states[self._order.index(other)], model.action(self._culprit))
        if after is ILLEGAL or model.after(after, model.action(other)) is not ILLEGAL:
            return None
        if self._reach(lost) < inf:
            return None
        rejected = replace(mention(other, model), is_rejected=True)
        fault = Fault(mention(self._culprit, model), is_repeated=False)
        return FaultyWrites(rejected, (fault,), closest_difference(rejected, [after]), 0, None)

    def _finding(self, chosen: list[_Hypothesis], reach: float, *, is_stale: bool) -> FaultyWrites:
        model, culprit = self._model, self._culprit
        completed = sorted(
            (o for o in self._part if self._end <= (o.return_ or 0) <= self._horizon),
            key=lambda one: one.return_ or 0,
        )
        explained = [one for one in completed if (one.return_ or 0) < reach]
        rejected = replace(mention(culprit, model), is_rejected=True)
        at, write = chosen[0].position, chosen[0].writes[0].index
        # Before the write, the result may differ in entries that have nothing to do with it.
        written = (at + 1 for at, one in enumerate(self._order) if one.index == write)
        start = max(self._first, next(written, 0))
        faults = (
            Fault(
                mention(self._by_index[one.writes[0].index], model),
                one.is_repeated,
                undone=len(one.writes) if one.rollback else 0,
            )
            for one in chosen
        )
        return FaultyWrites(
            rejected,
            tuple(faults),
            closest_difference(
                rejected, self._states[start:] if at is None else [self._states[at]]
            ),
            later_count=len(explained) - 1,
            seen_later=mention(completed[len(explained)], model) if is_stale else None,
            unknown=unknown_updates(self._uncertain(chosen)),
        )

    def _uncertain(self, chosen: list[_Hypothesis]) -> list[Mention]:
        """Return the updates with unknown outcomes that may account for a part of the culprit's result."""
        positions = {one.index: at for at, one in enumerate(self._order)}
        first = min(positions.get(one.writes[0].index, self._first) for one in chosen)
        # If no replay of the order has fitted, the search may have used updates that the order lacks.
        is_reordered = any(one.position is None for one in chosen)
        model, state, found = self._model, self._states[-1], []
        usual = self._gap([state])
        for one in self._part:
            at = positions.get(one.index)
            is_used = is_reordered if at is None else at >= first - _BEFORE
            if is_used and one.return_ is None and one.call < self._end:
                with suppress(ModelError):  # the model need not expect this state
                    after = model.after(state, model.action(one))
                    if after is not ILLEGAL and self._gap([after]) != usual:
                        found.append(mention(one, model))
        return found

    # Replays

    def _gap(self, states: Sequence[State]) -> tuple[float, list[object]]:
        """Estimate how far the culprit's result is from the closest state, and return what those expect.

        The list ends before the first state in which the culprit is legal.
        """
        action, gaps, expected = self._model.action(self._culprit), [inf], list[object]()
        for state in states:
            found: object = FailedComparison(None, None)
            with suppress(ModelError):
                found = self._comparisons.step(state, action)
            if not isinstance(found, FailedComparison):
                return 0, expected
            gaps.append(1 + self._distance(*found))
            expected.append(found)
        return min(gaps), expected

    def _replayed(
        self, start: int, state: State, misfits_max: int = _MISFITS_MAX
    ) -> tuple[list[State], int] | None:
        """Replay from a position. Return the states that the culprit can meet, and the number of misfits.

        Return None if the change is overwritten before the culprit, or is contradicted too often.
        """
        misfits, states = 0, []
        for at in range(start, len(self._order)):
            if at >= self._first:
                states.append(state)
            elif misfits > misfits_max or state == self._states[at]:
                return None
            state, fits = self._forced(state, at)
            misfits += not fits and at < self._first
        return [*states, state], misfits

    def _changes(self) -> Iterator[tuple[_Hypothesis, int, State]]:
        """Yield each hypothesis with a position and the state there, the cheapest and likeliest first."""
        order, states, count = self._order, self._states, len(self._order)
        writes = [at for at in reversed(range(count)) if states[at] != states[at + 1]]
        wanted = {*scalars([self._culprit.value, self._culprit.output])}
        wanted.update(scalars(self._gap(states[-1:])[1]))
        shared = {at: wanted.intersection(scalars(order[at].value)) for at in writes}
        uses = Counter(value for values in shared.values() for value in values)
        ages = {at: age for age, at in enumerate(writes)}
        writes.sort(key=lambda at: min([ages[at], *(uses[v] for v in shared[at])]))
        for at in writes[:_CHANGED_MAX]:
            write = (order[at],)
            if order[at].return_ is not None:
                yield _Hypothesis(write, is_repeated=False), at + 1, states[at]
            yield _Hypothesis(write, is_repeated=True), at + 1, self._forced(states[at + 1], at)[0]
            if at < self._first:  # a retry may arrive much later
                again = self._forced(states[self._first], at)[0]
                yield _Hypothesis(write, is_repeated=True, is_late=True), self._first, again

    def _rollbacks(self) -> Iterator[tuple[tuple[float, ...], _Hypothesis]]:
        """Yield the shortest returns to an earlier state that make the culprit legal, each with its score."""
        order, states = self._order, self._states
        crashes = [one.call for one in self._part if one.return_ is None and one.call < self._end]
        places = [sum(one.call < call for one in order) for call in sorted(crashes)[-2:]]
        places += range(min(len(order), self._first + 2), max(0, self._first - _RECENT), -1)
        for at in dict.fromkeys(places):
            writes = [one for one in reversed(range(at)) if states[one] != states[one + 1]]
            for starts in (writes[:_UNDONE_MAX], writes[1:][-1:]):
                for start in starts:
                    replayed = self._replayed(at, states[start], misfits_max=0)
                    if replayed is None or (found := self._gap(replayed[0]))[0]:
                        continue
                    undone = tuple(order[one] for one in reversed(writes) if one >= start)
                    position = max(at, self._first) + len(found[1])
                    yield (
                        (replayed[1], len(undone)),
                        _Hypothesis(undone, False, position, rollback=(start, at)),
                    )
                    break

    def _ranked(self) -> list[_Hypothesis]:
        _, usual = self._gap(self._states[self._first :])
        scores: dict[tuple[int, bool], tuple[tuple[float, ...], _Hypothesis]] = {}
        with suppress(LimitReached), limited(self._meter.allowing(WORK_MAX // 4)):
            for hypothesis, start, state in self._changes():
                if (replayed := self._replayed(start, state)) is None:
                    continue
                gap, expected = self._gap(replayed[0])
                if gap and all(one in usual for one in expected):
                    continue
                name = hypothesis.writes[0].index, hypothesis.is_repeated
                score = gap > 0, hypothesis.is_late, replayed[1], gap
                if name not in scores or score < scores[name][0]:
                    position = None if gap else max(start, self._first) + len(expected)
                    scores[name] = score, hypothesis._replace(position=position)
        scored = []
        with suppress(LimitReached), limited(self._meter.allowing(WORK_MAX // 8)):
            for pair in self._rollbacks():
                scored.append(pair)  # noqa: PERF402 - a limit keeps those so far
        rollbacks = [one for _, one in sorted(scored, key=lambda pair: pair[0])]
        ranked = [one for _, one in sorted(scores.values(), key=lambda pair: pair[0])]
        fitting = [one for one in ranked if one.position is not None and not one.is_late]
        others = [one for one in ranked if one not in fitting]
        # The shortest rollbacks come first, but a restart may have undone everything.
        rollbacks = rollbacks[:3] + rollbacks[3:][-2:]
        return [*fitting[:_COMPARED], *rollbacks, *self._in_flight(), *others]

    def _in_flight(self) -> Iterator[_Hypothesis]:
        """Yield the repetitions of the updates that the order need not have, such as the culprit."""
        placed, state = {one.index for one in self._order}, self._states[-1]
        if self._horizon == self._end:  # no later result could show that the culprit was repeated
            placed.add(self._culprit.index)
        for one in self._part:
            if one.call < self._end <= (one.return_ or 0) and one.index not in placed:
                with suppress(ModelError):
                    after = self._model.after(state, self._model.action(without_result(one)))
                    if after is not ILLEGAL and after != state:
                        yield _Hypothesis((one,), is_repeated=True)

    # Searches

    def _reach(self, hypothesis: _Hypothesis | None, work: int = _LIKELIEST_WORK) -> float:
        """Check the history with a hypothesis, or else without the culprit's result."""
        writes = (self._culprit,) if hypothesis is None else hypothesis.writes
        earliest = min(one.call for one in writes)
        ends = (self._by_index[one.index].return_ or 0 for one in self._order)
        cut = next((at for at, end in enumerate(ends) if end > earliest), len(self._order))
        cut = min([cut, *(at for at, one in enumerate(self._order) if one in writes)])
        cut = max(0, cut - _BEFORE)
        state = self._states[cut]
        if hypothesis is not None and hypothesis.rollback is not None:
            state, cut = self._states[hypothesis.rollback[0]], hypothesis.rollback[1]
        settled, changed = {one.index for one in self._order[:cut]}, {one.index for one in writes}
        window = [o for o in until(self._part, self._horizon + 1) if o.index not in settled]
        if hypothesis is None:
            window = [without_result(one) if one.index in changed else one for one in window]
        elif hypothesis.is_repeated:
            index = max(self._by_index) + 1
            window = with_distinct_ranks([*window, replace(without_result(writes[0]), index=index)])
        else:
            window = [one for one in window if one.index not in changed]
        stuck = _first_unexplained(window, Restarted(self._model, state), self._meter, work)
        return inf if stuck is None else self._by_index[stuck].return_ or 0


def _first_unexplained(
    window: list[Operation], model: Model, meter: Meter, work: int
) -> int | None:
    """Return the index of the first operation that no search gets past, or None if there is a valid order."""
    problem, native = prepare(window, model), native_search()
    if native is not None:  # this saves the work of explaining a failure
        share = meter.allowing(work)
        plain = run(native, problem.table, lower(problem), share, look_ahead=False)
        if isinstance(plain, NativeResult):
            return None if plain.status == "found" else problem.operations[plain.event].index
    _, found = search_key(window, model, meter.allowing(work))
    if isinstance(found, Refuted):
        return found.counterexample.operation
    if isinstance(found, Accepted):
        return None
    return problem.operations[0].index if found.stuck is None else found.stuck
