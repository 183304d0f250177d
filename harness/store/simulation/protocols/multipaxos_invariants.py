"""Invariants of Multi-Paxos, which must hold after every step under any faults.

    one value a slot     no two values get a quorum of votes, or are executed, in one slot
    chosen by a quorum   a value is executed only if a quorum voted for it in one ballot
    what was reported    a proposal follows from its quorum's promises: `multipaxos_reports`
    counted votes        a leader counts only votes that were cast in its ballot
    votes                an acceptor still reports its votes after a crash
    promises             an acceptor never retracts a promise that it sent, even by crashing
    members              a slot after a membership change is chosen before that change only in
                         a lower ballot, which had another value in the change's slot; a leader
                         belongs to the chosen configuration that it proposes to; membership
                         changes by one replica at a time

The invariants for all log-based protocols are in `LogExecutions`. Each check looks only at what
changed, so a step costs microseconds.
"""

from collections.abc import Sequence
from typing import Any

from gong.harness.store.simulation.judging.log_executions import LogExecutions
from gong.harness.store.simulation.judging.watching import Event, Violation, Watched
from gong.harness.store.simulation.protocols.multipaxos_reports import Reports
from gong.node.core.ballot import NO_BALLOT, Ballot
from gong.node.core.interface import Chosen, Envelope, Ready, Received
from gong.node.core.log import Entry, Members, Value
from gong.node.core.multipaxos import MultiPaxos
from gong.node.core.multipaxos.leader import Leadership
from gong.node.core.multipaxos.messages import Accept, Accepted, AcceptRecord, Promise
from gong.node.types import ReplicaId, majority


class Invariants(LogExecutions):
    """Watches all replicas of one cluster."""

    def __init__(
        self, replicas: Sequence[ReplicaId], members: Sequence[ReplicaId] | None = None
    ) -> None:
        super().__init__(replicas, members)
        self.configurations: dict[int, tuple[ReplicaId, ...]] = {0: tuple(members or replicas)}
        """The configurations that a quorum has chosen, by ascending slot, even if no replica knows.
        """
        self.chosen_upto = 0
        """The highest slot for which a quorum has voted."""
        self._proposed: dict[tuple[int, Ballot], Any] = {}
        """The value accepted in each slot and ballot, which must be the same at all acceptors."""
        self._votes: dict[tuple[int, Ballot], dict[ReplicaId, None]] = {}
        self._chosen: dict[int, Any] = {}
        """By slot, the value for which a quorum voted first."""
        self._chosen_in: dict[int, Ballot] = {}
        """For each slot, the highest ballot in which a quorum voted."""
        self._decided: dict[int, Any] = {}
        """By slot, the first value that a quorum voted for or a replica executed."""
        self._reports = Reports()
        self._followed: dict[tuple[ReplicaId, Ballot, int], None] = {}
        """The proposals that have already been checked. They are sent more than once."""
        self._voted: dict[ReplicaId, dict[int, Ballot]] = {m: {} for m in replicas}
        """For each replica and slot, the highest ballot in which it voted."""
        self._announced: dict[ReplicaId, Ballot] = dict.fromkeys(replicas, NO_BALLOT)

    def on_started(self, replica: Watched) -> None:
        """Check that a new incarnation remembers the promises and votes of earlier ones."""
        super().on_started(replica)
        assert replica.core is not None
        self._check_promise(replica.number, replica.core.status().ballot)
        self._check_votes(replica)

    def on_disk_lost(self, replica: Watched) -> None:
        """Excuse the replica's promises and votes. Values chosen with them must still stand."""
        self._announced[replica.number] = NO_BALLOT
        self._voted[replica.number] = {}

    def on_event(self, replica: Watched, event: Event) -> None:
        """Record a promise when it is delivered, whatever the core does with it."""
        if isinstance(event, Received) and isinstance(event.message, Promise):
            self._reports.add(replica.number, event.sender, event.message)

    def on_sent(self, replica: Watched, envelope: Envelope[Any]) -> None:
        """Record and check votes, promises and proposals when they are sent."""
        core, message = replica.core, envelope.message
        if not isinstance(core, MultiPaxos):
            return
        if isinstance(message, Accepted):
            if message.ballot < self._announced[replica.number]:
                raise Violation(
                    "promises",
                    f"replica {replica.number} promised {self._announced[replica.number]} but then "
                    f"voted in {message.ballot}",
                )
            self._note_announced(replica.number, message.ballot)
            self._vote(replica.number, message)
        elif isinstance(message, Promise):
            self._note_announced(replica.number, message.ballot)
        elif isinstance(message, Accept):
            self._check_proposal(replica.number, message)

    def on_ready(self, replica: Watched, ready: Ready[Any, Any]) -> None:
        """Check that each value released for execution is the one that a quorum chose."""
        for record in (*ready.records, *(ready.journal or ())):
            if isinstance(record, AcceptRecord):
                self._note_proposal(record.entry)
        for chosen in ready.chosen:
            handed_out = _handed_out(chosen)
            self._decide(chosen.slot, handed_out, f"replica {replica.number} executed")
            if self._chosen.get(chosen.slot) != handed_out:
                raise Violation(
                    "chosen by a quorum",
                    f"replica {replica.number} executed {handed_out} in slot {chosen.slot}, but "
                    "no quorum voted for it",
                )

    def on_stepped(self, replica: Watched) -> None:
        """Check that no promise was retracted, and that a leader counts only real votes."""
        super().on_stepped(replica)
        core = replica.core
        if core is None:
            return
        self._check_promise(replica.number, core.status().ballot)
        if isinstance(core, MultiPaxos) and core.leadership is not None:
            self._check_count(replica.number, core.leadership)

    # Promises, votes and proposals.

    def _note_announced(self, replica: ReplicaId, ballot: Ballot) -> None:
        self._announced[replica] = max(self._announced[replica], ballot)

    def _check_promise(self, replica: ReplicaId, promised: Ballot) -> None:
        announced = self._announced[replica]
        if promised < announced:
            raise Violation(
                "promises",
                f"replica {replica} promised {announced}, but its promise is now {promised}",
            )

    def _check_votes(self, replica: Watched) -> None:
        core = replica.core
        if not isinstance(core, MultiPaxos):
            return
        for slot, ballot in self._voted[replica.number].items():
            if slot > core.log.chosen_upto:
                entry = core.log.get(slot)
                if entry is None or entry.ballot < ballot:
                    raise Violation(
                        "votes",
                        f"replica {replica.number} voted in slot {slot} with {ballot}, but its "
                        f"entry is now {entry}",
                    )

    def _check_count(self, leader: ReplicaId, leadership: Leadership) -> None:
        for slot, open_slot in leadership.proposals.open.items():
            cast = self._votes.get((slot, leadership.ballot), {})
            for member in self._announced:
                if open_slot.votes.has(member) and member not in cast:
                    raise Violation(
                        "counted votes",
                        f"replica {leader} counted a vote from replica {member} for slot {slot} "
                        f"in {leadership.ballot}, which replica {member} never cast",
                    )

    def _check_proposal(self, leader: ReplicaId, accept: Accept) -> None:
        place = (leader, accept.ballot, accept.slot)
        if place in self._followed:
            return
        members = self.configurations.get(accept.configured_in)
        if members is None or leader not in members:
            raise Violation(
                "members",
                f"replica {leader} proposed {accept.value} in {accept.ballot} for slot "
                f"{accept.slot} to the members of slot {accept.configured_in}, which are "
                f"{members or 'not chosen'}",
            )
        why = self._reports.why_not(leader, accept, members)
        if why:
            raise Violation(
                "what was reported",
                f"replica {leader} proposed {_content(accept.value)} in {accept.ballot} for slot "
                f"{accept.slot}, but {why}",
            )
        self._followed[place] = None

    def _note_proposal(self, entry: Entry) -> None:
        content = _content(entry.value)
        before = self._proposed.setdefault((entry.slot, entry.ballot), content)
        if before != content:
            raise Violation(
                "one value a ballot",
                f"slot {entry.slot} holds both {before} and {content} in {entry.ballot}",
            )

    def _vote(self, replica: ReplicaId, accepted: Accepted) -> None:
        place = (accepted.slot, accepted.ballot)
        content = self._proposed.get(place)
        if content is None:
            raise Violation(
                "one value a ballot",
                f"replica {replica} voted for {place}, which no replica accepted",
            )
        votes = self._votes.setdefault(place, {})
        votes[replica] = None
        voted = self._voted[replica]
        voted[accepted.slot] = max(voted.get(accepted.slot, NO_BALLOT), accepted.ballot)
        members = self.members_of(accepted.slot)
        if sum(voter in members for voter in votes) >= majority(members):
            self._decide(accepted.slot, content, f"a quorum in {accepted.ballot} voted for")
            highest = self._chosen_in.get(accepted.slot, accepted.ballot)
            self._chosen_in[accepted.slot] = max(highest, accepted.ballot)
            if accepted.slot not in self._chosen:
                self._chosen[accepted.slot] = content
                self._note_chosen(accepted.slot, content, accepted.ballot)

    def members_of(self, slot: int) -> tuple[ReplicaId, ...]:
        """Return the members that decide `slot`, according to the changes chosen so far."""
        return self.configurations[
            max(decided for decided in self.configurations if decided < slot)
        ]

    @property
    def newest(self) -> tuple[ReplicaId, ...]:
        """The members that will decide future slots."""
        return self.configurations[max(self.configurations)]

    @property
    def needed(self) -> list[tuple[ReplicaId, ...]]:
        """The latest membership, and the previous one until the change has settled."""
        *before, newest = self.configurations
        found = [self.configurations[newest]]
        if before and self.chosen_upto == newest:
            # The new members may not know yet that they are members.
            found.append(self.configurations[before[-1]])
        return found

    def _note_chosen(self, slot: int, content: Any, ballot: Ballot) -> None:  # noqa: ANN401 - as below
        if not isinstance(content, Members):
            self.chosen_upto = max(self.chosen_upto, slot)
            return
        members = tuple(info.replica for info in content.replicas)
        before = self.members_of(slot)
        behind = sorted(later for later in self._chosen if later > slot)
        if any(self._chosen_in[later] >= ballot for later in behind):
            why = f"the later slot {behind[-1]} is already chosen"
        elif len(set(members) ^ set(before)) != 1:
            why = "exactly one member must change"
        else:
            self._change_members(slot, members, behind)
            return
        raise Violation(
            "members", f"slot {slot} changes the members from {before} to {members}; {why}"
        )

    def _change_members(self, slot: int, members: tuple[ReplicaId, ...], behind: list[int]) -> None:
        """Apply a change, although a lower ballot may have had a quorum in the slots after it.

        That ballot had another value in the slot of the change, so it executed none of those slots.
        No other value may ever be chosen in them (`_decided`), but the new members now have to vote
        for them.
        """
        self.configurations[slot] = members
        self.chosen_upto = slot
        for later in behind:
            del self._chosen[later], self._chosen_in[later]

    def _decide(self, slot: int, content: Any, who: str) -> None:  # noqa: ANN401 - of a value
        decided = self._decided.setdefault(slot, content)
        if decided != content:
            raise Violation(
                "one value a slot",
                f"slot {slot}: {who} {content}, but {decided} had already been decided",
            )


def _content(value: Value) -> Any:  # noqa: ANN401 - commands, or members
    """Return the comparable content of a value. A no-op equals an empty batch."""
    return value if isinstance(value, Members) else value.commands


def _handed_out(chosen: Chosen) -> Any:  # noqa: ANN401 - as above
    """Return the comparable content of a slot that was released for execution."""
    configuration = chosen.configuration
    if configuration is None:
        return chosen.commands
    return Members(configuration.replicas, configuration.removed)
