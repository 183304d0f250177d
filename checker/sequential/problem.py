"""Convert chains of operations to the numbered problem that the search works on.

A valid order satisfies these constraints on the operations that it includes:

    sequential   each issuer's issue order (`gong.checker.sequential.chains`)
    mdl          issue order, real-time order and the suffix rule: if an operation of a session is
                 excluded, so is every later operation of that session

A completed operation is included with its result, and a failed operation is excluded. An operation
with unknown outcome is either excluded or included with any result. Each chain therefore splits
into a sequence of *required* operations, and *optional* operations in the gaps between them:

- sequential: the completed operations are required. A session's operations with unknown outcome may
  be taken in their gap, in issue order. Those of a process may be taken at any time after the
  completed operations that it issued earlier.
- mdl, for a session: by the suffix rule, everything up to the last completed operation is required,
  including operations with unknown outcome. Each later operation is optional and can be taken only
  after its predecessor. Nothing after a failed operation can be included, so a completed operation
  there is a violation (`FailedPredecessor`).
- mdl, for a process without session numbers: as for sequential, because a failure or an unknown
  outcome ends an implicit session. If processes wait for their responses, mdl is therefore the same
  as linearizability.

Whatever precedes an operation of a session in real time must also precede the session's later
operations, so invocation ranks are made non-decreasing along each session.
"""

from enum import Enum
from typing import Final

from msgspec import Struct

lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.search.prepare import (
    Problem as Part,
    prepare as prepare_part,
)
lazy from gong.checker.linearizability.search.table import TransitionTable
lazy from gong.checker.model import Model
lazy from gong.checker.sequential.chains import Chain
lazy from gong.history import Operation, Outcome

NEVER: Final = 1 << 62
"""A rank that comes after all others."""


class Consistency(Enum):
    """The consistency model. The values are those of `--consistency`."""

    SEQUENTIAL = "sequential"
    MDL = "mdl"


class OptionalOperation(Struct, frozen=True):
    """An operation with unknown outcome that may be taken or omitted."""

    number: int
    chain: int
    opens: int
    """It may be taken once this many required operations of its chain have been taken."""
    closes: int
    """It can no longer be taken once this many required operations of its chain were taken."""
    needs: int
    """Bits of the optional operations that must have been taken before it."""
    is_needed: bool
    """Whether another optional operation needs this one."""
    excludes: int
    """Bits of the optional operations that must not have been taken before it."""


class SequentialProblem(Struct, frozen=True, kw_only=True):
    """The operations of one or more objects, prepared for the search and identified by number."""

    order: Consistency
    operations: list[Operation]
    parts: list[int]
    """Which object each operation works on."""
    kinds: list[int]
    """Each operation's action number in the table of its object."""
    observers: list[bool]
    calls: list[int]
    """Each operation's invocation rank, or -1 if real time is ignored.

    An operation can be taken only after all operations that completed before this rank.
    """
    chains: list[list[int]]
    """The required operations of each issuer, in order. Issuers are sorted by first invocation."""
    names: list[str]
    """The name of each issuer."""
    chain_of: list[int]
    place_of: list[int]
    """For a required operation, `chain_of` is its chain and `place_of` its position there."""
    returns: list[int]
    """The completed operations, in the order of their responses."""
    deadlines: list[int]
    """`deadlines[i]` is the rank of response i, or `NEVER` if real time is ignored."""
    optional: list[OptionalOperation]
    tables: list[TransitionTable]
    prepared: list[Part]
    """The prepared objects, from which the native search takes the model's declarations."""


class FailedPredecessor(Struct, frozen=True):
    """A session completed an operation after an earlier one had failed."""

    session: str
    failed: Operation
    completed: Operation


def failed_predecessor(chains: list[Chain]) -> FailedPredecessor | None:
    """Return the violation of the suffix rule with the earliest response, if there is one."""
    found: list[FailedPredecessor] = []
    for chain in chains:
        failed: Operation | None = None
        for operation in watched(chain.operations) if chain.is_session else ():
            if operation.outcome is Outcome.FAILED:
                failed = failed or operation
            elif failed is not None and operation.outcome is Outcome.OK:
                found.append(FailedPredecessor(chain.name, failed, operation))
    return min(found, key=lambda violation: _end(violation.completed), default=None)


def prepare(
    parts: list[list[Operation]], chains: list[Chain], model: Model, order: Consistency
) -> SequentialProblem:
    """Number the operations in `parts`, which holds one list per object.

    Operations that are in `chains` but in no part are ignored.

    Raises:
        LimitReached: see `gong.checker.limits`.
        OperationError: an operation that the model does not know, or a malformed argument.
    """
    builder = _Builder(order)
    for part in parts:
        prepared = prepare_part(part, model)
        prepared.table.counts_sizes = True  # this search also runs unasked, after a violation
        builder.add_part(prepared)
    for chain in watched(chains):
        builder.add_chain(chain)
    return builder.finish()


def _end(operation: Operation) -> int:
    return NEVER if operation.return_ is None else operation.return_


class _Builder:
    """Builds a `SequentialProblem` incrementally."""

    def __init__(self, order: Consistency) -> None:
        self._order = order
        self._places: dict[int, tuple[int, int, bool]] = {}
        """Maps an operation's index to its object, its action and whether it is an observer."""
        self._problem = SequentialProblem(
            order=order,
            operations=[],
            parts=[],
            kinds=[],
            observers=[],
            calls=[],
            chains=[],
            names=[],
            chain_of=[],
            place_of=[],
            returns=[],
            deadlines=[],
            optional=[],
            tables=[],
            prepared=[],
        )

    def add_part(self, part: Part) -> None:
        # `prepare_part` omits observers with unknown outcome. This is safe: a required one can be
        # reinserted immediately before its successor, because it may return any result.
        number = len(self._problem.tables)
        self._problem.tables.append(part.table)
        self._problem.prepared.append(part)
        for operation, kind, observer in watched(
            zip(part.operations, part.classes, part.observers, strict=True)
        ):
            self._places[operation.index] = number, kind, observer

    def add_chain(self, chain: Chain) -> None:
        problem = self._problem
        by_suffix_rule = chain.is_session and self._order is Consistency.MDL
        members, prefix = _members(chain.operations, by_suffix_rule=by_suffix_rule)
        required: list[int] = []
        gap: list[int] = []
        """The optional operations since the last required one."""
        latest_call = 0
        for place, operation in enumerate(watched(members)):
            latest_call = max(latest_call, operation.call)
            if operation.index not in self._places:
                continue
            number = self._number(operation, latest_call if chain.is_session else operation.call)
            if operation.outcome is Outcome.OK or (by_suffix_rule and place < prefix):
                if chain.is_session:
                    self._add_optional(gap, len(required), closes=len(required) + 1)
                    gap = []
                problem.chain_of[number] = len(problem.chains)
                problem.place_of[number] = len(required)
                required.append(number)
            elif chain.is_session:
                gap.append(number)
            else:
                self._add_optional([number], len(required))
        self._add_optional(gap, len(required), in_turn=by_suffix_rule)
        problem.chains.append(required)
        problem.names.append(chain.name)

    def finish(self) -> SequentialProblem:
        problem, keeps_time = self._problem, self._order is Consistency.MDL
        completed = [
            (operation.return_, number)
            for number, operation in enumerate(watched(problem.operations))
            if operation.return_ is not None
        ]
        completed.sort()
        problem.returns.extend(number for _, number in completed)
        problem.deadlines.extend(rank if keeps_time else NEVER for rank, _ in completed)
        return problem

    def _number(self, operation: Operation, call: int) -> int:
        problem = self._problem
        part, kind, observer = self._places[operation.index]
        problem.operations.append(operation)
        problem.parts.append(part)
        problem.kinds.append(kind)
        problem.observers.append(observer)
        problem.calls.append(call if self._order is Consistency.MDL else -1)
        problem.chain_of.append(-1)
        problem.place_of.append(-1)
        return len(problem.operations) - 1

    def _add_optional(
        self, gap: list[int], opens: int, *, closes: int = NEVER, in_turn: bool = False
    ) -> None:
        """Make the operations in `gap` optional, in order, after `opens` required operations.

        With `in_turn`, each can be taken only if the previous one was.
        """
        optional = self._problem.optional
        first = len(optional)
        bits = [1 << (first + place) for place in range(len(gap))]
        for place, number in enumerate(gap):
            later = sum(bits[place + 1 :])
            optional.append(
                OptionalOperation(
                    number=number,
                    chain=len(self._problem.chains),
                    opens=opens,
                    closes=closes,
                    needs=bits[place - 1] if in_turn and place > 0 else 0,
                    is_needed=in_turn and place + 1 < len(gap),
                    excludes=0 if in_turn else later,
                )
            )


def _members(operations: list[Operation], *, by_suffix_rule: bool) -> tuple[list[Operation], int]:
    """Return the operations that can be included, and how many the suffix rule requires."""
    members: list[Operation] = []
    prefix = 0
    for operation in watched(operations):
        if operation.outcome is not Outcome.FAILED:
            members.append(operation)
            if operation.outcome is Outcome.OK:
                prefix = len(members)
        elif by_suffix_rule:
            break
    return members, prefix
