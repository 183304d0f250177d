"""Digests: a number that equal states have in common, and others by a chance of one in 2⁶³ only.

    ("k1", "blue") ─▶ 5f…  ┐
    ("k2", "red")  ─▶ 03…  ├─ sum      in any order, so that a command changes a term or two of it
    …                      ┘

A part is hashed as MessagePack, in which msgspec gives texts, bytes, numbers and arrays one form each. Whoever
changes what is added up has to give `StateDigest` a new tag: replicas of both versions would accuse each other.
"""

from collections.abc import Iterable
from typing import Any, Final

import msgspec
from xxhash import xxh3_64_intdigest

encoded: Final = msgspec.msgpack.Encoder().encode
hashed: Final = xxh3_64_intdigest
"""What one part adds to a sum is `hashed(encoded(part))`: two calls into C, and none in Python."""

DIGESTS: Final = 1 << 63
"""There are so many: what an integer on the wire may be."""


def digest_of(part: Any) -> int:  # noqa: ANN401 - whatever msgspec writes
    """Of one part, or of a few numbers."""
    return hashed(encoded(part)) % DIGESTS


def sum_of(parts: Iterable[Any]) -> int:
    """Of many, as they are: all of this loop is in C."""
    return sum(map(hashed, map(encoded, parts)))
