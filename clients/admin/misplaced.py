"""Find keys that are stored in a shard that does not own them, and move them to their shards.

Replicas of older versions accepted such keys from clients that did not know all shards. Other
clients cannot read them.
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from random import Random
from typing import Final, Literal

import trio

from gong.clients.admin.discovery import Found, client_of
from gong.clients.client import Client, open_client
from gong.clients.errors import ClientError, Rejected
from gong.clients.kv import KvClient
from gong.clients.listing import Listing
from gong.clients.routing import Router
from gong.clients.session import ShardClient
from gong.node.protocols import find_protocol
from gong.node.shards import shard_of
from gong.node.wire.kv import (
    PAGE_KEYS_MAX,
    Delete,
    Done,
    Get,
    ListKeys,
    decode_result,
    encode_operation,
)

Preference = Literal["owner", "misplaced"]
"""Which value to keep if a key has different values in its own shard and in another."""

_PIECE_CHARACTERS: Final = 250_000
"""Appends can make a value longer than one command allows. This many characters always fit."""


@dataclass(frozen=True, slots=True)
class Misplaced:
    """A key that `shard` stores although it belongs to `owner`."""

    key: str
    shard: int
    owner: int

    def __str__(self) -> str:
        return f"{self.key!r} is in shard {self.shard}, but belongs to shard {self.owner}"


class Shards:
    """Reads and repairs the shards of one cluster. Created by `open_shards`."""

    def __init__(self, client: Client, direct: list[ShardClient], timeout_s: float) -> None:
        self._client = client
        self._direct = direct
        self._timeout_s = timeout_s

    async def misplaced(self) -> AsyncIterator[Misplaced]:
        """Yield the misplaced keys of each shard in turn. Raises Rejected."""
        count = len(self._direct)
        request = ListKeys("", None, PAGE_KEYS_MAX, with_values=False)
        for shard in range(count if count > 1 else 0):
            async for key in Listing(self._client, request, lambda key, _: key, only=shard):
                if (owner := shard_of(key, count)) != shard:
                    yield Misplaced(key, shard, owner)

    async def move(self, each: Misplaced, keep: Preference | None) -> bool:
        """Move a key to its shard, or return False if that has another value and `keep` is None.

        The misplaced copy is deleted last, so an interrupted move loses nothing. Raises ClientError.
        """
        source, store = self._direct[each.shard], KvClient(self._client)
        read = decode_result(await source.query(encode_operation(Get(each.key)), self._deadline()))
        if not isinstance(read, Done):
            raise Rejected(f"shard {each.shard} did not return the value of {each.key!r}: {read}")
        if (value := read.value) is None:
            return True
        first, rest = value[:_PIECE_CHARACTERS], value[_PIECE_CHARACTERS:]
        if not await store.cas(each.key, None, first):
            held = await store.get(each.key)
            if held and len(held) % _PIECE_CHARACTERS == 0 and value.startswith(held):
                rest = value[len(held) :]  # an interrupted move wrote these pieces
            elif held == value or keep == "owner":
                rest = ""
            elif keep == "misplaced":
                await store.put(each.key, first)
            else:
                return False
        for start in range(0, len(rest), _PIECE_CHARACTERS):
            await store.append(each.key, rest[start : start + _PIECE_CHARACTERS])
        await source.execute(encode_operation(Delete(each.key)), self._deadline())
        return True

    def _deadline(self) -> float:
        return trio.current_time() + self._timeout_s


@asynccontextmanager
async def open_shards(found: Found, timeout_s: float) -> AsyncIterator[Shards]:
    """Connect to all shards for the duration of a block. `timeout_s` limits each request."""
    arguments, random = client_of(found), Random()
    is_dispatched = find_protocol(arguments["protocol"]).orders_sessions
    error = None
    async with (
        open_client(**arguments, timeout_s=timeout_s) as client,
        trio.open_nursery() as connections,
    ):
        direct = []
        for replicas in arguments["shards"]:
            router = Router(
                cluster="",
                replicas=replicas,
                master=None,
                random=random,
                connection_nursery=connections,
            )
            router.allows_misplaced = True
            direct.append(ShardClient(router, random, is_dispatched=is_dispatched))
        try:
            yield Shards(client, direct, timeout_s)
        except ClientError as raised:
            error = raised  # the nursery would wrap it in an exception group
        connections.cancel_scope.cancel()
    if error is not None:
        raise error
