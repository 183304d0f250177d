"""What a check receives and returns. A check is a function from an ended run to its findings."""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from enum import IntEnum, auto
from typing import Final

from msgspec import UNSET

from gong.checker import Invalid, NotLinearizable, Verdict
from gong.checker.doubts import Doubt, DoubtKind
from gong.harness.cluster.assertions import Assertion
from gong.harness.cluster.log_excerpt import LastWords
from gong.harness.planning.options import RunOptions
from gong.harness.run.observations import Observed
from gong.harness.run.result import CODES, FindingKind, Found, Outcome
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.topology import Topology
from gong.harness.run.user_tests.definition import Test
from gong.harness.timeline.figures import Figures
from gong.harness.timeline.timeline import Timeline
from gong.history import History


@dataclass(slots=True, kw_only=True)
class Checked:
    """What the check of a history has found in addition to its verdict."""

    guarantee: str = "linearizable"
    has_broken_invariant: bool = False
    """Whether the violation is that of an invariant, which the model alone would not find again."""
    invariants_undecided: str | None = None
    """Why the invariants are undecided. A violation of the model takes its place in the verdict."""
    invariants: dict[str, bool] = field(default_factory=dict)
    """The invariants that have been checked, each with whether it held."""
    doubts: list[Doubt] = field(default_factory=list)
    hints: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)


@dataclass(frozen=True, slots=True, kw_only=True)
class EndedRun:
    """A run whose servers and clients are done, and what several checks need to know about it."""

    test: Test
    options: RunOptions
    directory: RunDirectory
    observed: Observed
    log_patterns: Sequence[str]
    topology: Topology
    nodes: Sequence[str]
    """The names of the nodes. With several shards, they are those of the first."""
    history: History
    verdict: Verdict
    """The verdict of the model and the invariants on the history."""
    checked: Checked = field(default_factory=Checked)
    timeline: Timeline
    figures: Figures
    assertions: Sequence[Assertion] = ()
    more_time: str
    """The advice for a test that has lacked time."""
    is_in_search: bool = False

    @property
    def level_of_gap(self) -> Level:
        """The level of a gap in what the user asked for. A search decides that for all its runs."""
        return Level.OWED if self.is_in_search else Level.INCONCLUSIVE

    def level_of_gap_in(self, faults: Iterable[str]) -> Level:
        """The level of a gap in these faults, which is a note if gong has chosen them itself."""
        return Level.NOTE if {*faults}.isdisjoint(self.options.named_faults) else self.level_of_gap

    @property
    def is_violated(self) -> bool:
        """Whether the history violates the guarantee or an invariant."""
        return isinstance(self.verdict, NotLinearizable | Invalid)


class Level(IntEnum):
    """How serious a finding is. The first finding of the lowest level decides the outcome."""

    MEANINGLESS = auto()
    """Undecided: the history says nothing about the system, even if it shows a violation."""
    VIOLATION = auto()
    """Failed: the history violates the guarantee."""
    INCOMPLETE = auto()
    """Undecided: the run was cut short, which may have caused its other failures."""
    FAILURE = auto()
    """Failed, whatever the history shows. The result lists every failure."""
    SUSPECT = auto()
    """Undecided: the run shows a sign of a defect, which no other run's pass can refute."""
    INCONCLUSIVE = auto()
    """Undecided: the checker could not decide, or too little happened. Other runs may make up for it."""
    OWED = auto()
    """A note in a run of a search, which is undecided unless another run makes up for the gap."""
    NOTE = auto()
    """Information. If the system could be broken for the reason that a message gives, and in the
    way that the test is meant to find, that message is no note."""

    @property
    def outcome(self) -> Outcome:
        """The outcome of a run that has no more serious finding."""
        if self in {Level.VIOLATION, Level.FAILURE}:
            return "failed"
        return "passed" if self >= Level.OWED else "undecided"


@dataclass(frozen=True, slots=True)
class Finding:
    """One statement about a run."""

    level: Level
    text: str
    outcomes: Collection[Outcome] = tuple(CODES)
    """The outcomes with which the finding is shown."""
    reason: str | None = None
    """The run's reason if this finding decides its outcome. By default, it is the text."""
    _: KW_ONLY
    kind: FindingKind | DoubtKind = FindingKind.REMARK
    subject: str = ""
    """See `Found`. It contains no node, time or count, because those differ between runs."""
    quotes: Mapping[str, str] = field(default_factory=dict, compare=False)
    untested: str = ""
    time: int | None = None
    """See `Found` for both."""
    since: int | None = None
    """When a failure began, if it lasted. A fault that had ended long before does not explain it."""
    comes_first: bool = False
    """Whether it explains the other findings of its level, and so precedes them."""

    def __post_init__(self) -> None:
        is_remark = self.kind is FindingKind.REMARK
        assert self.level >= Level.OWED or not is_remark, "what decides a run needs a kind"

    def stored(self, last_words: LastWords) -> Found:
        """Return the form that a result has."""
        is_owed = self.level is Level.OWED
        return Found(
            level="note" if is_owed else self.level.name.lower(),
            is_owed=is_owed or UNSET,
            kind=self.kind.value,
            subject=self.subject,
            text=self.text,
            quotes={**last_words.quoted_in(self.text), **self.quotes},
            untested=self.untested or UNSET,
            time=UNSET if self.time is None else self.time,
        )


type Check = Callable[[EndedRun], Iterable[Finding]]

UNLESS_FAILED: Final[tuple[Outcome, ...]] = ("passed", "undecided")
"""What a failed run did not cover is beside the point."""
IF_FAILED: Final[tuple[Outcome, ...]] = ("failed",)


def findings(
    level: Level,
    texts: Iterable[str | None],
    outcomes: Collection[Outcome] = tuple(CODES),
    *,
    kind: FindingKind = FindingKind.REMARK,
) -> Iterator[Finding]:
    """Return a finding for each text that is not empty or None."""
    return (Finding(level, text, outcomes, kind=kind) for text in texts if text)


def hints(
    texts: Iterable[str | None], outcomes: Collection[Outcome] = tuple(CODES)
) -> Iterator[Finding]:
    """Return notes on which the user can act, so that even a short summary has them."""
    return findings(Level.NOTE, texts, outcomes, kind=FindingKind.HINT)
