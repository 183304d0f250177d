"""The recipes that give a run to one of the storage drills, and size it by what the system costs."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from gong.harness.faults.drills.storage import GROUPS, SoleWitness
from gong.harness.faults.drills.work import BATCH
from gong.harness.planning.costs import Costs
from gong.harness.planning.episodes.plans import FAILOVER_S
from gong.harness.planning.memory import RECIPE
from gong.harness.planning.named_faults import nemesis_with
from gong.harness.planning.recipe import Drawn, Recipe
from gong.harness.planning.recipes.profile import Profile, share_of_methods
from gong.harness.planning.situation import Situation
from gong.harness.workloads.write_once import WRITE_ONCE_WORKLOADS

_TRIALS: Final = (4, 60)
"""The first trial is a survey. If a run cannot afford a turn of each fault, the next one continues."""
_TIME_LIMIT_MIN_S: Final = 120.0
"""The survey and a slow restart must fit into a run with few trials."""
_LARGE: Final = 2
"""On gong's file system, a request with a large value costs about as much as this many others."""
_TRIAL_S: Final = 15.0
"""The time limit allows this for each trial. Most take far less, and the run ends with the last one."""
_WRITES_MAX: Final = 8000
"""That is about 60 MB. The history holds each value several times, and its check must load it."""
_OWN_WRITES_MAX: Final = 500
"""A longer history of a user's model might stay undecided."""
_SIZES: Final = 8
"""After so many runs of growing size, a search begins with a small one again."""
_IDLE_MAX_S: Final = 330.0
"""PostgreSQL's checkpoints and Redis's snapshots are five minutes apart."""
_PROFILE: Final = Profile(
    rate=(30, 50), length_s=(10, 10), clients_per_node=(4,), maintenance=share_of_methods(0.0)
)
"""The load before the first trial. The drill calls all of the maintenance by itself."""


def _faults(name: str, situation: Situation) -> list[str] | None:
    """Require that the test allows one of the drill's faults, or names one or the drill."""
    drill = situation.registry[name]
    assert isinstance(drill, type) and issubclass(drill, SoleWitness)  # noqa: PT018
    if drill not in situation.named and situation.length_max_s < _TRIAL_S:
        return None  # the run would end during the survey, which is no fault
    if drill in situation.named or (drill in situation.allowed and drill.faults()):
        return [name]
    has_faults = {*drill.faults()} & {*_named(situation)}
    return [name] if has_faults and situation.available([drill]) else None


def _draw_sole_witness(faults: Sequence[str], situation: Situation) -> Drawn:
    """Spend a run's allowance mostly on trials."""
    situation = _with_few_nodes(situation, SOLE_WITNESS.name)
    costs, nodes = situation.choices.memory.costs or Costs(), situation.options.replicas
    allowance_s = costs.allowance_s(nodes)
    writes = min(2 * SoleWitness.writes, allowance_s / 8 / (_LARGE * costs.operation_s))
    drawn = replace(_PROFILE, has_main_workload=True).draw(faults, situation)
    return _sized(drawn, situation, for_trials_s=allowance_s * 3 / 4, writes=writes, idle_s=0)


SOLE_WITNESS: Final = Recipe(
    name="sole witness",
    faults=partial(_faults, "sole-witness"),
    draw=_draw_sole_witness,
    named=lambda situation: [kind for kind in situation.named if kind.name == "sole-witness"],
)
"""For bugs in recovery and in the handling of disk errors, which other replicas would hide."""


def _draw_housekeeping(faults: Sequence[str], situation: Situation) -> Drawn:
    """Write more and wait longer in each further run."""
    situation = _with_few_nodes(situation, HOUSEKEEPING.name)
    memory, nodes = situation.choices.memory, situation.options.replicas
    costs = memory.costs or Costs()
    # The first run spends two parts on writes, one on waiting, and one on trials.
    part_s = costs.allowance_s(nodes) / 4
    grown_s = part_s * (1 + memory.tries(RECIPE)[HOUSEKEEPING.name] % _SIZES)
    idle_s = min(_IDLE_MAX_S, grown_s / (nodes * costs.node_second_s))
    writes = 2 * grown_s / (_LARGE * costs.operation_s)
    drawn = _PROFILE.draw(faults, situation)
    return _sized(drawn, situation, for_trials_s=part_s, writes=writes, idle_s=idle_s)


HOUSEKEEPING: Final = Recipe(
    name="housekeeping",
    # Only in virtual time are idle minutes cheap.
    faults=lambda each: _faults("housekeeping", each) if each.options.virtual_time else None,
    draw=_draw_housekeeping,
    named=lambda situation: [kind for kind in situation.named if kind.name == "housekeeping"],
)
"""For bugs in the snapshots, compactions and checkpoints that only much data or a timer causes."""


def _sized(
    drawn: Drawn, situation: Situation, *, for_trials_s: float, writes: float, idle_s: float
) -> Drawn:
    options, costs = situation.options, situation.choices.memory.costs or Costs()
    # An average trial has two starts, about six batches of requests, and a failover.
    trial_s = 2 * costs.start_s + 6 * BATCH * _LARGE * costs.operation_s
    trial_s += FAILOVER_S * options.replicas * costs.node_second_s
    trials = min(max(_TRIALS[0], round(for_trials_s / trial_s)), _TRIALS[1])
    is_own = situation.draft.system.test.own_workload is not None
    writes = max(BATCH, round(min(writes, _OWN_WRITES_MAX if is_own else _WRITES_MAX)))
    if _named(situation) and not situation.required:  # it stands in for the named faults
        wanted = {name for fault in _named(situation) for name in (fault, *GROUPS[fault])}
        others = [f"-{name}" for name in SoleWitness.optional if name not in wanted]
        drill = [situation.registry[name] for name in drawn.drawn_faults]
        nemesis = dict.fromkeys((*nemesis_with(drill, options), *others))
        drawn = replace(drawn, nemesis=tuple(nemesis), drawn_faults=())
    if drawn.write_once_keys is not None:
        drawn = replace(drawn, write_once_keys=writes + 3 * BATCH * trials)
    if drawn.time_limit_s is not None:
        length_s = max(_TIME_LIMIT_MIN_S, _TRIAL_S * trials, float(round(3 * idle_s)))
        drawn = replace(drawn, time_limit_s=length_s)
    return replace(drawn, replicas=options.replicas, trials=trials, drill_writes=writes)


def _bulk_faults(situation: Situation) -> list[str] | None:
    """Require a workload whose values gong may make large."""
    is_own = situation.draft.system.test.own_workload is not None
    has_values = situation.options.workload in WRITE_ONCE_WORKLOADS and not is_own
    return ["kill-after-bulk"] if has_values and situation.allows("kill-after-bulk") else None


def _draw_bulk(faults: Sequence[str], situation: Situation) -> Drawn:
    """Spend a run's allowance on writes, and more in each further run."""
    situation = _with_few_nodes(situation, BULK_DATA.name)
    memory, nodes = situation.choices.memory, situation.options.replicas
    costs = memory.costs or Costs()
    cpu_s = costs.allowance_s(nodes) * (1 + memory.tries(RECIPE)[BULK_DATA.name] % _SIZES)
    writes = min(_WRITES_MAX, round(cpu_s / costs.operation_s))
    drawn = _PROFILE.draw(faults, situation)
    return replace(
        drawn,
        replicas=nodes,
        trials=1,
        drill_writes=writes,
        write_once_keys=drawn.write_once_keys and writes,
        time_limit_s=drawn.time_limit_s and _TIME_LIMIT_MIN_S,
    )


BULK_DATA: Final = Recipe(
    name="bulk data", faults=_bulk_faults, draw=_draw_bulk, length_min_s=_TRIAL_S
)
"""For a compaction that loses data or brings old values back, even without a fault."""


def _with_few_nodes(situation: Situation, recipe: str) -> Situation:
    """A trial tests one node, so take three nodes and one in turn, if the system has these sizes."""
    is_odd = situation.choices.memory.tries(RECIPE)[recipe] % 2
    has_named = situation.names_all_faults or situation.required
    may_be_alone = not has_named and "network" not in situation.draft.given
    return situation.with_nodes(1 if is_odd and may_be_alone else 3)


def _named(situation: Situation) -> list[str]:
    """Return the faults at crash points that the test is limited to. A plain `kill` needs no disk."""
    named = {*situation.options.named_faults} - {"kill"} if situation.names_all_faults else set()
    return [fault for fault, groups in GROUPS.items() if not named.isdisjoint((fault, *groups))]
