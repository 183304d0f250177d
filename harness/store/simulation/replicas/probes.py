"""Probes that report the internals of whole replicas to the invariants of simulated cores.

    wrapped component        what it reports
    core                     its output after every step
    Driver                   the messages that are sent
    SessionedStateMachine    executions, reads and snapshots
    ClientPort               the queries that arrive
    PeerPort                 the peers that are admitted
    Comparison               differences of state that the replicas cannot resolve

Each probe wraps the real component and only observes it. No behaviour of a replica depends on it.
"""

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from contextvars import ContextVar
from dataclasses import replace
from functools import partial
from typing import Any, Final, cast

import gong.node.runtime.protocol as protocol_choice
from gong.harness.simulation.programs.hosts import CURRENT
from gong.harness.store.simulation.group import Group
from gong.harness.store.simulation.judging.old_copies import WatchedStates
from gong.harness.store.simulation.judging.orders import Execution, Orders, Tag
from gong.harness.store.simulation.judging.watching import (
    COMPARED,
    POINTS_EVERY,
    CountingStore,
    Event,
    Violation,
    Watcher,
)
from gong.harness.store.simulation.protocols import protocol_of, simulated
from gong.harness.store.simulation.replicas.patches import patched
from gong.harness.store.simulation.replicas.second_cluster import IN_SECOND_CLUSTER
from gong.harness.store.simulation.tagged import TaggedStore
from gong.harness.store.simulation.worlds.small_limits import limited, sessions_max
from gong.harness.store.simulation.worlds.world import World
from gong.node.core.interface import Core, Envelope, Ready, Status
from gong.node.core.settings import Settings
from gong.node.protocols.parts import CoreFactory, parts_of
from gong.node.runtime import wiring
from gong.node.runtime.comparison import Comparison
from gong.node.runtime.driver import Driver
from gong.node.runtime.network.clientport import ClientPort
from gong.node.runtime.network.connection import Connection
from gong.node.runtime.network.peerlink import PeerPort
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.state_machine.snapshot import Capture, State
from gong.node.types import Command, Configuration, Query, ReplicaId
from gong.node.wire.messages import Answer, Introduction, PeerHello


class _Insides:
    """One incarnation of a replica, as `gong.harness.store.simulation.judging.watching.Watched`."""

    number: ReplicaId
    core: Core[Any, Any]
    invariants: Watcher
    """The invariants of its shard."""
    store: CountingStore
    machine: SessionedStateMachine

    def __init__(self, look: Callable[..., None]) -> None:
        self._look = look
        self.restored_slot = 0
        """The slot of the initial snapshot, which is loaded before the core exists."""

    def report(self, to: Callable[..., None], *args: object) -> None:
        """Report something that this replica did to a method of its invariants."""
        self._look(to, self, *args)


_INSIDES: Final[ContextVar[_Insides]] = ContextVar("_INSIDES")
"""The replica whose code is running. Several replicas may share one host."""


class _Unwatched:
    """Stands in for the invariants of a replica of the second cluster, which has its own history."""

    def __getattr__(self, name: str) -> Callable[..., None]:
        return lambda *_arguments: None


class Probes:
    """The probes for all replicas of one run."""

    def __init__(
        self,
        world: World,
        core: CoreFactory,
        machine: Callable[..., SessionedStateMachine] | None,
        *,
        groups: Sequence[Group],
        orders: Orders | None,
        on_violation: Callable[[Violation], None],
    ) -> None:
        """`machine` replaces the protocol's own state machine.

        `on_violation` is called at once, because the replica may take a while to stop, or may crash
        first.
        """
        self._world = world
        self._parts = parts_of(protocol_of(world))
        self._core = core
        self._machine = machine
        self._on_violation = on_violation
        self._group_of = {host: group for group in groups for host in group.hosts}
        self.groups: Final = groups
        self.orders: Final = orders
        self.cores: Final[dict[ReplicaId, Core[Any, Any]]] = {}
        """The core of each replica's latest incarnation."""

    def open(self) -> AbstractContextManager[None]:
        """Install probes in replicas that start within the block with cores from `make_core`."""
        watched = replace(self._parts, machine=cast("Any", self._make_machine))
        return patched(
            (wiring, "Driver", _WatchedDriver),
            (wiring, "ClientPort", _WatchedPort),
            (wiring, "PeerPort", partial(_WatchedPeerPort, self)),
            (wiring, "Comparison", partial(_WatchedComparison, self)),
            (protocol_choice, "parts_of", lambda _: watched),
        )

    def make_core(self, *, replica: ReplicaId, settings: Settings, **named: Any) -> _WatchedCore:  # noqa: ANN401 - as `MultiPaxos` takes them
        """A `CoreFactory`."""
        insides = _INSIDES.get(None)
        assert insides is not None, "the state machine of a replica is not watched"
        assert not hasattr(insides, "core"), "the state machine of a replica is not watched"
        if "machine" in named:
            named["machine"] = insides.machine
        named |= simulated(protocol_of(self._world)).arguments(self._world)
        insides.number = replica
        is_second = IN_SECOND_CLUSTER.get()
        insides.invariants = (
            cast("Watcher", _Unwatched()) if is_second else self._group_of[replica].invariants
        )
        # The size of snapshot chunks is not configurable, so the scenario's size is set here.
        settings = replace(limited(settings, self._world), chunk_bytes_max=self._world.chunk_bytes)
        insides.core = self._core(replica=replica, settings=settings, **named)
        if not is_second:
            self.cores[replica] = insides.core
        insides.report(insides.invariants.on_started)
        if insides.restored_slot:
            insides.report(insides.invariants.on_restored, insides.restored_slot)
        return _WatchedCore(insides)

    def _make_machine(self, _: object) -> _WatchedMachine:
        insides = _Insides(self.look)
        _INSIDES.set(insides)
        insides.store = (
            CountingStore(self._world.value_max)
            if self.orders is None
            else TaggedStore(
                partial(self._note_execution, self.orders, insides),
                partial(self._note_reading, self.orders, insides),
                self._world.value_max,
            )
        )
        own = partial(self._parts.machine, sessions_max=sessions_max(self._world))
        insides.machine = (self._machine or own)(insides.store)
        return _WatchedMachine(insides)

    def _note_execution(
        self, orders: Orders, insides: _Insides, place: int, execution: Execution
    ) -> None:
        shard = self._group_of[insides.number].shard
        self.look(orders.note, shard, insides.number, place, execution)

    def _note_reading(
        self, orders: Orders, insides: _Insides, place: int, tag: Tag, result: bytes
    ) -> None:
        self.look(orders.note_read, self._group_of[insides.number].shard, place, tag, result)

    def look(self, at: Callable[..., None], *args: object) -> None:
        """Run a check. On a violation, report it at once and stop the replica.

        What a replica does between a power failure and the end of its tasks has no external effect,
        so it is not checked. For example, it may execute a value that it voted for while crashing
        (seed 54517 at commit d33ea28).
        """
        life = CURRENT.get()
        assert life is not None, "a replica runs on a host"
        if life.is_over:
            return
        try:
            at(*args)
        except Violation as violation:
            self._on_violation(violation)
            raise


class _WatchedCore:
    """Implements `gong.node.core.interface.Core`."""

    def __init__(self, insides: _Insides) -> None:
        self._insides = insides
        self.status: Callable[[], Status] = insides.core.status

    def step(self, event: Event, /) -> None:
        """Report an event and pass it to the core."""
        self._insides.report(self._insides.invariants.on_event, event)
        self._insides.core.step(event)

    @property
    def waits_for_batch(self) -> bool:
        """Whether the core is waiting for a batch to fill."""
        return self._insides.core.waits_for_batch

    def take_ready(self, *, more_comes: bool = False) -> Ready[Any, Any] | None:
        """Report and return the core's output."""
        ready = self._insides.core.take_ready(more_comes=more_comes)
        if ready is not None:
            self._insides.report(self._insides.invariants.on_ready, ready)
        self._insides.report(self._insides.invariants.on_stepped)
        return ready


class _WatchedDriver(Driver):
    def __init__(self, **named: Any) -> None:  # noqa: ANN401 - as `Driver` takes them
        super().__init__(**named)
        self._insides = _INSIDES.get()

    def deliver(self, envelopes: Sequence[Envelope[Any]]) -> None:
        # Report the messages first. A replica that crashes at the failpoint after sending has sent
        # them all. One that crashes at the failpoint before has sent none, but their contents are
        # durable anyway.
        for envelope in envelopes:
            self._insides.report(self._insides.invariants.on_sent, envelope)
        super().deliver(envelopes)


class _WatchedMachine:
    """Wraps a `SessionedStateMachine`."""

    def __init__(self, insides: _Insides) -> None:
        self._insides = insides
        self._inner = insides.machine

    def __getattr__(self, name: str) -> Any:  # noqa: ANN401 - the parts that are not watched
        return getattr(self._inner, name)

    def execute_and_tell(
        self,
        slot: int,
        commands: tuple[Command, ...],
        tell: Callable[[Answer], None],
        configuration: Configuration | None = None,
        name: int | None = None,
    ) -> None:
        answers = self._inner.execute_slot(slot, commands, configuration, name)
        self._insides.report(self._insides.invariants.on_executed, slot, commands, answers)
        for answer in answers:
            tell(answer)

    def read(self, query: Query) -> Answer:
        self._insides.report(self._insides.invariants.on_read, query, self._inner.executed_upto)
        return self._inner.read(query)

    def capture(self) -> Capture:
        captured = self._inner.capture()
        image = b"".join(self._inner.encode(captured))
        self._insides.report(self._insides.invariants.on_captured, captured.slot, image)
        return captured

    def restore(self, state: State) -> None:
        self._inner.restore(state)
        if hasattr(self._insides, "core"):
            self._insides.report(self._insides.invariants.on_restored, state.slot)
        else:
            self._insides.restored_slot = state.slot


class _WatchedPort(ClientPort):
    def __init__(self, **named: Any) -> None:  # noqa: ANN401 - as `ClientPort` takes them
        super().__init__(**named)
        self._insides = _INSIDES.get()

    def read(self, query: Query) -> None:
        self._insides.report(self._insides.invariants.on_asked, query)
        super().read(query)


class _WatchedPeerPort(PeerPort):
    def __init__(self, probes: Probes, **named: Any) -> None:  # noqa: ANN401 - as `PeerPort` takes them
        super().__init__(**named)
        self._probes = probes
        self._heard_states = WatchedStates(
            named["replica"], self._heard_states, named["protocol"].vouches, look=probes.look
        )

    def _welcome(
        self, hello: PeerHello, connection: Connection, first: PeerHello | Introduction
    ) -> None:
        super()._welcome(hello, connection, first)
        self._probes.look(self._check_is_meant, hello)

    def _check_is_meant(self, hello: PeerHello) -> None:
        if hello.to != self._replica:
            raise Violation(
                "links",
                f"replica {self._replica} accepted a link that replica {hello.sender} intended "
                f"for replica {hello.to}",
            )


class _WatchedComparison(Comparison):
    def __init__(self, probes: Probes, *arguments: Any, **named: Any) -> None:  # noqa: ANN401 - as `Comparison` takes them
        super().__init__(*arguments, **named, every=POINTS_EVERY)
        self._probes = probes

    def on_tick(self) -> None:
        super().on_tick()
        if self.doubt:
            self._probes.look(self._complain)

    def _complain(self) -> None:
        raise Violation(COMPARED, self.doubt)
