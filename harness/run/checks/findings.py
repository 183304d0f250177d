"""What a check receives and returns. A check is a function from an ended run to its findings."""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field

from gong.checker import Invalid, NotLinearizable, Verdict
from gong.findings import Finding, Kind, Level, Outcome
from gong.harness.cluster.assertions import Assertion
from gong.harness.planning.options import RunOptions
from gong.harness.run.observations import Observed
from gong.harness.run.rows import Row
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
    doubts: list[Finding] = field(default_factory=list)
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
    def is_violated(self) -> bool:
        """Whether the history violates the guarantee or an invariant."""
        return isinstance(self.verdict, NotLinearizable | Invalid)


type Check = Callable[[EndedRun], Iterable[Finding | Row]]


def findings(
    level: Level,
    texts: Iterable[str | None],
    outcomes: Collection[Outcome] | None = None,
    *,
    kind: Kind = Kind.REMARK,
) -> Iterator[Finding]:
    """Return a finding for each text that is not empty or None."""
    return (Finding(level, text, outcomes, kind=kind) for text in texts if text)


def hints(
    texts: Iterable[str | None], outcomes: Collection[Outcome] | None = None
) -> Iterator[Finding]:
    """Return notes on which the user can act, so that even a short summary has them."""
    return findings(Level.NOTE, texts, outcomes, kind=Kind.HINT)
