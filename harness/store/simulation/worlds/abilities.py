"""Adapt a scenario to a protocol by removing the features and faults that it does not support."""

from typing import Any, Final

from msgspec import structs

from gong.harness.store.simulation.worlds.world import CHANGES, OF_SHARDS, Kind, World
from gong.node.core.epaxos.messages import Recover
from gong.node.protocols import Protocol
from gong.node.protocols.parts import parts_of

_OF_LEADERS: Final = frozenset(
    {
        Kind.CUT_LEADERS,
        Kind.TRANSFER,
        Kind.STRAND_LEADER,
        Kind.SUSPEND_LEADER,
        Kind.USURP_LEADER,
        Kind.TURN_BACK,
    }
)


_HASTE: Final = (1, 4, 12)


def within(world: World, protocol: Protocol) -> World:
    """Return `world`, whose faults are not drawn yet, without features that `protocol` lacks."""
    parts = parts_of(protocol)
    lacks: dict[str, Any] = {}
    if not parts.takes_snapshots:
        lacks["snapshot_slots"] = 0
    if parts.obstacle is None:
        lacks["spares"] = 0
    if not protocol.has_leader:
        lacks["lease_ticks"] = 0
        # Without elections, this is how long replicas wait for each other. Short waits expose the
        # most bugs.
        lacks["election_ticks"] = max(3, world.election_ticks // _HASTE[world.seed % len(_HASTE)])
    return structs.replace(world, **lacks) if lacks else world


def applies_to(kind: Kind, protocol: Protocol) -> bool:
    """Whether this kind of fault applies to replicas of `protocol`."""
    if kind in CHANGES:
        return parts_of(protocol).obstacle is not None
    if kind in OF_SHARDS:
        return protocol.orders_sessions
    if kind is Kind.CASCADE:
        return Recover in parts_of(protocol).messages.values()
    if kind in (Kind.LOSE_DISK, Kind.EMPTY_JOURNAL):
        return parts_of(protocol).may_rejoin
    if kind is Kind.RESTORE_COPY:
        return bool(parts_of(protocol).vouches)
    if kind is Kind.OTHER_LEASES:
        return protocol.has_leader
    return protocol.has_leader or kind not in _OF_LEADERS


def message_kinds(protocol: Protocol, usual: tuple[str, ...]) -> tuple[str, ...]:
    """Return the essential message types: `usual` if the protocol has them, else its first."""
    names = [message.__name__ for _, message in sorted(parts_of(protocol).messages.items())]
    return usual if set(usual) <= set(names) else tuple(names[: len(usual)])
