"""The engines that a plan can name, and the order in which they check a history.

Each built-in model has its plan in `gong.checker.models.built_in`, and `gong.checker.pipeline` carries it
out. Engines are named by strings and imported on first use, because importing all of them takes longer than
checking a small history. `docs/internals/engines.md` describes each engine.
"""

from collections.abc import Callable
from functools import cache
from typing import TYPE_CHECKING, Final

from msgspec import Struct

from gong.checker.linearizability.engine import Task
from gong.checker.model import Model
from gong.checker.models.built_in import load, record_of
from gong.checker.models.routes import Plan, Route
from gong.history.columns import Columns

if TYPE_CHECKING:
    from gong.checker.linearizability.key_engine import KeyEngine

_FEW_SUSPECTS: Final = 100
"""Up to this number, the suspects explain a violation better than a window does."""


class Entry(Struct, frozen=True):
    """Where an engine is defined, and what it needs."""

    place: str
    needs: Callable[[Task], bool] | None = None
    """The engine is skipped, and not imported, unless this returns true."""
    is_open_ended: bool = False
    """Whether it can run for long, so that ambiguous input has to be rejected before it starts."""


PER_KEY: Final = "per-key"
"""The engine that ends every plan. It never declines."""


def _has_contradiction(task: Task) -> bool:
    return task.progress.contradiction is not None


def _has_culprit(task: Task) -> bool:
    return task.progress.stuck is not None and task.stuck.culprit is not None


def _is_cut_short(task: Task) -> bool:
    return task.progress.stuck is not None and task.stuck.is_cut_short


def _suspects(least: int, most: float = float("inf")) -> Entry:
    def needs(task: Task) -> bool:
        return task.progress.stuck is not None and least <= len(task.stuck.suspects) <= most

    return Entry("linearizability.excerpts.suspects:run", needs, is_open_ended=True)


ENGINES: Final[dict[str, Entry]] = {
    "zones": Entry("linearizability.columnar.zones:run"),
    "register-search": Entry("linearizability.columnar.search:run"),
    "dive": Entry("linearizability.columnar.sweeps:dive"),
    "beam": Entry("linearizability.columnar.sweeps:beam"),
    "dive-and-beam": Entry("linearizability.columnar.sweeps:dive_and_beam"),
    "sweep": Entry("linearizability.columnar.sweeps:run"),
    "resume-sweep": Entry(
        "linearizability.columnar.sweeps:resume", _is_cut_short, is_open_ended=True
    ),
    "contradiction": Entry("linearizability.excerpts.contradiction:run", _has_contradiction),
    "window": Entry("linearizability.excerpts.windows:run", _has_culprit),
    "suspects": _suspects(1),
    "few-suspects": _suspects(1, _FEW_SUSPECTS),
    "many-suspects": _suspects(_FEW_SUSPECTS + 1),
    "versions": Entry("linearizability.versioned.engine:run"),
    PER_KEY: Entry("linearizability.per_key.all_keys:run", is_open_ended=True),
}
"""Each is a `gong.checker.linearizability.engine.Engine`."""

KEY_ENGINES: Final = {
    "register-zones": "linearizability.specialized.registers.register:RegisterZones",
    "appended-text": "linearizability.specialized.lists.appends:AppendedText",
    "equal-pieces": "linearizability.specialized.lists.equal_pieces:EqualPieces",
    "appended-list": "linearizability.specialized.lists.appends:AppendedList",
    "prefixes": "linearizability.specialized.lists.prefixes:ListPrefixes",
    "distinct-queue": "linearizability.specialized.collections.fifo_queue:DistinctQueue",
    "retried-queue": "linearizability.specialized.collections.retries:RetriedQueue",
    "distinct-stack": "linearizability.specialized.collections.stack:DistinctStack",
    "distinct-priority-queue": (
        "linearizability.specialized.collections.priority_queue:DistinctPriorityQueue"
    ),
    "exact-collection": (
        "linearizability.specialized.collections.exact_search:ExactCollectionSearch"
    ),
    "greedy-queue": "linearizability.specialized.collections.greedy_matching:for_fifo_queue",
    "greedy-priority-queue": (
        "linearizability.specialized.collections.greedy_matching:for_priority_queue"
    ),
    "set-elements": "linearizability.specialized.set.by_element:SetElements",
    "set-reads": "linearizability.specialized.set.reads:SetReads",
    "few-elements": "linearizability.specialized.set.few_elements:FewElements",
    "silent-elements": "linearizability.variants.silent_set:SilentElements",
    "unowned-mutex": "linearizability.specialized.mutex:UnownedMutex",
    "owned-mutex": "linearizability.specialized.mutex:OwnedMutex",
    "equal-steps": "linearizability.specialized.counters.equal_steps:EqualSteps",
    "different-steps": "linearizability.specialized.counters.different_steps:DifferentSteps",
}
"""Each is called without arguments and returns a `gong.checker.linearizability.key_engine.KeyEngine`."""


def plan_of(model: Model) -> Plan:
    """Return the plan for `model`. A user's model gets no specialized engine, whatever its name."""
    return record_of(model).plan


def route_of(model: Model, columns: Columns) -> tuple[str, ...]:
    """Return the names of the engines that run on these columns before `PER_KEY`."""
    for route in plan_of(model).on_columns:
        if route.when is None or route.when(columns):
            return route.engines
    return ()


def key_engines(model: Model) -> tuple["KeyEngine", ...]:
    """Return the Python engines for one key of `model`, in the order in which they are tried."""
    return _key_engines(plan_of(model).per_key)


@cache
def _key_engines(names: tuple[str, ...]) -> tuple["KeyEngine", ...]:
    return tuple(load(KEY_ENGINES[name])() for name in names)


def preload(model: Model) -> None:
    """Import all engines that `model` may need, so that a time limit is not spent on imports."""
    plan = plan_of(model)
    for route in (*plan.on_columns, Route((*plan.first, PER_KEY))):
        for name in route.engines:
            load(ENGINES[name].place)
    key_engines(model)
