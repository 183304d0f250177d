"""Find stamps that contradict real time, which needs no search and no model."""

from collections.abc import Sequence
from typing import NamedTuple

from gong.checker.limits import watched
from gong.checker.stamps import Shard, stamp_of
from gong.history import Operation


class Regression(NamedTuple):
    """`earlier` completed before `later` started, but has a greater number in the same shard."""

    earlier: Operation
    later: Operation


def first_regression(operations: Sequence[Operation]) -> Regression | None:
    """Return the regression that was complete first, or None."""
    stamped = [o for o in watched(operations) if o.stamp is not None]
    stamped.sort(key=lambda operation: operation.return_ or 0)
    events = sorted(
        (rank or 0, position) for position, o in enumerate(stamped) for rank in (o.call, o.return_)
    )
    greatest: dict[Shard, Operation] = {}
    found: dict[int, Operation] = {}
    for rank, position in watched(events):
        operation = stamped[position]
        shard, number = stamp_of(operation)
        earlier = greatest.get(shard)
        if rank == operation.call:
            if earlier is not None and stamp_of(earlier)[1] > number:
                found[position] = earlier
        elif position in found:
            return Regression(found[position], operation)
        elif earlier is None or number > stamp_of(earlier)[1]:
            greatest[shard] = operation
    return None
