"""Remove unobserved operations with unknown outcome from the ends of sessions.

    session 7:  ok  ok  unknown (a get saw it)  unknown  unknown
                                                └──── removed ───┘

An operation with unknown outcome need not have taken effect if no later operation of its session
did. The tail of a session can therefore be removed, and a valid order of the rest is a valid order
of the whole history. Such an order exists only if no removed operation was observed. That cannot be
determined for every model, so the heuristic removes an operation if none of its values occurs in
any result. Each removed operation can halve the search space.
"""

from collections.abc import Hashable, Iterable, Iterator

lazy from gong.checker.limits import watched
lazy from gong.checker.sequential.chains import chains
lazy from gong.checker.values import Value, token
lazy from gong.history import Operation, Outcome


def without_unseen_tails(operations: list[Operation]) -> list[Operation]:
    """Return the operations without the unobserved tail of each session."""
    seen: set[Hashable] = set()
    for operation in watched(operations):
        if operation.outcome is Outcome.OK:
            seen.update(map(token, _leaves(operation.output)))
            if operation.f == "cas":
                seen.update(map(token, _leaves(operation.value)))
    left_out: set[int] = set()
    for chain in chains(operations):
        for operation in reversed(chain.operations) if chain.is_session else ():
            if operation.outcome is Outcome.FAILED:
                continue
            if operation.outcome is Outcome.OK or _is_seen(operation, seen):
                break
            left_out.add(operation.index)
    return [operation for operation in operations if operation.index not in left_out]


def _is_seen(operation: Operation, seen: set[Hashable]) -> bool:
    mentioned = operation.value
    if operation.f == "cas" and isinstance(mentioned, list | tuple) and len(mentioned) == 2:
        mentioned = mentioned[1]
    return any(token(leaf) in seen for leaf in _leaves(mentioned))


def _leaves(value: Value) -> Iterator[Value]:
    """Yield the scalars nested in `value`, except None and booleans."""
    if isinstance(value, list | tuple):
        yield from _all_leaves(value)
    elif isinstance(value, dict | frozendict):
        yield from _all_leaves(value.values())
    elif value is not None and not isinstance(value, bool):
        yield value


def _all_leaves(values: Iterable[Value]) -> Iterator[Value]:
    for value in values:
        yield from _leaves(value)
