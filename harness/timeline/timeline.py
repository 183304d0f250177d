"""Everything that the checks and the report need to know about the course of one history."""

from collections.abc import Collection
from functools import cached_property
from math import inf

lazy from gong.harness.timeline.access import Access, Accesses
lazy from gong.harness.timeline.bands import Faults, Leader, Mark
lazy from gong.harness.timeline.coverage import Coverage, coverage_of, successors_of
lazy from gong.harness.timeline.faults import Fault, annotations_of, faults_of
lazy from gong.harness.timeline.load import LOAD_ENDS, loop_gaps_of, overlap
lazy from gong.harness.timeline.successes import Successes, classified, names_of
lazy from gong.history import History, Outcome
lazy from gong.history.analysis import NS_PER_S, Timings


class Timeline:
    """The faults, leaders and successful operations of a history. Each is worked out only once."""

    def __init__(self, history: History, *, model: object = None) -> None:
        """A user's `model` may say which operations read."""
        self.history = history
        self._model = model

    @cached_property
    def timings(self) -> Timings:
        """The times of the operations. A read that returned nil has succeeded."""
        timings, nil_reads = Timings(self.history.operations), self.history.nil_reads
        return (
            timings.with_outcome(Outcome.OK, timings.places_of(nil_reads)) if nil_reads else timings
        )

    @cached_property
    def annotations(self) -> Faults:
        """The bands, the single events and the leaders."""
        return annotations_of(self.history)

    @cached_property
    def faults(self) -> list[Fault]:
        """The faults, in the order in which they started."""
        return faults_of(self.history)

    @cached_property
    def leaders(self) -> list[Leader]:
        """Each change of leader that the history records."""
        return self.annotations.leaders

    @cached_property
    def is_of_run(self) -> bool:
        """Whether gong itself has sent the requests, in a run or in a pytest fixture."""
        history = self.history
        return "nemesis" in history.header or any(e.f == LOAD_ENDS for e in history.annotations)

    @cached_property
    def unpaired(self) -> list[Mark]:
        """The events that are part of no fault. Those of a run are gong's own notes, and left out."""
        return [] if self.is_of_run else self.annotations.marks

    @property
    def origin(self) -> float:
        """The time from which the starts of faults count. There must be a request or a fault."""
        return self.timings.calls[0] if self.timings.calls else self.faults[0].start

    @cached_property
    def names(self) -> list[str]:
        """The distinct names of the operations."""
        return [*dict.fromkeys(names_of(self.history.operations))]

    @cached_property
    def accesses(self) -> Accesses:
        """What is known about which operations are reads and which are writes."""
        return Accesses.of_history(self.history.header, self.names, self._model)

    @cached_property
    def classified(self) -> bytes:
        """The `Access` of each operation, in the order of the history."""
        return classified(self.history.operations, self.accesses)

    def successes(self, kinds: Collection[Access]) -> Successes:
        """Return the successful operations of these kinds."""
        found = self.classified
        return Successes(self.timings, bytes(found[n] in kinds for n in self.timings.positions))

    @cached_property
    def coverage(self) -> list[Coverage]:
        """What each fault has covered."""
        if not self.faults:
            return []
        reads = self.successes({Access.READ})
        faults, leaders, writes = self.faults, self.leaders, self._writes
        return coverage_of(
            faults, leaders, self.successors, reads=reads, writes=writes, origin=self.origin
        )

    @cached_property
    def successors(self) -> list[list[Leader]]:
        """For each fault, the nodes that took the lead. Its coverage and its failover both use them."""
        return successors_of(self.faults, self.leaders, self._writes)

    def successor(self, fault: int, shard: str | None) -> Leader | None:
        """Return the first successor after the fault with this number, in one shard or in any."""
        return next((each for each in self.successors[fault] if shard in (None, each.shard)), None)

    @cached_property
    def _writes(self) -> Successes:
        return self.successes({Access.WRITE, Access.UNKNOWN})

    @property
    def killed_nodes(self) -> int:
        """How often a fault has killed a node. A storm counts with each of its parts."""
        parts = (part for fault in self.faults for part in fault.parts or [fault])
        return sum(len(part.nodes) for part in parts if part.is_crash)

    def gap_s(self, start: float, end: float) -> float:
        """Return for how many seconds of a period gong's own loop did not run."""
        return overlap(self._loop_gaps, start, end) / NS_PER_S

    @cached_property
    def _loop_gaps(self) -> list[tuple[int, int]]:
        return loop_gaps_of(self.history)

    @cached_property
    def repeated_outages_at(self) -> float:
        """When gong began to repeat outages after healing, or infinity. They are not in `faults`."""
        marks = (event.time for event in self.history.annotations if event.f == "repeat-outages")
        return min((time for time in marks if time is not None), default=inf)

    @cached_property
    def unread_clocks(self) -> set[str]:
        """The kinds of clock fault during which no server asked for the time."""
        ends = [
            (str(event.f).removeprefix("heal-"), event.value["clock_was_read"])
            for event in self.history.annotations
            if isinstance(event.value, dict) and "clock_was_read" in event.value
        ]
        return {kind for kind, _ in ends} - {kind for kind, was_read in ends if was_read}
