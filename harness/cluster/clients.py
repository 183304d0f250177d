"""Call an adapter's clients, one operation at a time, and record what they observe.

    the adapter's method                      recorded in the history
    returned                                  ok, with the result
    was a cas and returned false              fail, "mismatch": it counts as an observation
    raised a definite error                   fail: certainly not executed
    raised any other error                    info: unknown; the process is retired
    did not return in time                    info, likewise

The invocation is recorded just before the method is called and the response just after it returns,
in the calling thread. After an unknown outcome, the next operation has a new process number, and a new
client unless the reply was complete. `gong.harness.cluster.session` decides where the methods run.
"""

from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from inspect import isawaitable, iscoroutine, iscoroutinefunction
from threading import Lock  # noqa: TID251 - a call may return in its thread after a timeout
from typing import Final

import trio
from msgspec import UNSET

from gong.harness.cluster.interface import DEFECTS, Node, System
from gong.harness.cluster.run_keys import keys_of
from gong.harness.cluster.session import DualMethod, Session
from gong.harness.formatting.json_values import as_json_value
from gong.harness.timeline.client_errors import Tracebacks
from gong.harness.user_code import place_of, with_place
from gong.harness.virtual.client_stalls import client_task
from gong.harness.virtual.usage import as_client
from gong.harness.workloads import Request
from gong.history import MISMATCH, Info, Invocation, Ok, Recorder, Response
from gong.history.recording.stamps import Stamping, StampSlot
from gong.methods import signature_of

READS: Final = frozenset({"contains", "dequeue", "get", "peek", "poll", "pop", "read", "txn"})
"""Operations whose return value is recorded as their result."""

RETURNS_BOOLEAN: Final = frozenset({"acquire", "cas"})
"""Operations that must return a boolean that says whether they took effect."""

MAY_RETURN_BOOLEAN: Final = frozenset({"add", "release", "remove"})
"""Operations that may return such a boolean. None means that they took effect."""

HUNG_MAX: Final = 8
"""The number of calls of one client that may hang at once. While that many hang, the client's
further operations time out with an unknown outcome."""

PAUSE_S: Final = 0.05
"""The pause after a failure, so that a client does not retry a dead node in a tight loop."""

NO_ANSWER: Final = "no answer in time"
"""The error of an operation that has timed out."""

_JSON_ONLY: Final = (
    "a result must be a JSON value (None, a boolean, a finite number, a string, a list, or a "
    "dictionary with string keys)"
)

_REFUSAL_S: Final = 1.0
"""An error that takes longer is regarded as a driver's timeout, and not as the node's response."""


class Client:
    """A client of one node, which uses one process number at a time."""

    def __init__(
        self,
        system: System,
        node: Node,
        recorder: Recorder,
        *,
        number: int,
        concurrency: int,
        converts: bool = False,
    ) -> None:
        """`concurrency` is the number of clients.

        Process numbers grow by it, so they never collide. With `converts`, results such as UUIDs and
        bytes are stored as strings. A model might take those for wrong values.
        """
        self.system = system
        self.node = node
        self.recorder = recorder
        self.process = number
        """The process number of the next operation."""
        self.defects: list[str] = []
        """Descriptions of the adapter bugs that were observed, one for each type and place."""
        self._seen_defects: set[tuple[type, str | None]] = set()
        self.tracebacks = Tracebacks()
        """Formatting a traceback is slow, so the clients of a run share this."""
        self.converts: Final = converts
        self.last_error: BaseException | None = None
        """What the latest operation has raised."""
        self.last_failure: Response | None = None
        """The latest response that was an error or a timeout."""
        self.pause_s: float = PAUSE_S
        """The pause after a failure."""
        self.refusals = 0
        """The number of operations that the node promptly answered with an error."""
        self.keys: Final = keys_of(system, node)
        self._concurrency = concurrency
        self._has_success = False
        # Each client has its own limiter instead of sharing Trio's 40 threads, so that a client
        # that hangs cannot block the others.
        self.threads: Final = trio.CapacityLimiter(HUNG_MAX)
        self._session: Session | None = None

    def with_recorder(self, recorder: Recorder) -> Client:
        """Return a new client of the same node whose operations go to another recorder."""
        return Client(
            self.system,
            self.node,
            recorder,
            number=self.process,
            concurrency=self._concurrency,
            converts=self.converts,
        )

    async def perform(self, request: Request) -> Response:
        """Perform one operation and record it."""
        if not self.system.cas_creates_keys and request.f == "cas" and request.value[0] is None:
            request = replace(request, f="put", value=request.value[1])
        call, began = _Call(self, request), trio.current_time()
        with trio.move_on_after(self.system.operation_timeout_s):
            await call.ask()
        response, self.last_error = call.end(), call.error
        kind = type(self._session and self._session.made)
        is_prompt = trio.current_time() - began < getattr(kind, "_refusal_s", _REFUSAL_S)
        if is_prompt and _is_refusal(call.error):
            self.refusals += 1
        self._has_success |= isinstance(response, Ok)
        if isinstance(response, Info):
            self.retire_process()
            # Followers may refuse most requests, and a new client needs a new thread.
            if not isinstance(call.error, getattr(kind, "_complete_errors", ())):
                await self.close()
        if not isinstance(response, Ok) and response.error != MISMATCH:
            self.last_failure = response
            await trio.sleep(self.pause_s)
        return response

    def retire_process(self) -> None:
        """Go on with a new process number, because the last operation may still take effect."""
        self._has_success = False
        self.process += self._concurrency

    async def session(self) -> Session:
        """Return the open session. If there is none, create the adapter's client first."""
        if self._session is not None and self._session.made is not None:
            return self._session
        if self._session is not None and self._session.is_blocked:
            await self.close()  # otherwise a session that could not be opened tries again
        if self._has_success:  # a new connection is a new session, so it must be a new process
            self.process, self._has_success = self.process + self._concurrency, False
        self._session = self._session or Session(self.system, self.node, self.threads)
        await self._session.open()
        return self._session

    async def methods(self) -> set[str]:
        """Create the adapter's client and return the names of its public methods."""
        return (await self.session()).methods()

    async def close(self) -> None:
        """Close the adapter's client, if there is one. The next operation creates a new one."""
        session, self._session = self._session, None
        if session is None:
            return
        try:
            await session.close()
        except Exception as error:
            self.note(error)

    def note(self, error: BaseException, method: object = None) -> None:
        """Remember the error if it indicates a bug in the adapter."""
        if isinstance(error, DEFECTS) and not self.system.is_definite(error):
            defect = type(error), place_of(error)  # the message may differ in each call
            if defect not in self._seen_defects:
                self._seen_defects.add(defect)
                self.defects.append(with_place(error, method))


@asynccontextmanager
async def closing_all(clients: Iterable[Client]) -> AsyncIterator[None]:
    """Close the clients after the block, even if it is cancelled."""
    try:
        yield
    finally:
        with trio.CancelScope(shield=True):  # each close takes at most a second
            async with trio.open_nursery() as closing:
                for client in clients:
                    closing.start_soon(client.close)


def _takes(method: Callable[..., object], arguments: tuple[object, ...]) -> bool:
    try:
        signature_of(method).bind(*arguments)
    except TypeError, ValueError:  # ValueError: it has no signature
        return False
    return True


class _Call:
    """One operation. A result or an error that arrives after the timeout is ignored."""

    def __init__(self, client: Client, request: Request) -> None:
        self._client = client
        self._request = request
        self._arguments = (client.keys.request(request) if client.keys else request).arguments
        self.error: BaseException | None = None
        self._session: Session | None = None
        self._lock = Lock()
        self._slot = StampSlot()
        self._invocation: Invocation | None = None
        self._response: Response | None = None

    async def ask(self) -> None:
        """Call the adapter's client, which is created first if necessary."""
        try:
            session = self._session = await self._client.session()
        except Exception as error:
            self._fail(error, is_connected=False)
            return
        try:
            session.begin_operation()
            method = getattr(session.made, self._request.method or self._request.f)
            if isinstance(method, DualMethod):
                await as_client(self._await(method.on_trio))
            elif iscoroutinefunction(method):
                await session.on_loop(partial(self._await, method))
            else:
                await session.in_thread(partial(self._call, method))
        except Exception as error:
            self._fail(error)

    def _call(self, method: Callable[..., object]) -> None:
        if self._begin():
            with Stamping(self._slot):
                self._answer(method(*self._arguments_for(method)))

    async def _await(self, method: Callable[..., Awaitable[object]]) -> None:
        if self._begin():
            with Stamping(self._slot):
                self._answer(await client_task(method(*self._arguments_for(method))))

    def _arguments_for(self, method: Callable[..., object]) -> tuple[object, ...]:
        """Spread a list over the parameters of a method that needs several, as a class model's does."""
        whole = self._arguments
        if not whole or not isinstance(whole[-1], list | tuple) or self._request.method is None:
            return whole
        spread = (*whole[:-1], *whole[-1])
        return spread if not _takes(method, whole) and _takes(method, spread) else whole

    def end(self) -> Response:
        """Return the response. If there is none yet, record an unknown outcome."""
        self._begin()
        return self._respond(self._client.recorder.info, NO_ANSWER)

    def _begin(self) -> bool:
        """Record the invocation once, and return whether the request may still be sent."""
        client, request = self._client, self._request
        with self._lock:
            if self._invocation is None:
                is_routed = self._session is not None and self._session.reports_node
                self._invocation = client.recorder.invoke(
                    client.process,
                    request.f,
                    UNSET if request.value is None else request.value,
                    key=UNSET if request.key is None else request.key,
                    node=None if is_routed else client.node.name,
                )
            return self._response is None

    def _fail(self, error: BaseException, *, is_connected: bool = True) -> None:
        """Record an error. If no client could be created, nothing was sent, so it is definite."""
        client, said = self._client, f"{type(error).__name__}: {error}"
        if not self._begin():
            return
        self.error = error
        kind = type(self._session and self._session.made)
        client.note(error, getattr(kind, self._request.method or self._request.f, None))
        client.tracebacks.add(said, self._request.key, error)
        write = client.recorder.info
        if not is_connected or (self._session and self._session.is_refused_by(error)):
            write = client.recorder.fail  # type: ignore[assignment]
        self._respond(write, said)

    def _answer(self, answer: object) -> None:
        recorder, request, stamp = self._client.recorder, self._request, self._slot.stamp
        if self._client.keys:
            answer = self._client.keys.answer(request, answer)
        if problem := _invalid_result(request, answer):
            if iscoroutine(answer):
                answer.close()  # avoids Python's "never awaited" warning
            self._fail(TypeError(problem))
        elif request.f == "cas" and not answer:
            self._respond(partial(recorder.fail, stamp=stamp), MISMATCH)
        else:
            says = (
                isinstance(answer, bool)
                and request.f in RETURNS_BOOLEAN | MAY_RETURN_BOOLEAN
                and request.f != "cas"
            )
            is_result = request.f in READS or says or request.method is not None
            result = answer if is_result else request.value
            try:
                self._respond(
                    partial(recorder.ok, stamp=stamp),
                    as_json_value(result) if self._client.converts else result,
                )
            # A history cannot store this value; the operation is still in flight.
            except (TypeError, ValueError) as why:
                rule = _JSON_ONLY if isinstance(why, TypeError) else why
                self._fail(TypeError(f"{request.f} returned {answer!r:.200}: {rule}"))

    def _respond(self, write: Callable[..., Response], content: object) -> Response:
        """Record the response, unless the timeout or the call has already recorded one."""
        with self._lock:
            assert self._invocation is not None
            if self._response is None:
                self._response = write(self._invocation, content, node=self._served_by())
            return self._response

    def _served_by(self) -> str | None:
        try:
            return None if self._session is None else self._session.served_by()
        except TypeError as error:  # a bug in the adapter, which does not change the outcome
            self._client.note(error)
            return None


def _is_refusal(error: BaseException | None) -> bool:
    """Return whether the error can be a server's response, such as "not the primary"."""
    return error is not None and not isinstance(error, (ConnectionError, TimeoutError, *DEFECTS))


def _invalid_result(request: Request, answer: object) -> str:
    """Describe what is wrong with a method's return value, or return "" if it is valid."""
    f = request.method or request.f
    if isawaitable(answer):
        return f"{f} returned an awaitable: declare the method with `async def`"
    if (
        request.method
        or f in READS
        or (isinstance(answer, bool) and f in RETURNS_BOOLEAN | MAY_RETURN_BOOLEAN)
    ):
        return ""
    if f in RETURNS_BOOLEAN:
        return f"{f} returned {answer!r}, but must return True or False: whether it took effect"
    if f in MAY_RETURN_BOOLEAN and answer is not None:
        return f"{f} returned {answer!r}, but must return True, False or None"
    if answer is False and f != "delete":  # delete may return False for an absent key
        return f"{f} returned False: raise an exception if the operation did not take effect"
    return ""
