"""The recipes that give a run to one of the storage drills, and size it by what the system costs."""

from dataclasses import replace
from typing import ClassVar, Final

from gong.harness.faults.drills.bulk import KillAfterBulk
from gong.harness.faults.drills.storage import GROUPS, Housekeeping, SoleWitness
from gong.harness.faults.drills.work import BATCH
from gong.harness.planning.costs import Costs
from gong.harness.planning.episodes.plans import FAILOVER_S
from gong.harness.planning.memory import RECIPE
from gong.harness.planning.recipe import Drawn, Fixed, OfTheRest, Recipe
from gong.harness.planning.recipes.profile import Profile, share_of_methods
from gong.harness.planning.situation import Situation
from gong.harness.workloads.write_once import WRITE_ONCE_WORKLOADS

_TRIALS: Final = (1 + len(GROUPS), 60)
"""Even a costly system gets the survey and one turn of each fault."""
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


class SoleWitnesses(Recipe):
    """For bugs in recovery and in the handling of disk errors, which other replicas would hide."""

    name = "sole witness"
    drill: ClassVar[type[SoleWitness]] = SoleWitness
    profile = Profile(
        rate=(30, 50),
        length_s=(10, 10),
        clients_per_node=(4,),
        has_main_workload=True,
        maintenance=share_of_methods(0.0),
    )
    """The load before the first trial. The drill calls all of the maintenance by itself."""

    def suits(self, situation: Situation) -> bool:
        """Require that the test allows one of the drill's faults, or names one."""
        options, drill = situation.options, situation.registry[self.drill.name]
        assert isinstance(drill, type) and issubclass(drill, SoleWitness)  # noqa: PT018
        if options.nemesis_interval_s or options.max_unavailable_s:
            return False
        if options.named_faults == (drill.name,):
            return True
        if options.mixes_faults:
            return drill in situation.allowed and bool(drill.faults()) and not situation.named
        return bool({*drill.faults()} & {*_named(situation)} and situation.available([drill]))

    def share(self, situation: Situation) -> OfTheRest:
        """Take a larger part the more there is to test about storage."""
        if situation.options.replicas == 1:
            return OfTheRest(8)
        return OfTheRest(4 if situation.maintenance else 2)

    def draw(self, situation: Situation) -> Drawn:
        """Spend a run's allowance mostly on trials."""
        situation = _with_few_nodes(situation, self.name)
        costs, nodes = situation.choices.memory.costs or Costs(), situation.options.replicas
        allowance_s = costs.allowance_s(nodes)
        writes = min(2 * self.drill.writes, allowance_s / 8 / (_LARGE * costs.operation_s))
        return self._drawn(situation, for_trials_s=allowance_s * 3 / 4, writes=writes, idle_s=0)

    def _drawn(
        self, situation: Situation, *, for_trials_s: float, writes: float, idle_s: float
    ) -> Drawn:
        options, costs = situation.options, situation.choices.memory.costs or Costs()
        # An average trial has two starts, about six batches of requests, and a failover.
        trial_s = 2 * costs.start_s + 6 * BATCH * _LARGE * costs.operation_s
        trial_s += FAILOVER_S * options.replicas * costs.node_second_s
        trials = min(max(_TRIALS[0], round(for_trials_s / trial_s)), _TRIALS[1])
        is_own = situation.draft.system.test.own_workload is not None
        writes = max(BATCH, round(min(writes, _OWN_WRITES_MAX if is_own else _WRITES_MAX)))
        drawn = self.profile.draw([self.drill.name], situation)
        if _named(situation):
            wanted = {name for fault in _named(situation) for name in (fault, *GROUPS[fault])}
            others = [name for name in self.drill.optional if name not in wanted]
            exclusions = [name for name in options.nemesis if name.startswith("-")]
            nemesis = dict.fromkeys((self.drill.name, *exclusions, *(f"-{n}" for n in others)))
            drawn = replace(drawn, nemesis=tuple(nemesis), drawn_faults=())
        if drawn.write_once_keys is not None:
            drawn = replace(drawn, write_once_keys=writes + 3 * BATCH * trials)
        if drawn.time_limit_s is not None:
            drawn = replace(drawn, time_limit_s=max(_TRIAL_S * trials, float(round(3 * idle_s))))
        return replace(drawn, replicas=options.replicas, trials=trials, drill_writes=writes)


class RareHousekeeping(SoleWitnesses):
    """For bugs in the snapshots, compactions and checkpoints that only much data or a timer causes."""

    name = "housekeeping"
    drill: ClassVar[type[SoleWitness]] = Housekeeping
    after_runs = 4
    profile = replace(SoleWitnesses.profile, has_main_workload=False)

    def suits(self, situation: Situation) -> bool:
        """Require virtual time, in which idle minutes are cheap."""
        return situation.options.virtual_time and super().suits(situation)

    def share(self, situation: Situation) -> OfTheRest:
        """Take a third as much as the cheaper drill."""
        return OfTheRest(super().share(situation).weight / 3)

    def draw(self, situation: Situation) -> Drawn:
        """Write more and wait longer in each further run."""
        situation = _with_few_nodes(situation, self.name)
        memory, nodes = situation.choices.memory, situation.options.replicas
        costs = memory.costs or Costs()
        # The first run spends two parts on writes, one on waiting, and one on trials.
        part_s = costs.allowance_s(nodes) / 4
        grown_s = part_s * (1 + memory.tries(RECIPE)[self.name] % _SIZES)
        idle_s = min(_IDLE_MAX_S, grown_s / (nodes * costs.node_second_s))
        writes = 2 * grown_s / (_LARGE * costs.operation_s)
        return self._drawn(situation, for_trials_s=part_s, writes=writes, idle_s=idle_s)


class BulkData(Recipe):
    """For a compaction that loses data or brings old values back, even without a fault."""

    name = "bulk data"
    after_runs = 8
    profile = RareHousekeeping.profile

    def suits(self, situation: Situation) -> bool:
        """Require a workload whose values gong may make large."""
        is_own = situation.draft.system.test.own_workload is not None
        has_values = situation.options.workload in WRITE_ONCE_WORKLOADS and not is_own
        return situation.is_open and has_values and KillAfterBulk in situation.allowed

    def share(self, situation: Situation) -> Fixed:
        """Take more time with a single node, whose bugs are mostly in its storage."""
        return Fixed(0.12 if situation.options.replicas == 1 else 0.04)

    def draw(self, situation: Situation) -> Drawn:
        """Spend a run's allowance on writes, and more in each further run."""
        situation = _with_few_nodes(situation, self.name)
        memory, nodes = situation.choices.memory, situation.options.replicas
        costs = memory.costs or Costs()
        cpu_s = costs.allowance_s(nodes) * (1 + memory.tries(RECIPE)[self.name] % _SIZES)
        writes = min(_WRITES_MAX, round(cpu_s / costs.operation_s))
        drawn = self.profile.draw([KillAfterBulk.name], situation)
        return replace(
            drawn,
            replicas=nodes,
            trials=1,
            drill_writes=writes,
            write_once_keys=drawn.write_once_keys and writes,
            time_limit_s=_TRIAL_S * _TRIALS[0],
        )


def _with_few_nodes(situation: Situation, recipe: str) -> Situation:
    """A trial tests one node, so take three nodes and one in turn, if the system has these sizes."""
    is_odd = situation.choices.memory.tries(RECIPE)[recipe] % 2
    may_be_alone = not situation.named and "network" not in situation.draft.given
    return situation.with_nodes(1 if is_odd and may_be_alone else 3)


def _named(situation: Situation) -> list[str]:
    """Return the faults at crash points that the test has asked for. A plain `kill` needs no disk."""
    named = {*situation.options.named_faults} - {"kill"}
    return [fault for fault, groups in GROUPS.items() if not named.isdisjoint((fault, *groups))]
