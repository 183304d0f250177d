"""A running system as the fixture `system` gives it, without processes."""

from contextlib import asynccontextmanager
from dataclasses import replace
from random import Random
from types import SimpleNamespace
from typing import cast

import pytest
import trio

import gong
from gong.harness.adapters import Node, System
from gong.harness.cluster.nodes import SystemCluster, open_system
from gong.harness.testing.errors import Misuse, NoAnswer, NotJudged
from gong.harness.testing.recording import SharedRecording
from gong.harness.testing.running import numbered_from
from gong.harness.timeline.foreign_faults import read_faults
from gong.harness.workloads import WORKLOADS, Workload, find_workload, simulate
from gong.history import Ok, Outcome
from tests.support.harness.manual_runs import running_system

WITHOUT_VALUES = ("counter", "mutex", "eventual-counter", "unique-ids")
TAKE_OFFSETS = ("poll", "commit_offset", "log_read", "compact")


class Refusing(System):
    """Its errors have one class, and a number that decides."""

    def command(self, node: Node) -> list[str]:
        raise NotImplementedError

    def client(self, node: Node) -> Client:
        del node
        return Client()

    def is_definite(self, error: BaseException) -> bool:
        return bool(cast("OSError", error).errno == 1)


class Client:
    def put(self, key: str, value: int) -> None:
        del key
        if value == 3:
            raise KeyboardInterrupt
        raise OSError(value, "no")


def test_the_adapter_decides_which_errors_of_a_client_are_definite(tmp_path):
    recording = SharedRecording()
    cluster = cast("SystemCluster", SimpleNamespace(system=Refusing()))
    client = running_system(cluster, tmp_path, recording).recorded(Client(), model="kv")
    for value, kind in ((1, OSError), (2, OSError), (3, KeyboardInterrupt)):
        with pytest.raises(kind):
            client.put("x", value)
    outcomes = [operation.outcome for operation in recording.operations]
    assert outcomes == [Outcome.FAILED, Outcome.UNKNOWN, Outcome.UNKNOWN]


class InMemory(System):
    """A store that responds after a moment, and refuses the operations in `refused`."""

    nodes = 2
    definite = (PermissionError,)
    unique_keys = False

    def __init__(self, *refused):
        self.refused = refused
        self.paused = set()

    async def client(self, node):
        if node.number in self.paused:
            raise RuntimeError("cannot connect")

        def method(f):
            async def call(*_):
                await trio.sleep(0.01)
                if node.number in self.paused:
                    raise PermissionError("paused")
                if f in self.refused:
                    raise PermissionError(f"no {f}")

            return call

        return SimpleNamespace(get=method("get"), put=method("put"), delete=method("delete"))

    async def pause(self, node):
        self.paused.add(node.number)

    async def resume(self, node):
        self.paused.discard(node.number)


@asynccontextmanager
async def running(system, directory, clock):
    async with open_system(system, directory=directory, random=Random()) as cluster:
        await cluster.start_all()
        clock.autojump_threshold = 0  # not earlier, because starting waits for threads
        yield running_system(cluster, directory)
        clock.autojump_threshold = float("inf")


@pytest.mark.medium
async def test_the_block_of_each_load_begins_when_every_operation_has_been_answered(
    tmp_path, mock_clock
):
    async with running(InMemory(), tmp_path, mock_clock) as store:
        events = store.recording.load.events
        for _ in range(2):
            earlier, started = len(events), trio.current_time()
            async with store.load():
                answered = {event.f for event in events[earlier:] if isinstance(event, Ok)}
                assert answered == {"get", "put", "delete"}
                assert trio.current_time() - started < 10


@pytest.mark.slow
async def test_a_load_is_inconclusive_if_an_operation_is_never_answered(tmp_path, mock_clock):
    async with running(InMemory("delete"), tmp_path, mock_clock) as store:
        async with store.load(rate=100):
            waited_s = trio.current_time()
        await store.end(probes=True)
    assert 10 <= waited_s < 20
    findings = store.run.conclude("test", None).result["findings"]
    assert [each["subject"] for each in findings if each["kind"] == "no success"] == ["delete"]


@pytest.mark.slow
async def test_a_block_begins_at_once_during_a_fault(tmp_path, mock_clock):
    async with running(InMemory(), tmp_path, mock_clock) as store:
        store.pause(1)
        await store.settle()
        async with store.load() as played:
            assert played.ok == 0
            store.resume(1)
            await trio.sleep(1)


async def test_a_load_that_cannot_create_any_client_says_when_to_begin(tmp_path, mock_clock):
    async with running(InMemory(), tmp_path, mock_clock) as store:
        await pause_all(store)
        with pytest.raises(NotJudged, match=r"cannot connect .*; begin the load before the fault"):
            await store.load().__aenter__()


class Killable(InMemory):
    async def kill(self, node):
        pass

    async def start(self, node):
        pass


async def test_a_pause_outlasts_the_healing_of_links_but_not_a_kill(tmp_path, mock_clock):
    def in_place():
        bands = read_faults(store.recording.history.annotations).bands
        return [(band.kind, band.target) for band in bands if band.end is None]

    async with running(Killable(), tmp_path, mock_clock) as store:
        store.pause(2)
        store.heal()
        assert in_place() == [("pause", "n2")]
        store.kill(2)
        assert in_place() == [("kill", "n2")]


async def test_a_refused_fault_is_not_counted(tmp_path, mock_clock):
    async with running(InMemory(), tmp_path, mock_clock) as store:
        with pytest.raises(Misuse, match="there is no node 0"):
            store.isolate(0)
        with pytest.raises(Misuse, match="clocks=True"):
            store.skew_clock(1, 10)
        assert store.run.context.fault_stats.faults == {}


async def test_an_injected_fault_ends_with_its_block_and_leaves_other_faults(tmp_path, mock_clock):
    class KillFirst(gong.Fault):
        async def inject(self, cluster, _random):
            await cluster.kill(1)

    async with running(Killable(), tmp_path, mock_clock) as store:
        mock_clock.autojump_threshold, mock_clock.rate = float("inf"), 1
        store.kill(2)
        async with store.inject(KillFirst()) as hit:
            assert (hit, store.cluster.is_up(1)) == ((1,), False)
        assert [*map(store.cluster.is_up, store.nodes)] == [True, False]
        with pytest.raises(NotJudged, match="nothing to hit"):
            await store.inject("pause", 2).__aenter__()
        await store.start(2)
        with pytest.raises(KeyError, match="2"):
            async with store.inject("pause", 2):
                raise KeyError(*store.cluster.system.paused)
        assert not store.cluster.system.paused
        assert all(band.end for band in read_faults(store.recording.history.annotations).bands)
        assert list(store.run.context.fault_stats.faults) == [
            "kill",
            "kill-first",
            "pause",
        ]


@pytest.mark.parametrize(
    ("fault", "message"),
    [("all", "not a gong.Fault"), (len, "not a gong.Fault"), ("pause-leader", "implement `leads`")],
)
async def test_an_impossible_fault_is_refused(tmp_path, mock_clock, fault, message):
    async with running(InMemory(), tmp_path, mock_clock) as store:
        with pytest.raises(Misuse, match=message):
            await store.inject(fault).__aenter__()


async def test_the_leader_is_the_only_unpaused_node_that_claims_to_lead(tmp_path, mock_clock):
    class BothLead(InMemory):
        async def leads(self, _node):
            return True

    async with running(BothLead(), tmp_path, mock_clock) as store:
        with pytest.raises(NoAnswer, match="within 2 s"):
            await store.leader(timeout_s=2)
        store.pause(1)
        assert await store.leader() == 2


async def test_the_leader_needs_the_help_of_the_adapter(tmp_path, mock_clock):
    async with running(InMemory(), tmp_path, mock_clock) as store:
        with pytest.raises(Misuse, match="implement `leads`"):
            await store.leader()


async def pause_all(store):
    for node in store.nodes:
        store.pause(node)
    await store.settle()


def written(workload: Workload, number: int) -> set[str]:
    """What a load asks to be written whose values begin with that number."""
    load = numbered_from(number, workload.load)
    requests = simulate(replace(workload, load=load), operations=200).requests
    if workload.operations == ("txn",):
        return {str(step) for each in requests for step in each.value if step[2] is not None}
    requests = [each for each in requests if each.method not in TAKE_OFFSETS]
    requests = [each for each in requests if not isinstance(each.value, dict)]  # a range
    values = [each.value[1] if each.f == "cas" else each.value for each in requests]
    return {str(value) for value in values if value is not None}


@pytest.mark.medium
@pytest.mark.parametrize("name", sorted(set(WORKLOADS) - {*WITHOUT_VALUES}))
def test_a_second_load_writes_values_of_its_own(name: str) -> None:
    workload = find_workload(name)
    first, second = written(workload, 0), written(workload, 200)
    assert len(second) > 20
    assert first & second <= {"100 100 100 100 100 #0"}  # accounts are opened again


@pytest.mark.medium
@pytest.mark.parametrize("name", WITHOUT_VALUES)
def test_a_load_without_values_stays_as_it_is(name: str) -> None:
    workload = find_workload(name)
    assert written(workload, 0) == written(workload, 200)
