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

import re
import time
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import (
    AbstractAsyncContextManager,
    ExitStack,
    asynccontextmanager,
)
from functools import partial, wraps
from pathlib import Path
from random import SystemRandom
from typing import Any, Concatenate, Literal, Self

import pytest
import trio

from gong.harness.adapters.catalogue import UnknownSystem
from gong.harness.cluster.clocks.offsets import why_not as why_no_clocks
from gong.harness.cluster.disk.mount import why_not as why_no_disks
from gong.harness.cluster.interface import System
from gong.harness.cluster.network.interface import Ability
from gong.harness.cluster.network.opening import Kind
from gong.harness.concurrency.interrupts import Termination
from gong.harness.concurrency.own_pauses import skipping_pauses
from gong.harness.errors import InputError
from gong.harness.faults.fault import Need
from gong.harness.files.log_times import timing_logs
from gong.harness.run.phases.adapter import AdapterRun
from gong.harness.run.phases.testbed import open_testbed
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.user_tests.definition import adapter_of
from gong.harness.testing.errors import Misuse, NotJudged
from gong.harness.testing.evidence import Evidence
from gong.harness.testing.loop import Held, LoopThread
from gong.harness.testing.running import RunningSystem
from gong.harness.testing.verdict import ManualRun, prepare_manual
from gong.node.runtime.nursery import bare_errors


def _blocking[**P](
    method: Callable[Concatenate[RunningSystem, P], object],
) -> Callable[Concatenate[BlockingSystem, P], None]:
    """Return a method that injects or ends a fault, and waits until that has taken effect."""

    @wraps(method)
    def call(store: BlockingSystem, /, *args: P.args, **named: P.kwargs) -> None:
        __tracebackhide__ = True
        loop, running = store._loop, store._running  # noqa: SLF001 - this becomes its method
        loop.run(method, running, *args, **named)
        loop.run(running.settle)

    return call


def _held[**P, T](
    method: Callable[Concatenate[RunningSystem, P], AbstractAsyncContextManager[T]],
) -> Callable[Concatenate[BlockingSystem, P], Held[T]]:
    """Return a method for `with` in place of one for `async with`."""

    @wraps(method)
    def call(store: BlockingSystem, /, *args: P.args, **named: P.kwargs) -> Held[T]:
        return Held(method(store._running, *args, **named), store._loop)  # noqa: SLF001 - as above

    return call


class BlockingSystem:
    """The blocking counterpart of `RunningSystem`, which any thread may use without Trio."""

    def __init__(self, running: RunningSystem, loop: LoopThread) -> None:
        self._running = running
        self._loop = loop
        self.recording, self.path = running.recording, running.path
        self.nodes, self.node = running.nodes, running.node

    kill = _blocking(RunningSystem.kill)
    start = _blocking(RunningSystem.start)
    pause = _blocking(RunningSystem.pause)
    resume = _blocking(RunningSystem.resume)
    isolate = _blocking(RunningSystem.isolate)
    heal = _blocking(RunningSystem.heal)
    power_cut = _blocking(RunningSystem.power_cut)
    fail_disk = _blocking(RunningSystem.fail_disk)
    repair_disk = _blocking(RunningSystem.repair_disk)
    skew_clock = _blocking(RunningSystem.skew_clock)
    inject = _held(RunningSystem.inject)
    load = _held(RunningSystem.load)

    def leader(self, *, timeout_s: float = 30.0) -> int:
        """Wait for a leader, and return its number. See `RunningSystem.leader`."""
        __tracebackhide__ = True
        node: int = self._loop.run(self._running.leader, timeout_s=timeout_s)
        return node

    def client(self, node: int = 1, *, model: str | None = None) -> Any:  # noqa: ANN401
        """Return a client of the adapter whose calls are checked. See `RunningSystem.client`.

        Async methods become blocking methods.
        """
        __tracebackhide__ = True
        return self._loop.run(self._running.client, node, model=model, loop=self._loop)


class Systems:
    """The value of the fixture `system`. The systems that it starts stop when the test ends."""

    def __init__(
        self,
        evidence: Evidence,
        new_directory: Callable[[str], Path],
        *,
        default: str = "",
        seed: int | None = None,
        on_signal: Callable[[str], None] = lambda _: None,
    ) -> None:
        """SIGTERM and SIGHUP interrupt the test, and `on_signal` receives the signal's name."""
        self.seed = SystemRandom().randrange(1_000_000) if seed is None else seed
        """The seed of the test's requests. `--gong-seed` sets it."""
        self._evidence = evidence
        self._new_directory = new_directory
        self._default = default
        self._running = ExitStack()
        self._termination = Termination(on_signal)
        self._signals = ExitStack()
        self._data = self._running.enter_context(ExitStack())
        self._loop: LoopThread | None = None
        self._is_closing = False

    def __call__(
        self,
        adapter: type[System] | System | str | None = None,
        **options: Any,  # noqa: ANN401 - as for `open`
    ) -> BlockingSystem:
        """Start a system, and wait until all its nodes are healthy. See `open`."""
        __tracebackhide__ = True
        if trio.lowlevel.in_trio_run():
            raise Misuse("in a Trio test, use: async with system.open(Adapter) as store")
        if self._loop is None:
            self._loop = self._running.enter_context(LoopThread())
        held = Held(self.open(adapter, **options), self._loop)
        running = held.__enter__()
        self._running.push(held)
        running.run.end = partial(self._loop.run, running.end, probes=False)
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
        known_failure: str | Sequence[str] | None = None,
    ) -> AbstractAsyncContextManager[RunningSystem]:
        """Run a system during an `async with` block in a Trio test.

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
            known_failure: the failures to accept, as for `gong run --known-failure`.

        Raises:
            StartError: a node did not start, or did not become healthy.
        """
        __tracebackhide__ = True
        found = self._found(adapter)
        if hosts is not None and (network != "direct" or disks or clocks):
            raise Misuse("hosts= cannot be combined with network=, disks= or clocks=")
        if hosts is None and transport is None and (missing := found.missing()):
            pytest.skip(missing)
        if (disks or clocks) and not found.implements("command"):
            raise Misuse("disks= and clocks= need an adapter with `command`")
        out = self._new_directory("system")
        if problem := (disks and why_no_disks(out)) or (clocks and why_no_clocks()):
            pytest.skip(problem)
        given = {
            "nodes": nodes,
            "network": None if network == "direct" else network,
            "disk_model": disks if isinstance(disks, str) else None,
            "hosts": hosts,
            "transport": transport,
            "known_failure": known_failure,
        }
        try:
            run = prepare_manual(found, self.seed, out, given)
        except InputError as why:
            # This respells the public names of flags, whatever sentence they are in.
            said = str(why).replace("--known-failure ", "known_failure=")
            raise Misuse(re.sub(r"--(hosts|network|transport)", r"\1=", said)) from why
        needs: list[Ability | Need] = [Ability.CUT]
        if disks:
            needs.append(Need.DISK)
        if clocks:
            needs.append(Need.CLOCK)
        return self._open(run, needs)

    @asynccontextmanager
    async def _open(
        self, prepared: PreparedRun, needs: Sequence[object]
    ) -> AsyncIterator[RunningSystem]:
        run = ManualRun.create(prepared, self._evidence.recording_of_system(), needs)
        logs, remarks = run.context.directory.path / "logs", run.context.remarks
        self._evidence.logs.append(logs)
        self._data.callback(run.remove_data_unless_failed)
        with self._termination.cancelling(), timing_logs(logs, time.perf_counter_ns), bare_errors():
            async with (
                open_testbed(prepared.system, run.context) as testbed,
                trio.open_nursery() as background,
            ):
                run.final_log_sizes = testbed.final_log_sizes
                with skipping_pauses():
                    if problem := await testbed.start():
                        raise NotJudged(problem)
                await testbed.sync_disks()
                assert isinstance(testbed.tested, AdapterRun)
                run.recording.declare(
                    trust_stamps=prepared.options.trust_stamps or None,
                    effect_within_s=prepared.options.effect_within_s,
                )
                running = RunningSystem(
                    testbed.tested.cluster,
                    run,
                    self._evidence.recording_of_system,
                    testbed.disks,
                    clocks=testbed.clocks,
                    nursery=background,
                    on_end=testbed.store_calls,
                )
                await running.wait_reachable(*running.nodes)
                self._evidence.runs.append(run)
                await background.start(running.watch, testbed.tested)
                has_passed = False
                try:
                    yield running
                    has_passed = not self._is_closing  # by then the test has its outcome
                finally:
                    await running.close_clients()
                    await running.end(probes=has_passed)
                    run.end = lambda **_: None
                    known_problem = remarks.problem
                background.cancel_scope.cancel()
        if (problem := remarks.problem) != known_problem:  # a fault could not be undone
            remarks.problem = known_problem
            raise NotJudged(problem)

    def _found(self, adapter: type[System] | System | str | None) -> System:
        __tracebackhide__ = True
        named = adapter or self._default
        if not named:
            raise UnknownSystem(
                "system: pass an adapter, as in system(MyAdapter), or set "
                "gong_system = FILE.py:CLASS in the pytest configuration"
            )
        return named if isinstance(named, System) else adapter_of(named)

    def __enter__(self) -> Self:
        self._signals.enter_context(self._termination)
        return self

    def __exit__(self, *_: object) -> None:
        self._termination.begin_clean_up()
        self._is_closing = True
        with self._signals:
            self._running.close()
        self._evidence.judge_shutdown()
