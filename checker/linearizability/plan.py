"""The engines that a plan can name, and the order in which they check a history.

Each built-in model has its plan in `gong.checker.models.built_in`, and `gong.checker.pipeline` carries it
out. `docs/internals/engines.md` describes each engine.
"""

from collections.abc import Callable
from functools import cache
from typing import TYPE_CHECKING, Final

from msgspec import Struct

from gong.checker.linearizability import lazy_engines
from gong.checker.linearizability.engine import Engine, Task
from gong.checker.model import Model
from gong.checker.models.built_in import record_of
from gong.checker.models.routes import Plan, Route
from gong.history.columns import Columns

if TYPE_CHECKING:
    from gong.checker.linearizability.key_engine import KeyEngine

_FEW_SUSPECTS: Final = 100
"""Up to this number, the suspects explain a violation better than a window does."""


class Entry(Struct, frozen=True):
    """How to import an engine, and what it needs."""

    load: Callable[[], Engine]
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

    return Entry(lazy_engines.suspects, needs, is_open_ended=True)


ENGINES: Final[dict[str, Entry]] = {
    "zones": Entry(lazy_engines.zones),
    "register-search": Entry(lazy_engines.register_search),
    "dive": Entry(lazy_engines.dive),
    "beam": Entry(lazy_engines.beam),
    "dive-and-beam": Entry(lazy_engines.dive_and_beam),
    "sweep": Entry(lazy_engines.sweep),
    "resume-sweep": Entry(lazy_engines.resume_sweep, _is_cut_short, is_open_ended=True),
    "contradiction": Entry(lazy_engines.contradiction, _has_contradiction),
    "window": Entry(lazy_engines.window, _has_culprit),
    "suspects": _suspects(1),
    "few-suspects": _suspects(1, _FEW_SUSPECTS),
    "many-suspects": _suspects(_FEW_SUSPECTS + 1),
    "versions": Entry(lazy_engines.versions),
    PER_KEY: Entry(lazy_engines.per_key, is_open_ended=True),
}
"""The engines that check a whole history."""

KEY_ENGINES: Final[dict[str, Callable[[], "KeyEngine"]]] = {
    "register-zones": lazy_engines.register_zones,
    "appended-text": lazy_engines.appended_text,
    "equal-pieces": lazy_engines.equal_pieces,
    "appended-list": lazy_engines.appended_list,
    "prefixes": lazy_engines.prefixes,
    "distinct-queue": lazy_engines.distinct_queue,
    "retried-queue": lazy_engines.retried_queue,
    "distinct-stack": lazy_engines.distinct_stack,
    "distinct-priority-queue": lazy_engines.distinct_priority_queue,
    "exact-collection": lazy_engines.exact_collection,
    "greedy-queue": lazy_engines.greedy_queue,
    "greedy-priority-queue": lazy_engines.greedy_priority_queue,
    "set-elements": lazy_engines.set_elements,
    "set-reads": lazy_engines.set_reads,
    "few-elements": lazy_engines.few_elements,
    "silent-elements": lazy_engines.silent_elements,
    "unowned-mutex": lazy_engines.unowned_mutex,
    "owned-mutex": lazy_engines.owned_mutex,
    "equal-steps": lazy_engines.equal_steps,
    "different-steps": lazy_engines.different_steps,
}
"""The engines that check one key."""

VARIANTS: Final[dict[str, Callable[[], lazy_engines.VariantChooser]]] = {
    "silent-adds": lazy_engines.silent_adds,
    "counter-sums": lazy_engines.counter_sums,
}
"""The functions that choose among the variants of a model."""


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
    return tuple(KEY_ENGINES[name]() for name in names)


def preload(model: Model) -> None:
    """Import all engines that `model` may need, so that a time limit is not spent on imports."""
    plan = plan_of(model)
    for route in (*plan.on_columns, Route((*plan.first, PER_KEY))):
        for name in route.engines:
            ENGINES[name].load()
    key_engines(model)
