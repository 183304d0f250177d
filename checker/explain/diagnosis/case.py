"""What every diagnosis is given, and the comparisons of time that they share."""

from collections.abc import Hashable, Iterable, Sequence
from math import inf

from msgspec import Struct

lazy from gong.checker.explain.findings import Mention, mention
lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model
lazy from gong.history import Operation


class Case(Struct, frozen=True):
    """The operations on one object that has a violation."""

    part: Sequence[Operation]
    model: Model
    suspects: Sequence[Operation]
    """Completed operations that take part in the violation, in the order in which they completed."""

    def named(self, *names: str) -> list[Operation]:
        """Return the operations that have one of these names."""
        return [o for o in watched(self.part) if o.f in names]

    def changes(self, *names: str) -> list[Operation]:
        """Return the operations with these names that may have changed the object."""
        model = self.model
        return [o for o in watched(self.named(*names)) if not model.is_observer(model.action(o))]

    def mention(
        self,
        operation: Operation,
        there: tuple[Hashable, ...] = (),
        absent: tuple[Hashable, ...] = (),
    ) -> Mention:
        """Return the operation as a finding refers to it."""
        return mention(operation, self.model, there, absent)

    def optional(self, operation: Operation | None) -> Mention | None:
        """Return `mention(operation)`, or None for None."""
        return None if operation is None else self.mention(operation)


def end(operation: Operation) -> float:
    """Return the rank of the response, or infinity if the outcome is unknown."""
    return inf if operation.return_ is None else operation.return_


def start(operation: Operation) -> int:
    """Return the rank of the request."""
    return operation.call


def last_undisturbed(
    candidates: Iterable[Operation], changes: Iterable[Operation], culprit: Operation
) -> Operation | None:
    """Return the last candidate before `culprit` such that no change can come between the two."""
    settled = max((end(o) for o in changes if o.call < end(culprit)), default=-inf)
    before = (o for o in candidates if settled < o.call and end(o) < culprit.call)
    return max(before, key=end, default=None)


def first_after(
    candidates: Iterable[Operation], changes: Iterable[Operation], culprit: Operation
) -> Operation | None:
    """Return the first candidate that started after `culprit` did and completed before any change started."""
    limit = min(map(start, changes), default=inf)
    after = (o for o in candidates if o.call > culprit.call and end(o) < limit)
    return min(after, key=end, default=None)
