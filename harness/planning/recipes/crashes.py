"""The recipes that kill nodes at unusual moments, or for unusually long."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final

from gong.harness.faults.fault import Kind
from gong.harness.faults.plan import Plan
from gong.harness.planning.episodes.plans import Settings
from gong.harness.planning.episodes.replicas import make_plan
from gong.harness.planning.recipe import Recipe, only
from gong.harness.planning.recipes.profile import Profile, share_of_methods
from gong.harness.planning.situation import Situation

LONG_OUTAGE: Final = Recipe(
    name="long outage",
    # Only another node can notice the outage.
    faults=lambda each: only("kill-for-minutes")(each) if each.options.replicas > 1 else None,
    draw=Profile(rate=(20, 60), length_s=(8, 8), adapts_to_transactions=True).draw,
)
"""For state that expires while a node is down, such as a session or the log that it needs."""


def _kill_of_all_nodes(situation: Situation) -> str:
    """After a kill of one node, the other replicas would usually hide what it has stored."""
    return "kill-all" if situation.options.replicas > 1 else "kill"


def _stall_before_each(
    kinds: Sequence[str], settings: Settings, registry: Mapping[str, Kind]
) -> Plan:
    return make_plan(kinds, replace(settings, preceding="stall-threads"), registry)


KILLS_DURING_STALLS: Final = Recipe(
    name="kills during stalls",
    faults=lambda each: only("stall-threads", _kill_of_all_nodes(each))(each),
    draw=Profile(
        rate=(80, 150), length_s=(12, 16), has_main_workload=True, maintenance=share_of_methods(0.0)
    ).draw,
    schedule=_stall_before_each,
)
"""For a race that stores a wrong state. The next write repairs it, so only a crash reveals it."""


def _after_maintenance(situation: Situation) -> list[str] | None:
    is_allowed = situation.allows("kill-after-maintenance", _kill_of_all_nodes(situation))
    return ["kill-after-maintenance"] if is_allowed else None


KILLS_AFTER_MAINTENANCE: Final = Recipe(
    name="kills after maintenance",
    faults=_after_maintenance,
    draw=Profile(
        rate=(10, 30),
        length_s=(12, 16),
        adapts_to_transactions=True,
        has_main_workload=True,
        has_all_settings=True,
        maintenance=lambda names, choices: [choices.pick("kill after", names)],
    ).draw,
)
"""For maintenance that leaves a state from which a server cannot recover until the next write."""
