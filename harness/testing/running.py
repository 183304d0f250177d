"""The Trio API with which a test injects faults into a system, calls it and runs loads."""

from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
from contextlib import (
    asynccontextmanager,
    suppress,
)
from dataclasses import fields, replace
from functools import cached_property, partial
from itertools import count
from pathlib import Path
from typing import Any, Final

import trio

from gong.checker import find_model
from gong.harness.adapters.database import Database
from gong.harness.cluster.clocks.offsets import Clock
from gong.harness.cluster.disk.mount import Disk
from gong.harness.cluster.final_reads import Service
from gong.harness.cluster.interface import System
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.cluster.session import Session
from gong.harness.concurrency.own_pauses import counting_pauses, loop_gaps, skipping_pauses
from gong.harness.concurrency.waiting import until
from gong.harness.loading.kinds import topology_of
from gong.harness.run.factories.configuration import checked_as
from gong.harness.run.observations import FinalReads, Healed, Loaded, Observed
from gong.harness.run.phases.adapter import AdapterRun
from gong.harness.run.phases.adapter_clients import concurrency_of
from gong.harness.run.phases.adapter_start import Unfit, fit, read_initially
from gong.harness.testing.by_hand import CheckedClient, SessionClient
from gong.harness.testing.errors import Misuse, NoAnswer, NotJudged, ServerEnded
from gong.harness.testing.loop import LoopThread
from gong.harness.testing.manual_faults import ManualFaults
from gong.harness.testing.operations import usual_names
from gong.harness.testing.recording import SharedRecording
from gong.harness.testing.verdict import ASKING, ManualRun
from gong.harness.workloads import Load, Played, Workload
from gong.harness.workloads.custom import CustomLoad
from gong.harness.workloads.load import TXN
from gong.harness.workloads.objects import ObjectsLoad
from gong.harness.workloads.predicates import PredicatesLoad
from gong.harness.workloads.ranges import RangesLoad
from gong.harness.workloads.transactions import TransactionsLoad
from gong.history import MISMATCH, Event, Fail, Ok
from gong.node.runtime.nursery import bare_errors

_WARM_UP_TIMEOUT_S: Final = 10.0
"""How long a load may run before its block begins, if some kind of operation gets no response."""
_BY_HAND: Final = "by hand"
"""A load that expects faults has standby clients, and lets a fault ask it for a burst."""
_VALUES_PER_LOAD: Final = 10_000_000
_CLIENTS_MAX: Final = 100_000
"""The limit for all loads of a test together. After an unknown outcome, a client's process number
increases by this amount."""


class RunningSystem(ManualFaults):
    """A running system with nodes 1 to n, all of which are initially healthy.

    This class is for Trio tests. Other tests use `BlockingSystem`.
    """

    def __init__(
        self,
        cluster: SystemCluster,
        run: ManualRun,
        new_recording: Callable[[], SharedRecording] = SharedRecording,
        disks: Mapping[int, Disk] | None = None,
        *,
        clocks: Mapping[int, Clock] | None = None,
        nursery: trio.Nursery | None = None,
        on_end: Callable[[], None] = lambda: None,
    ) -> None:
        """`new_recording` returns a further recording that is checked when the test ends."""
        super().__init__(cluster, run, disks or {}, clocks or {}, nursery)
        self.run = run
        run.observe = self._observed
        self._remarks = run.context.remarks
        self._loaded = Loaded(asked=(), has_load_at_first_fault=False)
        self._stuck: str | None = None
        self._final_reads: FinalReads | None = None
        self._processes = range(_CLIENTS_MAX)
        """The process numbers that no load has used."""
        self._first_values = count(0, _VALUES_PER_LOAD)
        self._new_recording = new_recording
        self._other_recordings: dict[str, SharedRecording] = {}
        """The histories of individual requests that belong to other models, by model."""
        self._sessions: list[Session] = []
        self._loads: list[AdapterRun] = []
        self._ending, self._watching = trio.Event(), trio.Lock()
        self._on_end = on_end
        self._service = Service()

    @cached_property
    def _without_load(self) -> AdapterRun:
        """What observes the servers of a test that has no load."""
        return AdapterRun(self.cluster, self.run.context, topology_of(self.cluster.system))

    @property
    def path(self) -> Path:
        """The run directory. It receives the history and the report when the test ends."""
        return self.run.context.directory.path

    async def client(
        self, node: int = 1, *, model: str | None = None, loop: LoopThread | None = None
    ) -> Any:  # noqa: ANN401 - looks like the adapter's own
        """Return a client of the adapter whose calls are checked. It is closed with the system.

        `model` defaults to that of the test, or else to "kv". Operations of other built-in models
        are checked separately, and a note names any other call. `loop` is for `BlockingSystem`.
        """
        session = Session(self.cluster.system, self.node(node))
        self._sessions.append(session)
        await session.open()
        self.run.client = session.made
        return self.recorded(SessionClient(session, loop), model=model, node=session.served_by)

    def recorded(
        self, made: object, *, model: str | None, node: Callable[[], str | None] | None = None
    ) -> Any:  # noqa: ANN401 - as above
        """Return a proxy that records the operations of a client of the adapter."""
        if model is None and self.recording.model is None:
            model = "kv"
        return CheckedClient(
            made, model, partial(self._record, node=node), self.recording.note_unchecked
        )

    def _record(
        self, made: object, model: str | None, *, node: Callable[[], str | None] | None
    ) -> tuple[Any, Sequence[str]]:
        """Return a proxy that records in the history for `model`, and the methods that it may record."""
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
        return proxy, [*recording.model.operations, *usual_names(made, recording.model.operations)]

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
            NotJudged: the workload cannot run with this adapter.
            NoAnswer: a node did not serve the final reads, although no fault was active.
            ServerEnded: a server exited unexpectedly.
        """
        with skipping_pauses():
            tested = await self._prepare(
                workload, clients=clients, keys=keys, rate=rate, level=consistency
            )
        self._check_with(workload, tested.ready.workload, consistency)
        self.run.open_loads += 1
        try:
            async with self._loading(tested, clients):
                yield tested.control.played
            with skipping_pauses():
                await self._read_finally(tested)
        finally:
            self.run.open_loads -= 1

    @asynccontextmanager
    async def _loading(self, tested: AdapterRun, clients: int) -> AsyncIterator[None]:
        stats = self.run.context.fault_stats
        began, seen = trio.current_time(), len(self.recording.load.events)
        precedes_faults = not stats.faults
        with bare_errors(), counting_pauses():
            async with trio.open_nursery() as loading:
                loading.start_soon(tested.load)
                if not self._has_active_fault():
                    await self._warm_up(tested.ready.workload, seen)
                self._target.barrier, self._target.clients = tested.barrier, clients
                yield
                self._target.clients = 0
                tested.stop_loading()
        load_s = self._loaded.load_s + trio.current_time() - began
        self._loaded = replace(self._loaded, asked=tested.observed().load.asked, load_s=load_s)
        if precedes_faults and stats.faults:
            self._loaded = replace(self._loaded, has_load_at_first_fault=True)

    async def _read_finally(self, tested: AdapterRun) -> None:
        await self.settle()
        self._refuse_ends()
        self._final_reads = stuck = None
        with bare_errors():
            if self._has_active_fault():
                await tested.read_during_faults()
            else:
                stuck = await tested.wait_serving() or await tested.read_finally()
        self._final_reads = tested.observed().final_reads
        self._refuse_ends()
        self._stuck = self._stuck or stuck
        if stuck is not None and not self._options.known_failures:
            self.run.reported.add(stuck)
            raise NoAnswer(stuck)

    async def _prepare(
        self,
        workload: Workload | str,
        *,
        clients: int,
        keys: int | None,
        rate: float | None,
        level: str | None,
    ) -> AdapterRun:
        """Prepare one load as `gong run` does, with processes and values that no other load uses."""
        shared = self.run.context
        options = replace(
            shared.options,
            clients=clients,
            rate=rate,
            faults=(_BY_HAND,),
            consistency=level or self.recording.consistency,
            seed=shared.options.seed + self._processes.start,
        )
        # The verdict compares the operations in flight at a kill with the number of clients.
        judged = replace(shared.options, clients=clients)
        self.run.context = replace(shared, options=judged)
        context = replace(
            shared,
            test=replace(shared.test, workload=workload),
            options=options,
            recorder=self.recording.load,
        )
        if len(self._processes) < concurrency_of(options):
            raise Misuse(f"the loads of a test can have at most {_CLIENTS_MAX:,} clients")
        topology = topology_of(self.cluster.system)
        tested = AdapterRun(
            self.cluster, context, topology, service=self._service, processes=self._processes
        )
        tested.control.played.keeps_latencies = True
        self._processes = self._processes[concurrency_of(options) :]
        running = set(filter(self.cluster.is_up, self.nodes)) - set(self._paused)
        places = [self.node(node) for node in sorted(running) or [1]]
        try:
            ready = await fit(
                workload,
                tested.clients,
                places,
                tested.results,
                keys=keys,
                consistency=options.consistency,
            )
        except Unfit as unfit:
            advice = "; begin the load before the fault" if self._has_active_fault() else ""
            raise NotJudged(f"cannot run the workload: {unfit}{advice}") from None
        if not self._has_active_fault():
            initial = await read_initially(ready.workload, tested.clients, context, topology)
            if initial.problem:
                raise NotJudged(initial.problem)
            ready = replace(ready, initial_reads=initial)
        self.run.client = ready.client
        asked = dict.fromkeys((*self._loaded.asked, *ready.workload.operations))
        self._loaded = replace(self._loaded, asked=tuple(asked))
        load = numbered_from(next(self._first_values), ready.workload.load)
        tested.ready = replace(ready, workload=replace(ready.workload, load=load))
        self._loads.append(tested)
        return tested

    def _check_with(self, given: Workload | str, workload: Workload, level: str | None) -> None:
        """Set the model and the invariants that check the history when the test ends."""
        system, is_first = self.cluster.system, self.recording.model is None
        if is_first and isinstance(system, Database) and TXN in workload.operations:
            level = level or system.guarantee
        self.run.add_workload(workload)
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

        def has_more() -> bool:
            return len(events) > seen

        with trio.move_on_after(_WARM_UP_TIMEOUT_S):
            while not (answered and answered >= set(workload.operations)):
                await until(has_more)
                new = events[seen:]
                seen += len(new)
                answered |= _answered(new)

    async def watch(self, tested: AdapterRun, task_status: trio.TaskStatus[None]) -> None:
        """Record what a run watches, such as the leaders, until the test ends."""
        async with self._watching, tested.watched():
            task_status.started()
            await self._ending.wait()

    async def end(self, *, probes: bool) -> None:
        """Go through the phases that follow the final reads of a run, if that is still due.

        The probes write values that no history has, so they must wait for the end of the test.
        """
        if self._ending.is_set():
            return
        self._ending.set()
        with trio.CancelScope(shield=True):
            async with self._watching:
                pass
        if probes and not (self._remarks.problem or self._stuck or self._has_active_fault()):
            for tested in self._loads:
                with skipping_pauses():
                    await tested.probe_recovery()
        if probes:
            await self._end_disk_faults()
        for tested in self._loads or [self._without_load]:
            tested.end()
        # Each load has reported the state of the same cluster.
        self._remarks.findings[:] = dict.fromkeys(self._remarks.findings)
        self.run.loop_gaps = loop_gaps()
        self._on_end()

    def _observed(self) -> Observed:
        """Combine the results of all loads."""
        loads = [each.observed() for each in self._loads or [self._without_load]]
        answers: dict[str, bool] = {}
        for node, has_answered in (each for o in loads for each in o.load.early_answers.items()):
            answers[node] = has_answered or answers.get(node, False)
        latest_first = [each.healing for each in reversed(loads)]
        healing = Healed(
            stuck=self._stuck,
            quiet=next((each.quiet for each in latest_first if each.quiet), None),
            probed=next((each.probed for each in latest_first if each.probed), None),
            unserved=_distinct(each.healing.unserved for each in loads),
        )
        ends = replace(
            loads[-1].ends,
            defects=_distinct(each.ends.defects for each in loads),
            tracebacks={k: text for each in loads for k, text in each.ends.tracebacks.items()},
        )
        load = replace(self._loaded, early_answers=answers)
        return replace(
            loads[-1], load=load, healing=healing, final_reads=self._final_reads, ends=ends
        )

    def _refuse_ends(self) -> None:
        """End the test at once if the rest of it would be pointless."""
        self._refuse_lost_hosts()
        self.cluster.check_alive()
        ends = [*self.cluster.unexpected_ends, *self.cluster.system.complaints()]
        if ends and not self._options.known_failures:
            self.run.reported.update(ends)
            raise ServerEnded("; ".join(ends))
        if self._remarks.problem:
            raise NotJudged(self._remarks.problem)

    async def close_clients(self) -> None:
        """Close all clients that `client` has created."""
        for session in self._sessions:
            with suppress(Exception):  # the test may have closed it, or killed its server
                await session.close()


def _distinct[T](lists: Iterable[Sequence[T]]) -> list[T]:
    """Join lists whose items may not be hashable, and leave out the repetitions."""
    items = [item for each in lists for item in each]
    return [item for place, item in enumerate(items) if item not in items[:place]]


def numbered_from(number: int, load: Load) -> Load:
    """Return a copy of the load whose unique values are numbered from `number`.

    A second load on a system uses the same keys. If it wrote the same values as the first load, a
    stale read could not be distinguished from a fresh one.
    """
    if isinstance(load, ObjectsLoad | RangesLoad):
        return replace(load, first=number)
    if isinstance(load, TransactionsLoad | PredicatesLoad | CustomLoad):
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
