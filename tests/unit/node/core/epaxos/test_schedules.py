"""What became of snapshots, checkpoints and lost disks when it mattered most."""

import pytest

from gong.node.core.ballot import NO_BALLOT
from gong.node.core.epaxos.messages import (
    Commit,
    Heartbeat,
    Message,
    PreAccept,
    RaiseFloor,
    Recover,
    Validate,
)
from gong.node.core.interface import Read, Received
from gong.node.core.quorum_reads import QuorumRead, QuorumReadReply
from gong.node.errors import ProtocolViolation
from gong.node.instances import instance_at
from gong.node.types import ClientId, Query, ReplicaId, RequestNumber
from tests.support.node.exploration import command
from tests.support.node.group_net import Net, is_about

A, B, C = 1, 2, 3


def with_history(names: str) -> Net:
    net = Net()
    for place, name in enumerate(names):
        net.ask(1 + place % 3, name, "old")
    return net


def next_of(net: Net, replica: int) -> int:
    highest = net.replicas[replica].core.log.conflicts.highest[replica - 1]
    return instance_at(replica - 1, highest + 1)


def test_votes_from_a_lost_disk_are_not_revoked() -> None:
    """The replica has it from a snapshot only, and others ask what it knows."""
    net = with_history("abcdefgh")
    for _ in range(2):
        for each in (A, B):
            net.replicas[each].save()
        net.tick(30)
    x = next_of(net, C)
    net.loses = lambda sender, to, message: A in (sender, to) and is_about(message, x)
    net.ask(C, "x", "k")
    assert net.replicas[C].has_told("x")
    net.replicas[B].save()
    net.lose_disk(C)
    net.tick(400)
    assert not net.replicas[C].core.status().is_rejoining
    del net.replicas[B]
    net.loses = lambda *_: False
    net.tick(400)
    net.ask(A, "y", "k")
    net.tick(100)
    assert {each.value("k") for each in net.replicas.values()} == {"xy"}


def test_a_replica_that_missed_a_no_op_learns_it_after_a_checkpoint() -> None:
    """A no-op conflicts with nothing, so a checkpoint is executed where it is missing."""
    net = with_history("abcdefgh")
    net.tick(12)
    held: list[tuple[int, int, Message]] = []
    j = next_of(net, B)

    def hold(sender: int, to: int, message: Message) -> bool:
        if is_about(message, j) and not (to == A and isinstance(message, PreAccept)):
            held.append((sender, to, message))
            return True
        return False

    net.loses = hold
    net.ask(B, "j", "j")
    net.replicas[A].core._wants_checkpoint = True
    net.replicas[A].carry_out()
    net.run()
    z = next_of(net, C)
    net.loses = lambda *it: hold(*it) or (C in it[:2] and is_about(it[2], z))
    net.ask(C, "z", "z")
    net.replicas[A].core.recoveries.begin(z)
    net.replicas[A].carry_out()
    net.run()
    net.loses = lambda *it: C in it[:2] and is_about(it[2], z)
    net.queue.extend(held)
    net.run()
    for each in (A, B):
        net.replicas[each].save()
    assert net.replicas[A].core.status().truncated_upto
    net.loses = lambda *_: False
    net.tick(400)
    assert net.replicas[C].has_told("z")
    assert {each.value("z") for each in net.replicas.values()} == {"z"}


def test_a_lost_disk_is_recovered_although_the_other_replicas_restart() -> None:
    net = with_history("abcdef")
    net.tick(12)
    net.lose_disk(C)
    lost = net.replicas[C].core._lost_disk
    assert lost is not None
    while lost.goal is None:
        net.tick(1)
    net.restart(A)
    net.restart(B)
    net.tick(600)
    assert not net.replicas[C].core.status().is_rejoining


def lagging(names: str) -> Net:
    """C has heard of nothing but the first."""
    net = with_history(names[:1])
    net.loses = lambda sender, to, _: C in (sender, to)
    for name in names[1:]:
        net.ask(A, name, "old")
    net.replicas[A].save()
    return net


def test_commands_emitted_before_a_state_was_replaced_are_not_executed_on_it() -> None:
    net = lagging("abcd")
    behind, snapshot = net.replicas[C], net.replicas[A].snapshot
    assert snapshot is not None
    entries = net.replicas[A].core.log.entries
    first = next(each for each in entries if each not in behind.core.log.executed)
    commit = Commit(first, entries[first].commands, entries[first].deps)
    behind.core.step(Received(ReplicaId(A), commit))
    assert first in behind.core.log.executed
    behind.core.step(behind.take_over(snapshot))
    ready = behind.core.take_ready()
    assert ready is not None
    assert ready.restored is not None
    assert [chosen.slot for chosen in ready.chosen if chosen.slot <= snapshot.slot] == []


def test_without_a_checkpoint_nothing_is_truncated() -> None:
    net = lagging("abcd")
    behind, snapshot = net.replicas[C], net.replicas[A].snapshot
    assert snapshot is not None
    known = dict(behind.core.log.entries)
    assert known
    behind.step(behind.take_over(snapshot))
    behind.save()
    assert behind.core.log.checkpoint == 0
    assert known.keys() <= behind.core.log.entries.keys()


def test_a_coordinator_soon_stops_waiting_for_matching_responses() -> None:
    net = Net()
    del net.replicas[C]
    net.loses = lambda sender, _, message: sender == B and isinstance(message, PreAccept)
    net.ask(B, "b", "k")
    a = next_of(net, A)
    net.ask(A, "a", "k")
    entry = net.replicas[A].core.log.entries[a]
    assert not entry.is_committed
    net.tick(6)
    assert entry.is_committed


def test_query_round_numbers_are_not_reused_after_a_restart() -> None:
    net = with_history("ab")
    rounds = []
    for name in "cd":
        net.replicas[A].core.step(Read(Query(ClientId(5), RequestNumber(1), b"")))
        ready = net.replicas[A].core.take_ready()
        assert ready is not None
        rounds += [e.message.round for e in ready.messages if isinstance(e.message, QuorumRead)]
        net.ask(A, name, "k")
        net.restart(A)
    assert len(rounds) == 4
    assert len(set(rounds)) == 2


@pytest.mark.parametrize(
    "message",
    [
        Recover(7, NO_BALLOT),
        Recover(instance_at(7, 1), NO_BALLOT),
        Commit(64, (command("a"),), (0, 0, 0, 0)),
        PreAccept(64, (command("a"),), ()),
        Validate(64, NO_BALLOT, (command("a"),), (0,)),
        Heartbeat((1, 1)),
        QuorumReadReply(1, ()),
        RaiseFloor(1, (0, 0, 0, 0, 0)),
    ],
)
def test_a_message_of_another_group_is_named(message: Message) -> None:
    with pytest.raises(ProtocolViolation, match=r"instance|one per row"):
        Net().replicas[A].step(Received(ReplicaId(B), message))


@pytest.mark.parametrize(
    "message",
    [
        RaiseFloor(1, (2**62, 0, 0)),
        Recover(instance_at(1, 2**50), NO_BALLOT),
        Commit(64, (command("a"),), (0, 2**62, 0)),
    ],
)
def test_a_number_in_a_message_does_not_determine_memory_use(message: Message) -> None:
    replica = Net().replicas[A]
    replica.step(Received(ReplicaId(B), message))
    assert replica.core.log.entries == {}
