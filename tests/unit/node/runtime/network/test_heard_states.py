"""Whoever has said more than its disk knows runs on an old copy."""

import pytest

from gong.node.core.ballot import Ballot
from gong.node.core.epaxos import messages as epaxos
from gong.node.core.multipaxos.messages import Accepted, Fetch, Prepare, Promise
from gong.node.core.spaxos import messages as spaxos
from gong.node.instances import instance_at
from gong.node.protocols.epaxos import EPAXOS
from gong.node.protocols.multipaxos import MULTIPAXOS
from gong.node.protocols.parts import ReplicaParts
from gong.node.protocols.spaxos import SPAXOS
from gong.node.runtime.network.heard_states import TELL_TICKS, HeardStates, OwnVotes
from gong.node.types import ReplicaId
from gong.node.wire.messages import HardState, Introduction, PeerHello, Vouched

ONE, TWO = ReplicaId(1), ReplicaId(2)
OLD, NEW = Ballot(1, ONE), Ballot(2, TWO)


def introduction(hard_state: HardState | None) -> Introduction:
    return Introduction(PeerHello("test", ONE, TWO, 5), (), hard_state)


def heard(*messages: object) -> HeardStates:
    heard_states = HeardStates(MULTIPAXOS.vouches)
    for message in messages:
        heard_states.observe(ONE, message)
    return heard_states


def test_a_vote_that_is_forgotten_is_noticed() -> None:
    heard_states = heard(Accepted(OLD, 7), Accepted(OLD, 6), Fetch(1))
    assert heard_states.contradiction(introduction(HardState(1, ONE, (7,)))) == ""
    assert "it has voted in slot 7" in heard_states.contradiction(
        introduction(HardState(1, ONE, (6,)))
    )


def test_a_proposer_announces_its_highest_vote_when_it_increases() -> None:
    told: list[Vouched] = []
    own = OwnVotes(ONE, MULTIPAXOS.vouches, told.append)
    for slot in (5, 7, 6):  # the newest is not always the highest
        own.observe(Accepted(OLD, slot))
    for _ in range(3 * TELL_TICKS):
        own.on_tick()
    assert told == [Vouched(HardState(1, ONE, (7,)))]
    heard_states = heard(*told)
    assert "it has voted in slot 7" in heard_states.contradiction(
        introduction(HardState(1, ONE, (6,)))
    )


def test_a_promise_that_is_forgotten_is_noticed() -> None:
    promise = Promise(
        ballot=NEW,
        from_slot=9,
        to_slot=8,
        entries=(),
        is_last=True,
        chosen_upto=3,
        truncated_upto=0,
    )
    heard_states = heard(promise)
    assert "it has promised ballot 2.2" in heard_states.contradiction(
        introduction(HardState(1, ONE, (99,)))
    )
    assert heard_states.contradiction(introduction(HardState(2, TWO, (0,)))) == ""


def test_a_leader_that_forgot_its_ballot_is_detected() -> None:
    heard_states = heard(Prepare(NEW, 1, None))
    assert "it has promised ballot 2.2" in heard_states.contradiction(
        introduction(HardState(1, ONE, (9,)))
    )


@pytest.mark.parametrize(
    ("protocol", "message", "forgotten"),
    [
        (SPAXOS, spaxos.Accepted(7, OLD), "it has voted in slot 7, but its disk ends at slot 6"),
        (SPAXOS, spaxos.Prepare(7, OLD), "it has voted in slot 7, but its disk ends at slot 6"),
        (
            EPAXOS,
            epaxos.PreAccepted(instance_at(2, 7), ()),
            "it has voted in instance 2.7, but its disk ends at instance 2.0",
        ),
    ],
    ids=["spaxos votes", "spaxos proposes", "epaxos"],
)
def test_forgotten_votes_are_detected_in_leaderless_protocols(
    protocol: ReplicaParts, message: object, forgotten: str
) -> None:
    heard_states = HeardStates(protocol.vouches)
    heard_states.observe(ONE, message)
    held = (6,) if protocol is SPAXOS else (9, 9, 0)
    assert heard_states.contradiction(introduction(HardState(0, ReplicaId(0), held))) == forgotten
    held = (7,) if protocol is SPAXOS else (9, 9, 7)
    assert heard_states.contradiction(introduction(HardState(0, ReplicaId(0), held))) == ""


def test_a_replica_that_declares_a_lost_disk_is_not_flagged() -> None:
    heard_states = heard(Accepted(OLD, 7))
    assert heard_states.contradiction(introduction(None)) == ""
    assert heard_states.contradiction(introduction(HardState(1, ONE, (1,)))) == ""


def test_a_replica_that_was_never_heard_from_is_not_flagged() -> None:
    assert heard().contradiction(introduction(HardState(0, ReplicaId(0), (0,)))) == ""
