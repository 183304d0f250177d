"""The recipe that gives a run to the drill for consensus."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from gong.harness.faults.drills.quorums import RESETS, STEPS
from gong.harness.planning.memory import RECIPE
from gong.harness.planning.named_faults import nemesis_with
from gong.harness.planning.recipe import Drawn, Recipe
from gong.harness.planning.recipes.profile import Profile, share_of_methods
from gong.harness.planning.situation import Situation

_DRILL: Final = "thin-quorums"
_NODES: Final = (5, 5, 3, 5)
"""The sizes of successive runs. Among three nodes, one too few for a majority is the leader alone."""
_TRIAL_S: Final = 10.0
"""The length of a trial if an election takes about a second."""
_SLACK: Final = 3
"""The time limit allows for slower elections. The run ends with its last trial."""
_PROFILE: Final = Profile(
    rate=(20, 30),
    length_s=(35, 45),
    clients_per_node=(12,),
    keys=(2, 3),
    adapts_to_transactions=True,
    maintenance=share_of_methods(0.0),  # without a majority, it would only fail
)
"""The rate is that before the first trial. Many requests hang, and each occupies a client."""


def _faults(situation: Situation) -> list[str] | None:
    """Require that the test allows all partitions, or names them or the drill."""
    drill = situation.registry[_DRILL]
    has_partitions = situation.names_all_faults and "partition" in situation.options.named_faults
    if drill in (*situation.named, *situation.allowed):
        return [_DRILL]
    return [_DRILL] if has_partitions and situation.available([drill]) else None


def _draw(faults: Sequence[str], situation: Situation) -> Drawn:
    """Choose the number of nodes, and as many trials as the run can afford."""
    runs = situation.choices.memory.tries(RECIPE)[THIN_QUORUMS.name]
    situation = situation.with_nodes(_NODES[runs % len(_NODES)])
    options, drawn = situation.options, _PROFILE.draw(faults, situation)
    if situation.names_all_faults and situation.required:
        drawn = replace(drawn, drawn_faults=())
    elif situation.names_all_faults:  # it stands in for the named partitions
        resets = situation.available([situation.registry[RESETS]])
        left_out = [f"-{kind.name}" for kind in resets if kind not in situation.named]
        drawn = replace(
            drawn, nemesis=(*nemesis_with([situation.registry[_DRILL]], options), *left_out)
        )
    trials = max(1, round((drawn.time_limit_s or options.time_limit_s) / _TRIAL_S))
    if drawn.time_limit_s is not None:
        drawn = replace(drawn, trials=trials, time_limit_s=_SLACK * _TRIAL_S * trials)
    if drawn.write_once_keys is not None:
        drawn = replace(drawn, write_once_keys=2 * options.replicas * STEPS * trials)
    return replace(drawn, replicas=options.replicas, clients=drawn.clients or options.clients)


THIN_QUORUMS: Final = Recipe(
    name="thin quorums",
    faults=_faults,
    draw=_draw,
    named=lambda situation: [kind for kind in situation.named if kind.name == _DRILL],
)
"""For bugs in replication that need several elections among nodes with different logs."""
