"""The layer above the log: what a leader says, bears and bounds. Its rules are golden files."""

from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given, settings, strategies as st

from gong.node.core.ballot import Ballot
from gong.node.core.interface import Add, Propose, Read, Received, Reconfigure, Tick, Withdraw
from gong.node.core.log import Entry, Members
from gong.node.core.mdl import Coordination, Limits, Mdl
from gong.node.core.mdl.messages import (
    Chain,
    Coordinate,
    Coordinated,
    ShardMessage,
    StampsReply,
    StampsRequest,
    Tag,
    TermBegan,
)
from gong.node.core.multipaxos.messages import AcceptRecord, ChosenRecord, Heartbeat
from gong.node.dispatch import Dispatch, encode_dispatch
from gong.node.types import ClientId, Command, Query, ReplicaId, ReplicaInfo, RequestNumber
from gong.node.wire.kv import Put
from gong.node.wire.messages import Executed, Expired, Failed, NotExecuted
from tests.support.node.shards import LIMITS, QUICK, Shards


@pytest.mark.parametrize("coordination", list(Coordination))
def test_operations_of_a_session_are_executed_in_order(coordination: Coordination) -> None:
    shards = _two(coordination=coordination)
    for shard in (0, 1, 0, 0, 1):
        shards.issue("a", shard, Put("x", str(shard)))
    for seq in (5, 4, 3, 2, 1):
        shards.send("a", seq)
    shards.settle()
    order = [(shard, seq) for shard, _, seq, _ in shards.executed]
    assert order == [(0, 1), (1, 2), (0, 3), (0, 4), (1, 5)]
    assert shards.sessions["a"].answered == 5


def test_an_invalid_dispatch_is_rejected_without_harm() -> None:
    shards = _two()
    for number, body in enumerate([b"", b"\xff\xff", encode_dispatch(Dispatch(7, b"x"))], 1):
        _ask(shards, number, body)
        (answer,) = shards.sessions["a"].told[number]
        assert isinstance(answer, Failed)
    _ask(shards, 1, encode_dispatch(Dispatch(1, b"x")))
    assert "first operation of its session" in str(shards.sessions["a"].told[1][-1])
    shards.issue("a", 0, Put("x", "1"))
    shards.send("a", 1)
    shards.settle()
    assert isinstance(shards.sessions["a"].told[1][-1], Executed)


def test_a_dispatch_of_a_session_that_is_not_open_has_expired() -> None:
    shards = _two()
    shards.sessions["a"].names[0] = ClientId(99)
    _ask(shards, 1, encode_dispatch(Dispatch(-1, b"x")))
    assert isinstance(shards.sessions["a"].told[1][-1], Expired)


def test_a_result_is_resent_without_using_the_log() -> None:
    shards = _two()
    shards.issue("a", 0, Put("x", "1"))
    shards.send("a", 1)
    shards.settle()
    before = shards.core(1).log.accepted_upto
    shards.sessions["a"].told.clear()
    shards.send("a", 1)
    (answer,) = shards.sessions["a"].told[1]
    assert isinstance(answer, Executed)
    assert shards.core(1).log.accepted_upto == before


def test_operations_whose_predecessor_never_comes_are_given_up_while_nothing_is_in_the_log() -> (
    None
):
    shards = _two()
    shards.issue("a", 0, Put("x", "1"))
    shards.issue("a", 0, Put("x", "2"))
    shards.send("a", 2)
    before = shards.core(1).log.accepted_upto
    shards.tick_all(24)
    (answer,) = shards.sessions["a"].told[2]
    assert isinstance(answer, NotExecuted)
    assert answer.reason == "no predecessor"
    assert shards.core(1).log.accepted_upto == before
    shards.send("a", 1)
    shards.send("a", 2)
    shards.settle()
    assert shards.order(0) == ["a#1", "a#2"]


def test_an_operation_that_the_leader_has_decided_is_not_withdrawn() -> None:
    shards = _two()
    for _ in range(4):
        shards.issue("a", 0, Put("x", "1"))
    core, session = shards.core(1), shards.sessions["a"]
    requests = [
        Command(
            session.names[0],
            RequestNumber(seq),
            RequestNumber(0),
            encode_dispatch(Dispatch(-1 if seq == 1 else 0, session.bodies[seq - 1])),
        )
        for seq in (1, 2, 4)
    ]
    for request in requests:
        core.step(Propose(request))
    assert core.leadership is not None
    assert len(core.leadership.proposals.pending) == 2
    core.step(Withdraw(tuple(request.request for request in requests)))
    shards.tick(1)
    shards.settle()
    assert shards.order(0) == ["a#1", "a#2"]
    shards.send("a", 3)
    shards.settle()
    assert shards.order(0) == ["a#1", "a#2", "a#3"], "the fourth has not waited"


def test_a_query_that_waited_is_not_answered_by_a_lease_that_had_ended_when_it_came() -> None:
    shards = Shards(settings=replace(QUICK, lease_ticks=QUICK.election_timeout_ticks))
    for replica in shards.hosts:
        for clock in (0, 10**9 // 2):  # whoever started has forgotten what it granted
            shards.core(replica).step(Tick(clock))
    shards.elect_all()
    shards.open("a")
    core = shards.core(1)
    for _ in range(QUICK.heartbeat_ticks):
        core.step(Tick(clock=10**9))
    shards.tick(1)
    shards.settle()
    assert core.leadership is not None
    assert core.leadership.reads.lease.holds(10**9)
    assert core.pending_operations is not None
    core.pending_operations.vouched_upto = (
        1  # as if another shard had been told of the next decision
    )
    core.step(Read(Query(ClientId(7), RequestNumber(1), b""), clock=2 * 10**9))
    shards.issue("a", 0, Put("x", "1"))
    shards.send("a", 1)
    shards.settle(hold=["Heartbeat"])
    assert shards.order(0) == ["a#1"]
    assert len(core.leadership.reads) == 1, "it waits until a quorum has confirmed"


def test_a_leader_accepts_a_limited_number_of_operations() -> None:
    shards = _two(limits=Limits(operations_max=2))
    for _ in range(4):
        shards.issue("a", 0, Put("x", "1"))
    for seq in (4, 3, 2):
        shards.send("a", seq)
    (answer,) = shards.sessions["a"].told[2]
    assert isinstance(answer, NotExecuted)
    assert answer.reason == "overloaded"


def test_waiting_operations_do_not_lock_out_their_predecessors() -> None:
    """Otherwise nothing moves until they have waited too long, and then others take their places."""
    shards = _two(limits=Limits(operations_max=2))
    for _ in range(4):
        shards.issue("a", 0, Put("x", "1"))
    for seq in (4, 3, 2, 1):
        shards.send("a", seq)
    shards.settle()
    assert shards.order(0) == ["a#1"], (
        "there is room for what waits for nothing, not for the second"
    )
    shards.send("a", 2)
    shards.settle()
    assert shards.order(0) == ["a#1", "a#2", "a#3", "a#4"]


def test_a_leader_remembers_a_limited_number_of_requests() -> None:
    shards = _two(limits=Limits(askers_max=3))
    tags = tuple(Tag(1, RequestNumber(seq)) for seq in range(1, 9))
    shards.core(1).step(Received(ReplicaId(4), Coordinate(1, tags)))
    pending = shards.core(1).pending_operations
    assert pending is not None
    assert len(pending.askers) == 3


def test_unanswerable_requests_are_forgotten() -> None:
    shards = _two()
    tags = (Tag(1, RequestNumber(1)),)
    shards.core(1).step(Received(ReplicaId(4), Coordinate(1, tags)))
    shards.tick_all(30)
    pending = shards.core(1).pending_operations
    assert pending is not None
    assert not pending.askers


def test_a_replica_of_another_shard_can_speak_only_for_that_shard() -> None:
    shards = _two()
    core = shards.core(1)
    core.step(Received(ReplicaId(4), Heartbeat(Ballot(9, ReplicaId(4)), 0, 1)))
    assert core.leadership is not None, "it follows nobody of another shard"
    for sender, shard in ((2, 1), (4, 0), (4, 7), (1, 0)):
        core.step(Received(ReplicaId(sender), TermBegan(shard, (9, 9))))
    assert core.shards.leaders == {1: (1, 4)}


def test_members_of_a_shard_among_several_are_fixed() -> None:
    shards = _two()
    core = shards.core(1)
    core.step(Reconfigure(Add(ReplicaInfo(ReplicaId(9), "", ""))))
    assert core.leadership is not None
    assert core.leadership.reconfiguration.plan is None


def test_a_core_is_acquainted_with_all_shards() -> None:
    infos = [ReplicaInfo(ReplicaId(number), f"h:{number}", "") for number in (1, 2)]
    shards = Shards(shards=1, replicas=1)
    host = shards.host(1)
    core = Mdl(
        replica=ReplicaId(1),
        members=infos[:1],
        settings=shards.core(1).settings,
        random=shards.core(1)._random,
        machine=host.machine,
        shard=0,
        shards=([infos[0]], [infos[1]]),
    )
    assert core.status().acquainted == tuple(infos)
    assert core.membership.peers == ()


def test_a_core_that_starts_right_after_a_change_knows_the_removed_members() -> None:
    """Until the change is settled, that one may be the only one who knows of it."""
    infos = [ReplicaInfo(ReplicaId(number), f"h:{number}", "") for number in (1, 2, 3)]
    shards = Shards(shards=1, replicas=1)
    host = shards.host(1)
    change = Members(tuple(infos[:2]), (ReplicaId(3),))
    core = Mdl(
        replica=ReplicaId(1),
        members=infos,
        settings=shards.core(1).settings,
        random=shards.core(1)._random,
        records=(AcceptRecord(Entry(1, Ballot(1, ReplicaId(2)), change)), ChosenRecord(1)),
        machine=host.machine,
        shards=(infos,),
    )
    assert core.membership.members == (1, 2)
    assert core.status().acquainted == tuple(infos)


_small = st.integers(0, 6)
_tags = st.lists(st.builds(Tag, st.integers(999, 1003), _small), max_size=3).map(tuple)
_chains = st.lists(
    st.builds(Chain, st.integers(999, 1003), _small, st.lists(_small, max_size=4).map(tuple)),
    max_size=3,
).map(tuple)
_terms = st.tuples(_small, _small)
_messages: st.SearchStrategy[Any] = st.one_of(
    st.builds(TermBegan, _small, _terms),
    st.builds(Coordinate, _small, _tags),
    st.builds(Coordinated, _small, _terms, _chains, _tags),
    st.builds(StampsRequest, _small, _terms, _tags),
    st.builds(StampsReply, _small, _terms, _terms, _chains, _tags),
)


@pytest.mark.slow
@settings(max_examples=60, deadline=None)
@given(st.lists(st.tuples(st.sampled_from([1, 2, 4, 5]), _small, _messages), max_size=25))
def test_no_message_of_another_shard_stops_a_replica(
    script: list[tuple[int, int, ShardMessage]],
) -> None:
    shards = _two()
    for shard in (0, 1, 0, 0, 1):
        shards.issue("a", shard, Put("x", "1"))
    shards.send("a", 2)
    shards.send("a", 4)
    for to, sender, message in script:
        core = shards.core(to)
        core.step(Received(ReplicaId(sender), message))
        shards.tick(to)
    shards.settle()


def _two(*, coordination: Coordination = Coordination.FAST, limits: Limits = LIMITS) -> Shards:
    """Two shards with leaders, and a session."""
    shards = Shards(coordination=coordination, limits=limits)
    shards.elect_all()
    shards.open("a")
    return shards


def _ask(shards: Shards, number: int, body: bytes) -> None:
    client = shards.sessions["a"].names[0]
    shards.propose(1, Command(client, RequestNumber(number), RequestNumber(0), body))
    shards.settle()
