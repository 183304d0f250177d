"""Digests: equal states have equal digests, and different states collide with probability 2⁻⁶³.

    ("k1", "blue") ─▶ 5f…  ┐
    ("k2", "red")  ─▶ 03…  ├─ sum      order-independent, so a command updates only a term or two
    …                      ┘

Each part is hashed as MessagePack, in which msgspec has exactly one encoding for each string, byte
string, number and array. Deterministic CBOR would be much slower to produce. If you change what is
summed, give `StateDigest` a new tag. Otherwise replicas of the two versions would report each other
as diverged.
"""

from collections.abc import Iterable
from typing import Any, Final

import msgspec
from xxhash import xxh3_64_intdigest

encoded: Final = msgspec.msgpack.Encoder().encode
hashed: Final = xxh3_64_intdigest
"""A part adds `hashed(encoded(part))` to a sum, which is two calls into C and none in Python."""

DIGESTS: Final = 1 << 63
"""The number of possible digests, limited by the range of an integer on the wire."""


def digest_of(part: Any) -> int:  # noqa: ANN401 - whatever msgspec writes
    """Return the digest of one part, such as a tuple of numbers."""
    return hashed(encoded(part)) % DIGESTS


def sum_of(parts: Iterable[Any]) -> int:
    """Return the sum of the hashes of `parts`, not yet reduced. The whole loop runs in C."""
    return sum(map(hashed, map(encoded, parts)))
