"""Split a history into objects that can be checked separately.

A history is linearizable if and only if each object's subhistory is (locality: Herlihy & Wing 1990,
"Linearizability", theorem 1; Horn & Kroening 2015, "Faster linearizability checking via
P-compositionality"). The model decides which operations share an object. By default they are the
operations with the same `key`, so the register model treats each key as a separate register.
"""

from collections.abc import Hashable, Iterable

lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model
lazy from gong.history import Operation, Outcome


def partition(operations: Iterable[Operation], model: Model) -> dict[Hashable, list[Operation]]:
    """Group the operations by object, preserving their order and omitting failed operations."""
    parts: dict[Hashable, list[Operation]] = {}
    for operation in watched(operations):
        if operation.outcome is not Outcome.FAILED:
            parts.setdefault(model.partition(operation), []).append(operation)
    return parts


def effort(part: list[Operation]) -> int:
    """Estimate the cost of checking one object, so that the cheapest can be checked first.

    The estimate is the number of operations times the square of the peak concurrency. An operation
    with unknown outcome is concurrent with everything after it.
    """
    calls = sorted(operation.call for operation in watched(part))
    returns = sorted(o.return_ for o in watched(part) if o.return_ is not None)
    most = returned = 0
    for called, call in enumerate(watched(calls), 1):
        while returned < len(returns) and returns[returned] < call:
            returned += 1
        most = max(most, called - returned)
    return len(part) * most * most
