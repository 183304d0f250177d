"""Inject the scheduled faults of a scenario into simulated hosts.

Some faults differ from those of simulated cores, because replicas communicate over TCP here:

    loss         causes a retransmission, which delays later data, or breaks the connection
    duplicate    breaks the connection just after a delivery, so that the client retries
                 (TCP itself drops duplicates)
    cuts         stall data in flight; the sender times out after a few seconds
    slow         adds a fraction of `amount` to each task step, as an event takes several steps
"""

from collections.abc import Iterable
from functools import partial
from typing import Final

from gong.harness.simulation.programs import HostCrashed
from gong.harness.simulation.programs.draws import MILLION
from gong.harness.simulation.programs.hosts import CURRENT, JOB
from gong.harness.simulation.programs.rates import healthy
from gong.harness.store.simulation.faults.injector import STROBE, Injector
from gong.harness.store.simulation.group import Group, shares
from gong.harness.store.simulation.replicas.cluster import Cluster, name_of
from gong.harness.store.simulation.replicas.configuration import host_name
from gong.harness.store.simulation.replicas.mistakes import Mistakes
from gong.harness.store.simulation.replicas.simulated_clients import SimulatedClients
from gong.harness.store.simulation.worlds.world import MISTAKES, Fault, Kind
from gong.node.core.interface import Add, Remove
from gong.node.types import ReplicaId

STEPS: Final = 8
"""The approximate number of task steps for one event, from the stream to an outbox."""


class Faults(Injector[Cluster]):
    """Adds the faults that need processes, and those that work differently here."""

    def __init__(self, cluster: Cluster, simulated_clients: SimulatedClients) -> None:
        spares = cluster.config.group(0)[len(cluster.groups[0].members) :]
        super().__init__(cluster, spares, cluster.simulation.stream("operator"))
        self._simulated_clients = simulated_clients
        self._simulation = cluster.simulation
        self._mistakes = Mistakes(cluster)

    def end(self) -> None:
        """Stop injecting faults and heal the active ones, for the liveness phase."""
        super().end()
        now = self._agenda.now
        for host in self._cluster.residents:
            for fault in self._cluster.world.faults:
                for _, share in shares(fault, self._cluster.groups):
                    host.resume(name_of(share))
            host.slow(0)
            host.stored.is_full = host.is_out_of_files = False
            host.clock.set_rate(now, MILLION)
        self._simulation.rates = healthy(self._simulation.rates)
        self._simulation.heal()
        self._cluster.correct()

    def at_failpoint(self, name: str) -> None:
        """Crash the running replica if a fault is armed here. `gong.node.failpoints` calls this."""
        life = CURRENT.get()
        if life is None or life.is_over or not self._armed:
            return
        for fault in self._armed.values():
            if (
                fault.where == name
                and host_name(fault.target, self._cluster.world) == life.name
                and life.host.stored.longest_unsynced >= fault.amount
            ):
                del self._armed[fault.number]
                life.host.note("failpoint", name)
                self._die_here(fault)
                raise HostCrashed(f"at failpoint {name}")

    def _die_here(self, fault: Fault) -> None:
        """Crash a host from the Trio thread. Worker threads reach failpoints too."""
        job = JOB.get()
        if job is not None:
            job.outside(lambda: self._die_here(fault))
            return
        self._cluster.crash(fault.target, fault.kind.value)
        self._agenda.after(fault.until - fault.at, lambda: self._cluster.restart(fault.target))

    # Individual faults.

    def _strike(self, fault: Fault) -> None:
        match fault.kind:
            case (
                Kind.FLIP_BIT
                | Kind.FAIL_READ
                | Kind.FAIL_FSYNC
                | Kind.FILL_DISK
                | Kind.USE_UP_FILES
                | Kind.FORGET_CONNECTIONS
            ):
                self._inject_into_machine(fault)
            case kind if kind in (Kind.LOSE_DISK, Kind.MISTYPE_ADDRESS) or kind in MISTAKES:
                self._mistakes.make(fault)
            case Kind.LOSE_DECISIONS | Kind.CASCADE:
                pass  # only simulated cores expose the internals that these need
            case Kind.CLIENT_CRASH:
                clients = self._simulated_clients
                if fault.target in clients.hosts and clients.crash(fault.target):
                    self._agenda.at(fault.until, partial(clients.start, fault.target))
            case Kind.CLOCK_STROBE:  # the clock jumps back at least once, however short the fault
                self._turn_clock(fault, fault.amount)
                self._agenda.after(STROBE, partial(self._strobe, fault, -fault.amount))
            case _:
                super()._strike(fault)

    def _serving(self) -> Iterable[ReplicaId]:
        return self._cluster.running

    def _reconfigure(self, leader: ReplicaId, change: Add | Remove) -> None:
        self._cluster.running[leader].change_members(change)

    def _waiting_at(self, group: Group, leader: ReplicaId) -> int:
        """Count the operations that wait for other shards; in fast mode, only announced ones."""
        is_fast = self._cluster.world.coordination == "fast"
        return sum(
            each.waits and (each.is_announced or not is_fast)
            for each in group.pending_operations(self._cluster.core(leader)) or ()
        )

    def _slow(self, member: int, amount: int) -> None:
        self._cluster.host(member).slow(amount // STEPS)

    def _inject_into_machine(self, fault: Fault) -> None:
        """Inject a resource or disk fault, which takes effect when a process runs into it."""
        host = self._cluster.host(fault.target)
        match fault.kind:
            case Kind.FORGET_CONNECTIONS:
                self._simulation.forget_connections(host.name)
            case Kind.FILL_DISK:
                host.stored.is_full, host.stored.kept = True, fault.amount or None
                self._agenda.at(fault.until, partial(setattr, host.stored, "is_full", False))
            case Kind.USE_UP_FILES:
                host.is_out_of_files = True
                self._agenda.at(fault.until, partial(setattr, host, "is_out_of_files", False))
            case _:
                flips = self._simulation.stream("flip", fault.number)
                if self._cluster.may_damage(host) and self._damage(fault, flips):
                    self._cluster.damaged(host, fault.kind)
