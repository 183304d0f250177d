"""Check registers and key-value stores in which each observed value was written once.

Reads, writes and successful cas operations go to `chains`, and mismatched cas operations are then
inserted by `observations`. A cas from a value to itself is a read, and a delete writes null. Histories
with `append` are handled by `gong.checker.linearizability.specialized.lists.appends`. The cost is
O(n log n).
"""

from collections.abc import Hashable

lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted
lazy from gong.checker.linearizability.specialized.registers import chains
lazy from gong.checker.linearizability.specialized.registers.chain_evidence import (
    Accesses,
    ValueWrite,
)
lazy from gong.checker.linearizability.specialized.registers.observations import insert
lazy from gong.checker.model import Model
lazy from gong.checker.models.names import OVERWRITES
lazy from gong.checker.values import token
lazy from gong.history import Operation
lazy from gong.history.operation import READS


class RegisterZones:
    """The engine for `register`, `cas-register`, and `kv` without appends."""

    name = "zones"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part` if at most one observed value recurs. A mismatched cas may prevent it."""
        accesses = Accesses(model.initial, [], [])
        misses: list[tuple[Operation, Hashable]] = []
        for operation in watched(part):
            if operation.f == "append":
                return Declined("there are appends")
            _classify(operation, accesses, misses)
        found = chains.decide_chains(accesses, model)
        if isinstance(found, Refuted | Declined):
            return found
        order = insert(found, misses)
        if order is None:
            return Declined(
                "a cas that found another value fits nowhere in the order that was found"
            )
        return Accepted([operation.index for operation in watched(order)])


def _classify(
    operation: Operation, accesses: Accesses, misses: list[tuple[Operation, Hashable]]
) -> None:
    is_known = operation.return_ is not None
    if operation.f in READS:
        if is_known:
            accesses.reads.append((operation, token(operation.output)))
    elif operation.f in OVERWRITES:
        accesses.makes.append(ValueWrite(operation, token(operation.value)))
    elif operation.f == "delete" and is_known and operation.output is False:
        accesses.reads.append((operation, None))  # it found nothing
    elif operation.f == "delete":
        accesses.makes.append(ValueWrite(operation, None))
    else:
        old, new = (token(value) for value in operation.value)
        if is_known and operation.output is False:
            misses.append((operation, old))
        elif old != new:
            accesses.makes.append(ValueWrite(operation, new, True, old))
        elif is_known:
            accesses.reads.append((operation, old))
