"""Small limits, with which a short run reaches conditions that would otherwise need a long one."""

from dataclasses import replace
from typing import Final

from gong.harness.store.simulation.worlds.world import World
from gong.node.core.mdl import Limits
from gong.node.core.settings import Settings
from gong.node.protocols import find_protocol
from gong.node.state_machine.sessions import SESSIONS_MAX

_LITTLE: Final = {"operations_max": 12, "askers_max": 12, "message_tags_max": 2}
"""The fields of `Limits` in scenarios with small limits."""


def limited(settings: Settings, world: World) -> Settings:
    """Return `settings` with small batches, pipelines and queues, if the scenario says so."""
    if not world.has_small_limits:
        return settings
    return replace(
        settings,
        batch_commands_max=1,
        slots_in_flight_max=4,
        pending_max=4,
        report_entries_max=2,
    )


def sessions_max(world: World) -> int:
    """Return the session limit. A small limit is still enough for all clients at once.

    Only `World.sessions_max` makes it small for mdl, because forgetting a session that another shard may still ask
    about exceeds a bound of the protocol (docs/internals/mdl.md, "Bounds"). Without a leader, a
    client opens a session at each replica that it tries.
    """
    if world.sessions_max:
        return world.sessions_max
    protocol = find_protocol(world.protocol)
    if protocol.orders_sessions or not world.has_small_limits:
        return SESSIONS_MAX
    return world.clients * (1 if protocol.has_leader else world.replicas) + 2


def limits_of(world: World) -> Limits:
    """Return how long shards wait for each other, and for how many operations at once."""
    return Limits(
        ask_ticks=5,
        coordination_timeout_ticks=world.coordination_ticks,
        **(_LITTLE if world.has_small_limits else {}),
    )
