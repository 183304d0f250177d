"""Split a history into objects that can be checked separately.

A history is linearizable if and only if each object's subhistory is (locality: Herlihy & Wing 1990,
"Linearizability", theorem 1; Horn & Kroening 2015, "Faster linearizability checking via
P-compositionality"). The model decides which operations share an object. By default they are the
operations with the same `key`, so the register model treats each key as a separate register.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Hashable, Iterable, Sequence
from functools import partial
from itertools import count
from operator import sub

lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model, objects_of
lazy from gong.checker.rows import field, possible, taken
lazy from gong.history import Operation


def partition(operations: Sequence[Operation], model: Model) -> dict[Hashable, Sequence[Operation]]:
    """Group the operations by object, preserving their order and omitting failed operations."""
    operations = possible(operations)
    parts = defaultdict[Hashable, list[int]](list)
    for at, name in enumerate(watched(objects_of(operations, model))):
        parts[name].append(at)
    return {name: taken(operations, positions) for name, positions in watched(parts.items())}


def listed_parts(operations: Iterable[Operation], model: Model) -> dict[Hashable, list[Operation]]:
    """Like `partition`, for a caller that needs all operations as objects."""
    return {name: list(part) for name, part in partition([*watched(operations)], model).items()}


def effort(part: Sequence[Operation]) -> int:
    """Estimate the cost of checking one object, so that the cheapest can be checked first.

    The estimate is the number of operations times the square of the peak concurrency. An operation
    with unknown outcome is concurrent with everything after it.
    """
    calls = sorted(field(part, "call"))
    returns = sorted([rank for rank in field(part, "return_") if rank is not None])
    returned = map(partial(bisect_left, returns), watched(calls))
    most = max(map(sub, count(1), returned), default=0)
    return len(part) * most * most
