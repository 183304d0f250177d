"""Derive a candidate order from the stamps in a system's responses.

A replicated system knows the order in which each shard executed its operations. If responses report
that order (`Operation.stamp`), no search is needed. The shard orders, issue order and real-time
order either combine into one total order or contradict each other:

    shard 0   a#1 ── b#1 ── a#3         by stamp
    shard 1   a#2 ── b#2                ═▶  a#1, a#2, b#1, a#3, b#2
    issue     a#1 ── a#2 ── a#3,  b#1 ── b#2

An operation without a response has no stamp. If it must have taken effect,
`gong.checker.sequential.unknown_outcomes` finds a position for it. The result is only a claim
(`gong.checker.sequential.proposed`) and is replayed before it is accepted. A history with wrong or missing
stamps is searched like any other. Apart from sorting, this takes linear time. Placing operations
with unknown outcome has a linear budget too, and no order is claimed if that does not suffice.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model
lazy from gong.checker.sequential.chains import Chain, chains
lazy from gong.checker.sequential.precedence import PrecedenceGraph
lazy from gong.checker.sequential.problem import Consistency
lazy from gong.checker.sequential.unknown_outcomes import (
    Placement,
    place_observed,
    place_unobserved,
)
lazy from gong.history import Operation, Outcome


class _Tail(NamedTuple):
    """Operations with unknown outcome, each of which requires the earlier ones."""

    behind: list[Operation]
    """The last certain operation issued before them, as a list of at most one element."""
    crashed: list[Operation]


class _Issued(NamedTuple):
    """The operations of one client in issue order, excluding failed operations."""

    certain: list[Operation]
    tails: list[_Tail]


def order_from_stamps(
    operations: Sequence[Operation], model: Model, order: Consistency
) -> list[int] | None:
    """Return the order that the stamps imply, as a list of operation indices.

    Return None if the stamps contradict each other or the model rejects the order. Operations
    without a stamp are constrained only by issue order and real time.

    Raises:
        LimitReached: see `gong.checker.limits`.
        ModelError: the model failed.
    """
    clients = [_split_chain(chain, order) for chain in chains(operations)]
    tails = [tail for client in clients for tail in client.tails]
    crashed = [tail.crashed for tail in tails]
    certain = [one for client in clients for one in client.certain]
    known = [*(client.certain for client in clients), *_shards(certain)]

    def sorted_with(places: Sequence[Placement]) -> list[Operation] | None:
        """Sort the certain operations together with those of unknown outcome in `places`."""
        taken = {place.crashed.index for place in places}
        behind = [
            [*tail.behind, *(one for one in tail.crashed if one.index in taken)] for tail in tails
        ]
        between = [[one for one in place if one is not None] for place in places]
        everybody = [*certain, *(place.crashed for place in places)]
        return _sorted(everybody, [*known, *behind, *between], order)

    found = sorted_with(())
    places = None if found is None else place_observed(found, crashed, model)
    if places:
        found = sorted_with(places)
        if found is not None and order is Consistency.MDL:  # the suffix rule
            hidden = place_unobserved(found, crashed, model)
            found = None if hidden is None else sorted_with([*places, *hidden])
    return None if found is None or places is None else [one.index for one in found]


def _split_chain(chain: Chain, order: Consistency) -> _Issued:
    issued = [one for one in chain.operations if one.outcome is not Outcome.FAILED]
    completed = [one for one in issued if one.outcome is Outcome.OK]
    if not chain.is_session:  # an unknown outcome does not constrain the process's later operations
        crashed = [_Tail([], [one]) for one in issued if one.outcome is Outcome.UNKNOWN]
        return _Issued(completed, crashed)
    end = max((n for n, one in enumerate(issued, 1) if one.outcome is Outcome.OK), default=0)
    # By the suffix rule, the predecessors of a completed operation took effect too.
    certain = issued[:end] if order is Consistency.MDL else completed
    return _Issued(certain, [_Tail(certain[-1:], issued[end:])])


def _sorted(
    operations: Sequence[Operation], known: Iterable[Sequence[Operation]], order: Consistency
) -> list[Operation] | None:
    """Return an order that is consistent with all `known` sequences, or None if there is none."""
    precedence: PrecedenceGraph[int] = PrecedenceGraph()
    for sequence in known:
        precedence.add_chain([operation.index for operation in watched(sequence)])
    if order is Consistency.MDL:
        precedence.add_real_time(watched(_in_time(operations)))
    found = precedence.order()
    by_index = {operation.index: operation for operation in operations}
    return None if found is None else [by_index[index] for index in found]


def _shards(operations: Iterable[Operation]) -> Iterable[list[Operation]]:
    """Return each shard's operations in stamp order."""
    found: dict[int | str, list[tuple[int, int, Operation]]] = {}
    for operation in watched(operations):
        if operation.stamp is not None:
            shard, number = operation.stamp
            found.setdefault(shard, []).append((number, operation.index, operation))
    for stamped in found.values():
        stamped.sort(key=lambda entry: entry[:2])
    return [[operation for _, _, operation in stamped] for stamped in found.values()]


def _in_time(operations: Iterable[Operation]) -> Iterable[tuple[bool, int]]:
    """Return the invocations (False) and responses (True) in time order."""
    events: list[tuple[int, bool, int]] = []
    for operation in watched(operations):
        events.append((operation.call, False, operation.index))
        if operation.return_ is not None:
            events.append((operation.return_, True, operation.index))
    events.sort()
    return [(is_answer, index) for _, is_answer, index in events]
