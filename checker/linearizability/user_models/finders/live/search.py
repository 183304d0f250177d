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
lazy from gong.checker.model import Model, Restarted, as_written, defines
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.models.classes.snapshots import UncopyableError
lazy from gong.checker.models.source.projection import Projection
lazy from gong.checker.support.progress import note_reached

_PATIENCE_MIN: Final = 20_000
_PATIENCE_MAX: Final = 200_000
_PATIENCE_PER_OPERATION: Final = 200
"""The work for one repair. A short history gets less, because the other searches would not take long."""

_SUSPICIOUS_WORK: Final = 9_000

_REPLAYS_WORK: Final = 15
"""The further work for each response so far, because a repair may replay the order a few times."""

_PER_RESPONSE: Final = 1_000
"""A search that needs more work than this on average is no faster than the others."""

_REWOUND: Final = 100
"""The number of updates that a second attempt takes back."""

_KEPT: Final = 64
"""Of the states of a `step`, the search keeps this many recent ones, and one in this many before them."""

Refute = Callable[[int, int], Refuted | None]
"""Tries to prove, with about this much work, that no order gets past the response with this number."""


def suits(model: Model) -> bool:
    """Whether the live search should go first.

    The native search is faster if a model declares its effects. The excerpts that shrinking checks, from other
    initial states, mostly have no order.
    """
    if is_built_in(model) or model.nondeterministic or isinstance(as_written(model), Projection):
        return False
    if isinstance(model, Restarted) and current_meter().is_excerpt:
        return False
    return not any(defines(model, name) for name in ("only_in", "not_in", "overwrites", "grows"))


class LiveSearch:
    """The live search of one object."""

    def __init__(self, problem: Problem, refute: Refute = lambda *_: None) -> None:
        self._problem, self._suspects = problem, _Suspects(refute)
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
            if order is not None and walk.object.confirms(order):
                return SearchAccepted(order)
        return self._suspects.refuted

    def _complete_order(self, walk: Walk, until: int | None) -> list[int] | None:
        order = _Order(walk, self._suspects)
        patience = min(_PATIENCE_MAX, _PATIENCE_MIN + _PATIENCE_PER_OPERATION * walk.end)
        while not order.extend(patience, until=until):
            if self._suspects.refuted or not order.gets_further_with_caution(patience // 2):
                return None
        return order.numbers() if order.reached == walk.end else None


class _Suspects:
    """Lets another search look for a violation where a repair takes long, so that the repair need not be finished."""

    def __init__(self, refute: Refute) -> None:
        self._refute = refute
        self.refuted: Refuted | None = None
        self.work = _SUSPICIOUS_WORK
        """A repair that takes this much work is suspicious, and the other search then gets as much."""

    def is_violation(self, response: int) -> bool:
        self.refuted = self._refute(response, self.work)
        self.work += self.work // 2  # a hard but valid history must not pay at each repair
        return self.refuted is not None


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
                    if self._suspects.is_violation(walk.reached):
                        return False
                    started += meter.spent - before
                    found = self._repairs.continued(work - usual)
                if found is None:
                    return False
                self._reroute(found)
            if len(path) > self._thinned + 2 * _KEPT:
                note_reached(last.event)
                self._thin()
        return True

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
