"""Sessions where replicas execute in orders of their own: forgotten by all at the same point, or by none."""

from gong.node.instances import CHECKPOINT, instance_at
from gong.node.state_machine.kv import KeyValueStore
from gong.node.state_machine.partial_order import PartialOrderStateMachine
from gong.node.types import ClientId, Command, RequestNumber
from gong.node.wire.kv import Append, Get, encode_operation
from gong.node.wire.messages import Executed, Expired, Opened


class Replica:
    """A state machine, and the places it gives to instances."""

    def __init__(self, sessions_max: int = 2) -> None:
        self.machine = PartialOrderStateMachine(KeyValueStore(), sessions_max=sessions_max)

    def execute(self, number: int, *commands: Command) -> list[object]:
        slot = self.machine.executed_upto + bool(commands)
        return list(self.machine.execute_slot(slot, commands, name=instance_at(0, number)))

    def open(self, number: int) -> ClientId:
        (opened,) = self.execute(
            number, Command(ClientId(5), RequestNumber(0), RequestNumber(0), b"")
        )
        assert isinstance(opened, Opened)
        return opened.session


def ask(client: ClientId, number: int, key: str = "k") -> Command:
    body = encode_operation(Append(key, str(number)))
    return Command(client, RequestNumber(number), RequestNumber(0), body)


def test_a_checkpoint_evicts_the_longest_idle_sessions_regardless_of_prior_order() -> None:
    one, other = Replica(), Replica()
    sessions = [[replica.open(number) for number in (1, 2, 3)] for replica in (one, other)]
    assert sessions[0] == sessions[1], "a session is named after its instance"
    first, second, third = sessions[0]
    one.execute(4, CHECKPOINT)
    other.execute(4, CHECKPOINT)
    for replica, order in ((one, (second, third)), (other, (third, second))):
        for client in order:
            (answer,) = replica.execute(5 if client == second else 6, ask(client, 1, str(client)))
            assert isinstance(answer, Executed)
        assert replica.execute(7, ask(first, 1)) == [Expired(first, RequestNumber(1))]
    assert one.machine.executed.upto == other.machine.executed.upto == [7]


def test_excess_sessions_are_kept_until_a_checkpoint() -> None:
    replica = Replica()
    for number in (1, 2, 3):
        replica.open(number)
    assert replica.machine.is_crowded
    replica.execute(4, CHECKPOINT)
    assert not replica.machine.is_crowded


def test_a_no_op_is_marked_executed_without_advancing_the_position() -> None:
    replica = Replica()
    replica.open(1)
    assert replica.execute(2) == []
    assert replica.machine.executed_upto == 1
    assert instance_at(0, 2) in replica.machine.executed


def test_commands_declare_the_state_that_they_touch() -> None:
    replica = Replica()
    read = Command(
        ClientId(9 << 20), RequestNumber(1), RequestNumber(0), encode_operation(Get("x"))
    )
    assert replica.machine.touched(3, (read, ask(ClientId(8 << 20), 1, "x"))) == {
        9 << 20: True, 8 << 20: True, "x": True,
    }  # fmt: skip
    assert replica.machine.touched(3, (read,)) == {9 << 20: True, "x": False}
    assert replica.machine.touched(3, (CHECKPOINT,)) is None
    assert replica.machine.asked_about(encode_operation(Get("x"))) == {"x": False}
    assert replica.machine.asked_about(b"nonsense") is None, "it waits for all"


def test_a_snapshot_holds_executed_instances_and_idle_sessions() -> None:
    replica, copy = Replica(), Replica()
    clients = [replica.open(number) for number in (1, 2)]
    replica.execute(3, CHECKPOINT)
    replica.execute(5, ask(clients[1], 1))
    image = b"".join(replica.machine.encode(replica.machine.capture()))
    state = list(replica.machine.decode(image))[-1]
    assert state is not None
    copy.machine.restore(state)
    assert copy.machine.executed.upto == [3]
    assert instance_at(0, 5) in copy.machine.executed
    assert copy.machine.before.upto == [3]
    assert copy.machine.checkpoint == instance_at(0, 3)
    for each in (replica, copy):
        each.open(6)
        each.execute(7, CHECKPOINT)
        assert each.execute(8, ask(clients[0], 2)) == [Expired(clients[0], RequestNumber(2))]
        assert isinstance(each.execute(9, ask(clients[1], 2))[0], Executed)
