"""The Trio API with which a test injects faults into a system, calls it and runs loads."""

from collections import Counter
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import (
    asynccontextmanager,
    suppress,
)
from dataclasses import fields, replace
from functools import partial
from itertools import count
from random import Random, SystemRandom
from typing import Any, Final

import trio

from gong.checker import find_model
from gong.harness.adapters.database import Database
from gong.harness.cluster.calling import ask
from gong.harness.cluster.clients import Client
from gong.harness.cluster.clocks import Skew
from gong.harness.cluster.disk.mount import Disk
from gong.harness.cluster.final_reads import read_each_node
from gong.harness.cluster.hooks import missing_hooks
from gong.harness.cluster.hosts.network import NO_CLIENT_LINKS, HostNetwork
from gong.harness.cluster.interface import Node, System
from gong.harness.cluster.load_runner import play_with
from gong.harness.cluster.network.interface import CLIENTS, Ability
from gong.harness.cluster.network.partitions import apart
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.cluster.session import Session
from gong.harness.run.adapter_run import HEAL_TIMEOUT_S, checked_as
from gong.harness.testing.by_hand import CheckedClient, SessionClient
from gong.harness.testing.clocks import SkewedClocks
from gong.harness.testing.disks import DiskFailure, FailingDisks
from gong.harness.testing.errors import Misuse, NoAnswer, NotJudged, ServerEnded
from gong.harness.testing.loop import LoopThread
from gong.harness.testing.recording import SharedRecording
from gong.harness.workloads import Load, Played, Workload, WorkloadError, find_workload
from gong.harness.workloads.load import TXN
from gong.harness.workloads.objects import ObjectsLoad
from gong.harness.workloads.pace import stagger
from gong.harness.workloads.transactions import TransactionsLoad, too_little_contention
from gong.history import MISMATCH, Event, Fail, Info, Ok, pair

ASKING: Final = 10
"""The default number of clients of a load."""
ANSWER_TIMEOUT_S: Final = HEAL_TIMEOUT_S
"""Each node must answer the final reads within this time after a load, as in `gong run`."""
_READ_S: Final = 0.1
"""The additional time for each final read. It is a guess; most reads take about 1 ms."""
_REACHABLE_TIMEOUT_S: Final = 5.0
"""Bounds `wait_reachable`, because a node is never reachable if the test has cut its links."""
_WARM_UP_TIMEOUT_S: Final = 10.0
"""How long a load may run before its block begins, if some kind of operation gets no response."""
_LOOK_AGAIN_S: Final = 0.02
_CLIENTS_MAX: Final = 1000
"""The limit for all loads of a test together. After an unknown outcome, a client's process number
increases by this amount."""


class RunningSystem:
    """A running system with nodes 1 to n, all of which are initially healthy.

    This class is for Trio tests. Other tests use `BlockingSystem`.
    """

    def __init__(
        self,
        cluster: SystemCluster,
        recording: SharedRecording,
        new_recording: Callable[[], SharedRecording] = SharedRecording,
        disks: Mapping[int, Disk] | None = None,
        clocks: SkewedClocks | None = None,
    ) -> None:
        """`new_recording` returns a further recording that is checked when the test ends."""
        self.cluster = cluster
        """The underlying cluster, for anything that this class does not offer."""
        self.recording = recording
        """The history of this system's clients. The first system of a test shares it with the
        fixture `recording`."""
        self._clocks = clocks or SkewedClocks({}, None)
        self._disks = FailingDisks(disks or {}, cluster, recording)
        self._numbers = count()
        self._new_recording = new_recording
        self._other_recordings: dict[str, SharedRecording] = {}
        """The histories of individual requests that belong to other models, by model."""
        self._sessions: list[Session] = []
        self._served: set[int] = set()
        """The nodes whose clients had a request of a load served before the first fault."""
        self._has_had_fault = False
        self._paused: set[int] = set()
        self._is_cut = False
        """Whether any link is cut."""

    @property
    def nodes(self) -> Sequence[int]:
        """The numbers of all nodes."""
        return self.cluster.nodes

    def node(self, node: int = 1) -> Node:
        """Return the node as clients reach it, with its address, ports and data directory."""
        return self.cluster.client_places[node - 1]

    def kill(self, node: int = 1) -> None:
        """Send SIGKILL to all processes of a node.

        They are gone when this returns. The data directory is kept.
        """
        self._refuse(node, is_up=True)
        self._begin_fault("kill")
        self.cluster.kill(node)
        self._paused.discard(node)
        self.recording.mark("kill", node=self.node(node).name)

    def pause(self, node: int = 1) -> None:
        """Freeze a node with SIGSTOP. Its clients and peers are not notified."""
        self._refuse(node, is_up=True)
        self._begin_fault("pause")
        self.cluster.pause(node)
        self._paused.add(node)
        self.recording.mark("pause", node=self.node(node).name)

    def resume(self, node: int = 1) -> None:
        """Resume a paused node with SIGCONT."""
        self._refuse(node, is_up=True)
        # Record the end first, or the responses that follow would seem to fall into the pause.
        self.recording.mark("resume", node=self.node(node).name)
        self.cluster.resume(node)
        self._paused.discard(node)

    def isolate(self, node: int = 1, *, from_clients: bool = False) -> None:
        """Cut a node's links to all other nodes, and to the clients if `from_clients` is set.

        `heal` restores the links. This needs a network that can cut links, such as `system(Adapter,
        network="proxies")`.
        """
        self._begin_fault("partition")
        if from_clients and not self.cluster.system.implements("command"):
            raise Misuse("the `partition` hook cuts only links between nodes, not those of clients")
        network = self.cluster.network
        if isinstance(network, HostNetwork) and (from_clients or network.why_no_cuts):
            raise Misuse(f"cannot isolate a node: {network.why_no_cuts or NO_CLIENT_LINKS}")
        if Ability.CUT not in network.abilities:
            raise Misuse('this network cannot cut links: use system(Adapter, network="proxies")')
        self._is_cut = True
        others = {*self.nodes, *([CLIENTS] if from_clients else [])} - {node}
        for source, target in apart([node], others):
            network.cut(source, target)
        self.recording.mark("isolate", node=self.node(node).name)

    def heal(self) -> None:
        """Restore all links."""
        self.cluster.network.heal()
        self._is_cut = False
        self.recording.mark("heal")

    async def power_cut(self, *nodes: int) -> None:
        """Kill the given nodes, by default all, and discard what they had not synced.

        This needs `system(Adapter, disks=True)`, as the other disk faults do.
        """
        disks = {node: self._disks.of(node) for node in nodes or self.nodes}
        self._begin_fault("kill")
        self.cluster.check_alive()
        for node in filter(self.cluster.is_up, disks):
            self.cluster.kill(node)
            self._paused.discard(node)
            self.recording.mark("kill", {"nemesis": "power-cut"}, node=self.node(node).name)
        for disk in disks.values():
            await disk.cut_power(SystemRandom().getrandbits(32))

    async def fail_disk(self, node: int, failure: DiskFailure, *, delay_s: float = 0.5) -> None:
        """Make a node's disk fail until `repair_disk`. The server may exit meanwhile.

        Args:
            node: the node's number.
            failure: "full" returns ENOSPC, "write-error" and "sync-error" return EIO, and "slow"
                delays every sync. "corrupt" flips one bit on a node that is down.
            delay_s: the delay of a slow disk.
        """
        self._has_had_fault = True
        await self._disks.fail(node, failure, delay_s)

    async def repair_disk(self, node: int = 1) -> None:
        """End the fault of a node's disk. Call `start` afterwards, in case the server has exited.

        If the node is down, this also restores a flipped bit and drops the data of failed syncs.
        """
        await self._disks.repair(node)

    def skew_clock(
        self,
        node: int = 1,
        offset_s: float = 0.0,
        *,
        rate: float = 1.0,
        strobe_s: float | None = None,
    ) -> None:
        """Make a node's wall clock wrong, or with only `node`, set it to the true time again.

        This needs `system(Adapter, clocks=True)`.

        Args:
            node: the node's number.
            offset_s: how far the clock jumps ahead of the true time, or behind it if negative.
            rate: how many seconds the clock advances in one true second.
            strobe_s: if given, the offset is switched on and off at this interval.
        """
        self._has_had_fault = True
        self._clocks.skew(node, Skew(offset_s, rate, strobe_s), self.recording)

    async def settle(self) -> None:
        """Wait until the faults so far have taken effect. Hooks and other hosts take time.

        Raises NotJudged if a hook has failed or a host is lost.
        """
        await self.cluster.settle()
        self._refuse_lost_hosts()
        if errors := self.cluster.hook_errors:
            raise NotJudged("; ".join(errors))

    def _refuse_lost_hosts(self) -> None:
        network = self.cluster.network
        if isinstance(network, HostNetwork) and network.problems:
            raise NotJudged("; ".join(network.problems))

    def _begin_fault(self, hook: str) -> None:
        if problem := missing_hooks(self.cluster.system, hook):
            raise Misuse(f"cannot {hook} a node: {problem}")
        self._has_had_fault = True

    async def start(self, *nodes: int) -> None:
        """Start the given nodes, by default all that are down, and wait until they are healthy.

        Raises StartError if a node fails to start.
        """
        for node in nodes:
            self._refuse(node, is_up=False)
        nodes = nodes or tuple(node for node in self.nodes if not self.cluster.is_up(node))
        await self.cluster.start(*nodes)
        await self.wait_reachable(*nodes)
        for node in nodes:
            self.recording.mark("restart", node=self.node(node).name)

    async def wait_reachable(self, *nodes: int) -> None:
        """Wait briefly for the nodes' links, which accept connections shortly after the servers."""
        if not self.cluster.network.abilities or not self.cluster.system.implements("command"):
            return
        with trio.move_on_after(_REACHABLE_TIMEOUT_S):
            for node in nodes:
                while not await self._is_reachable(node):  # noqa: ASYNC110 - must be polled
                    await trio.sleep(_LOOK_AGAIN_S)

    async def _is_reachable(self, node: int) -> bool:
        try:
            return bool(await ask(self.cluster.system.is_healthy, self.node(node)))
        except OSError:
            return False

    async def client(
        self, node: int = 1, *, model: str | None = None, loop: LoopThread | None = None
    ) -> Any:  # noqa: ANN401 - looks like the adapter's own
        """Return a client of the adapter whose calls are checked. It is closed with the system.

        `model` defaults to that of the test, or else to "kv". Operations of other built-in models
        are checked separately, and any other call causes a warning. `loop` is for `BlockingSystem`.
        """
        session = Session(self.cluster.system, self.node(node))
        self._sessions.append(session)
        await session.open()
        return self.recorded(SessionClient(session, loop), model=model, node=session.served_by)

    def recorded(
        self, made: object, *, model: str | None, node: Callable[[], str | None] | None = None
    ) -> Any:  # noqa: ANN401 - as above
        """Return a proxy that records the operations of a client of the adapter."""
        if model is None and self.recording.model is None:
            model = "kv"
        return CheckedClient(made, model, partial(self._record, node=node))

    def _record(
        self, made: object, model: str | None, *, node: Callable[[], str | None] | None
    ) -> tuple[Any, Sequence[str]]:
        """Return a proxy that records in the history for `model`, and that model's operations."""
        recording = self.recording
        if model is not None and recording.model is not None:
            name = find_model(model).name
            if name != recording.model.name:
                if name not in self._other_recordings:
                    self._other_recordings[name] = self._new_recording()
                recording = self._other_recordings[name]
        proxy = recording(
            made, model=model, refuses=(_definite_in(self.cluster.system),), node=node
        )
        assert recording.model is not None
        return proxy, recording.model.operations

    @asynccontextmanager
    async def load(
        self,
        workload: str = "kv",
        *,
        clients: int = ASKING,
        keys: int | None = None,
        rate: float | None = None,
        consistency: str | None = None,
    ) -> AsyncIterator[Played]:
        """Run a workload during the block, and then read every key from each node.

        Unless a fault is active, the block begins when each kind of operation has been answered
        once, or after ten seconds. If a fault is still active at the end, such as a node that is
        down, only the healthy nodes are read.

        Args:
            workload: the name of the workload, as for `gong run --workload`. It also determines the
                model.
            clients: the number of clients, each of which performs one operation at a time.
            keys: the number of keys. The default depends on the workload.
            rate: the maximum number of operations per second. By default there is no limit.
            consistency: the guarantee or isolation level to check, as for `gong run --consistency`.

        Raises:
            NotJudged: the load is inconclusive, because some kind of operation was never answered
                or too few transactions conflicted; or the workload cannot run with this adapter.
            NoAnswer: a node did not answer the final reads, although no fault was active.
            ServerEnded: a server exited unexpectedly.
        """
        asking = [self._loader(number) for number in range(clients)]
        try:
            methods = await self._methods(asking)
            found = find_workload(workload, methods=methods, keys=keys)
        except (OSError, WorkloadError) as why:
            raise NotJudged(f"cannot run the workload: {why}") from why
        system = self.cluster.system
        is_first = self.recording.model is None
        if is_first and isinstance(system, Database) and TXN in found.operations:
            consistency = consistency or system.guarantee
        self.recording.judge_by(checked_as(workload), consistency)
        played, stop = Played(), trio.Event()
        # Each earlier request used at most one number and recorded at least one event, so the
        # numbers from here on are unused.
        earlier_events = len(self.recording.load.events)
        load = numbered_from(earlier_events, found.load)
        load = stagger(load, rate=rate) if rate else load
        async with trio.open_nursery() as loading:
            loading.start_soon(self._play, load, asking, stop, played)
            if not self._has_active_fault():
                await self._warm_up(found, earlier_events)
            yield played
            stop.set()
        await self.settle()
        self._refuse_ends()
        _refuse_defects(asking)
        if found.settles:
            await trio.sleep(self.cluster.system.settle_s)
        await self._read_finally(found, tuple(played.keys))
        self._refuse_silence(found)

    async def _methods(self, clients: Sequence[Client]) -> set[str]:
        """Return the methods of the adapter's client, asking a node that is running if possible."""
        running = set(filter(self.cluster.is_up, self.nodes)) - self._paused
        client = next((each for each in clients if each.node.number in running), clients[0])
        try:
            return await client.methods()
        except Exception as why:
            await client.close()
            if not self._has_active_fault():
                raise
            raise NotJudged(
                f"cannot run the workload: creating a client of {client.node.name} during a fault "
                f"raised {type(why).__name__}: {why}; begin the load before the fault"
            ) from why

    async def _warm_up(self, workload: Workload, seen: int) -> None:
        """Wait for a response to each kind of operation, among the events after the first `seen`.

        The first fault then has data to damage, and a short block is not inconclusive by chance.
        """
        events, unanswered = self.recording.load.events, set(workload.operations)
        with trio.move_on_after(_WARM_UP_TIMEOUT_S):
            while unanswered:
                await trio.sleep(_LOOK_AGAIN_S)
                new = events[seen:]
                seen += len(new)
                unanswered -= _answered(new)

    def _has_active_fault(self) -> bool:
        is_down = not all(map(self.cluster.is_up, self.nodes))
        return bool(is_down or self._is_cut or self._paused or self._disks.failures)

    async def _read_finally(self, workload: Workload, keys: Sequence[Any]) -> None:
        """Read every key from each node or, during a fault, once from each healthy node."""

        async def read_all(client: Client) -> Played:
            played = await self._play(workload.final(keys), [client])
            _refuse_defects([client])
            return played

        limit_s = ANSWER_TIMEOUT_S + len(keys) * _READ_S
        if self._has_active_fault():
            # A node that cannot reach the others may be right not to respond.
            nodes = await self.cluster.healthy()
            for node in (*nodes, *nodes[: len(nodes) > 1]):
                with trio.move_on_after(limit_s):
                    await read_all(self._loader(node - 1))
            return
        problem = await read_each_node(
            [self._loader(node - 1) for node in self.nodes],
            read_all,
            limit_s=limit_s,
            has_secondaries=len(self._served) < len(self.nodes),
        )
        if problem is not None:
            self._refuse_ends()
            raise NoAnswer(f"{problem} within {limit_s:.0f} s{self._last_error()}")

    def _loader(self, number: int) -> Client:
        process = next(self._numbers)
        assert process < _CLIENTS_MAX, f"a test can have at most {_CLIENTS_MAX} clients"
        places = self.cluster.client_places
        return Client(
            self.cluster.system,
            places[number % len(places)],
            self.recording.load,
            number=process,
            concurrency=_CLIENTS_MAX,
        )

    async def _play(
        self,
        load: Load,
        clients: Sequence[Client],
        stop: trio.Event | None = None,
        played: Played | None = None,
    ) -> Played:
        random = Random(SystemRandom().getrandbits(64))
        return await play_with(
            clients, load, random=random, stop=stop, played=played, served=self._note_served
        )

    def _note_served(self, client: Client) -> None:
        if not self._has_had_fault:
            self._served.add(client.node.number)

    def _refuse_ends(self) -> None:
        self._refuse_lost_hosts()
        self.cluster.check_alive()
        if self.cluster.unexpected_ends:
            raise ServerEnded("; ".join(self.cluster.unexpected_ends))

    def _refuse_silence(self, workload: Workload) -> None:
        """Raise NotJudged if so little happened that the history would pass vacuously."""
        events = self.recording.load.events
        answered = _answered(events)
        for f in workload.operations:
            if f not in answered:
                errors = Counter(
                    event.error
                    for event in events
                    if isinstance(event, Fail | Info) and event.f == f and event.error
                )
                if errors:
                    why = f"; its usual error was: {errors.most_common(1)[0][0]}"
                else:
                    why = self._last_error()
                raise NotJudged(f"the load is inconclusive: no {f} was ever answered{why}")
        if TXN in workload.operations:
            operations = pair(enumerate(events, start=1)).operations
            if reason := too_little_contention(operations):
                raise NotJudged(f"the load is inconclusive: {reason.removeprefix('too quiet: ')}")

    def _last_error(self) -> str:
        """Return the last error as a clause to append to a message, or "" if there was none."""
        for event in reversed(self.recording.load.events):
            if isinstance(event, Fail | Info) and event.error and not _is_mismatch(event):
                return f"; the last error was: {event.error}"
        return ""

    def _refuse(self, node: int, *, is_up: bool) -> None:
        if node not in self.nodes:
            raise Misuse(f"there is no node {node}: the nodes are numbered 1 to {len(self.nodes)}")
        if self.cluster.is_up(node) != is_up:
            raise Misuse(f"node {node} is {'down' if is_up else 'already running'}")

    async def close_clients(self) -> None:
        """Close all clients that `client` has created."""
        for session in self._sessions:
            with suppress(Exception):  # the test may have closed it, or killed its server
                await session.close()


def numbered_from(number: int, load: Load) -> Load:
    """Return a copy of the load whose unique values are numbered from `number`.

    A second load on a system uses the same keys. If it wrote the same values as the first load, a
    stale read could not be distinguished from a fresh one.
    """
    if isinstance(load, ObjectsLoad | TransactionsLoad):
        return replace(load, number=number)
    context: Any = load
    parts = {each.name: getattr(load, each.name) for each in fields(context)}
    changed = {
        name: tuple(numbered_from(number, part) for part in value)
        for name, value in parts.items()
        if isinstance(value, tuple) and all(isinstance(part, Load) for part in value)
    }
    numbered: Load = replace(context, **changed)
    return numbered


def _definite_in(system: System) -> type[BaseException]:
    """Return a class for which `isinstance` calls `system.is_definite`, as recordings expect."""

    class Kind(type):
        def __instancecheck__(cls, error: object) -> bool:
            # Other exceptions, such as cancellations, do not come from the system, and adapters do
            # not expect them.
            return isinstance(error, Exception) and system.is_definite(error)

    class Definite(Exception, metaclass=Kind):
        """Never raised."""

    return Definite


def _refuse_defects(clients: Sequence[Client]) -> None:
    defects = dict.fromkeys(defect for client in clients for defect in client.defects)
    if defects:
        raise NotJudged(f"the adapter has a bug: {'; '.join(defects)}")


def _answered(events: Sequence[Event]) -> set[str | None]:
    """Return the kinds of operation that received a response."""
    return {event.f for event in events if isinstance(event, Ok) or _is_mismatch(event)}


def _is_mismatch(event: Event) -> bool:
    """Return whether the event is a cas mismatch, which counts as a response."""
    return isinstance(event, Fail) and event.error == MISMATCH
