"""Objects for which a sweep has found no order: where it points first, then all of them by engines and search."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import Executor
from dataclasses import replace
from functools import partial
from itertools import accumulate
from operator import itemgetter
from typing import TYPE_CHECKING, Final

from gong.checker.budget import Meter
from gong.checker.columnar import suspects, windows
from gong.checker.columnar.operations import picked
from gong.checker.evidence.cut_down import cut_down_within
from gong.checker.judgement import by_objects
from gong.checker.model import Model
from gong.checker.verdict import Linearizable, NotLinearizable, Verdict, Witness
from gong.history import History, Operation
from gong.history.columns import Columns

if TYPE_CHECKING:
    from gong.checker._native import Swept

_FEW: Final = 100
"""Suspects that say more than a window does."""


def judge(
    history: History,
    model: Model,
    swept: "Swept",
    ordered: Linearizable,
    *,
    meter: Meter,
    shrink: bool,
    executor: Executor | None,
) -> Verdict:
    """The verdict on all objects; `ordered` is that on those which are not left."""
    assert history.columns is not None
    verdict: Verdict | None = None
    ways = [partial(suspects.judge, shrink=shrink), partial(windows.judge)]
    # A window of a lock forgets the sessions.
    for way in ways if len(swept.suspects) <= _FEW or model.name == "mutex" else reversed(ways):
        if verdict is None:
            verdict = way(history, model, swept, meter)
    if verdict is None:
        left = list(_left(history, swept))
        verdict = by_objects(left, model, meter, engine="auto", partitioned=True, executor=executor)
    if shrink and isinstance(verdict, NotLinearizable) and not verdict.counterexample.core:
        verdict = cut_down_within(meter, _left(history, swept), verdict, model)
    engines = Counter(swept.engines) + Counter(verdict.statistics.engines)
    statistics = replace(ordered.statistics, engines=dict(engines))
    if isinstance(verdict, Linearizable):
        orders = ordered.witness.order, verdict.witness.order
        return Linearizable(_merged(history.columns, orders), statistics)
    return replace(verdict, statistics=statistics)


def _left(history: History, swept: "Swept") -> Iterator[Operation]:
    """Made when they are asked for: a limit that is reached while shrinking takes back no verdict."""
    yield from picked(history, sorted(swept.left))


def _merged(columns: Columns, orders: Iterable[Sequence[int]]) -> Witness:
    """As `gong.checker.witness.merge`, without an object of each operation."""
    calls, _, _ = columns.points
    timed: list[tuple[int, int]] = []
    for order in orders:
        timed += zip(accumulate(map(calls.__getitem__, order), max), order, strict=True)
    timed.sort(key=itemgetter(0))
    return Witness(tuple(map(itemgetter(1), timed)))
