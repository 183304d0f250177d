"""Replicas compare their states: whoever is wrong stops, and nobody else does."""

import pytest

from gong.node.errors import Diverged
from gong.node.runtime.comparison import KEPT, REST_TICKS, Comparison
from gong.node.state_machine.kv import KeyValueStore
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.types import OPEN_SESSION, ClientId, Command, ReplicaId
from gong.node.wire.messages import StateDigest

EVERY = 10


class Group:
    """Some replicas; what one tells arrives at all others at once, unless it is kept back."""

    def __init__(self, size: int) -> None:
        self.members = [ReplicaId(number) for number in range(1, size + 1)]
        self.doubts: list[str] = []
        self.silent: set[int] = set()
        self.machines = {each: SessionedStateMachine(KeyValueStore()) for each in self.members}
        self.replicas = {each: self._replica(each) for each in self.members}

    def _replica(self, number: ReplicaId) -> Comparison:
        def tell(told: StateDigest) -> None:
            for other, replica in self.replicas.items():
                if number != other and not {number, other} & self.silent:
                    replica.on_told(number, told)

        return Comparison(
            number,
            self.machines[number],
            lambda: self.members,
            tell=tell,
            on_doubt=self.doubts.append,
            every=EVERY,
        )

    def execute(self, upto: int, *replicas: int) -> None:
        """By these, one after the other; by default all."""
        for number in replicas or self.members:
            machine = self.machines[ReplicaId(number)]
            while machine.executed_upto < upto:
                machine.execute_slot(machine.executed_upto + 1, ())
                self.replicas[ReplicaId(number)].on_executed()

    def spoil(self, number: int) -> None:
        """Its state is wrong from now on."""
        machine = self.machines[ReplicaId(number)]
        machine._open(ClientId(99), ClientId(1))

    def rest(self, ticks: int = 3 * REST_TICKS) -> None:
        for _ in range(ticks):
            for replica in self.replicas.values():
                replica.on_tick()


def test_a_replica_that_diverges_from_a_majority_stops_and_reports_since_when() -> None:
    group = Group(3)
    group.execute(25)
    assert [replica.equal_upto for replica in group.replicas.values()] == [20, 20, 20]
    group.spoil(2)
    group.execute(30, 1, 3)
    with pytest.raises(Diverged) as stopped:
        group.execute(30, 2)
    assert str(stopped.value) == (
        "the state of replica 2 differs from that of replicas 1 and 3: they were equal after "
        "slot 20, and different after slot 30"
    )
    assert not group.doubts


def test_a_replica_that_is_ahead_detects_divergence_once_a_majority_catches_up() -> None:
    group = Group(3)
    group.execute(20)
    group.spoil(1)
    group.execute(30, 1, 2)
    with pytest.raises(Diverged, match="replica 1 differs from that of replicas 2 and 3"):
        group.execute(30, 3)


def test_two_replicas_that_differ_report_it_and_continue_until_a_third_decides() -> None:
    group = Group(3)
    group.execute(10)
    group.silent = {3}
    group.spoil(2)
    group.execute(40, 1, 2)
    assert not group.doubts, "the third one may only be late"
    group.rest()
    assert len(group.doubts) == 2, "each says it once"
    assert group.doubts[0] == (
        "the states of replica 1 and replica 2 differ, and no majority agrees on one state: "
        "they were equal after slot 10, and different after slot 20"
    )
    assert group.replicas[ReplicaId(1)].doubt
    group.silent = set()
    with pytest.raises(
        Diverged,
        match="replica 2 differs from that of replicas 1 and 3: they were equal after slot 10",
    ):
        group.execute(40, 3)
    assert not group.replicas[ReplicaId(1)].doubt


def test_a_copy_of_a_wrong_state_confirms_nothing() -> None:
    """Of three, 1 is right, 2 is wrong, and 3 was away and has taken its state from 2."""
    group = Group(3)
    group.execute(10)
    group.spoil(2)
    group.execute(35, 1, 2)
    source, copy = group.machines[ReplicaId(2)], group.machines[ReplicaId(3)]
    *_, state = source.decode(b"".join(source.encode(source.capture())))
    assert state is not None
    copy.restore(state)
    group.replicas[ReplicaId(3)].on_replaced()
    group.execute(60)
    group.rest()
    assert len(group.doubts) == 3, "nobody stops, and all say so"


def test_a_copy_of_a_right_state_counts_when_the_others_have_agreed() -> None:
    group = Group(3)
    group.execute(15, 1, 2)
    source, copy = group.machines[ReplicaId(1)], group.machines[ReplicaId(3)]
    *_, state = source.decode(b"".join(source.encode(source.capture())))
    assert state is not None
    copy.restore(state)
    group.replicas[ReplicaId(3)].on_replaced()
    group.execute(20)
    assert group.replicas[ReplicaId(3)].equal_upto == 20
    group.spoil(1)
    with pytest.raises(Diverged, match="replica 1 differs from that of replicas 2 and 3"):
        group.execute(30)


def test_idle_replicas_are_compared_at_their_last_slot() -> None:
    group = Group(3)
    group.execute(17)
    group.rest()
    assert [replica.equal_upto for replica in group.replicas.values()] == [17, 17, 17]
    group.spoil(3)
    with pytest.raises(Diverged, match="different after slot 17"):
        group.rest()


def test_a_state_that_was_replaced_is_not_blamed_for_the_one_before() -> None:
    group = Group(3)
    group.silent = {2}
    group.spoil(2)
    group.execute(10)
    told = group.replicas[ReplicaId(1)].digests
    *_, state = group.machines[ReplicaId(1)].decode(
        b"".join(group.machines[ReplicaId(1)].encode(group.machines[ReplicaId(1)].capture()))
    )
    assert state is not None
    group.machines[ReplicaId(2)].restore(state)
    group.replicas[ReplicaId(2)].on_replaced()
    for sender in (1, 3):
        group.replicas[ReplicaId(2)].on_told(ReplicaId(sender), told[0])
    group.silent = set()
    group.execute(20)
    assert group.replicas[ReplicaId(2)].equal_upto == 20


def test_non_members_are_ignored_and_retained_state_is_bounded() -> None:
    group = Group(3)
    one = group.replicas[ReplicaId(1)]
    group.silent = {1}
    for sender in (7, 8, 9):
        one.on_told(ReplicaId(sender), StateDigest(10, 1, is_copy=False))
    for point in range(10, 20 * KEPT, 10):
        one.on_told(ReplicaId(2), StateDigest(point, 1, is_copy=False))
    assert len(one._told[ReplicaId(2)]) == KEPT
    assert len(one._told) == 2
    group.execute(10, 1)


def test_a_session_counts_as_much_as_the_store() -> None:
    one, other = (SessionedStateMachine(KeyValueStore()) for _ in range(2))
    assert one.digest() == other.digest()
    one.execute_slot(1, (Command(ClientId(1), OPEN_SESSION, OPEN_SESSION, b""),))
    assert one.digest() != other.digest()
