"""Turn operations back into events, for writing a history in another format.

The events come in rank order and with strictly increasing times, so pairing them again gives the
same precedence, however the original format broke ties. Times are those of the operations, moved by
a nanosecond where two are equal. If any time is not an integer, ranks are used instead.
"""

from collections.abc import Iterable, Iterator
from heapq import heappop, heappush

from msgspec import UNSET, UnsetType
from msgspec.structs import asdict, replace

lazy from gong.history.event import Event, Fail, Info, Invocation, Ok, Value
lazy from gong.history.marks import MarkedInvocation, Marks
lazy from gong.history.operation import MISMATCH, READS, TAKES, WRITES, Operation, Outcome
lazy from gong.history.pairing import NEMESIS
lazy from gong.history.python_calls import PythonCall, of_invocation, of_response


def events_of(
    operations: Iterable[Operation], *, own: bool = False, marks: Marks | None = None
) -> Iterator[Event]:
    """Yield the invocations and responses of `operations`, numbered from 0.

    A process cannot invoke an operation while it waits for a response, or after an unknown outcome
    (an info event). A new number takes its place, which affects only the order within that process.

    Pass `own=True` for gong's own format. Other formats may not support process names, which then
    become numbers, and may expect the response to repeat the value that was written.
    """
    operations = list(operations)
    processes = _Processes(operations, names=own)
    is_whole = all(
        isinstance(time, int | None)
        for operation in operations
        for time in (operation.call_time, operation.return_time)
    )
    # An exception may turn out to be a result, and then does not end the order within its process.
    raising = {o.process for o in operations if o.pycall is not None and o.pycall.raised}
    time = -1
    for index, (rank, at, operation, is_return) in enumerate(_points(operations)):
        wanted = int(at) if is_whole else rank
        time = max(wanted, time + 1)
        if is_return:
            process = processes.release(operation)
            yield _response(operation, index, time, process, own=own)
        else:
            process = processes.take(operation)
            is_renamed = process != operation.process and operation.process in raising
            pycall = of_invocation(operation.pycall, operation.process if is_renamed else None)
            event = _invocation(operation, index, time, process, pycall if own else None)
            flag = marks and marks.get(operation.index)
            yield replace(MarkedInvocation(**asdict(event)), **{flag: True}) if flag else event


def _points(operations: list[Operation]) -> Iterator[tuple[int, float, Operation, bool]]:
    """Yield (rank, time, operation, is_return) in order. An info shares its neighbour's rank."""
    ranked: list[tuple[int, float, int, bool]] = []
    for position, operation in enumerate(operations):
        ranked.append((operation.call, operation.call_time, position, False))
        if operation.return_ is not None:
            assert operation.return_time is not None
            ranked.append((operation.return_, operation.return_time, position, True))
    ranked.sort()
    infos: list[tuple[float, int]] = []
    rank = 0
    for rank, time, position, is_return in ranked:
        while infos and infos[0][0] < time:
            at, unknown = heappop(infos)
            yield rank, at, operations[unknown], True
        operation = operations[position]
        yield rank, time, operation, is_return
        if operation.outcome is Outcome.UNKNOWN and operation.return_time is not None:
            heappush(infos, (operation.return_time, position))
    for at, unknown in sorted(infos):
        yield rank, at, operations[unknown], True


class _Processes:
    """Assigns each operation the process to write for it: its own, or a new number."""

    def __init__(self, operations: list[Operation], *, names: bool) -> None:
        self._names = names
        numbers = [o.process for o in operations if isinstance(o.process, int)]
        self._next = max(numbers, default=-1) + 1
        self._known_as: dict[int | str, int | str] = {}
        self._of_operation: dict[int, int | str] = {}
        self._unusable: set[int | str] = set()

    def take(self, operation: Operation) -> int | str:
        """Return the process for the operation's invocation."""
        process = operation.process
        known_as = self._known_as.get(process, process)
        is_name = isinstance(known_as, str) and (not self._names or known_as == NEMESIS)
        if is_name or known_as in self._unusable:
            known_as = self._next
            self._next += 1
            self._known_as[process] = known_as
        if not _is_numbered(operation):
            self._unusable.add(known_as)
        self._of_operation[operation.index] = known_as
        return known_as

    def release(self, operation: Operation) -> int | str:
        """Return the process for the operation's response. After an info, it stays unusable."""
        known_as = self._of_operation.pop(operation.index)
        if operation.outcome is Outcome.UNKNOWN:
            self._unusable.add(known_as)
        elif not _is_numbered(operation):
            self._unusable.discard(known_as)
        return known_as


def _is_numbered(operation: Operation) -> bool:
    """Whether the operation is paired by `session` and `seq`, so its process may overlap it."""
    return operation.session is not None and operation.seq is not None


def _invocation(
    operation: Operation, index: int, time: int, process: int | str, pycall: PythonCall | None
) -> Invocation:
    return Invocation(
        index=index,
        time=time,
        process=process,
        f=operation.f,
        value=operation.value,
        key=UNSET if operation.key is None else operation.key,
        session=operation.session,
        seq=operation.seq,
        node=operation.node,
        pycall=pycall,
    )


def _response(
    operation: Operation, index: int, time: int, process: int | str, *, own: bool
) -> Event:
    kind: type[Ok | Fail | Info] = Ok
    value: Value | UnsetType = UNSET
    match operation.outcome:
        case Outcome.OK if operation.is_mismatch:
            kind = Fail
        case Outcome.OK:
            value = _result(operation, own=own)
        case Outcome.FAILED:
            kind = Fail
        case Outcome.UNKNOWN:
            kind = Info
    return kind(
        index=index,
        time=time,
        process=process,
        f=operation.f,
        value=value,
        key=UNSET if operation.key is None else operation.key,
        session=operation.session,
        seq=operation.seq,
        node=operation.node,
        error=MISMATCH if operation.is_mismatch else operation.error,
        stamp=operation.stamp,
        pycall=of_response(operation.pycall) if own else None,
    )


def _result(operation: Operation, *, own: bool) -> Value | UnsetType:
    """Return the value for an ok event: the result, or the argument again if there is no result."""
    f = operation.f.lower()
    if f == "cas" and operation.output is True:
        return operation.value
    if operation.output is not None or f in READS:
        return operation.output
    # Null can be the real result of these: a put, for example, may return the value that it replaced.
    if own:
        is_repeated = f in WRITES and f != "put" and operation.pycall is None
        return operation.value if is_repeated else UNSET
    return None if f in TAKES or f in ("echo", "put", "swap", "final-poll") else operation.value
