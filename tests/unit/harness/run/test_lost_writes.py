"""A run that accepts stale reads passes if its writes only appear late, and fails if they are gone."""

import pytest
import trio

import gong
from tests.support.harness.sharded_cluster import Client, Sharded, Truth
from tests.support.harness.sharded_runs import runner

pytestmark = pytest.mark.slow
STALE = {"known_failure": ("stale read",)}


@pytest.fixture
def run(tmp_path, monkeypatch):
    return runner(tmp_path, monkeypatch)


def store(visible):
    """Return a cluster whose reads see only the `visible` part of a log of `(time, key, value)`."""

    class Logging(Client):
        async def get(self, key):
            await self._respond(key)
            return {k: value for _, k, value in visible(self.system.log)}.get(key)

        async def put(self, key, value):
            await self._respond(key)
            self.system.log.append((trio.current_time(), key, value))

    class System(Sharded):
        async def client(self, node):
            return Logging(self)

    system = System(Truth(replicas=((1, 2), (1, 2)), names_shards=True))
    system.log = []
    return system


def hides_last(log):
    return log[:-1]


def drops_later(log):
    return log[:3]


def lags(seconds):
    return lambda log: [each for each in log if each[0] < trio.current_time() - seconds]


@pytest.mark.parametrize("faults", [(), ("kill-leader",)])
@pytest.mark.parametrize(
    ("visible", "known", "outcome", "anomaly"),
    [
        (hides_last, STALE, "passed", "stale read"),
        (hides_last, {}, "failed", "stale read"),
        (lags(20), STALE, "passed", "stale read"),
        (drops_later, STALE, "failed", "lost write"),
        (drops_later, {}, "failed", "lost write"),
    ],
)
def test_only_a_write_that_never_appears_is_lost(run, visible, known, outcome, *, anomaly, faults):
    limit_s = 12 if faults else 3
    result = run(store(visible), faults=faults, time_limit_s=limit_s, rate=10, **known)
    assert (result.outcome, result.counterexample.anomaly) == (outcome, anomaly), result.reason


def test_the_write_to_another_key_repairs_nothing_and_is_not_recorded(run):
    system = store(drops_later)
    result = run(system, faults=(), time_limit_s=3, rate=10, **STALE)
    history = gong.load(f"{result.run}/history.jsonl")
    recorded = [(each.key, each.value) for each in history.operations if each.f == "put"]
    spare = [key for _, key, _ in system.log[len(recorded) :]]
    assert spare
    assert not {*spare} & {each.key for each in history.operations}


def test_a_healthy_cluster_gets_no_further_write_and_no_wait(run):
    system = store(lambda log: log)
    result = run(system, faults=(), time_limit_s=3, rate=10, **STALE)
    assert (result.outcome, result.known_failures) == ("passed", [])
    assert {key for _, key, _ in system.log} == {"k0", "k1"}
    assert result.healing_s < 0.5
