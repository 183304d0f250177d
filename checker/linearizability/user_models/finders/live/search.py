"""Place each operation at its response, and repair the order wherever a result does not fit."""

from collections.abc import Callable
from contextlib import suppress
from typing import Final

from gong.checker.linearizability.key_engine import Refuted
lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import current_meter
lazy from gong.checker.linearizability.search.prepare import Problem
lazy from gong.checker.linearizability.search.wing_gong import SearchAccepted
lazy from gong.checker.linearizability.user_models.finders.live.repair import Repairs
lazy from gong.checker.linearizability.user_models.finders.live.walk import Node, Walk
lazy from gong.checker.linearizability.witness import is_replayed_later, validate_order
lazy from gong.checker.model import Model, Restarted, defines
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.models.classes.snapshots import UncopyableError
lazy from gong.checker.rows import field, picked
lazy from gong.checker.support.progress import note_reached

_PATIENCE_MIN: Final = 20_000
_PATIENCE_MAX: Final = 200_000
_PATIENCE_PER_OPERATION: Final = 200
"""The work for one repair. A short history gets less, because the other searches would not take long."""

_SUSPICIOUS_WORK: Final = 9_000
_SUSPICIOUS_PER_OPERATION: Final = 2
"""The work of a repair that raises a suspicion. Following one up takes several passes over all operations."""

_REPLAYS_WORK: Final = 15
"""The further work for each response so far, because a repair may replay the order a few times."""

_EASY_PER_RESPONSE: Final = 60
"""The valid histories of `benchmarks.everyday` need less work than this on average."""

_LARGE_COPY_WORK: Final = 200
_SPLIT_PER_OPERATION: Final = 12
"""The work of copying a dictionary with some thousand entries, and that of searching a history key by key."""

_PER_RESPONSE: Final = 1_000
"""A search that needs more work than this on average is no faster than the others."""

_REWOUND: Final = 100
"""The number of updates that a second attempt takes back."""

_KEPT: Final = 64
"""Of the states of a `step`, the search keeps this many recent ones, and one in this many before them."""

type Refute = Callable[[int, int], Refuted | None]
"""Tries to prove, with about this much work, that no order gets past the response with this number."""


def suits(model: Model) -> bool:
    """Whether the live search should go first.

    The native search is faster if a model declares its effects, as a `Projection` does. The excerpts that
    shrinking checks, from other initial states, mostly have no order.
    """
    if is_built_in(model) or model.nondeterministic:
        return False
    if isinstance(model, Restarted) and current_meter().is_excerpt:
        return False
    return not any(defines(model, name) for name in ("only_in", "not_in", "overwrites", "grows"))


class LiveSearch:
    """The live search of one object."""

    def __init__(
        self,
        problem: Problem,
        refute: Refute = lambda *_: None,
        has_better_way: Callable[[], bool] = lambda: False,
    ) -> None:
        """Once the history has turned out not to be easy, the search gives up if `has_better_way` says so."""
        work = _SUSPICIOUS_WORK + _SUSPICIOUS_PER_OPERATION * problem.live_count
        self._problem, self._suspects = problem, _Suspects(refute, has_better_way, work)
        self._walk: Walk | None = None

    @property
    def reached(self) -> int:
        """The first response that no order has got past."""
        return 0 if self._walk is None else self._walk.reached

    def run(self, until: int | None = None) -> SearchAccepted | Refuted | None:
        """Return an order or what `refute` has found, or None to give up, as it does at the response `until`.

        Raises:
            LimitReached: see `gong.checker.limits`.
        """
        with suppress(ModelError, UncopyableError):  # the exhaustive search reports these
            walk = self._walk = Walk(self._problem)
            order = self._complete_order(walk, until)
            if order is not None and self._is_confirmed(walk, order):
                return SearchAccepted(order)
        return self._suspects.refuted

    def _is_confirmed(self, walk: Walk, order: list[int]) -> bool:
        if walk.object.checks_reads or is_replayed_later():
            return True
        rows, model = self._problem.rows, self._problem.model
        return validate_order(rows, model, picked(field(rows, "index"), order)) is None

    def _complete_order(self, walk: Walk, until: int | None) -> list[int] | None:
        order = _Order(walk, self._suspects)
        patience = min(_PATIENCE_MAX, _PATIENCE_MIN + _PATIENCE_PER_OPERATION * walk.end)
        while not order.extend(patience, until=until):
            if self._suspects.has_ended or not order.gets_further_with_caution(patience // 2):
                return None
        return order.numbers() if order.reached == walk.end else None


class _Suspects:
    """Lets another search look for a violation where a repair takes long, so that the repair need not be finished."""

    def __init__(self, refute: Refute, has_better_way: Callable[[], bool], work: int) -> None:
        self._refute, self._has_better_way = refute, has_better_way
        self.refuted: Refuted | None = None
        self.has_ended = False
        """Whether the live search is no longer needed."""
        self.work = work
        """A repair that takes this much work is suspicious, and the other search then gets as much."""

    def ends_at(self, response: int) -> bool:
        """Return whether a long repair at this response ends the live search."""
        self.refuted = self._refute(response, self.work)
        self.work += self.work // 2  # a hard but valid history must not pay at each repair
        return self.ends()

    def ends(self) -> bool:
        """Return whether the live search ends, now that it has become slow."""
        self.has_ended = self.refuted is not None or self._has_better_way()
        return self.has_ended


class _Order:
    """A valid order that grows."""

    def __init__(self, walk: Walk, suspects: _Suspects) -> None:
        self._walk, self._suspects = walk, suspects
        self._path = [walk.root]
        self._repairs = Repairs(walk, self._path)
        self._thinned = 0

    @property
    def reached(self) -> int:
        return self._path[-1].event

    def numbers(self) -> list[int]:
        numbers = self._path[0].observed.copy()
        for node in self._path[1:]:
            numbers.append(node.move)
            numbers += node.observed
        return numbers

    def gets_further_with_caution(self, patience: int) -> bool:
        """Repeat the end of the order with as few unknown outcomes as possible.

        After one too many, as in a counter, the results may fit for a while if all later updates are delayed.
        """
        path = self._path
        kept = max(1, len(path) - _REWOUND)
        if path[kept - 1].used == path[-1].used:
            return False
        stuck = self._repairs.cautious_until = self.reached
        del path[kept:]
        return self.extend(patience, until=stuck + 1)

    def extend(self, patience: int, *, until: int | None = None) -> bool:
        """Return True at `until` or the last response, or False if a repair needs more than about this much work."""
        walk, path, meter = self._walk, self._path, current_meter()
        started, first = meter.spent, path[-1].event
        end = walk.end if until is None else until
        while (last := path[-1]).event < end:
            found = walk.child(last, last.event)
            if found is not None:
                path.append(found)
            else:
                saved = _PER_RESPONSE * (last.event - first) - (meter.spent - started)
                work = patience + _REPLAYS_WORK * last.event + min(saved, 0)
                usual = min(work, self._suspects.work)
                if (found := self._repairs.repaired(usual)) is None and usual < work:
                    before = meter.spent
                    if self._suspects.ends_at(walk.reached):
                        return False
                    started += meter.spent - before
                    found = self._repairs.continued(work - usual)
                if found is None:
                    return False
                self._reroute(found)
            if len(path) > self._thinned + 2 * _KEPT:
                note_reached(last.event)
                self._thin()
                is_slow = self._is_slow(meter.spent - started, last.event - first)
                if is_slow and self._suspects.ends():
                    return False
        return True

    def _is_slow(self, work: int, responses: int) -> bool:
        """Whether another way may be faster, now that so many responses have taken this much work."""
        if work > _SUSPICIOUS_WORK + _EASY_PER_RESPONSE * responses:
            return True
        # Each repair copies the state several times, so the rest of the history will not be faster.
        walk = self._walk
        is_large = walk.object.spacing > _LARGE_COPY_WORK
        left = walk.end - self.reached
        return is_large and work * left > _SPLIT_PER_OPERATION * walk.end * responses

    def _reroute(self, last: Node) -> None:
        """Make the path lead to this node."""
        path, added = self._path, []
        while last.depth >= len(path) or last is not path[last.depth]:
            added.append(last)
            assert last.parent is not None
            last = last.parent
        path[last.depth + 1 :] = reversed(added)

    def _thin(self) -> None:
        """Forget some old states, which would take quadratic memory if they grow."""
        if self._walk.object.spacing == 1:
            for node in self._path[self._thinned + 1 : self._thinned + _KEPT]:
                node.copy = None
        self._thinned += _KEPT
