"""Restore a backup into an empty cluster, and verify the result."""

from collections.abc import Iterable
from hashlib import blake2b
from pathlib import Path
from typing import Final

import trio

from gong.clients import ClientError, KvClient, open_client
from gong.clients.admin.discovery import Found, client_of
from gong.clients.admin.errors import AdminError
from gong.clients.admin.shard_copy import copying
from gong.node.backup_file import Pair, pairs

_PUTS_AT_ONCE: Final = 64
_PUT_CHARACTERS_MAX: Final = 64 * 1024
"""Appends can make a value longer than one command allows, so values are restored in pieces."""


class NotRestored(Exception):
    """The restore is incomplete. The message says why."""


async def check_is_new(found: Found, file: Path, timeout_s: float, *, continues: bool) -> None:
    """Raise AdminError if the cluster holds data that the restore must not overwrite."""
    there: dict[str, str] = {}
    for located in found.shards:
        async with copying(located.replicas, timeout_s=timeout_s) as copy:
            async for some in copy.pieces():
                if not continues:
                    raise AdminError(
                        f"this cluster holds keys, such as {some[0][0]!r}; restore into a new "
                        f"cluster, or pass --continue to resume an interrupted restore of {file}"
                    )
                there.update(some)
    if there:
        for key, value in pairs(file):
            if key in there and _could_be_partial_restore(there[key], value):
                del there[key]
    if there:
        raise AdminError(
            f"this cluster holds data that is not in {file}, such as the key "
            f"{next(iter(there))!r}; restore into a new cluster"
        )


def _could_be_partial_restore(held: str, value: str) -> bool:
    """Whether an interrupted restore of `value` could have left `held` in the cluster."""
    is_piece = held != "" and len(held) % _PUT_CHARACTERS_MAX == 0
    return held == value or (is_piece and value.startswith(held))


async def put_all(found: Found, file: Path, timeout_s: float) -> None:
    """Write every key of the backup to the cluster. Raises NotRestored."""
    left = pairs(file)
    failed: list[ClientError] = []

    async def put_some(kv: KvClient) -> None:
        for key, value in left:
            if failed:
                return
            try:
                await kv.put(key, value[:_PUT_CHARACTERS_MAX])
                for at in range(_PUT_CHARACTERS_MAX, len(value), _PUT_CHARACTERS_MAX):
                    await kv.append(key, value[at : at + _PUT_CHARACTERS_MAX])
            except ClientError as error:
                failed.append(error)

    async with (
        open_client(**client_of(found), timeout_s=timeout_s) as client,
        trio.open_nursery() as writers,
    ):
        for _ in range(_PUTS_AT_ONCE):
            writers.start_soon(put_some, KvClient(client))
    if failed:
        raise NotRestored(f"{failed[0]}; the restore is incomplete, so resume it with --continue")


async def holds(found: Found, file: Path, timeout_s: float) -> bool:
    """Whether the cluster holds exactly the keys and values of the file."""
    count, total = 0, 0
    for located in found.shards:
        async with copying(located.replicas, timeout_s=timeout_s) as copy:
            async for some in copy.pieces():
                count, total = _added((count, total), some)
    return (count, total) == _added((0, 0), pairs(file))


def _added(to: tuple[int, int], some: Iterable[Pair]) -> tuple[int, int]:
    """Add pairs to a count and a sum of digests. The result does not depend on their order."""
    count, total = to
    for key, value in some:
        digest = blake2b(f"{len(key)} {key}{value}".encode(), digest_size=16).digest()
        count, total = count + 1, total + int.from_bytes(digest, "big")
    return count, total
