"""Map a key to its shard. This mapping must never change, or stored keys could not be found.

    the 8-byte BLAKE2b digest of the key in UTF-8, as a big-endian number, modulo the shard count

A checksum would be faster, but CRC-32 puts k0, k1, … all into the same one of two shards. Keys
never move, and the number of shards in a cluster is fixed.
"""

from hashlib import blake2b
from typing import Final

WRONG_SHARD: Final = "wrong shard"
"""Begins the reason of a `NotExecuted` for a key of another shard. Retrying it is useless."""


def shard_of(key: str, shards: int) -> int:
    """Return the number of the shard that holds `key`, counted from 0."""
    if shards == 1:
        return 0
    return int.from_bytes(blake2b(key.encode(), digest_size=8).digest(), "big") % shards


def misdirection(key: str, shard: int, shards: int) -> str:
    """Return the reason why `shard` must refuse `key`, or an empty string if it owns the key."""
    owner = shard_of(key, shards)
    if owner == shard:
        return ""
    return (
        f"{WRONG_SHARD}: {key!r:.80} belongs to shard {owner} of {shards}, but was sent to shard "
        f"{shard}; let the client learn the shards from the cluster"
    )
