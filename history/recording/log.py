"""The log of the calls that threads, tasks and child processes make on a recorded object.

The time of a call is taken before the method is entered, and the time of its return after the
method exits. An interval may therefore be a few instructions too long, which at worst hides a
violation. It is never too short, which could cause a false positive. Values are converted outside
the interval.

Each thread appends to its own list. Recording takes no lock after a thread's first call, so it adds
no ordering between threads that the object does not provide. docs/histories/recording.md
explains the effects of clocks and processors.
"""

import os
import threading  # noqa: TID251 - observes the user's threads and starts none
from collections.abc import Callable
from functools import partial
from heapq import heappop, heappush
from pathlib import Path
from typing import Any, Final
from weakref import WeakSet, finalize

from msgspec import UNSET

from gong.history.errors import HistoryError
from gong.history.event import Fail, Info, Invocation, Ok, Value
from gong.history.formats.merge import in_one_order
from gong.history.operation import MISMATCH, Operation, Outcome, cas_output
from gong.history.python_calls import (
    PythonCall,
    is_interruption,
    joined,
    of_invocation,
)
from gong.history.ranks import ranks_of
from gong.history.recording import multiprocess
from gong.history.recording.binding import with_found_defaults
from gong.history.recording.callers import Callers
from gong.history.recording.calls import ATOMS, PlainData, is_same
from gong.history.recording.identities import DEFERRED_RESULTS, CreatedObjects
from gong.history.recording.mapping import BlockCall, Call, Method, MethodCall
from gong.history.recording.recorder import Recorder
from gong.history.recording.reimports import Reimports
from gong.history.recording.stamps import StampSlot
from gong.history.recording.unseen import UnseenChanges
from gong.history.typed_values import encoded, for_file

_Ending = tuple[int | None, Outcome, Value, Value, PythonCall | None]

_OPEN: Final = (None, Outcome.UNKNOWN, None, None, None)
"""The end of a call that has not returned: its time, outcome, output, error and further details."""


class Entry(StampSlot):
    """One recorded call. Only its own thread writes to it, and `end` is assigned atomically."""

    __slots__ = (
        "arguments",
        "begin",
        "call",
        "default",
        "end",
        "free",
        "invocation",
        "key",
        "node",
        "process",
        "pycall",
        "value",
    )

    def __init__(self, call: Call, process: int, value: Value, key: Value, free: list[int]) -> None:
        self.stamp = None
        self.call = call
        self.process = process
        self.value = value
        self.key = key
        self.free = free
        """The heap to which the process number is returned after the call."""
        self.node = None if callable(call.node) else call.node
        self.pycall: PythonCall | None = None
        self.arguments: tuple[Any, ...] = ()
        """The original arguments, while the call runs."""
        self.default: object = None
        """What the call returns if it finds nothing."""
        self.begin = 0
        self.end: _Ending = _OPEN
        self.invocation: Invocation | None = None
        """The event written to the file, if the call was made in a child process."""


class _ThreadState(threading.local):
    """What one thread has recorded."""

    def __init__(self) -> None:
        self.entries: list[Entry] | None = None


class CallLog:
    """The calls of one recording. In a child process, they go to a file that the parent reads."""

    def __init__(self, clock: Callable[[], int]) -> None:
        self.clock = clock
        self.unseen: UnseenChanges | None = None
        self.created: Final = CreatedObjects()
        self._here = _ThreadState()
        self._lock = threading.Lock()
        self._lists: list[list[Entry]] = []
        self._callers = Callers()
        self.directory = multiprocess.new_directory()
        """The directory in which other processes write their histories."""
        self.is_in_child = False
        self._recorder: Recorder | None = None
        """The recorder that this copy writes to, if it is in another process."""
        self._in_file: dict[int, int] = {}
        """The numbers under which that recorder knows the processes that have had an exception."""
        self._reimports = Reimports()
        _LOGS.add(self)
        finalize(self, multiprocess.remove, self.directory, os.getpid())

    @property
    def doubt(self) -> str:
        """Why the operations that were read last may lack those of a worker, or ""."""
        return self._reimports.doubt

    @property
    def has_one_thread(self) -> bool:
        """Whether one thread has made all calls of this process, possibly in several tasks."""
        return len(self._lists) == 1

    def operations(self) -> list[Operation]:
        """Return the operations of all processes so far, in call order."""
        if self.is_in_child:
            raise RuntimeError(
                "only the process that created the recording can read its operations"
            )
        self._reimports.before_reading()
        others = [o for operations, _ in multiprocess.read(self.directory) for o in operations]
        own = self._own()
        return with_found_defaults(in_one_order([*own, *others]) if others else own)

    def _own(self) -> list[Operation]:
        """Return the operations of this process."""
        with self._lock:
            lists = list(self._lists)
        entries = [(entry, entry.end) for own in lists for entry in list(own)]
        entries.sort(key=lambda pair: pair[0].begin)
        calls, returns = ranks_of([(entry.begin, end[0]) for entry, end in entries])
        return [
            Operation(
                index=index,
                process=entry.process,
                f=entry.call.f,
                key=entry.key,
                value=entry.value,
                output=_output(entry, output) if outcome is Outcome.OK else None,
                outcome=outcome,
                call=calls[index],
                return_=None if outcome is Outcome.UNKNOWN else returns[index],
                call_time=entry.begin,
                return_time=time_,
                node=entry.node,
                error=error,
                stamp=entry.stamp if outcome is Outcome.OK else None,
                pycall=entry.pycall if ended is None else joined(entry.pycall, ended),
            )
            for index, (entry, (time_, outcome, output, error, ended)) in enumerate(entries)
        ]

    def begin(self, method: Method, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Entry:
        """Record the arguments, and then read the clock."""
        self._reimports.before_call()
        here, call = self._here, method.call
        if here.entries is None:
            here.entries = self._new_list()
        key, value, pycall = method.invocation(args, kwargs)
        if type(value) not in ATOMS:
            value = (data := PlainData(is_for_class=method.is_for_class)).of(value)
            self.created.given.update(data.classes)
        free = self._callers.free_numbers()
        process = heappop(free) if free else self._callers.new_number()
        entry = Entry(call, process, value, key, free)
        entry.pycall = pycall
        if method.default is not None:
            entry.default = method.default(args, kwargs)
        if self.is_in_child:
            in_file = self._in_file.get(process, process)
            entry.invocation = self.own_recorder().invoke(
                in_file, call.f, value, key=UNSET if key is None else key, node=entry.node,
                pycall=of_invocation(for_file(pycall), None if in_file == process else process),
            )  # fmt: skip
            return entry
        if self.unseen is not None:
            self.unseen.before_call(entry)
            entry.arguments = (*args, *kwargs.values())
        entry.begin = self.clock()
        here.entries.append(entry)
        return entry

    def raised(self, entry: Entry, error: BaseException) -> None:
        """Read the clock, and then record the outcome that the exception implies."""
        end = self.clock()
        self._follow(entry, None)
        self._end(entry, _ended_by(error, entry.call, end))

    def returned(self, entry: Entry, found: Any) -> None:  # noqa: ANN401
        """Read the clock, and then record the result."""
        end = self.clock()
        ending: _Ending = _OPEN
        try:
            output = found if entry.call.output is None else entry.call.output(found)
            if self.unseen is not None:
                self._follow(entry, output if isinstance(entry.call, MethodCall) else found)
            ending = _returned_with(output, entry, end, None if self.is_in_child else self.created)
        finally:
            self._end(entry, ending)

    def _follow(self, entry: Entry, found: object) -> None:
        arguments, entry.arguments = entry.arguments, ()
        if self.unseen is not None and not self.is_in_child:
            self.unseen.after_call(entry.call.f, arguments, found, entry.begin)

    def _end(self, entry: Entry, ending: _Ending) -> None:
        entry.end = ending
        if self.unseen is not None and not self.is_in_child:
            self.unseen.at_end(entry, ending[0])
        if callable(entry.call.node):
            entry.node = entry.call.node()
        if entry.invocation is None or _write_end(self.own_recorder(), entry, entry.invocation):
            heappush(entry.free, entry.process)
        elif ending[4] is not None and ending[4].raised is not None:
            # The exception may be a result, which the caller's next call follows.
            self._in_file[entry.process] = self._callers.new_number()
            heappush(entry.free, entry.process)

    def own_recorder(self) -> Recorder:
        """Return the recorder of this child process, opening it on first use."""
        with self._lock:
            if self._recorder is None:
                self._recorder = multiprocess.open_recorder(self.directory, self.clock)
            return self._recorder

    def record_in_child(self, directory: Path | None = None) -> None:
        """Switch this copy of the log, in another process, to writing a file in `directory`.

        The lock is replaced, because another thread may have held it at the time of a fork.
        """
        self._lock = threading.Lock()
        self._here = _ThreadState()
        self._callers = Callers()
        self._recorder = None
        self._in_file = {}
        self.is_in_child = True
        if directory is not None:
            self.directory = directory
            self._reimports.leave_no_marker()

    def _new_list(self) -> list[Entry]:
        own: list[Entry] = []
        with self._lock:
            if self.unseen is not None and not self._lists:
                self.unseen.begin()
            self._lists.append(own)
        return own


def _write_end(recorder: Recorder, entry: Entry, invocation: Invocation) -> bool:
    """Write the response of a call. Return False if its process must not be used again."""
    _, outcome, output, error, pycall = entry.end
    pycall = for_file(pycall)
    respond = partial(recorder._respond, invocation=invocation, node=entry.node, pycall=pycall)  # noqa: SLF001 - in this package
    if outcome is Outcome.OK:
        try:
            if entry.call.f == "cas" and _output(entry, output) is False:
                respond(Fail, error=MISMATCH, stamp=entry.stamp)
            else:
                respond(Ok, value=output, stamp=entry.stamp)
        except (ValueError, TypeError, HistoryError) as why:
            # The caller still receives its result.
            outcome, error = Outcome.UNKNOWN, f"its result was not recorded: {why}"
        else:
            return True
    respond(Fail if outcome is Outcome.FAILED else Info, error=error)
    return outcome is Outcome.FAILED


def _after_fork() -> None:
    for log in list(_LOGS):
        log.record_in_child()


_LOGS: Final[WeakSet[CallLog]] = WeakSet()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)


def _ended_by(error: BaseException, call: Call, end: int) -> _Ending:
    for kind, output in call.answers.items():
        if isinstance(error, kind):
            return end, Outcome.OK, output, None, None
    if isinstance(error, call.refuses):
        return end, Outcome.FAILED, None, repr(error), None
    # Only the checker can tell whether the model raises this exception too.
    is_lost = is_interruption(error)
    is_noted = isinstance(error, Exception) and (isinstance(call, MethodCall) or not is_lost)
    raised = PythonCall(raised=type(error).__name__, stays_unknown=is_lost) if is_noted else None
    return end, Outcome.UNKNOWN, None, repr(error), raised


def _returned_with(found: Value, entry: Entry, end: int, created: CreatedObjects | None) -> _Ending:
    if type(entry.call) is BlockCall:
        return end, Outcome.OK, True, None, PythonCall(is_block=True)
    if entry.default is not None and is_same(found, entry.default):
        return end, Outcome.OK, None, None, PythonCall(default=encoded(found, is_copied=False))
    is_for_class = isinstance(entry.call, MethodCall)
    output, details = found, None
    if type(found) not in ATOMS:
        data = PlainData(is_for_class=is_for_class, created=created)
        output = data.of(found)
        objects = created.numbers_in(found) if data.classes and created else None
        if data.has_set or objects:
            details = PythonCall(has_set=data.has_set, objects=objects)
    is_cas = is_for_class and entry.call.f.lower() == "cas"
    if is_cas and output is not True and cas_output(output, entry.value) is True:
        cas = PythonCall(cas="null" if output is None else "argument")
        return end, Outcome.OK, True, None, cas
    return end, Outcome.OK, output, None, details


def _output(entry: Entry, output: Value) -> Value:
    if type(output) not in ATOMS and isinstance(output, DEFERRED_RESULTS):
        raise HistoryError(
            f"{entry.call.f} returned {type(output).__name__}, which is not a result yet; record "
            "a method that waits for the result, or an `async def`"
        )
    return cas_output(output, entry.value) if entry.call.f == "cas" else output
