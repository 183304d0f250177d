"""Adapters without `command`: their hooks, the undoing of faults, and keys that are unique."""

from random import Random

import pytest
import trio

from gong.harness.adapters import System
from gong.harness.cluster.clients import Client
from gong.harness.cluster.nodes import open_system
from gong.harness.errors import InputError
from gong.harness.loading.jobs import prepare
from gong.harness.workloads import Request
from gong.history import Recorder


class Store:
    def __init__(self, data):
        self.data = data

    async def get(self, key):
        return self.data.get(key)

    async def put(self, key, value):
        self.data[key] = value

    async def txn(self, steps):
        self.data.update({key: value for f, key, value in steps if f == "w"})
        return [[f, key, self.data.get(key)] for f, key, _ in steps]


class Running(System):
    def __init__(self):
        self.data = {}
        self.calls = []

    async def client(self, node):
        return Store(self.data)


def hook(name):
    async def call(self, node, *sources):
        await trio.sleep(0.002)
        self.calls.append((name, node.name, *(each.name for group in sources for each in group)))
        if name in self.failing:
            raise OSError("no such container")

    call.__name__ = name
    return call


class Killable(Running):
    failing = ()
    kill, start = hook("kill"), hook("start")


class Hooked(Killable):
    pause, resume, partition, heal = map(hook, ("pause", "resume", "partition", "heal"))


async def test_hooks_are_called_in_order_and_a_partition_is_one_call_for_each_node(tmp_path):
    system = Hooked()
    async with open_system(system, directory=tmp_path, random=Random()) as cluster:
        await cluster.start_all()
        cluster.pause(1)
        cluster.resume(1)
        cluster.network.cut(2, 1)
        cluster.network.cut(3, 1)
        await cluster.settle()
        assert system.calls == [("pause", "n1"), ("resume", "n1"), ("partition", "n1", "n2", "n3")]
        cluster.network.heal()
    assert system.calls[3:] == [("heal", "n1")]


async def test_a_cancelled_run_lets_hooks_finish_and_undoes_every_fault(tmp_path):
    system = Hooked()
    with trio.CancelScope() as run:
        async with open_system(system, directory=tmp_path, random=Random()) as cluster:
            await cluster.start_all()
            cluster.kill(1)
            cluster.pause(2)
            cluster.network.cut(1, 3)
            cluster.network.apply()
            run.cancel()
            await trio.sleep_forever()
    assert sorted(system.calls, key=lambda call: call[1]) == [
        *[("kill", "n1"), ("start", "n1")],
        *[("pause", "n2"), ("resume", "n2")],
        *[("partition", "n3", "n1"), ("heal", "n3")],
    ]


async def test_a_failed_hook_is_undone_too_and_a_fault_that_remains_is_named(tmp_path):
    system = Hooked()
    system.failing = ("pause", "resume")
    async with open_system(system, directory=tmp_path, random=Random()) as cluster:
        await cluster.start_all()
        cluster.pause(2)
    assert [each.partition(" (")[0] for each in cluster.hook_errors] == [
        "on n2, the adapter's pause() raised OSError: no such container",
        "on n2, the adapter's resume() raised OSError: no such container",
        "the pause of n2 must be undone by hand",
    ]


async def test_a_run_does_not_see_the_keys_of_an_earlier_run(tmp_path):
    system = Running()
    for _ in range(2):
        async with open_system(system, directory=tmp_path, random=Random(1)) as cluster:
            client = Client(
                system, cluster.places[0], Recorder(None, keep_events=True), number=0, concurrency=1
            )
            assert (await client.perform(Request("get", "k0"))).value is None
            assert (await client.perform(Request("put", "k0", "v"))).key == "k0"
            assert (await client.perform(Request("get", "k0"))).value == "v"
            read = await client.perform(Request("txn", None, [["r", 3, None]]))
            assert read.value == [["r", 3, None]]
            await client.perform(Request("txn", None, [["w", 3, 1]]))
    assert len(system.data) == 4


@pytest.mark.parametrize(
    ("adapter", "fault", "said"),
    [
        ("Running", "kill", "it must implement `kill` and `start`"),
        ("Killable", "partition-one", "it must implement `partition` and `heal`"),
        ("Hooked", "partition-clients", "there is no hook for this fault"),
        ("Hooked", "slow", "there is no hook for this fault"),
    ],
)
def test_a_fault_without_a_hook_is_refused_by_name(adapter, fault, said):
    with pytest.raises(InputError, match=f"--faults: {fault}: .*{said}"):
        prepare({"system": f"{__name__}:{adapter}", "faults": fault})


def test_all_faults_are_those_that_have_hooks():
    run = prepare({"system": f"{__name__}:Killable", "faults": "all", "time_limit_s": 60})
    assert {fault.kind for fault in run.plan} == {"kill", "kill-all"}
