"""Check counters whose adds all have the same amount, in O(n log n).

A read's result determines how many adds took effect before it. The greedy algorithm defers each add
until its own response, unless a read needs it earlier, and then takes the add with the earliest
response. Let `count` be the number of adds taken so far. A read that saw r adds requires that
`count` is at most r at its invocation, and that at least r adds are invoked before its response.
Taking an add earlier than necessary helps no read, and two pending adds can be exchanged so that
the earlier response goes first. The algorithm therefore finds a linearization iff one exists. Adds
with unknown outcome are taken last.

With arbitrary amounts the problem contains subset sum (see `different_steps`).
A property test compares the engine with brute force.
"""

from collections.abc import Callable
from functools import partial
from heapq import heappop, heappush

from msgspec import Struct

lazy from gong.checker.explain.findings import (
    CounterDecreased,
    NoSuchSum,
    TooFewAdds,
    TooManyAdds,
    mention,
)
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import (
    Accepted,
    Declined,
    Refuted,
    refuted,
    with_evidence,
)
lazy from gong.checker.linearizability.specialized.ranks import end
lazy from gong.checker.model import Model
lazy from gong.checker.models.counter import plain_sum
lazy from gong.checker.values import Value
lazy from gong.history import Operation


class EqualSteps:
    """The engine for `counter` when all adds have the same amount."""

    name = "counter"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part` if all adds have the same nonzero integer amount."""
        steps = {operation.value for operation in watched(part) if operation.f == "add"} or {1}
        if len(steps) > 1:
            return Declined("adds of different numbers")
        step = steps.pop()
        if not isinstance(step, int) or not isinstance(model.initial, int) or step == 0:
            return Declined("the amount is zero, or it or the initial value is not an integer")
        return _CounterCheck(part, model, step).decide()


class _ForcingRead(Struct, gc=False):
    """A read that forced adds to take effect before their own responses."""

    read: Operation
    count: int
    """The number of adds that had then taken effect."""
    last_end: int
    """The latest response among the adds that it forced."""


class _CounterCheck:
    def __init__(self, part: list[Operation], model: Model, step: int) -> None:
        self._part = part
        self._model = model
        self._step = step
        self._initial: int = model.initial
        self._adds: list[Operation] = []
        """The adds that have taken effect, in order."""
        self._pending: list[tuple[int, int]] = []
        self._raises: list[_ForcingRead] = []

    def decide(self) -> Accepted | Refuted:
        part = self._part
        events = [(operation.call, number) for number, operation in enumerate(watched(part))]
        events += [
            (o.return_, number) for number, o in enumerate(watched(part)) if o.return_ is not None
        ]
        events.sort()
        is_done = [False] * len(part)
        at_call: dict[int, int] = {}
        reads: dict[int, list[Operation]] = {}
        for rank, number in watched(events):
            operation = part[number]
            is_call = rank == operation.call
            if operation.f == "add":
                if is_call:
                    heappush(self._pending, (end(operation), number))
                while not is_call and not is_done[number]:
                    self._add(is_done)
            elif is_call:
                at_call[number] = len(self._adds)
            else:
                wanted = self._adds_before(operation.output)
                if wanted is None:
                    return self._refuted(operation, self._refute_impossible)
                if wanted < at_call[number]:
                    return self._refuted(operation, partial(self._refute_late, wanted=wanted))
                last_end = -1
                while wanted > len(self._adds):
                    if not self._pending:
                        return self._refuted(operation, self._refute_early)
                    last_end = max(last_end, self._pending[0][0])
                    self._add(is_done)
                if last_end >= 0:
                    self._raises.append(_ForcingRead(operation, wanted, last_end))
                reads.setdefault(wanted, []).append(operation)
        return Accepted(self._order(reads))

    def _adds_before(self, output: Value) -> int | None:
        """Return the number of adds that gives the sum `output`, or None if no number does."""
        output = plain_sum(output)
        if isinstance(output, float) and not output.is_integer():
            return None
        count, rest = divmod(int(output) - self._initial, self._step)
        return None if rest or count < 0 else count

    def _add(self, is_done: list[bool]) -> None:
        number = heappop(self._pending)[1]
        is_done[number] = True
        self._adds.append(self._part[number])

    def _order(self, reads: dict[int, list[Operation]]) -> list[int]:
        order: list[int] = []
        for count in watched(range(len(self._adds) + 1)):
            here = sorted(reads.get(count, ()), key=lambda read: read.call)
            order += [read.index for read in here]
            if count < len(self._adds):
                order.append(self._adds[count].index)
        return order

    def _refuted(self, read: Operation, evidence: Callable[[Operation], Refuted]) -> Refuted:
        return with_evidence([read], self._model, lambda: evidence(read))

    def _refute_impossible(self, read: Operation) -> Refuted:
        is_added_to = any(operation.f == "add" for operation in self._part)
        step = self._step if is_added_to else None
        return refuted(
            "no such sum",
            read,
            [],
            NoSuchSum(mention(read, self._model), self._initial, step),
        )

    def _refute_early(self, read: Operation) -> Refuted:
        called = [o for o in self._part if o.f == "add" and o.call < end(read)]
        return refuted(
            "too few adds",
            read,
            called if len(called) <= 8 else [],
            TooFewAdds(
                mention(read, self._model), len(called), self._sum(len(called)), self._step > 0
            ),
        )

    def _sum(self, adds: int) -> int:
        return self._initial + self._step * adds

    def _refute_late(self, read: Operation, wanted: int) -> Refuted:
        """Refute a read that saw too few adds, citing completed adds or a read that saw more.

        When `read` was invoked, the adds taken were those that had completed, plus any that earlier
        reads had forced. Consider the last such read that forced an add still in flight at that
        time. It took adds in response order, so the adds that it left were still in flight too.
        Every add taken after it was therefore invoked after its response and precedes `read`.
        """
        returned = sorted((o for o in self._part if o.f == "add" and end(o) < read.call), key=end)
        if len(returned) > wanted:
            return refuted(
                "too many adds",
                read,
                returned[: wanted + 1],
                TooManyAdds(
                    mention(read, self._model),
                    len(returned),
                    self._sum(len(returned)),
                    self._step < 0,
                ),
            )
        ahead = [r for r in self._raises if r.last_end > read.call and end(r.read) < read.call]
        seen = ahead[-1]
        later = [o for o in returned if o.call > end(seen.read)]
        later = later[: max(0, wanted + 1 - seen.count)]
        return refuted(
            "count went back",
            read,
            [seen.read, *later],
            CounterDecreased(
                mention(read, self._model),
                mention(seen.read, self._model),
                len(later),
                self._sum(seen.count + len(later)),
                self._step < 0,
            ),
        )
