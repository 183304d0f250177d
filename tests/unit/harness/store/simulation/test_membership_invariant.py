"""What may be chosen around a change of members, as the simulators judge it."""

import pytest

from gong.harness.store.simulation.judging.watching import Violation
from gong.harness.store.simulation.protocols.multipaxos_invariants import Invariants
from gong.node.core.ballot import Ballot
from gong.node.core.log import Batch, Entry, Members, Value
from gong.node.core.multipaxos.messages import Accepted
from gong.node.types import ClientId, Command, ReplicaId, ReplicaInfo, RequestNumber

FIVE = tuple(ReplicaId(n) for n in range(1, 6))
SIX = (*FIVE, ReplicaId(6))
CHANGE = Members(tuple(ReplicaInfo(replica, "", "") for replica in SIX), ())
ONE = Batch((Command(ClientId(1), RequestNumber(1), RequestNumber(0), b"one"),))
OTHER = Batch((Command(ClientId(1), RequestNumber(2), RequestNumber(0), b"other"),))
LOW, HIGH = Ballot(6, ReplicaId(1)), Ballot(6, ReplicaId(3))


def vote(rules: Invariants, slot: int, ballot: Ballot, value: Value, *voters: int) -> None:
    rules._note_proposal(Entry(slot, ballot, value))
    for voter in voters:
        rules._vote(ReplicaId(voter), Accepted(ballot, slot))


def test_a_lower_ballot_may_have_a_quorum_after_a_change_unknown_to_it() -> None:
    """Seed 900805 of simulated cores: an old change came back in a ballot that found it."""
    rules = Invariants(SIX, FIVE)
    vote(rules, 17, LOW, ONE, 1, 2, 5)
    vote(rules, 16, HIGH, CHANGE, 3, 4, 5)
    assert rules.newest == SIX
    assert rules.chosen_upto == 16, "new members have yet to vote for what is behind it"
    vote(rules, 17, HIGH, ONE, 3, 4, 5, 6)
    assert rules.chosen_upto == 17


def test_only_the_value_with_an_earlier_quorum_may_be_chosen_in_its_slot() -> None:
    rules = Invariants(SIX, FIVE)
    vote(rules, 17, LOW, ONE, 1, 2, 5)
    vote(rules, 16, HIGH, CHANGE, 3, 4, 5)
    with pytest.raises(Violation, match=r"slot 17: a quorum in .* voted for .*other"):
        vote(rules, 17, HIGH, OTHER, 3, 4, 5, 6)


@pytest.mark.parametrize("ballot", [HIGH, Ballot(7, ReplicaId(2))])
def test_a_proposer_that_knows_of_a_change_must_wait_for_it(ballot: Ballot) -> None:
    rules = Invariants(SIX, FIVE)
    vote(rules, 17, ballot, ONE, 1, 2, 5)
    with pytest.raises(
        Violation, match=r"slot 16 changes the members .*; the later slot 17 is already chosen"
    ):
        vote(rules, 16, HIGH, CHANGE, 3, 4, 5)


def test_a_change_is_a_violation_if_a_higher_ballot_already_chose_a_later_slot() -> None:
    rules = Invariants(SIX, FIVE)
    vote(rules, 17, LOW, ONE, 1, 2, 5)
    vote(rules, 17, Ballot(7, ReplicaId(2)), ONE, 1, 2, 5)
    with pytest.raises(Violation, match="the later slot 17 is already chosen"):
        vote(rules, 16, HIGH, CHANGE, 3, 4, 5)


def test_members_change_by_one() -> None:
    rules = Invariants(SIX, FIVE[:4])
    with pytest.raises(Violation, match="exactly one member must change"):
        vote(rules, 16, HIGH, CHANGE, 1, 2, 3)
