"""What a fault can do to a cluster. Each action is recorded, and is undone when the fault ends."""

import os
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from random import Random
from signal import SIGKILL
from sys import maxsize
from typing import Any, Final

import trio

from gong.harness.cluster.clocks.offsets import Clock
from gong.harness.cluster.disk.mount import Disk
from gong.harness.cluster.interface import DEFECTS, Node, System
from gong.harness.cluster.leadership import Leadership
from gong.harness.cluster.network.interface import Ability, Network, hits_of
from gong.harness.cluster.network.partitions import apart, cut_links
from gong.harness.cluster.network.routed import RoutedProxies
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.cluster.roles import layout_of
from gong.harness.cluster.servers import prepare
from gong.harness.cluster.session import Session
from gong.harness.concurrency.waiting import notify
from gong.harness.errors import StartError, UserCodeError
from gong.harness.faults.interface import ActiveFault, Target
from gong.harness.faults.moments.events import Events
from gong.harness.faults.moments.leaders import has_leaders
from gong.harness.faults.moments.watch import Choice, Event, Watch
from gong.harness.faults.plan import Step
from gong.harness.faults.record import FaultRecord
from gong.harness.faults.rotation import next_leader
from gong.harness.faults.traits import Traits
from gong.harness.timeline.faults import EXITS_ALLOWED_UNTIL
from gong.harness.user_code import user_code
from gong.harness.workloads.steering import Burst, Steering

ELECTION_TIMEOUT_S: Final = 10.0
"""How long a fault waits for a leader to appear."""
IN_FLIGHT_MIN: Final = 10
"""The number of operations that a fault tries to catch in flight."""
_TWO_LEADERS_SHARE: Final = 0.5
"""The chance that a repeated fault of a search hits two leaders. It has not been tuned."""
_GATHER_S: Final = 1.0
"""How long clients are held back. If too few arrive, the rate is low, and later attempts add writes."""
_GATHERING_S, _VARIED_GATHERING_S = ELECTION_TIMEOUT_S - 2 * _GATHER_S, 2 * _GATHER_S
"""No attempt begins after this long, because a fault among few requests is better than none. The runs
of a search are short, and often have few requests on purpose."""
_FULL_ATTEMPTS: Final = 4
"""Each later attempt settles for half as many requests. The system may be too fast for more, or only
its primary may accept clients."""
_IN_FLIGHT_POLLS: Final = 50
"""The number of turns of the event loop that released clients get to send their requests."""


class NodeClient:
    """Has an async version of each method of an adapter's client. Calls are not recorded."""

    def __init__(self, session: Session) -> None:
        self._session = session

    def __getattr__(self, name: str) -> Callable[..., Awaitable[Any]]:
        session, limit_s = self._session, self._session.system.start_timeout_s

        async def call(*arguments: object, **named: object) -> object:
            with trio.move_on_after(limit_s):
                if session.made is None:
                    await session.open()
                return await session.call(name, *arguments, **named)
            raise TimeoutError(f"{name}() on {session.node.name} took more than {limit_s:g} s")

        return call


class ClusterControl(FaultRecord):
    """The cluster as one injection of a fault sees it. Nodes are numbered from 1."""

    background: trio.Nursery
    """A Trio nursery for tasks that `inject` starts. They run until the fault is healed."""
    perform: Callable[[Iterable[Step | Choice]], Awaitable[list[Event]]]
    """Performs and records the steps of a `Strategy`, and returns the events that it has reached."""
    on_watch: Callable[[Watch], None] | None = None
    """Called when a step has begun to wait, so that a strategy can cause its event."""

    def __init__(
        self,
        name: str,
        run: Target,
        state: ActiveFault,
        *,
        aims_at_leader: bool,
        traits: Traits | type[Traits] = Traits,
    ) -> None:
        super().__init__(name, run, state, aims_at_leader=aims_at_leader, traits=traits)
        self.nodes = run.hosts
        self._all_hosts = replace(run, among=()).hosts
        self.targets: list[int] = []
        """The nodes that the plan aims at, which depend on the fault's role."""
        self.length_s = run.planned.length_s if run.planned else run.interval_s / 2
        self.progress_limits = run.progress_limits
        """When a majority has to serve a write, or None if a stall is to be expected."""
        self.deadline = run.end
        """The time limit of the run, on Trio's clock."""
        self.planned, self.store_crashes = run.planned, run.store_crashes
        self.events, self.store_event = Events(run), run.store_event
        self.store_call = run.store_call
        self._paused: list[int] = []
        self._unconfirmed: list[int] = []
        """The nodes whose start was interrupted before they were healthy."""
        self._may_exit: list[int] = []
        self._silenced: list[tuple[int, int]] = []
        self._counted: tuple[Ability, int] | None = None
        self._sessions: list[Session] = []

    @property
    def system(self) -> System:
        """The adapter."""
        return self._cluster.system

    @property
    def maintenance(self) -> Sequence[str]:
        """The names from the adapter's `varied_maintenance` that the run has drawn, or else all."""
        declared = self.system.varied_maintenance
        return [name for name in declared if name in self._run.maintenance] or declared

    def node(self, node: int) -> Node:
        """Return the node's name, addresses and data directory."""
        self._validate([node])
        return self._cluster.places[node - 1]

    def role(self, name: str) -> tuple[int, ...]:
        """Return the nodes of a role of a `gong.Stack`. Replicas all have the role `node`."""
        roles = layout_of(self.system, len(self._all_hosts)).roles
        if name not in roles:
            raise ValueError(f"there is no role {name!r}; the roles are {', '.join(roles)}")
        return roles[name]

    def client(self, node: int) -> NodeClient:
        """Return a new client of the node, which gong closes when the fault ends."""
        self._sessions.append(Session(self.system, self.node(node)))
        return NodeClient(self._sessions[-1])

    async def leaders(self) -> list[int]:
        """Return the running nodes that claim to lead."""
        return await self._cluster.leaders()

    def leads(self, node: int) -> bool:
        """Return whether the node led when gong last asked."""
        return self._cluster.leads(node)

    @property
    def has_leaders(self) -> bool:
        """Whether gong can tell which node leads, even if none does at the moment."""
        return has_leaders(self._cluster)

    def leadership(self, *nodes: int) -> Leadership:
        """Return what the nodes lead now, with which a fault can wait for their successors."""
        return self._cluster.leadership(*nodes)

    async def second_leader(self, random: Random) -> list[int]:
        """In a search, sometimes return the leader of another shard, to be hit with the targets.

        Without the two, no election may be possible. A fault therefore first hits a single leader.
        """
        run, name = self._run, self._name
        is_repeated = name in self.stats.turns and name in self.stats.faults
        if not (run.is_varied and is_repeated and random.random() < _TWO_LEADERS_SHARE):
            return []
        leader = await next_leader(run, name, random, sparing=self.targets)
        return [] if leader is None else [leader]

    def colocated(self, *nodes: int) -> list[int]:
        """Return these nodes, and the replicas of other shards that share a process with them."""
        return self._run.on_hosts_of(nodes)

    def host_of(self, node: int) -> int:
        """Return the member of `nodes` that shares its process with a replica of any shard."""
        return self._run.host_of(node)

    def processes(self, node: int) -> Sequence[int]:
        """Return the IDs of the node's processes, with the main one first."""
        return self._cluster.processes(node)

    @property
    def in_flight(self) -> int:
        """The number of operations that have not ended."""
        return self._run.recorder.in_flight

    @property
    def network(self) -> Network:
        """The links between the nodes. Change them with `set_links`."""
        assert self._cluster.network is not None, "list an Ability in the fault's `needs`"
        return self._cluster.network

    def supports(self, ability: Ability) -> bool:
        """Return whether the run's network has an ability that is not among the fault's `needs`."""
        return self._cluster.network is not None and ability in self._cluster.network.abilities

    def disks(self, *nodes: int) -> list[Disk]:
        """Return the disks of these nodes, and of the nodes that share a process with them."""
        return [self._run.disks[node] for node in self.colocated(*nodes)]

    @property
    def has_disks(self) -> bool:
        """Whether `disks` works even if the fault does not have `Need.DISK`."""
        return bool(self._run.disks)

    def clock(self, node: int) -> Clock:
        """Return the node's wall clock."""
        return self._run.clocks[self._run.host_of(node)]

    @property
    def has_clocks(self) -> bool:
        """Whether `clock` works even if the fault does not have `Need.CLOCK`."""
        return bool(self._run.clocks)

    def running(self, *nodes: int) -> list[int]:
        """Return those of the nodes whose servers are running."""
        self._validate(nodes)
        self._cluster.check_alive()
        return [node for node in nodes if self._cluster.is_up(node)]

    def has_finished(self, node: int) -> bool:
        """Return whether the node has exited by itself because its work is done."""
        return self._cluster.has_finished(node)

    async def sleep(self, seconds: float) -> None:
        """Wait for this long, or until the time limit of the run."""
        await trio.sleep_until(min(trio.current_time() + seconds, self.deadline))

    async def wait_in_flight(self, tries: int = 1) -> None:
        """Wait for a moment at which many operations are in flight, at different stages."""
        run = self._run
        size = min(IN_FLIGHT_MIN, run.clients)
        if self.in_flight >= size:
            return  # holding clients back now would let a busy system clear its backlog
        if run.at_full_minutes or not self.is_alone:
            return  # the timing relative to a periodic job or another fault matters more
        gathered, is_rate_low = size + (run.clients - size) // 2, False
        give_up_at = trio.current_time() + (_VARIED_GATHERING_S if run.is_varied else _GATHERING_S)
        give_up_at = min(give_up_at, self.deadline - _GATHER_S)
        for attempt in range(tries):
            if attempt and trio.current_time() >= give_up_at:
                return
            if attempt >= _FULL_ATTEMPTS:
                size = max(size // 2, 1)
            if is_rate_low:
                self.steering.drop_bursts()
                self.steering.send(range(run.clients), gathered, is_read=False)
            timeout = trio.current_time() + _GATHER_S
            await run.barrier.gather(gathered, timeout_s=_GATHER_S)
            is_rate_low |= trio.current_time() >= timeout
            if attempt == 0:
                # After this delay, some requests have reached the leader, some its disk and some
                # its followers. A very fast system has answered them all, so later attempts skip it.
                await trio.sleep(run.random.random() * 0.004)
            for _ in range(_IN_FLIGHT_POLLS):
                if self.in_flight >= size:
                    return
                await trio.lowlevel.checkpoint()

    async def hold_clients(self, seconds: float) -> None:
        """Keep the clients from sending requests for this long, or until this is cancelled."""
        await self._run.barrier.gather(maxsize, timeout_s=seconds)

    @property
    def steering(self) -> Steering:
        """The object with which a fault makes the load send extra requests, as `send_reads` does."""
        return self._run.barrier.steering

    def send_reads(self, node: int, count: int, *, retries: int = 0) -> Burst:
        """Have the node's clients send reads of different keys at once, whatever the rate."""
        return self.steering.send(self.clients_of(node), count, is_read=True, retries=retries)

    def send_writes(self, node: int, count: int, *, retries: int = 0) -> Burst:
        """Have the node's clients send writes at once, whatever the rate."""
        return self.steering.send(self.clients_of(node), count, is_read=False, retries=retries)

    def clients_of(self, node: int) -> range:
        """Return the numbers of the node's clients, or of all clients if it has none."""
        clients = range(self._run.clients)
        return clients[node - 1 :: len(self.nodes)] or clients

    def expect_failover(self, *nodes: int) -> None:
        """Let the plan lengthen this fault until other nodes have taken over from these."""
        self._note_leaders(nodes)
        self._state.causes_failover = True

    async def kill(
        self, *nodes: int, details: Mapping[str, object] | None = None, only_main: bool = False
    ) -> None:
        """Send SIGKILL to those of the nodes that are running, or only to their main processes."""
        running = self.running(*nodes)
        self._note_leaders(running)
        held = [] if only_main else await self._kill_held(running)
        for node in running:
            if self._cluster.is_up(node):  # it may have shared a process with another node
                (self._cluster.kill_main if only_main else self._cluster.kill)(node)
            self._hit([node])
            self._state.restarted.discard(node)
            self._state.keeps_down = self._state.causes_failover = True
        for node in held:
            self._cluster.allow_exit(node, is_allowed=node in self._may_exit)
        await self._cluster.settle()
        for node in running:
            self._annotate_start("kill", [node], details)

    async def cut_power(self, *nodes: int) -> None:
        """Kill the nodes so that, in virtual time, their peers get neither a FIN nor a reset.

        This leaves their disks as they are.
        """
        hosts = dict.fromkeys(map(self.host_of, self.running(*nodes)))
        self.silence((host, peer) for host in hosts for peer in self._all_hosts if peer != host)
        await self.kill(*nodes)

    async def _kill_held(self, nodes: Sequence[int]) -> list[int]:
        """Kill the nodes that a disk may hold. They cannot exit until it drops their system calls."""
        disks = self._run.disks
        held = [node for node in self.colocated(*nodes) if node in disks and disks[node].is_aimed]
        for node in held:
            self._cluster.allow_exit(node, is_allowed=True)
        for process in [process for node in held for process in self.processes(node)]:
            with suppress(ProcessLookupError):
                os.kill(process, SIGKILL)
        with trio.CancelScope(shield=True):
            for node in held:
                await disks[node].note_crash()
        return held

    async def terminate(self, *nodes: int) -> None:
        """Shut down those of the nodes that are running, and wait until they have ended."""
        assert isinstance(self._cluster, SystemCluster), "list Need.TERMINATE in `needs`"
        self._note_leaders(self.running(*nodes))
        async with trio.open_nursery() as stopping:
            for node in self.running(*nodes):
                self._hit([node])
                self._state.restarted.discard(node)
                self._state.keeps_down = self._state.causes_failover = True
                stopping.start_soon(self._cluster.terminate, node)

    async def start(self, *nodes: int, grace_s: float = 0.0) -> None:
        """Start those of the nodes that are down, and wait until each is healthy.

        Raises StartError. `grace_s` extends the adapter's time limit.
        """
        if down := [node for node in nodes if not self.running(node)]:
            self._end_silence()
            began = trio.current_time()
            self._state.restarted.update(down)
            try:
                await self._cluster.start(*down, grace_s=grace_s)
            except trio.Cancelled:
                self._unconfirmed += down
                raise
            self.stats.restarts_s.append(trio.current_time() - began)
        started = dict.fromkeys([*down, *filter(self._cluster.is_up, self._unconfirmed)])
        self._unconfirmed = []
        for node in started:
            self._annotate_end("restart", [node])
        for node in self.colocated(*started):
            if node in self._run.disks and self._run.disks[node].is_recovering:
                await self._run.disks[node].note_recovered()

    async def remove_node(self, node: int) -> None:
        """Remove the node from the cluster; raises ChangeRefused. The fault must add it again."""
        self._hit([node])
        self._state.keeps_down = True  # no other fault may start it with its old data
        await self._cluster.remove_node(node)

    async def add_node(self, node: int) -> None:
        """Erase a removed node, add it, and wait until it is healthy; raises ChangeRefused."""
        await self._cluster.add_node(node)
        if node in self._run.disks:
            await self._run.disks[node].sync()  # as after the first installation

    async def upgrade(self, node: int) -> None:
        """Restart the node with the last of the adapter's `versions`; raises StartError."""
        self._hit([node])
        self._state.keeps_down = True  # no other fault may start it meanwhile
        assert isinstance(self._cluster, SystemCluster), "list Need.VERSIONS in the fault's `needs`"
        await self._cluster.upgrade(node)

    async def maintain(self, name: str, node: int) -> None:
        """Call one of the methods in `maintenance`; raises StartError if the node refuses."""
        try:
            await prepare(self.system, getattr(self.system, name), self.node(node))
        except StartError as error:
            if isinstance(error.__cause__, DEFECTS):
                raise UserCodeError(str(error)) from error
            raise

    def allow_exit(self, *nodes: int, is_allowed: bool = True) -> None:
        """Set whether the nodes may exit during this fault without failing the run."""
        self._state.keeps_down = True
        if is_allowed:
            self._may_exit += nodes
            self.results.pop(EXITS_ALLOWED_UNTIL, None)
        else:
            self._may_exit = [each for each in self._may_exit if each not in nodes]
            if not self._may_exit:
                self.results[EXITS_ALLOWED_UNTIL] = time.monotonic_ns()
        for node in nodes:
            self._cluster.allow_exit(node, is_allowed=is_allowed)

    async def pause(self, *nodes: int) -> None:
        """Send SIGSTOP to those of the nodes that are running."""
        if running := self.running(*nodes):
            self._note_leaders(running)
            for node in running:
                self._cluster.pause(node)
            self._paused += running
            self._state.causes_failover = True
            await self._cluster.settle()
            self._annotate_start("pause", running, None)

    async def resume(self) -> None:
        """Resume the nodes that this fault has paused."""
        if self._paused:
            # Record the end first, or the responses that follow would seem to fall into the pause.
            self._annotate_end("resume", self._paused)
            while self._paused:
                self._cluster.resume(self._paused.pop())
            await self._cluster.settle()

    async def isolate(self, *nodes: int) -> None:
        """Cut the links between these nodes and all others but routers. This needs `Ability.CUT`."""
        self._validate(nodes)
        if Ability.CUT not in self.network.abilities:
            raise TypeError("to cut links, the fault must have `needs = (Ability.CUT,)`")
        spared = (*nodes, *self.stats.replica_sets.routers)
        cuts = apart(nodes, [node for node in self._all_hosts if node not in spared])
        await self.set_links(partial(cut_links, cuts), counts=Ability.CUT)

    def silence(self, links: Iterable[tuple[int, int]]) -> int:
        """Make the connections on these links half-open, and return their number.

        They carry nothing any more. Once the fault has ended or has started a node, what is sent on
        them gets a reset. In real time, this does nothing.
        """
        if not isinstance(network := self._cluster.network, RoutedProxies):
            return 0
        links = list(links)
        self._silenced += links
        return sum(network.silence(*link) for link in links)

    def _end_silence(self) -> None:
        while self._silenced:
            assert isinstance(self.network, RoutedProxies)
            self.network.end_silence(*self._silenced.pop())

    async def set_links(
        self, change: Callable[[Network], None] | None, *, counts: Ability | None = None
    ) -> None:
        """Replace what this fault does to the links. Other faults stay in place.

        `change` is called now, and again whenever the end of another fault has restored the links.
        The traffic that meets the kind of change `counts` is counted as the fault's effect.
        """
        if self._counted is not None:
            await self._cluster.settle()  # remote hosts report their hits only when asked
            ability, hits = self._counted
            self.count_effect(hits_of(self.network, ability) - hits)
        self._counted = None if counts is None else (counts, hits_of(self.network, counts))
        before, self._state.set_links = self._state.set_links, change
        if before is not None:
            self.network.heal()
            for fault in self._run.active:
                if fault.set_links is not None and fault is not self._state:
                    fault.set_links(self.network)
        if change is not None:
            self._hit(())
            change(self.network)
        await self._cluster.settle()

    async def restore(self) -> None:
        """Undo all actions, and end the fault. gong calls this after the fault's `heal`."""
        await self.undo()
        if self._state in self._run.active:
            self._run.active.remove(self._state)
            notify()

    async def undo(self) -> None:
        """Restore the links, and resume and restart the nodes. The fault may then go on."""
        await self.set_links(None)
        self._end_silence()
        for part in [*self._parts]:
            self.end_part(part)
        await self.resume()
        if self._may_exit:
            self.results[EXITS_ALLOWED_UNTIL] = time.monotonic_ns()
        while self._may_exit:
            self._cluster.allow_exit(self._may_exit.pop(), is_allowed=False)
        if self._state.keeps_down:
            others = [each for each in self._run.active if each is not self._state]
            held = self._run.on_hosts_of(
                n for each in others if each.keeps_down for n in {*each.nodes} - each.restarted
            )
            await self.start(*(node for node in self._cluster.nodes if node not in held))
        self.end()

    async def close_clients(self) -> None:
        """Close the fault's clients. gong calls this even if the run is interrupted."""
        while self._sessions:
            with user_code("the client's close()"), suppress(OSError):  # the server may be down
                await self._sessions.pop().close()

    def _validate(self, nodes: Sequence[int]) -> None:
        for node in nodes:
            if node not in self._cluster.nodes:
                raise ValueError(f"there is no node {node!r}; expected one of {self.nodes}")
