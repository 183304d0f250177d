"""Who is willing, whom a leader needs to hear: what keeps elections from going on for ever."""

import pytest

from gong.node.core.ballot import Ballot
from gong.node.core.interface import Propose, Received, Tick
from gong.node.core.multipaxos import Message, MultiPaxos, Settings
from gong.node.core.multipaxos.messages import (
    Accepted,
    Declined,
    Fetch,
    Heartbeat,
    HeartbeatReply,
    Prepare,
    PreVote,
    PreVoteReply,
    Promise,
    PromiseRecord,
)
from gong.node.types import ReplicaId, Role
from tests.support.node.cores import ONE, THREE, TWO, candidate, command, core, leader, take


def probed(it: MultiPaxos, *, round_: int = 9) -> list[Message]:
    """What replica 1 answers when 2 asks around."""
    it.take_ready()
    it.step(Received(TWO, PreVote(Ballot(round_, TWO), 77)))
    ready = it.take_ready()
    if ready is None:
        return []
    assert ready.records == ()
    assert ready.messages_after_persist == ()
    assert ready.leader_hint is None
    return [envelope.message for envelope in ready.messages]


def ticked(it: MultiPaxos, count: int) -> MultiPaxos:
    for _ in range(count):
        it.step(Tick())
    return it


def test_a_replica_denies_pre_votes_just_after_startup_and_grants_them_later() -> None:
    it = ticked(core(), 9)
    assert probed(it) == []
    assert probed(ticked(it, 1)) == [PreVoteReply(Ballot(9, TWO), 77)]


def test_a_replica_that_hears_a_leader_denies_pre_votes() -> None:
    it = ticked(core(), 9)
    it.step(Received(THREE, Heartbeat(Ballot(1, THREE), 0, 1)))
    assert probed(ticked(it, 9)) == []
    assert probed(ticked(it, 1)) == [PreVoteReply(Ballot(9, TWO), 77)]


def test_a_replica_that_has_just_promised_denies_pre_votes_to_others() -> None:
    it = ticked(core(), 10)
    it.step(Received(THREE, Prepare(Ballot(1, THREE), 1)))
    assert probed(it) == []


def test_leaders_and_candidates_deny_pre_votes() -> None:
    assert probed(leader()) == []
    assert probed(candidate()) == []


def test_granting_a_pre_vote_is_not_binding() -> None:
    it = ticked(core(), 10)
    before = it.status()
    assert probed(it) == [PreVoteReply(Ballot(9, TWO), 77)]
    assert it.status() == before
    it.step(Received(THREE, Prepare(Ballot(1, THREE), 1)))
    assert it.status().ballot == Ballot(1, THREE)


def test_a_replica_that_promised_a_higher_ballot_reports_it() -> None:
    it = ticked(core(PromiseRecord(Ballot(4, ONE))), 10)
    assert probed(it, round_=3) == [Declined(Ballot(4, ONE))]


def test_repeated_pre_votes_consume_no_ballot() -> None:
    it = ticked(core(), 1000)
    ready = take(it)
    assert ready.records == ()
    assert {e.message.ballot for e in ready.messages if isinstance(e.message, PreVote)} == {
        Ballot(1, ONE)
    }
    assert it.status().ballot == Ballot(0, ReplicaId(0))


def test_a_pre_vote_is_retried_quickly_at_first_and_then_rarely() -> None:
    it = core(settings=Settings(election_timeout_ticks=30, heartbeat_ticks=5))
    while it.elections.pre_vote_round is None:
        it.step(Tick())
    take(it)
    asked = []
    for tick in range(1, 30):
        ready = ticked(it, 1).take_ready()
        if ready is not None and ready.messages:
            asked.append(tick)
    assert asked == [1, 2, 3, 4, 5, 10, 15, 20, 25]


def test_contact_from_the_leader_ends_the_pre_vote() -> None:
    it = core()
    while it.elections.pre_vote_round is None:
        it.step(Tick())
    late = PreVoteReply(it.elections.pre_vote_round.ballot, it.elections.pre_vote_round.asked_at)
    it.step(Received(THREE, Heartbeat(Ballot(1, THREE), 0, 1)))
    it.step(Received(TWO, late))
    assert it.role is Role.FOLLOWER
    assert it.status().leader == THREE


def test_a_follower_answers_heartbeats_of_the_leader_it_follows_only() -> None:
    it = core()
    it.step(Received(THREE, Heartbeat(Ballot(2, THREE), 0, 1)))
    assert [e.message for e in take(it).messages] == [HeartbeatReply(Ballot(2, THREE), 1)]
    it.step(Received(TWO, Heartbeat(Ballot(1, TWO), 0, 1)))
    assert it.take_ready() is None, "valid, since nothing was promised; but nobody to follow"


@pytest.mark.parametrize("answer", [HeartbeatReply(Ballot(1, ONE), 1), Accepted(Ballot(1, ONE), 1)])
def test_a_leader_stays_while_a_quorum_answers(answer: Message) -> None:
    it = leader()
    for _ in range(20):
        ticked(it, 5)
        it.step(Received(THREE, answer))
    assert it.role is Role.LEADER


@pytest.mark.parametrize(
    "noise",
    [
        HeartbeatReply(Ballot(1, TWO), 1),
        PreVote(Ballot(2, TWO), 1),
        Accepted(Ballot(1, TWO), 1),
        Fetch(1),
    ],
)
def test_a_leader_without_followers_steps_down_despite_other_messages(noise: Message) -> None:
    it = leader()
    it.step(Propose(command(1)))
    take(it)
    for _ in range(20):
        it.step(Tick())
        it.step(Received(TWO, noise))
    assert it.role is Role.FOLLOWER
    hint = take(it).leader_hint
    assert hint is not None
    assert (hint.leader, hint.ballot) == (None, Ballot(1, ONE))


def test_a_failed_campaign_is_abandoned_for_a_new_pre_vote() -> None:
    it = ticked(candidate(), 25)
    assert it.role is Role.FOLLOWER
    assert it.status().ballot == Ballot(1, ONE)
    assert it.elections.pre_vote_round is not None
    assert it.elections.pre_vote_round.ballot == Ballot(2, ONE)


def ticks_until(it: MultiPaxos, role: Role) -> int:
    ticks = 0
    while it.role is not role:
        it.step(Tick())
        ticks += 1
    return ticks


def test_the_campaign_timeout_doubles_after_a_failed_campaign() -> None:
    it = candidate()
    took = []
    for _ in range(3):
        took.append(ticks_until(it, Role.FOLLOWER))
        assert "elections are slow" in it.status().change
        while it.elections.pre_vote_round is None:
            it.step(Tick())
        it.step(
            Received(
                TWO,
                PreVoteReply(
                    it.elections.pre_vote_round.ballot, it.elections.pre_vote_round.asked_at
                ),
            )
        )
    assert 10 <= took[0] < 20 <= took[1] < 40 <= took[2] < 80
    assert it.status().change.endswith("a campaign may take 80 ticks (0.8 s)")


def test_after_promising_a_failed_candidate_a_replica_waits_longer_for_the_next() -> None:
    it = ticked(core(), 10)
    for round_, loyal in ((1, 10), (2, 20), (3, 40)):
        it.step(Received(THREE, Prepare(Ballot(round_, THREE), 1)))
        assert probed(ticked(it, loyal - 1)) == []
        assert probed(ticked(it, 1)) == [PreVoteReply(Ballot(9, TWO), 77)]
        while it.elections.pre_vote_round is None:
            it.step(Tick())


def test_backoff_does_not_delay_detecting_a_silent_leader() -> None:
    """However long a campaign may take: heartbeats wait for no disk."""
    it = ticked(core(), 10)
    it.step(Received(THREE, Prepare(Ballot(1, THREE), 1)))
    while it.elections.pre_vote_round is None:
        it.step(Tick())
    it.step(Received(THREE, Prepare(Ballot(2, THREE), 1)))
    ticked(it, 15)
    assert "elections are slow" in it.status().change
    it.step(Received(THREE, Heartbeat(Ballot(2, THREE), 0, 1)))
    assert probed(ticked(it, 10)) == [PreVoteReply(Ballot(9, TWO), 77)]
    ticked(it, 10)
    assert it.elections.pre_vote_round is not None


def test_a_leader_forgets_how_long_its_campaigns_took_while_it_stays() -> None:
    it = candidate()
    ticks_until(it, Role.FOLLOWER)
    while it.elections.pre_vote_round is None:
        it.step(Tick())
    it.step(
        Received(
            TWO,
            PreVoteReply(it.elections.pre_vote_round.ballot, it.elections.pre_vote_round.asked_at),
        )
    )
    ticked(it, 9)  # so that this one shows that as much is needed
    ballot = it.status().ballot
    for acceptor in (ONE, TWO):
        promise = Promise(ballot, 1, 0, (), is_last=True, chosen_upto=0, truncated_upto=0)
        it.step(Received(acceptor, promise))
    for _ in range(40):
        ticked(it, 5)
        it.step(Received(TWO, HeartbeatReply(ballot, 1)))
    assert it.status().role is Role.LEADER
    it.step(Received(TWO, Declined(Ballot(9, TWO))))
    assert it.status().role is Role.FOLLOWER
    assert it.status().change == ""
