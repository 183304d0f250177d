"""Three replicas of which none leads, on a network that a test loses messages on; snapshots and restarts as by a driver."""

from collections import deque
from collections.abc import Callable, Sequence
from random import Random
from typing import Any, Final

from gong.node.core.interface import Input, Propose, Received, Snapshot, SnapshotSaved, Tick
from gong.node.core.records import RejoinRecord
from gong.node.core.settings import Settings
from gong.node.protocols.epaxos import EPAXOS
from gong.node.protocols.parts import ReplicaParts, Surroundings
from gong.node.state_machine.kv import KeyValueStore
from gong.node.state_machine.snapshot import State
from gong.node.types import ClientId, Command, ReplicaId, RequestNumber
from gong.node.wire.kv import Append, encode_operation

MEMBERS: Final = (1, 2, 3)
NAMES: Final = "abcdefghijklmnopqrstuvwxyz"


def append(name: str, key: str) -> Command:
    """Appends its name to `key`, in a session of its own."""
    client = ClientId(ord(name) << 20)
    return Command(client, RequestNumber(1), RequestNumber(0), encode_operation(Append(key, name)))


class Replica:
    """One life."""

    def __init__(
        self, net: Net, me: int, records: Sequence[Any] = (), snapshot: Snapshot | None = None
    ) -> None:
        self._net, self._me = net, me
        self._store = KeyValueStore()
        parts = net.parts
        self.machine = parts.machine(self._store)
        for name in NAMES:
            self.machine._open(append(name, "").client, ClientId(1))
        self.snapshot = snapshot
        if snapshot is not None:
            self.machine.restore(self._read(snapshot))
        self.records = list(records)
        self.told: list[Any] = []
        around = Surroundings(machine=self.machine, shard=0, shards=(), coordination="")
        self.core: Any = parts.core_among(around)(
            replica=ReplicaId(me), members=[ReplicaId(each) for each in MEMBERS],
            settings=Settings(batch_wait_ticks=0, log_slots_kept=3),
            random=Random(f"{me} {len(records)}"), records=self.records, snapshot=snapshot,
        )  # fmt: skip
        self.carry_out()

    def take_over(self, snapshot: Snapshot) -> SnapshotSaved:
        """What the driver says when a snapshot of another replica is durable here."""
        self.snapshot = snapshot
        return SnapshotSaved(snapshot, self._read(snapshot))

    def _read(self, snapshot: Snapshot) -> State:
        state = list(self.machine.decode(snapshot.image[:]))[-1]
        assert state is not None
        return state

    def step(self, event: Received[Any] | Input) -> None:
        self.core.step(event)
        self.carry_out()

    def carry_out(self) -> None:
        while (ready := self.core.take_ready()) is not None:
            if ready.journal is not None:
                self.records = list(ready.journal)
            self.records += ready.records
            for envelope in (*ready.messages, *ready.messages_after_persist):
                self._net.queue.append((self._me, int(envelope.to), envelope.message))
            if ready.restored is not None:
                self.machine.restore(ready.restored.state)
            for chosen in ready.chosen:
                self.told += self.machine.execute_slot(
                    chosen.slot, chosen.commands, name=chosen.name
                )
            if ready.received is not None:
                self._net.queue.append((self._me, self._me, self.take_over(ready.received)))

    def save(self) -> None:
        """Take a snapshot."""
        captured = self.machine.capture()
        self.snapshot = Snapshot(captured.slot, b"".join(self.machine.encode(captured)))
        self.step(SnapshotSaved(self.snapshot))

    def value(self, key: str) -> str:
        return self._store.capture().get(key, "")

    def has_told(self, name: str) -> bool:
        return any(answer.client == ord(name) << 20 for answer in self.told)


class Net:
    """Messages arrive in their order, unless `loses` says otherwise."""

    def __init__(self, parts: ReplicaParts = EPAXOS) -> None:
        self.parts = parts
        self.queue: deque[tuple[int, int, Any]] = deque()
        self.loses: Callable[[int, int, Any], bool] = lambda _from, _to, _message: False
        self.replicas = {me: Replica(self, me) for me in MEMBERS}

    def run(self) -> None:
        while self.queue:
            sender, to, message = self.queue.popleft()
            if to not in self.replicas or (sender != to and self.loses(sender, to, message)):
                continue
            if isinstance(message, SnapshotSaved):
                self.replicas[to].step(message)
            else:
                self.replicas[to].step(Received(ReplicaId(sender), message))

    def ask(self, at: int, name: str, key: str) -> None:
        assert not self.replicas[at].has_told(name), f"{name} was asked before"
        self.replicas[at].step(Propose(append(name, key)))
        self.run()

    def tick(self, times: int) -> None:
        for _ in range(times):
            for replica in list(self.replicas.values()):
                replica.step(Tick())
            self.run()

    def restart(self, me: int) -> None:
        before = self.replicas[me]
        self.replicas[me] = Replica(self, me, before.records, before.snapshot)

    def lose_disk(self, me: int) -> None:
        del self.replicas[me]
        self.queue.clear()
        self.replicas[me] = Replica(self, me, [RejoinRecord()])


def is_about(message: object, instance: int) -> bool:
    """Whether a message would tell something of an instance."""
    named = getattr(message, "instances", ())
    return getattr(message, "instance", None) == instance or instance in named
