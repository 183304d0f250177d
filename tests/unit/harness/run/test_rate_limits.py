"""A rate limit fails no run, but a cluster that never serves again after a fault does."""

from math import inf

import pytest
import trio

from gong.harness.adapters import RateLimited
from gong.harness.applications.stack.handles import Refused
from gong.harness.cluster.http_responses import HttpResponse
from tests.support.harness.sharded_cluster import Client, NoLeader, Sharded, Truth
from tests.support.harness.sharded_runs import runner

pytestmark = pytest.mark.slow
ONE_KILL = {"time_limit_s": 9, "rate": 10}


@pytest.fixture
def run(tmp_path, monkeypatch):
    return runner(tmp_path, monkeypatch)


@pytest.mark.parametrize(
    ("gap_s", "outcome"),
    [(0.2, "passed"), (0.9, "passed"), (3, "undecided"), (12, "undecided"), (999, "undecided")],
)
def test_a_node_that_limits_its_rate_is_not_stuck(run, gap_s, outcome):
    class Limited(Client):
        async def _respond(self, key):
            await super()._respond(key)
            now = trio.current_time()
            if now < self.system.free_at:
                raise NoLeader("too many requests")
            self.system.free_at = now + gap_s * (now > 4)

    class System(Sharded):
        free_at = 0

        async def client(self, node):
            return Limited(self)

    system = System(Truth(replicas=((1,), (1,), (1,)), names_shards=True))
    result = run(system, faults=(), time_limit_s=4, rate=8)
    assert result.outcome == outcome, result.reason


def test_a_read_that_a_rate_limit_keeps_refusing_is_no_lost_data(run):
    class Limited(Client):
        async def _respond(self, key):
            await super()._respond(key)
            system, now = self.system, trio.current_time()
            if now >= system.refills_at:
                system.refills_at, system.left = now + 10 * (now > 4), 5
            if not system.left:
                raise NoLeader("too many requests")
            system.left -= 1

    class System(Sharded):
        refills_at = 0

        async def client(self, node):
            return Limited(self)

    system = System(Truth(replicas=((1,),) * 12, names_shards=True))
    result = run(system, faults=(), time_limit_s=8, rate=12)
    assert result.outcome == "undecided"
    assert "rate limit" in result.reason


def refusing(error, *, once=lambda system: system.lost, only=lambda *_: True, rest_s=inf):
    """Return a cluster that raises an error from some moment on, until it gets a rest."""

    class Refusing(Client):
        async def get(self, key):
            self.system.admit("get", key)
            return await super().get(key)

        async def put(self, key, value):
            self.system.admit("put", key)
            await super().put(key, value)

    class System(Sharded):
        refused_at, reads_in_a_row = inf, 0

        async def client(self, node):
            return Refusing(self)

        def admit(self, f, key):
            now = trio.current_time()
            self.reads_in_a_row = self.reads_in_a_row + 1 if f == "get" and now > 9 else 0
            if once(self) and only(f, key) and now < self.refused_at + rest_s:
                self.refused_at = now
                raise error

    return System(Truth(replicas=((1, 2), (1, 2), (1, 2)), names_shards=True))


def http(status):
    return Refused("refused", HttpResponse(status, {}, b""))


def assert_may_be_limited(result, why):
    assert result.outcome == "undecided", result.reason
    assert why in result.reason
    assert "lift it for the test" in result.reason


EXTENTS = {
    "stuck": lambda _f, _key: True,
    "no recovery": lambda f, _key: f == "put",
    "lost data": lambda f, key: (f, key) == ("get", "k1"),
}


@pytest.mark.parametrize(
    ("kind", "error"),
    [("stuck", NoLeader("rate limit")), ("no recovery", RuntimeError()), ("lost data", http(503))],
)
def test_a_refusal_that_follows_a_fault_fails_unless_a_rest_ends_it(run, kind, error):
    result = run(refusing(error, only=EXTENTS[kind]), **ONE_KILL)
    assert (result.outcome, result.anomaly) == ("failed", kind)
    result = run(refusing(error, only=EXTENTS[kind], rest_s=60), **ONE_KILL)
    assert_may_be_limited(result, "after a minute without requests")


@pytest.mark.parametrize(
    ("kind", "error"),
    [("stuck", http(429)), ("no recovery", RateLimited()), ("lost data", RateLimited())],
)
def test_a_declared_limit_may_last_forever(run, kind, error):
    result = run(refusing(error, only=EXTENTS[kind]), **ONE_KILL)
    assert_may_be_limited(result, "The client reports a rate limit")


def test_a_quota_may_run_out_before_the_first_fault(run):
    system = refusing(NoLeader(), once=lambda _: trio.current_time() > 1)
    assert_may_be_limited(run(system, time_limit_s=9, rate=30), "without any fault")


def test_a_quota_may_run_out_during_the_final_reads(run):
    system = refusing(NoLeader(), once=lambda system: system.reads_in_a_row > 6)
    assert_may_be_limited(run(system, **ONE_KILL), "already served such a read")


def test_an_early_refusal_that_has_ended_excuses_nothing(run):
    system = refusing(NoLeader(), once=lambda s: s.lost or 0.5 < trio.current_time() < 2)
    assert run(system, time_limit_s=9, rate=30).anomaly == "stuck"


def test_a_working_shard_does_not_excuse_the_others(run):
    result = run(refusing(NoLeader(), only=lambda _, key: key != "k0"), **ONE_KILL)
    assert result.outcome == "failed"


@pytest.mark.parametrize("error", [ConnectionResetError(), TimeoutError(), http(500)])
def test_other_errors_are_no_refusals(run, error):
    system = refusing(error, once=lambda _: trio.current_time() > 4, rest_s=60)
    result = run(system, faults=(), time_limit_s=4, rate=8)
    assert (result.outcome, result.anomaly) == ("failed", "stuck")
