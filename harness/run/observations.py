"""What a run notices: `Progress` while it proceeds, and `Observed`, which its checks read.

Each phase returns its own frozen part of `Observed`. Ctrl-C or an alarm may cancel a phase at any
moment, so a long one is split into steps, or leaves what the checks need where its caller finds it.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, Literal

from gong.findings import Finding, Kind
from gong.harness.cluster.lifetimes import Suspect
from gong.harness.cluster.log_excerpt import LastWords
from gong.harness.cluster.rivals import Rivals
from gong.harness.concurrency.waiting import notify
from gong.harness.faults.injected import Injected
from gong.harness.faults.interface import FaultStats
from gong.harness.run.result import VirtualTime
from gong.harness.virtual.supervisor import Spin
from gong.harness.workloads import Request

DRAINING: Final = "draining"
"""The phase in which gong waits until the system is quiet, which may take minutes."""


@dataclass(slots=True)
class Streaming:
    """What the streaming checker of `--fail-fast` has found so far."""

    operations: int = 0
    """The number of operations that it has read."""
    alarm: str | None = None
    """The name of the anomaly at which it stopped the run."""
    notes: list[str] = field(default_factory=list)
    """The reasons why it may not stop the run at a violation."""


type WaitEnding = Literal["quiet", "periodic", "changing", "no effect", "cut short"]
"""With "periodic", the results kept changing, but the invariants held and no request was completed."""


@dataclass(frozen=True, slots=True)
class Quiet:
    """How the wait before the final reads ended. See `gong.harness.run.phases.quiet`."""

    ending: WaitEnding
    waited_s: float = 0.0
    unchanged_s: float = 0.0
    """The time at the end of the wait during which the results of the reads did not change."""
    advanced_s: float = 0.0
    """How far gong has advanced the nodes' wall clocks, because work was still missing."""
    settle_s: float | None = None
    """The system's `settle_s`, if it states one."""
    lasting: frozenset[tuple[str, str]] = frozenset()
    """If the results kept changing, the invariants and messages that are no sign of a backlog."""


@dataclass(frozen=True, slots=True)
class Unserved:
    """An operation that a node has not served since healing. See `gong.harness.run.phases.recovery`."""

    state: Literal["broken", "unclear", "suspect", "untested", "unused"]
    f: str
    node: str
    attempts: int
    """The number of attempts since its last success."""
    error: str
    waited_s: float
    kind: str = ""
    """The words for the requests, if they say more than `f`."""
    keys: tuple[Any, ...] = ()
    """The keys of the request, if the operation has been served on others."""
    requests: tuple[Request, ...] = ()
    """The latest of the unserved requests, about which a model can be asked."""
    doubt: str = ""
    """Why the nodes may have been right to refuse them."""

    def includes(self, request: Request) -> bool:
        """Return whether a request has this operation, and one of the keys if there are any."""
        has_key = not self.keys or any(key in self.keys for key in request.keys)
        return request.f == self.f and has_key


@dataclass(slots=True)
class Probed:
    """What the requests after healing have shown to work."""

    served: set[tuple[str, str]] = field(default_factory=set)
    """The results of `of_key` and `of_node`."""
    writes: list[Request] = field(default_factory=list)
    """The served requests that are not in the history, and may have changed the state."""

    @staticmethod
    def of_key(kind: str, key: object) -> tuple[str, str]:
        """Name the requests of one kind to a key. A history stores a tuple as a list."""
        return kind, repr(list(key) if isinstance(key, tuple) else key)

    @staticmethod
    def of_node(node: str) -> tuple[str, str]:
        """Name the requests to a node."""
        return "", node


@dataclass(frozen=True, slots=True)
class MissedIds:
    """The calls or messages of the load in which a stand-in has found no ID."""

    text: str
    is_all: bool
    """Whether none had an ID."""


@dataclass(frozen=True, slots=True)
class Busy:
    """A thread that has used the CPU while a run in virtual time made no progress."""

    process: str
    cpu_s: float
    is_hung: bool
    """Whether gong has ended the run because of it."""
    needs_real_time: bool = False
    """Whether the run did make progress, but far too slowly."""

    def __str__(self) -> str:
        if self.needs_real_time:
            return f"a thread of {self.process} hardly ever waits, which makes virtual time crawl"
        return (
            f"a thread of {self.process} was busy for {self.cpu_s:.0f} CPU seconds while no "
            "operation succeeded"
        )


@dataclass(frozen=True, slots=True)
class FinalReads:
    """When the final reads were performed, in nanoseconds on the history's clock, and how they went."""

    began: int
    ended: int = 0
    has_successes: bool = False
    has_failures: bool = False
    has_secondaries: bool = False
    """Whether a node may refuse a read that another one serves."""
    doubt: str = ""
    """Why the nodes may have been right to refuse them. See `gong.harness.run.phases.rate_limits`."""
    waited_s: float = 0.0
    """For how long gong has repeated them, because data was missing."""


@dataclass(slots=True)
class Progress:
    """The current state of a run, for the progress display."""

    phase: str = "starting"
    waits_for: str = ""
    """What the start is waiting for."""
    started_at: float = 0.0
    ok: int = 0
    failed: int = 0
    unknown: int = 0
    writes: int = 0
    """The successful operations that are not known to be reads. They show the end of a failover."""
    worked: set[str] = field(default_factory=set)
    """The operations that an adapter's clients have performed with success."""
    leader: str = "none"
    """A description of the leader, or the empty string if the system does not report one."""
    ballot: str = ""
    early_failure: str | None = None
    """The failure because of which the load ends before its time limit."""
    methods: Sequence[str] = ()
    """The methods of the client, once a user's own workload has begun."""
    mistake: str | None = None
    """The bug that `gong.harness.run.early_mistakes` has found in that workload."""
    fault_stats: FaultStats = field(default_factory=FaultStats)
    streaming: Streaming = field(default_factory=Streaming)

    def note_wait(self, what: str) -> None:
        """Say what the start is waiting for, or with "" that it has ended."""
        self.waits_for = what
        notify()

    def count(self, is_ok: bool, is_unknown: bool, *, is_read: bool = False) -> None:
        """Count an operation that has ended."""
        if is_ok:
            self.ok += 1
            if not is_read:
                self.writes += 1
        elif is_unknown:
            self.unknown += 1
        else:
            self.failed += 1
        notify()


@dataclass(slots=True)
class Remarks:
    """What any part of a run may report at any time, such as a disk or a handler of signals."""

    problem: str | None = None
    """Why the run ended early. Such a run cannot pass."""
    problem_kind: Kind = Kind.CUT_SHORT
    signal: int | None = None
    """The signal that interrupted the run."""
    findings: list[Finding] = field(default_factory=list)

    def note(self, *texts: str) -> None:
        """Add sentences that are shown with any verdict, such as what a power cut lost."""
        self.findings += map(Finding.note, texts)

    def hint(self, *texts: str) -> None:
        """Add notes on which the user can act."""
        self.findings += map(Finding.hint, texts)

    def add_problems(self, problems: Sequence[str]) -> None:
        """Add reasons why the run is undecided."""
        known = self.problem or ""
        new = [problem for problem in dict.fromkeys(problems) if problem not in known]
        self.problem = "; ".join(filter(None, (known, *new))) or None


type ClientOutline = Mapping[str, tuple[str, int, str] | None]
"""The attributes of a client. Each method has the file, the first line and the name of its code."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Started:
    """What the start of a system has shown."""

    program: str = ""
    """A description of the server program, for systems other than gong's own."""
    client: ClientOutline = field(default_factory=dict)
    """One of the adapter's clients, whose code may explain a violation."""
    knows_absent: bool = False
    """Whether the client has reported a key as absent before the load."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Loaded:
    """How the load went."""

    asked: tuple[str, ...] = ("get", "put", "cas")
    """The operations of the workload."""
    load_s: float = 0.0
    retries: int = 0
    has_load_at_first_fault: bool = True
    """A pytest function may also inject a fault before its load, or between single requests."""
    early_failure: str | None = None
    early_answers: dict[str, bool] = field(default_factory=dict)
    """For each node that got a request before the first fault, whether it served or refused one."""
    never_answered: Mapping[str, float] = field(default_factory=dict)
    """The error of each request that has timed out, with the time for which gong waited on in vain."""
    failed_maintenance: Mapping[str, str] = field(default_factory=dict)
    """The methods that never succeeded during the load, each with an error."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Healed:
    """How the system recovered after the faults."""

    healing_s: float = 0.0
    """The time from the end of the load to the end of the final reads."""
    stuck: str | None = None
    """What did not recover."""
    quiet: Quiet | None = None
    """How gong waited for the system to finish its work, if it did."""
    probed: Probed | None = None
    """It is None unless gong has sent the load's requests again after healing."""
    unserved: Sequence[Unserved] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Ends:
    """What has become of the servers and the clients."""

    unexpected_ends: Sequence[str] = ()
    """A message for each server that exited unexpectedly."""
    last_words: LastWords = field(default_factory=LastWords)
    launches: Sequence[tuple[str, int]] = ()
    """When gong began to start each node. The history shows only when a restart was complete."""
    suspects: Sequence[Suspect] = ()
    rivals: Sequence[Rivals] = ()
    with_unwatched_processes: Sequence[str] = ()
    """The nodes that have several processes, in a run in real time."""
    unused: Sequence[str] = ()
    """The roles of a stack to which no service has connected, although one has their address."""
    half_open: Sequence[str] = ()
    """The links on which a caller has not noticed by the end of the run that a connection is dead."""
    missed_ids: Mapping[str, MissedIds] = field(default_factory=dict)
    """The stand-ins that have missed some, by their roles."""
    defects: Sequence[str] = ()
    """Bugs in the adapter: errors that a server cannot have caused."""
    tracebacks: Mapping[str, str] = field(default_factory=dict)
    final_log_sizes: Mapping[str, int] = field(default_factory=dict)
    """The size of each log when gong began to stop the system."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Setting:
    """What only the process that has launched a run knows about it."""

    virtual_time: VirtualTime | None = None
    busy: Busy | None = None
    spin: Spin | None = None
    job_variables: Sequence[str] = ()
    """The variables of a CI job that a run in virtual time did not get."""
    reused: str | None = None
    cached: list[str] = field(default_factory=list)
    start_s: float = 0.0
    start_cpu_s: float = 0.0
    cpu_s: float = 0.0
    """See `RunResult` for these five."""
    check_s: float | None = None
    more_time: str = ""
    is_in_search: bool = False
    """See `Allowance` for these three."""
    original: str | None = None
    has_original_failed: bool = False
    """The run that this one replays, and whether that has failed."""
    stored_at: int = 0
    """When the observations were stored, on the history's clock."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Observed:
    """What a run did and saw, apart from its history. `gong.harness.run.stored.observations` stores it."""

    start: Started = field(default_factory=Started)
    load: Loaded = field(default_factory=Loaded)
    faults: Injected = field(default_factory=Injected)
    healing: Healed = field(default_factory=Healed)
    final_reads: FinalReads | None = None
    """It is None if no final reads were sent to a healed system."""
    ends: Ends = field(default_factory=Ends)
    streaming: Streaming = field(default_factory=Streaming)
    remarks: Remarks = field(default_factory=Remarks)
    setting: Setting = field(default_factory=Setting)
    system: Any = None
    """The result of `SystemFactory.observed`."""

    @property
    def problem(self) -> str | None:
        """Why the run ended early, if it did."""
        return self.remarks.problem

    @property
    def lacks_final_reads(self) -> bool:
        """Whether something has kept the final reads from finishing."""
        return bool(self.problem or self.healing.stuck or self.ends.defects)
