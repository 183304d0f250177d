"""The key-value API of a client and of a session."""

from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AbstractContextManager, asynccontextmanager
from typing import TYPE_CHECKING

from gong.clients.client import BlockingClient, Client
from gong.clients.errors import Rejected
from gong.clients.handle import Handle, nobody
from gong.clients.listing import Listing
from gong.clients.ordered import WINDOW, OrderedSession
from gong.node.bridge import Blocking, Owned, blocking_form
from gong.node.errors import WireError
from gong.node.wire.kv import (
    PAGE_KEYS_MAX,
    Append,
    Cas,
    Delete,
    Done,
    Get,
    Invalid,
    ListKeys,
    Mismatch,
    Operation,
    Put,
    decode_operation,
    decode_result,
    encode_operation,
    is_invalid,
)


class KvClient:
    """Performs key-value operations, each of which is linearizable and executed exactly once.

    Every method may raise Rejected (certainly not executed) or Indeterminate (outcome unknown). A
    get never raises Indeterminate, unless `reads_through_log` is set.
    """

    if not TYPE_CHECKING:  # which cannot express a constructor that returns another class

        def __new__(cls, client: object = None, *_: object, **options: bool) -> object:
            """Return a `BlockingKvClient` for a client that was opened with a plain `with`."""
            if isinstance(client, BlockingClient):
                return BlockingKvClient(client, **options)
            return super().__new__(cls)

    def __init__(self, client: Client, *, reads_through_log: bool = False) -> None:
        """With `reads_through_log`, a get takes a slot in the log, as writes do."""
        self._client = client
        self._reads_through_log = reads_through_log

    async def get(self, key: str) -> str | None:
        """Return the value of `key`, or None if it is absent."""
        return (await self._done(Get(key))).value

    async def put(self, key: str, value: str) -> None:
        """Set `key` to `value`."""
        await self._done(Put(key, value))

    async def cas(self, key: str, old: str | None, new: str) -> bool:
        """Set `key` to `new` if its value is `old` (None means absent), and return whether it was."""
        return isinstance(await self.perform(Cas(key, old, new)), Done)

    async def delete(self, key: str) -> None:
        """Remove `key`."""
        await self._done(Delete(key))

    async def append(self, key: str, suffix: str) -> None:
        """Append `suffix` to the value of `key`. An absent key counts as empty."""
        await self._done(Append(key, suffix))

    def items(
        self, prefix: str = "", *, after: str | None = None, page_size: int = PAGE_KEYS_MAX
    ) -> Listing[tuple[str, str]]:
        """Iterate with `async for` over the keys that start with `prefix` and their values, in key order.

        With `after`, only greater keys are listed. Each request reads up to `page_size` keys from one
        shard. The listing is not a snapshot: every key is read linearizably, at some moment during the
        iteration. docs/store/kv.md gives the guarantees of each protocol. Iterating raises Rejected.
        """
        request = ListKeys(prefix, after, _checked_page_size(page_size), with_values=True)
        return Listing(self._client, request, lambda key, value: (key, value))

    def keys(
        self, prefix: str = "", *, after: str | None = None, page_size: int = PAGE_KEYS_MAX
    ) -> Listing[str]:
        """Like `items`, without transferring the values."""
        request = ListKeys(prefix, after, _checked_page_size(page_size), with_values=False)
        return Listing(self._client, request, lambda key, _: key)

    @asynccontextmanager
    async def session(self, *, window: int = WINDOW) -> AsyncIterator[KvSession]:
        """Open a session over all shards; see `Client.session`."""
        async with self._client.session(window=window) as session:
            yield KvSession(session)

    async def perform(self, operation: Operation) -> Done | Mismatch:
        """Execute any operation."""
        is_query = isinstance(operation, Get) and not self._reads_through_log
        ask = self._client.query if is_query else self._client.execute
        return _result(await ask(_encoded(operation), key=operation.key))

    async def _done(self, operation: Operation) -> Done:
        result = await self.perform(operation)
        assert isinstance(result, Done), f"{operation}: {result}"
        return result


type Told[ResultT] = Callable[[Handle[ResultT]], None]
"""A callback that receives an operation's handle when its outcome is delivered."""


class KvSession(Owned):
    """Issues key-value operations without waiting. They take effect in issue order.

    Each operation returns a handle to await. Issuing raises NoRoom if the window is full, and Rejected
    if the session is over, or if the operation is invalid, which ends the session. Awaiting a handle may raise Rejected or Indeterminate.
    """

    def __init__(self, session: OrderedSession) -> None:
        self._session = session
        session.is_rejection = is_invalid

    @property
    def room(self) -> int:
        """The number of operations that can be issued now without exceeding the window."""
        return self._session.room

    @property
    def next_seq(self) -> int:
        """The sequence number of the next operation, counted from 1."""
        return self._session.next_seq

    @property
    def is_over(self) -> bool:
        """Whether an operation failed or has an unknown outcome, so that a new session is needed."""
        return self._session.is_over

    @property
    def retries(self) -> int:
        """The number of times that an operation was sent again."""
        return self._session.retries

    def check_may_issue(self) -> None:
        """Raise Rejected if the session is over, or NoRoom if the window is full."""
        self._session.check_may_issue()

    async def wait_room(self) -> None:
        """Wait until the window has room or the session is over."""
        await self._session.wait_room()

    async def wait_all(self) -> None:
        """Wait until the outcomes of all issued operations have been delivered."""
        await self._session.wait_all()

    def flush(self) -> None:
        """Send all issued operations now. Without this call, they are sent shortly afterwards."""
        self._session.flush()

    def get(self, key: str) -> Handle[str | None]:
        """Issue a read of `key`. The result is its value, or None if it is absent."""
        return self._issue(Get(key), _value)

    def put(self, key: str, value: str) -> Handle[None]:
        """Issue a write that sets `key` to `value`."""
        return self._issue(Put(key, value), _nothing)

    def cas(self, key: str, old: str | None, new: str) -> Handle[bool]:
        """Issue a compare-and-set, whose result is as for `KvClient.cas`."""
        return self._issue(Cas(key, old, new), _matched)

    def delete(self, key: str) -> Handle[None]:
        """Issue the removal of `key`."""
        return self._issue(Delete(key), _nothing)

    def append(self, key: str, suffix: str) -> Handle[None]:
        """Issue an append of `suffix` to the value of `key`. An absent key counts as empty."""
        return self._issue(Append(key, suffix), _nothing)

    def issue(
        self, operation: Operation, told: Told[Done | Mismatch] = nobody
    ) -> Handle[Done | Mismatch]:
        """Issue any operation. `told` is called when its outcome is delivered, and must not raise."""
        return self._issue(operation, _result, told)

    def _issue[ResultT](
        self, operation: Operation, decode: Callable[[bytes], ResultT], told: Told[ResultT] = nobody
    ) -> Handle[ResultT]:
        try:
            body = _encoded(operation)
        except Rejected as error:
            self._session.reject(str(error))
        return self._session.issue(operation.key, body, decode, told)


class BlockingKvClient(Blocking):
    """A `KvClient` whose methods block. Any number of threads may share it."""

    def __init__(self, client: BlockingClient, *, reads_through_log: bool = False) -> None:
        if not isinstance(client, BlockingClient):
            raise TypeError(f"expected the client of a plain `with open_client(…)`, not {client!r}")
        store = KvClient(client._target, reads_through_log=reads_through_log)  # noqa: SLF001
        super().__init__(store, client._thread)  # noqa: SLF001 - both are proxies

    get = blocking_form(KvClient.get)
    put = blocking_form(KvClient.put)
    cas = blocking_form(KvClient.cas)
    delete = blocking_form(KvClient.delete)
    append = blocking_form(KvClient.append)
    perform = blocking_form(KvClient.perform)
    items: Callable[..., Iterator[tuple[str, str]]]
    keys: Callable[..., Iterator[str]]
    session: Callable[..., AbstractContextManager[_BlockingKvSession]]


class _BlockingKvSession(KvSession):
    """Only describes a type."""

    def wait_room(self) -> None: ...  # type: ignore[override]
    def wait_all(self) -> None: ...  # type: ignore[override]


def _encoded(operation: Operation) -> bytes:
    """Encode an operation. Raises Rejected if no replica would accept it."""
    try:
        body = encode_operation(operation)
        decode_operation(body)
    except (TypeError, ValueError, OverflowError, WireError) as error:
        raise Rejected(
            f"{operation!r:.200} is invalid: keys and values must be Unicode strings"
        ) from error
    return body


def _checked_page_size(page_size: int) -> int:
    if page_size < 1:
        raise ValueError(f"page_size must be at least 1, not {page_size}")
    return min(page_size, PAGE_KEYS_MAX)


def _result(body: bytes) -> Done | Mismatch:
    """Decode a result. Raises Rejected if the state machine found the operation invalid."""
    result = decode_result(body)
    if isinstance(result, Invalid):
        raise Rejected(result.reason)
    return result


def _value(body: bytes) -> str | None:
    result = _result(body)
    assert isinstance(result, Done), result
    return result.value


def _nothing(body: bytes) -> None:
    _value(body)


def _matched(body: bytes) -> bool:
    return isinstance(_result(body), Done)
