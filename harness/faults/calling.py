"""Call the methods of a fault, whether they block or are written for Trio or asyncio."""

import ast
import asyncio  # noqa: TID251 - a user's fault may be written for asyncio
from collections.abc import Callable
from functools import partial
from inspect import isawaitable, iscoroutinefunction
from typing import Any

import trio

from gong.checker.user_code import place_at
from gong.harness.faults.control import ClusterControl, NodeClient
from gong.harness.user_code import syntax_of


def missing_await(method: Callable[..., Any]) -> str | None:
    """Return the place where an async method discards a call to the cluster, which never runs."""
    syntax = syntax_of(method)
    if isinstance(syntax, ast.AsyncFunctionDef) and len(syntax.args.args) > 1:
        for node in ast.walk(syntax):
            if isinstance(node, ast.Expr) and _is_async_call(node.value, syntax.args.args[1].arg):
                return place_at(method.__code__.co_filename, node.lineno)
    return None


def _is_async_call(node: ast.expr, cluster: str) -> bool:
    match node:
        case ast.Call(ast.Attribute(ast.Name(owner), name)):
            return owner == cluster and iscoroutinefunction(getattr(ClusterControl, name, None))
        case ast.Call(ast.Attribute(ast.Call(ast.Attribute(ast.Name(owner), "client")))):
            return owner == cluster
        case _:
            return False


async def call(method: Callable[..., Any], cluster: ClusterControl, *arguments: object) -> None:
    """Call a method of a fault. Unless it is written for Trio, it runs in a thread.

    A thread cannot be cancelled, so it is abandoned, and its later calls to the cluster fail.
    """
    is_async = iscoroutinefunction(method)
    imported = getattr(method, "__globals__", ())
    if is_async and ("trio" in imported or "asyncio" not in imported):
        await method(cluster, *arguments)
        return
    bridge = _Bridge(is_async=is_async)

    def run() -> None:
        result = method(_Proxy(cluster, bridge), *arguments)
        if is_async:
            asyncio.run(result)

    try:
        # A private limiter, because hanging clients may have used up Trio's.
        await trio.to_thread.run_sync(run, abandon_on_cancel=True, limiter=trio.CapacityLimiter(1))
    finally:
        bridge.close()


class _Bridge:
    """Runs another thread's calls on Trio, until it is closed."""

    def __init__(self, *, is_async: bool) -> None:
        self._is_async = is_async
        self._token = trio.lowlevel.current_trio_token()
        self._calls: set[trio.CancelScope] = set()
        self._is_closed = False

    def call(self, method: Callable[..., object], /, *arguments: object, **named: object) -> object:
        bound = partial(method, *arguments, **named)
        run = partial(trio.from_thread.run, self._on_trio, bound, trio_token=self._token)
        return asyncio.to_thread(run) if self._is_async and iscoroutinefunction(method) else run()

    async def _on_trio(self, bound: Callable[[], object]) -> object:
        with trio.CancelScope() as scope:
            self._calls.add(scope)
            try:
                if not self._is_closed:
                    result = bound()
                    if isinstance(result, NodeClient):
                        return _Proxy(result, self)
                    return await result if isawaitable(result) else result
            finally:
                self._calls.remove(scope)
        raise RuntimeError("the method that received this cluster is over")

    def close(self) -> None:
        self._is_closed = True
        for scope in self._calls:
            scope.cancel()


class _Proxy:
    """Offers the methods of an object to another thread."""

    __slots__ = ("_bridge", "_inner")

    def __init__(self, inner: object, bridge: _Bridge) -> None:
        self._inner, self._bridge = inner, bridge

    def __getattr__(self, name: str) -> object:
        member = getattr(self._inner, name)
        return partial(self._bridge.call, member) if callable(member) else member
