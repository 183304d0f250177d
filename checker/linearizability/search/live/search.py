"""Place each operation at its response, and repair the order wherever a result does not fit."""

from contextlib import suppress
from typing import Final

from gong.checker.errors import ModelError
from gong.checker.limits import current_meter
from gong.checker.linearizability.search.live.repair import Repairs
from gong.checker.linearizability.search.live.walk import Node, Walk
from gong.checker.linearizability.search.prepare import Problem
from gong.checker.linearizability.search.wing_gong import SearchAccepted
from gong.checker.model import Model, Restarted, as_written, defines
from gong.checker.models.built_in import is_built_in
from gong.checker.models.classes.snapshots import UncopyableError
from gong.checker.models.source.projection import Projection

_PATIENCE_MIN: Final = 20_000
_PATIENCE_MAX: Final = 300_000
_PATIENCE_PER_OPERATION: Final = 200
"""The work for one repair. A short history gets less, because the other searches would not take long."""

_REPLAYS_WORK: Final = 30
"""The further work for each response so far, because a repair may replay the order a few times."""

_PER_RESPONSE: Final = 1_000
"""A search that needs more work than this on average is no faster than the others."""

_KEPT: Final = 64
"""Of the states of a `step`, the search keeps this many recent ones, and one in this many before them."""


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

    def __init__(self, problem: Problem) -> None:
        self._problem = problem
        self._path: list[Node] = []

    @property
    def reached(self) -> int:
        """The first response that the best order has not got past."""
        return self._path[-1].event if self._path else 0

    def run(self) -> SearchAccepted | None:
        """Return an order, or None to give up.

        Raises:
            LimitReached: see `gong.checker.limits`.
        """
        with suppress(ModelError, UncopyableError):  # the exhaustive search reports these
            walk = Walk(self._problem)
            if self._extend(walk):
                order = walk.root.observed.copy()
                for node in self._path[1:]:
                    order.append(node.move)
                    order += node.observed
                if walk.object.confirms(order):
                    return SearchAccepted(order)
        return None

    def _extend(self, walk: Walk) -> bool:
        path = self._path = [walk.root]
        repairs, meter = Repairs(walk, path), current_meter()
        patience = min(_PATIENCE_MAX, _PATIENCE_MIN + _PATIENCE_PER_OPERATION * walk.end)
        started, thinned = meter.spent, 0
        while (last := path[-1]).event < walk.end:
            if (found := walk.child(last, last.event)) is not None:
                path.append(found)
            else:
                saved = _PER_RESPONSE * last.event - (meter.spent - started)
                found = repairs.repaired(patience + min(saved, _REPLAYS_WORK * last.event))
                if found is None:
                    return False
                _reroute(path, found)
            # Growing states would otherwise take quadratic memory.
            if walk.object.spacing == 1 and len(path) > thinned + 2 * _KEPT:
                for node in path[thinned + 1 : thinned + _KEPT]:
                    node.copy = None
                thinned += _KEPT
        return True


def _reroute(path: list[Node], last: Node) -> None:
    """Make the path lead to this node."""
    added = []
    while last.depth >= len(path) or last is not path[last.depth]:
        added.append(last)
        assert last.parent is not None
        last = last.parent
    path[last.depth + 1 :] = reversed(added)
