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
from pathlib import Path
from typing import Any, Final

import msgspec
import trio

from gong.checker import find_model
from gong.harness.adapters.database import Database
from gong.harness.cluster.calling import ask
from gong.harness.cluster.clocks import Skew
from gong.harness.cluster.disk.mount import Disk
from gong.harness.cluster.hooks import missing_hooks
from gong.harness.cluster.hosts.network import NO_CLIENT_LINKS, HostNetwork
from gong.harness.cluster.interface import Node, System
from gong.harness.cluster.network.interface import CLIENTS, Ability
from gong.harness.cluster.network.partitions import apart
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.cluster.session import Session
from gong.harness.run.adapter_run import AdapterRun, checked_as, concurrency_of
from gong.harness.run.system_under_test import Observed
from gong.harness.testing.by_hand import CheckedClient, SessionClient
from gong.harness.testing.clocks import SkewedClocks
from gong.harness.testing.disks import DiskFailure, FailingDisks
from gong.harness.testing.errors import Misuse, NoAnswer, NotJudged, ServerEnded
from gong.harness.testing.loop import LoopThread
from gong.harness.testing.recording import SharedRecording
from gong.harness.testing.verdict import ManualRun
from gong.harness.workloads import Load, Played, Workload
from gong.harness.workloads.custom import CustomLoad
from gong.harness.workloads.load import TXN
from gong.harness.workloads.objects import ObjectsLoad
from gong.harness.workloads.transactions import TransactionsLoad, too_little_contention
from gong.history import MISMATCH, Event, Fail, Info, Ok, pair
from gong.node.runtime.nursery import bare_errors

ASKING: Final = 10
"""The default number of clients of a load."""
_REACHABLE_TIMEOUT_S: Final = 5.0
"""Bounds `wait_reachable`, because a node is never reachable if the test has cut its links."""
_WARM_UP_TIMEOUT_S: Final = 10.0
"""How long a load may run before its block begins, if some kind of operation gets no response."""
_LOOK_AGAIN_S: Final = 0.02
_VALUES_PER_LOAD: Final = 10_000_000
_CLIENTS_MAX: Final = 100_000
"""The limit for all loads of a test together. After an unknown outcome, a client's process number
increases by this amount."""


class RunningSystem:
    """A running system with nodes 1 to n, all of which are initially healthy.

    This class is for Trio tests. Other tests use `BlockingSystem`.
    """

    def __init__(
        self,
        cluster: SystemCluster,
        run: ManualRun,
        new_recording: Callable[[], SharedRecording] = SharedRecording,
        disks: Mapping[int, Disk] | None = None,
        clocks: SkewedClocks | None = None,
    ) -> None:
        """`new_recording` returns a further recording that is checked when the test ends."""
        self.cluster = cluster
        """The underlying cluster, for anything that this class does not offer."""
        self.run = run
        self._observed = run.context.observed
        self.recording = recording = run.recording
        """The history of this system's clients. The first system of a test shares it with the
        fixture `recording`."""
        self._clocks = clocks or SkewedClocks({}, None)
        self._disks = FailingDisks(disks or {}, cluster, recording)
        self._processes = range(_CLIENTS_MAX)
        """The process numbers that no load has used."""
        self._first_values = count(0, _VALUES_PER_LOAD)
        self._new_recording = new_recording
        self._other_recordings: dict[str, SharedRecording] = {}
        """The histories of individual requests that belong to other models, by model."""
        self._sessions: list[Session] = []
        self._served: set[int] = set()
        """The nodes whose clients had a request of a load served before the first fault."""
        self._paused: set[int] = set()
        self._is_cut = False
        """Whether any link is cut."""

    @property
    def path(self) -> Path:
        """The run directory. It receives the history and the report when the test ends."""
        return self.run.context.directory.path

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
        self._begin_fault("kill", "power-cut")
        self.cluster.check_alive()
        for node in filter(self.cluster.is_up, disks):
            self.cluster.kill(node)
            self._paused.discard(node)
            self.recording.mark("kill", {"nemesis": "power-cut"}, node=self.node(node).name)
        for disk in disks.values():
            await disk.cut_power()

    async def fail_disk(self, node: int, failure: DiskFailure, *, delay_s: float = 0.5) -> None:
        """Make a node's disk fail until `repair_disk`. The server may exit meanwhile.

        Args:
            node: the node's number.
            failure: "full" returns ENOSPC. "read-error", "write-error" and "sync-error" return EIO.
                "slow" delays every sync, and "corrupt" flips one bit on a node that is down.
            delay_s: the delay of a slow disk.
        """
        await self._disks.fail(node, failure, delay_s)
        self._observed.fault_stats.count(f"disk-{failure}")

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
        if (offset_s, rate) != (0, 1):
            self._observed.fault_stats.count("clock-skew")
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

    def _begin_fault(self, hook: str, name: str = "") -> None:
        if problem := missing_hooks(self.cluster.system, hook):
            raise Misuse(f"cannot {hook} a node: {problem}")
        self._observed.fault_stats.count(name or hook)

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
        workload: Workload | str = "kv",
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
            workload: a `gong.Workload`, or the name of a built-in one. It determines the model.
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
        tested, observed = await self._prepare(
            workload, clients=clients, keys=keys, rate=rate, level=consistency
        )
        self._check_with(workload, tested.workload, consistency)
        began, seen = trio.current_time(), len(self.recording.load.events)
        with bare_errors():
            async with trio.open_nursery() as loading:
                loading.start_soon(tested.load)
                if not self._has_active_fault():
                    await self._warm_up(tested.workload, seen)
                yield tested.played
                tested.stop_loading()
        self._observed.load_s += trio.current_time() - began
        await self.settle()
        self._refuse_ends(tested, observed)
        with bare_errors():
            stuck = await tested.read_finally(has_faults=self._has_active_fault())
        self._refuse_ends(tested, observed)
        if stuck is not None:
            raise NoAnswer(f"{stuck}{self._last_error()}")
        self._refuse_silence(observed.asked)

    async def _prepare(
        self,
        workload: Workload | str,
        *,
        clients: int,
        keys: int | None,
        rate: float | None,
        level: str | None,
    ) -> tuple[AdapterRun, Observed]:
        """Prepare one load as `gong run` does, with processes and values that no other load uses."""
        shared = self.run.context
        observed = Observed(
            workload=None if isinstance(workload, str) else workload,
            fault_stats=self._observed.fault_stats,
            tracebacks=self._observed.tracebacks,
            notes=self._observed.notes,
        )
        options = msgspec.structs.replace(
            shared.options,
            clients=clients,
            rate=rate,
            consistency=level or self.recording.consistency,
            seed=shared.options.seed + self._processes.start,
        )
        context = replace(shared, options=options, observed=observed, recorder=self.recording.load)
        if len(self._processes) < concurrency_of(options):
            raise Misuse(f"the loads of a test can have at most {_CLIENTS_MAX:,} clients")
        tested = AdapterRun(self.cluster, context, served=self._served, processes=self._processes)
        tested.played.keeps_latencies = True
        self._processes = self._processes[concurrency_of(options) :]
        running = set(filter(self.cluster.is_up, self.nodes)) - self._paused
        if problem := await tested.fit(workload, keys=keys, node=min(running, default=1)):
            advice = "; begin the load before the fault" * self._has_active_fault()
            raise NotJudged(f"cannot run the workload: {problem}{advice}")
        load = numbered_from(next(self._first_values), tested.workload.load)
        tested.workload = replace(tested.workload, load=load)
        return tested, observed

    def _check_with(self, given: Workload | str, workload: Workload, level: str | None) -> None:
        """Set the model and the invariants that check the history when the test ends."""
        system, is_first = self.cluster.system, self.recording.model is None
        if is_first and isinstance(system, Database) and TXN in workload.operations:
            level = level or system.guarantee
        self.run.invariants |= dict.fromkeys(workload.invariants)
        if workload.model is None:
            self.recording.was_read = True
        else:
            model = checked_as(given) if isinstance(given, str) else workload.model
            self.recording.judge_by(model, level)

    async def _warm_up(self, workload: Workload, seen: int) -> None:
        """Wait for a response to each kind of operation, among the events after the first `seen`.

        The first fault then has data to damage, and a short block is not inconclusive by chance.
        """
        events, answered = self.recording.load.events, set[str | None]()
        with trio.move_on_after(_WARM_UP_TIMEOUT_S):
            while not (answered and answered >= set(workload.operations)):
                await trio.sleep(_LOOK_AGAIN_S)
                new = events[seen:]
                seen += len(new)
                answered |= _answered(new)

    def _has_active_fault(self) -> bool:
        is_down = not all(map(self.cluster.is_up, self.nodes))
        return bool(is_down or self._is_cut or self._paused or self._disks.failures)

    def observe(self) -> None:
        """Record the unexpected exits and the protocol violations so far, for the verdict."""
        self.cluster.check_alive()
        ends = [*self.cluster.unexpected_ends, *self.cluster.system.complaints()]
        self._observed.unexpected_ends = ends

    def _refuse_ends(self, tested: AdapterRun, observed: Observed) -> None:
        self._refuse_lost_hosts()
        tested.end()
        if observed.unexpected_ends:
            self.run.reported.update(observed.unexpected_ends)
            raise ServerEnded("; ".join(observed.unexpected_ends))
        if observed.defects:
            raise NotJudged(f"the adapter has a bug: {'; '.join(observed.defects)}")
        if observed.problem:
            raise NotJudged(observed.problem)

    def _refuse_silence(self, asked: Sequence[str]) -> None:
        """Raise NotJudged if so little happened that the history would pass vacuously."""
        events = self.recording.load.events
        answered = _answered(events)
        for f in asked:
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
        if TXN in asked:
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
    if isinstance(load, ObjectsLoad):
        return replace(load, first=number)
    if isinstance(load, TransactionsLoad | CustomLoad):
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


def _answered(events: Sequence[Event]) -> set[str | None]:
    """Return the kinds of operation that received a response."""
    return {event.f for event in events if isinstance(event, Ok) or _is_mismatch(event)}


def _is_mismatch(event: Event) -> bool:
    """Return whether the event is a cas mismatch, which counts as a response."""
    return isinstance(event, Fail) and event.error == MISMATCH
