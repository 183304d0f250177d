"""The interfaces of fault injection: what a nemesis can act on, and what it must report."""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from math import inf
from pathlib import Path
from random import Random
from typing import Final, Protocol

import trio

from gong.harness.cluster.clocks.offsets import Clock
from gong.harness.cluster.disk.mount import Disk
from gong.harness.cluster.interface import Node, System
from gong.harness.cluster.leadership import Leadership
from gong.harness.cluster.network.interface import Network
from gong.harness.cluster.shards import ReplicaSets
from gong.harness.faults.coverage.calls import CallCoverage
from gong.harness.faults.coverage.causes import Causes
from gong.harness.faults.coverage.crashes import CrashCoverage
from gong.harness.faults.coverage.events import EventCoverage
from gong.harness.faults.coverage.housekeeping import Survey
from gong.harness.faults.coverage.points import PointCoverage
from gong.harness.faults.obstacle import Obstacle
from gong.harness.faults.plan import CallFault, Crash, FaultTimes, Moment, PlannedFault, Step
from gong.harness.faults.traits import Traits
from gong.harness.formatting.secret_values import Secrets
from gong.harness.workloads.steering import Steering
from gong.history import Recorder

NOT_REJOINED: Final = "trials"
"""The key in `caveats` for a node that has stayed out after its fault was healed."""

BOUND_DEFAULT_S: Final = 10.0
"""How long gong waits for the progress of a system that promises none."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ProgressLimits:
    """When a drill may expect a majority of the nodes to serve a write."""

    spare_nodes: int
    """How many nodes may be down or cut off."""
    margin_s: float
    """After the bound, the client of each node needs this long to leave a new request unserved."""
    bound_s: float = BOUND_DEFAULT_S
    unpromised_s: float = 0.0
    """The further time for a system that promises no bound."""
    recovery_s: float = 0.0
    """The further time after a restart."""


@dataclass(slots=True)
class Kill:
    """One kill of a leader, and the failover that followed."""

    replica: int
    ballot: str
    in_flight: int
    """The number of operations in flight at the moment of the kill."""
    new_leader_s: float | None = None
    """Seconds until a new leader was seen; None if no other node took over, or not every shard."""
    fault: str = ""
    """The name of the fault. If that was asked for, a run needs one kill that proves something."""
    time: int | None = None
    """When it happened, in nanoseconds on the history's clock."""
    shards: dict[str, float | None] = field(default_factory=dict)
    """If the system has several shards, `new_leader_s` for each one that the node led."""


@dataclass(slots=True)
class FaultStats:
    """Statistics on the faults that were injected, and on their effect."""

    faults: dict[str, int] = field(default_factory=dict)
    """The number of injections of each fault."""
    kills: list[Kill] = field(default_factory=list)
    turns: dict[str, dict[str, int]] = field(default_factory=dict)
    """How often each fault was aimed at the leader of each shard, if there are several."""
    effects: dict[str, int] = field(default_factory=dict)
    """The number of packets, disk operations or elections that each fault affected, if known."""
    errors: dict[str, list[str]] = field(default_factory=dict)
    """For each fault, the error of each injection that the system refused or did not answer."""
    caveats: dict[str, str] = field(default_factory=dict)
    """What a fault says that it has left untested, by the name of the fault or NOT_REJOINED."""
    missed: dict[str, str] = field(default_factory=dict)
    """A message for each stored point that a replay has not reached."""
    crash_points: CrashCoverage = field(default_factory=CrashCoverage)
    survey: Survey = field(default_factory=Survey)
    """Which kinds of work have led to which crash points in the run's drills."""
    events: EventCoverage = field(default_factory=EventCoverage)
    calls: CallCoverage = field(default_factory=CallCoverage)
    not_injected: dict[str, str] = field(default_factory=dict)
    """The reason to report for each fault if the run never injects it."""
    reached: set[str] = field(default_factory=set)
    """The `place` of each moment of a strategy whose event has occurred."""
    restarts_s: list[float] = field(default_factory=list)
    """The time that each restart took until its nodes were healthy."""
    heartbeat_s: float = 0.0
    """The time between heartbeats, once a drill has measured it."""
    catch_ups_s: list[float] = field(default_factory=list)
    """How long a follower that a drill had left behind took to catch up."""
    elections_s: list[float] = field(default_factory=list)
    """The time that each election has taken which a drill has caused."""
    styles: list[str] = field(default_factory=list)
    """The style that each trial of a drill has chosen, so that the next can take another."""
    storm_kinds: tuple[str, ...] = ()
    """The kinds of fault that a search lets a storm draw."""
    backoff_s: float = 0.0
    """How long the nodes may wait before they retry, after a long outage. Each limit on the recovery
    is extended by this time."""
    times: list[FaultTimes] = field(default_factory=list)
    """The planned faults that were injected, in the order of their ends."""
    traits: dict[str, Traits | type[Traits]] = field(default_factory=dict)
    """What each injected fault declares."""
    injections: int = 0
    """The number of kills, cuts and other actions of all faults. One fault may consist of many."""
    replica_sets: ReplicaSets = field(default_factory=ReplicaSets)
    """The replicas and routers that the adapter has declared."""
    expects_progress: bool = True
    """Whether drills still wait for a majority that does not serve. One stall ends that, and so does a
    clock that has jumped."""
    causes: Causes = field(default_factory=Causes)
    """Which steps of the storms have led to which events."""

    @property
    def points(self) -> tuple[PointCoverage, ...]:
        """The coverage of each kind of point at which faults are aimed."""
        return self.crash_points, self.events, self.calls

    def count(self, fault: str) -> None:
        """Count one injection of this fault."""
        self.faults[fault] = self.faults.get(fault, 0) + 1

    def count_effect(self, fault: str, times: int) -> None:
        """Count the packets, disk operations or elections that this fault has affected."""
        self.effects[fault] = self.effects.get(fault, 0) + times

    def note_missed(
        self,
        fault: str,
        crashes: Sequence[Moment | Crash | CallFault],
        advice: str = "",
        *,
        is_late: bool = False,
    ) -> None:
        """Note that a replay has not reached these points, with `is_late` because its time was up."""
        if crashes:
            place = crashes[0].place
            text = f"the replay did not reach {place}{' in time' if is_late else ''}{advice}"
            self.missed[place] = obstacle = Obstacle(text, needs_time=is_late, place=place)
            # If a whole wait was in vain, more time for the later steps would not help.
            if not (advice or is_late) or fault not in self.not_injected:
                self.not_injected[fault] = obstacle


class Cluster(Protocol):
    """The system under test, as a nemesis sees it. Nodes are numbered from 1."""

    @property
    def nodes(self) -> Sequence[int]:
        """The numbers of all nodes."""

    @property
    def system(self) -> System:
        """The adapter."""

    @property
    def places(self) -> Sequence[Node]:
        """The name, addresses and data directory of each node."""

    @property
    def network(self) -> Network | None:
        """The links between the nodes, or None if faults cannot be injected into them."""

    def named(self, node: int) -> Mapping[str, object]:
        """Return the fields that identify a node in annotations, such as `{"node": "n2"}`."""

    def log_of(self, node: int) -> Path:
        """Return the node's log file, which may not exist."""

    def is_up(self, node: int) -> bool:
        """Return whether the node's server is running."""

    def has_finished(self, node: int) -> bool:
        """Return whether the node has exited by itself because its work is done."""

    def check_alive(self) -> None:
        """Detect servers that exited unexpectedly."""

    def allow_exit(self, node: int, *, is_allowed: bool) -> None:
        """Set whether an exit of the node's server is expected, as it is when its disk fails."""

    def use_clock(self, node: int, clock: Clock) -> None:
        """Start the node's server with this wall clock from now on."""

    def processes(self, node: int) -> Sequence[int]:
        """Return the IDs of the processes of a running node."""

    def kill(self, node: int) -> None:
        """Send SIGKILL to all processes of the node before returning."""

    def kill_main(self, node: int) -> None:
        """Send SIGKILL to the node's main process, and let its children live on."""

    async def settle(self) -> None:
        """Wait until the kills, pauses, resumes, cuts and heals so far have taken effect."""

    async def start(self, *nodes: int, grace_s: float = 0.0) -> None:
        """Start servers that are down, and wait until each is healthy; raises StartError.

        `grace_s` extends the time limit, for a fault that may keep them from becoming healthy.
        """

    def pause(self, node: int) -> None:
        """Send SIGSTOP to all processes of the node."""

    def resume(self, node: int) -> None:
        """Send SIGCONT to all processes of the node, unless it is down."""

    async def remove_node(self, node: int) -> None:
        """Remove the node from the cluster, and let it exit; raises ChangeRefused."""

    async def add_node(self, node: int) -> None:
        """Erase a removed node, add it, and wait until it is healthy; raises ChangeRefused."""

    async def leaders(self) -> list[int]:
        """Return the running nodes that currently claim to lead."""

    async def wait_leader(self) -> int:
        """Wait for a node that appears to lead some shard."""

    def leads(self, node: int) -> bool:
        """Return whether the node still appears to lead."""

    def leadership(self, *nodes: int) -> Leadership:
        """Return what these nodes currently lead between them."""


class ClientBarrier(Protocol):
    """Holds clients back so that they send their requests together."""

    @property
    def steering(self) -> Steering:
        """What sends bursts of requests, and pauses the others."""

    async def gather(self, size: int, *, timeout_s: float) -> None:
        """Hold the clients until `size` of them are about to send, then release them together."""


@dataclass(slots=True, kw_only=True, eq=False)
class ActiveFault:
    """A fault that is in place."""

    number: int
    """The fault's identity in annotations, unique in the run. It is 0 until the fault starts."""
    nodes: tuple[int, ...]
    """The nodes that it hit, or none if it affects the whole cluster."""
    began: trio.Event = field(default_factory=trio.Event)
    """Set when the start of the fault has been recorded."""
    is_injected: trio.Event = field(default_factory=trio.Event)
    """Set when the fault's `inject` has returned. That of `kill-leader` waits for an election."""
    keeps_down: bool = False
    """Whether the nodes are dead until the fault ends."""
    restarted: set[int] = field(default_factory=set)
    """The nodes that it has started again, and so no longer keeps down."""
    causes_failover: bool = False
    """Whether the other nodes are expected to take over from the nodes that it hit."""
    set_links: Callable[[Network], None] | None = None
    """Applies a network fault again, after the end of another has restored all links."""
    leadership: Leadership | None = None
    """What its nodes led, if it has taken out a leader and leaves the other nodes alone."""


@dataclass(slots=True, kw_only=True)
class Target:
    """A running system under load, with everything that a nemesis needs to inject faults."""

    cluster: Cluster
    recorder: Recorder
    barrier: ClientBarrier
    clients: int
    interval_s: float
    """Without a plan, a fault lasts half of this."""
    random: Random
    fault_stats: FaultStats
    processes: int | None = None
    """The number of server processes, if each runs several nodes. Node n runs in process
    `(n - 1) % processes + 1`."""
    disks: Mapping[int, Disk] = field(default_factory=dict)
    """The disk of each node, if the run has disk faults."""
    clocks: Mapping[int, Clock] = field(default_factory=dict)
    """The wall clock of each of the `hosts`, if the run has clock faults."""
    maintenance: Sequence[str] = ()
    """The methods from the adapter's `varied_maintenance` that the run has drawn."""
    left_out: Sequence[str] = ()
    """The kinds that `--faults` leaves out. No other fault may inject them either."""
    is_varied: bool = False
    """Whether the run is one of a search."""
    at_full_minutes: bool = False
    """Whether planned faults start only around full minutes of the wall clock."""
    active: list[ActiveFault] = field(default_factory=list)
    """The faults that are in place. All nemeses of a run share this list."""
    planned: PlannedFault | None = None
    """The entry of the plan that the nemesis carries out."""
    hold: Callable[[ActiveFault], Awaitable[None]] | None = None
    """Waits until a planned fault is due to end."""
    store_steps: Callable[[tuple[Step, ...]], None] = lambda _: None
    """Adds the steps so far to the stored form of `planned`."""
    store_crashes: Callable[[tuple[Crash, ...]], None] = lambda _: None
    """Adds the crashes so far to the stored form of `planned`."""
    store_event: Callable[[str], None] = lambda _: None
    """Adds the signature of the chosen event to the stored form of `planned`."""
    store_call: Callable[[CallFault], None] = lambda _: None
    """Adds what the fault does at a call to the stored form of `planned`."""
    end: float = inf
    """The time limit of the run, on Trio's clock."""
    among: Sequence[int] = ()
    """The nodes to which a fault is confined, if it is aimed at a role."""
    secrets: Secrets = field(default_factory=Secrets)
    """What is masked in log lines, after which stored steps are named."""
    failover_bound_s: float = BOUND_DEFAULT_S
    """After this long, a failover is missing."""
    rejoin_max_s: float = 0.0
    """For how long a restarted node may refuse writes, and still count as out."""
    progress_limits: ProgressLimits | None = None
    """It is None if a stall is to be expected."""

    @property
    def hosts(self) -> list[int]:
        """One node of each server process. These are also the ends of the network's links."""
        return list(self.among) or sorted(self.cluster.nodes)[: self.processes]

    def host_of(self, node: int) -> int:
        """Return the member of `hosts` that shares its process with `node`."""
        return node if self.processes is None else (node - 1) % self.processes + 1

    def on_hosts_of(self, nodes: Iterable[int]) -> list[int]:
        """Return these nodes, and those that share a process with them."""
        hosts = set(map(self.host_of, nodes))
        return [node for node in self.cluster.nodes if self.host_of(node) in hosts]

    def tolerates(self, fault: ActiveFault) -> bool:
        """Return whether a failover is to be expected. Two nodes may be the majority of a shard."""
        broken = {*map(self.host_of, fault.nodes)}
        replica_sets = self.fault_stats.replica_sets
        if len(broken) > 1 and replica_sets.shards:
            return replica_sets.survives(broken)
        if len(broken) > 1 and fault.leadership and fault.leadership.shards:
            return False
        return 2 * len(broken) < len(self.hosts)
