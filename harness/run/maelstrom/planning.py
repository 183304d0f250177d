"""Plan faults in Maelstrom's rhythm: a fault and a pause alternate, and the first starts early."""

from collections.abc import Iterator, Sequence
from itertools import cycle
from random import Random
from typing import Final

from gong.harness.adapters.maelstrom.settings import KILLS, Settings
from gong.harness.faults.kinds import KINDS
from gong.harness.faults.plan import Plan, PlannedFault

PARTITION: Final = "partition"
FAULTS: Final = (PARTITION, *KILLS, "pause", "slow", "lose", "duplicate", "reorder")
"""The values of `--nemesis`. Maelstrom has the first."""
_RING: Final = "partition-ring"
_PARTITIONS: Final = ("partition-one", "partition-half", _RING)
"""Like Maelstrom's partitions, these cut links in both directions, and never those of clients."""


def plan_faults(settings: Settings, random: Random) -> Plan:
    """Return the faults in rotation, or none if there are too few nodes for them."""
    choices = [
        _in_turn(kinds, random) for name in settings.nemesis if (kinds := kinds_of(name, settings))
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
        plan.append(
            PlannedFault(
                kind=next(choices[len(plan) % len(choices)]),
                start_s=round(start_s, 3),
                length_s=round(length_s, 3),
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


def kinds_of(name: str, settings: Settings) -> list[str]:
    """Return the kinds of fault that a name stands for and that can affect this many nodes."""
    kinds = _PARTITIONS if name == PARTITION else (name,)
    return [kind for kind in kinds if len(settings.nodes) >= KINDS[kind].nodes_min]
