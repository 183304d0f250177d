"""The two values that describe a run: a `Job` asks for it, and a `RunSpec` has every decision.

Both are plain data, so another process or machine can receive them.
"""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Literal, Self, Unpack

from gong.harness.faults.plan import Plan
from gong.harness.planning.memory import Experience
from gong.harness.planning.options import PartialOptions, RunOptions
from gong.harness.run.stored.changes import Changes

type Reporting = Literal["always", "unless-passed", "never"]
"""When a run gets its HTML report."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Allowance:
    """The limits of a run whose options set none. A search lowers them, so that it can go on."""

    busy_s: float = 120.0
    check_s: float | None = None
    run_s: float | None = None
    """The CPU time after which a run in virtual time is ended, whatever it does."""
    mark: Path | None = None
    """A file that exists while a thread may be hanging. At its end, a search waits for such a run."""
    is_length_drawn: bool = False
    """Whether a search draws the length of its runs. `--time-limit` would rule out several recipes."""
    is_in_search: bool = False
    """Whether other runs can make up for a kind of operation that has not succeeded in this one."""
    may_use_real_time: bool = False
    """Whether the search would rather go on in real time than wait for a run that crawls."""

    @property
    def more_time(self) -> str:
        """The advice for a test that has lacked time."""
        return "run a longer search" if self.is_length_drawn else "raise --time-limit"

    def set_mark(self, *, is_suspect: bool) -> None:
        """Create or remove that file."""
        with suppress(OSError):  # the search may be on another machine
            if self.mark and is_suspect:
                self.mark.touch()
            elif self.mark:
                self.mark.unlink()


@dataclass(frozen=True, slots=True, kw_only=True)
class Job:
    """A request for one run. `gong.harness.run.preparation.decide` chooses what it leaves open."""

    options: PartialOptions = field(default_factory=PartialOptions)
    """These options override those of the test and of a replayed run. They include
    the reference to the test, the seed, and what the earlier runs of a search have tried."""
    experience: Experience | None = None
    """What the search needs from the run, and what it has measured. Only the draw of options uses it."""
    cleared: tuple[str, ...] = ()
    """The fields of the test that count as not given."""
    removed_faults: tuple[str, ...] = ()
    """The names of the test's own faults that the run must not know."""
    pickled_test: bytes | None = None
    """A test that has no name under which it could be loaded."""
    import_path: tuple[str, ...] = ()
    """The further entries of `sys.path` that the test may need."""
    replay: Path | None = None
    """The stored run that supplies the other options and the plan."""
    has_own_environment: bool = False
    """Whether a repetition gets the variables of this process instead of those of its run."""
    left_out_variables: tuple[str, ...] = ()
    """The variables of this process that a worker hides from the run."""
    plan: Plan | None = None
    """The faults to inject, instead of a new or a stored plan."""
    changes: Changes | None = None
    """How the run departs from its course in virtual time. They replace those of a replayed run."""
    lists_skipped_faults: bool = True
    """Whether the result names the kinds of fault that the options ask for, but the plan lacks."""
    report: Reporting = "always"
    allowance: Allowance = field(default_factory=Allowance)

    def with_options(self, **options: Unpack[PartialOptions]) -> Self:
        """Return the job with these options added or replaced."""
        return replace(self, options=self.options | options)


@dataclass(frozen=True, slots=True, kw_only=True)
class RunSpec:
    """A complete run. `gong.harness.run.preparation.bind` finds the objects that it names."""

    options: RunOptions
    plan: Plan = ()
    kinds: tuple[str, ...] = ()
    """The names of the kinds of fault that the run has chosen."""
    faults_skipped: Mapping[str, str] = field(default_factory=dict)
    """The kinds that the run has to leave out, each with the reason."""
