"""What is said to other shards: together, and to whom it helps."""

from typing import Any

from gong.node.core.mdl.messages import Chain, Coordinate, Coordinated, Tag
from gong.node.core.mdl.shards import Shards
from gong.node.core.outbox import Outbox
from gong.node.state_machine.kv import KeyValueStore
from gong.node.state_machine.ordering import OrderedStateMachine
from gong.node.types import ReplicaId, RequestNumber

GROUPS = [[ReplicaId(n) for n in group] for group in ((1, 2), (3, 4), (5,))]
TERM = (2, 1)
TAGS = [Tag(9, RequestNumber(seq)) for seq in (1, 2, 3)]


def shards(outbox: Outbox[Any, Any]) -> Shards:
    machine = OrderedStateMachine(KeyValueStore())
    return Shards(0, GROUPS, machine=machine, outbox=outbox, tags_max=2)


def said(it: Shards, outbox: Outbox[Any, Any]) -> list[tuple[ReplicaId, Any]]:
    """What leaves now."""
    it.flush(TERM)
    envelopes = [(envelope.to, envelope.message) for envelope in outbox.messages]
    outbox.messages.clear()
    return envelopes


def test_requests_are_batched_to_the_leader_if_it_is_known() -> None:
    outbox: Outbox[Any, Any] = Outbox()
    it = shards(outbox)
    it.note_leader(1, (1, 4))
    for tag in (*TAGS, TAGS[0]):
        it.ask(1, tag)
    assert said(it, outbox) == [
        (4, Coordinate(0, tuple(TAGS[:2]))),
        (4, Coordinate(0, tuple(TAGS[2:]))),
    ]
    assert said(it, outbox) == []


def test_an_unanswered_request_is_sent_to_all_replicas() -> None:
    outbox: Outbox[Any, Any] = Outbox()
    it = shards(outbox)
    it.note_leader(1, (1, 4))
    it.ask(1, TAGS[0], is_first=False)
    assert [to for to, _ in said(it, outbox)] == [3, 4]
    it.ask(1, TAGS[0])
    assert [to for to, _ in said(it, outbox)] == [4]


def test_duplicate_responses_to_a_requester_are_sent_once() -> None:
    outbox: Outbox[Any, Any] = Outbox()
    it = shards(outbox)
    chain = Chain(*TAGS[0], (5,))
    it.vouch(ReplicaId(3), chain)
    it.vouch(ReplicaId(3), chain)
    it.deny(ReplicaId(3), TAGS[1])
    assert said(it, outbox) == [
        (3, Coordinated(0, TERM, (chain,), ())),
        (3, Coordinated(0, TERM, (), (TAGS[1],))),
    ]


def test_the_latest_leader_of_a_shard_counts() -> None:
    it = shards(Outbox())
    assert it.note_leader(1, (2, 4))
    assert not it.note_leader(1, (1, 3))
    assert not it.note_leader(1, (2, 4))
    assert it.leaders == {1: (2, 4)}
    assert it.others == [1, 2]
    assert it.shard_of(ReplicaId(5)) == 2
    assert it.shard_of(ReplicaId(77)) == 0
