"""Write events to a file as they happen, so that a killed run keeps its history.

An invocation reaches the operating system before the caller may send its request, and a response
before the caller may use it, so the file never lags the system under test. Times strictly increase:
if the clock stood still or went backwards, an event gets the previous time plus one nanosecond. The
order of the file is therefore the order of the history.

Any number of threads and tasks may share a recorder, and nothing here awaits. An event is timed and
written under one lock. Waiting can make an invocation's time too early or a response's time too
late, which can hide a violation but never create one. A signal handler must not record, because it
may have interrupted the thread that holds the lock.
"""

import os
import threading  # noqa: TID251 - synchronises the user's threads and starts none
import time
from collections.abc import Callable, Mapping
from copy import deepcopy
from pathlib import Path
from types import TracebackType
from typing import Any, BinaryIO, Final, Self

from msgspec import UNSET, UnsetType

from gong.history.clocks import described
from gong.history.event import Event, Fail, Info, Invocation, Ok, Response, Stamp, Value
from gong.history.formats.jsonl import Writer, header_line
from gong.history.pairing import NEMESIS, describe_process
from gong.history.python_calls import PythonCall
from gong.history.rich_values import snapshot_of
from gong.history.values import PLAIN, check_value

_UNANSWERED: Final = "the operation ended without a recorded outcome"


class Recorder:
    """Records events to a new file at a path, to an open binary file, or (`None`) only in memory.

    `clock` returns real or virtual nanoseconds. Leaving the `with` block closes the file. An
    operation that is still in flight then has no response, so its outcome is unknown.

        with Recorder("load.jsonl") as recorder:
            client = recorder.client()  # in each thread or task
            with client.operation("read", key="x") as operation:
                operation.ok(server.get("x"))
    """

    def __init__(
        self,
        target: str | Path | BinaryIO | None,
        clock: Callable[[], int] = time.perf_counter_ns,
        *,
        header: Mapping[str, Any] | None = None,
        keep_events: bool = False,
    ) -> None:
        assert target is not None or keep_events, (
            "a recorder needs a target file or keep_events=True"
        )
        match target:
            case None:
                self._writer = None
            case str() | Path():
                self._writer = Writer.create(target)
            case _:
                self._writer = Writer(target)
        self._is_cbor = self._writer is not None and self._writer.is_cbor
        self._clock = clock
        self._time = -1
        self._index = 0
        self._events: list[Event] | None = [] if keep_events else None
        self._open: dict[int, Invocation] = {}
        self._busy: dict[int | str, str] = {}
        """The processes that await a response, each with the name of its operation."""
        self._retired: set[int | str] = set()
        self._clients: set[int | str] = set()
        self._annotators: set[str] = set()
        self._issued: dict[str | None, int] = {}
        """How many processes were issued for each name; the key `None` counts plain numbers."""
        self._lock = threading.Lock()
        self._process_id = os.getpid()
        if self._writer is not None:
            self._writer.append(header_line({**described(clock), **(header or {})}))

    @property
    def in_flight(self) -> int:
        """The number of invocations that have no response yet."""
        return len(self._open)

    @property
    def events(self) -> list[Event]:
        """The events recorded so far. This requires `keep_events=True`."""
        assert self._events is not None, "events are kept only with keep_events"
        return self._events

    def invoke(
        self,
        process: int | str,
        f: str,
        value: Value | UnsetType = UNSET,
        *,
        key: Value | UnsetType = UNSET,
        session: int | str | None = None,
        seq: int | None = None,
        node: str | None = None,
        pycall: PythonCall | None = None,
    ) -> Invocation:
        """Record an invocation. Send the request only after this method has returned.

        `pycall` is for `gong.record`.

        Raises:
            ValueError, TypeError: the history cannot hold `value` or `key`, such as NaN or bytes,
                and nothing was recorded. A file whose name ends in `.cbor` holds nearly any value.
        """
        key, value = self._snapshot(key), self._snapshot(value)
        self._reject_fork()
        with self._lock:
            self._check_process(process, f, is_numbered=session is not None and seq is not None)
            invocation = Invocation(
                index=self._index,
                time=self._next_time(),
                process=process,
                f=f,
                value=value,
                key=key,
                session=session,
                seq=seq,
                node=node,
                pycall=pycall,
            )
            self._append(invocation)
            self._clients.add(process)
            assert invocation.index is not None
            self._open[invocation.index] = invocation
            if session is None or seq is None:
                self._busy[process] = f
        return invocation

    def ok(
        self,
        invocation: Invocation,
        value: Value | UnsetType = UNSET,
        *,
        node: str | None = None,
        stamp: Stamp | None = None,
    ) -> Ok:
        """Record that the operation took effect, with `value` as its result.

        The result is the value that was read or written, or the pair of a cas.

        Raises:
            ValueError, TypeError: as for `invoke`. The operation is then still in flight.
        """
        return self._respond(Ok, invocation, value, node=node, stamp=stamp)

    def fail(
        self,
        invocation: Invocation,
        error: Value = None,
        *,
        node: str | None = None,
        stamp: Stamp | None = None,
    ) -> Fail:
        """Record that the operation certainly did not take effect, or the `MISMATCH` of a cas."""
        return self._respond(Fail, invocation, error=error, node=node, stamp=stamp)

    def info(self, invocation: Invocation, error: Value = None, *, node: str | None = None) -> Info:
        """Record that the outcome is unknown. The process must not invoke anything afterwards."""
        return self._respond(Info, invocation, error=error, node=node)

    def annotate(
        self, name: str, f: str, value: Value | UnsetType = UNSET, *, node: str | None = None
    ) -> Info:
        """Record an event that no client produced, such as a fault, for display in reports."""
        self._reject_fork()
        with self._lock:
            if name in self._clients:
                raise ValueError(
                    f"{name} is already a client in this recorder; annotations need a different "
                    "name"
                )
            self._annotators.add(name)
            event = Info(
                index=self._index, time=self._next_time(), process=name, f=f, value=value, node=node
            )
            self._append(event)
        return event

    def mark(self, f: str, value: Value | UnsetType = UNSET, *, node: str | None = None) -> Info:
        """Record a fault or its end, such as `kill` or `restart`. Reports show it as a band."""
        return self.annotate(NEMESIS, f, value, node=node)

    def client(self, name: str | None = None) -> RecordedClient:
        """Return a new client for one thread or task. It manages its own process ID."""
        return RecordedClient(self, name)

    def new_process(self, name: str | None = None) -> int | str:
        """Return an unused process number, or an unused name that begins with `name`."""
        with self._lock:
            count = self._issued.get(name, 0)
            while True:
                count += 1
                process = count - 1 if name is None else name if count == 1 else f"{name}-{count}"
                is_taken = process in self._clients or process in self._annotators
                if not is_taken and process != NEMESIS:
                    break
            self._issued[name] = count
            self._clients.add(process)
            return process

    def close(self) -> None:
        """Close the file, if there is one. Calling this again has no effect."""
        if self._writer is not None:
            with self._lock:
                self._writer.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _respond[ResponseT: Response](
        self,
        kind: type[ResponseT],
        invocation: Invocation,
        value: Value | UnsetType = UNSET,
        *,
        error: Value = None,
        node: str | None,
        stamp: Stamp | None = None,
        pycall: PythonCall | None = None,
    ) -> ResponseT:
        value = self._snapshot(value)
        self._reject_fork()
        assert invocation.index is not None
        with self._lock:
            assert self._open.get(invocation.index) is invocation, (
                "the invocation is not in flight in this recorder"
            )
            response = kind(
                index=self._index,
                time=self._next_time(),
                process=invocation.process,
                f=invocation.f,
                value=value,
                key=invocation.key,
                session=invocation.session,
                seq=invocation.seq,
                node=invocation.node if node is None else node,
                error=error,
                stamp=stamp,
                pycall=pycall,
            )
            self._append(response)
            del self._open[invocation.index]
            assert invocation.process is not None
            if invocation.session is None or invocation.seq is None:
                del self._busy[invocation.process]
            if kind is Info:
                self._retired.add(invocation.process)
        return response

    def _check_process(self, process: int | str, f: str, *, is_numbered: bool) -> None:
        """Reject an invocation now if it would make the history invalid."""
        assert process not in self._retired, f"process {process} was retired by an info"
        if isinstance(process, str) and (process == NEMESIS or process in self._annotators):
            raise ValueError(
                f"{process} is a name for annotations in this recorder; a client needs a "
                "different name"
            )
        if not is_numbered and process in self._busy:
            raise ValueError(
                f"{describe_process(process)} invokes {f} while its {self._busy[process]} is "
                "still in flight; each thread or task needs its own process, which "
                "`recorder.client()` provides"
            )

    def _reject_fork(self) -> None:
        """Reject use from a forked process, which cannot see what other processes write."""
        if os.getpid() != self._process_id:
            raise RuntimeError(
                "this recorder belongs to the process that created it; open a recorder with a "
                "separate file in each process, and check the files with `gong check --together`"
            )

    def _snapshot(self, value: Value | UnsetType) -> Value | UnsetType:
        """Return a validated snapshot of `value`, which its owner may mutate later."""
        if value is UNSET:
            return UNSET
        if self._is_cbor:
            return snapshot_of(value)
        if type(value) is list and PLAIN.issuperset(map(type, value)):
            return value.copy()
        check_value(value)
        return deepcopy(value) if isinstance(value, (list, tuple, dict, frozendict)) else value

    def _next_time(self) -> int:
        return max(self._clock(), self._time + 1)

    def _append(self, event: Event) -> None:
        """Write `event`. If it cannot be encoded, raise before its index and time are used up."""
        if self._writer is not None:
            self._writer.append(event)
        if self._events is not None:
            self._events.append(event)
        assert event.time is not None
        self._time = event.time
        self._index += 1


class RecordedClient:
    """Records the operations of one client explicitly. Only one thread or task may use it.

    After an unknown outcome, the client continues under a new process ID. The old operation may
    still take effect concurrently with later ones, which a sequential process does not allow.
    """

    def __init__(self, recorder: Recorder, name: str | None) -> None:
        self._recorder = recorder
        self._name = name
        self.process = recorder.new_process(name)
        """The process ID for the next operation."""

    def operation(
        self,
        f: str,
        value: Value | UnsetType = UNSET,
        *,
        key: Value | UnsetType = UNSET,
        node: str | None = None,
    ) -> RecordedOperation:
        """Record an invocation. Use the result in a `with` block, and record the outcome in it."""
        invocation = self._recorder.invoke(self.process, f, value, key=key, node=node)
        return RecordedOperation(self, self._recorder, invocation)

    def retire(self) -> None:
        """Continue under a new process ID, as after an unknown outcome."""
        self.process = self._recorder.new_process(self._name)


class RecordedOperation:
    """An operation in flight. If its `with` block ends without an outcome, the outcome is unknown."""

    def __init__(self, client: RecordedClient, recorder: Recorder, invocation: Invocation) -> None:
        self._client = client
        self._recorder = recorder
        self._invocation = invocation
        self._is_answered = False

    def ok(self, value: Value | UnsetType = UNSET, *, stamp: Stamp | None = None) -> None:
        """Record that the operation took effect, with its result and the server's position for it."""
        self._recorder.ok(self._invocation, value, stamp=stamp)
        self._is_answered = True

    def fail(self, error: Value = None, *, stamp: Stamp | None = None) -> None:
        """Record that the operation certainly did not take effect, or the `MISMATCH` of a cas."""
        self._recorder.fail(self._invocation, error, stamp=stamp)
        self._is_answered = True

    def unknown(self, error: Value = None) -> None:
        """Record that the outcome is unknown, for example after a timeout."""
        self._recorder.info(self._invocation, error)
        self._is_answered = True
        self._client.retire()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if not self._is_answered:
            self.unknown(_UNANSWERED if error is None else repr(error))
