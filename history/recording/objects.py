"""Record the calls that threads or tasks make on an object, such as a client, for checking.

    recording = record(Client("http://127.0.0.1:8000"), {"put": Call("write"), "get": "read"})
    ...  # threads call recording.object.put(1) and recording.object.get()
    check(recording, find_model("register"))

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
import time
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from functools import partial, wraps
from inspect import iscoroutinefunction
from pathlib import Path
from typing import Any, Final, Generic, Protocol, TypeVar, cast
from weakref import WeakSet, finalize

from msgspec import UNSET, Struct, UnsetType, structs

from gong.history.clocks import described
from gong.history.errors import HistoryError
from gong.history.event import Event, Fail, Info, Invocation, Ok, Value
from gong.history.formats.merge import in_one_order
from gong.history.formats.saving import save
from gong.history.history import History
from gong.history.operation import MISMATCH, Operation, Outcome, cas_output
from gong.history.pairing import NEMESIS
from gong.history.python_calls import (
    FORWARDED,
    INSTANCE,
    OUTSIDE_STATE,
    SOLE_INSTANCE,
    PythonCall,
    is_interruption,
    joined,
    of_invocation,
)
from gong.history.ranks import ranks_of
from gong.history.recording import forwarding, multiprocess
from gong.history.recording.calls import DEFERRED_RESULTS, PlainData, Signature, listed
from gong.history.recording.recorder import Recorder
from gong.history.recording.reimports import Reimports
from gong.history.recording.stamps import Stamping, StampSlot
from gong.history.recording.unseen import UnseenChanges
from gong.history.typed_values import for_file, name_of_class
from gong.methods import methods_for, operations_of
from gong.outside_state import OutsideState, first_seen

T = TypeVar("T")

_Ending = tuple[int | None, Outcome, Value, Value, PythonCall | None]

_OPEN: Final = (None, Outcome.UNKNOWN, None, None, None)
"""The end of a call that has not returned: its time, outcome, output, error and further details."""


class Call(Struct, frozen=True):
    """Describes how the calls of one method map to operations of a model."""

    f: str
    """The operation's name in the model."""
    value: Callable[..., Value] | None = None
    """A function that computes the operation's argument from the method's arguments.

    By default the argument is `None`, the method's only argument, or a list of its arguments. The
    key and parameters named `timeout`, `block` or `blocking` are left out.
    """
    output: Callable[[Any], Value] | None = None
    """A function that computes the operation's result from the method's; by default it is the same."""
    key: Callable[..., Value] | str | None = None
    """A function that computes the key from the arguments, or the name of the key's parameter.

    By default, the whole history concerns one object.
    """
    answers: Mapping[type[BaseException], Value] = {}
    """Exceptions that stand for a result, each with that result: `{queue.Empty: None}`."""
    refuses: tuple[type[BaseException], ...] = ()
    """Exceptions that mean the operation certainly did not take effect: `(queue.Full,)`."""
    node: str | Callable[[], str | None] | None = None
    """The node that serves these calls, which explanations and reports name.

    If the node varies, give a function that returns its name. It is called after each call.
    """


class MethodCall(Call, frozen=True):
    """A `Call` whose operation is a method of the class that is the model."""

    is_instance: bool = False
    """Whether the recorded object is an instance of that class."""


class _Entry(StampSlot):
    """One recorded call. Only its own thread writes to it, and `end` is assigned atomically."""

    __slots__ = (
        "arguments",
        "begin",
        "call",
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
        super().__init__()
        self.call = call
        self.process = process
        self.value = value
        self.key = key
        self.free = free
        """The list to which the process number is returned after the call."""
        self.node = None if callable(call.node) else call.node
        self.pycall: PythonCall | None = None
        self.arguments: tuple[Any, ...] = ()
        """The original arguments, while the call runs."""
        self.begin = 0
        self.end: _Ending = _OPEN
        self.invocation: Invocation | None = None
        """The event written to the file, if the call was made in a child process."""


class _ThreadState(threading.local):
    """What one thread has recorded, and which of its process numbers are free."""

    def __init__(self) -> None:
        self.entries: list[_Entry] | None = None
        self.free: list[int] = []


class Named(Protocol):
    """A model. This protocol avoids importing the checker's `Model`."""

    @property
    def name(self) -> str:
        """The model's name, as given to `--model`."""


def record(
    target: T,
    methods: Mapping[str, str | Call] | type,
    *,
    clock: Callable[[], int] = time.perf_counter_ns,
) -> "Recording[T]":
    """Wrap an object so that calls of `methods` on `recording.object` are recorded.

    Other methods are forwarded without being recorded, and the verdict names them. The object may be the
    client of a server, in which case the history consists of its requests and responses.

    `methods` maps each method name to an operation name, or to a `Call` for more control. It may also be
    the class that is the model, whose public methods, and special ones such as `__getitem__`, are then
    recorded under their own names. If a
    method raises an exception, its outcome is recorded as unknown unless its `Call` says otherwise,
    because it may have taken effect. A class that raises the same exception checks it as a result. The
    exception always propagates to the caller. A coroutine is recorded until it has been awaited.
    """
    if isinstance(methods, type):
        names = methods_for(target, operations_of(methods))
        if not names:
            raise TypeError(
                f"{type(target).__name__} has none of the methods of {methods.__name__}"
            )
        is_instance = methods in type(target).__mro__
        calls = {name: MethodCall(f, is_instance=is_instance) for name, f in names.items()}
        recording = Recording(target, calls, clock=clock)
        recording._watch(methods, target)  # noqa: SLF001 - in this module
        return recording
    return Recording(target, methods, clock=clock)


class Recording(Generic[T]):
    """A recorded object and its history. A recording can be passed directly to `gong.check`."""

    has_times: Final = True

    def __init__(
        self, target: T, methods: Mapping[str, str | Call], *, clock: Callable[[], int]
    ) -> None:
        self._clock = clock
        self._methods = methods
        self._here = _ThreadState()
        self._lock = threading.Lock()
        self._lists: list[list[_Entry]] = []
        self._marks: list[Info] = []
        self._saved_as: str | None = None
        self._process_count = 0
        self._outside: OutsideState | None = None
        self._sole: tuple[type, object] | None = None
        """The model's class and its instance, as long as no other object is recorded."""
        self._unseen: UnseenChanges | None = None
        self._forwarded: set[str] = set()
        """The operations that this process has used without recording them."""
        self._directory = multiprocess.new_directory()
        """The directory in which other processes write their histories."""
        self._is_in_child = False
        self._recorder: Recorder | None = None
        """The recorder that this copy writes to, if it is in another process."""
        self._in_file: dict[int, int] = {}
        """The numbers under which that recorder knows the processes that have had an exception."""
        self._reimports = Reimports()
        _RECORDINGS.add(self)
        finalize(self, multiprocess.remove, self._directory, os.getpid())
        self.object: T = self._proxy(target, methods)
        """The proxy that all threads and tasks must use in place of the original object."""

    def _watch(self, kind: type, target: object) -> None:
        """Watch the state outside the model's instances, which the recorded object may share.

        The checker would find it as the recording has left it, and need not see it change again.
        """
        if self._outside is None:
            first_seen(kind)
            self._outside = OutsideState(kind)
            self._sole = (kind, target) if type(target) is kind else None
            self._unseen = UnseenChanges(kind, target) if kind in type(target).__mro__ else None

    def wrap(self, another: T) -> T:
        """Return a proxy that records another object, such as a thread's client, in this history."""
        wrapped: T = self._proxy(another, self._methods)
        return wrapped

    @property
    def operations(self) -> list[Operation]:
        """The operations so far, in call order. A call still in flight has an unknown outcome."""
        if self._is_in_child:
            raise RuntimeError(
                "only the process that created the recording can read its operations"
            )
        self._reimports.before_reading()
        others = [o for operations, _ in multiprocess.read(self._directory) for o in operations]
        return in_one_order([*self._own(), *others]) if others else self._own()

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
                pycall=joined(entry.pycall, ended),
            )
            for index, (entry, (time_, outcome, output, error, ended)) in enumerate(entries)
        ]

    @property
    def annotations(self) -> list[Event]:
        """The events recorded with `mark` so far."""
        others = [event for _, events in multiprocess.read(self._directory) for event in events]
        return sorted([*self._marks, *others], key=lambda event: event.time or 0)

    @property
    def header(self) -> dict[str, Any]:
        """The header of the history, which describes the clock."""
        found = {
            OUTSIDE_STATE: self._outside and self._outside.changes(),
            SOLE_INSTANCE: self._sole_class(),
            INSTANCE: self._instance(),
            FORWARDED: sorted(self._forwarded | multiprocess.forwarded(self._directory)),
        }
        return {**described(self._clock), **{name: v for name, v in found.items() if v}}

    def _instance(self) -> dict[str, Any] | None:
        if (unseen := self._unseen) is None or unseen.first_state is None:
            return None
        found = {"class": unseen.kind.__name__, "first_state": unseen.first_state}
        changes = [change._asdict() for change in list(unseen.found.values())]
        return found | ({"unseen_changes": changes} if changes else {})

    def _sole_class(self) -> str | None:
        """A child process has a copy of the object, and a test may have replaced one of its methods."""
        if self._sole is None or any(True for _ in multiprocess.read(self._directory)):
            return None
        kind, target = self._sole
        is_patched = any(
            hasattr(kind, name) and callable(getattr(kind, name))
            for name in getattr(target, "__dict__", ())
        )
        return None if is_patched else kind.__name__

    @property
    def history(self) -> History:
        """The history so far, as `gong.load` would return it."""
        return History(
            operations=self.operations,
            annotations=self.annotations,
            header=self.header,
            source=self._saved_as,
        )

    def mark(self, f: str, value: Value | UnsetType = UNSET, *, node: str | None = None) -> None:
        """Record a fault or its end, such as `kill` or `restart`. Reports show it as a band."""
        if self._is_in_child:
            self._own_recorder().mark(f, value, node=node)
            return
        value = PlainData(is_for_class=False).of(value)
        self._marks.append(Info(time=self._clock(), process=NEMESIS, f=f, value=value, node=node))

    def save(self, path: str | os.PathLike[str]) -> None:
        """Write the history so far to a file for `gong check`, replacing any existing file.

        Raises:
            ValueError, TypeError: the file's format cannot hold some value. Nothing was written.
        """
        save(path, self.history)
        self._saved_as = os.fspath(path)

    def report(self, path: str | os.PathLike[str], model: str | Named | type | None = None) -> None:
        """Write an HTML report. If a model or its name is given, the report includes a verdict."""
        # This is the one import from a higher layer, and the import rules name it.
        from gong.harness.report.history_page import write_report  # noqa: PLC0415

        write_report(Path(path), self.history, cast("Any", model))

    def _proxy(self, target: T, methods: Mapping[str, str | Call]) -> Any:  # noqa: ANN401 - looks like T
        if self._sole is not None and not (self._sole[1] is target and _are_plain(methods)):
            self._sole = None
        # Create a class for this object, because Python looks up special methods such as __enter__
        # and __setitem__ in the class.
        members: dict[str, Any] = {
            name: self._recorded(getattr(target, name), _call_of(how, target))
            for name, how in methods.items()
        }
        members |= forwarding.special_members(type(target), methods, partial(self._look_up, target))
        forwarding.keep_proxy_in_blocks(members, target)
        members["__getattr__"] = lambda _, name: self._look_up(target, name)
        members["__setattr__"] = lambda _, name, value: self._assign(target, name, value)
        members["__repr__"] = lambda _: f"<recorded {target!r}>"
        members["__reduce__"] = lambda _: (
            _received, (target, dict(methods), self._clock, self._directory)
        )  # fmt: skip
        return type(f"Recorded{type(target).__name__}", (), members)()

    def _look_up(self, target: T, name: str) -> object:
        value = getattr(target, name)
        if name not in self._forwarded and forwarding.is_operation(target, name, value):
            self._forwarded.add(name)
            if self._is_in_child:
                multiprocess.note_forwarded(self._directory, name)
        may_change = name not in forwarding.QUERIES
        if may_change and self._unseen is not None and self._unseen.target is target:
            self._unseen.after_look_up(name, value, self._clock())
        return value

    def _assign(self, target: T, name: str, value: object) -> None:
        if self._unseen is not None and self._unseen.target is target:
            self._unseen.before_assignment(name, value, self._clock())
        setattr(target, name, value)

    def _recorded(self, method: Callable[..., Any], call: Call) -> Callable[..., Any]:
        signature = Signature(method)
        if isinstance(call.key, str) and call.key not in signature.parameters:
            names = ", ".join(signature.parameters) or "not available"
            raise TypeError(
                f"{getattr(method, '__name__', method)} has no parameter {call.key!r} to use as "
                f"the key (its parameters are {names}); name one of them, or pass a function "
                "that computes the key"
            )

        if iscoroutinefunction(method):

            @wraps(method)
            async def around_await(_: object, *args: Any, **kwargs: Any) -> Any:  # noqa: ANN401
                entry = self._begin(call, signature, args, kwargs)
                return await self._awaited(entry, method(*args, **kwargs))

            return around_await

        @wraps(method)
        def around(_: object, *args: Any, **kwargs: Any) -> Any:  # noqa: ANN401
            entry = self._begin(call, signature, args, kwargs)
            try:
                with Stamping(entry):
                    found = method(*args, **kwargs)
            except BaseException as error:
                self._raised(entry, error)
                raise
            # Some clients have plain methods that return a coroutine, which has not run yet. If it
            # is also an asynchronous context manager, leave it alone: wrapping it would break
            # `async with`.
            if isinstance(found, Coroutine) and not hasattr(found, "__aenter__"):
                return self._awaited(entry, found)
            self._returned(entry, found)
            return found

        return around

    async def _awaited(self, entry: _Entry, coming: Awaitable[Any]) -> Any:  # noqa: ANN401
        try:
            with Stamping(entry):
                found = await coming
        except BaseException as error:
            self._raised(entry, error)
            raise
        self._returned(entry, found)
        return found

    def _begin(
        self, call: Call, signature: Signature, args: tuple[Any, ...], kwargs: dict[str, Any]
    ) -> _Entry:
        """Record the arguments, and then read the clock."""
        self._reimports.before_call()
        here = self._here
        if here.entries is None:
            here.entries = self._new_list()
        given = signature.bind(args, kwargs)
        if isinstance(call.key, str):
            key = next((value for name, _, value in given if name == call.key), None)
            given = [one for one in given if one[0] != call.key]
        else:
            key = None if call.key is None else call.key(*args, **kwargs)
        is_for_class = isinstance(call, MethodCall)
        if call.value is None:
            values = listed(given)
            value = values[0] if len(values) == 1 else values or None
            is_instance = isinstance(call, MethodCall) and call.is_instance
            pycall = signature.python_call(
                given, is_for_class=is_for_class, is_instance=is_instance
            )
        else:
            value, pycall = call.value(*args, **kwargs), None
        value = PlainData(is_for_class=is_for_class).of(value)
        process = here.free.pop() if here.free else self._new_process()
        entry = _Entry(call, process, value, key, here.free)
        entry.pycall = pycall
        if self._is_in_child:
            in_file = self._in_file.get(process, process)
            entry.invocation = self._own_recorder().invoke(
                in_file, call.f, value, key=UNSET if key is None else key, node=entry.node,
                pycall=of_invocation(for_file(pycall), None if in_file == process else process),
            )  # fmt: skip
            return entry
        if self._unseen is not None:
            self._unseen.before_call(entry)
            entry.arguments = (*args, *kwargs.values())
        entry.begin = self._clock()
        here.entries.append(entry)
        return entry

    def _raised(self, entry: _Entry, error: BaseException) -> None:
        """Read the clock, and then record the outcome that the exception implies."""
        end = self._clock()
        self._follow(entry, None)
        self._end(entry, _ended_by(error, entry.call, end))

    def _returned(self, entry: _Entry, found: Any) -> None:  # noqa: ANN401
        """Read the clock, and then record the result."""
        end = self._clock()
        ending: _Ending = _OPEN
        try:
            output = found if entry.call.output is None else entry.call.output(found)
            self._follow(entry, output if isinstance(entry.call, MethodCall) else found)
            ending = _returned_with(output, entry, end)
        finally:
            self._end(entry, ending)

    def _follow(self, entry: _Entry, found: object) -> None:
        arguments, entry.arguments = entry.arguments, ()
        if self._unseen is not None and not self._is_in_child:
            self._unseen.after_call(entry.call.f, arguments, found, entry.begin)

    def _end(self, entry: _Entry, ending: _Ending) -> None:
        entry.end = ending
        if self._unseen is not None and not self._is_in_child:
            self._unseen.at_end(entry, ending[0])
        if callable(entry.call.node):
            entry.node = entry.call.node()
        if entry.invocation is None or _write_end(self._own_recorder(), entry, entry.invocation):
            entry.free.append(entry.process)
        elif ending[4] is not None and ending[4].raised is not None:
            # The exception may be a result, which the caller's next call follows.
            self._in_file[entry.process] = self._new_process()
            entry.free.append(entry.process)

    def _own_recorder(self) -> Recorder:
        """Return the recorder of this child process, opening it on first use."""
        with self._lock:
            if self._recorder is None:
                self._recorder = multiprocess.open_recorder(self._directory, self._clock)
            return self._recorder

    def record_in_child(self, directory: Path | None = None) -> None:
        """Switch this copy of the recording, in another process, to writing a file in `directory`.

        The lock is replaced, because another thread may have held it at the time of a fork.
        """
        self._lock = threading.Lock()
        self._here = _ThreadState()
        self._process_count = 0
        self._recorder = None
        self._in_file = {}
        self._is_in_child = True
        if directory is not None:
            self._directory = directory
            self._reimports.leave_no_marker()

    go_elsewhere = record_in_child  # its name in released versions

    def _new_list(self) -> list[_Entry]:
        own: list[_Entry] = []
        with self._lock:
            if self._unseen is not None and not self._lists:
                self._unseen.begin()
            self._lists.append(own)
        return own

    def _new_process(self) -> int:
        """Allocate a process number for a thread, or for a task that overlaps others in its thread."""
        with self._lock:
            self._process_count += 1
            return self._process_count - 1


def _call_of(how: str | Call, target: object) -> Call:
    """Complete the description of a method. Those of `with` pass objects that are not data."""
    call = how if isinstance(how, Call) else Call(how)
    if call.f == "__enter__" and call.output is None:
        return structs.replace(call, output=lambda found: None if found is target else found)
    if call.f == "__exit__" and call.value is None:
        return structs.replace(
            call,
            value=lambda kind=None, *_: None if kind is None else name_of_class(kind),
            output=lambda is_handled: True if is_handled else None,
        )
    return call


def _are_plain(methods: Mapping[str, str | Call]) -> bool:
    """Whether each method is recorded for a class, under its own name."""
    return all(isinstance(how, MethodCall) and how.f == name for name, how in methods.items())


def _received(
    target: T,
    methods: Mapping[str, str | Call],
    clock: Callable[[], int],
    directory: Path,
) -> T:
    """Rebuild a recorded object in the process that unpickles it."""
    recording = Recording(target, methods, clock=clock)
    recording.record_in_child(directory)
    return recording.object


def _write_end(recorder: Recorder, entry: _Entry, invocation: Invocation) -> bool:
    """Write the response of a call. Return False if its process must not be used again."""
    _, outcome, output, error, pycall = entry.end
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
    for recording in list(_RECORDINGS):
        recording.record_in_child()


_RECORDINGS: Final[WeakSet["Recording[Any]"]] = WeakSet()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)


def tickets() -> Callable[[], int]:
    """Return a logical clock that yields 0, 1, 2, … under a lock.

    With this clock, all processors agree on whether one call returned before another started, which
    no hardware clock guarantees. However, the lock adds some ordering between the threads, which
    may hide a race.
    """
    lock = threading.Lock()
    number = -1

    def draw() -> int:
        nonlocal number
        with lock:
            number += 1
            return number

    return draw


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


def _returned_with(found: Value, entry: _Entry, end: int) -> _Ending:
    is_for_class = isinstance(entry.call, MethodCall)
    data = PlainData(is_for_class=is_for_class)
    output = data.of(found)
    is_cas = is_for_class and entry.call.f.lower() == "cas"
    if is_cas and output is not True and cas_output(output, entry.value) is True:
        cas = PythonCall(cas="null" if output is None else "argument")
        return end, Outcome.OK, True, None, cas
    return end, Outcome.OK, output, None, PythonCall(has_set=True) if data.has_set else None


def _output(entry: _Entry, output: Value) -> Value:
    if isinstance(output, DEFERRED_RESULTS):
        raise HistoryError(
            f"{entry.call.f} returned {type(output).__name__}, which is not a result yet; record "
            "a method that waits for the result, or an `async def`"
        )
    return cas_output(output, entry.value) if entry.call.f == "cas" else output
