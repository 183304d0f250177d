"""Find out whether an adapter reports absent keys, can store new ones, and how long values may be.

An adapter may create its keys in advance, parse values as integers, or store them in a short
column. None of that is a bug in the system, so gong tries a spare key before it records anything.
"""

from collections.abc import Sequence
from itertools import cycle
from typing import Final

import trio

from gong.harness.cluster.clients import Client, closing_all
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.workloads import Request
from gong.harness.workloads.write_once import value_of
from gong.history import Ok, Recorder

_PATIENCE_S: Final = 2.0
"""How long a value may take to be accepted and to become visible, once the system serves."""
_LOOK_AGAIN_S: Final = 0.02


async def longest_value(
    cluster: SystemCluster, key: str, sizes: Sequence[int], *, read: str, write: str, wait_s: float
) -> int | None:
    """Return the size up to which values can be read back, or None if the key is unusable.

    `sizes` ascend from 0. The system has `wait_s` to accept a first write on any node.
    """

    async def find_writer() -> Client | None:
        is_new = False
        for client in cycle(clients):
            if not is_new and isinstance(found := await client.perform(Request(read, key)), Ok):
                if found.value is not None:
                    break
                is_new = True
            if is_new and isinstance(await client.perform(Request(write, key, value_of(0, 0))), Ok):
                return client
            if client.defects:
                break
        return None

    async def stores(client: Client, value: str) -> bool:
        deadline = trio.current_time() + _PATIENCE_S
        while trio.current_time() < deadline and not client.defects:
            await client.perform(Request(write, key, value))
            found = await client.perform(Request(read, key))
            if isinstance(found, Ok) and found.value == value:
                return True
            await trio.sleep(_LOOK_AGAIN_S)
        return False

    clients = _unrecorded_clients(cluster)
    writer = longest = None
    async with closing_all(clients):
        with trio.move_on_after(wait_s):
            writer = await find_writer()
        for size in sizes:
            if writer is None or not await stores(writer, value_of(0, size)):
                break
            longest = size
    return longest


async def is_absent(cluster: SystemCluster, key: str, *, read: str, wait_s: float) -> bool:
    """Return whether the first node that serves a read within `wait_s` reports the key as absent."""
    clients = _unrecorded_clients(cluster)
    async with closing_all(clients):
        with trio.move_on_after(wait_s):
            for client in cycle(clients):
                found = await client.perform(Request(read, key))
                if isinstance(found, Ok):
                    return found.value is None
                if client.defects:
                    break
                await trio.sleep(_LOOK_AGAIN_S)
    return False


def _unrecorded_clients(cluster: SystemCluster) -> list[Client]:
    scratch, places = Recorder(None, keep_events=True), cluster.client_places
    return [
        Client(cluster.system, place, scratch, number=number, concurrency=len(places))
        for number, place in enumerate(places)
    ]
