"""Invariants for spaxos, in addition to those for all log-based protocols.

one value a ballot    all acceptors accept the same value in a given slot and ballot
one value a slot      no two values get a majority of votes in one slot
chosen by a quorum    a value is executed only if a majority voted for it in one ballot
promises              an acceptor never votes below its promise, or forgets it in a crash
"""

from collections.abc import Sequence
from typing import Any, Final

from gong.harness.store.simulation.judging.log_executions import LogExecutions
from gong.harness.store.simulation.judging.watching import Violation, Watched
from gong.node.core.ballot import NO_BALLOT, Ballot
from gong.node.core.interface import Envelope, Ready
from gong.node.core.spaxos import Spaxos
from gong.node.core.spaxos.messages import Accepted, AcceptRecord, Entry, Promise
from gong.node.types import ReplicaId, majority


class Slots(LogExecutions):
    """Watches the replicas of one group."""

    def __init__(
        self, replicas: Sequence[ReplicaId], members: Sequence[ReplicaId] | None = None
    ) -> None:
        super().__init__(replicas, members)
        self._proposed: Final[dict[tuple[int, Ballot], Entry]] = {}
        self._votes: Final[dict[tuple[int, Ballot], dict[ReplicaId, None]]] = {}
        self._chosen: Final[dict[int, Entry]] = {}
        self._announced: Final[dict[ReplicaId, dict[int, Ballot]]] = {m: {} for m in replicas}
        """For each replica and slot, the highest promise that it has sent."""

    def on_started(self, replica: Watched) -> None:
        """Check that a new incarnation remembers the promises of earlier ones."""
        super().on_started(replica)
        core = replica.core
        if not isinstance(core, Spaxos):
            return
        for slot, announced in self._announced[replica.number].items():
            place = core.log.slots.get(slot)
            is_open = slot > core.log.chosen_upto and (place is None or place.chosen is None)
            if is_open and (place is None or place.promised < announced):
                raise Violation(
                    "promises",
                    (
                        f"replica {replica.number} promised {announced} in slot {slot}, but has "
                        "forgotten that promise"
                    ),
                )

    def on_disk_lost(self, replica: Watched) -> None:
        """Excuse the replica's earlier promises."""
        self._announced[replica.number] = {}

    def on_ready(self, replica: Watched, ready: Ready[Any, Any]) -> None:
        """Check that each value released for execution was chosen."""
        for record in (*ready.records, *(ready.journal or ())):
            if isinstance(record, AcceptRecord):
                self._propose(record)
        for chosen in ready.chosen:
            entry = self._chosen.get(chosen.slot)
            if entry is None or entry.commands != chosen.commands:
                raise Violation(
                    "chosen by a quorum",
                    f"replica {replica.number} executed {chosen.commands} in slot {chosen.slot}, "
                    f"but a majority voted for {entry}",
                )

    def _propose(self, record: AcceptRecord) -> None:
        before = self._proposed.setdefault((record.slot, record.ballot), record.entry)
        if before != record.entry:
            raise Violation(
                "one value a ballot",
                f"slot {record.slot} holds both {before} and {record.entry} in {record.ballot}",
            )

    def on_sent(self, replica: Watched, envelope: Envelope[Any]) -> None:
        """Record and check votes and promises when they are sent."""
        message, announced = envelope.message, self._announced[replica.number]
        if isinstance(message, Promise):
            announced[message.slot] = max(announced.get(message.slot, NO_BALLOT), message.ballot)
        elif isinstance(message, Accepted):
            if message.ballot < announced.get(message.slot, NO_BALLOT):
                raise Violation(
                    "promises",
                    f"replica {replica.number} promised {announced[message.slot]} in slot "
                    f"{message.slot}, but then voted in {message.ballot}",
                )
            self._vote(replica.number, message)

    def _vote(self, replica: ReplicaId, vote: Accepted) -> None:
        place = vote.slot, vote.ballot
        voters = self._votes.setdefault(place, {})
        voters[replica] = None
        if len(voters) < majority(self._members):
            return
        entry = self._proposed[place]
        before = self._chosen.setdefault(vote.slot, entry)
        if before != entry:
            raise Violation(
                "one value a slot",
                (
                    f"slot {vote.slot}: {entry} was chosen in {vote.ballot}, but {before} had "
                    "already been chosen"
                ),
            )
