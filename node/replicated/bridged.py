"""A member for asyncio and for blocking code.

Arguments are encoded in the caller's thread. As under Trio, a call therefore has the values that they
had when it began, even if another task then changes them.
"""

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from functools import partial, wraps
from typing import Any, Concatenate, Generic, ParamSpec, TypeVar

from gong.node.bridge import Blocking, Opening, Proxy, blocking_form
from gong.node.bridge.proxies import for_caller
from gong.node.bridge.thread import TrioThread
from gong.node.outcomes import Indeterminate, Rejected
from gong.node.replicated.member import Lead, Member, Methods

P = ParamSpec("P")
T = TypeVar("T")


class _MemberProxy(Proxy):
    def __init__(self, member: Member, thread: TrioThread) -> None:
        super().__init__(member, thread)
        host = member._host  # noqa: SLF001 - this stands in for the member

        async def perform(body: bytes, *, is_read: bool) -> bytes:
            outcome: bytes = await thread.call(
                thread.job(partial(host.perform, body, is_read=is_read))
            )
            return outcome

        local = Member(host, member.me)
        local.object = Methods(host.calls, perform)
        methods = Methods(host.calls, perform)
        vars(methods).update({name: for_caller(f, thread) for name, f in vars(methods).items()})
        vars(self).update(object=methods, call=for_caller(local.call, thread))


class BlockingMember(_MemberProxy, Blocking, Generic[T]):
    """A `Member` whose methods block, created by `with open_replicated(...)`."""

    me: int
    leader: int | None
    version: int
    object: T
    call: Callable[..., Any]
    changed = blocking_form(Member.changed)
    leading: Callable[[], AbstractContextManager[Lead]]


def bridged_member(
    function: Callable[Concatenate[type, P], AbstractAsyncContextManager[Member]],
) -> Callable[Concatenate[type[T], P], Opening[Member, BlockingMember[T]]]:
    """Like `gong.node.bridge.bridged`, but `BlockingMember.object` gets the type of the class."""

    @wraps(function)
    def opening(*arguments: Any, **named: Any) -> Opening[Member, BlockingMember[T]]:  # noqa: ANN401
        manager = function(*arguments, **named)
        return Opening(manager, "member", BlockingMember, Rejected, Indeterminate, _MemberProxy)

    return opening
