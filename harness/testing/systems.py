"""The fixture `system`, which runs systems under test for the duration of a test.

    store = system(Adapter, nodes=3)            in a synchronous or asyncio test
    with store.load():                          clients send requests during the block
        store.kill(1)
        store.start(1)

    async with system.open(Adapter) as store:   the same in a Trio test
        async with store.load():
            store.kill(1)
            await store.start(1)

The operations of all clients of one system form one history, `store.recording`, which is checked
when the test ends. The first system shares its history with the fixture `recording`, and each
further system has its own.
"""

import shutil
import time
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import (
    AbstractAsyncContextManager,
    ExitStack,
    asynccontextmanager,
)
from functools import partial
from pathlib import Path
from random import SystemRandom
from types import TracebackType
from typing import Any, Self

import pytest
import trio

from gong.harness.adapters.catalogue import UnknownSystem, find_system
from gong.harness.cluster.clocks import why_clock_faults_are_unavailable, why_not as why_no_clocks
from gong.harness.cluster.disk.mount import open_disks, why_not as why_no_disks
from gong.harness.cluster.hooks import NO_NETWORK
from gong.harness.cluster.hosts.network import HostNetwork, open_hosts
from gong.harness.cluster.hosts.transport import find_transport, parse_hosts
from gong.harness.cluster.interface import Node, System
from gong.harness.cluster.network.interface import Network
from gong.harness.cluster.network.opening import Kind, open_network
from gong.harness.cluster.nodes import open_system
from gong.harness.errors import InputError
from gong.harness.log_times import timing_logs
from gong.harness.run.host_requirements import count_nodes
from gong.harness.testing.clocks import open_skewed_clocks
from gong.harness.testing.disks import DiskFailure
from gong.harness.testing.errors import Misuse, NotJudged
from gong.harness.testing.evidence import Evidence
from gong.harness.testing.loop import Held, LoopThread
from gong.harness.testing.recording import SharedRecording
from gong.harness.testing.running import ASKING, RunningSystem
from gong.harness.workloads import Played


class BlockingSystem:
    """The blocking counterpart of `RunningSystem`, which any thread may use without Trio."""

    def __init__(self, running: RunningSystem, loop: LoopThread) -> None:
        self._running = running
        self._loop = loop

    @property
    def recording(self) -> SharedRecording:
        """The history of this system's clients.

        The first system of a test shares it with the fixture `recording`.
        """
        return self._running.recording

    @property
    def nodes(self) -> Sequence[int]:
        """The numbers of all nodes."""
        return self._running.nodes

    def node(self, node: int = 1) -> Node:
        """Return the node as clients reach it, with its address, ports and data directory."""
        return self._running.node(node)

    def kill(self, node: int = 1) -> None:
        """Send SIGKILL to all processes of a node.

        They are gone when this returns. The data directory is kept.
        """
        __tracebackhide__ = True
        self._inject(self._running.kill, node)

    def pause(self, node: int = 1) -> None:
        """Freeze a node with SIGSTOP. Its clients and peers are not notified."""
        __tracebackhide__ = True
        self._inject(self._running.pause, node)

    def resume(self, node: int = 1) -> None:
        """Resume a paused node with SIGCONT."""
        __tracebackhide__ = True
        self._inject(self._running.resume, node)

    def isolate(self, node: int = 1, *, from_clients: bool = False) -> None:
        """Cut a node's links to all other nodes. See `RunningSystem.isolate`."""
        __tracebackhide__ = True
        self._inject(partial(self._running.isolate, from_clients=from_clients), node)

    def heal(self) -> None:
        """Restore all links."""
        self._inject(self._running.heal)

    def power_cut(self, *nodes: int) -> None:
        """Kill nodes and discard what they had not synced. See `RunningSystem.power_cut`."""
        __tracebackhide__ = True
        self._loop.run(self._running.power_cut, *nodes)

    def fail_disk(self, node: int, failure: DiskFailure, *, delay_s: float = 0.5) -> None:
        """Make a node's disk fail until `repair_disk`. See `RunningSystem.fail_disk`."""
        __tracebackhide__ = True
        self._loop.run(self._running.fail_disk, node, failure, delay_s=delay_s)

    def repair_disk(self, node: int = 1) -> None:
        """End the fault of a node's disk. See `RunningSystem.repair_disk`."""
        __tracebackhide__ = True
        self._loop.run(self._running.repair_disk, node)

    def skew_clock(
        self,
        node: int = 1,
        offset_s: float = 0.0,
        *,
        rate: float = 1.0,
        strobe_s: float | None = None,
    ) -> None:
        """Make a node's wall clock jump, drift or strobe. See `RunningSystem.skew_clock`."""
        __tracebackhide__ = True
        skew = partial(self._running.skew_clock, offset_s=offset_s, rate=rate, strobe_s=strobe_s)
        self._inject(skew, node)

    def _inject(self, fault: Callable[..., None], *nodes: int) -> None:
        __tracebackhide__ = True
        self._loop.do(fault, *nodes)
        self._loop.run(self._running.settle)

    def start(self, *nodes: int) -> None:
        """Start the given nodes, by default all that are down, and wait until they are healthy.

        Raises StartError if a node fails to start.
        """
        __tracebackhide__ = True
        self._loop.run(self._running.start, *nodes)

    def client(self, node: int = 1, *, model: str | None = None) -> Any:  # noqa: ANN401
        """Return a client of the adapter whose calls are checked. See `RunningSystem.client`.

        Async methods become blocking methods.
        """
        __tracebackhide__ = True
        return self._loop.run(self._running.client, node, model=model, loop=self._loop)

    def load(
        self,
        workload: str = "kv",
        *,
        clients: int = ASKING,
        keys: int | None = None,
        rate: float | None = None,
        consistency: str | None = None,
    ) -> Held[Played]:
        """Run a workload during a `with` block. See `RunningSystem.load`."""
        return self._loop.held(
            self._running.load(
                workload, clients=clients, keys=keys, rate=rate, consistency=consistency
            )
        )


class Systems:
    """The value of the fixture `system`. The systems that it starts stop when the test ends."""

    def __init__(
        self, evidence: Evidence, new_directory: Callable[[str], Path], *, default: str = ""
    ) -> None:
        self._evidence = evidence
        self._new_directory = new_directory
        self._default = default
        self._running = ExitStack()
        self._loop: LoopThread | None = None

    def __call__(
        self,
        adapter: type[System] | System | str | None = None,
        *,
        nodes: int | None = None,
        network: Kind = "direct",
        disks: bool = False,
        clocks: bool = False,
        hosts: str | Sequence[str] | None = None,
        transport: str | None = None,
    ) -> BlockingSystem:
        """Start a system, and wait until all its nodes are healthy.

        Args:
            adapter: an adapter class or instance, or a name as for `gong run --system`. The default
                is the pytest option `gong_system`.
            nodes: the number of nodes. The default is the adapter's `nodes`.
            network: the kind of network. Pass "proxies" to be able to cut links.
            disks: whether to mount gong's file system on the data directories, for disk faults. The
                test is skipped if the machine does not allow that.
            clocks: whether to start the servers on movable clocks, for clock faults. The test is
                skipped if it is not installed.
            hosts: the machine of each node, as for `gong run --hosts`.
            transport: a command prefix that reaches the hosts, as for `gong run --transport`.

        Raises:
            StartError: a node did not start, or did not become healthy.
        """
        __tracebackhide__ = True
        if trio.lowlevel.in_trio_run():
            raise Misuse("in a Trio test, use: async with system.open(Adapter) as store")
        if self._loop is None:
            self._loop = self._running.enter_context(LoopThread())
        held = self._loop.held(
            self.open(
                adapter,
                nodes=nodes,
                network=network,
                disks=disks,
                clocks=clocks,
                hosts=hosts,
                transport=transport,
            )
        )
        running = held.__enter__()
        self._running.push(held)
        return BlockingSystem(running, self._loop)

    def open(
        self,
        adapter: type[System] | System | str | None = None,
        *,
        nodes: int | None = None,
        network: Kind = "direct",
        disks: bool = False,
        clocks: bool = False,
        hosts: str | Sequence[str] | None = None,
        transport: str | None = None,
    ) -> AbstractAsyncContextManager[RunningSystem]:
        """Run a system during an `async with` block in a Trio test. See `__call__`."""
        __tracebackhide__ = True
        found = self._found(adapter)
        if hosts is not None:
            if network != "direct" or disks or clocks:
                raise Misuse("hosts= cannot be combined with network=, disks= or clocks=")
            try:
                names = parse_hosts(hosts)
                nodes = count_nodes(found, len(names), nodes)
                remote = open_hosts(names, find_transport(transport), wants_cuts=True)
            except InputError as why:
                raise Misuse(f"hosts={hosts!r}: {why}") from why
            return self._open(found, nodes, remote, has_disks=False, has_clocks=False)
        if transport is not None:
            raise Misuse("transport=: name the machines with hosts=")
        if missing := found.missing():
            pytest.skip(missing)
        if network != "direct" and not found.implements("command"):
            raise Misuse(f"network={network!r}: {NO_NETWORK}")
        if (disks or clocks) and not found.implements("command"):
            raise Misuse("disks= and clocks= need an adapter with `command`")
        if problem := (disks and why_no_disks()) or (clocks and why_no_clocks()):
            pytest.skip(problem)
        nodes = nodes or found.nodes
        local = open_network(network, nodes=nodes, random=SystemRandom())
        return self._open(found, nodes, local, has_disks=disks, has_clocks=clocks)

    @asynccontextmanager
    async def _open(
        self,
        system: System,
        nodes: int,
        opening: AbstractAsyncContextManager[Network],
        *,
        has_disks: bool,
        has_clocks: bool,
    ) -> AsyncIterator[RunningSystem]:
        directory = self._new_directory("system")
        self._evidence.logs.append(directory / "logs")
        timing = ExitStack()
        try:
            timing.enter_context(timing_logs(directory / "logs", time.perf_counter_ns))
            random = SystemRandom()  # chooses ports, which must differ between tests
            places = {n: directory / "data" / f"n{n}" for n in range(1, nodes + 1) if has_disks}
            async with (
                open_disks(places, directory / "disks.log") as disks,
                open_skewed_clocks(directory / "clocks", nodes * has_clocks) as skewed,
                opening as network,
                open_system(
                    system, directory=directory, nodes=nodes, random=random, network=network
                ) as cluster,
            ):
                for node, clock in skewed.clocks.items():
                    cluster.use_clock(node, clock)
                await cluster.start_all()
                if why := why_clock_faults_are_unavailable(
                    pid for n in skewed.clocks for pid in cluster.processes(n)
                ):
                    raise NotJudged(why)
                for disk in disks.values():
                    await disk.sync()  # as if the system had been installed long ago
                new_recording = self._evidence.recording_of_system
                running = RunningSystem(cluster, new_recording(), new_recording, disks, skewed)
                await running.wait_reachable(*running.nodes)
                try:
                    yield running
                finally:
                    await running.close_clients()
            lost = network.problems if isinstance(network, HostNetwork) else []
            if errors := cluster.hook_errors + lost:  # such as a fault that could not be undone
                raise NotJudged("; ".join(errors))
        finally:
            timing.close()
            self._running.callback(shutil.rmtree, directory, ignore_errors=True)

    def _found(self, adapter: type[System] | System | str | None) -> System:
        __tracebackhide__ = True
        named = adapter or self._default
        if not named:
            raise UnknownSystem(
                "system: pass an adapter, as in system(MyAdapter), or set "
                "gong_system = FILE.py:CLASS in the pytest configuration"
            )
        if isinstance(named, str):
            return find_system(named)
        return named if isinstance(named, System) else named()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._running.close()
