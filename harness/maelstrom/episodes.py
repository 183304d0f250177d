"""Plan the faults of `gong maelstrom test`.

Named faults follow Maelstrom's rhythm: a fault and a pause alternate, and the first starts early.
`all` and `swarm` are planned as in `gong run`.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import cycle
from random import Random
from typing import Final

from gong.harness.faults.fault import Kind, Need
from gong.harness.faults.kinds import KINDS
from gong.harness.faults.plan import Plan, PlannedFault
from gong.harness.faults.when import is_standing
from gong.harness.maelstrom.protocol.network import ABILITIES
from gong.harness.maelstrom.protocol.settings import Settings

PARTITION: Final = "partition"
BASIC: Final = (PARTITION, "kill", "kill-all", "pause", "slow", "lose", "duplicate", "reorder")
"""The faults that need neither a leader nor an event. Maelstrom has the first."""
_MET: Final = {Need.LEADER, Need.KILL, Need.PAUSE, Need.MESSAGES, Need.REQUESTS, *ABILITIES}
FAULTS: Final = tuple(
    dict.fromkeys([*BASIC, *(name for name, kind in KINDS.items() if {*kind.needs} <= _MET)])
)
"""The kinds that need nothing but processes and messages. `all` and `swarm` choose among them."""
_RING: Final = "partition-ring"
PARTITIONS: Final = ("partition-one", "partition-half", _RING)
"""Like Maelstrom's partitions, these cut links in both directions, and never those of clients."""


def left_out(settings: Settings) -> dict[str, str]:
    """Return the kinds that `all` and `swarm` leave out, each with the reason if it can be named.

    In Maelstrom, nodes never crash and messages are never duplicated, so correct nodes may rely on that.
    """
    reasons = {name: "" for name in KINDS if name not in FAULTS}
    reasons["duplicate"] = "Maelstrom never duplicates a message; name the fault to include it"
    if "kill" not in settings.nemesis:
        kills = [name for name in FAULTS if Need.KILL in KINDS[name].needs]
        reasons |= dict.fromkeys(kills, "if the nodes store their state, add kill to --faults")
    return {name: why for name, why in reasons.items() if name not in settings.nemesis}


def plan_faults(settings: Settings, random: Random, registry: Mapping[str, Kind] = KINDS) -> Plan:
    """Return the faults in rotation, or none if there are too few nodes for them."""
    choices = [
        _in_turn(kinds, random)
        for name in settings.nemesis
        if (kinds := kinds_of(name, settings, registry))
    ]
    if not choices:
        return ()
    limit_s = settings.time_limit_s
    # Each fault must get its turn, even if the interval is long compared with the run.
    mean_s = min(settings.nemesis_interval_s, limit_s / (3 * len(choices) - 2))
    plan: list[PlannedFault] = []
    start_s = random.uniform(0.1, 0.3) * mean_s
    while start_s < limit_s:
        length_s = min(random.uniform(0.5, 1.5) * mean_s, limit_s - start_s)
        kind = next(choices[len(plan) % len(choices)])
        plan.append(
            PlannedFault(
                kind=kind,
                start_s=round(start_s, 3),
                length_s=0.0 if registry[kind].is_momentary else round(length_s, 3),
                seed=random.randrange(2**31),
            )
        )
        start_s += length_s + random.uniform(0.5, 1.5) * mean_s
    return tuple(plan)


def _in_turn(kinds: Sequence[str], random: Random) -> Iterator[str]:
    """Repeat the kinds in a random order that does not start with the ring.

    A ring leaves all nodes connected through others, so a node that never retries survives it, and a
    short run has only one fault.
    """
    order = random.sample(kinds, len(kinds))
    return cycle(order[::-1] if order[0] == _RING else order)


def kinds_of(name: str, settings: Settings, registry: Mapping[str, Kind] = KINDS) -> list[str]:
    """Return the kinds of fault that a name stands for and that can affect this many nodes."""
    if name != PARTITION and name not in registry:
        return []
    # These affect even a single node, although `--faults all` leaves them out there.
    if name in {"kill-all", "power-cut-all"}:
        return [name]
    kinds = PARTITIONS if name == PARTITION else (name,)
    return [
        kind
        for kind in kinds
        if len(settings.nodes) >= registry[kind].nodes_min and not is_standing(registry[kind])
    ]
