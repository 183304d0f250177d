"""Kills and pauses: which node they hit and when, what they wait for, and what they record."""

import time
from functools import partial
from pathlib import Path
from random import Random
from typing import cast
from unittest.mock import ANY

import pytest
import trio
from trio.testing import MockClock

from gong.harness.cluster.network.direct import Direct
from gong.harness.faults import FaultStats, Target
from gong.harness.faults.actions.process import DOWN_MIN_S, ELECTION_TIMEOUT_S
from gong.harness.faults.execution.injection import Injection
from gong.harness.faults.fault import Need
from gong.harness.faults.kinds import KINDS
from gong.harness.store.cluster import LocalCluster
from gong.harness.store.fault_targets import Replicas
from gong.harness.store.leader_observer import Observer
from gong.harness.workloads import Gate
from gong.history import Recorder
from gong.node.config import ClusterConfig, ReplicaConfig
from gong.node.types import Address, ReplicaId
from gong.node.wire.messages import StatusReply

ONE, TWO, THREE = ReplicaId(1), ReplicaId(2), ReplicaId(3)
CONFIG = ClusterConfig(
    cluster="test",
    data_dir=Path("/disk"),
    replicas=tuple(
        ReplicaConfig(
            id=ReplicaId(number),
            peer_address=Address("peer", number),
            client_address=Address("client", number),
        )
        for number in (1, 2, 3)
    ),
)
ELECTION_S = 0.4


class FakeCluster:
    """Replicas that are only up or down; killing the leader makes the next one lead."""

    replicas = (ONE, TWO, THREE)
    config = CONFIG
    processes = allow_exit = use_clock = log_of = None

    def __init__(self, observer: Observer, nursery: trio.Nursery) -> None:
        self.up = set(self.replicas)
        self.diary: list[tuple[float, str]] = []
        self.elects = True
        self._observer = observer
        self._nursery = nursery
        self._round = 1
        self.lead(ONE)

    def lead(self, replica: ReplicaId) -> None:
        self._observer._on_status(
            StatusReply(replica, "leader", self._round, replica, replica, 0, 0, 0)
        )

    def is_up(self, replica: ReplicaId) -> bool:
        return replica in self.up

    def pid(self, replica: ReplicaId) -> int:
        return 100 + replica

    def beside(self, replica: ReplicaId) -> tuple[ReplicaId, ...]:
        return (replica,)

    def check_alive(self) -> None:
        pass

    def kill(self, replica: ReplicaId) -> None:
        self.up.remove(replica)
        self.diary.append((trio.current_time(), f"kill {replica}"))
        if self.elects:
            self._nursery.start_soon(self._elect)

    async def _elect(self) -> None:
        await trio.sleep(ELECTION_S)
        if self.up:
            self._round += 1
            self.lead(min(self.up))

    def pause(self, replica: ReplicaId) -> None:
        self.diary.append((trio.current_time(), f"pause {replica}"))

    def resume(self, replica: ReplicaId) -> None:
        self.diary.append((trio.current_time(), f"resume {replica}"))

    async def start(self, *replicas: ReplicaId, **_) -> None:
        await trio.lowlevel.checkpoint()
        self.up.update(replicas)
        self.diary.append((trio.current_time(), f"start {[*replicas]}"))
        if self.elects:
            self._nursery.start_soon(self._elect)


class Stage:
    """A target with clients in flight."""

    def __init__(self, nursery: trio.Nursery) -> None:
        self.observer = Observer(CONFIG)
        self.cluster = FakeCluster(self.observer, nursery)
        self.recorder = Recorder(None, self._now, keep_events=True)
        self.gate = Gate()
        self.target = Target(
            cluster=Replicas(cast("LocalCluster", self.cluster), self.observer),
            recorder=self.recorder,
            barrier=self.gate,
            clients=12,
            interval_s=3.0,
            random=Random(1),
            fault_stats=FaultStats(),
        )
        for process in range(12):
            nursery.start_soon(self._client, process)

    async def _client(self, process: int) -> None:
        while True:
            await self.gate.wait()
            invocation = self.recorder.invoke(process, "get", key="k")
            await trio.sleep(0.05)
            self.recorder.ok(invocation, None)

    @staticmethod
    def _now() -> int:
        return int(trio.current_time() * 1e9)

    def injection(self, name: str) -> Injection:
        return Injection(KINDS[name], self.target)

    async def inject(self, name: str, injection: Injection | None = None) -> None:
        """Inject a fault, hold it, and heal it."""
        held_s = DOWN_MIN_S if Need.KILL in KINDS[name].needs else self.target.interval_s / 2
        await (injection or self.injection(name)).run(partial(trio.sleep, held_s))

    def annotations(self) -> list[tuple[str | None, object]]:
        return [
            (e.f, {name: value for name, value in e.value.items() if name != "declares"})
            for e in self.recorder.events
            if e.process == "nemesis"
        ]


async def test_the_leader_is_killed_under_load_and_restarted_after_its_successor_was_seen(
    autojump_clock: MockClock,
) -> None:
    async with trio.open_nursery() as nursery:
        stage = Stage(nursery)
        await stage.inject("kill-leader")
        nursery.cancel_scope.cancel()
    (kill,) = stage.target.fault_stats.kills
    assert (kill.replica, kill.ballot) == (1, "1.1")
    assert kill.in_flight >= 10
    assert kill.new_leader_s == pytest.approx(ELECTION_S)
    assert stage.target.fault_stats.faults == {"kill-leader": 1}
    (killed_at, killed), (started_at, started) = stage.cluster.diary
    assert (killed, started) == ("kill 1", "start [1]")
    assert started_at - killed_at >= DOWN_MIN_S
    assert stage.annotations() == [
        (
            "kill",
            {"replica": 1, "ballot": "1.1", "leader": True, "nemesis": "kill-leader", "starts": 1},
        ),
        ("restart", {"replica": 1, "leader_loss": ANY, "ends": 1}),
    ]


@pytest.mark.medium
@pytest.mark.parametrize(("is_varied", "within_s"), [(True, 3), (False, 10)])
async def test_the_leader_is_killed_even_if_few_requests_are_in_flight(
    autojump_clock: MockClock, is_varied: bool, within_s: float
) -> None:
    async with trio.open_nursery() as nursery:
        stage = Stage(nursery)
        stage.target.barrier, stage.target.is_varied = Gate(), is_varied  # no client arrives there
        stage.target.recorder = Recorder(None, time.monotonic_ns, keep_events=True)
        await stage.inject("kill-leader")
        nursery.cancel_scope.cancel()
    (killed_at, killed), _ = stage.cluster.diary
    assert killed == "kill 1"
    assert killed_at < within_s


async def test_each_injection_hits_the_current_leader(autojump_clock: MockClock) -> None:
    async with trio.open_nursery() as nursery:
        stage = Stage(nursery)
        for _ in range(3):
            await stage.inject("kill-leader")
            await trio.sleep(1)
        nursery.cancel_scope.cancel()
    kills = stage.target.fault_stats.kills
    assert len(kills) == 3
    assert len({kill.ballot for kill in kills}) == 3
    assert stage.target.fault_stats.faults == {"kill-leader": 3}


@pytest.mark.medium
async def test_the_wait_for_a_new_leader_has_a_limit(
    autojump_clock: MockClock,
) -> None:
    async with trio.open_nursery() as nursery:
        stage = Stage(nursery)
        stage.cluster.elects = False
        await stage.inject("kill-leader")
        nursery.cancel_scope.cancel()
    assert stage.target.fault_stats.kills[0].new_leader_s is None
    assert stage.cluster.up == {ONE, TWO, THREE}, "restarted all the same"
    assert stage.cluster.diary[1][0] - stage.cluster.diary[0][0] == ELECTION_TIMEOUT_S


async def test_no_node_is_killed_while_there_is_no_leader(autojump_clock: MockClock) -> None:
    async with trio.open_nursery() as nursery:
        stage = Stage(nursery)
        stage.observer.forget(ONE)
        with trio.move_on_after(5):
            await stage.inject("kill-leader")
        nursery.cancel_scope.cancel()
    assert stage.cluster.diary == []


@pytest.mark.medium
async def test_all_are_killed_at_once(autojump_clock: MockClock) -> None:
    async with trio.open_nursery() as nursery:
        stage = Stage(nursery)
        stage.cluster.elects = False
        await stage.inject("kill-all")
        nursery.cancel_scope.cancel()
    assert [what for _, what in stage.cluster.diary] == [
        "kill 1",
        "kill 2",
        "kill 3",
        f"start {[1, 2, 3]}",
    ]
    assert len({when for when, _ in stage.cluster.diary[:3]}) == 1
    assert stage.target.fault_stats.faults == {"kill-all": 1}


@pytest.mark.parametrize("name", ["kill-all", "kill-leader", "kill"])
async def test_healing_starts_every_node_that_is_down(name: str, autojump_clock: MockClock) -> None:
    async with trio.open_nursery() as nursery:
        stage = Stage(nursery)
        stage.cluster.kill(TWO)
        injection = stage.injection(name)
        injection.state.keeps_down = True
        await injection.heal()
        assert stage.cluster.up == {ONE, TWO, THREE}
        nursery.cancel_scope.cancel()
    assert stage.annotations() == [("restart", {"replica": 2})]


async def test_healing_undoes_a_cancelled_fault_injection(
    autojump_clock: MockClock,
) -> None:
    async with trio.open_nursery() as nursery:
        stage = Stage(nursery)
        injection = stage.injection("kill-leader")
        with trio.move_on_after(ELECTION_S / 2):
            await stage.inject("kill-leader", injection)
        assert stage.cluster.up == {TWO, THREE}
        await injection.heal()
        assert stage.cluster.up == {ONE, TWO, THREE}
        nursery.cancel_scope.cancel()


class RecordedNetwork(Direct):
    """Notes what is done to it; each cut meets traffic."""

    def __init__(self) -> None:
        self.cuts: list[tuple[int, int]] = []
        self.heals = 0
        self.hits = 0

    def cut(self, source: int, target: int) -> None:
        self.cuts.append((source, target))
        self.hits += 1

    def heal(self) -> None:
        self.heals += 1


async def test_clients_are_cut_from_the_leader_for_half_an_interval(
    autojump_clock: MockClock,
) -> None:
    async with trio.open_nursery() as nursery:
        stage = Stage(nursery)
        stage.cluster.lead(TWO)
        network = RecordedNetwork()
        stage.target.cluster = Replicas(
            cast("LocalCluster", stage.cluster), stage.observer, network
        )
        began = trio.current_time()
        await stage.inject("partition-clients")
        assert trio.current_time() - began == stage.target.interval_s / 2
        nursery.cancel_scope.cancel()
    assert sorted(network.cuts) == [(0, 2), (2, 0)]
    assert network.heals == 1
    assert stage.target.fault_stats.faults == {"partition-clients": 1}
    assert stage.target.fault_stats.effects == {"partition-clients": 2}
    assert [f for f, _ in stage.annotations()] == ["partition-clients", "heal-partition-clients"]


async def test_heal_resumes_a_node_after_a_cancelled_pause(autojump_clock: MockClock) -> None:
    async with trio.open_nursery() as nursery:
        stage = Stage(nursery)
        injection = stage.injection("pause-leader")
        with trio.move_on_after(1):
            await stage.inject("pause-leader", injection)
        assert [what for _, what in stage.cluster.diary] == ["pause 1"]
        await injection.heal()
        nursery.cancel_scope.cancel()
    assert [what for _, what in stage.cluster.diary] == ["pause 1", "resume 1"]
    assert stage.annotations() == [
        ("pause", {"replica": 1, "leader": True, "nemesis": "pause-leader", "starts": 1}),
        ("resume", {"replica": 1, "leader_loss": ANY, "ends": 1}),
    ]
