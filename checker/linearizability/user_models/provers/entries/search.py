"""Decide the history of an ordinary class by its entries, or give up."""

from collections.abc import Generator, Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import Final

lazy from gong.checker.counterexamples import worded
lazy from gong.checker.errors import StepError
lazy from gong.checker.limits import current_meter, watched
lazy from gong.checker.linearizability.key_engine import Accepted, Refuted
lazy from gong.checker.linearizability.user_models.provers.entries.calls import (
    Behaviour,
    Call,
    Event,
    NotDeterministicError,
    events_of,
)
lazy from gong.checker.linearizability.user_models.provers.entries.explanation import (
    RULE,
    explained,
)
lazy from gong.checker.linearizability.user_models.provers.entries.layouts import choose
lazy from gong.checker.linearizability.user_models.provers.entries.order import OrderSearch
lazy from gong.checker.linearizability.user_models.provers.entries.sweep import (
    Stuck,
    Sweep,
    TooManyError,
)
lazy from gong.checker.linearizability.witness import validate_order
lazy from gong.checker.models.classes.model import ClassModel
lazy from gong.checker.models.classes.snapshots import UncopyableError
lazy from gong.checker.models.watching.entries import Escape
lazy from gong.checker.models.watching.watcher import Watcher, reject_false_marks
lazy from gong.checker.support.shrink_steps import Pattern
lazy from gong.history import Operation, Outcome

_ATTEMPTS: Final = ((30, 5_000, None), (None, 5_000, 4), (None, 50_000, None))
"""The patience of each attempt (see `events_of`), and the `most` and `named_max` of its sweep.

An operation with unknown outcome mostly takes effect soon or never. The first attempt assumes that, which is much
cheaper, but cannot prove a violation. The second only counts such operations, and so may miss one.
"""

_STUCK_WORK: Final = 2_000_000
"""The search for an order gives up after this much work without progress."""


class EntrySearch:
    """The search of one object."""

    def __init__(
        self, model: ClassModel, part: Sequence[Operation], classes: Sequence[int] | None = None
    ) -> None:
        """Operations that have the same number in `classes` are interchangeable."""
        self._model, self._part = model, part
        self._classes = range(len(part)) if classes is None else classes
        self.breadth = 0
        """The number of entries that a sample of the calls has accessed."""
        self.progress = 0
        """The number of events that all passes through the history have got past together."""
        self.swept = 0
        """The number of events that the latest sweep has got past."""

    def steps(self) -> Iterator[Accepted | Refuted | None]:
        """Yield None after each bit of work, and at last the result. End without one to give up."""
        if all(one.outcome is not Outcome.OK for one in self._part):
            return
        forbidden: set[Pattern] = set()
        likely = sorted(self._part, key=lambda one: one.return_ or one.call)
        actions = [self._model.action(one) for one in watched(likely)]
        # The other searches report what is wrong with the class.
        with suppress(TooManyError, NotDeterministicError, StepError, UncopyableError):
            while (watcher := choose(self._model, actions, forbidden)) is not None:
                self.breadth = len(watcher.patterns.keys() - watcher.fixed.keys())
                yield None
                try:
                    yield from self._with(watcher)
                except Escape as why:
                    forbidden.add(_culpable(why.pattern, watcher))
                else:
                    return

    def _with(self, watcher: Watcher) -> Iterator[Accepted | Refuted | None]:
        behaviours: dict[int, Behaviour] = {}
        calls = []
        for operation, number in zip(watched(self._part), self._classes, strict=True):
            if number not in behaviours:
                behaviours[number] = Behaviour(watcher, self._model.action(operation))
            calls.append(Call(operation, behaviours[number], operation.outcome is not Outcome.OK))
        is_too_large = False
        for patience, most, named_max in _ATTEMPTS:
            if is_too_large and named_max is None:  # only counting can make a sweep smaller
                return
            events, sweep = events_of(calls, patience), Sweep(watcher, most, named_max=named_max)
            try:
                stuck, passed = yield from self._swept(sweep, events)
            except TooManyError:
                is_too_large |= named_max is None
                continue
            if stuck is None and sweep.has_counted:
                continue
            is_exact = not any(event.ended.is_optional for event in passed)
            if stuck is None:
                order = yield from self._ordered(sweep, events)
                if order is not None:
                    yield Accepted(order)
                    return
            elif is_exact and _are_reads(sweep):
                ended = (event.ended for event in passed)
                reject_false_marks(
                    self._model, ((one.behaviour.action, one in sweep.ignored) for one in ended)
                )
                words = partial(explained, sweep, stuck, self._part)
                yield Refuted(worded(stuck.call.operation, words), RULE, None)
            if is_exact:
                return

    def _swept(
        self, sweep: Sweep, events: list[Event]
    ) -> Generator[None, None, tuple[Stuck | None, list[Event]]]:
        for number, event in enumerate(events):
            if (stuck := sweep.advance(number, event)) is not None:
                return stuck, events[:number]
            self.progress += 1
            self.swept = number
            yield None
        return None, events

    def _ordered(
        self, sweep: Sweep, events: list[Event]
    ) -> Generator[None, None, list[int] | None]:
        search, meter = OrderSearch(sweep, events), current_meter()
        reached, since = 0, meter.spent
        for order in search.steps():
            if order is not None:
                return order if validate_order(self._part, self._model, order) is None else None
            if search.reached > reached:
                self.progress += search.reached - reached
                reached, since = search.reached, meter.spent
            elif meter.spent > since + _STUCK_WORK:
                break
            yield None
        return None


def _are_reads(sweep: Sweep) -> bool:
    """Whether the ignored calls change nothing, also with the kinds of value that have appeared since."""
    return all(sweep.watcher.is_read(call.behaviour.action) for call in sweep.ignored)


def _culpable(pattern: Pattern, watcher: Watcher) -> Pattern:
    """Return the nearest pattern that the layout treats specially. The empty one forbids every layout."""
    layout = watcher.layout
    while pattern and pattern not in (*layout.split, *layout.tallied, *layout.unread):
        pattern = pattern[:-1]
    return pattern
