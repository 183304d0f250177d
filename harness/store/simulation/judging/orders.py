"""A second check of multi-dispatch linearizability, based on each shard's execution order.

The checker sees only the clients' history and has to search for an order. Here the order is known:
each operation carries its session and number into the application, and each replica reports what it
executes. These rules can therefore be checked in linear time:

    one order a shard     all replicas of a shard execute the same operations in the same order
    executed once         no operation is executed twice, in any shard
    as answered           a client receives the result that the shard computed
    as stamped            the stamps that clients receive increase in execution order
    none is rejected      a shard executes no operation that the application rejects, because the
                          later operations of its session may take effect
    failed is never       an operation that was reported as failed is never executed
    suffix rule           the executed operations of a session form a prefix without gaps
    order of return       a session receives its responses in issue order
    one order of all      shard orders, issue orders and real time together have no cycle

This check knows nothing about the protocol. The total order that the last rule guarantees satisfies
the definition of `mdl`. That order, including queries, is passed to the checker as a `witness`,
which the checker verifies before relying on it.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from gong.checker.sequential.precedence import PrecedenceGraph
from gong.harness.store.simulation.judging.watching import Violation
from gong.history import Operation, Outcome
from gong.history.event import Stamp
from gong.node.types import ReplicaId
from gong.node.wire.kv import Done, Mismatch, Result, decode_result, is_invalid

Tag = tuple[int, int]
"""An operation's session and number, as in the history. For a query, its process and its position
among that process's queries, from 1.
"""

_Name = Tag | tuple[str, int, int]
"""A tag. Queries get a prefix, because a session and a process may have the same number."""


@dataclass(frozen=True, slots=True)
class Execution:
    """An executed operation and its result."""

    tag: Tag
    operation: bytes
    result: bytes


@dataclass(frozen=True, slots=True)
class _Reading:
    """The state from which a query was answered."""

    shard: int
    place: int
    """How many operations of the shard had been executed."""
    result: bytes


class Orders:
    """Records every execution and read at every replica, and checks them at the end."""

    def __init__(self, shards: int) -> None:
        self._orders: Final[list[list[Execution]]] = [[] for _ in range(shards)]
        self._shard_of: Final[dict[Tag, int]] = {}
        self._executed: Final[dict[Tag, Execution]] = {}
        self._readings: Final[dict[Tag, list[_Reading]]] = {}

    def note(self, shard: int, replica: ReplicaId, place: int, execution: Execution) -> None:
        """Record that a replica executed an operation at position `place` (from 0) of its shard."""
        order = self._orders[shard]
        if place < len(order):
            if order[place] != execution:
                raise Violation(
                    "one order a shard",
                    f"replica {replica} executed {_name(execution)} at position {place} of shard "
                    f"{shard}, but another replica executed {_name(order[place])} there",
                )
            return
        assert place == len(order), f"replica {replica} is at {place}, the shard at {len(order)}"
        first = self._shard_of.setdefault(execution.tag, shard)
        if execution.tag in self._executed:
            raise Violation(
                "executed once",
                f"replica {replica} executed {_name(execution)} in shard {shard}, but it had "
                f"already been executed in shard {first}",
            )
        if is_invalid(execution.result):
            raise Violation(
                "none is rejected",
                f"replica {replica} placed {_name(execution)} in shard {shard}, but the "
                f"application rejected it: {decode_result(execution.result)}",
            )
        self._executed[execution.tag] = execution
        order.append(execution)

    def note_read(self, shard: int, place: int, tag: Tag, result: bytes) -> None:
        """Record that a replica answered a query after the first `place` operations of its shard.

        Several replicas may answer the same query, because clients retry.
        """
        order = self._orders[shard]
        assert place <= len(order), f"a query is read at {place}, the shard is at {len(order)}"
        self._readings.setdefault(tag, []).append(_Reading(shard, place, result))

    @property
    def gap(self) -> Tag | None:
        """An operation that was not executed although a later one of its session was, if any."""
        executed: dict[int, list[int]] = {}
        for session, number in self._shard_of:
            executed.setdefault(session, []).append(number)
        for session, numbers in executed.items():
            present = set(numbers)
            for number in range(1, max(numbers)):
                if number not in present:
                    return session, number
        return None

    def judge(self, operations: Sequence[Operation], *, is_settled: bool) -> Violation | None:
        """Check the rules that `note` does not. Gaps are violations only if `is_settled`."""
        # Queries have no position in a shard's order, so they are left to the checker.
        in_sessions = [operation for operation in operations if operation.session is not None]
        for violation in self._violations(in_sessions, is_settled=is_settled):
            return violation
        return None

    def _violations(
        self, operations: Sequence[Operation], *, is_settled: bool
    ) -> Iterator[Violation]:
        for operation in operations:
            yield from _misreported(operation, self._executed.get(_tag(operation)))
        yield from self._out_of_stamps(operations)
        yield from _out_of_turn(operations)
        gap = self.gap
        if is_settled and gap is not None:
            yield Violation(
                "suffix rule",
                (
                    f"operation {gap[1]} of session {gap[0]} was never executed, but a later "
                    "operation was"
                ),
            )
        cycle = self._precedence(_in_sessions(operations)).cycle()
        if cycle:
            yield Violation(
                "one order of all",
                " before ".join(map(self._where, (*cycle, cycle[0]))),
            )

    def _out_of_stamps(self, operations: Iterable[Operation]) -> Iterator[Violation]:
        """Check that sorting responses by their stamps gives the shard's execution order."""
        reported_stamps = {_tag(operation): operation.stamp for operation in operations}
        for shard, order in enumerate(self._orders):
            latest: Stamp = (shard, 0)
            for execution in order:
                stamp = reported_stamps.get(execution.tag)
                if stamp is None:
                    continue
                if stamp[0] != shard or stamp[1] <= latest[1]:
                    yield Violation(
                        "as stamped",
                        f"{_name(execution)} received the stamp {stamp}, but shard {shard} "
                        f"executed it after the operation with the stamp {latest}",
                    )
                latest = stamp

    def witness(self, operations: Sequence[Operation]) -> list[int] | None:
        """Return the operations' indices in an order that all shards agree with, or None.

        Such an order satisfies `mdl` unless a response differs from what its shard did or a session
        has gaps. The caller must check both.
        """
        named = {**_in_sessions(operations), **_queries(operations)}
        order = self._precedence(named).order()
        return None if order is None else [named[name].index for name in order if name in named]

    def _where(self, name: _Name) -> str:
        session, number = name[-2:]
        return f"{session}:{number} in shard {self._shard_of.get((session, number))}"

    def _precedence(self, operations: dict[_Name, Operation]) -> PrecedenceGraph[_Name]:
        precedence: PrecedenceGraph[_Name] = PrecedenceGraph()
        for order in self._orders:
            precedence.add_chain([execution.tag for execution in order])
        issued: dict[int, list[Tag]] = {}
        for tag in sorted(self._shard_of):
            issued.setdefault(tag[0], []).append(tag)
        for tags in issued.values():
            precedence.add_chain(tags)
        has_place: set[_Name] = set(self._executed)
        for name, operation in operations.items():
            if operation.session is None and self._add_reading(precedence, name, operation):
                has_place.add(name)
        precedence.add_real_time(
            (is_answer, name) for is_answer, name in _in_time(operations) if name in has_place
        )
        return precedence

    def _add_reading(
        self, precedence: PrecedenceGraph[_Name], name: _Name, operation: Operation
    ) -> bool:
        """Order a query between two operations of its shard. Return False if no read matches."""
        if operation.outcome is not Outcome.OK:
            return False
        for reading in self._readings.get(name[-2:], ()):
            # Use the first matching read. It happened while the query was in flight, even if the
            # client received another replica's response.
            if _matches(operation, decode_result(reading.result)):
                order = self._orders[reading.shard]
                if reading.place > 0:
                    precedence.add(order[reading.place - 1].tag, name)
                if reading.place < len(order):
                    precedence.add(name, order[reading.place].tag)
                return True
        return False


def _in_sessions(operations: Iterable[Operation]) -> dict[_Name, Operation]:
    return {_tag(operation): operation for operation in operations if operation.session is not None}


def _queries(operations: Iterable[Operation]) -> dict[_Name, Operation]:
    """Return the operations outside sessions, numbered from 1 in each process."""
    counts: dict[int, int] = {}
    found: dict[_Name, Operation] = {}
    for operation in sorted(operations, key=lambda operation: operation.call):
        if operation.session is None:
            assert isinstance(operation.process, int)
            number = counts[operation.process] = counts.get(operation.process, 0) + 1
            found["query", operation.process, number] = operation
    return found


def _in_time(operations: dict[_Name, Operation]) -> list[tuple[bool, _Name]]:
    """Return the invocations (False) and responses (True) in time order."""
    events: list[tuple[int, bool, _Name]] = []
    for name, operation in operations.items():
        events.append((operation.call, False, name))
        if operation.outcome is Outcome.OK:
            assert operation.return_ is not None
            events.append((operation.return_, True, name))
    events.sort(key=lambda event: event[0])
    return [(is_answer, name) for _, is_answer, name in events]


def _misreported(operation: Operation, execution: Execution | None) -> Iterator[Violation]:
    name = f"operation {operation.seq} of session {operation.session}"
    if operation.outcome is Outcome.FAILED:
        if execution is not None:
            yield Violation("failed is never", f"{name} was reported as failed, but was executed")
    elif operation.outcome is Outcome.OK:
        if execution is None:
            yield Violation("as answered", f"{name} was acknowledged, but no shard executed it")
        elif not _matches(operation, decode_result(execution.result)):
            yield Violation(
                "as answered",
                f"{name} returned {operation.output}, but the shard computed "
                f"{decode_result(execution.result)}",
            )


def _out_of_turn(operations: Iterable[Operation]) -> Iterator[Violation]:
    """Find responses that a session received before the response to an earlier operation."""
    open_since: dict[int, Operation] = {}
    returned: dict[int, int] = {}
    for operation in sorted(operations, key=_tag):
        session, number = _tag(operation)
        if operation.outcome is not Outcome.OK:
            open_since.setdefault(session, operation)
            continue
        assert operation.return_ is not None
        first = open_since.get(session)
        if first is not None or operation.return_ < returned.get(session, 0):
            yield Violation(
                "order of return",
                f"operation {number} of session {session} returned before an operation that was "
                "issued earlier",
            )
        returned[session] = operation.return_


def _matches(operation: Operation, result: Result) -> bool:
    match result:
        case Mismatch():
            return operation.is_mismatch
        case Done(value):
            if operation.f == "get":
                return bool(operation.output == value)
            return not operation.is_mismatch
        case _:
            return False


def _tag(operation: Operation) -> Tag:
    assert isinstance(operation.session, int)
    assert operation.seq is not None
    return operation.session, operation.seq


def _name(execution: Execution) -> str:
    session, number = execution.tag
    return f"operation {number} of session {session}"
