"""Decide whether a run is inconclusive. Each function returns a reason, or None.

A history in which little happened is linearizable, but says nothing about the system.
"""

from collections.abc import Iterable, Sequence

from gong.history import Operation, Outcome


def too_few_successes(operations: Sequence[Operation], wanted: Iterable[str]) -> str | None:
    """Require each operation in `wanted` to have a result. A cas mismatch is one, as for the checker."""
    answered = {operation.f for operation in operations if operation.outcome is Outcome.OK}
    for f in wanted:
        if f not in answered:
            tried = sum(operation.f == f for operation in operations)
            return f"too quiet: no {f} succeeded, of {tried} attempted"
    return None


def has_succeeded(operation: Operation) -> bool:
    """Return whether the operation succeeded. A cas mismatch or a refused lock does not count."""
    is_refused = operation.output is False and operation.f != "contains"
    return operation.outcome is Outcome.OK and not is_refused


def too_slow_before(
    operations: Sequence[Operation], fault_time: float | None, *, rate: float
) -> str | None:
    """Require `rate` successes per second before the first fault, so that it hit a busy system.

    `fault_time` is in nanoseconds, like the times of operations, or None if no fault was injected.
    The rate counts from the first request that succeeded, because a system may refuse requests for
    a long time until it has elected its first leader.
    """
    if fault_time is None or not operations:
        return None
    if fault_time <= min(operation.call_time for operation in operations):
        return "too quiet: the first fault was injected before any request was sent"
    calls = [
        operation.call_time
        for operation in operations
        if operation.outcome is Outcome.OK
        and operation.return_time is not None
        and operation.return_time < fault_time
    ]
    reached = len(calls) / ((fault_time - min(calls)) / 1e9) if calls else 0.0
    if reached < rate:
        return (
            f"too quiet: {int(reached * 10) / 10} operations per second succeeded before the "
            f"first fault, but the minimum is {rate:g}"
        )
    return None
