"""Order blocks, which are groups of operations that are consecutive in every linearization.

In a register whose values are written once, the operations on one value form a block. In a lock, an
acquire and its release do. Let `first_return` be the earliest response in a block and `last_call`
its latest invocation. Block A must precede block B iff an operation of A precedes one of B in real
time:

    A -> B   iff   A.first_return < B.last_call

A valid order of the blocks exists iff no two blocks must each precede the other. To see this, take
any cycle, let A be its member with the least `first_return`, and let B be A's predecessor, so that
`B -> A`. B has a predecessor C on the cycle, and `A.first_return <= C.first_return <
B.last_call`. Hence `A -> B`, and A and B form a cycle of two.

A block is a *forward zone* if `first_return < last_call`, and otherwise a *backward zone*. Two
blocks form a cycle iff both are forward and overlap, or a forward zone encloses a backward zone.
Sorting and binary search find such a pair in O(n log n).

After P. Gibbons and E. Korach, "Testing shared memories", SIAM J. Comput. 26 (1997), section 4.
"""

from bisect import bisect_left
from heapq import heapify, heappop
from itertools import pairwise

from msgspec import Struct

lazy from gong.checker.limits import watched


class Block(Struct, gc=False):
    """The earliest response and the latest invocation in a block."""

    first_return: int
    last_call: int


def find_conflict(blocks: list[Block]) -> tuple[int, int] | None:
    """Return the positions of two blocks that must each precede the other, or None."""
    forward = sorted(
        (block.first_return, block.last_call, position)
        for position, block in enumerate(watched(blocks))
        if block.first_return < block.last_call
    )
    for (_, last, one), (first, _, other) in watched(pairwise(forward)):
        if first < last:
            return one, other
    firsts = [first for first, _, _ in watched(forward)]
    for position, block in enumerate(watched(blocks)):
        if block.first_return < block.last_call:
            continue
        # Forward zones are disjoint here, so only the last one that starts earlier can enclose it.
        before = bisect_left(firsts, block.last_call) - 1
        if before >= 0 and block.first_return < forward[before][1]:
            return forward[before][2], position
    return None


def arrange(blocks: list[Block]) -> list[int]:
    """Return the blocks' positions in an order that respects real time. No two blocks may clash.

    A block can come first iff its last invocation is before the first response of every other
    block. If the block with the least `last_call` cannot come first, the block with the least
    `first_return` can.
    """
    by_call = [(block.last_call, position) for position, block in enumerate(watched(blocks))]
    by_return = [(block.first_return, position) for position, block in enumerate(watched(blocks))]
    heapify(by_call)
    heapify(by_return)
    placed = [False] * len(blocks)
    order: list[int] = []
    for _ in watched(range(len(blocks))):
        while placed[by_call[0][1]]:
            heappop(by_call)
        while placed[by_return[0][1]]:
            heappop(by_return)
        last_call, position = by_call[0]
        first_return, other = by_return[0]
        chosen = position if last_call <= first_return else other
        placed[chosen] = True
        order.append(chosen)
    return order
