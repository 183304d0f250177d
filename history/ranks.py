"""Compute ranks, the order of all calls and returns, for operations that only have times."""

from collections.abc import Sequence
from typing import Any, Final

from msgspec.structs import replace

lazy from gong.history.operation import Operation

_RANKS_PER_OPERATION: Final = 8
_RANKS_EXTRA: Final = 1024
"""Ranks may have gaps up to this bound, which `native/objects.cpp` also applies."""


def ranks_of(
    times: Sequence[tuple[int | float, int | float | None]],
) -> tuple[list[int], list[int | None]]:
    """Rank all calls and returns, given as pairs of times; `None` means that there is no return.

    At equal times a call comes before a return, so that operations which merely touch overlap.
    Other ties keep the given order.
    """
    count = len(times)
    points = [call for call, _ in times] + [end for _, end in times]
    known = [place for place, time in enumerate(points) if time is not None]
    ranks: list[Any] = [None] * len(points)
    # The sort is stable, and the calls come first.
    for rank, place in enumerate(sorted(known, key=points.__getitem__)):  # type: ignore[arg-type]
        ranks[place] = rank
    return ranks[:count], ranks[count:]


def with_distinct_ranks(operations: list[Operation]) -> list[Operation]:
    """Return the operations with ranks that are distinct, small and non-negative integers.

    Callers often use timestamps as ranks. The engines index arrays by rank and use -1 for a missing
    return, so such operations are renumbered, which keeps their order. Otherwise the list itself is
    returned.
    """
    ranks = [operation.call for operation in operations]
    ranks += [operation.return_ for operation in operations if operation.return_ is not None]
    if _are_small(ranks, len(operations)) and len(set(ranks)) == len(ranks):
        return operations
    calls, returns = ranks_of([(operation.call, operation.return_) for operation in operations])
    return [
        replace(operation, call=call, return_=return_)
        for operation, call, return_ in zip(operations, calls, returns, strict=True)
    ]


def _are_small(ranks: list[int], operations: int) -> bool:
    end = _RANKS_PER_OPERATION * operations + _RANKS_EXTRA
    return not ranks or ({*map(type, ranks)} == {int} and min(ranks) >= 0 and max(ranks) < end)
