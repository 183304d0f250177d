"""The engines that a plan can name, and the order in which they check a history.

Each built-in model has its plan in `gong.checker.models.built_in`, and `gong.checker.pipeline` carries it
out. `docs/internals/engines.md` describes each engine.
"""

from collections.abc import Callable
from functools import cache
from typing import Final

from msgspec import Struct

lazy from gong.checker.linearizability import lazy_engines
lazy from gong.checker.linearizability.engine import Task
lazy from gong.checker.linearizability.key_engine import KeyEngine
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import record_of
lazy from gong.checker.models.routes import Plan

_FEW_SUSPECTS: Final = 100
"""Up to this number, the suspects explain a violation better than a window does."""


class Entry(Struct, frozen=True):
    """When an engine may run."""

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


def _suspects(least: int, most: float = float("inf")) -> Entry:
    def needs(task: Task) -> bool:
        return task.progress.stuck is not None and least <= len(task.stuck.suspects) <= most

    return Entry(needs, is_open_ended=True)


ENGINES: Final[dict[str, Entry]] = {
    "zones": Entry(),
    "sweep": Entry(),
    "contradiction": Entry(_has_contradiction),
    "window": Entry(_has_culprit),
    "few-suspects": _suspects(1, _FEW_SUSPECTS),
    "many-suspects": _suspects(_FEW_SUSPECTS + 1),
    "versions": Entry(),
    PER_KEY: Entry(is_open_ended=True),
}
"""The engines that check a whole history."""


def plan_of(model: Model) -> Plan:
    """Return the plan for `model`. A user's model gets no specialized engine, whatever its name."""
    return record_of(model).plan


def key_engines(model: Model) -> tuple[KeyEngine, ...]:
    """Return the Python engines for one key of `model`, in the order in which they are tried."""
    return _key_engines(plan_of(model).per_key)


@cache
def _key_engines(names: tuple[str, ...]) -> tuple[KeyEngine, ...]:
    return tuple(lazy_engines.key_engine(name) for name in names)
