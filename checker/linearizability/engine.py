"""The engine interface: what the pipeline gives an engine, and the results that it accepts.

An engine is a function from a `Task` to a `Result`. It only decides. Checking the input, replaying an
order, shrinking a violation and choosing the next engine are left to `gong.checker.pipeline`.

An engine receives all keys at once, because a Python call for each key would slow the C++ engines down.
The Python engines take one key at a time, and `gong.checker.linearizability.per_key` adapts them to
this interface.
"""

from __future__ import annotations  # a struct would import the types of its fields

from collections.abc import Callable, Sequence
from typing import Protocol
lazy from concurrent.futures import Executor

from msgspec import Struct, field

from gong.checker.verdict import Counterexample, Statistics, Undecided
lazy from gong.checker.budget import Meter
lazy from gong.checker.model import Model
lazy from gong.checker.support.shrink_steps import Step
lazy from gong.history import History, Operation
lazy from gong.history.columns import Columns

type _Executor = Executor  # a field of that type would import it


class SweepHint(Protocol):
    """Where a sweep found no order. This is a hint, and may point at a correct part of the history."""

    @property
    def stuck(self) -> list[int]:
        """The operations of the key, ordered by return; those that never returned come first."""

    @property
    def culprit(self) -> int | None:
        """The operation that the sweep could not place."""

    @property
    def suspects(self) -> list[int]:
        """A few operations for which the sweep finds no order even without the others."""

    @property
    def items(self) -> list[int]:
        """The column words of the values that the suspects are about."""


class Contradiction(Protocol):
    """A few register operations that, according to the native zones, have no order."""

    @property
    def rule(self) -> str:
        """The name of the pattern, such as "overlapping zones"."""

    @property
    def operations(self) -> list[int]:
        """Their indices, with -1 for a role in the pattern that no operation has."""

    @property
    def has_origins(self) -> bool:
        """Whether they include the write of every value that they read."""


class Progress(Struct, frozen=True, kw_only=True):
    """A result that leaves keys undecided. It replaces the previous `Progress` of the task."""

    order: Sequence[int] = ()
    """A linearization of the decided keys, which the engine's C++ side has replayed."""
    left: list[int] | None = None
    """The operations of the undecided keys. None stands for the whole history."""
    statistics: Statistics = field(default_factory=Statistics)
    stuck: SweepHint | None = None
    contradiction: Contradiction | None = None


class HistoryAccepted(Struct, frozen=True):
    """A linearization that completes the check."""

    order: Sequence[int]
    statistics: Statistics
    unreplayed: Sequence[Operation] | None = None
    """The operations of the undecided keys, if the order covers only these. The pipeline replays it.

    None for an engine on columns, whose order covers the whole history. Its C++ call ends with a replay
    by independent code.
    """


class Excerpt(Struct, frozen=True):
    """A few operations that contain a violation, so that shrinking can ignore all others."""

    operations: list[Operation]
    steps: tuple[Step, ...]
    """The deletions that leave these operations."""
    shrink_now: bool
    """Whether to shrink even if the caller did not ask for it.

    This is set where shrinking is cheap now, while `cut_down` would later have to create a Python object
    for every operation of the history.
    """


class HistoryRefuted(Struct, frozen=True):
    """One key is not linearizable."""

    counterexample: Counterexample
    statistics: Statistics
    scope: Sequence[int] | None = None
    """Indices that include all operations of that key. None stands for the whole history."""
    operations: Sequence[Operation] | None = None
    """Replaces `scope` if the engine has already created the objects."""
    excerpt: Excerpt | None = None


Result = HistoryAccepted | HistoryRefuted | Undecided | Progress | None
"""`Undecided` means that a limit was reached and ends the plan. None means that the engine declined."""


class Task(Struct, kw_only=True):
    """One history on its way through a plan."""

    history: History
    model: Model
    meter: Meter
    search: str = "auto"
    """Which general search to use: the `engine` argument of `check`."""
    partitioned: bool = True
    executor: _Executor | None = None
    progress: Progress = field(default_factory=Progress)

    @property
    def columns(self) -> Columns:
        """The columns of the history. The plan runs an engine that needs them only if they exist."""
        assert self.history.columns is not None
        return self.history.columns

    @property
    def stuck(self) -> SweepHint:
        """The hint of the last sweep. The plan runs an engine that needs it only if there is one."""
        assert self.progress.stuck is not None
        return self.progress.stuck


Engine = Callable[[Task], Result]
