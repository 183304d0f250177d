"""Whom a leader hears, and what it knows when others become members."""

from gong.node.core.ballot import Ballot
from gong.node.core.multipaxos.acceptor import Acceptor
from gong.node.core.multipaxos.campaign import Campaign
from gong.node.core.multipaxos.clock import Clock
from gong.node.core.multipaxos.leader import Followers, Leadership
from gong.node.core.multipaxos.membership import Membership
from gong.node.core.multipaxos.messages import HeartbeatReply
from gong.node.core.outbox import Outbox
from gong.node.core.settings import Settings
from gong.node.types import Configuration, ReplicaId, ReplicaInfo

MEMBERS = tuple(ReplicaId(n) for n in (1, 2, 3))


def followers(now: int = 0, members: tuple[ReplicaId, ...] = MEMBERS) -> Followers:
    return Followers(MEMBERS[0], members, now)


def test_a_new_leader_starts_in_contact_with_all_followers() -> None:
    it = followers(100)
    assert it.has_active_quorum(109, 10)
    assert not it.has_active_quorum(110, 10)


def test_a_leader_needs_to_hear_a_quorum_itself_included() -> None:
    it = followers()
    it.record_contact(MEMBERS[2], 95)
    assert it.has_active_quorum(100, 10)
    assert not it.has_active_quorum(105, 10)
    alone = followers(members=MEMBERS[:1])
    assert alone.has_active_quorum(1000, 10)


def test_a_leader_that_hears_itself_only_hears_no_quorum() -> None:
    it = followers()
    it.record_contact(MEMBERS[0], 100)
    assert not it.has_active_quorum(100, 10)


def test_a_non_member_does_not_count_as_heard() -> None:
    it = followers()
    it.record_contact(ReplicaId(4), 95)
    assert not it.has_active_quorum(100, 10)


def test_remaining_members_keep_their_promises_and_contact_times_after_a_change() -> None:
    clock, acceptor = Clock(), Acceptor()
    membership = Membership(MEMBERS[0], acceptor.log, MEMBERS)
    campaign = Campaign(Ballot(1, MEMBERS[0]), 1, MEMBERS)
    for member in MEMBERS[:2]:
        campaign.promises.add(member)
    it = Leadership(
        campaign,
        acceptor=acceptor,
        membership=membership,
        settings=Settings(),
        clock=clock,
        outbox=Outbox(),
        fetch=lambda _: None,
    )
    clock.now = 100
    it.on_heartbeat_reply(MEMBERS[1], HeartbeatReply(it.ballot, 0))
    clock.now = 101
    acceptor.log.skip_to(6)
    replicas = tuple(ReplicaInfo(ReplicaId(n), "", "") for n in (2, 3, 4, 5))
    membership.adopt(Configuration(6, replicas, MEMBERS[:1]))
    it.switch_members()
    assert campaign.promises.count == 1
    assert campaign.next_slot(ReplicaId(4)) == 7
    assert campaign.next_slot(MEMBERS[2]) == 7, "what is chosen need not be reported"
    assert it.followers.has_active_quorum(109, 10)
    assert not it.followers.has_active_quorum(112, 10)
