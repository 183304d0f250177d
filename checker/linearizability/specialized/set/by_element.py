"""Check sets element by element, in O(n log n), when no operation reads the whole set.

An `add` or `remove` that returned true changes its element. A `contains`, or an `add` or `remove` that
returned false, only observes it. Each element is checked as an independent toggle
(`gong.checker.linearizability.specialized.toggles`). A `read` of the whole set couples the elements, so
histories that contain one are declined.

Splitting a set into its elements is an application of locality (Herlihy and Wing 1990, theorem 1).
P. A. Abdulla et al. do the same ("Efficient linearizability monitoring", PLDI 2025).
"""

from collections.abc import Hashable

lazy from gong.checker.explain.findings import Element
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted
lazy from gong.checker.linearizability.specialized.set.evidence import kind_of
lazy from gong.checker.linearizability.specialized.toggles import ToggleUse, decide
lazy from gong.checker.linearizability.witness import merge
lazy from gong.checker.model import Model
lazy from gong.checker.values import token
lazy from gong.history import Operation


class SetElements:
    """The engine for `set` without `read`."""

    name = "set"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part` by checking each element separately."""
        if any(operation.f == "read" and operation.return_ is not None for operation in part):
            return Declined("a read of the whole set ties its elements together")
        elements: dict[Hashable, list[ToggleUse]] = {}
        for operation in watched(part):
            if operation.f == "read":
                continue
            kind = kind_of(operation)
            if kind is not None:
                elements.setdefault(token(operation.value), []).append(ToggleUse(operation, kind))
        orders: list[list[Operation]] = []
        for element, uses in watched(elements.items()):
            found = decide(
                uses,
                is_up=element in model.initial,
                model=model,
                thing=Element(element),
            )
            if isinstance(found, Refuted):
                return found
            orders.append(found)
        return Accepted(merge(orders))
