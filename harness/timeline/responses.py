"""Say of each request of a period whether it was served, and whether it has read or written.

A *place* is a position in the order of calls. The three views of the requests have the same places,
and differ only in which failures count as successes:

    timings    none
    proven     those that are known to be responses, and the reads that look like responses
    served     also the writes that only look like responses
"""

from bisect import bisect_right
from collections.abc import Callable, Sequence
from functools import cached_property
from itertools import compress, count
from typing import Final

lazy from gong.harness.timeline.access import TXN, Access, Accesses
lazy from gong.harness.timeline.answers import Refusal, refusal_test
lazy from gong.harness.timeline.successes import column_of, names_of, operations_at
lazy from gong.harness.timeline.timeline import Timeline
lazy from gong.history import Operation, Outcome
lazy from gong.history.analysis import (
    Timings,
)


class Responses:
    """What became of the requests that were called until the time `end`."""

    def __init__(
        self, timeline: Timeline, end: float, is_predicted: Callable[[Operation], bool] | None
    ) -> None:
        self._timeline = timeline
        self._is_predicted = is_predicted
        self.size: Final = bisect_right(timeline.timings.calls, end)
        """The number of requests."""

    @cached_property
    def recorded(self) -> Timings:
        """All operations. As in Jepsen's own statistics, a mismatch in its histories has failed."""
        history, timings = self._timeline.history, self._timeline.timings
        if not history.format.startswith("jepsen"):
            return timings
        names, accesses = names_of(history.operations), self._timeline.classified
        reading = compress(count(), map(Access.READ.__eq__, accesses))
        mismatches = [n for n in reading if names[n].lower() == "cas"]
        return timings.with_outcome(Outcome.FAILED, timings.places_of(mismatches))

    @cached_property
    def timings(self) -> Timings:
        """The requests, with their recorded outcomes."""
        timings = self.recorded
        return timings if self.size == len(timings.calls) else timings.chosen(b"\1" * self.size)

    @cached_property
    def failures(self) -> dict[int, Operation]:
        """The requests that did not succeed, by their places."""
        places = [*compress(count(), self.timings.outcomes)]  # OK has the index 0
        positions = map(self.timings.positions.__getitem__, places)
        found = operations_at(self._timeline.history.operations, positions)
        return dict(zip(places, found, strict=True))

    @cached_property
    def answers(self) -> list[int]:
        """The places of the `failures` that are, or look like, responses of a working system."""
        return [*self._refusals]

    @cached_property
    def doubtful(self) -> list[int]:
        """The places of the writes among the `answers` that only look like responses.

        They are no outage, but they count neither as served reads nor as served writes.
        """
        accesses = self.in_order(self._timeline.classified)
        return [
            place
            for place, refusal in self._refusals.items()
            if refusal is Refusal.LIKELY and accesses[place] != Access.READ
        ]

    @cached_property
    def served(self) -> Timings:
        """The requests, among which the `answers` have succeeded."""
        if not self.answers:
            return self.timings
        return self.timings.with_outcome(Outcome.OK, self.answers)

    @cached_property
    def proven(self) -> Timings:
        """`served`, in which the `doubtful` refusals have failed."""
        if not self.doubtful:
            return self.served
        return self.served.with_outcome(Outcome.FAILED, self.doubtful)

    @cached_property
    def accesses(self) -> bytes:
        """The `Access` of each request. A response without an effect has only read."""
        accesses = bytearray(self.in_order(self._timeline.classified))
        for place in self.answers:
            accesses[place] = Access.READ
        for place in self.doubtful:
            accesses[place] = Access.NONE
        return bytes(accesses)

    @cached_property
    def names(self) -> Sequence[str]:
        """The name of each request's operation."""
        return self.in_order(names_of(self._timeline.history.operations))

    @cached_property
    def operation_kinds(self) -> Sequence[str]:
        """The `names`, among which the transactions that write differ from those that read."""
        if TXN not in self._timeline.names:
            return self.names
        return [*map(Accesses.kind_of, self.names, self.in_order(self._timeline.classified))]

    @cached_property
    def nodes(self) -> list[str | None]:
        """The node of each operation, by its position in the history."""
        return column_of(self._timeline.history, "node")

    def in_order[T](self, column: Sequence[T]) -> Sequence[T]:
        """Return the entries of a column of the history by the places of the requests."""
        positions = self._timeline.timings.positions
        if isinstance(positions, range):
            return column[: self.size]
        return [column[position] for position in positions[: self.size]]

    @cached_property
    def _refusals(self) -> dict[int, Refusal]:
        refusal_of, found = refusal_test(self._timeline.history), {}
        for place, operation in self.failures.items():
            if self._is_predicted and self._is_predicted(operation):
                found[place] = Refusal.KNOWN
            elif refusal := refusal_of(operation):
                found[place] = refusal
        return found
