"""Look for a violation in a window of the history, around the place where a sweep got stuck.

    ───────────── first ──────────── culprit ── last ─────────────
                    └─ AFTER                      └─ UNTIL

The window is cut out by the deletion rules of `gong.checker.linearizability.shrink`, which cannot make
a linearizable history non-linearizable, so the verdict does not depend on the sweep. If a window has an
order, the next one is four times as long.
"""

from bisect import bisect_left
from collections.abc import Iterator
from dataclasses import replace
from itertools import islice
from typing import Final

lazy from gong.checker.budget import Meter
lazy from gong.checker.explain.findings import CounterDecreased, Scope, mention
lazy from gong.checker.explain.wording import explanation_of
lazy from gong.checker.linearizability.columnar.operations import operations_at
lazy from gong.checker.linearizability.engine import HistoryRefuted, Task
lazy from gong.checker.linearizability.key_engine import Accepted, Refuted
lazy from gong.checker.linearizability.per_key.one_key import check_key
lazy from gong.checker.linearizability.shrink.deletions import apply
lazy from gong.checker.linearizability.shrink.knowledge import UNSURE, determined_state
lazy from gong.checker.linearizability.shrink.recheck import model_for_core
lazy from gong.checker.linearizability.shrink.work import Facts, Work, is_optional
lazy from gong.checker.model import ILLEGAL, Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.support.shrink_steps import Rule, Step
lazy from gong.checker.verdict import Statistics
lazy from gong.history import History, Operation
lazy from gong.history.columns import ABSENT, NOWHERE, NULL

LENGTH_MIN: Final = 8
"""The number of returns in the first window."""

_LENGTH_MAX: Final = 2_048
_AHEAD_MAX: Final = 128
_GROWTH: Final = 4

_CHOICES: Final = 16
"""How many empty results are compared as starting points. The one with the fewest concurrent
changes wins.
"""

_SHARE: Final = 3
_WORK_MAX: Final = 2_000_000
"""Windows get a third of the time, and at most this much work, because they may be both valid and hard.
"""

_WORK_MIN: Final = 20_000
_SUSPECT_WORK: Final = 5
"""If there are suspects, the work allowed per suspect: a fraction of what checking them takes."""


def run(task: Task) -> HistoryRefuted | None:
    """Return the violation in a window around the culprit, or decline if no window has one."""
    history, meter, hint = task.history, task.meter, task.stuck
    assert hint.culprit is not None
    if history.operations[hint.culprit].return_ is None:
        return None
    work = _WORK_MAX
    if suspects := hint.suspects:
        work = min(work, _WORK_MIN + _SUSPECT_WORK * len(suspects))
    share = meter.part(_SHARE).allowing(work)
    return _Windows(history, task.model, hint.stuck, hint.culprit).decide(share)


def _went_back(first: Operation, read: Operation) -> bool:
    """Whether a later read is closer to zero, although a swept counter only moves away from zero.

    An engine would explain this as if the counter had started with the window.
    """
    return read.f == "read" and read.output * first.output < first.output**2


class _Windows:
    """The operations of one object, around a culprit."""

    def __init__(self, history: History, model: Model, by_return: list[int], culprit: int) -> None:
        assert history.columns is not None
        self._history, self._native, self._model = history, history.columns.native, model
        self._culprit = culprit
        self._is_collection = traits_of(model).is_collection
        self._calls, self._returns, _ = history.columns.points
        self._by_return = by_return
        self._unknown_count = self._returned_before(NOWHERE + 1)
        """The number of operations that never returned. They sort first, and are in every window.
        """

    def decide(self, meter: Meter) -> HistoryRefuted | None:
        for first, last in self._ends():
            found = self._decide_between(self._history.operations[first], last, meter)
            if not isinstance(found, Accepted):
                return found
        return None

    def _returned_before(self, point: int) -> int:
        return bisect_left(self._by_return, point, key=self._returns.__getitem__)

    def _ends(self) -> Iterator[tuple[int, int]]:
        """Yield the first and last operation of each window, in order of growing length.

        Windows extend past the culprit, because later operations often reveal the violation sooner
        than earlier ones.
        """
        order = self._by_return
        called = self._returned_before(self._calls[self._culprit])
        returned = self._returned_before(self._returns[self._culprit])
        length = min(max(LENGTH_MIN, self._unknown_count // _GROWTH), _LENGTH_MAX)
        while length <= _LENGTH_MAX:
            places = range(called - length, self._unknown_count - 1, -1)
            beginnings = (at for at in places if self._may_begin(order[at]))
            if self._is_collection:
                first = min(
                    islice(beginnings, _CHOICES), key=self._concurrent_changes, default=None
                )
            else:
                first = next(beginnings, None)
            if first is None or called - first > max(_AHEAD_MAX, len(order) // _GROWTH):
                return  # the whole history is hardly longer, and has fewer optional operations
            ahead = min((called - first) // _GROWTH, _AHEAD_MAX)
            yield order[first], order[min(returned + ahead, len(order) - 1)]
            length = _GROWTH * (called - first)

    def _concurrent_changes(self, place: int) -> int:
        """Count the changes of a collection that overlap this operation.

        A cut makes them optional for the whole window, and each doubles the work in a long one.
        """
        own, native = self._by_return[place], self._native
        near = self._by_return[self._returned_before(self._calls[own]) : place + _AHEAD_MAX]
        return sum(
            self._calls[i] < self._returns[own]
            and not {native.value[i], native.output[i]} <= {NULL, ABSENT}
            for i in near
        )

    def _may_begin(self, index: int) -> bool:
        if self._is_collection and self._native.output[index] not in (NULL, ABSENT):
            # Not empty. There can be thousands of these in a row, so create no object.
            return False
        operation = self._history.operations[index]
        return determined_state(self._model, self._model.action(operation)) not in (UNSURE, ILLEGAL)

    def _near(self, first: int, last: int) -> list[Operation]:
        """Return the window's operations, skipping those that the two cuts would delete anyway."""
        order, calls, end = self._by_return, self._calls, self._returns[last]
        late = order[: self._unknown_count] + order[self._returned_before(calls[first]) :]
        return operations_at(self._history, sorted(index for index in late if calls[index] < end))

    def _decide_between(
        self, first: Operation, last: int, meter: Meter
    ) -> HistoryRefuted | Accepted | None:
        model = self._model
        near = self._near(first.index, last)
        facts = Facts(model, near)
        until = Step(rule=Rule.UNTIL, operation=last)
        since = Step(rule=Rule.AFTER, operation=first.index)
        work = apply(since, apply(until, Work(near, model.initial), facts), facts)
        if first in work.operations:  # the rule does not apply after all
            return None
        # Engines would ignore the results of cut observers, and might let them change the state.
        left = [o for o in work.operations if not (is_optional(o) and facts.is_observer(o))]
        engine, found = check_key(left, model_for_core(facts, work.initial), "auto", meter)
        if not isinstance(found, Refuted):
            return found if isinstance(found, Accepted) else None
        assert found.finding is not None
        culprit, before = facts.originals[found.counterexample.operation], mention(first, model)
        if traits_of(model).is_counter and _went_back(first, culprit):
            fall = CounterDecreased(
                mention(culprit, model), before, 0, first.output, first.output < 0
            )
            details = explanation_of(fall, first.key)
        else:
            details = explanation_of(found.finding, first.key, Scope(is_part=True, since=before))
        told = replace(
            found.counterexample.explained(details), is_brief=True, window=(until, since)
        )
        return HistoryRefuted(told, Statistics(engines={engine: 1}), self._by_return)
