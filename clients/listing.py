"""List the keys that have a prefix: read pages from every shard, and merge them in key order."""

from collections import deque
from collections.abc import Callable
from typing import Self

import trio

from gong.clients.client import Client
from gong.clients.errors import Rejected
from gong.node.errors import WireError
from gong.node.wire.kv import (
    Indexing,
    Invalid,
    ListKeys,
    Page,
    decode_page,
    encode_listing,
)
from gong.node.wire.messages import explain_unknown


class _ShardCursor:
    """The position of a listing in one shard."""

    def __init__(self, after: str | None) -> None:
        self.after = after
        self.buffered: deque[tuple[str, str]] = deque()
        self.has_more = True


class Listing[ItemT]:
    """An asynchronous iterator in key order; see `KvClient.items`.

    It holds at most one page per shard, and nothing on the replicas, so it need not be closed. After
    `Rejected` or a cancellation, iterating again continues at the same key. Only one task may use it.
    """

    def __init__(
        self,
        client: Client,
        request: ListKeys,
        make_item: Callable[[str, str], ItemT],
        *,
        only: int | None = None,
    ) -> None:
        """`only` limits the listing to the shard with that number."""
        self._only = only
        self._client = client
        self._request = request
        self._make_item = make_item
        self._cursors: list[_ShardCursor] = []

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> ItemT:
        if not self._cursors:
            shards = await self._client.shard_count()
            self._cursors = [_ShardCursor(self._request.after) for _ in range(shards)]
            for shard, cursor in enumerate(self._cursors):
                cursor.has_more = self._only in (None, shard)
        if trio.lowlevel.in_trio_task():
            await trio.lowlevel.checkpoint_if_cancelled()
        for shard, cursor in enumerate(self._cursors):
            while cursor.has_more and not cursor.buffered:
                await self._read_page(shard, cursor)
        buffers = [cursor.buffered for cursor in self._cursors if cursor.buffered]
        if not buffers:
            raise StopAsyncIteration
        return self._make_item(*min(buffers, key=lambda buffer: buffer[0]).popleft())

    async def _read_page(self, shard: int, cursor: _ShardCursor) -> None:
        """Send one request. The cursor stays empty if the replica is still building its index."""
        first = self._request
        request = ListKeys(first.prefix, cursor.after, first.limit, first.with_values)
        body = await self._client.query_shard(shard, encode_listing(request))
        replica = "the replica" if len(self._cursors) == 1 else f"the replica of shard {shard}"
        try:
            response = decode_page(body)
        except WireError as error:
            raise Rejected(f"{replica} did not respond with a list of keys: {error}") from error
        match response:
            case Page(pairs, has_more):
                cursor.buffered.extend(pairs)
                cursor.has_more = has_more
                if pairs:
                    cursor.after = pairs[-1][0]
            case Invalid(reason):
                raise Rejected(explain_unknown(reason))
            case Indexing():
                pass
