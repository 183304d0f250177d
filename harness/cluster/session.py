"""The lifetime of one client of an adapter: where it is created, called and closed.

Many libraries tie a connection to the thread that opened it. Each session therefore has a thread of
its own, which makes all the blocking calls in order. If a call hangs, the client is closed on that
thread when the call ends. Only an adapter that is `interruptible` has its client closed earlier,
from another thread. Async methods run on the adapter's event loop, and are cancelled instead.
"""

from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from functools import partial
from inspect import getattr_static, isawaitable, iscoroutinefunction
from queue import SimpleQueue
from typing import Any, Final

import trio

from gong.harness.cluster.async_library import needs_asyncio, uses_asyncio
from gong.harness.cluster.calling import ask, on_loop, result_of
from gong.harness.cluster.interface import Node, System
from gong.harness.user_code import with_place
from gong.harness.virtual.client_stalls import client_thread, release_threads
from gong.harness.virtual.usage import as_client

CLOSE_TIMEOUT_S: Final = 1.0
_ABSENT = sentinel("_ABSENT")


class TracksOperations:
    """The base class of clients that must know where one operation ends and the next begins."""

    def _begin_operation(self) -> None:
        """Forget the previous operation."""

    def _had_effect_before(self, error: BaseException) -> bool:
        """Return whether the operation may have had an effect although `error` is definite."""
        return False


class DualMethod(partial[Any]):
    """A client's blocking method. A run calls its equivalent `on_trio`, which needs no thread."""

    on_trio: Callable[..., Awaitable[Any]]


class Session:
    """One client of an adapter. A session is opened once, and its owner must close it."""

    def __init__(
        self, system: System, node: Node, threads: trio.CapacityLimiter | None = None
    ) -> None:
        """The session's thread holds a token of `threads` until its last call has ended."""
        self.system = system
        self.node = node
        self.made: Any = None
        """The object that the adapter's `client` returned, or None until it has returned."""
        self._threads = threads or trio.CapacityLimiter(1)
        self._jobs: SimpleQueue[Callable[[], None] | None] | None = None
        """The calls for the thread, if it has been started. None ends the thread. The queue is
        short, because each caller waits for its call."""
        self._last: Future[Any] | None = None
        """The last call that was given to the thread."""
        self._is_on_loop = False
        """Whether the client has run on an event loop."""

    async def open(self) -> None:
        """Create the adapter's client."""
        make = self.system.client

        def create() -> None:
            self.made = make(self.node)

        async def create_on_loop() -> None:
            made = make(self.node)
            self.made = await made if isawaitable(made) else made

        if iscoroutinefunction(make):
            await self.on_loop(create_on_loop)
            return
        try:
            await self.in_thread(create)
        except RuntimeError as error:
            # Some constructors, such as that of aiohttp's session, need a running loop.
            if not needs_asyncio(error):
                raise
            await self.on_loop(create_on_loop)

    def begin_operation(self) -> None:
        """Tell the client that the next call is a new operation, if it wants to know."""
        if isinstance(self.made, TracksOperations):
            self.made._begin_operation()  # noqa: SLF001 - a public method would be an operation

    def is_refused_by(self, error: BaseException) -> bool:
        """Return whether this error proves that the whole current operation had no effect."""
        made = self.made
        if isinstance(made, TracksOperations) and made._had_effect_before(error):  # noqa: SLF001
            return False
        return self.system.is_definite(error)

    def methods(self) -> set[str]:
        """Return the names of the client's public methods."""
        return {
            name
            for name in dir(self.made)
            if not name.startswith("_") and callable(getattr(self.made, name, None))
        }

    @property
    def reports_node(self) -> bool:
        """Whether the client has the attribute `served_by`, because it chooses its own node."""
        # A static look-up, because the `__getattr__` of an RPC proxy would invent the attribute.
        return getattr_static(self.made, "served_by", _ABSENT) is not _ABSENT

    def served_by(self) -> str | None:
        """Return the name of the node that received the latest request, or None if it is unknown.

        Raises TypeError if the client's `served_by` is invalid.
        """
        if not self.reports_node:
            return self.node.name
        try:
            node = self.made.served_by
        except Exception as error:
            raise TypeError(f"served_by raised {with_place(error)}") from error
        if isinstance(node, str) and ":" in node:
            node = self.node.find(node) or node
        if node is None or isinstance(node, str):
            return node or None
        if isinstance(node, Node):
            return node.name
        raise TypeError(
            f"served_by must be a Node, a node's name or None, not of type {type(node).__name__}"
        )

    async def call(self, f: str, /, *arguments: object, **named: object) -> Any:  # noqa: ANN401
        """Call a method of the client, and return its result."""
        method = getattr(self.made, f)
        run = self.on_loop if iscoroutinefunction(method) else self.in_thread
        return await run(partial(method, *arguments, **named))

    async def on_loop[T](self, call: Callable[[], Awaitable[T]]) -> T:
        """Await `call()` on the adapter's event loop."""
        self._is_on_loop = True
        return await as_client(on_loop(self.system, call))

    async def in_thread[T](self, call: Callable[[], T]) -> T:
        """Run `call` on the session's thread. If this is cancelled, a running call goes on."""
        return await result_of(self.submit(call))

    def submit[T](self, call: Callable[[], T]) -> Future[T]:
        """Queue a call for the session's thread. This must be called from Trio."""
        future: Future[T] = Future()

        def job() -> None:
            if future.set_running_or_notify_cancel():
                try:
                    future.set_result(call())
                except BaseException as error:
                    future.set_exception(error)

        if self._jobs is None:
            self._jobs = SimpleQueue()
            # A system task, because a hanging call may outlive every task that uses the session.
            trio.lowlevel.spawn_system_task(_serve, self._jobs, self._threads)
        self._jobs.put(job)
        self._last = future
        return future

    @property
    def is_blocked(self) -> bool:
        """Whether a blocking call is running."""
        return self._last is not None and self._last.running()

    async def close(self) -> None:
        """Close the client and end the thread, within CLOSE_TIMEOUT_S, even if cancelled.

        Raises the error of the client's `close`, unless that runs only after this has returned.
        """
        try:
            with trio.move_on_after(CLOSE_TIMEOUT_S, shield=True):
                await self.close_client()
        finally:
            if self._jobs is not None:
                self._jobs.put(None)
                self._jobs = None

    async def close_client(self) -> None:
        """Call the client's `close` or `aclose`, if it has one, wherever that is safe."""
        close = _close_of(self.made)
        if iscoroutinefunction(close) or (self._is_on_loop and uses_asyncio(self.system)):
            await self.on_loop(self._close_on_loop)
        elif self.is_blocked and self.system.interruptible and close is not None:
            # A stalled thread would read later, when its descriptor may belong to another client.
            release_threads()
            await ask(close)
        elif self.is_blocked:
            self.submit(self._call_close)
        elif self.made is not None and isawaitable(
            closing := await self.in_thread(self._call_close)
        ):
            await self.on_loop(lambda: closing)

    def _call_close(self) -> object:
        # The client is looked up only now, because the call that blocked may have created it.
        close = _close_of(self.made)
        return None if close is None else close()

    async def _close_on_loop(self) -> None:
        if isawaitable(closing := self._call_close()):
            await closing


def _close_of(made: object) -> Callable[[], Any] | None:
    return getattr(made, "close", None) or getattr(made, "aclose", None)


async def _serve(
    jobs: SimpleQueue[Callable[[], None] | None], threads: trio.CapacityLimiter
) -> None:
    """Run the jobs on one thread, until None arrives or the Trio run ends."""

    def run_all() -> None:
        with client_thread():
            while (job := jobs.get()) is not None:
                job()

    try:
        await trio.to_thread.run_sync(run_all, abandon_on_cancel=True, limiter=threads)
    finally:
        jobs.put(None)
