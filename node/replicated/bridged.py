"""A member for asyncio and for blocking code.

Arguments are encoded in the caller's thread. As under Trio, a call therefore has the values that they
had when it began, even if another task then changes them.
"""

from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from functools import partial, wraps
from typing import Any, Concatenate

from gong.node.bridge import Blocking, Opening, Proxy, blocking_form
from gong.node.bridge.callers import BlockingCaller
from gong.node.bridge.proxies import for_caller
from gong.node.bridge.thread import CallbackJob, TrioThread
from gong.node.outcomes import Indeterminate, Rejected
from gong.node.replicated.caller import Call
from gong.node.replicated.calls import Calls
from gong.node.replicated.member import Callee, Lead, Member
from gong.node.replicated.methods import BlockingMethods, Methods


def bridged_methods(
    calls: Calls, perform: Callable[..., Awaitable[bytes]], thread: TrioThread
) -> dict[str, Any]:
    """Return the attributes of a `Callee` for a proxy. `perform` may await only `thread`."""
    kind = BlockingMethods if isinstance(thread.caller, BlockingCaller) else Methods
    methods = kind(calls, perform)
    vars(methods).update({name: for_caller(f, thread) for name, f in vars(methods).items()})
    return {"object": methods, "call": for_caller(Callee(calls, perform).call, thread)}


class _MemberProxy(Proxy):
    def __init__(self, member: Member, thread: TrioThread) -> None:
        super().__init__(member, thread)
        host = member._host  # noqa: SLF001 - this stands in for the member

        async def perform(body: bytes, *, is_read: bool) -> bytes:
            thread.caller.check()
            done = thread.caller.signal()
            call = Call(body, is_read, partial(thread.finish, done))
            start = partial(host.start, call)
            withdraw = partial(host.withdraw, call)
            await thread.call(CallbackJob(start, withdraw, done))
            return call.result()

        vars(self).update(bridged_methods(host.calls, perform, thread))


class BlockingMember[T](_MemberProxy, Blocking):
    """A `Member` whose methods block, created by `with open_replicated(...)`."""

    me: int
    leader: int | None
    version: int
    alarm: str | None
    object: T
    call: Callable[..., Any]
    backup = blocking_form(Member.backup)
    remove_member = blocking_form(Member.remove_member)
    changed = blocking_form(Member.changed)
    leading: Callable[[], AbstractContextManager[Lead]]


def bridged_member[**P, T](
    function: Callable[Concatenate[type, P], AbstractAsyncContextManager[Member]],
) -> Callable[Concatenate[type[T], P], Opening[Member, BlockingMember[T]]]:
    """Like `gong.node.bridge.bridged`, but `BlockingMember.object` gets the type of the class."""

    @wraps(function)
    def opening(*arguments: Any, **named: Any) -> Opening[Member, BlockingMember[T]]:  # noqa: ANN401
        manager = function(*arguments, **named)
        return Opening(manager, "member", BlockingMember, Rejected, Indeterminate, _MemberProxy)

    return opening
