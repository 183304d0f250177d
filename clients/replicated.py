"""Call a replicated object from a process that is not one of its members.

    client.object.book("1A") ── encoded call ──▶ Client ──▶ the leader ──▶ encoded outcome

`Client` finds the leader, and repeats a call in its session until it has an outcome.
"""

from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from functools import partial, wraps
from pathlib import Path
from random import Random
from typing import Any, Concatenate, Final

import trio

from gong.clients.client import Client, parse_addresses
from gong.clients.errors import Indeterminate, Rejected
from gong.clients.layout import Found
from gong.clients.trust import Trust
from gong.node.bridge import Blocking, Opening, Proxy
from gong.node.bridge.thread import TrioThread
from gong.node.embedded.arguments import check_name, check_timeout
from gong.node.errors import ConfigError, NotEncodable
from gong.node.protocols.registry import OBJECT_PROTOCOL
from gong.node.replicated.bridged import bridged_methods
from gong.node.replicated.calls import Calls
from gong.node.replicated.machine import RESULT_TOO_LARGE
from gong.node.replicated.member import Callee
from gong.node.settings import Tls
from gong.node.tls.credentials import Files

__all__ = ["BlockingObjectClient", "ObjectClient", "connect_replicated"]

_RETRY_MARGIN_S: Final = 0.5
"""Enough for a response from a busy member."""


class _Connection(Client):
    """A client that sends nothing to a key-value store, which would take any bytes into its log."""

    _is_closed = False

    def close(self) -> None:
        self._is_closed = True

    def _use(self, found: Found) -> None:
        if found.protocol != OBJECT_PROTOCOL:
            raise Rejected(
                f"the cluster {found.cluster!r} is a key-value store, not a replicated object;"
                " use gong.open_client"
            )
        [given] = self._addresses
        super()._use(found)
        [shard] = self._shards
        # During a deployment, a call of a new method is refused for all of its time.
        shard.retry_margin_s = min(self._timeout_s / 4, _RETRY_MARGIN_S)
        self._connections.start_soon(shard.follow_members, given)

    async def perform(self, body: bytes, *, is_read: bool) -> bytes:
        if self._is_closed:
            await trio.lowlevel.checkpoint()
            raise Rejected("the client is closed")
        outcome = await (self.query(body) if is_read else self.execute(body))
        if not outcome:
            raise NotEncodable(RESULT_TOO_LARGE)
        return outcome


class ObjectClient(Callee):
    """A client of a replicated object. Use `connect_replicated` to create it."""

    def __init__(self, calls: Calls, connection: _Connection) -> None:
        super().__init__(calls, connection.perform)
        self._calls, self._connection = calls, connection


class _ClientProxy(Proxy):
    def __init__(self, client: ObjectClient, thread: TrioThread) -> None:
        super().__init__(client, thread)
        calls, connection = client._calls, client._connection  # noqa: SLF001 - this stands in for it

        async def perform(body: bytes, *, is_read: bool) -> bytes:
            job = thread.job(partial(connection.perform, body, is_read=is_read))
            outcome: bytes = await thread.call(job)
            return outcome

        vars(self).update(bridged_methods(calls, perform, thread))


class BlockingObjectClient[T](_ClientProxy, Blocking):
    """An `ObjectClient` whose methods block, created by `with connect_replicated(...)`."""

    object: T
    call: Callable[..., Any]


def _bridged[**P, T](
    function: Callable[Concatenate[type, P], AbstractAsyncContextManager[ObjectClient]],
) -> Callable[Concatenate[type[T], P], Opening[ObjectClient, BlockingObjectClient[T]]]:
    """Like `gong.node.bridge.bridged`, but the blocking `object` gets the type of the class."""

    @wraps(function)
    def opening(*arguments: Any, **named: Any) -> Opening[ObjectClient, BlockingObjectClient[T]]:  # noqa: ANN401
        manager = function(*arguments, **named)
        blocking = BlockingObjectClient
        return Opening(manager, "client", blocking, Rejected, Indeterminate, _ClientProxy)

    return opening


@_bridged
@asynccontextmanager
async def connect_replicated(
    kind: type,
    addresses: str | Sequence[str],
    *,
    name: str | None = None,
    timeout_s: float = 5.0,
    tls: Tls | str | Path | None = None,
    types: Iterable[type] = (),
) -> AsyncIterator[ObjectClient]:
    """Call a replicated object during an `async with` or a plain `with` block, without being a member.

    The client connects at its first call, and learns the other members from the first that responds.
    Any number of tasks or threads may share it. Open it after a fork, not before.

    Args:
        kind: The class of the object. The client uses its signatures, and never runs its methods.
        addresses: The addresses of one or more members, as HOST:PORT.
        name: The name that the cluster must have. By default, any name is accepted.
        timeout_s: The time limit of each call, including its retries.
        tls: The client's certificate, key and authority, or one PEM file with all three.
        types: Classes of values that the module of `kind` neither defines nor imports by name.

    Raises:
        ConfigError: An argument is invalid.
    """
    if name is not None:
        check_name(name)
    check_timeout(timeout_s)
    if not addresses or not isinstance(addresses, str | Sequence):
        raise ConfigError(f"addresses: expected a list of 'HOST:PORT', found {addresses!r:.80}")
    try:
        members = parse_addresses("addresses", addresses)
    except ValueError as problem:
        raise ConfigError(str(problem)) from None
    calls, trust = Calls(kind, types), _trust(tls)
    error = None
    async with trio.open_nursery() as connections:
        connection = _Connection(
            cluster=name or "",
            shards=[members],
            master=None,
            protocol="multipaxos",
            timeout_s=timeout_s,
            random=Random(),
            connection_nursery=connections,
            tls=trust,
            discovers=True,
        )
        try:
            yield ObjectClient(calls, connection)
        except Exception as raised:
            error = raised  # the nursery would wrap it in an exception group
        connection.close()
        connections.cancel_scope.cancel()
    if error is not None:
        raise error


def _trust(tls: object) -> Trust | None:
    if tls is None:
        return None
    # The files are read again for each connection, and the application may change its directory.
    if isinstance(tls, str | Path):
        return Trust(Path(tls).absolute())
    if not isinstance(tls, Tls):
        raise ConfigError(
            f"tls: expected a gong.node.replicated.Tls or a PEM file, found {tls!r:.80}"
        )
    key, authority = (Path(name).absolute() if name else None for name in (tls.key, tls.authority))
    return Trust(Files(Path(tls.certificate).absolute(), key, authority))
