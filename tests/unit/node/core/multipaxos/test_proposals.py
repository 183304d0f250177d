"""What a leader has proposed, and what waits for a slot."""

from gong.node.core.batching import BATCH_WAIT_MAX
from gong.node.core.log import Noop
from gong.node.core.multipaxos.proposals import Proposals
from gong.node.core.settings import Settings
from gong.node.types import ClientId, Command, ReplicaId, RequestNumber

MEMBERS = tuple(ReplicaId(n) for n in (1, 2, 3))


def proposals(next_slot: int = 1) -> Proposals:
    return Proposals(MEMBERS, next_slot, 0)


def command(number: int, body: bytes = b"12345") -> Command:
    answered = RequestNumber(0)
    return Command(client=ClientId(1), number=RequestNumber(number), answered=answered, body=body)


def test_slots_are_given_in_order() -> None:
    it = proposals(next_slot=4)
    assert [it.open_slot(Noop(), 0) for _ in range(3)] == [4, 5, 6]
    assert list(it.open) == [4, 5, 6]


def test_a_slot_needs_a_majority() -> None:
    it = proposals()
    votes = it.open[it.open_slot(Noop(), 0)].votes
    votes.add(MEMBERS[0])
    assert not votes.is_reached
    votes.add(MEMBERS[1])
    assert votes.is_reached


def test_a_batch_takes_pending_commands_in_order() -> None:
    it = proposals()
    it.pending.extend(command(n) for n in (1, 2, 3))
    batch = it.next_batch(commands_max=2, bytes_max=100)
    assert [c.number for c in batch.commands] == [1, 2]
    assert [c.number for c in it.pending] == [3]


def test_a_batch_keeps_its_size_unless_one_command_is_larger() -> None:
    it = proposals()
    it.pending.extend(command(n) for n in (1, 2, 3))
    assert len(it.next_batch(commands_max=9, bytes_max=10).commands) == 2
    assert len(it.next_batch(commands_max=9, bytes_max=1).commands) == 1
    assert not it.pending


def test_only_commands_that_wait_for_a_slot_are_withdrawn() -> None:
    it = proposals()
    it.pending.extend(command(n) for n in (1, 2, 3, 4))
    batch = it.next_batch(commands_max=1, bytes_max=100)
    it.open_slot(batch, 0)
    asked = [(ClientId(1), RequestNumber(n)) for n in (1, 3, 4, 9)]
    assert it.withdraw(asked) == [command(3), command(4)]
    assert list(it.pending) == [command(2)]
    assert it.open[1].value == batch
    assert it.withdraw(asked) == []


def test_a_command_waits_for_others_while_a_slot_is_open_until_a_tick_has_passed() -> None:
    settings = Settings(batch_commands_max=2, slots_in_flight_max=3, batch_wait_ticks=1)
    it = proposals()
    assert not it.may_open(settings, 5)
    it.add(command(1), 5)
    assert it.may_open(settings, 5), "nobody is ahead"
    it.open_slot(Noop(), 5)
    assert not it.may_open(settings, 5)
    assert it.may_open(settings, 6)
    it.add(command(2), 5)
    assert it.may_open(settings, 5), "a full batch"
    it.open_slot(Noop(), 5)
    it.open_slot(Noop(), 5)
    assert not it.may_open(settings, 6), "as many slots as there may be"


def test_pending_commands_may_wait_for_the_clients_that_the_last_slot_answered() -> None:
    settings = Settings(batch_wait_ticks=1)
    it = proposals()
    it.add(command(1), 5)
    assert not it.waits_for_batch(settings), "nobody was answered"
    it.close_slot(1, 2)
    assert it.waits_for_batch(settings)
    assert it.may_open(settings, 5), "but it need not wait"
    assert not it.waits_for_batch(Settings(batch_wait_ticks=0))
    it.add(command(2), 5)
    it.add(command(3), 5)
    assert not it.waits_for_batch(settings), "all are there"
    it.close_slot(2, 1000)
    assert it.waits_for_batch(settings)
    it.pending.extend(command(number) for number in range(4, BATCH_WAIT_MAX + 1))
    assert not it.waits_for_batch(settings), "enough for one slot"
    it.pending.pop()
    it.open_slot(Noop(), 5)
    assert not it.waits_for_batch(settings), "they wait for that slot"


def test_proposals_without_an_answer_become_overdue_oldest_first() -> None:
    it = proposals()
    for now in (0, 1, 2, 9):
        it.open_slot(Noop(), now)
    assert it.overdue(9, 8, 10) == [1, 2]
    assert it.overdue(10, 8, 2) == [1, 2]
    assert it.overdue(7, 8, 10) == []


def test_a_vote_from_a_non_member_is_not_counted() -> None:
    it = proposals()
    votes = it.open[it.open_slot(Noop(), 0)].votes
    votes.add(MEMBERS[0])
    votes.add(ReplicaId(4))
    assert not votes.is_reached
