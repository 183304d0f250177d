"""Find when a node that a fault took out was a full member again.

A restarted node may be healthy long before it votes. If followers served writes before the first
fault, such a node has rejoined only once it has served one again.
"""

from collections.abc import Iterator
from functools import cached_property
from math import inf

lazy from gong.harness.timeline.bands import node_number
lazy from gong.harness.timeline.faults import Fault, LeaderLoss, cluster_size
lazy from gong.harness.timeline.parts import Parts
lazy from gong.harness.timeline.timeline import Timeline
lazy from gong.history import Outcome
lazy from gong.history.analysis import NS_PER_S, UNAVAILABLE_S


class Rejoins:
    """The rejoins in a history that has faults."""

    def __init__(self, timeline: Timeline, parts: Parts) -> None:
        self._timeline, self._parts = timeline, parts

    def time_of(self, fault: Fault, loss: LeaderLoss) -> float:
        """Return when the fault's nodes had rejoined, or infinity if the history does not show it."""
        if not (nodes := fault.node_numbers & self._serving):
            is_healthy = fault.is_crash and not self._stays_broken(fault)
            return fault.end if is_healthy else inf  # a restart ends when the node is healthy
        pending = {*nodes}
        for node, _, served in self._writes(loss.until, inf):
            if served < inf:
                pending.discard(node)
            if not pending:
                return max(served, fault.end)
        return inf

    def _stays_broken(self, fault: Fault) -> bool:
        """Return whether restarted nodes got writes until the next fault, and all had unknown outcomes.

        That shows nothing if followers had failed their writes before the first fault too.
        """
        later = (each.start for each in self._timeline.faults if each.start > fault.end)
        outcomes = {
            each.outcome
            for each in self._parts.writes_between(fault.end, next(later, inf))
            if node_number(str(each.node)) in fault.node_numbers
        }
        return outcomes == {Outcome.UNKNOWN} and bool(self._first_serving)

    def absent_at(self, fault: Fault, loss: LeaderLoss) -> list[str]:
        """Return the restarted nodes that still refused writes at a fault, if a majority needed them."""
        since = fault.start - loss.rejoin_max_s * NS_PER_S
        restarts = {
            node: each.end
            for each in self._timeline.faults
            if each.is_crash and since < each.end <= fault.start
            for node in each.nodes
            if not loss.includes(node) and node_number(node) in self._serving
        }
        absent = [node for node, end in restarts.items() if self._refuses(node, end, fault.start)]
        lacks_majority = 2 * len({*absent, *fault.nodes}) >= cluster_size(self._timeline.history)
        return absent if lacks_majority else []

    def _refuses(self, node: str, start: float, end: float) -> bool:
        """Return whether the node served none of the writes that it got, although others did."""
        # While the leader is out, a full member fails its writes too.
        outages = [(f.start, f.leader_loss.until) for f in self._timeline.faults if f.leader_loss]
        was_asked = others_served = False
        for each, call, served in self._writes(start, end):
            if each != node_number(node):
                others_served |= served <= end
            elif served <= end:
                return False
            elif not any(began <= call < ended for began, ended in outages):
                was_asked |= end - call > UNAVAILABLE_S * NS_PER_S
        return was_asked and others_served

    @cached_property
    def _first_serving(self) -> set[str]:
        """The nodes that served writes before the first fault, if all that got some did so."""
        writes = [*self._writes(-inf, self._timeline.faults[0].start - UNAVAILABLE_S * NS_PER_S)]
        serving = {node for node, _, served in writes if served < inf}
        return serving if all(node in serving for node, _, _ in writes) else set()

    @cached_property
    def _serving(self) -> set[str]:
        """The same, if a follower is among them."""
        first = self._timeline.faults[0].start
        leaders = {node_number(each.name) for each in self._timeline.leaders if each.time <= first}
        return self._first_serving if self._first_serving - leaders else set()

    def _writes(self, start: float, end: float) -> Iterator[tuple[str, float, float]]:
        """Yield the node and the call of each write, and when it succeeded or else infinity."""
        for each in self._parts.writes_between(start, end):
            if each.node is not None:
                served = each.end if each.outcome is Outcome.OK else inf
                yield node_number(str(each.node)), each.call, served
