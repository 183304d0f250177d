"""Check each object of a history under some facts. The objects take turns by counted work."""

from collections.abc import Hashable, Sequence
from typing import Final

from msgspec import structs

lazy from gong.checker.assumptions import Assumptions
lazy from gong.checker.counterexamples import worded
lazy from gong.checker.explain.hard_keys import HardKey, hard_key
lazy from gong.checker.limits import LimitReached, watched
lazy from gong.checker.linearizability.facts.explanation import explain_regression, explain_stuck
lazy from gong.checker.linearizability.facts.search import FactSearch
lazy from gong.checker.linearizability.facts.transitions import Transitions
lazy from gong.checker.linearizability.search.partition import listed_parts
lazy from gong.checker.linearizability.witness import merge
lazy from gong.checker.model import Model
lazy from gong.checker.stamps import (
    Regression,
    Visibility,
    batching_shards,
    first_regression,
    may_hide,
)
lazy from gong.checker.verdict import Counterexample, Statistics
lazy from gong.history import Operation
lazy from gong.history.schema.times import SECOND_NS

ENGINE: Final = "facts"

_SHORT: Final = 100
"""A shorter object gets as much work as one with this many operations."""

_WHAT_IF: Final = 6
"""The work for each operation to find out whether a violation remains without one of the facts."""


class FactCheck:
    """The check of one history. It continues where it has stopped."""

    def __init__(self, operations: Sequence[Operation], model: Model, facts: Assumptions) -> None:
        """The operations must be valid for the model."""
        self._operations, self._model, self.facts = operations, model, facts
        self._parts = listed_parts(operations, model)
        self._batching = batching_shards(operations if facts.trust_stamps else (), model)
        self._open: dict[Hashable, FactSearch | None] = dict.fromkeys(self._parts)
        self._orders: list[list[Operation]] = []
        self._refuted: tuple[list[Operation], FactSearch] | None = None
        self.regression: Final[Regression | None] = (
            first_regression(operations) if facts.trust_stamps else None
        )
        self.work = 0
        """The work that the refutation took, if there is one."""

    def advance(self, work_per_operation: int) -> bool | None:
        """Give each undecided object a turn. Return whether the history is valid, or None.

        Raises:
            LimitReached: see `gong.checker.limits`. The check must not be continued afterwards.
        """
        if self.regression is not None or self._refuted is not None:
            return False
        for name in watched(list(self._open)):
            part = self._parts[name]
            search = self._open[name] = self._open[name] or self._search(part)
            work = work_per_operation * max(len(part), _SHORT)
            has_order = search.advance(work)
            if has_order is False and search.has_assumed_visibility and may_hide(self._model):
                # Observing which changes show takes many steps, so only a violation pays for it.
                visibility = Visibility(part, self._model)
                search = FactSearch(search.table, self.facts, self._batching, visibility)
                self._open[name] = search
                has_order = search.advance(work)
            if has_order is False:
                self._refuted, self.work = (part, search), search.work
                return False
            if has_order:
                self._orders.append(search.order)
                del self._open[name]
        return None if self._open else True

    def _search(self, part: list[Operation]) -> FactSearch:
        return FactSearch(Transitions(part, self._model), self.facts, self._batching, None)

    @property
    def statistics(self) -> Statistics:
        """The number of objects, and of those that are decided."""
        decided = len(self._orders) + bool(self.regression or self._refuted)
        return Statistics(partitions=len(self._parts), engines={ENGINE: decided} if decided else {})

    def order(self) -> tuple[int, ...]:
        """Return the linearization of a valid history."""
        return tuple(merge(self._orders))

    def hard_keys(self) -> tuple[HardKey, ...]:
        """Describe the objects that are undecided."""
        return tuple(
            hard_key(
                self._parts[name], search.culprit.index if search else None, is_ordered_before=False
            )
            for name, search in self._open.items()
        )

    @property
    def needed(self) -> Assumptions:
        """The facts on which the violation rests."""
        return self.facts if self.regression is None else Assumptions(trust_stamps=True)

    def counterexample(self, *, is_declared: bool) -> Counterexample:
        """Explain the violation. If the facts are declared, the text names them."""
        if self.regression is not None:
            culprit = self.regression.later
        else:
            assert self._refuted is not None
            culprit = self._refuted[1].culprit
        return worded(culprit, lambda: self._in_words(is_declared=is_declared))

    def _in_words(self, *, is_declared: bool) -> Counterexample:
        notes = [f"This verdict assumes {self.needed}."] if is_declared else []
        if self.regression is not None:
            found = self.regression
            return explain_regression(found, self._operations, self._model, notes=" ".join(notes))
        assert self._refuted is not None
        part, search = self._refuted
        late = None
        if is_declared:
            late, note = self._without_deadline(part, search.culprit)
            notes += filter(None, [note, None if late else self._without_stamps(part)])
        return explain_stuck(
            search.stuck(), part, self._model, shows_stamps=self.facts.trust_stamps, late=late,
            notes=" ".join(notes),
        )  # fmt: skip

    def _what_if(
        self, part: list[Operation], work: int, **changes: object
    ) -> list[Operation] | bool | None:
        """Return an order under other facts, False if there is none, or None if that is unknown."""
        assert self._refuted is not None
        table, visibility = self._refuted[1].table, self._refuted[1].visibility
        try:
            search = FactSearch(
                table, structs.replace(self.facts, **changes), self._batching, visibility
            )
            has_order = search.advance(work + _WHAT_IF * max(len(part), _SHORT))
        except LimitReached:
            return None
        return search.order if has_order else has_order

    def _without_deadline(
        self, part: list[Operation], culprit: Operation
    ) -> tuple[Operation | None, str]:
        """Say whether a later effect would explain the history, and return its operation if so."""
        within_s = self.facts.effect_within_s
        if within_s is None or all(o.return_ is not None for o in part):
            return None, ""
        order = self._what_if(part, self.work, effect_within_s=None)
        if order is None:
            return None, "gong did not find out whether a later effect would explain the history."
        if not isinstance(order, list):
            return None, "A later effect would not explain the history."
        delays, now = [], order[0].call_time
        for operation in order:
            now = max(now, operation.call_time)
            delay_s = (now - operation.call_time) / SECOND_NS
            if operation.return_ is None and delay_s > within_s:
                delays.append((abs(now - culprit.call_time), delay_s, operation))
        _, delay_s, late = min(delays, key=lambda each: each[0])
        return late, (
            "A later effect would explain the history: it has a valid order in which {late} takes "
            f"effect at least {delay_s:.3g} s after its call. A paused node or a proxy that "
            "retries can cause such a delay."
        )

    def _without_stamps(self, part: list[Operation]) -> str:
        if self.facts.trust_stamps and self._what_if(part, 0, trust_stamps=False):
            subject = "The history" if len(self._parts) == 1 else "This key"
            return f"{subject} has a valid order that contradicts the stamps."
        return ""
