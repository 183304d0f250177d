"""The result of a run: what `result.json` stores and `gong run --json` prints."""

from collections.abc import Iterable, Mapping
from typing import Any, Final, Literal, Self

import msgspec
from msgspec import UNSET, Struct, UnsetType
from msgspec.structs import replace

from gong.conclusion import Conclusion, conclude
from gong.findings import Finding, Kind, Outcome
from gong.harness.diagnosis.fingerprint import Fingerprint, Signature
from gong.harness.diagnosis.recurrence import Recurrence
from gong.harness.errors import InputError
from gong.harness.exit_codes import ExitCode
from gong.harness.faults.coverage.handover import Handover
from gong.harness.faults.interface import Kill
from gong.harness.faults.plan import FaultTimes
from gong.harness.run.rows import CheckState, Row
from gong.harness.timeline.client_errors import ErrorGroup
from gong.harness.timeline.coverage import Coverage
from gong.harness.timeline.failovers import Failover
from gong.harness.timeline.shard_summaries import ShardSummary

CODES: Final[Mapping[Outcome, ExitCode]] = {
    "failed": ExitCode.NOT_VALID,
    "undecided": ExitCode.UNDECIDED,
    "passed": ExitCode.VALID,
}
"""The exit status of each outcome, from the worst to the best."""
VIOLATED: Final = ("not-linearizable", "invalid")
"""The verdicts on a history that violates its guarantee."""


_PRINTED: Final = {
    "failures": ("failure",),
    "warnings": ("suspect", "inconclusive", "warning"),
    "notes": ("note",),
}
"""The fields of a result that have the messages of findings, each with the levels of those."""


class Latency(Struct, frozen=True):
    """The latencies of the successful operations, in milliseconds."""

    p50: float = 0.0
    p99: float = 0.0
    max: float = 0.0


class Violation(Struct, frozen=True, kw_only=True):
    """The counterexample of a run, in the form that `gong check --json` prints."""

    operations: list[int] = []
    operation: int | None = None
    key: Any = None
    anomaly: str | None = None
    steps: list[dict[str, Any]] = []
    explanation: str = ""
    lost_writes: list[dict[str, Any]] | UnsetType = UNSET
    surplus: list[str] | UnsetType = UNSET
    """The first IDs of effects that match no request."""
    confirmed: bool | UnsetType = UNSET
    """For a user's model, whether the independent verifier confirmed the violation."""


class FailFast(Struct, frozen=True, kw_only=True):
    """What the streaming checker found, whether the full check agreed, and where the data is."""

    operations: int = 0
    alarm: str | None = None
    notes: list[str] = []
    confirmed: bool | None = None
    data: str | None = None


class VirtualTime(Struct, frozen=True, kw_only=True):
    """What is known only about a run in virtual time."""

    digest: str
    """Two runs that repeated exactly have the same digest."""
    seconds: float = 0.0
    """The virtual length of the whole run."""
    steps: int = 0
    """The number of times that the supervisor chose the next thread."""
    replay: Literal["identical", "diverged"] | None = None
    """After a replay, "identical" or "diverged", and otherwise None."""
    difference: str | None = None
    """Where a replay first differed, and what has changed since its run."""
    has_busy_loop: bool = False
    """Whether some thread kept running or polling instead of waiting."""
    has_threads: bool = True
    """Whether some node has started a second thread or process."""
    only_logs_differ: bool = False
    """Whether a replay that diverged has the schedule, the traffic and the history of its run."""
    cpu_s: dict[str, float] = {}
    """The real CPU time of the "system" and the "clients". A worker adds that of "gong"."""

    @property
    def comparison(self) -> str | None:
        """How a replay compares with the stored run, as a clause."""
        if self.replay == "identical":
            return "the replay is identical"
        how = "differs only in its logs" if self.only_logs_differ else "diverged"
        return self.replay and f"the replay {how}"


class DistinctFailure(Struct, frozen=True, kw_only=True):
    """The runs of a search that have failed with one anomaly, one subject and one cause."""

    anomaly: str
    subject: str
    runs: int
    run: str
    """The directory of the first."""
    file: str | None = None
    """The stored failure, if the search had a directory for those."""
    cause: str = ""


class KnownFailure(Struct, frozen=True, kw_only=True):
    """A failure that the test has declared, and that therefore does not fail it."""

    declaration: str
    anomaly: str
    fault: str = ""
    """The last of the declared faults before the failure, with its nodes."""
    text: str = ""
    runs: int = 1
    run: str | None = None

    def __str__(self) -> str:
        return f"{self.anomaly} after {self.fault}" if self.fault else self.anomaly


class Owed(Struct, frozen=True, kw_only=True):
    """An item of a search's checklist, and how far it has come."""

    name: str
    unit: str
    done: int
    amount: int
    missing: list[str] = []
    """The kinds of fault, the settings or the file operations that it still lacks, if it counts those."""
    cpu_s: float | None = None
    """Roughly what the rest will cost. That is unknown before the first run has ended."""
    reason: str | None = None
    """Why the search has given it up."""

    @property
    def is_met(self) -> bool:
        """Whether all of it is done."""
        return self.done >= self.amount


class Searched(Struct, frozen=True, kw_only=True):
    """The extent of a search."""

    runs: int
    """The number of runs that have finished."""
    undecided: int
    """How many of them were undecided."""
    unfinished: int = 0
    """The number of further runs that were in progress when the search ended."""
    first_seed: int
    """The seeds of the runs count up from this one, which `--seed` sets."""
    seconds: float
    virtual_seconds: float
    """The real length of the search, and the virtual length of all its runs."""
    points_tried: int
    """The number of distinct names that the runs have listed under `tried`."""
    saw_leader: bool = False
    """Whether any run knew which node was the leader when it injected a fault."""
    operations: int = 0
    faults: int = 0
    injections: int = 0
    """The totals of all runs."""
    cpu_s: dict[str, float] = {}
    """The real CPU time of the whole search, divided between the "system", the "clients", "gong",
    "runs in real time" and "unfinished runs"."""
    failures: list[DistinctFailure] = []
    """The `anomaly`, the `subject`, the `cause`, the number of `runs`, the kept `run` and the stored `file` of each
    kind of failure."""
    reached: int | None = None
    """In the check of a fix, how many runs passed and reached the step that was reached least."""
    fix: Literal["fixed", "not fixed", "a different failure"] | None = None
    """The answer of such a check: "fixed", "not fixed" or "a different failure", or null if it has none."""
    kept: list[str] = []
    """The directories of the runs to which the notes refer."""
    record: str | None = None
    page: str | None = None
    """The paths of the search's record and of the page that shows it."""
    earlier_runs: int = 0
    """The number of runs of the earlier searches in that record."""
    ruled_out: dict[str, str] = {}
    """The kinds of run that the options have ruled out, each with the flags that are the cause."""
    machine_limits: dict[str, str] = {}
    """What this machine has kept the search from testing, each with the reason and the remedy."""
    rounds: int = 0
    round_share: float | None = None
    earlier_share: float = 0.0
    """The number of complete rounds, the share of the next that is done, and the share of the first that
    came from the record. `round_share` is null if the search has no rounds."""
    owed: list[Owed] = []
    unmet: list[Owed] = []
    """The items of the checklist that keep the first round, or the requested ones, from being complete, and those that were given up. Each has
    a `name`, what is `done` of its `amount` in some `unit`, the `missing` targets, the estimated `cpu_s` of the
    rest, and the `reason` for giving up. `owed` is also at the top level."""
    costly_start_s: float | None = None
    """If the runs were made longer because their start is costly, its CPU time for one node."""
    start_share: float = 0.0
    """The share of the finished runs' time that went into starting the cluster."""


class Layout(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What the terminal needs to know in order to shorten the texts of a result."""

    routine: list[int] = []
    """The indices of the lines of `summary` that only `--verbose` shows."""
    fault_lines: int = 0
    """How many lines at the end of the counterexample's explanation are about the faults."""
    story_has_fault: bool = False
    story_columns: list[tuple[int, ...]] = []
    """For each line of the story, where its text and its response begin, if it may be shortened."""


class RunResult(Struct, frozen=True, kw_only=True):
    """The docstrings of the fields become `docs/running/json.md`."""

    outcome: Outcome
    """The outcome of the run: "passed", "failed" or "undecided"."""
    verdict: str = "undecided"
    """The verdict on the history alone, which can be "linearizable" in a run that did not pass. It is
    "undecided" if the run was cut short or too quiet."""
    consistency: str = "linearizable"
    """The guarantee that was checked."""
    run: str | None = None
    """The run directory, or None if the run broke before it had a result of its own."""
    tested: str | None = None
    """A description of the system under test."""
    differences: list[str] = []
    """How the system differed from its Compose file, in a few words each."""
    reused: str | None = None
    """If a stack started from saved files, the stage that they are of: "migrations" or "set-up"."""
    cached: list[str] = []
    """What else gong has prepared once for many runs: "initial-data"."""
    program: str | None = None
    """The server's program, if it is known."""
    images: dict[str, str] = {}
    """The ID of each container image, by its name."""
    operations: int = 0
    ok: int = 0
    fail: int = 0
    info: int = 0
    """The number of operations, and how many succeeded, failed, or have an unknown outcome."""
    retries: int = 0
    """How often gong's own clients sent a request again."""
    seconds: float = 0.0
    throughput: float = 0.0
    """The length of the load, and its successful operations per second. The final reads do not count."""
    latency_ms: Latency | None = None
    """The `p50`, `p99` and `max` of the latencies of the load's successful operations."""
    cluster_size: int = 0
    restarts: int = 0
    """The number of nodes, and how often a fault has killed one of them."""
    leader_changes: int = 0
    """How often gong saw another node become the leader, after the first request."""
    faults: dict[str, int] = {}
    """The number of faults of each kind."""
    injections: int = 0
    """The number of their kills, cuts and other actions. One trial of a drill has several."""
    fault_times: list[FaultTimes] = []
    """The planned and the actual times of each fault."""
    effects: dict[str, int] = msgspec.field(default_factory=dict, name="bites")
    affects: dict[str, str] = {}
    """How often each kind of fault took effect, and what that number counts."""
    faults_without_effect: list[str] = []
    """The kinds of fault that a run injected, but that affected nothing or failed every time."""
    crash_points: Any = None
    events: Any = None
    calls: Any = None
    """The crash points, events and calls that the run saw and tried."""
    tried: list[str] = []
    """The points at which the run aimed a fault, by names that are the same in other runs."""
    handover: Handover | None = None
    """What a drill passes to its next run in the search. Its form may change."""
    maintained: list[str] = []
    """The adapter's admin operations (`varied_maintenance`) that have succeeded at least once."""
    reached: list[str] | None = None
    """The events at which the steps of strategies were performed."""
    choices: dict[str, bool] = {}
    """What a varied run could try, such as `workload: watch`, each with whether it did."""
    checks: dict[str, CheckState] = {}
    """The model, the invariants, the operations, the commands and the `always` assertions that the
    run has checked or has had to skip, each with "passed", "failed" or "skipped"."""
    rows: list[Row] = []
    """Each thing that was due, and whether it was done. A search adds these up. Their form may change."""
    satisfied: list[str] = []
    unsatisfied: list[str] = []
    """The messages of the servers' known `sometimes` and `reachable` assertions that the run did
    and did not satisfy."""
    kills: list[Kill] = []
    slowest_election_s: float | None = None
    """The kills of leaders, and the longest time until a successor was seen."""
    failovers: list[Failover] = []
    """For each `fault` on a leader and each `shard` that it hit, the `outcome`: "served" after so many
    `seconds`, or else "missing" or "not measured", with the `reason` and the `seconds` that gong waited.
    `election_s`, `first_write_s`, `first_read_s` and `ended_s` say when the `successor` led, when writes
    and reads were served again, and when the healing began, counted from `start_s`. `rejoin_s` counts
    from the healing. Each is null if unknown. `gap_s` is the part of `seconds` in which gong itself did
    not run. `absent` lists the nodes that had not rejoined, if that kept it from being measured."""
    shards: dict[str, ShardSummary] = {}
    """If there are several shards, the `leaders` of each, its `longest_unavailable_s`, and its `recoveries`
    from the faults that hit it, each with the `fault`, its `start_s` and the `recovery_s`."""
    served_share: float = 0.0
    unavailable_s: float = 0.0
    longest_unavailable_s: float = 0.0
    """The share of the load in which the system served, and its total and its longest outage."""
    longest_possible_s: float = 0.0
    """The longest outage including the periods that a dead follower would explain too."""
    system_figures: dict[str, str] = {}
    """The further lines that the system adds to the summary, by their labels."""
    coverage: list[Coverage] = []
    """What each fault covered."""
    faults_in_place: list[str] = []
    fail_fast: FailFast | None = None
    """With `--fail-fast`, the faults at the stop, and an object with the `alarm`, whether it was
    `confirmed`, the nodes' `data` directory, the number of `operations` read, and `notes`."""
    healing_s: float = 0.0
    checking_s: float = 0.0
    """The lengths of healing with the final reads, and of the check."""
    cpu_s: float = 0.0
    """The real CPU time of all processes of the run. In a search or a suite, it includes the check."""
    start_s: float = 0.0
    start_cpu_s: float = 0.0
    """The real time and the CPU time until the first request succeeded, or 0 if they were not measured."""
    findings: list[Finding] = []
    """All that the result shows, with the most serious first. That one has decided the outcome."""
    failures: list[str] = []
    """Every reason for `FAILED` that applies, with log lines."""
    known_failures: list[KnownFailure] = []
    """The failures that `--known-failure` has accepted, each with its `declaration`, its `anomaly`, the
    `fault` before it, a `text`, the number of `runs` that had it, and in a search one such `run`."""
    faults_skipped: dict[str, str] = {}
    """The kinds of fault that were left out, each with the reason and the remedy."""
    faults_postponed: list[str] = []
    """Those of them for which the run has only lacked the time."""
    warnings: list[str] = []
    notes: list[str] = []
    """The doubts in addition to the `reason`, of which a pass has none, and facts that help to
    interpret the verdict."""
    errors: list[ErrorGroup] = []
    tracebacks: str | None = None
    """Up to 100 groups of similar client errors, each with a `label` and its first `message`, and the
    file that has their tracebacks."""
    reason: str | None = None
    """Why the run failed or is undecided."""
    cause: str | None = None
    """The fault that probably caused a failure, or those around it if it has no counterexample."""
    logged: list[str] = []
    """The servers' most frequent errors with their counts, if they may explain why the run did not pass."""
    next: str | None = None
    """The command that comes next, unless that is your decision."""
    answer: str | None = None
    """What a replay or a search shows about the fix of an earlier failure."""
    counterexample: Violation | None = None
    """The violation, as `gong check --json` prints it. For a surplus effect, `surplus` has the first 50
    IDs that match no request."""
    signature: Signature = Signature()
    """What tells failures with one anomaly apart: the `shape`, the `suspects`, whether a missed write
    `reappears`, the `place` of a stale read, the `message` of a crash, and for a shrunk run the faults
    that it `needs`."""
    recurrence: Recurrence | None = None
    """For a shrunk run, how many runs with its steps `failed` again and `passed` before the fix."""
    summary: list[str] = []
    """What the model or the invariants found in addition to the verdict."""
    layout: Layout = Layout()
    """How the terminal shortens the result. Its form may change."""
    violated: str | None = None
    """The guarantee or isolation level that was violated. Without this field, see `consistency`."""
    replay: str | None = None
    """The command that repeats the run. For a run in virtual time, JSON has it as "replay_command",
    because "replay" there may be the result of a comparison."""
    virtual_time: VirtualTime | None = None
    """Set if the run was in virtual time."""
    search: Searched | None = None
    """Set if this is the result of a search. If no run decided it, the counts, times and outages are
    those of all runs together, and `latency_ms` is null."""
    details: dict[str, Any] = {}
    """The fields that only some models or systems have. JSON has them next to the others."""

    @classmethod
    def of(cls, stored: Mapping[str, Any]) -> Self:
        """Undo `as_json`. Raises msgspec.ValidationError."""
        stored = dict(stored)
        if "replay_command" in stored:
            stored["replay"] = stored.pop("replay_command")
            stored.pop("digest", None)
        details = {
            name: stored[name] for name in stored if name not in cls.__struct_encode_fields__
        }
        return msgspec.convert(stored | {"details": details}, cls)

    @classmethod
    def of_finding(cls, finding: Finding) -> Self:
        """Return the result of a run of which only this is known."""
        return cls(outcome=finding.level.outcome).concluding(conclude([finding]))

    def concluding(self, conclusion: Conclusion) -> Self:
        """Replace the outcome, the reason and the findings."""
        verdict = "undecided" if conclusion.is_verdict_void else self.verdict
        result = replace(
            self, outcome=conclusion.outcome, verdict=verdict, reason=conclusion.reason
        )
        return result.with_findings(conclusion.shown())

    def with_findings(self, findings: Iterable[Finding]) -> Self:
        """Replace the findings. This is the only way to change `failures`, `warnings` and `notes`."""
        found = sorted(findings, key=lambda each: (each.level == "note", each.level == "warning"))
        printed = {
            field: [each.message for each in found if each.level in levels]
            for field, levels in _PRINTED.items()
        }
        # What a failed run has left untested is beside the point, and is usually an effect of the failure.
        gaps = [f.message for f in found if f.level == "inconclusive" and self.outcome == "failed"]
        printed["warnings"] = [t for t in printed["warnings"] if t not in {self.reason, *gaps}]
        return replace(self, findings=found, **printed)

    def findings_of(self, level: str) -> list[Finding]:
        """Return the findings of one level, such as "note"."""
        return [each for each in self.findings if each.level == level]

    @property
    def is_unfit(self) -> bool:
        """Whether the client has lacked a method that the workload needs."""
        return any(each.kind == Kind.UNFIT_WORKLOAD for each in self.findings)

    def require_fit_workload(self) -> None:
        """Raise InputError if the run is unfit. In general, only a run sees the client."""
        if self.is_unfit:
            raise InputError(f"--workload: {self.reason}")

    def as_json(self) -> dict[str, Any]:
        """Return the JSON form."""
        fields: dict[str, Any] = msgspec.to_builtins(self, enc_hook=str)
        details: dict[str, Any] = fields.pop("details")
        if (virtual := self.virtual_time) is not None:
            fields |= {"digest": virtual.digest, "replay_command": self.replay}
            fields["replay"] = virtual.replay or self.replay
        if self.search is not None:
            fields["runs"] = self.search.runs
            fields["owed"] = fields["search"]["owed"]
        return fields | {name: value for name, value in details.items() if name not in fields}

    @property
    def anomaly(self) -> str | None:
        """A few words on why the run failed, by which runs are grouped; None if it did not fail."""
        if self.outcome != "failed":
            return None
        if self.counterexample is not None:
            return self.counterexample.anomaly or "not linearizable"
        return self.findings[0].kind if self.findings else "failed"

    @property
    def fingerprint(self) -> Fingerprint | None:
        """What says whether another run has the same failure; None if this one did not fail."""
        anomaly = self.anomaly
        return None if anomaly is None else Fingerprint(anomaly, self.subject, self.signature)

    @property
    def subject(self) -> str:
        """What tells failures with one `anomaly` apart, such as the message of an assertion."""
        return self.findings[0].subject if self.findings and self.outcome == "failed" else ""
