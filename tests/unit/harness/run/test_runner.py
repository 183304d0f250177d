"""The phases of a run, against replicas that live in this process and on a fake clock."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from random import Random
from typing import Any

import pytest
import trio
from trio.testing import MockClock, memory_stream_one_way_pair

from gong.clients import Client, open_client
from gong.harness.cluster.log_excerpt import LastWords
from gong.harness.errors import StartError
from gong.harness.faults import Fault
from gong.harness.faults.actions.process import IN_FLIGHT_TRIES
from gong.harness.faults.kinds import KINDS
from gong.harness.planning.options import RunOptions
from gong.harness.run.observations import Observed, Progress
from gong.harness.run.phases.fail_fast import Watch
from gong.harness.run.runner import run_cluster
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.store.requests import perform
from gong.harness.store.system import FIRST_LEADER_TIMEOUT_S, HEAL_TIMEOUT_S
from gong.harness.timeline.figures import Figures
from gong.harness.timeline.timeline import Timeline
from gong.history import Fail, Outcome, load
from gong.node.config import ClusterConfig, ReplicaConfig
from gong.node.runtime.replica import open_replica
from gong.node.types import Address, ReplicaId
from tests.support.harness.prepared import prepared
from tests.support.node.fake_disk import FakeDisk
from tests.support.node.streams import fake_network


@dataclass(slots=True)
class Weather:
    """What the cluster of a test does wrong."""

    start_error: str | None = None
    never_answers: bool = False
    fails_to_restart: bool = False
    stays_away: bool = False
    """A restart says that it worked, and nobody is there."""


class MemoryCluster:
    """In place of `LocalCluster`: each replica is a task; killing it cancels the task."""

    processes = allow_exit = use_clock = log_of = pause = resume = None  # never called

    def __init__(self, config: ClusterConfig, nursery: trio.Nursery, weather: Weather) -> None:
        self.config = config
        self.replicas = tuple(member.id for member in config.replicas)
        self.shards = (tuple(member.client_address for member in config.replicas),)
        self.unexpected_ends: list[str] = []
        self.reported = LastWords()
        self.launches = ()
        self._nursery = nursery
        self._weather = weather
        self._lives: dict[ReplicaId, trio.CancelScope] = {}
        self._disk = FakeDisk()

    async def start_all(self) -> None:
        if self._weather.start_error is not None:
            raise StartError(self._weather.start_error)
        if not self._weather.never_answers:
            await self._start(*self.replicas)

    async def start(self, *replicas: ReplicaId, **_) -> None:
        if replicas and self._weather.fails_to_restart:
            raise StartError("replica-1 did not start: it is damaged")
        if not self._weather.stays_away:
            await self._start(*replicas)

    async def _start(self, *replicas: ReplicaId) -> None:
        for replica in replicas:
            await self._nursery.start(self._live, replica)

    async def _live(
        self, replica: ReplicaId, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED
    ) -> None:
        with trio.CancelScope() as life:
            self._lives[replica] = life
            server = open_replica(self.config, replica, random=Random(replica), disk=self._disk)
            async with server:
                task_status.started()
                await trio.sleep_forever()

    def is_up(self, replica: ReplicaId) -> bool:
        return replica in self._lives

    def beside(self, replica: ReplicaId) -> tuple[ReplicaId, ...]:
        return (replica,)

    def check_alive(self) -> None:
        pass

    def kill(self, replica: ReplicaId) -> None:
        self._lives.pop(replica).cancel()


async def run_here(function: Any, *arguments: object, **_: object) -> Any:  # noqa: ANN401
    """In place of a thread: while one works, the fake clock would think that nobody does."""
    await trio.lowlevel.checkpoint()
    return function(*arguments)


@pytest.fixture
def weather(monkeypatch: pytest.MonkeyPatch) -> Weather:
    """Put replicas in memory under the runner."""
    weather = Weather()
    network = fake_network(monkeypatch)
    assert not network.listeners
    monkeypatch.setattr(trio.to_thread, "run_sync", run_here)

    @asynccontextmanager
    async def open_memory_cluster(
        *, replicas: int, directory: Path, cluster: str, random: Random, protocol: str, **_: object
    ) -> AsyncIterator[MemoryCluster]:
        assert random.random() < 1
        config = ClusterConfig(
            cluster=cluster,
            protocol=protocol,
            data_dir=directory,
            replicas=tuple(
                ReplicaConfig(
                    id=ReplicaId(number),
                    peer_address=Address("peer", number),
                    client_address=Address("client", number),
                )
                for number in range(1, replicas + 1)
            ),
        )
        async with trio.open_nursery() as nursery:
            yield MemoryCluster(config, nursery, weather)
            nursery.cancel_scope.cancel()

    monkeypatch.setattr("gong.harness.store.system.open_cluster", open_memory_cluster)
    return weather


async def run(
    tmp_path: Path,
    *,
    time_limit_s: float = 4.0,
    nemesis: tuple[str, ...] = (),
    protocol: str = "multipaxos",
    fail_fast: bool = False,
) -> tuple[Observed, RunDirectory, Progress]:
    options = RunOptions(
        protocol=protocol,
        nodes=3,
        clients=4,
        keys=2,
        rate=20.0,
        seed=1,
        time_limit_s=time_limit_s,
        faults=nemesis,
        fault_interval_s=2.0,
        fail_fast=fail_fast,
        out=tmp_path,
    )
    directory, progress = RunDirectory.create(options), Progress()
    return await run_cluster(prepared(options), directory, progress), directory, progress


async def test_a_cluster_that_does_not_start_is_a_problem_at_once(
    weather: Weather, autojump_clock: MockClock, tmp_path: Path
) -> None:
    weather.start_error = "replica-2 did not start: cannot listen"
    observed, directory, _ = await run(tmp_path)
    assert observed.problem == "replica-2 did not start: cannot listen"
    assert load(directory.history).operations == []


async def test_an_error_without_a_message_is_a_problem_too(weather, autojump_clock, tmp_path):
    weather.start_error = ""
    observed, *_ = await run(tmp_path)
    assert "StartError" in observed.problem


@pytest.mark.slow
async def test_a_cluster_that_elects_no_leader_gets_no_load(
    weather: Weather, autojump_clock: MockClock, tmp_path: Path
) -> None:
    weather.never_answers = True
    observed, directory, _ = await run(tmp_path)
    assert observed.problem == f"no leader within {FIRST_LEADER_TIMEOUT_S:.0f} s"
    assert trio.current_time() == pytest.approx(FIRST_LEADER_TIMEOUT_S, abs=1)
    assert load(directory.history).operations == []


class Noting(Fault):
    """A fault that only notes when it is injected."""

    name = "kill"

    def __init__(self) -> None:
        self.struck_at: list[float] = []

    async def inject(self, *_):
        self.struck_at.append(trio.current_time())


@pytest.mark.slow
async def test_time_counts_from_the_first_answer(
    weather: Weather, autojump_clock: MockClock, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A fault before that would meet an idle system, and prove nothing."""

    @asynccontextmanager
    async def open_late(**named: Any) -> AsyncIterator[Client]:  # noqa: ANN401
        await trio.sleep_until(3.5)
        async with open_client(**named) as client:
            yield client

    monkeypatch.setattr("gong.harness.store.system.open_client", open_late)
    nemesis = Noting()
    monkeypatch.setitem(KINDS, "kill", nemesis)
    observed, _, progress = await run(tmp_path, nemesis=("kill",))
    assert progress.ok > 0
    assert min(nemesis.struck_at) > 3
    assert len(nemesis.struck_at) == 2
    assert observed.load.load_s > 7


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["multipaxos", "mdl"])
async def test_replicas_that_refuse_puts_after_healing_have_not_recovered(
    weather: Weather, autojump_clock: MockClock, tmp_path: Path, monkeypatch, protocol
) -> None:
    async def refusing(client, request):
        if request.f == "put" and client._recorder._events is not None:  # it is a probe
            return Fail(process=0, f="put", error="rejected")
        return await perform(client, request)

    monkeypatch.setattr("gong.harness.store.system.perform", refusing)
    observed, _, _ = await run(tmp_path, nemesis=("kill",), protocol=protocol, time_limit_s=2)
    assert [(each.f, each.state) for each in observed.healing.unserved] == [("put", "broken")]


@pytest.mark.slow
async def test_a_run_loads_kills_heals_and_reads_every_key_last(
    weather: Weather, autojump_clock: MockClock, tmp_path: Path
) -> None:
    observed, directory, progress = await run(tmp_path, nemesis=("kill-leader",))
    assert (observed.problem, observed.healing.stuck, observed.ends.unexpected_ends) == (
        None,
        None,
        [],
    )
    assert observed.faults.faults == {"kill-leader": 2}
    assert Figures(Timeline(load(directory.history))).leader_changes >= 2
    # Replicas in memory answer at once, so the last strike may try again and again for its crowd.
    assert 4 <= round(observed.load.load_s, 6) < 4 + 2 * IN_FLIGHT_TRIES
    history = load(directory.history)
    last = history.operations[-2:]
    assert [(o.f, o.key, o.outcome) for o in last] == [
        ("get", "k0", Outcome.OK),
        ("get", "k1", Outcome.OK),
    ]
    assert progress.ok + progress.failed + progress.unknown == len(history.operations)
    assert history.header["concurrency"] == 5
    text = directory.history.read_text()
    for mark in ('"f":"leader"', '"f":"kill"', '"f":"restart"', '"f":"heal"'):
        assert mark in text


@pytest.mark.slow
async def test_without_a_leader_every_replica_is_read(
    weather: Weather, autojump_clock: MockClock, tmp_path: Path
) -> None:
    observed, directory, _ = await run(tmp_path, time_limit_s=0.5, protocol="epaxos")
    assert (observed.problem, observed.healing.stuck) == (None, None)
    final = [o.key for o in load(directory.history).operations if o.process == 4]
    assert final == ["k0", "k1"] * 3


@pytest.mark.slow
async def test_a_replica_that_cannot_be_restarted_makes_the_cluster_stuck(
    weather: Weather, autojump_clock: MockClock, tmp_path: Path
) -> None:
    weather.fails_to_restart = True
    observed, _, _ = await run(tmp_path, nemesis=("kill-leader",))
    assert observed.ends.unexpected_ends == ["replica-1 did not start: it is damaged"]
    assert observed.healing.stuck == "replica-1 did not start: it is damaged"


@pytest.mark.slow
async def test_a_replica_that_never_serves_again_makes_the_cluster_stuck(
    weather: Weather, autojump_clock: MockClock, tmp_path: Path
) -> None:
    weather.stays_away = True
    observed, _, _ = await run(tmp_path, time_limit_s=2.0, nemesis=("kill-leader",))
    assert observed.healing.stuck is not None
    assert observed.healing.stuck.startswith(
        f"not every replica served requests within {HEAL_TIMEOUT_S:.0f} s"
    )


@pytest.mark.slow
async def test_undoing_the_last_fault_counts_as_healing_and_not_as_load(
    weather, autojump_clock, tmp_path, monkeypatch
):
    class SlowToHeal(Noting):
        name = "kill"

        async def heal(self, _):
            await trio.sleep(20)

    monkeypatch.setitem(KINDS, "kill", SlowToHeal())
    observed, _, _ = await run(tmp_path, time_limit_s=2.5, nemesis=("kill",))
    assert observed.faults.faults == {"kill": 1}
    assert 2.5 <= observed.load.load_s < 3
    assert observed.healing.healing_s > 18


@pytest.mark.slow
async def test_an_alarm_ends_the_run_with_its_fault_in_place(
    weather: Weather, autojump_clock: MockClock, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def raise_alarm_at_first_fault(watch: Watch, *_: object) -> None:
        while '"starts"' not in (tmp_path / "latest/history.jsonl").read_text():  # noqa: ASYNC110
            await trio.sleep(0.05)
        sending, receiving = memory_stream_one_way_pair()
        await sending.send_all(b'{"alarm": "stale read"}\n')
        await sending.aclose()
        await watch.listen(receiving)

    monkeypatch.setattr(Watch, "run", raise_alarm_at_first_fault)
    observed, directory, _ = await run(tmp_path, time_limit_s=60, nemesis=("kill",), fail_fast=True)
    assert observed.load.load_s < 2
    marks = [event.f for event in load(directory.history).annotations if event.f != "leader"]
    assert marks == ["kill", "load-ends"]
