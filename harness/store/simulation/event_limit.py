"""The limit on the events of one run.

In a storm of messages, virtual time advances so slowly that the run would never reach its end.
"""

from typing import Final

from gong.harness.store.simulation.worlds.world import World

# Ordinary runs take up to 25 events for each operation and replica, and a few thousand for ticks.
_PER_REPLICA: Final = 200_000
_PER_OPERATION_AND_REPLICA: Final = 250


def events_max(world: World) -> int:
    """Return the number of events, or of task steps, after which a run is given up."""
    replicas = (world.replicas + world.spares) * world.shards
    return replicas * (_PER_REPLICA + _PER_OPERATION_AND_REPLICA * world.operations)
