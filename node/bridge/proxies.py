"""Proxies, which pass the calls of asyncio or blocking code to objects in a Trio thread."""

# ruff: noqa: ANN401 - any value may cross between the threads

from collections.abc import AsyncIterator, Awaitable, Callable, Generator
from contextlib import AbstractAsyncContextManager, AbstractContextManager, asynccontextmanager
from functools import partial, wraps
from inspect import iscoroutinefunction, isroutine
from typing import TYPE_CHECKING, Any, Concatenate, Self

import trio

from gong.node.bridge.blocks import Block
from gong.node.bridge.callers import BlockingCaller, finish
from gong.node.bridge.thread import Job, TrioThread


class Owned:
    """Marks a class that needs a proxy when a block or an ordinary method returns it.

    Other threads read its attributes and properties directly, so those must not call Trio. If it is
    awaitable, it also needs `is_done` and `result()`.
    """

    __slots__ = ()


class Proxy:
    """Has the attributes of its target. For a blocking caller, async methods are ordinary ones."""

    _target: Any
    _thread: TrioThread

    def __init__(self, target: object, thread: TrioThread) -> None:
        vars(self).update(_target=target, _thread=thread)

    if not TYPE_CHECKING:  # a type checker should know only what a subclass declares

        def __getattr__(self, name: str) -> Any:
            if name.startswith("__"):
                raise AttributeError(name)
            value = getattr(self._target, name)
            if isroutine(value):
                method = vars(self)[name] = _method(value, self._thread)
                return method
            return value

        def __setattr__(self, name: str, value: object) -> None:
            vars(self).pop(name, None)
            setattr(self._target, name, value)

    def __dir__(self) -> list[str]:
        return [*{*dir(type(self)), *dir(self._target)}]

    def __repr__(self) -> str:
        return f"<proxy of {self._target!r}>"


class Blocking(Proxy):
    """The value of a plain `with` block. Any number of threads may share it."""

    def sleep(self, seconds: float) -> None:
        """Like `time.sleep`, but a failure, a timeout or the loss of the lead ends it at once."""
        _method(trio.sleep, self._thread)(seconds)

    def timeout(self, seconds: float) -> AbstractContextManager[None]:
        """Return a block whose calls are cancelled after this time. It then raises TimeoutError."""
        return _BlockingManager(_timeout(seconds), self._thread)


def blocking_form[**P, T](
    method: Callable[Concatenate[Any, P], Awaitable[T]],
) -> Callable[Concatenate[Any, P], T]:
    """Declare an async method of the target in a subclass of `Proxy`, with its blocking type."""
    declared: Callable[..., Any] = same_form(method)
    return declared


def same_form[**P, T](method: Callable[Concatenate[Any, P], T]) -> Callable[Concatenate[Any, P], T]:
    """Declare an ordinary method of the target in a subclass of `Proxy`."""

    @wraps(method)
    def forward(proxy: Any, /, *arguments: P.args, **named: P.kwargs) -> Any:
        return proxy.__getattr__(method.__name__)(*arguments, **named)

    return forward


@asynccontextmanager
async def _timeout(seconds: float) -> AsyncIterator[None]:
    with trio.move_on_after(seconds) as scope:
        yield
    if scope.cancelled_caught:
        raise TimeoutError(f"the block took more than {seconds} s")


def _method(function: Callable[..., Any], thread: TrioThread) -> Callable[..., Any]:
    async def awaiting(*arguments: object, **named: object) -> Any:
        return await thread.call(thread.job(partial(function, *arguments, **named)))

    def plain(*arguments: object, **named: object) -> Any:
        return _exported(thread.call_plain(partial(function, *arguments, **named)), thread)

    if not iscoroutinefunction(function):
        return wraps(function)(plain)
    return for_caller(wraps(function)(awaiting), thread)


def for_caller(function: Callable[..., Any], thread: TrioThread) -> Callable[..., Any]:
    """Return an async function that awaits only `thread`, in the form that the caller needs."""

    @wraps(function)
    def blocking(*arguments: object, **named: object) -> Any:
        return finish(function(*arguments, **named))

    return blocking if isinstance(thread.caller, BlockingCaller) else function


def _exported(value: object, thread: TrioThread) -> Any:
    """Return a value from the Trio thread in the form in which the caller can use it."""
    blocks = isinstance(thread.caller, BlockingCaller)
    if isinstance(value, AsyncIterator):
        return (_BlockingIterator if blocks else _Iterator)(value, thread)
    if isinstance(value, AbstractAsyncContextManager):
        return (_BlockingManager if blocks else _Manager)(value, thread)
    if not isinstance(value, Owned):
        return value
    if isinstance(value, Awaitable):
        return (_BlockingHandle if blocks else _Handle)(value, thread)
    return Proxy(value, thread)


async def _result_of(handle: Any, thread: TrioThread) -> Any:
    if handle.is_done:  # the thread may have ended
        return handle.result()
    return await thread.call(thread.job(lambda: handle))


class _Handle(Proxy):
    def __await__(self) -> Generator[Any, Any, Any]:
        return _result_of(self._target, self._thread).__await__()


class _BlockingHandle(Proxy):
    def result(self) -> Any:
        return finish(_result_of(self._target, self._thread))


class _Iterator:
    def __init__(self, target: AsyncIterator[Any], thread: TrioThread) -> None:
        self._target = target
        self._thread = thread
        self._last: Job | None = None

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Any:
        if (last := self._last) is not None and last.is_cancelled:
            # The cancellation may have come too late. The item must not be lost then.
            await last.done.wait()
            self._last = None
            if not last.scope.cancelled_caught:
                return last.result()
        self._last = self._thread.job(self._target.__anext__)
        return await self._thread.call(self._last)


class _BlockingIterator:
    def __init__(self, target: AsyncIterator[Any], thread: TrioThread) -> None:
        self._items = _Iterator(target, thread)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Any:
        try:
            return finish(self._items.__anext__())
        except StopAsyncIteration:
            raise StopIteration from None


class _Manager:
    def __init__(self, target: AbstractAsyncContextManager[Any], thread: TrioThread) -> None:
        self._target = target
        self._thread = thread

    async def __aenter__(self) -> Any:
        self._block = Block(self._target, self._thread)
        return _exported(await self._block.enter(), self._thread)

    async def __aexit__(self, _kind: object, error: BaseException | None, _trace: object) -> bool:
        return await self._block.exit(error)


class _BlockingManager:
    def __init__(self, target: AbstractAsyncContextManager[Any], thread: TrioThread) -> None:
        self._manager = _Manager(target, thread)

    def __enter__(self) -> Any:
        return finish(self._manager.__aenter__())

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> bool:
        return finish(self._manager.__aexit__(kind, error, trace))
