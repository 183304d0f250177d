"""The fixture `system` does not blame a server for a pause of gong."""

import pytest
import trio

from gong.harness.testing.evidence import Evidence
from gong.harness.testing.failures import Failures
from gong.harness.testing.systems import Systems
from gong.harness.timeline.load import loop_gaps_of
from gong.history import load
from tests.support.harness.pauses import pausing
from tests.support.harness.sharded_cluster import Client, Sharded, Truth

pytestmark = pytest.mark.slow


class Pausing(Client):
    async def get(self, key):
        await self.system.pause_in("read")
        return await super().get(key)


class Healthy(Sharded):
    """gong is suspended during one call of `step`, once the test has set that."""

    nodes, step = 2, ""

    def __init__(self, monkeypatch):
        super().__init__(Truth(replicas=((1, 2),), names_shards=False))
        self._pause = pausing(monkeypatch)

    async def pause_in(self, step):
        if step == self.step:
            self.step = ""
            self._pause(1000)
            await trio.sleep(0.01)

    async def client(self, node):
        await self.pause_in("client")
        return Pausing(self)

    async def is_healthy(self, node):
        await self.pause_in("health")
        return await super().is_healthy(node)


@pytest.fixture
def healthy(monkeypatch):
    return Healthy(monkeypatch)


def test_a_node_may_start_after_a_pause(system, healthy):
    healthy.step = "health"
    store = system(healthy)
    assert not healthy.step
    healthy.step = "client"
    with store.load(clients=2, keys=1, rate=100):
        assert not healthy.step


def test_a_system_may_recover_after_a_pause(system, healthy):
    with system(healthy).load(clients=2, keys=1, rate=100):
        healthy.step = "health"
    assert not healthy.step


async def test_a_trio_test_survives_a_pause_too(system, healthy):
    async with system.open(healthy) as store, store.load(clients=2, keys=1, rate=100):
        healthy.step = "health"
    assert not healthy.step


async def test_a_trio_test_keeps_its_own_clock(system, mock_clock):
    assert trio.lowlevel.current_clock() is mock_clock


async def test_a_load_has_the_true_time(system, healthy):
    async with system.open(healthy) as store, store.load(clients=2, keys=1, rate=100):
        began, healthy.step = trio.current_time(), "test"
        await healthy.pause_in("test")
        assert trio.current_time() > began + 1000


def test_the_stored_history_has_the_gaps(healthy, tmp_path):
    evidence = Evidence("test", Failures(tmp_path))
    with Systems(evidence, lambda name: tmp_path / name) as systems:
        with (store := systems(healthy)).load(clients=2, keys=1, rate=100):
            healthy.step = "read"
        evidence.judge()
    gaps = loop_gaps_of(load(store.path / "history.jsonl"))
    assert sum(end - start > 999 * 10**9 for start, end in gaps) == 1
