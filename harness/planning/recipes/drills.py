"""Decide when a search may perform a drill, and give it as many trials as a run can afford.

The first run of a drill estimates the cost of a trial. Later runs take what the trials have really cost,
which includes the set-up and gong's file system. Each continues where the last one of its size has ended.
"""

from collections.abc import Callable, Sequence
from functools import partial
from math import inf
from typing import Final

from msgspec.structs import replace

from gong.harness.faults.coverage.handover import Handover
from gong.harness.faults.drills import storm, storm_steps
from gong.harness.faults.drills.catching_up import WRITES
from gong.harness.faults.drills.catching_up_crashes import CRASHES_MAX
from gong.harness.faults.drills.hold import USUAL_HOLD_S
from gong.harness.faults.drills.quorums import RESETS, STEPS
from gong.harness.faults.drills.storage import GROUPS, SoleWitness
from gong.harness.faults.drills.storm_aims import POWER_CUT
from gong.harness.faults.drills.work import BATCH, BULK_WRITES
from gong.harness.faults.fault import Kind
from gong.harness.planning.episodes.plans import FAILOVER_S
from gong.harness.planning.memory import LastDrill, by_subject
from gong.harness.planning.named_faults import nemesis_with
from gong.harness.planning.options import PartialOptions, without
from gong.harness.planning.recipes.profile import Profile
from gong.harness.planning.situation import Situation
from gong.harness.workloads.write_once import WRITE_ONCE_WORKLOADS

_TRIAL_S: Final = 10.0
"""The length of a trial with elections that take about a second. A time limit allows for much slower
ones, because the run ends with its last trial."""
_STORAGE_TRIAL_S, _STORAGE_RUN_S = 15.0, 120.0
"""The time limit for each trial, and for a run with few trials, a survey and a slow restart."""
_LARGE: Final = 2
"""On gong's file system, a request with a large value costs about as much as this many others."""
_WRITES_MAX: Final = 8000
"""That is about 60 MB. The history holds each value several times, and its check must load it."""
_OWN_WRITES_MAX: Final = 500
"""A longer history of a user's model might stay undecided."""
_SIZES: Final = 8
"""After so many runs of growing size, a search begins with a small one again."""
_BULK_ALLOWANCES: Final = 3
_IDLE_MAX_S: Final = 330.0
"""PostgreSQL's checkpoints and Redis's snapshots are five minutes apart."""
_WITH_SURVEY_MIN: Final = 6
"""The first of these trials is the survey, which injects nothing. With fewer, it would not pay off."""
_NEW_SURVEY_SHARE: Final = 1 / 3
"""The share of the runs that give up a survey in order to try other settings."""
_DISK_FACTOR: Final = 1.7
"""Every second storm has gong's disks, which make a trial cost about so many times as much."""
_OF_THE_REST: Final = 0.6
"""The trials of a storm differ widely in their cost, so a run is planned for this share of what is left."""
_STORM_STARTS: Final = 7
"""The restarts of an average trial. Fewer are counted if a start is cheap, because its estimate then
consists mostly of what a run costs anyway."""
_UNMEASURED_TRIALS: Final = 2
"""The trials of a storm before any run has finished. Each may cost ten times as much as on a small server."""
_before_trials: Final = partial(Profile, rate=(30, 50), length_s=10, clients=(4,), maintenance=0)
"""The load before the first trial. A drill calls the maintenance by itself."""


def named(drill: str) -> Callable[[Situation], list[Kind]]:
    """Return the `named` of the recipe that performs a drill."""
    return lambda situation: [kind for kind in situation.named if kind.name == drill]


def with_keys(situation: Situation) -> list[str]:
    """Return the possible workloads to which gong may add keys, beginning with the drawn one."""
    names = (situation.options.workload, *situation.draft.workloads)
    is_own = situation.draft.system.test.own_workload is not None
    return [] if is_own else [name for name in names if name in WRITE_ONCE_WORKLOADS]


def _trials(
    situation: Situation,
    operations: int,
    seconds: float,
    *,
    most: int,
    starts: int = 0,
    factor: float = 1.0,
    limit_s: float = inf,
) -> int:
    """Return how many trials of this size a run can afford. Only a costly start is worth more than `most`.

    A trial costs `factor` times as much as in the last run, and all may take the CPU time `limit_s`.
    """
    costs, nodes = situation.choices.memory.costs, situation.options.nodes
    trial_s = costs.of(operations=operations, starts=starts, node_seconds=nodes * seconds)
    if last := situation.last_drill:
        trial_s = factor * last.trial_s or trial_s
    affordable = round(min(costs.allowance_s(nodes), limit_s) / trial_s)
    useful = min(affordable, most, situation.assignment.trials_max or affordable)
    if costs.has_costly_start(nodes):
        useful = round(costs.repetitions(nodes, cpu_s=trial_s, seconds=seconds))
    # A trial may miss its aim, and the search is undecided if a named drill has had no effect.
    return max(2 if situation.required else 1, useful)


def _sized(
    drawn: PartialOptions, situation: Situation, trials: int, *, length_s: float, keys: int
) -> PartialOptions:
    """Replace the length and the number of new keys, unless they are fixed and so were not drawn."""
    last = situation.last_drill
    sizes = PartialOptions(time_limit_s=length_s, write_once_keys=keys)
    common = PartialOptions(trials=trials)
    common["handover"] = last.handover.without_survey() if last else None
    return common | drawn | without(sizes, sizes.keys() - drawn.keys())


def _standing_in(drill: str, left_out: Sequence[str], situation: Situation) -> PartialOptions:
    """If the test has only named faults, limit the drill to their effects."""
    if not situation.names_all_faults or situation.required:
        return {}
    names = nemesis_with([situation.registry[drill]], situation.options)
    return {"faults": tuple(dict.fromkeys((*names, *(f"-{name}" for name in left_out))))}


def of_quorums(situation: Situation) -> list[str] | None:
    """Require that the test allows all partitions, or names them or the drill."""
    drill = situation.registry["thin-quorums"]
    has_partitions = situation.names_all_faults and "partition" in situation.options.named_faults
    is_allowed = drill in (*situation.named, *situation.allowed)
    return [drill.name] if is_allowed or (has_partitions and situation.available([drill])) else None


def thin_quorums(faults: Sequence[str], situation: Situation) -> PartialOptions:
    """Spend the allowance on trials."""
    # Many requests hang, and each occupies a client.
    profile = _before_trials(rate=(20, 30), clients=(12,), keys=(2, 3), fits_transactions=True)
    resets = situation.available([situation.registry[RESETS]])
    left_out = [kind.name for kind in resets if kind not in situation.named]
    drawn = profile(faults, situation) | _standing_in(faults[0], left_out, situation)
    trials = _trials(situation, 25 * STEPS, _TRIAL_S, most=4)  # one of each style
    keys = 2 * situation.options.nodes * STEPS * trials
    return _sized(drawn, situation, trials, length_s=3 * _TRIAL_S * trials, keys=keys)


def of_storms(situation: Situation) -> list[str] | None:
    """Require replicas, and two kinds of fault that can overlap, unless the test names the drill."""
    drill = situation.registry["storm"]
    if drill in situation.named:
        return [drill.name]
    is_allowed = drill in situation.allowed
    if situation.names_all_faults:
        is_allowed = bool(situation.available([drill]))
    is_useful = situation.options.nodes > 1 and len(_kinds_of_storms(situation)) > 1
    return [drill.name] if is_allowed and is_useful else None


def _kinds_of_storms(situation: Situation) -> tuple[str, ...]:
    """Return the kinds that the test allows or names. Only a run in virtual time has clocks to move."""
    drill = situation.registry["storm"]
    assert isinstance(drill, type) and issubclass(drill, storm.Storm)  # noqa: PT018
    names = {kind.name for kind in (*situation.allowed, *situation.named)}
    if drill in situation.named:
        names.update(drill.usual_kinds())
    if "partition" in names:
        names |= {*storm_steps.SHAPES} - {*drill.left_out}
    if not situation.options.virtual_time:
        names.discard("clock-jump")
    return tuple(kind for kind in storm_steps.KINDS if kind in names)


def storms(faults: Sequence[str], situation: Situation) -> PartialOptions:
    """Spend the allowance on trials, and tell the drill which kinds of fault it may draw."""
    profile = _before_trials(rate=(10, 20), clients=(12,), keys=(1, 2), fits_transactions=True)
    drawn = profile(faults, situation) | _standing_in(faults[0], (), situation)
    has_disks, factor = False, 1.0
    if situation.turn and _may_watch_files(situation):
        has_disks = situation.turn % 2 == 1
        factor = _DISK_FACTOR if has_disks else 1 / _DISK_FACTOR
    costs = situation.choices.memory.costs
    # At the limit of its search, a run is cancelled without a check of its trials.
    limit_s = _OF_THE_REST * costs.room.rest_s
    starts = _STORM_STARTS if costs.has_costly_start(situation.options.nodes) else 3
    most = 20 if costs.runs else _UNMEASURED_TRIALS
    operations, seconds = 15 * storm_steps.STEPS, 2 * _TRIAL_S
    trials = _trials(
        situation, operations, seconds, starts=starts, most=most, factor=factor, limit_s=limit_s
    )
    keys, length_s = 4 * storm_steps.STEPS * trials, 9 * _TRIAL_S * trials + USUAL_HOLD_S
    drawn = _sized(drawn, situation, trials, length_s=length_s, keys=keys)
    kinds = _kinds_of_storms(situation)
    if has_disks:
        drawn["watches_files"] = True
        if situation.allows("power-cut", "power-cut-all"):  # a storm may hit each node in turn
            kinds += (POWER_CUT,)
    drawn["handover"] = replace(drawn["handover"] or Handover(), storm_kinds=kinds)
    return drawn


def _may_watch_files(situation: Situation) -> bool:
    """Require that the test allows kills at crash points, or names the storm and does not exclude them."""
    points = situation.registry["crash-points"]
    if situation.registry["storm"] not in situation.named or situation.options.mixes_faults:
        return situation.allows(points.name)
    return bool(situation.available([points]))


def of_snapshots(situation: Situation) -> list[str] | None:
    """Require keys that the drill may own."""
    drill = situation.registry["catching-up"]
    is_useful = drill in situation.allowed and not without_snapshots(situation)
    return [drill.name] if is_useful or drill in situation.named else None


def without_snapshots(situation: Situation) -> dict[str, str]:
    """Return the drill with a remedy if the options allow it, but the test lacks something for it."""
    drill = situation.registry["catching-up"]
    if drill in situation.named or drill not in situation.allowed:
        return {}
    if situation.draft.declared and with_keys(situation):
        return {}
    return {drill.name: f"to test snapshots, pass --faults all,{drill.name}"}


def expects_snapshots(situation: Situation) -> bool:
    """Return whether the test names `catching-up`, or its adapter says how to get snapshots."""
    declared = situation.draft.declared
    is_named = situation.registry["catching-up"] in situation.named
    return is_named or bool(declared and (declared.maintenance or declared.settings))


def catching_up(faults: Sequence[str], situation: Situation, starts: int = 0) -> PartialOptions:
    """Take the settings with which the nodes compact their logs."""
    drawn = _before_trials(rate=(10, 20), clients=(6,), has_all_settings=True)(faults, situation)
    operations, most = WRITES + 6 * BATCH, 10  # two trials of each style
    trials = _trials(situation, operations, _TRIAL_S, most=most, starts=starts)
    length_s = 4 * _TRIAL_S * trials + USUAL_HOLD_S
    return _sized(drawn, situation, trials, length_s=length_s, keys=3 * BATCH * trials)


def of_snapshot_crashes(situation: Situation) -> list[str] | None:
    """Require what `catching-up` does, and that the test allows kills at crash points."""
    drill = situation.registry["catching-up-crashes"]
    is_allowed = situation.allows(drill.name, "catching-up", "crash-points", "kill")
    is_useful = is_allowed and of_snapshots(situation)
    return [drill.name] if is_useful or drill in situation.named else None


def snapshot_crashes(faults: Sequence[str], situation: Situation) -> PartialOptions:
    """Tell the drill which file operations the earlier runs have had."""
    handover = Handover(focus=situation.assignment.focus)
    return catching_up(faults, situation, starts=CRASHES_MAX // 2) | {"handover": handover}


def of_storage(name: str, situation: Situation) -> list[str] | None:
    """Require that the test allows one of the drill's faults, or names one or the drill."""
    drill = situation.registry[name]
    assert isinstance(drill, type) and issubclass(drill, SoleWitness)  # noqa: PT018
    if drill not in situation.named and situation.length_max_s < _STORAGE_TRIAL_S:
        return None  # the run would end during the survey, which is no fault
    if drill in situation.named or (drill in situation.allowed and drill.faults()):
        return [name]
    has_faults = {*drill.faults()} & {*_named_at_points(situation)}
    return [name] if has_faults and situation.available([drill]) else None


def sole_witness(faults: Sequence[str], situation: Situation) -> PartialOptions:
    """Spend the allowance on trials. Most runs take over a survey, and the settings that it had."""
    choices, last = situation.choices, situation.last_drill
    drawn = _before_trials()(faults, situation)
    # An average trial has two starts, about nine batches of requests, and a failover.
    trials = _trials(situation, 9 * BATCH * _LARGE, FAILOVER_S, starts=2, most=60)
    if (
        last
        and _has_suitable_survey(last, situation)
        and choices.random.random() >= _NEW_SURVEY_SHARE
    ):
        drawn |= situation.draft.repeat(last.choices) | {"handover": last.handover}
    else:
        trials = max(_WITH_SURVEY_MIN, round(trials * 3 / 4))
    writes = min(2 * SoleWitness.writes, _writes(situation, 1 / 5) / _LARGE)
    drawn = _at_points(drawn, situation, max(2, trials), writes, idle_s=0)
    drawn["handover"] = replace(drawn["handover"] or Handover(), focus=situation.assignment.focus)
    return drawn


def _has_suitable_survey(last: LastDrill, situation: Situation) -> bool:
    """The crash points depend on the workload and the settings, which the search may have assigned."""
    workloads = by_subject(last.choices).get("workload", {})
    is_alike = workloads.get(situation.options.workload, True) and not situation.assignment.settings
    return bool(last.handover.amounts) and is_alike


def housekeeping(faults: Sequence[str], situation: Situation) -> PartialOptions:
    """Spend the allowance mostly on writes and on waiting, and more in each further run."""
    growth = 1 + situation.turn % _SIZES
    costs, nodes = situation.choices.memory.costs, situation.options.nodes
    idle_s = min(_IDLE_MAX_S, growth / 4 * costs.allowance_s(nodes) / (nodes * costs.node_second_s))
    trials = _trials(situation, 36 * BATCH * _LARGE, 4 * FAILOVER_S, starts=8, most=60)
    trials = max(trials, min(growth * trials, 60))
    # The trials write as much again in order to reach the points of the survey.
    drawn, writes = _before_trials()(faults, situation), _writes(situation, growth / 3) / _LARGE
    return _at_points(drawn, situation, 1 + max(2, trials), writes, idle_s=idle_s)


def bulk_data(faults: Sequence[str], situation: Situation) -> PartialOptions:
    """Spend several allowances on writes, and more in each further run."""
    affordable = round(_writes(situation, _BULK_ALLOWANCES + situation.turn % _SIZES))
    # A run that is cut down reaches no deep compaction, and several of them do not add up.
    writes = min(_WRITES_MAX, max(BULK_WRITES, affordable))
    drawn = _before_trials()(faults, situation) | {"drill_writes": writes}
    return _sized(drawn, situation, 1, length_s=_STORAGE_RUN_S, keys=writes)


def _writes(situation: Situation, allowances: float) -> float:
    """Return how many writes so many runs can afford. A read follows every second write."""
    costs = situation.choices.memory.costs
    return allowances * costs.allowance_s(situation.options.nodes) / (1.5 * costs.operation_s)


def _at_points(
    drawn: PartialOptions, situation: Situation, trials: int, writes: float, *, idle_s: float
) -> PartialOptions:
    is_own = situation.draft.system.test.own_workload is not None
    writes = max(BATCH, round(min(writes, _OWN_WRITES_MAX if is_own else _WRITES_MAX)))
    wanted = {name for fault in _named_at_points(situation) for name in (fault, *GROUPS[fault])}
    left_out = [name for name in SoleWitness.optional if name not in wanted]
    drawn |= _standing_in(drawn["drawn_faults"][0], left_out, situation) | {"drill_writes": writes}
    length_s = max(_STORAGE_RUN_S, _STORAGE_TRIAL_S * trials, float(round(3 * idle_s)))
    return _sized(drawn, situation, trials, length_s=length_s, keys=writes + 3 * BATCH * trials)


def faults_at_points(situation: Situation) -> list[str]:
    """Return the faults that the storage drills may inject."""
    drill = situation.registry["sole-witness"]
    assert isinstance(drill, type) and issubclass(drill, SoleWitness)  # noqa: PT018
    return _named_at_points(situation) or drill.faults()


def _named_at_points(situation: Situation) -> list[str]:
    """Return the faults at crash points that the test is limited to. A plain `kill` needs no disk."""
    names = {*situation.options.named_faults} - {"kill"} if situation.names_all_faults else set()
    return [fault for fault, groups in GROUPS.items() if not names.isdisjoint((fault, *groups))]
