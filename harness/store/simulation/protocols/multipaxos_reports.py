"""Check that what a leader proposes follows from the promises that it received.

A value may be proposed in a slot and ballot if a quorum of acceptors promised that ballot and
reported on that slot, and either

    none of them had accepted a value in the slot, or
    the value has the highest ballot that any of them reported for the slot

("Paxos made simple", section 2.2, P2c). Every promise that was delivered to the proposer counts,
whatever its core did with it, including promises beyond a quorum, parts of unfinished reports and
duplicates. An acceptor that was asked twice may have learned the chosen value in between, so any of
its reports on a slot is acceptable.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from gong.node.core.ballot import NO_BALLOT, Ballot
from gong.node.core.log import Entry
from gong.node.core.multipaxos.messages import Accept, Promise
from gong.node.types import ReplicaId, majority


@dataclass(frozen=True, slots=True)
class _Part:
    """What one promise says about the slots that it covers."""

    first: int
    last: int | None
    """The last slot covered, or None for all later slots."""
    entries: Mapping[int, Entry]

    def covers(self, slot: int) -> bool:
        return self.first <= slot and (self.last is None or slot <= self.last)


class Reports:
    """All promises that were delivered, by recipient and ballot."""

    def __init__(self) -> None:
        self._parts: dict[tuple[ReplicaId, Ballot], dict[ReplicaId, list[_Part]]] = {}

    def add(self, candidate: ReplicaId, acceptor: ReplicaId, promise: Promise) -> None:
        """Record that `candidate` received a promise, or a part of one."""
        last = None if promise.is_last else promise.to_slot
        entries = {entry.slot: entry for entry in promise.entries}
        parts = self._parts.setdefault((candidate, promise.ballot), {})
        # An acceptor reports nothing about truncated slots, although they are chosen.
        first = max(promise.from_slot, promise.truncated_upto + 1)
        parts.setdefault(acceptor, []).append(_Part(first, last, entries))

    def why_not(self, leader: ReplicaId, accept: Accept, members: Sequence[ReplicaId]) -> str:
        """Return why `leader` must not propose this to `members`, or "" if it may."""
        quorum = majority(members)
        reports = self._on(leader, accept.ballot, accept.slot, members)
        if len(reports) < quorum:
            return f"only {len(reports)} acceptors reported on the slot"
        # Find the lowest ballot that each acceptor reported. An empty report is lowest of all.
        lowest = sorted(
            min(NO_BALLOT if entry is None else entry.ballot for entry in held) for held in reports
        )
        bound = lowest[quorum - 1]
        if bound == NO_BALLOT:
            return ""
        for held in reports:
            for entry in held:
                if entry is not None and entry.ballot >= bound and entry.value == accept.value:
                    return ""
        return f"its quorum reported a different value at ballot {bound} or above: {reports}"

    def _on(
        self, leader: ReplicaId, ballot: Ballot, slot: int, members: Sequence[ReplicaId]
    ) -> list[list[Entry | None]]:
        """Return each member's reports on a slot. None means that it had accepted nothing."""
        found = []
        for acceptor, parts in self._parts.get((leader, ballot), {}).items():
            if acceptor not in members:
                continue
            held = [part.entries.get(slot) for part in parts if part.covers(slot)]
            if held:
                found.append(held)
        return found
