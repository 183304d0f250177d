"""The recipe that gives a run to the drill for consensus."""

from dataclasses import replace
from typing import Final

from gong.harness.faults.drills import quorums
from gong.harness.faults.fault import Role
from gong.harness.planning.memory import RECIPE
from gong.harness.planning.recipe import Drawn, OfTheRest, Recipe
from gong.harness.planning.recipes.profile import Profile, share_of_methods
from gong.harness.planning.situation import Situation

_DRILL: Final = quorums.ThinQuorums
_NODES: Final = (5, 5, 3, 5)
"""The sizes of successive runs. Among three nodes, one too few for a majority is the leader alone."""
_TRIAL_S: Final = 10.0
"""The length of a trial if an election takes about a second."""
_SLACK: Final = 3
"""The time limit allows for slower elections. The run ends with its last trial."""


class ThinQuorums(Recipe):
    """For bugs in replication that need several elections among nodes with different logs."""

    name = "thin quorums"
    profile = Profile(
        rate=(20, 30),
        length_s=(35, 45),
        clients_per_node=(12,),
        keys=(2, 3),
        adapts_to_transactions=True,
        maintenance=share_of_methods(0.0),  # without a majority, it would only fail
    )
    """The rate is that before the first trial. Many requests hang, and each occupies a client."""

    def suits(self, situation: Situation) -> bool:
        """Require that the test allows all partitions, or names them or the drill."""
        options, drill = situation.options, situation.registry[_DRILL.name]
        if options.nemesis_interval_s or options.max_unavailable_s:
            return False
        if options.named_faults == (drill.name,):
            return True
        if options.mixes_faults:
            return drill in situation.allowed and not situation.named
        return options.named_faults == (drill.variant_of,) and bool(situation.available([drill]))

    def share(self, situation: Situation) -> OfTheRest:
        """Take less time if the system may have no elections."""
        has_leader = situation.in_mix(lambda kind: kind.role is Role.LEADER)
        return OfTheRest(2 if has_leader or not situation.mix else 0.5)

    def draw(self, situation: Situation) -> Drawn:
        """Choose the number of nodes, and as many trials as the run can afford."""
        runs = situation.choices.memory.tries(RECIPE)[self.name]
        situation = situation.with_nodes(_NODES[runs % len(_NODES)])
        options, drawn = situation.options, self.profile.draw([_DRILL.name], situation)
        if options.named_faults == (_DRILL.variant_of,):
            resets = situation.available([situation.registry[quorums.RESETS]])
            drawn = replace(drawn, nemesis=(_DRILL.name, *(f"-{kind.name}" for kind in resets)))
        elif not options.mixes_faults:  # the user has named the drill
            drawn = replace(drawn, drawn_faults=())
        trials = max(1, round((drawn.time_limit_s or options.time_limit_s) / _TRIAL_S))
        if drawn.time_limit_s is not None:
            drawn = replace(drawn, trials=trials, time_limit_s=_SLACK * _TRIAL_S * trials)
        if drawn.write_once_keys is not None:
            drawn = replace(drawn, write_once_keys=2 * options.replicas * quorums.STEPS * trials)
        return replace(drawn, replicas=options.replicas, clients=drawn.clients or options.clients)
