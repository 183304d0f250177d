"""The workload for gong's own store: gets, puts and cas on a few keys.

Every written value is unique, so a get identifies the write that it observed. A cas expects the
value that any client saw most recently, so that many cas operations succeed.
"""

from copy import copy
from itertools import count
from random import Random
from typing import Final, assert_never

from gong.node.wire.kv import Append, Cas, Delete, Done, Get, Operation, Put

GET_SHARE: Final = 0.45
PUT_SHARE: Final = 0.30
"""The remaining share is cas, which is best at exposing lost and duplicated writes."""


class KvWorkload:
    """Generates operations for any number of clients from one seed."""

    def __init__(self, *, keys: int, random: Random) -> None:
        self.keys = tuple(f"k{number}" for number in range(keys))
        self._random = random
        self._numbers = count(1)
        self._seen: dict[str, str | None] = dict.fromkeys(self.keys)

    def of_client(self, number: int, *, clients: int, random: Random) -> "KvWorkload":
        """Return a generator for one client. It shares only the values seen with the others."""
        own = copy(self)
        own._random, own._numbers = random, count(number + 1, clients)  # noqa: SLF001 - its own class
        return own

    def next(self) -> Operation:
        """Return the next operation."""
        key = self._random.choice(self.keys)
        draw = self._random.random()
        if draw < GET_SHARE:
            return Get(key)
        return self.put(key) if draw < GET_SHARE + PUT_SHARE else self.cas(key)

    def put(self, key: str) -> Put:
        """Return a put of a unique value."""
        return Put(key, f"v{next(self._numbers)}")

    def cas(self, key: str) -> Cas:
        """Return a cas from the most recently seen value to a unique value."""
        return Cas(key, self._seen[key], f"v{next(self._numbers)}")

    def done(self, operation: Operation, result: Done) -> None:
        """Remember the value of the key that a successful operation read or wrote."""
        match operation:
            case Get(key):
                self._seen[key] = result.value
            case Put(key, value) | Cas(key, _, value):
                self._seen[key] = value
            case Append() | Delete():
                raise AssertionError(f"this workload does not generate {operation}")
            case _:
                assert_never(operation)
