"""Record the calls that threads or tasks make on an object, such as a client, for checking.

    recording = record(Client("http://127.0.0.1:8000"), {"put": Call("write"), "get": "read"})
    ...  # threads call recording.object.put(1) and recording.object.get()
    check(recording, find_model("register"))

This module builds the proxy, which reports each call to a `gong.history.recording.log.CallLog`.
"""

import os
import threading  # noqa: TID251 - observes the user's threads and starts none
import time
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from functools import partial, wraps
from inspect import Parameter, iscoroutinefunction, isroutine
from pathlib import Path
from typing import Any, Final, Protocol, cast

from msgspec import UNSET, UnsetType, structs

from gong.history.clocks import described
from gong.history.event import Event, Info, Value
from gong.history.formats.saving import save
from gong.history.history import History
from gong.history.operation import Operation
from gong.history.pairing import NEMESIS
from gong.history.python_calls import (
    FORWARDED,
    INSTANCE,
    LACKS_WORKER,
    OUTSIDE_STATE,
    SOLE_INSTANCE,
    UNRECORDED,
)
from gong.history.recording import forwarding, multiprocess
from gong.history.recording.binding import FIRST
from gong.history.recording.calls import ATOMS, PlainData, Signature
from gong.history.recording.log import CallLog, Entry
from gong.history.recording.mapping import BlockCall, Call, Method, MethodCall
from gong.history.recording.stamps import Stamping, enter_slot, leave_slot
from gong.history.recording.unrecorded import Note, UnrecordedCalls
from gong.history.recording.unseen import UnseenChanges
from gong.history.typed_values import name_of_class
from gong.methods import is_marked_read_only, methods_for, operations_of
from gong.outside_state import OutsideState, first_seen

_BLOCKS: Final = {
    "__enter__": "acquire",
    "__exit__": "release",
    "__aenter__": "acquire",
    "__aexit__": "release",
}


class Named(Protocol):
    """A model. This protocol avoids importing the checker's `Model`."""

    @property
    def name(self) -> str:
        """The model's name, as given to `--model`."""


def record[T](
    target: T,
    methods: Mapping[str, str | Call] | type,
    *,
    clock: Callable[[], int] = time.perf_counter_ns,
) -> Recording[T]:
    """Wrap an object so that calls of `methods` on `recording.object` are recorded.

    Other methods are forwarded without being recorded. The verdict names them, and is undecided if one may
    explain a violation. The object may be the client of a server, in which case the history consists of its
    requests and responses.

    `methods` maps each method name to an operation name, or to a `Call` for more control. It may also be
    the class that is the model, whose public methods, and special ones such as `__getitem__`, are then
    recorded under their own names. If a
    method raises an exception, its outcome is recorded as unknown unless its `Call` says otherwise,
    because it may have taken effect. A class checks it as a result if it raises the same exception, or if
    the object is its instance. The exception always propagates to the caller. A coroutine is recorded
    until it has been awaited.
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


class Recording[T]:
    """A recorded object and its history. A recording can be passed directly to `gong.check`."""

    has_times: Final = True

    def __init__(
        self, target: T, methods: Mapping[str, str | Call], *, clock: Callable[[], int]
    ) -> None:
        self._log = CallLog(clock)
        self._methods = methods
        self._marks: list[Info] = []
        self._saved_as: str | None = None
        self._outside: OutsideState | None = None
        self._sole: tuple[type, object] | None = None
        """The model's class and its instance, as long as no other object is recorded."""
        self._forwarded: set[str] = set()
        """The operations that this process has used without recording them."""
        self._unrecorded = UnrecordedCalls(clock, partial(_tell_parent, self._log))
        self.object: T = self._proxy(target, methods)
        """The proxy that all threads and tasks must use in place of the original object."""

    def _watch(self, kind: type, target: object) -> None:
        """Watch the state outside the model's instances, which the recorded object may share.

        The checker would find it as the recording has left it, and need not see it change again.
        """
        if self._outside is None:
            first_seen(kind)
            self._log.created.owners.add(kind)
            self._outside = OutsideState(kind)
            self._sole = (kind, target) if type(target) is kind else None
            self._log.unseen = UnseenChanges(kind, target) if kind in type(target).__mro__ else None

    def wrap(self, another: T) -> T:
        """Return a proxy that records another object, such as a thread's client, in this history."""
        wrapped: T = self._proxy(another, self._methods)
        return wrapped

    @property
    def operations(self) -> list[Operation]:
        """The operations so far, in call order. A call still in flight has an unknown outcome."""
        return self._log.operations()

    @property
    def annotations(self) -> list[Event]:
        """The events recorded with `mark` so far."""
        others = [event for _, events in multiprocess.read(self._log.directory) for event in events]
        return sorted([*self._marks, *others], key=lambda event: event.time or 0)

    @property
    def header(self) -> dict[str, Any]:
        """The header of the history, which describes the clock."""
        found = {
            OUTSIDE_STATE: self._outside and self._outside.changes(),
            SOLE_INSTANCE: self._sole_class(),
            INSTANCE: self._instance(),
            LACKS_WORKER: self._log.doubt,
            FORWARDED: sorted(self._forwarded | multiprocess.forwarded(self._log.directory)),
            UNRECORDED: [
                list(note)
                for note in (*self._unrecorded.notes, *multiprocess.unrecorded(self._log.directory))
            ],
        }
        return {**described(self._log.clock), **{name: v for name, v in found.items() if v}}

    def _instance(self) -> dict[str, Any] | None:
        if (unseen := self._log.unseen) is None or unseen.first_state is None:
            return None
        found: dict[str, Any] = {"class": unseen.kind.__name__, "first_state": unseen.first_state}
        if self._log.has_one_thread:
            found["has_one_thread"] = True
        changes = [change._asdict() for change in list(unseen.found.values())]
        return found | ({"unseen_changes": changes} if changes else {})

    def _sole_class(self) -> str | None:
        """A child process has a copy of the object, and a test may have replaced one of its methods."""
        if self._sole is None or any(True for _ in multiprocess.read(self._log.directory)):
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
        if self._log.is_in_child:
            self._log.own_recorder().mark(f, value, node=node)
            return
        value = PlainData(is_for_class=False).of(value)
        self._marks.append(
            Info(time=self._log.clock(), process=NEMESIS, f=f, value=value, node=node)
        )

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
        calls = {name: _call_of(how, target) for name, how in methods.items()}
        if is_lock := _is_lock(target, calls):
            calls = _calls_of_lock(target, calls)
        members: dict[str, Any] = {
            name: self._recorded(name, getattr(target, name), call) for name, call in calls.items()
        }
        if is_lock and not iscoroutinefunction(members["acquire"]):
            members["acquire"] = self._guarding(members["acquire"], calls["release"])
        self._log.created.owners.add(type(target))
        self._unrecorded.key_parameters.update(
            call.key for call in calls.values() if isinstance(call.key, str)
        )
        members |= forwarding.special_members(type(target), calls, partial(self._look_up, target))
        forwarding.keep_proxy_in_blocks(members, target)
        members["__getattr__"] = lambda proxy, name: self._look_up(target, proxy, name)
        members["__setattr__"] = lambda _, name, value: self._assign(target, name, value)
        members["__repr__"] = lambda _: f"<recorded {target!r}>"
        members["__reduce__"] = lambda _: (
            _received, (target, dict(methods), self._log.clock, self._log.directory)
        )  # fmt: skip
        return type(f"Recorded{type(target).__name__}", (), members)()

    def _look_up(self, target: T, proxy: object, name: str) -> object:
        value = getattr(target, name)
        if name not in self._forwarded and forwarding.is_operation(target, name, value):
            self._forwarded.add(name)
            if self._log.is_in_child:
                multiprocess.note_forwarded(self._log.directory, name)
        if name in forwarding.QUERIES or is_marked_read_only(value):
            return value
        if isroutine(value):
            return self._unrecorded.watching(proxy, name, value)
        if self._log.unseen is not None and self._log.unseen.target is target:
            self._log.unseen.after_look_up(name, value, self._log.clock())
        elif forwarding.hands_out_access(target, name, value):
            self._unrecorded.note(name)
        return value

    def _guarding(self, acquire: Callable[..., Any], release: Call) -> Callable[..., Any]:
        """Let `with lock.acquire():` record the release too."""

        def recording_release(leave: Callable[..., Any]) -> Callable[..., Any]:
            return partial(self._recorded("__exit__", leave, _of_block(release)), None)

        @wraps(acquire)
        def guarded(proxy: object, *args: Any, **kwargs: Any) -> Any:  # noqa: ANN401
            found = acquire(proxy, *args, **kwargs)
            if type(found) in ATOMS or not hasattr(found, "__exit__"):
                return found
            return forwarding.Guard(found, self._unrecorded.note, recording_release)

        return guarded

    def _assign(self, target: T, name: str, value: object) -> None:
        if self._log.unseen is not None and self._log.unseen.target is target:
            self._log.unseen.before_assignment(name, value, self._log.clock())
        setattr(target, name, value)

    def _recorded(self, name: str, method: Callable[..., Any], call: Call) -> Callable[..., Any]:
        recorded = Method(name, method, call)

        if iscoroutinefunction(method):

            @wraps(method)
            async def around_await(_: object, *args: Any, **kwargs: Any) -> Any:  # noqa: ANN401
                entry = self._log.begin(recorded, args, kwargs)
                return await self._awaited(entry, method(*args, **kwargs))

            return around_await

        @wraps(method)
        def around(_: object, *args: Any, **kwargs: Any) -> Any:  # noqa: ANN401
            entry = self._log.begin(recorded, args, kwargs)
            outer = enter_slot(entry)
            try:
                found = method(*args, **kwargs)
            except BaseException as error:
                self._log.raised(entry, error)
                raise
            finally:
                leave_slot(outer)
            # Some clients have plain methods that return a coroutine, which has not run yet. If it
            # is also an asynchronous context manager, leave it alone: wrapping it would break
            # `async with`.
            is_coroutine = type(found) not in ATOMS and isinstance(found, Coroutine)
            if is_coroutine and not hasattr(found, "__aenter__"):
                return self._awaited(entry, found)
            self._log.returned(entry, found)
            return found

        return around

    async def _awaited(self, entry: Entry, coming: Awaitable[Any]) -> Any:  # noqa: ANN401
        try:
            with Stamping(entry):
                found = await coming
        except BaseException as error:
            self._log.raised(entry, error)
            raise
        self._log.returned(entry, found)
        return found

    def record_in_child(self, directory: Path | None = None) -> None:
        """Switch this copy of the recording, in another process, to writing a file in `directory`."""
        self._log.record_in_child(directory)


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


def _is_lock(target: object, calls: Mapping[str, Call]) -> bool:
    """Whether the object is one lock. `with` on the client of many locks may open a connection."""
    return all(
        name in calls
        and calls[name].f == name
        and not isinstance(calls[name], MethodCall)
        and calls[name].key in (None, FIRST)
        and all(
            one.default is not Parameter.empty
            for one in Signature(getattr(target, name)).parameters.values()
        )
        for name in ("acquire", "release")
    )


def _calls_of_lock(lock: object, calls: Mapping[str, Call]) -> dict[str, Call]:
    """Let `with` and `async with` stand for `acquire` and `release`. A guard is not a result."""
    blocks = {name: _of_block(calls[f]) for name, f in _BLOCKS.items() if hasattr(type(lock), name)}
    output = calls["acquire"].output or (lambda found: hasattr(found, "__exit__") or found)
    return {**blocks, **calls, "acquire": structs.replace(calls["acquire"], output=output)}


def _of_block(call: Call) -> Call:
    """A block runs only if it has the lock, whatever `__enter__` returns."""
    return BlockCall(call.f, value=lambda *_: None, refuses=call.refuses, node=call.node)


def _tell_parent(log: CallLog, note: Note) -> None:
    if log.is_in_child:
        multiprocess.note_unrecorded(log.directory, note)


def _are_plain(methods: Mapping[str, str | Call]) -> bool:
    """Whether each method is recorded for a class, under its own name."""
    return all(isinstance(how, MethodCall) and how.f == name for name, how in methods.items())


def _received[T](
    target: T,
    methods: Mapping[str, str | Call],
    clock: Callable[[], int],
    directory: Path,
) -> T:
    """Rebuild a recorded object in the process that unpickles it."""
    recording = Recording(target, methods, clock=clock)
    recording.record_in_child(directory)
    return recording.object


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
