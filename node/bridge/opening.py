"""A context manager for `async with` under Trio or asyncio, and for a plain `with`."""

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from functools import wraps
from types import TracebackType
from typing import cast

import trio

from gong.node.bridge.blocks import OutermostBlock
from gong.node.bridge.callers import BlockingCaller, Caller, finish
from gong.node.bridge.proxies import Blocking, Proxy
from gong.node.bridge.thread import TrioThread
lazy from gong.node.bridge.asyncio_caller import AsyncioCaller


@dataclass(eq=False)
class Opening[T, BlockingT: Blocking]:
    """Opens an object once: with `async with` under Trio or asyncio, or with a plain `with`."""

    manager: AbstractAsyncContextManager[T]
    name: str
    """What messages call the object."""
    blocking: type[BlockingT]
    """The proxy for blocking code, which declares the types of its methods."""
    closed: type[Exception]
    """The error of a call after the end of the block."""
    cut_short: type[Exception]
    """The error of a call that the end of the block has cancelled."""
    proxy: type[Proxy] = Proxy
    """The proxy for asyncio."""
    _block: OutermostBlock | None = field(default=None, init=False)

    async def __aenter__(self) -> T:
        if trio.lowlevel.in_trio_task():
            return await self.manager.__aenter__()
        return cast("T", await self._enter(AsyncioCaller(), self.proxy))

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> bool | None:
        if self._block is None:
            return await self.manager.__aexit__(kind, error, traceback)
        return await self._block.exit(error)

    def __enter__(self) -> BlockingT:
        return finish(self._enter(BlockingCaller(), self.blocking))

    def __exit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        assert self._block is not None
        finish(self._block.exit(error))

    async def _enter[ProxyT: Proxy](self, caller: Caller, proxy: type[ProxyT]) -> ProxyT:
        if self._block is not None:
            raise RuntimeError(f"this {self.name} has already been opened")
        thread = TrioThread(self.name, caller, closed=self.closed, cut_short=self.cut_short)
        self._block = OutermostBlock(self.manager, thread)
        value = await self._block.enter()
        try:
            return proxy(value, thread)
        except BaseException:  # such as Ctrl-C
            await self._block.abort()
            raise


def bridged[BlockingT: Blocking, **P, T](
    name: str, blocking: type[BlockingT], *, closed: type[Exception], cut_short: type[Exception]
) -> Callable[[Callable[P, AbstractAsyncContextManager[T]]], Callable[P, Opening[T, BlockingT]]]:
    """Make a function that returns a context manager for Trio return an `Opening` instead."""

    def decorate(
        function: Callable[P, AbstractAsyncContextManager[T]],
    ) -> Callable[P, Opening[T, BlockingT]]:
        @wraps(function)
        def opening(*arguments: P.args, **named: P.kwargs) -> Opening[T, BlockingT]:
            return Opening(function(*arguments, **named), name, blocking, closed, cut_short)

        return opening

    return decorate
