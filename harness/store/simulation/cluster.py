"""What the clusters of both simulators have in common, and what a fault can do to them."""

from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Sequence
from typing import Any, Final, Protocol

from gong.harness.simulation.programs.clocks import HostClock
from gong.harness.simulation.programs.durability import SimulatedDisk
from gong.harness.simulation.programs.rates import MS
from gong.harness.simulation.programs.trace import Trace
from gong.harness.store.simulation.group import Group
from gong.harness.store.simulation.judging.judges import judge
from gong.harness.store.simulation.judging.orders import Orders
from gong.harness.store.simulation.judging.outcome import Failure, FailureKind, Outcome
from gong.harness.store.simulation.worlds.world import Fault, Host, Kind, World
from gong.history import Outcome as Response, Recorder, pair
from gong.node import marks
from gong.node.core.interface import Core, Status
from gong.node.types import ReplicaId

RESTART_AFTER_STOP: Final = 200 * MS
"""The delay before an operator restarts a replica that stopped by itself."""

BLINK: Final = 2 * MS
"""How long a brief power failure lasts. It is shorter than a lease."""


class Agenda(Protocol):
    """Virtual time in nanoseconds, and the calls that are scheduled in it."""

    @property
    def now(self) -> int: ...  # noqa: D102
    def at(self, time: int, call: Callable[[], None], /) -> object: ...  # noqa: D102
    def after(self, delay: int, call: Callable[[], None], /) -> object: ...  # noqa: D102


class SimulatedCluster(ABC):
    """The replicas of one run. Each simulator implements the abstract methods."""

    def __init__(
        self,
        world: World,
        groups: Sequence[Group],
        orders: Orders | None,
        *,
        agenda: Agenda,
        trace: Trace,
        effects: Counter[str],
    ) -> None:
        self.world: Final = world
        self.groups: Final = groups
        """One for each shard."""
        self.orders: Final = orders
        """The shards' execution orders, for protocols that order sessions across shards."""
        self.agenda: Final = agenda
        self.trace: Final = trace
        self.effects: Final = effects
        self.members: Final = tuple(host for group in groups for host in group.hosts)
        """All replicas, whether or not they are members now."""
        self._group_of: Final = {host: group for group in groups for host in group.hosts}
        late = [fault.target for fault in world.faults if fault.kind is Kind.LATE_MEMBER]
        is_edited = any(fault.kind is Kind.EDIT_MEMBERS for fault in world.faults)
        self.absent: Final = dict.fromkeys(
            m for m in self.members if m in late or (is_edited and m not in groups[0].members)
        )
        """The replicas that do not start at first: late members and spares to be edited in."""
        self.begun: Final[dict[ReplicaId, None]] = {}
        """The replicas that have served in any incarnation."""
        self.failure: Failure | None = None
        self.crashes = 0
        self.is_healed = False
        """Whether the fault phase has ended."""
        self.is_unavailable = False
        """Whether too many disks are damaged for a quorum to start in the liveness phase."""
        self.why_cut_short = ""
        """If the run has reached a limit, the reason. It can then fail, but not pass."""

    @abstractmethod
    def core(self, member: Host) -> Core[Any, Any] | None:
        """Return a replica's core, if the replica is serving."""

    @abstractmethod
    def clock(self, member: Host) -> HostClock:
        """Return the clock of a replica's machine."""

    @abstractmethod
    def disk(self, member: Host) -> SimulatedDisk:
        """Return the disk of a replica's machine."""

    @abstractmethod
    def is_up(self, member: Host) -> bool:
        """Whether the replica's process is running."""

    @abstractmethod
    def start(self, member: Host) -> None:
        """Start a replica, unless it is up or must stay down."""

    @abstractmethod
    def crash(self, member: Host, why: str) -> None:
        """Cut a replica's power, unless it is down."""

    @abstractmethod
    def pause(self, fault: Fault, member: Host) -> None:
        """Pause a replica until the fault ends."""

    @abstractmethod
    def cut(self, fault: Fault, links: list[tuple[Host, Host]]) -> None:
        """Cut these links, in addition to those that the fault has already cut."""

    @abstractmethod
    def mend(self, fault: Fault) -> None:
        """Heal all cuts of a fault."""

    @abstractmethod
    def transfer(self, leader: Host, to: Host) -> None:
        """Ask a leader to transfer leadership."""

    def group_of(self, member: Host) -> Group:
        """The shard that a replica serves."""
        return self._group_of[ReplicaId(member)]

    def status(self, member: Host) -> Status | None:
        """Return the status of a replica's core, if the replica is serving."""
        core = self.core(member)
        return None if core is None else core.status()

    @property
    def is_bootstrapped(self) -> bool:
        """Whether every initial member has served."""
        return all(member in self.begun for group in self.groups for member in group.members)

    def stop(self, fault: Fault, member: Host) -> None:
        """Stop a replica as an operator does, and count that the fault took effect."""
        self.count_effect(fault)
        self.crash(member, fault.kind.value)

    def restart(self, member: Host) -> None:
        """Restart a replica. After the fault phase, the liveness phase does that instead."""
        if not self.is_healed:
            self.start(member)

    def blink(self, fault: Fault, member: Host) -> None:
        """Cut a replica's power briefly."""
        if self.is_up(member):
            self.crash(member, fault.kind.value)
            self.agenda.after(BLINK, lambda: self.restart(member))

    def later(self, delay: int, call: Callable[[], None]) -> None:
        """Schedule a call, which is dropped if the fault phase has ended by then."""
        self.agenda.after(delay, lambda: None if self.is_healed else call())

    def count_effect(self, fault: Fault) -> None:
        """Count that a fault took effect."""
        self.effects[fault.kind.value] += 1

    def note(self, host: str, kind: str, text: str = "") -> None:
        """Record an event in the trace."""
        self.trace.add(self.agenda.now, host, kind, text)

    def fail(self, kind: FailureKind, rule: str, what: str) -> None:
        """Remember what went wrong first, which ends the run."""
        if self.failure is None:
            self.failure = Failure(kind=kind, rule=rule, what=what, at=self.agenda.now)
            self.note("world", "failure", f"{kind.value}: {rule}: {what}")

    def outcome(self, recorder: Recorder, messages: int) -> Outcome:
        """Check the clients' history unless the run has already failed, and sum the run up."""
        operations = pair(enumerate(recorder.events, 1)).operations
        failure, undecided = self.failure, ""
        if failure is None:
            failure, undecided = judge(
                operations,
                at=self.agenda.now,
                orders=self.orders,
                is_settled=not (self.is_unavailable or self.why_cut_short),
            )
        if failure is None and self.why_cut_short:
            undecided = self.why_cut_short
        disks = dict.fromkeys(map(self.disk, self.members))  # replicas may share a machine
        effects = sum((disk.effects for disk in disks), self.effects)
        return Outcome(
            world=self.world,
            failure=failure,
            undecided=undecided,
            trace_hash=self.trace.digest(),
            virtual=self.agenda.now,
            messages=messages,
            crashes=self.crashes,
            operations=len(operations),
            completed=sum(o.outcome is not Response.UNKNOWN for o in operations),
            effects={name: effects[name] for name in sorted(effects)},
            marks={name: count for name, count in marks.counts().items() if count},
            unavailable=self.is_unavailable,
        )
