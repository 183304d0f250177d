"""What gong can find in a check, a run or a search: one `Finding`, and the table of its kinds.

`gong.conclusion` turns findings into an outcome. To add a kind, add a row to `Kind`, and run
`docs/tools/source_tables.py`, which copies the rows into the manual.
"""

from collections.abc import Collection, Mapping
from enum import Flag, StrEnum, auto
from functools import cached_property
from typing import Final, Literal, Self

from msgspec import Struct, field
from msgspec.structs import force_setattr, replace

type Outcome = Literal["failed", "undecided", "passed"]

UNLESS_FAILED: Final[tuple[Outcome, ...]] = ("passed", "undecided")
"""What a failed run did not cover is beside the point."""
IF_FAILED: Final[tuple[Outcome, ...]] = ("failed",)


class Level(StrEnum):
    """How serious a finding is, from the most serious on. The first finding decides the outcome."""

    MEANINGLESS = auto()
    """Undecided: the history says nothing about the system, even if it shows a violation."""
    VIOLATION = auto()
    """Failed: the history violates the guarantee."""
    INCOMPLETE = auto()
    """Undecided: the run was cut short, which may have caused its other failures."""
    FAILURE = auto()
    """Failed, whatever the history shows. The result lists every failure."""
    SUSPECT = auto()
    """Undecided: there is a sign of a defect, which no other run's pass can refute."""
    INCONCLUSIVE = auto()
    """Undecided: the checker could not decide, or too little happened. Other runs may make up for it."""
    WARNING = auto()
    """Releases up to 0.10.0 have stored such findings with a pass."""
    NOTE = auto()
    """Information. If the system could be broken for the reason that a message gives, and in the
    way that the test is meant to find, that message is no note."""

    @cached_property
    def rank(self) -> int:
        """The position of the level, which is 0 for the most serious."""
        return [*Level].index(self)

    @property
    def outcome(self) -> Outcome:
        """The outcome if there is no more serious finding."""
        if self in {Level.VIOLATION, Level.FAILURE}:
            return "failed"
        return "passed" if self.rank > Level.INCONCLUSIVE.rank else "undecided"


class Column(Flag):
    """The columns of the table of kinds."""

    CHECK = auto()
    """The check of a history can have it, and a declaration may accept it there."""
    RUN = auto()
    """A declaration may accept it in a run or a search. Other kinds are only notes, or mean that a
    pass would rest on nothing."""
    SUSPECTED = auto()
    """As a doubt about a history, it is a sign of a defect. Other doubts are gaps."""
    TOO_LITTLE = auto()
    """The history has only lacked some kind of operation."""
    QUIET = auto()
    """If it decides a run, the verdict on the history proves nothing."""
    IN_LOGS = auto()
    """Its quotes from a log show when it occurred."""
    OF_OPERATION = auto()
    """As a failure, it accuses the operation that is its subject."""
    ROUTINE = auto()
    """As a note, it is left out of a short summary."""
    EMPTY = auto()
    """It shows that a run was empty. A search gives up if its first runs all were."""
    NO_EXAMPLE = auto()
    """It only says what a run has not tested, so a search keeps no run for it."""
    OF_LOAD = auto()
    """A lack of requests can cause it, so a shortened run does not prove it."""

    @cached_property
    def kinds(self) -> frozenset[str]:
        """The kinds that have a mark in this column."""
        return frozenset(kind for kind in Kind if self in kind.columns)


_NOWHERE: Final = Column(0)
_RUN: Final = Column.RUN
_BOTH: Final = Column.CHECK | Column.RUN


class Kind(StrEnum):
    """What a finding is about. Results store these names, and `--known-failure` takes them.

    A row has the name, its columns, and what the subject of such a finding is.
    """

    columns: Column
    subject: str

    def __new__(cls, name: str, columns: Column = _NOWHERE, subject: str = "") -> Self:
        """Create a row."""
        self = str.__new__(cls, name)
        self._value_, self.columns, self.subject = name, columns, subject
        return self

    # Checks of a history, alone or in a run

    VIOLATION = "violation", _BOTH
    """The history violates its guarantee. In a declaration, this is any anomaly but a lost write."""
    NO_RESULT = "no result", _BOTH | Column.TOO_LITTLE
    """No result depends on an update, or no transaction read what another wrote."""
    NO_SUCCESS = (
        "no success",
        _BOTH | Column.TOO_LITTLE | Column.QUIET | Column.EMPTY,
        "The operation",
    )
    """One kind of operation never succeeded in at least 10 attempts, or 50 for a refused `cas`,
    `acquire` or `release`."""
    NOT_FOUND = "not found", _BOTH | Column.SUSPECTED
    """An error such as "not found" or "empty", or a nil read in a Jepsen history, is a violation if
    it means what it says."""
    LOST_DATA = "lost data", _BOTH | Column.SUSPECTED, "`missing` or `unreadable`"
    """The guarantee allows stale reads, and the last reads miss a write that was acknowledged at
    least a second earlier."""
    FOREIGN_RELEASE = "foreign release", _BOTH | Column.SUSPECTED
    """A lock without sessions is violated if only the process that holds it may release it."""
    BLIND_MODEL = "blind model", _BOTH
    """Your model rejects nothing that gong has tried."""
    INFERRED_MODEL = "inferred model", Column.CHECK
    """gong has chosen the model or the level, and the test may have promised another."""
    UNCHECKED_RESULT = "unchecked result", _BOTH
    """gong could not check some results: a method of your class returns nothing, for example, or the
    numbers that a counter's adds returned are not its sums."""
    UNCHECKED_CALL = "unchecked call", _BOTH, "The method"
    """A test called an operation such as `delete` on a recorded client, and the model does not have
    it."""
    UNRECORDED_CALL = "unrecorded call", _BOTH, "The method"
    """A call that gong did not record may explain the violation."""
    UNEXPLAINED_EXCEPTION = "unexplained exception", _BOTH
    """A call raised an exception that the model does not explain."""
    DROPPED_CLIENT = "dropped client", _BOTH
    """A process that uses the clients' data has no operation of the model, or a worker has a
    recording of its own."""
    UNCLEAR_KEYS = "unclear keys", _BOTH
    """Only some operations have a key, or it matters whether `7` and `"7"` are one key, or whether
    values are `[key value]` pairs."""
    UNRELIABLE_TIMES = "unreliable times", _BOTH
    """The times come from two clocks, or are equal for most consecutive operations of a process, or a
    violation rests on the order of calls with equal times."""
    TRUNCATED_FILE = "truncated file", Column.CHECK
    """The file is one list whose end is missing, or a torn last record could explain the violation."""
    AMBIGUOUS_ZERO = "ambiguous zero", Column.CHECK
    """In Plume's format, a read of 0 may have seen a write or the initial value. This doubt also
    outranks a violation."""
    SHARED_STATE = "shared state", Column.CHECK
    """A simulation of your program has not isolated its hosts."""
    UNCONFIRMED_VIOLATION = "unconfirmed violation", Column.CHECK
    """There seems to be a violation, but gong could not confirm it."""
    NOT_CHECKED = "not checked", Column.CHECK, "`nothing to check`, if it only lacked operations"
    """gong could not finish the check, for example within its time limit."""

    # Failures and doubts of a run

    BROKEN_INVARIANT = "broken invariant", _RUN
    """An invariant of the workload does not hold."""
    BROKEN_ASSERTION = "broken assertion", _RUN, "The message of the assertion"
    """An assertion in a server or a client does not hold."""
    DEAD_THREAD = "dead thread", _RUN | Column.IN_LOGS, "The exception, or the place of the panic"
    """A log shows that a thread has died."""
    UNEXPLAINED_ERROR = "unexplained error", _RUN | Column.IN_LOGS, "The exception"
    """A thread has died of an error that may be a bug, or an effect of a fault."""
    LOG_PATTERN = "log pattern", _RUN | Column.IN_LOGS, "The pattern"
    """A log matches a pattern that the test forbids."""
    SANITIZER = "sanitizer report", _RUN | Column.IN_LOGS, "The kind of error, if the log shows it"
    """A log has the report of a sanitizer."""
    CRASH = "crash", _RUN | Column.IN_LOGS, "The signal, such as `SIGSEGV`, or the exception"
    """A process has crashed."""
    SERVER_EXITED = "server exited", _RUN, "The exit status, if the server had started"
    """A server has ended without a fault."""
    STUCK = "stuck", _RUN
    """The system did not serve again after healing."""
    UNAVAILABLE = "unavailable", _RUN
    """An outage has exceeded `--max-unavailable`."""
    NO_PROGRESS = "no progress", _RUN, "`the promise of progress`, if the run has not tested it"
    """A connected majority served no write."""
    NO_FAILOVER = "no failover", _RUN | Column.OF_LOAD, "The kind of fault"
    """No successor took over from a leader."""
    NO_RECOVERY = "no recovery", _RUN | Column.OF_OPERATION, "The operation"
    """An operation was not served again after healing."""
    HUNG = "hung requests", _RUN | Column.OF_OPERATION, "The operation"
    """Requests got no response."""
    TWO_LEADERS = "two leaders", _RUN
    """Two nodes have led at once."""
    BUSY_LOOP = "busy loop", _RUN
    """A thread kept running instead of waiting."""
    UNEXPLAINED_REPLY = "unexplained reply", _RUN | Column.OF_LOAD
    """The client could not interpret some responses."""

    # What a run or a search has not tested

    TOO_QUIET = (
        "too quiet",
        _RUN | Column.QUIET | Column.NO_EXAMPLE,
        "The operation, the step, or `special faults`",
    )
    """Too few operations have succeeded."""
    NEVER_WORKED = (
        "never worked",
        _RUN | Column.EMPTY | Column.OF_LOAD,
        "The role of an application",
    )
    """A service has never done its work."""
    FAULT_GAP = (
        "gap in a fault",
        _RUN | Column.NO_EXAMPLE,
        "The kind of fault, `the maintenance NAME`, or what was out of reach",
    )
    """A fault or an admin operation did not happen, or had no effect."""
    UNKNOWN_LEADER = "unknown leader", _RUN | Column.NO_EXAMPLE
    """A fault needs the leader, the adapter has no `leads`, and several nodes acknowledge writes."""
    UNUSED_ROLE = "unused role", _RUN, "The role"
    """No service has connected to a role of the application."""
    UNTRIED_CALLS = "untried calls", _RUN
    """Some calls have met no fault."""
    SKIPPED_CHECK = "skipped check", _RUN, "Its name in `checks`"
    """A check of the test did not run to its end."""
    UNJUDGED = "unjudged operations", _RUN
    """No check has covered some operations."""
    UNREAD_ASSERTIONS = "unread assertions", _RUN
    """gong could not read the assertions of a server."""
    NOT_REACHED = "step not reached", _RUN, "The step"
    """A planned step did not happen."""
    UNTRIED_FAILURE = "untried failure", _RUN, "The stored failure"
    """A search has not tried a stored failure."""
    MISSED_ESSENTIAL = "missed essential", _RUN
    """A search of replicas has not tested a crash, a partition or a restart of all nodes."""
    INCOMPLETE_ROUNDS = "incomplete rounds", _RUN
    """A search has not completed the rounds that you asked for."""
    BUSY_MACHINE = "busy machine", _RUN
    """An outage or a stall exceeds its limit only with the time in which gong itself did not run."""
    REPLAY_DIVERGED = "replay diverged", _RUN
    """A replay has differed from its run."""

    # Runs without a verdict

    CUT_SHORT = "cut short"
    """The run did not reach its end."""
    NEVER_HEALTHY = "never healthy"
    """The system did not start."""
    HUNG_RUN = "hung run", _NOWHERE, "The command of a test template, if one has hung"
    """The run itself made no progress."""
    NEEDS_REAL_TIME = "needs real time"
    """The system cannot run in virtual time."""
    COSTLY_RUN = "costly run"
    """A search has stopped a run that used too much CPU time."""
    MISTAKE = "mistake in the test"
    """The test, its adapter or its client has a bug."""
    UNFIT_WORKLOAD = "unfit workload"
    """The client lacks a method that the workload needs. Only a suite reports that as a result."""
    INTERNAL_ERROR = "internal error"
    """gong has a bug."""

    # Notes

    LOGGED_ERROR = "logged error", _NOWHERE, "The exception"
    """A server has logged an error, and has gone on."""
    ERROR_IN_FAULT = "error during a fault", Column.ROUTINE
    """A server has logged an error that a fault explains."""
    HINT = "hint"
    """Something on which you can act."""
    COVERAGE = "coverage", Column.ROUTINE
    """How much was tested."""
    REMARK = "remark", Column.ROUTINE
    """Any other note."""


_KINDS: Final[Mapping[str, Kind]] = {kind: kind for kind in Kind}


class Finding(Struct, frozen=True, omit_defaults=True):
    """One statement about a history, a run or a search.

    Programs decide by its kind and subject, never by its text. JSON leaves out the fields that have a
    plain default, and always has those whose default comes from a function.
    """

    level: Level
    """How serious the finding is. From the most serious on, the levels are "meaningless",
    "violation", "incomplete", "failure", "suspect", "inconclusive" and "note".

    A stored result may also have "warning".
    """
    text: str = field(default_factory=str)
    """The message."""
    outcomes: Collection[Outcome] | None = None
    """The outcomes with which the finding is shown, unless those are all."""
    reason: str | None = None
    """The reason for the outcome if this finding decides it. By default, it is the text."""
    kind: str = field(default_factory=lambda: Kind.REMARK)
    """What the finding is about: one of the kinds below, or one that a later version has added."""
    subject: str = field(default_factory=str)
    """What distinguishes findings of one kind. It is the same in all runs that show the same bug."""
    quotes: Mapping[str, str] = field(default_factory=lambda: {})  # noqa: PIE807 - see above
    """The parts of the text that are from a log, by the name of that log."""
    untested: str = ""
    """If the finding only limits a pass, a few words on what was not tested."""
    time: int | None = None
    """When an assertion was broken, a process crashed or a stall ended, on the clock of the history."""
    since: int | None = None
    """When a failure began, if it lasted. A fault that had ended long before does not explain it."""
    comes_first: bool = False
    """Whether it explains the other findings of its level, and so precedes them."""
    count: int = 1
    """How often an anomaly has occurred in a history. The text describes the first."""
    runs: int = 0
    """In a search, how many runs have had this finding."""
    example: str = ""
    """The directory of one of those runs, if the search has kept one."""
    left_undecided: bool = False
    """Whether the finding is the reason why those runs were undecided."""

    def __post_init__(self) -> None:
        force_setattr(self, "level", Level(self.level))
        force_setattr(self, "kind", _KINDS.get(self.kind, self.kind))

    @classmethod
    def note(cls, text: str) -> Self:
        """Return a note of no particular kind."""
        return cls(Level.NOTE, text)

    @classmethod
    def hint(cls, text: str, outcomes: Collection[Outcome] | None = None) -> Self:
        """Return a note on which the user can act, so that even a short summary has it."""
        return cls(Level.NOTE, text, outcomes, kind=Kind.HINT)

    @classmethod
    def doubt(cls, kind: Kind, text: str, subject: str = "", *, invalidates: bool = False) -> Self:
        """Return a reason to distrust the verdict on a history.

        A doubt exists if the system could be broken in the way that the check is meant to find, and
        the verdict would not show it. The text has no full stop, and does not say how to accept it.
        One that `invalidates` could also have caused a false violation, and so outranks one.
        """
        level = Level.SUSPECT if Column.SUSPECTED in kind.columns else Level.INCONCLUSIVE
        return cls(Level.MEANINGLESS if invalidates else level, text, kind=kind, subject=subject)

    @property
    def name(self) -> str:
        """What a declaration calls it. For an anomaly of a history, that is the subject."""
        return (self.level is Level.VIOLATION and self.subject) or str(self.kind)

    @property
    def message(self) -> str:
        """The text as it is printed."""
        if not self.runs:
            return self.text
        runs = "1 run" if self.runs == 1 else f"{self.runs:,} runs"
        if self.example:
            runs += f" ({self.example})" if self.runs == 1 else f", such as {self.example}"
        return f"{'no verdict for' if self.left_undecided else 'in'} {runs}: {self.text}"

    @property
    def is_prominent(self) -> bool:
        """Whether this is a note that a short summary has too, because the user can act on it."""
        is_routine = self.untested or self.kind in Column.ROUTINE.kinds
        return self.level is Level.NOTE and not is_routine

    def stored(self) -> Self:
        """Return the finding without the fields that only serve to reach a conclusion."""
        return replace(self, outcomes=None, reason=None, since=None, comes_first=False)

    def __hash__(self) -> int:
        return hash((self.kind, self.subject, self.text))
