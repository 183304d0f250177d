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
from typing import Any, Literal, Self

import pytest
import trio

from gong.harness.adapters.catalogue import UnknownSystem, find_system
from gong.harness.cluster.clocks import why_not as why_no_clocks
from gong.harness.cluster.disk.mount import why_not as why_no_disks
from gong.harness.cluster.hooks import NO_NETWORK
from gong.harness.cluster.hosts.transport import find_transport, parse_hosts
from gong.harness.cluster.interface import Node, System
from gong.harness.cluster.network.opening import Kind
from gong.harness.errors import InputError
from gong.harness.faults.fault import Need
from gong.harness.log_times import timing_logs
from gong.harness.own_store.adapter import OwnStore
from gong.harness.run.adapter_run import Adapted, AdapterRun
from gong.harness.run.definition import system_name
from gong.harness.run.host_requirements import count_nodes
from gong.harness.run.options import OWN, PYTEST, RunOptions
from gong.harness.run.testbed import open_testbed
from gong.harness.testing.errors import Misuse, NotJudged
from gong.harness.testing.evidence import Evidence
from gong.harness.testing.loop import Held, LoopThread
from gong.harness.testing.manual_faults import DiskFailure
from gong.harness.testing.recording import SharedRecording
from gong.harness.testing.running import ASKING, RunningSystem
from gong.harness.testing.verdict import ManualRun
from gong.harness.workloads import Played, Workload
from gong.node.runtime.nursery import bare_errors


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
    def path(self) -> Path:
        """The run directory. It receives the history and the report when the test ends."""
        return self._running.path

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
        workload: Workload | str = "kv",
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
        self,
        evidence: Evidence,
        new_directory: Callable[[str], Path],
        *,
        default: str = "",
        seed: int | None = None,
    ) -> None:
        self.seed = SystemRandom().randrange(1_000_000) if seed is None else seed
        """The seed of the test's requests. `--gong-seed` sets it."""
        self._evidence = evidence
        self._new_directory = new_directory
        self._default = default
        self._running = ExitStack()
        self._data = self._running.enter_context(ExitStack())
        self._loop: LoopThread | None = None

    def __call__(
        self,
        adapter: type[System] | System | str | None = None,
        *,
        nodes: int | None = None,
        network: Kind = "direct",
        disks: bool | Literal["ext4", "posix"] = False,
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
                test is skipped if the machine does not allow that. A string names the disk model.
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
        running.run.observe = partial(self._loop.do, running.observe)
        return BlockingSystem(running, self._loop)

    def open(
        self,
        adapter: type[System] | System | str | None = None,
        *,
        nodes: int | None = None,
        network: Kind = "direct",
        disks: bool | Literal["ext4", "posix"] = False,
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
                hosts = tuple(map(str, parse_hosts(hosts)))
                nodes = count_nodes(found, len(hosts), nodes)
                find_transport(transport)
            except InputError as why:
                raise Misuse(f"hosts={hosts!r}: {why}") from why
        elif transport is not None:
            raise Misuse("transport=: name the machines with hosts=")
        elif missing := found.missing():
            pytest.skip(missing)
        if network != "direct" and not found.implements("command"):
            raise Misuse(f"network={network!r}: {NO_NETWORK}")
        if (disks or clocks) and not found.implements("command"):
            raise Misuse("disks= and clocks= need an adapter with `command`")
        if problem := (disks and why_no_disks()) or (clocks and why_no_clocks()):
            pytest.skip(problem)
        options = RunOptions(
            test=PYTEST,
            system=system_name(found),
            workload="pytest",
            replicas=nodes or found.nodes,
            clients=ASKING,
            network=network,
            disk_model="posix" if disks == "posix" else "ext4",
            hosts=tuple(hosts or ()),
            transport=transport,
            seed=self.seed,
            out=self._new_directory("system"),
        )
        return self._open(found, options, [Need.DISK] * bool(disks) + [Need.CLOCK] * clocks)

    @asynccontextmanager
    async def _open(
        self, system: System, options: RunOptions, needs: Sequence[Need]
    ) -> AsyncIterator[RunningSystem]:
        run = ManualRun.create(options, SharedRecording())
        logs, observed = run.context.directory.path / "logs", run.context.observed
        self._evidence.logs.append(logs)
        self._data.callback(run.remove_data_unless_failed)
        with timing_logs(logs, time.perf_counter_ns), bare_errors():
            async with (
                open_testbed(Adapted(system, wants_cuts=True), run.context, needs) as testbed,
                trio.open_nursery() as skewing,
            ):
                if problem := await testbed.start():
                    raise NotJudged(problem)
                await testbed.sync_disks()
                assert isinstance(testbed.tested, AdapterRun)
                run.recording = self._evidence.recording_of_system()
                running = RunningSystem(
                    testbed.tested.cluster,
                    run,
                    self._evidence.recording_of_system,
                    testbed.disks,
                    clocks=testbed.clocks,
                    nursery=skewing,
                )
                await running.wait_reachable(*running.nodes)
                self._evidence.runs.append(run)
                try:
                    yield running
                finally:
                    await running.close_clients()
                    running.observe()
                skewing.cancel_scope.cancel()
        if problem := observed.problem:  # such as a fault that could not be undone
            observed.problem = None
            raise NotJudged(problem)

    def _found(self, adapter: type[System] | System | str | None) -> System:
        __tracebackhide__ = True
        named = adapter or self._default
        if not named:
            raise UnknownSystem(
                "system: pass an adapter, as in system(MyAdapter), or set "
                "gong_system = FILE.py:CLASS in the pytest configuration"
            )
        if isinstance(named, str):
            return OwnStore() if named == OWN else find_system(named)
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
