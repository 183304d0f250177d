"""The workload of clients with sessions: bursts of operations that are issued at once on few keys.

    burst    operations                            what it tests
    cross    writes of two keys, in either order   a cycle between two clients (T2)
    look     reads of two keys                     a later write seen without the earlier one (T1)
    own      a write, then reads of that key       whether a session reads its own writes (T5)
             and of another
    locks    two cas, in a fixed order             two locks with different owners (T3)
    mixed    two to six operations of `kv`

T1 to T5 are described in tests/data/histories/mdl/README.md.
"""

from random import Random
from typing import Final

from gong.harness.own_store.kv_workload import KvWorkload
from gong.node.wire.kv import Get, Operation

MEAN: Final = 3
"""The approximate mean size of a burst, which converts a rate of operations to one of bursts."""


class Bursts:
    """Generates bursts for any number of clients from one seed."""

    def __init__(self, workload: KvWorkload, random: Random) -> None:
        self._workload = workload
        self._random = random

    def next(self) -> list[Operation]:
        """Return the next burst, for any client that is free."""
        workload, random = self._workload, self._random
        if len(workload.keys) == 1:
            return [workload.next() for _ in range(random.randint(2, 6))]
        first, second = random.sample(workload.keys, 2)
        match random.choice(("cross", "look", "own", "locks", "mixed")):
            case "cross":
                return [workload.put(first), workload.put(second)]
            case "look":
                return [Get(first), Get(second)]
            case "own":
                return [workload.put(first), Get(first), Get(second)]
            case "locks":
                return [workload.cas(min(first, second)), workload.cas(max(first, second))]
            case _:
                return [workload.next() for _ in range(random.randint(2, 6))]
