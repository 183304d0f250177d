"""The verdicts of a check, each with its evidence.

Verdicts are designed for `match`:

    match check(operations, model):
        case Linearizable(witness): ...
        case NotLinearizable(counterexample): ...
        case Undecided(reason): ...

A model with a guarantee of its own (`GuaranteeModel`) has `Valid` and `Invalid` in place of the
first two.

Verdicts also work with `assert check(operations, model)`. A verdict is true if its `outcome` is
"passed", and false if it is "failed". Using any other as a boolean raises `UndecidedError`.
"""

from __future__ import annotations  # a dataclass would import the types of its fields

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field, fields, replace
from enum import StrEnum
from typing import Any, ClassVar, Literal, Protocol, Self

from gong.checker.assumptions import NO_ASSUMPTIONS, Assumptions
from gong.findings import Finding, Kind
lazy from gong.checker.errors import ModelError, UndecidedError
lazy from gong.checker.explain.explanation import Anomaly, Explanation, TimelineStep
lazy from gong.checker.explain.hard_keys import HardKey, Suspicion, advice, suspicion_among
lazy from gong.checker.support.indices import index_of, indices_of
lazy from gong.checker.support.shrink_steps import Step
lazy from gong.history import Operation, Outcome

type _Explanation = Explanation  # a dataclass looks up the first name even in a string


class VerdictKind(StrEnum):
    """The kinds of verdict; each is equal to its name in `gong check --json`."""

    LINEARIZABLE = "linearizable"
    NOT_LINEARIZABLE = "not-linearizable"
    UNDECIDED = "undecided"
    VALID = "valid"
    INVALID = "invalid"


class _Record:
    """Compares and shows the fields of a dataclass.

    `dataclass` would compile these methods for each class, which delays the start of every check.
    """

    __slots__ = ()

    def _compared(self: Any) -> tuple[object, ...]:
        return tuple(getattr(self, one.name) for one in fields(self) if one.compare)

    def __eq__(self, other: object) -> bool:
        if isinstance(other, _Record) and type(other) is type(self):
            return self._compared() == other._compared()
        return NotImplemented

    def __hash__(self) -> int:
        return hash(self._compared())

    def __repr__(self: Any) -> str:
        shown = (f"{one.name}={getattr(self, one.name)!r}" for one in fields(self) if one.repr)
        return f"{type(self).__qualname__}({', '.join(shown)})"


@dataclass(frozen=True, slots=True, kw_only=True, eq=False, repr=False)
class Statistics(_Record):
    """What was checked, and which engines decided it."""

    operations: int = 0
    """The number of operations in the history, including failed ones."""
    crashed: int = 0
    """The number of operations with unknown outcome."""
    failed: int = 0
    """The number of operations that certainly did not take effect."""
    partitions: int = 0
    """The number of objects that were checked separately."""
    engines: dict[str, int] = field(default_factory=dict)
    """How many objects each engine decided."""

    @property
    def ok(self) -> int:
        """The number of operations that completed with a known result."""
        return self.operations - self.crashed - self.failed

    @classmethod
    def of(cls, operations: Collection[Operation]) -> Self:
        """Count the operations by outcome."""
        outcomes = [operation.outcome for operation in operations]
        return cls(
            operations=len(outcomes),
            crashed=outcomes.count(Outcome.UNKNOWN),
            failed=outcomes.count(Outcome.FAILED),
        )


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class ViolatedKeys(_Record):
    """How many of a history's keys have a violation."""

    count: int
    unchecked: int
    """Keys that were not decided in the time available; they may have violations too."""


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Witness(_Record):
    """A linearization: an order of the operations in which the model produces every result."""

    order: Sequence[int]
    """Operation indices: every completed operation, and those with unknown outcome that took
    effect.
    """


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Counterexample(_Record):
    """The evidence that a history has no valid order."""

    operation: int
    """The index of the first operation, by return, that no order can place.

    If finding the first would be expensive, this is a later operation by whose return the history
    has no valid order.
    """
    operations: tuple[int, ...]
    """The indices of the relevant operations, in file order. They include `operation`.

    If there is a core, these are the core and the operation after which it begins, if any. If
    shrinking was disabled or ran out of time, they only illustrate the violation. The proof is then
    the search over all operations on the object that were called before `operation` returned.
    """
    explanation: str
    """The whole explanation as text: the anomaly, the operations in time order, and the reason."""
    key: Any = None
    """The key of the violation, or None if the history has only one object."""
    rule: str = "search"
    """The pattern that an engine found, such as "overlapping zones", or "search"."""
    core: tuple[int, ...] = ()
    """The indices of the operations that remain after `steps`, and that have no linearization."""
    steps: tuple[Step, ...] = ()
    """The deletions that lead to the core. None of them can introduce a violation."""
    is_minimal: bool = False
    """True if every further sound deletion would make the core linearizable."""
    is_brief: bool = False
    """True if the origin of the result has not been analyzed yet; `gong.checker.cut_down` does
    that.
    """
    window: tuple[Step, ...] = ()
    """Steps to a part of the history that has no order, from which `gong.checker.cut_down` can
    start.
    """
    details: _Explanation | None = None
    """The parts of `explanation`. Every counterexample that gong creates has them."""
    states: tuple[Any, ...] = field(default=(), compare=False, repr=False)
    """All states that the object could have when `operation` returned, if a search has listed them."""
    lost_writes: tuple[tuple[Operation, Any], ...] = field(default=(), compare=False, repr=False)
    """The acknowledged writes that the last reads miss, each with its key. Commands and runs add them.
    """
    other_orders: Sequence[Sequence[int]] = field(
        default=(), compare=False, repr=False, kw_only=True
    )
    """The orders that the check had found for other keys, as indices. They have not been replayed."""
    fault_lines: int = field(default=0, compare=False, repr=False, kw_only=True)
    """How many lines about the faults commands and runs have appended to `explanation`."""

    def __post_init__(self) -> None:
        """Accept operations in place of their indices."""
        object.__setattr__(self, "operation", index_of(self.operation))
        object.__setattr__(self, "operations", indices_of(self.operations))
        object.__setattr__(self, "core", indices_of(self.core))

    @classmethod
    def of(
        cls, culprit: Operation, operations: Iterable[Operation | int], details: Explanation
    ) -> Self:
        """Create the counterexample in which `culprit` is the violating operation.

        `operations` are the other operations involved, or their indices.

        Raises:
            ModelError: an argument has the wrong type.
        """
        if not isinstance(culprit, Operation):
            raise ModelError(f"Counterexample.of: expected an Operation first, not {culprit!r:.60}")
        if not isinstance(details, Explanation):
            raise ModelError(f"Counterexample.of: expected an Explanation, not {details!r:.60}")
        indices = tuple(sorted({culprit.index, *indices_of(operations)}))
        return cls(culprit.index, indices, str(details), culprit.key, details=details)

    def explained(self, details: Explanation) -> Self:
        """Return this counterexample with another explanation."""
        return replace(self, explanation=str(details), details=details)

    @property
    def anomaly(self) -> Anomaly | str:
        """The name of the violation, such as "stale read"."""
        return Anomaly.NO_VALID_ORDER if self.details is None else self.details.anomaly

    @property
    def culprit(self) -> int:
        """The index of the operation that the explanation is about.

        It differs from `operation` if an earlier result shows the anomaly too.
        """
        named = None if self.details is None else self.details.culprit
        return self.operation if named is None else named

    @property
    def without_faults(self) -> str:
        """The explanation without its `fault_lines`."""
        return self.explanation.rsplit("\n", self.fault_lines)[0]

    @property
    def timeline(self) -> tuple[TimelineStep, ...]:
        """The numbered steps of the explanation, which `--json` calls "steps"."""
        return () if self.details is None else self.details.steps


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class KnownFailure(_Record):
    """A finding that a declaration of the user has accepted."""

    declaration: str
    anomaly: str
    """The name of the anomaly or the doubt."""
    text: str


@dataclass(frozen=True, slots=True, kw_only=True, eq=False, repr=False)
class _Verdict(_Record):
    """What all verdicts have."""

    known_failures: tuple[KnownFailure, ...] = field(default=(), compare=False, repr=False)
    """The findings that `known_failure=` has accepted. A violation has them only if it passes."""


class _Passed(_Verdict):
    __slots__ = ()

    @property
    def outcome(self) -> Literal["passed"]:
        """What a test concludes from the verdict."""
        return "passed"

    def __bool__(self) -> Literal[True]:
        """Return True, so that `assert check(...)` passes."""
        return True


class _Failed(_Verdict):
    __slots__ = ()

    @property
    def outcome(self) -> Literal["passed", "failed"]:
        """What a test concludes from the verdict and its known failures."""
        return "passed" if self.known_failures else "failed"

    def __bool__(self) -> bool:
        """Return False, so that `assert check(...)` fails, unless the violation is a known failure."""
        return bool(self.known_failures)


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Linearizable(_Passed):
    """The history has a valid order, which `witness` gives."""

    kind: ClassVar = VerdictKind.LINEARIZABLE
    witness: Witness
    statistics: Statistics = field(default_factory=Statistics, compare=False)
    caveat: str | None = field(default=None, compare=False)
    """A note on what a recording has left unchecked, such as calls that raised exceptions."""
    assumptions: Assumptions = field(default=NO_ASSUMPTIONS, compare=False)
    """The declared facts, which the order of each object respects too."""


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class NotLinearizable(_Failed):
    """The history has no valid order, and `counterexample` shows why."""

    kind: ClassVar = VerdictKind.NOT_LINEARIZABLE
    counterexample: Counterexample
    statistics: Statistics = field(default_factory=Statistics, compare=False)
    also: dict[str, bool | None] = field(default_factory=dict, compare=False)
    """The weaker consistency models that were also checked: whether each holds, or None if
    undecided.
    """
    keys: ViolatedKeys | None = field(default=None, compare=False)
    """Set by `gong check` for a history with several keys."""
    caveat: str | None = field(default=None, compare=False)
    """A note, if the violation disappears when the history is split by a field that gong ignores.
    """
    shrinking_s: float = field(default=0.0, compare=False, repr=False)
    """The part of the check's time that was spent on shrinking and confirming the counterexample."""
    is_confirmed: bool | None = field(default=None, compare=False)
    """For a user's model, whether the independent verifier confirmed the violation in the time that it
    had. It is None for built-in models and for other guarantees than linearizability.
    """
    assumptions: Assumptions = field(default=NO_ASSUMPTIONS, compare=False)
    """The declared facts on which the violation rests. Without them, the history may have an order."""

    @property
    def confirmation(self) -> str | None:
        """`is_confirmed` as a sentence."""
        if self.is_confirmed is None:
            return None
        if self.is_confirmed:
            return "gong's independent verifier confirmed this violation."
        return "gong's independent verifier could neither confirm nor refute this violation."


class Findings(Protocol):
    """What a `GuaranteeModel` found in addition to the verdict, such as counts and latencies."""

    @property
    def summary(self) -> Sequence[str]:
        """The lines of text that are shown with the verdict."""

    def as_json(self) -> dict[str, Any]:
        """Return the fields that `--json` prints in addition to those of every verdict."""


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Valid(_Passed):
    """The history has the guarantee that a `GuaranteeModel` checked."""

    kind: ClassVar = VerdictKind.VALID
    guarantee: str
    findings: Findings = field(repr=False)
    statistics: Statistics = field(default_factory=Statistics, compare=False)


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Invalid(_Failed):
    """The history violates the guarantee that a `GuaranteeModel` checked."""

    kind: ClassVar = VerdictKind.INVALID
    guarantee: str
    counterexample: Counterexample
    """One anomaly; among transactions, the simplest. `findings` has the others."""
    findings: Findings = field(repr=False)
    statistics: Statistics = field(default_factory=Statistics, compare=False)


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class Undecided(_Verdict):
    """A limit was reached, or the history does not allow a conclusion. `reason` says which."""

    kind: ClassVar = VerdictKind.UNDECIDED
    reason: str
    statistics: Statistics = field(default_factory=Statistics, compare=False)
    findings: Findings | None = field(default=None, compare=False, repr=False)
    """What a `GuaranteeModel` found although it could not decide."""
    hard_keys: tuple[HardKey, ...] = field(default=(), compare=False)
    """If the keys were checked one by one: all that are undecided. The others are linearizable."""
    assumptions: Assumptions = field(default=NO_ASSUMPTIONS, compare=False)
    """The declared facts."""
    helpful_facts: tuple[str, ...] = field(default=(), compare=False)
    """A sentence for each further fact whose declaration would shorten the search."""
    lacks_operations: bool = field(default=False, compare=False)
    """Whether the only obstacle is that the history has too few operations of some kind.

    Otherwise, such as at a limit, the history may have a violation that the check has not found.
    """
    doubts: tuple[Finding, ...] = field(default=(), compare=False, repr=False)
    """The doubts about the `formal` verdict that no declaration has accepted."""
    formal: Verdict | None = field(default=None, compare=False, repr=False)
    """If there are doubts, the verdict that the history has without them."""
    doubt: Kind = field(default=Kind.NOT_CHECKED, compare=False, kw_only=True)
    """The name under which `known_failure=` accepts the reason. With `doubts`, it is that of the first.

    The default is for a user's `GuaranteeModel`. gong itself always names the kind.
    """

    @property
    def outcome(self) -> Literal["passed", "undecided"]:
        """What a test concludes from the verdict and its known failures."""
        return "passed" if self.known_failures and not self.doubts else "undecided"

    @property
    def advice(self) -> list[str]:
        """Lines of text that say where the history is hard, and what to change in the test."""
        return advice(self.hard_keys, self.statistics.partitions, self.helpful_facts)

    @property
    def suspicion(self) -> Suspicion | None:
        """The result that most likely is a violation, if the search of a user's model is stuck at one."""
        return suspicion_among(self.hard_keys)

    @property
    def explanation(self) -> str:
        """The reason, followed by where the history is hard and what to change in the test."""
        return "\n".join([self.reason, *self.advice])

    def __bool__(self) -> Literal[True]:
        """Raise `UndecidedError` unless the user has accepted the reason. False would mislead too."""
        if self.outcome == "passed":
            return True
        raise UndecidedError(f"undecided: {self.reason}")


Verdict = Linearizable | NotLinearizable | Undecided | Valid | Invalid


def formal_verdict(verdict: Verdict) -> Verdict:
    """Return the verdict without its doubts and its known failures."""
    if isinstance(verdict, Undecided) and verdict.formal is not None:
        return verdict.formal
    return replace(verdict, known_failures=()) if verdict.known_failures else verdict
