"""The recipe that gives a run to the drill for snapshots."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from gong.harness.faults.drills.catching_up import WRITES
from gong.harness.faults.drills.work import BATCH
from gong.harness.planning.costs import Costs
from gong.harness.planning.recipe import Drawn, Recipe
from gong.harness.planning.recipes.profile import Profile, share_of_methods
from gong.harness.planning.situation import Situation
from gong.harness.workloads.write_once import WRITE_ONCE_WORKLOADS

_DRILL: Final = "catching-up"
_TRIALS: Final = (2, 5)
"""Only the first trial of a run always has the same style, and there are five."""
_TRIAL_S: Final = 10.0
_SLACK: Final = 4
"""The time limit allows for slow elections. The run ends with its last trial."""
_PROFILE: Final = Profile(
    rate=(10, 20),
    length_s=(10, 10),
    clients_per_node=(6,),
    has_all_settings=True,
    maintenance=share_of_methods(0.0),
)
"""The declared settings make a system compact its log. The drill calls the maintenance by itself."""


def _faults(situation: Situation) -> list[str] | None:
    """Require keys that the drill may own, and an adapter that says how to get snapshots."""
    if _DRILL in situation.options.named_faults:
        return [_DRILL] if situation.named else None
    declared, is_own = (
        situation.draft.declared,
        situation.draft.system.test.own_workload is not None,
    )
    has_keys = situation.options.workload in WRITE_ONCE_WORKLOADS and not is_own
    has_snapshots = declared is not None and (declared.maintenance or declared.settings)
    return [_DRILL] if has_keys and has_snapshots and situation.allows(_DRILL) else None


def _draw(faults: Sequence[str], situation: Situation) -> Drawn:
    """Choose as many trials as the run can afford, on three nodes."""
    situation = situation.with_nodes(3)
    costs, nodes = situation.choices.memory.costs or Costs(), situation.options.replicas
    trial_s = (WRITES + 6 * BATCH) * costs.operation_s + _TRIAL_S * nodes * costs.node_second_s
    trials = min(max(_TRIALS[0], round(costs.allowance_s(nodes) / trial_s)), _TRIALS[1])
    drawn = _PROFILE.draw(faults, situation)
    return replace(
        drawn,
        replicas=nodes,
        trials=trials,
        write_once_keys=drawn.write_once_keys and 3 * BATCH * trials,
        time_limit_s=drawn.time_limit_s and _SLACK * _TRIAL_S * trials,
    )


CATCHING_UP: Final = Recipe(
    name="catching up",
    faults=_faults,
    draw=_draw,
    length_min_s=2 * _TRIAL_S,
    named=lambda situation: [kind for kind in situation.named if kind.name == _DRILL],
)
"""For a snapshot that lacks something, has too much, or is installed wrongly."""
