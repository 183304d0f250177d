"""Schedules that tempt spaxos to a mistake, each by the real core."""

from dataclasses import replace

import pytest

from gong.harness.store.mutants.spaxos import OverwritesNoOps
from gong.node.core.ballot import NO_BALLOT, Ballot
from gong.node.core.interface import Read, Received, Refusal, Withdraw
from gong.node.core.quorum_reads import QuorumReadReply
from gong.node.core.spaxos import Spaxos
from gong.node.core.spaxos.messages import (
    Accept,
    Accepted,
    AcceptRecord,
    ChosenRecord,
    Decided,
    Declined,
    Entry,
    Fetch,
    Forward,
    ForwardReply,
    Heartbeat,
    Learn,
    Message,
    Prepare,
    Promise,
)
from gong.node.core.spaxos.proposer import AHEAD
from gong.node.errors import ProtocolViolation
from gong.node.protocols.spaxos import SPAXOS
from gong.node.types import ClientId, Query, ReplicaId, RequestNumber
from tests.support.node.group_net import NAMES, Net, append

A, B, C = 1, 2, 3


def with_history(names: str = "abc") -> Net:
    net = Net(SPAXOS)
    for name in names:
        net.ask(A, name, "old")
    return net


def slots_of(net: Net, replica: int) -> dict[int, Entry]:
    places = net.replicas[replica].core.log.slots
    return {slot: place.chosen for slot, place in places.items() if place.chosen is not None}


def agree(net: Net) -> bool:
    known = [slots_of(net, each) for each in net.replicas]
    return all(known[0].get(slot, entry) == entry for each in known for slot, entry in each.items())


def test_chosen_values_are_known_after_a_restart() -> None:
    """Its first version wrote down that nothing was chosen."""
    net = with_history()
    before = slots_of(net, B)
    net.restart(B)
    assert slots_of(net, B) == before
    assert net.replicas[B].value("old") == "abc"


@pytest.mark.parametrize(("core", "stays"), [(Spaxos, True), (OverwritesNoOps, False)])
def test_a_no_op_that_was_chosen_stays(core: type[Spaxos], stays: bool) -> None:
    """It stood for "nothing", and whoever came next put something else there."""
    net = Net(replace(SPAXOS, core=core))
    no_op = Entry(ReplicaId(A), 7)
    for each in (A, B):
        net.replicas[each].step(Received(ReplicaId(A), Accept(1, Ballot(1, ReplicaId(A)), no_op)))
    net.queue.clear()
    net.ask(C, "c", "k")
    net.tick(100)
    assert (slots_of(net, C)[1] == no_op) is stays
    assert {each.value("k") for each in net.replicas.values()} == {"c"}


def test_the_lowest_ballot_is_that_of_the_incarnation_that_the_log_names() -> None:
    """Two masters could both have number 0."""
    net = with_history(NAMES[:AHEAD])
    slot = AHEAD + 1
    assert [net.replicas[each].core.proposer.may_skip(slot) for each in (A, B, C)] == [
        True, False, False,
    ]  # fmt: skip
    sent: list[Message] = []

    def look(_from: int, _to: int, message: Message) -> bool:
        sent.append(message)
        return False

    net.loses = look
    net.ask(A, "z", "k")
    assert not any(isinstance(message, Prepare) for message in sent)
    assert {m.ballot for m in sent if isinstance(m, Accept)} == {NO_BALLOT}
    net.restart(A)
    assert not net.replicas[A].core.proposer.may_skip(slot + 1)


def test_a_proposal_of_an_earlier_incarnation_is_finished() -> None:
    """A rebuilt instance failed its own assertions at the first answer."""
    net = Net(SPAXOS)
    net.loses = lambda *_: True
    net.ask(A, "a", "k")
    net.loses = lambda *_: False
    net.restart(A)
    net.tick(100)
    net.ask(B, "b", "k")
    net.tick(100)
    assert {each.value("k") for each in net.replicas.values()} == {"b"}
    assert agree(net)


def test_lost_messages_are_resent() -> None:
    """A new proposal had no timer until an answer came."""
    net = Net(SPAXOS)
    net.loses = lambda *_: True
    net.ask(A, "a", "k")
    net.loses = lambda *_: False
    net.tick(60)
    assert net.replicas[A].has_told("a")
    assert {each.value("k") for each in net.replicas.values()} == {"a"}


def test_a_lagging_replica_catches_up_and_can_propose() -> None:
    """Nobody answered who lagged, and who lagged refused all proposals."""
    net = Net(SPAXOS)
    net.loses = lambda sender, to, _: C in (sender, to)
    for name in NAMES[:20]:
        net.ask(A, name, "k")
    net.loses = lambda *_: False
    net.tick(60)
    assert net.replicas[C].value("k") == NAMES[:20]
    net.ask(C, "z", "k")
    net.tick(60)
    assert net.replicas[C].has_told("z")


def test_a_slot_that_its_proposer_left_is_finished_by_a_majority() -> None:
    """A no-op needed the votes of all, and never had the own one."""
    net = with_history()
    net.loses = lambda sender, _to, message: (
        sender == A and not isinstance(message, Accept | Prepare)
    )
    net.ask(A, "x", "k")
    del net.replicas[A]
    net.ask(B, "y", "k")
    net.tick(200)
    assert net.replicas[B].has_told("y")
    assert net.replicas[B].value("k") == net.replicas[C].value("k") == "xy"


@pytest.mark.parametrize("answer", ["promise", "declined", "accepted"])
def test_a_conflicting_duplicate_response_changes_nothing(answer: str) -> None:
    net = with_history()
    core, slot = net.replicas[A].core, 4
    net.loses = lambda *_: True
    net.ask(A, "d", "k")
    ballot = core.proposer.attempts[slot].ballot
    said = {
        "promise": Promise(slot, ballot, NO_BALLOT, None),
        "declined": Declined(slot, ballot),
        "accepted": Accepted(slot, Ballot(9, ReplicaId(B))),
    }[answer]
    for _ in range(2):
        net.replicas[A].step(Received(ReplicaId(B), Declined(slot, ballot)))
        net.replicas[A].step(Received(ReplicaId(B), said))
    net.loses = lambda *_: False
    net.tick(200)
    assert net.replicas[A].has_told("d")
    assert agree(net)


def test_proposers_that_duel_come_to_an_end() -> None:
    """All had the same patience for ever."""
    net = Net(SPAXOS)
    for each, replica in net.replicas.items():
        replica.core.proposer.propose(1, Entry(ReplicaId(each), each))
    for replica in net.replicas.values():
        replica.carry_out()  # so their questions cross
        assert len({replica.core._context.recovery_deadline(1) for _ in range(20)}) > 1
    for each, name in ((A, "a"), (B, "b"), (C, "c")):
        net.ask(each, name, "k")
    net.tick(300)
    assert all(net.replicas[each].has_told(name) for each, name in ((A, "a"), (B, "b"), (C, "c")))
    assert len({each.value("k") for each in net.replicas.values()}) == 1


def test_a_command_forwarded_to_a_dead_replica_is_proposed_by_the_forwarder() -> None:
    net = with_history()
    net.loses = lambda sender, to, _: A in (sender, to)
    net.ask(B, "x", "k")
    assert not net.replicas[B].has_told("x")
    net.tick(100)
    assert net.replicas[B].has_told("x")


def test_a_slot_that_was_truncated_is_answered_with_a_snapshot() -> None:
    net = Net(SPAXOS)
    net.loses = lambda sender, to, _: C in (sender, to)
    for name in NAMES[:25]:
        net.ask(A, name, "k")
    for each in (A, B):
        net.replicas[each].save()
    assert net.replicas[A].core.status().truncated_upto == 25 - AHEAD
    net.loses = lambda *_: False
    net.tick(100)
    assert net.replicas[C].value("k") == NAMES[:25]
    assert net.replicas[C].core.log.is_truncated(1)
    net.restart(C)
    assert net.replicas[C].value("k") == NAMES[:25]


def test_a_query_sees_every_acknowledged_write() -> None:
    net = with_history()
    net.loses = lambda _from, to, message: (
        to == C and isinstance(message, Decided | Heartbeat | Learn)
    )
    net.ask(A, "d", "old")
    core = net.replicas[C].core
    core.step(Read(Query(ClientId(5), RequestNumber(1), b"")))
    net.replicas[C].carry_out()
    net.run()
    assert core.reading.needed == [(4,)]
    net.loses = lambda *_: False
    net.tick(60)
    assert core.reading.needed == []


def test_a_snapshot_that_is_newer_than_the_journal_settles_what_was_open() -> None:
    net = with_history("abcd")
    net.replicas[A].save()
    snapshot = net.replicas[A].snapshot
    core, entry = net.replicas[B].core, Entry(ReplicaId(C), 5)
    later = type(core)(
        replica=ReplicaId(B), members=[ReplicaId(each) for each in (A, B, C)],
        settings=core._settings, random=core._context.random, snapshot=snapshot,
        records=[AcceptRecord(2, NO_BALLOT, entry), AcceptRecord(5, NO_BALLOT, entry)],
    )  # fmt: skip
    assert later.log.is_truncated(2)
    assert later.log.slots[5].accepted == entry


@pytest.mark.parametrize(
    "message",
    [
        Prepare(0, Ballot(1, ReplicaId(B))),
        Decided(0, NO_BALLOT),
        Fetch(0, 5),
        Learn(0, ()),
    ],
)
def test_invalid_slots_are_rejected(message: Message) -> None:
    with pytest.raises(ProtocolViolation, match="slots are numbered from 1"):
        Net(SPAXOS).replicas[A].step(Received(ReplicaId(B), message))


def test_a_number_in_a_message_does_not_determine_memory_use() -> None:
    replica = Net(SPAXOS).replicas[A]
    replica.step(Received(ReplicaId(B), Prepare(2**60, Ballot(1, ReplicaId(B)))))
    replica.step(Received(ReplicaId(B), Heartbeat(2**60)))
    replica.step(Received(ReplicaId(B), Fetch(1, 2**60)))
    replica.step(Received(ReplicaId(B), Forward(1, ())))
    assert replica.core.log.slots == {}
    assert [r for r in replica.records if isinstance(r, ChosenRecord)] == []


def test_a_replica_that_does_not_reach_the_proposer_is_served_by_way_of_another() -> None:
    """It proposed by itself, and lost each slot to whoever needed no phase 1."""
    net = with_history(NAMES[:AHEAD])
    said: list[Message] = []

    def loses(sender: int, to: int, message: Message) -> bool:
        if sender == B:
            said.append(message)
        return {sender, to} == {A, B}

    net.loses = loses
    net.ask(B, "x", "k")
    net.tick(60)
    assert net.replicas[B].has_told("x")
    assert not any(isinstance(message, Prepare) for message in said)


def test_state_about_forwarded_commands_does_not_accumulate() -> None:
    net = with_history()
    core = net.replicas[B].core
    for number, name in enumerate(NAMES[3:23], start=1):
        net.ask(B, name, "k")
        assert core._forwards == number
        core.step(Received(ReplicaId(A), ForwardReply(number, 7)))
        net.tick(5)
    assert len(core._taken) <= 1


def test_a_forwarded_command_is_never_reported_as_definitely_not_executed() -> None:
    """Whoever was asked for it may have died, and may as well have proposed it."""
    net = with_history()
    net.loses = lambda sender, to, _: A in (sender, to)
    net.ask(B, "x", "k")
    request = append("x", "k").request
    core = net.replicas[B].core
    core.step(Withdraw((request,)))
    assert core.take_ready() is None
    net.tick(100)
    assert net.replicas[C].value("k") == "x"


def test_an_abandoned_query_is_refused() -> None:
    core = Net(SPAXOS).replicas[A].core
    query = Query(ClientId(5), RequestNumber(1), b"")
    core.step(Read(query))
    core.step(Withdraw(((query.client, query.number),)))
    (refused,) = core.take_ready().refused
    assert (refused.client, refused.why) == (5, Refusal.WITHDRAWN)


def test_a_query_does_not_wait_for_a_forgotten_vote() -> None:
    """One replica has told of a vote, and lost it with its proposer: nobody else saw to that slot."""
    net = with_history()
    core = net.replicas[C].core
    core.step(Read(Query(ClientId(5), RequestNumber(1), b"")))
    (asked,) = {envelope.message for envelope in core.take_ready().messages}
    core.step(Received(ReplicaId(B), QuorumReadReply(asked.round, (5,))))
    assert core.reading.needed == [(5,)]
    net.tick(200)
    assert core.reading.needed == []
    assert slots_of(net, A)[5].commands == ()


def test_a_lagging_replica_gets_one_snapshot_rather_than_one_per_request() -> None:
    net = with_history(NAMES[:25])
    net.replicas[A].save()
    core = net.replicas[A].core
    for slot in range(1, 9):
        core.step(Received(ReplicaId(C), Prepare(slot, Ballot(1, ReplicaId(C)))))
    assert core.take_ready() is None


@pytest.mark.parametrize(
    "message",
    [
        QuorumReadReply(1, ()),
        Accept(1, NO_BALLOT, Entry(ReplicaId(9), 1)),
        Learn(1, (Entry(ReplicaId(9), 1),)),
    ],
)
def test_messages_that_no_member_would_send_are_rejected(message: Message) -> None:
    with pytest.raises(ProtocolViolation):
        Net(SPAXOS).replicas[A].step(Received(ReplicaId(B), message))
