"""The evidence in a certificate for transactions. Transactions are cited by their operation's index."""

from typing import Any, Literal, Protocol, runtime_checkable

from msgspec import UNSET, Struct, UnsetType

lazy from gong.checker.models.isolation import KeyRule

EdgeKind = Literal["ww", "wr", "rw", "process", "realtime"]


class Schedule(Struct, frozen=True, kw_only=True, tag="schedule", forbid_unknown_fields=True):
    """The evidence that a history satisfies a level."""

    level: str
    """The level that the schedule proves, which may be stronger than the one that was requested."""
    order: tuple[int, ...]
    """The committed transactions, in order.

    Under snapshot isolation each appears twice: first where it begins, then where it commits.
    """
    others: tuple[Schedule, ...] | UnsetType = UNSET
    """More schedules, if several levels were requested and this one does not prove them all."""


class BadReads(Struct, frozen=True, kw_only=True, tag="reads", forbid_unknown_fields=True):
    """The evidence for an anomaly that one or two reads show."""

    anomaly: str
    reads: tuple[tuple[int, int], ...]
    """Each read as a transaction and the position of the micro-operation, counted from 0.

    Without a `key`, each row of a predicate read counts as one read.
    """
    key: Any = UNSET
    """If the reads are predicate reads, the key of the row that they have or lack."""


class Dependency(Struct, frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=True):
    """One edge of a cycle, whose justification is local.

    - `wr`: a read of the target contains a value of the source.
    - `rw`: a read of the source lacks an element that the target appended, or returned nil from a
      register that the target wrote.
    - `ww` with `reader`: a read has an element of the source, and one of the target later or not at all.
    - `wr` or `rw` with `scan`: only the source's write explains the absent row, or only a version
      before the target's matching write.
    - `ww` without a key: the source is the `init`.
    - `process`, `realtime`: the source is `ok`, and precedes the target in their process, or
      completed before the target started.
    """

    source: int
    target: int
    kind: EdgeKind
    key: Any = None
    reader: int | None = None
    """For `ww` on a list: a transaction whose read shows the order of the two appends."""
    assumes: int | None = None
    """A transaction whose write to the key is assumed to precede that of `target`.

    For `ww` it is `source`. For `rw` on a register, it wrote the value that `source` read.

    It is also `source` if only one of the two transactions wrote the key. `wr` then assumes that the
    other saw this write or a later one, and `rw` assumes that it did not.
    """
    scan: int | None = None
    """For `wr` and `rw`: the position of a predicate read that lacks the key, and so shows the edge."""


class Precedes(Struct, frozen=True, array_like=True):
    """The assumption that one transaction's write to a key precedes that of another."""

    key: Any
    earlier: int
    later: int


class Premise(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """An order of two writes that follows from a rule that the user assumes."""

    order: Precedes
    rule: KeyRule
    first: int
    """A transaction that read or wrote the earlier version."""
    second: int
    """A transaction that read or wrote the later version, and that the rule puts after `first`."""


class MissingRow(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A read that lacks the row that `writer` wrote, and the combination that this rules out.

    In that combination, the reader saw the write. Each other transaction that would have removed the
    row wrote it earlier, if it is in `before`, and otherwise after the read.
    """

    reader: int
    position: int
    key: Any
    writer: int
    before: tuple[int, ...]


class Cycles(Struct, frozen=True, kw_only=True, tag="cycles", forbid_unknown_fields=True):
    """The evidence that every possible order of the writes leads to a cycle.

    Usually there is one cycle, which assumes nothing. Otherwise each cycle rules out the combination
    of its assumptions, and no combination remains. For a visibility anomaly, each cycle has either
    no `rw` edge, or one whose target the rest of the cycle makes visible.
    """

    anomaly: str
    """Every cycle is this anomaly or a more serious one."""
    cycles: tuple[tuple[Dependency, ...], ...]
    lemmas: tuple[tuple[Precedes, ...], ...] = ()
    """More combinations that are ruled out. Each follows from the cycles and the earlier lemmas by
    unit propagation.
    """
    premises: tuple[Premise, ...] | UnsetType = UNSET
    missing: tuple[MissingRow, ...] | UnsetType = UNSET


Evidence = Schedule | BadReads | Cycles


@runtime_checkable
class HasEvidence(Protocol):
    """The findings of a verdict that can be certified."""

    def evidence(self) -> Evidence:
        """Return the evidence for the verdict."""
