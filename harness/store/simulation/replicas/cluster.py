"""Run replicas as programs on simulated hosts, and check why they stop.

    open_replica(...) on host "replica 1", its disk, its clock        unchanged, as in production
    open_process(...) on host "machine 1"                             one replica of each shard

A process that stops because its disk failed is restarted without rebooting the machine, so it still
sees the bytes that a failed fsync lost. A process that stops for any other reason has a bug, which
ends the run. A fault on a machine affects all of its replicas.
"""

from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from copy import copy
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, Final

import trio

from gong.harness.simulation.programs import Host, Life, Simulation
from gong.harness.simulation.programs.clocks import HostClock
from gong.harness.simulation.programs.draws import StreamRandom
from gong.harness.simulation.programs.durability import SimulatedDisk
from gong.harness.simulation.programs.rates import MS
from gong.harness.store.simulation.cluster import RESTART_AFTER_STOP, SimulatedCluster
from gong.harness.store.simulation.judging.outcome import FailureKind
from gong.harness.store.simulation.judging.watching import COMPARED, CountingStore
from gong.harness.store.simulation.protocols import mutant_of, protocol_of
from gong.harness.store.simulation.replicas.configuration import (
    config_of,
    first_config,
    host_name,
)
from gong.harness.store.simulation.replicas.probes import Probes
from gong.harness.store.simulation.replicas.second_cluster import open_in_second_cluster
from gong.harness.store.simulation.worlds.world import Fault, Kind, World
from gong.node.config import ClusterConfig
from gong.node.core.interface import Core
from gong.node.errors import Diverged, NoSpace, OldCopy, Removed, StorageError, TurnedAway
from gong.node.protocols.parts import parts_of
from gong.node.runtime.bootstrap.founding import find_identity
from gong.node.runtime.bootstrap.rollback_guard import Remembered
from gong.node.runtime.hosting import open_process
from gong.node.runtime.network.heard_states import hard_state_of
from gong.node.runtime.replica import Replica, open_replica
from gong.node.types import ReplicaId
from gong.node.wire.messages import HardState

LOOK_EVERY: Final = 50 * MS


@dataclass(frozen=True)
class _Wiped:
    """Stands for a replica that has lost all its state."""

    number: ReplicaId
    core: None = None
    store: CountingStore = field(default_factory=CountingStore)


class Cluster(SimulatedCluster):
    """The replicas of one run."""

    def __init__(self, world: World, simulation: Simulation, probes: Probes) -> None:
        """`probes` creates the cores, and knows the latest one of each replica."""
        groups = probes.groups
        super().__init__(
            world,
            groups,
            probes.orders,
            agenda=simulation.agenda,
            trace=simulation.trace,
            effects=simulation.effects,
        )
        self.simulation: Final = simulation
        self.config: Final[ClusterConfig] = config_of(world, groups)
        self._first_config: Final = first_config(self.config, groups)
        self.strangers: Final = [member for member in self.absent if not self._is_first(member)]
        """The non-members that run only because an operator writes them into the configuration."""
        self.files: Final = {
            member: self._first_config if self._is_first(member) else self.config
            for member in self.members
            if member not in self.absent
        }
        """The configuration of each replica. A replica without one has not been set up yet."""
        self.hosts: Final = {m: simulation.host(host_name(m, world)) for m in self.members}
        self.residents: Final[dict[Host, tuple[ReplicaId, ...]]] = {
            host: tuple(member for member in self.members if self.hosts[member] is host)
            for host in self.hosts.values()
        }
        """The replicas on each machine."""
        self.running: Final[dict[ReplicaId, Replica]] = {}
        """The replicas that have opened their journals and are serving."""
        self.frozen: Final[dict[ReplicaId, None]] = {}
        """The replicas that are down permanently, and take no part in the liveness phase."""
        self._struck_lately: dict[Host, dict[Kind, None]] = {}
        """Damage done while replicas were opening their journals, which they may not have noticed.
        """
        self.failed: Final = trio.Event()
        self.wiped: Final[dict[ReplicaId, None]] = {}
        """The replicas that lost their directories and have not yet rejoined."""
        self._began_with: Final[dict[ReplicaId, HardState | None]] = {}
        """Each replica's hard state at the start of its latest incarnation."""
        self._newest: Final[dict[Host, dict[Path, bytes]]] = {}
        """The contents of each disk before an old copy was restored."""
        self._cores = probes.cores
        self._core = probes.make_core
        self._mutant = mutant_of(world)

    def _is_first(self, member: ReplicaId) -> bool:
        """Whether a replica is a member from the beginning."""
        return member in self._group_of[member].members

    def core(self, member: int) -> Core[Any, Any] | None:
        """Return a replica's core, if the replica is serving."""
        return self._cores[ReplicaId(member)] if member in self.running else None

    def host(self, member: int) -> Host:
        """Return the machine of a replica."""
        return self.hosts[ReplicaId(member)]

    def clock(self, member: int) -> HostClock:
        """Return the clock of a replica's machine."""
        return self.host(member).clock

    def disk(self, member: int) -> SimulatedDisk:
        """Return the disk of a replica's machine."""
        return self.host(member).stored

    def is_up(self, member: int) -> bool:
        """Whether the replica's process is running."""
        return self.host(member).is_up

    def crash(self, member: int, why: str) -> None:
        """Cut the power of a replica's machine, unless it is down."""
        if self.is_up(member):
            self.crashes += 1
            self.host(member).crash(why)

    def pause(self, fault: Fault, member: int) -> None:
        """Pause a replica's machine until the fault ends."""
        self.host(member).pause(name_of(fault))
        self.agenda.at(fault.until, partial(self.host(member).resume, name_of(fault)))

    def cut(self, fault: Fault, links: list[tuple[int, int]]) -> None:
        """Cut these links until `mend`, except those within a machine."""
        name, kind = name_of(fault), fault.kind.value
        for source, target in links:
            one, other = host_name(source, self.world), host_name(target, self.world)
            if one != other:
                self.simulation.cut(one, other, both_ways=False, name=name, kind=kind)

    def mend(self, fault: Fault) -> None:
        """Heal the cuts of a fault."""
        self.simulation.mend(name_of(fault))

    def transfer(self, leader: int, to: int) -> None:
        """Ask a leader to transfer leadership."""
        replica = self.running.get(ReplicaId(leader))
        if replica is not None:
            replica.transfer(ReplicaId(to))

    def start_all(self) -> None:
        """Start every replica for the first time."""
        for residents in self.residents.values():
            self.start(residents[0])

    def start(self, member: int) -> None:
        """Start the machine of a replica, unless it is up."""
        host = self.host(member)
        is_there = member in self.files and member not in self.frozen
        if is_there and not host.is_up and self.failure is None:
            self._struck_lately[host] = {}
            for resident in self.residents[host]:
                self.running.pop(resident, None)  # the previous incarnation may still be ending

            async def serve(life: Life) -> None:
                await self._serve(life)

            host.start(serve)

    def freeze(self, host: Host) -> None:
        """Stop a machine permanently."""
        self.frozen.update(dict.fromkeys(self.residents[host]))
        if host.is_up:
            host.crash("frozen")

    def fail(self, kind: FailureKind, rule: str, what: str) -> None:
        """Remember what went wrong first, and end the run."""
        super().fail(kind, rule, what)
        self.failed.set()

    def may_damage(self, host: Host) -> bool:
        """Whether the atlas allows damage to every replica on the machine."""
        return all(self.group_of(m).atlas.allows(m) for m in self.residents[host])

    def damaged(self, host: Host, kind: Kind) -> None:
        """Record that a disk was damaged or will fail at its next use."""
        for member in self.residents[host]:
            self.group_of(member).atlas.struck(member, kind)
        if host.is_up and any(member not in self.running for member in self.residents[host]):
            self._struck_lately[host][kind] = None

    def is_gone(self, host: Host) -> bool:
        """Whether a disk is damaged permanently."""
        return any(self.group_of(m).atlas.is_gone(m) for m in self.residents[host])

    def may_wipe(self, host: Host) -> bool:
        """Whether every replica on the machine could lose its directory and then rejoin."""
        return self.may_damage(host) and all(
            len(self.group_of(member).members) >= 3 and member in self.group_of(member).members
            for member in self.residents[host]
        )

    def wipe(self, host: Host, *, leaves_snapshots: bool = False) -> None:
        """Give a stopped machine an empty disk, or only empty its journals."""
        if leaves_snapshots:
            host.stored.empty("journal")
        else:
            host.stored.wipe()
        if not any(member in self.wiped for member in self.residents[host]):
            self.agenda.after(LOOK_EVERY, lambda: self._note_rejoined(host))
        for member in self.residents[host]:
            self.wiped[member] = None
            self.group_of(member).atlas.replaced(member)
            self.group_of(member).invariants.on_disk_lost(_Wiped(member))

    def copy_of(self, host: Host) -> dict[Path, bytes]:
        """Return a copy of the replicas' directories, without the files next to them."""
        directories = {self.config.journal_path(member).parent for member in self.residents[host]}
        return {
            path: data
            for path, data in host.stored.image().items()
            if not directories.isdisjoint(path.parents)
        }

    def put_back(self, host: Host, copied: dict[Path, bytes]) -> None:
        """Restore an old copy of the replicas' directories on a stopped machine."""
        self._newest[host] = newest = host.stored.image()
        replaced = self.copy_of(host)
        beside = {path: data for path, data in newest.items() if path not in replaced}
        host.stored.put_back(copied | beside)
        for member in self.residents[host]:
            self.group_of(member).atlas.replaced(member)
            self.group_of(member).invariants.on_disk_lost(_Wiped(member))

    def _make_up_for(self, host: Host) -> None:
        """Repair an old copy in the way that the log message tells the operator to."""
        if host.is_up or self.failure is not None:
            return
        if parts_of(protocol_of(self.world)).may_rejoin:
            self.wipe(host)
        elif any(self._has_voted(member) for member in self.residents[host]):
            self.freeze(host)  # its votes are split between the two directories
        else:
            host.stored.put_back(self._newest[host])
            for member in self.residents[host]:
                self.group_of(member).atlas.made_good(member)
        self.start(self.residents[host][0])

    def _has_voted(self, member: ReplicaId) -> bool:
        """Whether a replica's hard state changed in its latest incarnation."""
        core = self._cores.get(member)
        return (
            core is not None
            and member in self._began_with
            and hard_state_of(core.status()) != self._began_with[member]
        )

    def correct(self) -> None:
        """Correct all configuration files, and stop the replicas that were using a wrong one."""
        for member in self._group_of:
            if self._is_first(member) and self.files.get(member) not in (
                self._first_config,
                self.config,
            ):
                self.files[member] = self._first_config
                if self.hosts[member].is_up:
                    self.hosts[member].crash("corrected")

    def _note_rejoined(self, host: Host) -> None:
        """Poll until the wiped replicas have rejoined durably, and then update the atlas."""
        for member in self.residents[host]:
            status = self.status(member)
            votes = status is not None and not status.is_rejoining
            if member in self.wiped and votes and not host.stored.longest_unsynced:
                del self.wiped[member]
                self.group_of(member).atlas.made_good(member)
                self.effects["rejoined"] += 1
        if any(member in self.wiped for member in self.residents[host]):
            self.agenda.after(LOOK_EVERY, lambda: self._note_rejoined(host))

    async def _serve(self, life: Life) -> None:
        host = life.host
        try:
            async with self._open(host, life):
                self._on_started(life)
                await trio.sleep_forever()
        except StorageError as error:
            if not life.is_over:
                self._on_stopped(host, error)
        except TurnedAway as error:
            if not life.is_over:
                self._on_turned_away(host, error)
        except Removed:
            if not life.is_over:
                self._on_removed(host)
        except Exception as error:
            if not life.is_over:
                rule = f"{_innermost(error)} in the code"
                self.fail(
                    FailureKind.INVARIANT,
                    COMPARED if isinstance(error, Diverged) else rule,
                    f"{host.name}: {error!r}",
                )
        finally:
            if host.life in (life, None):
                for member in self.residents[host]:
                    self.running.pop(member, None)

    def _open(self, host: Host, life: Life) -> AbstractAsyncContextManager[object]:
        residents = self.residents[host]
        open_one = partial(self._open_replica, life=life)
        return (
            open_process(residents, open_one)
            if self.world.shared_machines
            else open_one(residents[0])
        )

    @asynccontextmanager
    async def _open_replica(self, member: ReplicaId, life: Life) -> AsyncIterator[Replica]:
        joins = not self._is_first(member) and member not in self.strangers
        config = self.files[member]
        random = StreamRandom(self.simulation.stream("replica", member, life.number))
        disk = self._mutant.disk(life.disk)
        if config.data_dir != self.config.data_dir:
            async with open_in_second_cluster(config, member, disk, random, self._core) as replica:
                yield replica
            return
        identity = None
        asks = self.world.is_founded or member in self.wiped
        if asks and not joins and self._mutant.admits_loss:
            # A wiped replica is started as usual and must detect the loss itself. In most
            # scenarios, a replica skips this step at its first start, because faults would often
            # keep the new cluster from bootstrapping.
            identity = await find_identity(config, member, disk, random)
        journal, owner = config.journal_path(member), config.journal_owner(member)
        remembered = self._mutant.remembered(disk, journal, owner, member)
        remembered.load()
        self._began_with.pop(member, None)
        async with open_replica(
            config,
            member,
            random=random,
            disk=disk,
            core=self._core,
            identity=identity,
            joins=joins,
            remembered=remembered,
        ) as replica:
            self._check_copy(replica, remembered)
            self._began_with[member] = replica.peers.hard_state
            self.running[member] = replica
            self.begun[member] = None
            yield replica

    def _check_copy(self, replica: Replica, remembered: Remembered) -> None:
        """Check that a replica does not serve when it could know that its disk was rolled back."""
        vouches = parts_of(protocol_of(self.world)).vouches
        try:
            Remembered.check(copy(remembered), vouches, replica.peers.hard_state, "")
        except OldCopy as error:
            self.fail(
                FailureKind.INVARIANT,
                "old copies",
                f"a replica is serving from an old copy of its directory: {error}",
            )

    def _on_started(self, life: Life) -> None:
        """Check a machine whose replicas have all started serving."""
        host, lately = life.host, self._struck_lately[life.host]
        host.note("serve")
        # A bit that flipped after the journal was read can be noticed only at the next start.
        if host.stored.is_damaged and Kind.FLIP_BIT not in lately:
            self.fail(
                FailureKind.INVARIANT,
                "starts from damage",
                f"{host.name} started although bits of a journal had flipped",
            )
        for member in self.residents[host]:
            atlas = self.group_of(member).atlas
            atlas.restarted(member)
            for kind in lately:
                atlas.struck(member, kind)

    def _on_removed(self, host: Host) -> None:
        """Handle a replica that exited because it was removed. It is not restarted."""
        host.note("removed")
        self.effects["retired"] += 1
        for member in self.residents[host]:
            self.frozen[member] = None
            needed = self.group_of(member).invariants.needed
            if any(member in members for members in needed):
                self.fail(
                    FailureKind.INVARIANT,
                    "ends when it is not needed",
                    (
                        f"replica {member} exited as if it had been removed, but it belongs to "
                        f"one of the needed configurations {needed}"
                    ),
                )

    def _on_turned_away(self, host: Host, error: TurnedAway) -> None:
        """Handle a replica that its peers rejected. It is restarted after a delay."""
        host.note("refuse", str(error))
        self.effects["turned-away"] += 1
        residents = self.residents[host]
        if any(member not in self.strangers for member in residents):
            self.fail(
                FailureKind.INVARIANT,
                "turns members away",
                f"{host.name} is a member, but its peers rejected it: {error}",
            )
        self.agenda.after(RESTART_AFTER_STOP, lambda: self.start(residents[0]))

    def _on_stopped(self, host: Host, error: StorageError) -> None:
        host.note("refuse", str(error))
        self.effects["stopped-by-disk"] += 1
        residents = self.residents[host]
        if any(self.files[member].protocol != self.world.protocol for member in residents):
            # Stopping is correct, because the journal belongs to another protocol. The replica
            # restarts when its configuration is corrected.
            return
        may_refuse = self._has_no_room_to_begin(host, error) or all(
            self.group_of(member).atlas.may_refuse(member) for member in residents
        )
        if not may_refuse:
            self.fail(
                FailureKind.INVARIANT,
                "refuses a good disk",
                f"{host.name} stopped although its disk was intact: {error}",
            )
        elif isinstance(error, OldCopy):
            self.effects["old-copy-noticed"] += 1
            self.agenda.after(RESTART_AFTER_STOP, lambda: self._make_up_for(host))
        elif not host.stored.is_damaged:
            self.agenda.after(RESTART_AFTER_STOP, lambda: self.start(residents[0]))

    def _has_no_room_to_begin(self, host: Host, error: StorageError) -> bool:
        """Whether a full disk keeps a new replica from creating its files, which stops its process."""
        members = self.residents[host]
        is_new = any(member in self.wiped or member not in self.begun for member in members)
        # The disk may have space again by the time that the process has stopped.
        return is_new and (host.stored.is_full or isinstance(error, NoSpace))


def name_of(fault: Fault) -> str:
    """Return the name under which a fault's cuts and pauses are registered."""
    return f"fault {fault.number}"


def _innermost(error: BaseException) -> str:
    """Return the type name of the first error inside nested exception groups."""
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    return type(error).__name__
