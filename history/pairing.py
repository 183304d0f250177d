"""Turn events into operations by matching responses to invocations; reject malformed histories.

A response with `session` and `seq` belongs to the invocation with the same pair. Any other response
belongs to the one open operation of its process, which is a number or a name. Events of the nemesis
are annotations, and so is an `info` of a name that never invokes.
Responses map to outcomes as follows:

    ok               OK; a cas has the output True
    fail             FAILED, except that a cas with `error` "mismatch" is OK with the output False
    info, or nothing UNKNOWN; the process and the session are never used again

Each call and each return gets a rank, in file order. Among events with the same time the calls come
first, so that operations which merely touch are concurrent. A call is therefore ranked when it is
read, and a return only when the time advances.

Transactions are read as Elle reads them. They need no `f`, and their process may continue after an
`info`. A file may have only their completions; their starts are then unknown, so every call is ranked
before every return.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from sys import intern
from typing import Final, NamedTuple

from msgspec import UNSET
from msgspec.structs import replace

lazy from gong.history.errors import HistoryError
lazy from gong.history.event import Event, Fail, Info, Invocation, Ok, Stamp, Value, stamp_of
lazy from gong.history.operation import (
    MISMATCH,
    TRANSACTION,
    WITH_ARGUMENT,
    Operation,
    Outcome,
    cas_output,
    conflicting_writes,
    is_transaction,
    may_continue_after_info,
)
lazy from gong.history.python_calls import PythonCall, joined

NEMESIS: Final = "nemesis"
"""The process that injects faults. It is never a client, whatever its events look like."""

NO_PROCESS: Final = "the event has no process, expected a number or a name"


@dataclass(frozen=True, slots=True, kw_only=True)
class Paired:
    """The result of pairing a sequence of events."""

    operations: list[Operation]
    annotations: list[Event]
    has_times: bool
    """False if some event of an operation has no time; its position is then used as its time."""
    has_invocations: bool = True
    """False if the events are only the completions of transactions."""


def pair(
    events: Iterable[tuple[int, Event]], *, source: str | None = None, ranked_by_time: bool = True
) -> Paired:
    """Pair all events, given with their line numbers, in one pass and without keeping them.

    Pass `ranked_by_time=False` for formats in which the order of the file is the order of the
    history. Times are then only for display, so they may go backwards or be missing.

    Raises:
        HistoryError: the events are not a valid history. The error names the line.
    """
    pairing = Pairing(source=source, ranked_by_time=ranked_by_time)
    feed = pairing.feed
    for line, event in events:
        feed(event, line)
    return pairing.finish()


class NamedProcesses:
    """Decides whether the events of a named process are annotations or those of a client."""

    def __init__(self) -> None:
        self._clients: set[str] = set()
        self._annotators: dict[str, int | None] = {}
        """The names that annotate, each with the line of its first annotation."""

    def is_annotation(self, event: Event, name: str, line: int | None = None) -> bool:
        """Return whether `event`, whose process is `name`, is an annotation.

        Raises:
            HistoryError: a client's first event was an `info`, which looked like an annotation.
        """
        if name == NEMESIS:
            return True
        if isinstance(event, Invocation):
            if name in self._annotators:
                first = self._annotators[name]
                where = "" if first is None else f" in line {first}"
                raise HistoryError(
                    f"{describe_process(name)} invokes an operation, but its info{where} had no "
                    "invocation"
                )
            self._clients.add(name)
        if isinstance(event, Info) and name not in self._clients:
            self._annotators.setdefault(name, line)
            return True
        return False


class _Call(NamedTuple):
    """An invocation, and what is known of it when it is read."""

    slot: int
    """Position among the operations."""
    event: Invocation
    rank: int
    time: int
    line: int
    argument: Value
    """`None` if no event has supplied it yet."""


class Pairing:
    """Pairs events incrementally, as `pair` does. Call `feed` in file order, then `finish` once."""

    def __init__(self, *, source: str | None = None, ranked_by_time: bool = True) -> None:
        self._source = source
        self._ranked_by_time = ranked_by_time
        self._operations: list[Operation | None] = []
        """An entry is `None` while its operation is open."""
        self._annotations: list[Event] = []
        self._open_by_process: dict[int | str, _Call] = {}
        self._open_by_seq: dict[tuple[int | str, int], _Call] = {}
        self._used_seqs: dict[int | str, set[int]] = {}
        self._names = NamedProcesses()
        self._retired_processes: dict[int | str, int] = {}
        """Processes that had an info, each with the line of that info."""
        self._retired_sessions: dict[int | str, int] = {}
        """Sessions that had an info or a fail other than a mismatch, each with its line."""
        self._returned: list[tuple[_Call, Event, Value, int]] = []
        """Calls that returned at `_time`, with response, output and time, still to be ranked."""
        self._rank = 0
        self._position = 0
        self._time: int | None = None
        self._index: int | None = None
        """The index of the latest event."""
        self._is_timed: bool | None = None
        self._first_completion: int | None = None
        """The line of the first event, if that is the completion of a transaction."""

    def feed(self, event: Event, line: int) -> None:
        """Take the next event of the file."""
        process = event.process
        if process is None:
            raise self._error(NO_PROCESS, line)
        try:
            is_annotation = isinstance(process, str) and self._names.is_annotation(
                event, process, line
            )
        except HistoryError as why:
            raise self._error(why.message, line) from why
        if self._ranked_by_time:
            if event.time is None:
                self._check_index(event.index, line)
            if event.time is None or event.time != self._time:
                self._move_time(event, line, is_annotation=is_annotation)
        elif self._returned:
            self._rank_returned()
        position = self._position
        self._position = position + 1
        if is_annotation:
            self._annotations.append(event)
            return
        time = event.time
        if time is None:
            self._is_timed = False
            time = position
        if isinstance(event, Invocation):
            if self._first_completion is not None:
                raise self._error(
                    "this is a response, but no invocation precedes it", self._first_completion
                )
            self._call(event, process, time, line)
            return
        if self._first_completion is not None or not self._operations:
            self._imply_call(event, process, time, line)
        self._return(event, process, time, line)

    def _imply_call(self, event: Event, process: int | str, time: int, line: int) -> None:
        """Supply the invocation of a transaction, in a file that has had no invocation so far."""
        if is_transaction(event.value):
            self._first_completion = self._first_completion or line
            call = Invocation(process=process, f=event.f, value=event.value, node=event.node)
            self._call(call, process, time, line)

    def finish(self) -> Paired:
        """Return all operations; those without a response have an unknown outcome."""
        self._rank_returned()
        for waiting in (self._open_by_process, self._open_by_seq):
            for call in waiting.values():
                self._operations[call.slot] = _operation(call, Outcome.UNKNOWN)
        operations = [operation for operation in self._operations if operation is not None]
        assert len(operations) == len(self._operations)
        if self._first_completion is not None:
            operations = [
                replace(o, call=o.index, return_=o.return_ and len(operations) + o.index)
                for o in operations
            ]
        return Paired(
            operations=operations,
            annotations=self._annotations,
            has_times=self._is_timed is not False,
            has_invocations=self._first_completion is None,
        )

    def _check_index(self, index: int | None, line: int) -> None:
        """Check that indices increase, which detects reordered lines in a file without times.

        Gaps are allowed, because lines may have been filtered out.
        """
        last = self._index
        if (index is None) != (last is None) and self._position:
            found = "no index" if index is None else f"index {index}"
            raise self._error(
                f"the event has {found}, but earlier events have "
                f"{'none' if last is None else 'one'}",
                line,
            )
        if index is not None and last is not None and index <= last:
            raise self._error(f"the event has index {index}, expected more than {last}", line)
        self._index = index

    def _move_time(self, event: Event, line: int, *, is_annotation: bool) -> None:
        """Check the time of `event` against the previous time, and rank the earlier returns."""
        time = event.time
        if not is_annotation:
            if self._is_timed is None:
                self._is_timed = time is not None
            if self._is_timed and time is None:
                raise self._error("the event has no time, but earlier events have one", line)
            if not self._is_timed and time is not None:
                raise self._error(
                    f"the event has time {time}, but earlier events have no time", line
                )
        if time is not None:
            if self._time is not None and time < self._time:
                raise self._error(f"time goes backwards from {self._time} to {time}", line)
            self._time = time
        self._rank_returned()

    def _rank_returned(self) -> None:
        for call, event, output, time in self._returned:
            self._operations[call.slot] = _completed(call, event, output, time, self._rank)
            self._rank += 1
        self._returned.clear()

    def _call(self, event: Invocation, process: int | str, time: int, line: int) -> None:
        if event.f is None and is_transaction(event.value):
            event = replace(event, f=TRANSACTION)
        if event.f is None:
            raise self._error("the invocation has no f, expected the operation's name", line)
        if process in self._retired_processes:
            raise self._error(
                f"{describe_process(process)} is used again after its info in line "
                f"{self._retired_processes[process]}; after an unknown outcome, a client must "
                "continue under a new process ID",
                line,
            )
        session = event.session
        if session is not None and session in self._retired_sessions:
            raise self._error(
                f"session {session} is used again after line {self._retired_sessions[session]} "
                "ended it",
                line,
            )
        if isinstance(event.key, list | dict):
            raise self._error("key is not a string, a number or a boolean", line)
        call = _Call(
            len(self._operations),
            event,
            self._rank,
            time,
            line,
            None if event.value is UNSET else event.value,
        )
        if session is not None and event.seq is not None:
            seqs = self._used_seqs.setdefault(session, set())
            if event.seq in seqs:
                raise self._error(f"seq {event.seq} of session {session} is used twice", line)
            seqs.add(event.seq)
            self._open_by_seq[session, event.seq] = call
        elif process in self._open_by_process:
            first = self._open_by_process[process].line
            raise self._error(
                f"{describe_process(process)} invokes again while its invocation in line {first} "
                "has no response",
                line,
            )
        else:
            self._open_by_process[process] = call
        self._operations.append(None)
        self._rank += 1

    def _return(self, event: Event, process: int | str, time: int, line: int) -> None:
        if event.session is not None and event.seq is not None:
            call = self._open_by_seq.pop((event.session, event.seq), None)
            whose = f"seq {event.seq} of session {event.session}"
        else:
            call = self._open_by_process.pop(process, None)
            whose = describe_process(process)
        if call is None:
            others = [other for other in self._open_by_process if str(other) == str(process)]
            hint = (
                f"; the open invocation belongs to {describe_process(others[0])}, which is a "
                "different process"
                if others
                else ""
            )
            raise self._error(
                f"this is a response, but no invocation of {whose} is open{hint}", line
            )
        asked = call.event
        if event.f is not None and event.f != asked.f and not is_same_name(event.f, asked.f):
            raise self._error(_differ("f", asked.f, event.f, call.line), line)
        if event.key is not UNSET and event.key != asked.key:
            raise self._error(_differ("key", asked.key, event.key, call.line), line)
        if process != asked.process:
            raise self._error(_differ("process", asked.process, process, call.line), line)
        if asked.value is UNSET and is_argument(asked.f, event):
            call = call._replace(argument=event.value)
        self._check_writes(call, event, line)
        if isinstance(event, Info):
            if not may_continue_after_info(asked.f, call.argument):
                self._retired_processes[process] = line
            self._operations[call.slot] = _operation(
                call,
                Outcome.UNKNOWN,
                return_time=time,
                error=event.error,
                node=event.node,
                pycall=event.pycall,
            )
        else:
            try:
                output = output_of(asked.f, call.argument, event) if isinstance(event, Ok) else None
            except HistoryError as why:
                raise self._error(why.message, line) from why
            self._returned.append((call, event, output, time))
        if (
            asked.session is not None
            and self._ranked_by_time  # in other tools' formats, a session survives a failure
            and not isinstance(event, Ok)
            and not _is_mismatch(call, event)
        ):
            self._retired_sessions[asked.session] = line

    def _check_writes(self, call: _Call, event: Event, line: int) -> None:
        if not isinstance(event, (Fail, Info)):
            return
        completed = event.value if event.answer is UNSET else event.answer
        if conflict := conflicting_writes(call.argument, completed):
            raise self._error(conflict, line)

    def _error(self, message: str, line: int) -> HistoryError:
        return HistoryError(message, line, self._source)


def is_same_name(one: str | None, other: str | None) -> bool:
    """Whether two operation names differ in letter case at most."""
    return one is not None and other is not None and one.lower() == other.lower()


def is_argument(f: str | None, response: Event) -> bool:
    """Return whether a response's value is the argument, given that its invocation had none."""
    return f is not None and f.lower() in WITH_ARGUMENT and response.value is not UNSET


def output_of(f: str | None, argument: Value, event: Ok) -> Value:
    """Return the result that an ok event reports.

    Raises:
        HistoryError: the event has two different results, or one that an ok cannot have.
    """
    answer = None if event.value is UNSET else event.value
    if event.answer is not UNSET:
        is_repeated = answer is None or answer in (argument, event.answer)
        if not is_repeated and event.answer is not None:
            raise HistoryError(
                f"the response has both value {answer!r} and answer {event.answer!r}, expected "
                "only one result"
            )
        answer = event.answer if is_repeated else answer
    if not is_same_name(f, "cas"):
        return answer
    if answer is False and f == "cas":  # a user's model with its own `CAS` may expect false
        raise HistoryError(
            "a cas is ok but has the value false; record a cas that found a different value as a "
            'fail with error "mismatch"'
        )
    return cas_output(answer, argument)


def _completed(call: _Call, event: Event, output: Value, time: int, rank: int) -> Operation:
    is_mismatch = _is_mismatch(call, event)
    is_ok = isinstance(event, Ok) or is_mismatch
    return _operation(
        call,
        Outcome.OK if is_ok else Outcome.FAILED,
        return_=rank,
        return_time=time,
        output=False if is_mismatch else output,
        error=event.error,
        stamp=stamp_of(event.stamp) if is_ok else None,
        node=event.node,
        pycall=event.pycall,
    )


def _operation(
    call: _Call,
    outcome: Outcome,
    *,
    return_: int | None = None,
    return_time: int | None = None,
    output: Value = None,
    error: Value = None,
    stamp: Stamp | None = None,
    node: str | None = None,
    pycall: PythonCall | None = None,
) -> Operation:
    """`node` is the node that the response names. After a redirect, it differs from the call's."""
    event = call.event
    node = event.node if node is None else node
    assert event.process is not None
    assert event.f is not None
    key = None if event.key is UNSET else event.key
    caller = None if event.pycall is None else event.pycall.process
    return Operation(
        index=call.slot,
        process=event.process if caller is None else caller,
        f=intern(event.f),  # a file repeats these few names in every line
        key=intern(key) if type(key) is str else key,
        value=call.argument,
        output=output,
        outcome=outcome,
        call=call.rank,
        return_=return_,
        call_time=call.time,
        return_time=return_time,
        session=event.session,
        seq=event.seq,
        node=None if node is None else intern(node),
        error=error,
        stamp=stamp,
        line=call.line,
        pycall=joined(event.pycall, pycall),
    )


def describe_process(process: int | str) -> str:
    """Format a process for use in a message."""
    return f'process "{process}"' if isinstance(process, str) else f"process {process}"


def _is_mismatch(call: _Call, event: Event) -> bool:
    return isinstance(event, Fail) and event.error == MISMATCH and is_same_name(call.event.f, "cas")


def _differ(field: str, asked: object, answered: object, line: int) -> str:
    asked = "none" if asked is UNSET else repr(asked)
    return f"{field} is {answered!r}, but the invocation in line {line} has {asked}"
