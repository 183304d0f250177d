"""What a replica that lost its disk asks, whom, and when it knows enough."""

from gong.node.core.ballot import Ballot
from gong.node.core.multipaxos.lost_disk import LostDisk
from gong.node.core.multipaxos.messages import RejoinReply
from gong.node.types import ReplicaId

TWO, THREE, FOUR = (ReplicaId(n) for n in (2, 3, 4))
FLOOR = Ballot(5, ReplicaId(1))


def standing(
    promised: Ballot, *, leads: Ballot | None = None, accepted_upto: int = 0
) -> RejoinReply:
    return RejoinReply(nonce=7, promised=promised, leads=leads, accepted_upto=accepted_upto)


def with_floor() -> LostDisk:
    """All others have answered, and something above that is promised."""
    it = LostDisk(7, (TWO, THREE))
    it.on_rejoin_reply(TWO, standing(Ballot(3, TWO)))
    it.on_rejoin_reply(THREE, standing(Ballot(4, TWO)))
    it.floor = FLOOR
    return it


def test_all_others_are_asked_until_they_have_answered() -> None:
    it = LostDisk(7, (TWO, THREE))
    assert it.peers_to_ask(TWO, Ballot(9, TWO)) == (TWO, THREE)
    it.on_rejoin_reply(TWO, standing(Ballot(3, TWO), leads=Ballot(3, TWO), accepted_upto=8))
    assert it.peers_to_ask(TWO, Ballot(9, TWO)) == (THREE,)
    wanted = [it.wants_floor]
    it.on_rejoin_reply(THREE, standing(Ballot(2, THREE)))
    assert [*wanted, it.wants_floor] == [False, True]
    assert it.highest == Ballot(3, TWO)
    assert it.goal is None, "who led before the promise may have needed the lost votes"


def test_only_a_leader_above_the_promised_ballot_sets_the_catch_up_target() -> None:
    it = with_floor()
    assert it.peers_to_ask(TWO, Ballot(4, TWO)) == ()
    assert it.peers_to_ask(TWO, Ballot(6, TWO)) == (TWO,)
    assert not it.on_rejoin_reply(TWO, standing(Ballot(6, TWO), leads=FLOOR, accepted_upto=8))
    assert not it.has_caught_up(100)
    assert it.on_rejoin_reply(TWO, standing(Ballot(6, TWO), leads=Ballot(6, TWO), accepted_upto=8))
    assert it.peers_to_ask(TWO, Ballot(6, TWO)) == ()
    assert not it.has_caught_up(7)
    assert it.has_caught_up(8)


def test_a_new_member_is_queried_and_the_promise_is_renewed() -> None:
    it = with_floor()
    assert not it.set_peers((TWO,)), "who has left need not answer"
    assert it.floor == FLOOR
    assert it.set_peers((TWO, FOUR))
    assert it.peers_to_ask(TWO, Ballot(6, TWO)) == (FOUR,)
    assert it.floor is None


def test_the_status_names_awaited_replicas_and_those_that_can_never_respond() -> None:
    it = LostDisk(7, (TWO, THREE))
    it.on_rejoin_reply(TWO, standing(Ballot(3, TWO)))
    assert it.describe().endswith("all peers have responded; no response yet from 3")
    it.on_rejoin(THREE)
    assert (
        "replica 3 has also lost its disk and cannot respond: remove it (gong admin remove 3)"
        in it.describe()
    )
    assert with_floor().describe().endswith("caught up with the next leader")
