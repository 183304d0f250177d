"""Add one operator's mistake to some scenarios, in addition to their other faults.

    empty-journal, lose-disk   a journal, directory or disk is lost; the replica restarts as usual
    restore-copy               an old copy of a data directory is restored
    edit-members               replicas are added to the configuration files but not the cluster
    late-member                a machine starts last, after others have lost their data
    other-leases               one configuration file has different timing
    mistype-protocol           one file names another protocol, in half the cases from the start
    mistype-data-dir           all files name another directory, which bootstraps a second cluster

In these scenarios, replicas without a journal determine their identity by asking their peers. All
other faults come after the mistake, because otherwise few of these clusters would ever bootstrap.

Only peers that have seen a replica's newer state can detect an old copy. When one is restored, the
other replicas therefore stay up and connected.
"""

from collections.abc import Callable, Iterable
from typing import Final

from msgspec import structs

from gong.harness.simulation.programs.draws import MILLION, Draws, Stream
from gong.harness.simulation.programs.rates import MS
from gong.harness.store.simulation.worlds.abilities import applies_to
from gong.harness.store.simulation.worlds.world import CHANGES, MISTAKES, Fault, Kind, Size, World
from gong.node.protocols import find_protocol

_CHANCE: Final = 15 * MILLION // 100

_CHANCE_OF_TYPO: Final = 5 * MILLION // 100
"""The probability of each kind of typo, among the scenarios without another mistake."""

_NUMBER: Final = 30_000
"""The fault number of the mistake."""

_HARMLESS: Final = frozenset({Kind.TRANSFER, Kind.CLIENT_CRASH, Kind.CLOCK_STEP, Kind.CLOCK_STROBE})
"""Faults that neither stop a replica nor lose a message."""

_OF_DISKS: Final = frozenset({Kind.LOSE_DISK, Kind.FLIP_BIT, Kind.FAIL_READ, Kind.FAIL_FSYNC})
"""Disk faults. The simulator tracks their damage for one cluster only."""

_LEASE_TICKS: Final = 20

_OTHERS_MAX: Final = 8
"""The maximum number of faults after the mistake."""


def with_mistake(world: World, draw: Stream, size: Size) -> World:
    """Return `world`, possibly with a mistake. Scenarios with coordinating shards get none."""
    protocol = find_protocol(world.protocol)
    kinds = [kind for kind in MISTAKES if kind in _MAKES and applies_to(kind, protocol)]
    if protocol.orders_sessions or not protocol.testing:
        return world
    if not draw.chance(_CHANCE):
        typos = Draws(world.seed).stream("typos")
        if typos.chance(_CHANCE_OF_TYPO):
            return _mistype(world, typos)
        is_mistyped = typos.chance(_CHANCE_OF_TYPO) and world.replicas > 1
        return _mistype_data_dir(world, typos) if is_mistyped else world
    kind = draw.choice(kinds)
    world = _founded(world)
    if size.replicas is None and kind in (Kind.LATE_MEMBER, Kind.EDIT_MEMBERS):
        # Use a cluster whose majority is two: three replicas, or one that is edited to three.
        is_alone = kind is Kind.EDIT_MEMBERS and draw.chance(MILLION // 2)
        world = _of(world, 1 if is_alone else 3)
    if world.replicas < 3 and kind is not Kind.EDIT_MEMBERS:
        return world
    return _MAKES[kind](world, draw)


def _founded(world: World) -> World:
    """Return the scenario with real bootstrapping and without membership changes."""
    faults = tuple(fault for fault in world.faults if fault.kind not in CHANGES)
    return structs.replace(world, is_founded=True, spares=0, faults=faults)


def _of(world: World, replicas: int) -> World:
    """Return the scenario with this many replicas, keeping only the faults that apply."""
    faults = tuple(
        fault
        for fault in world.faults
        if fault.kind is Kind.CLIENT_CRASH or max(fault.target, fault.other) <= replicas
    )
    return structs.replace(world, replicas=replicas, faults=faults)


def _mistake(world: World, kind: Kind, draw: Stream) -> Fault:
    at = draw.between(world.horizon // 8, world.horizon // 2)
    target = 1 + draw.below(world.replicas)
    return Fault(
        number=_NUMBER,
        kind=kind,
        at=at,
        target=target,
        other=1 + target % world.replicas,
        until=at + draw.between(100 * MS, world.horizon // 4),
    )


def _with(world: World, fault: Fault, others: Iterable[Fault]) -> World:
    """Schedule the mistake and then some of `others`. Bootstrapping needs all members up."""
    later = [other for other in others if other.at > fault.at][:_OTHERS_MAX]
    return structs.replace(world, faults=(fault, *later))


def _empty(world: World, draw: Stream) -> World:
    kind = draw.choice((Kind.EMPTY_JOURNAL, Kind.LOSE_DISK))
    return _with(world, _mistake(world, kind, draw), world.faults)


def _restore(world: World, draw: Stream) -> World:
    """Restore an old copy, in a scenario calm enough for the peers to detect it."""
    rates = structs.replace(
        world.rates, loss=0, duplicate=0, late=0, kind_loss=0, kind_late=0, sync_stall=0
    )
    world = structs.replace(world, rates=rates)
    fault = _mistake(world, Kind.RESTORE_COPY, draw)
    return _with(world, structs.replace(fault, amount=draw.below(2)), _harmless(world))


def _edit(world: World, draw: Stream) -> World:
    fault = _mistake(world, Kind.EDIT_MEMBERS, draw)
    return _with(structs.replace(world, spares=2), fault, world.faults)


def _late(world: World, draw: Stream) -> World:
    return _with(world, _mistake(world, Kind.LATE_MEMBER, draw), world.faults)


def _other_leases(world: World, draw: Stream) -> World:
    """Configure one replica with longer leases, and make clients read from deposed leaders."""
    lease_ticks = max(world.lease_ticks, _LEASE_TICKS)
    world = structs.replace(
        world,
        lease_ticks=lease_ticks,
        election_ticks=lease_ticks,
        heartbeat_ticks=3,
        reads_through_log=False,
        readers=max(world.readers, world.clients // 2),
        restless=world.clients // 2,
    )
    fault = _mistake(world, Kind.OTHER_LEASES, draw)
    until = fault.at + (world.horizon - fault.at) * 3 // 4
    fault = structs.replace(fault, until=until, amount=draw.below(2))
    return _with(world, fault, _harmless(world))


def _mistype(world: World, draw: Stream) -> World:
    world = _founded(world)
    fault = _mistake(world, Kind.MISTYPE_PROTOCOL, draw)
    if draw.chance(MILLION // 2):
        fault = structs.replace(fault, at=0, until=fault.until - fault.at)
    return _with(world, fault, world.faults)


def _mistype_data_dir(world: World, draw: Stream) -> World:
    world = _founded(world)
    others = [fault for fault in world.faults if fault.kind not in _OF_DISKS]
    return _with(world, _mistake(world, Kind.MISTYPE_DATA_DIR, draw), others)


def _harmless(world: World) -> list[Fault]:
    return [fault for fault in world.faults if fault.kind in _HARMLESS]


_MAKES: Final[dict[Kind, Callable[[World, Stream], World]]] = {
    Kind.EMPTY_JOURNAL: _empty,
    Kind.RESTORE_COPY: _restore,
    Kind.EDIT_MEMBERS: _edit,
    Kind.LATE_MEMBER: _late,
    Kind.OTHER_LEASES: _other_leases,
}
