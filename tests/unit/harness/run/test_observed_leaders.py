"""A run aims at the node that really leads, and counts only the failovers that it has observed."""

import pytest
import trio

import gong
from tests.support.harness.routed_cluster import Client, Routed, RoutedTruth
from tests.support.harness.sharded_cluster import NoLeader
from tests.support.harness.sharded_runs import runner

pytestmark = pytest.mark.slow
TRUTH = RoutedTruth(replicas=((1, 2, 3),), election_s=1, clients="pinned", names_shards=False)


@pytest.fixture
def run(tmp_path, monkeypatch):
    perform = runner(tmp_path, monkeypatch)
    usual = {"fault_interval_s": None, "awaits_failovers": True, "extends_load": True}
    return lambda system, **given: perform(system, **usual | {"time_limit_s": 6} | given)


class WithoutLeads(Routed):
    leads, shard_of = gong.System.leads, gong.System.shard_of
    replicated_shards = gong.System.replicated_shards


class Leaderless(WithoutLeads):
    """Only n1 serves at first, because the others need `cold_s` to warm up."""

    cold_s = 0

    async def client(self, node):
        return AnyNode(self, node)


class AnyNode(Client):
    async def _values(self, key):
        await trio.sleep(0.01)
        is_cold = self.home != 1 and trio.current_time() < self.system.cold_s
        if is_cold or self.home in self.system.down:
            raise NoLeader
        return self.system.values


@pytest.fixture(autouse=True)
def adapters_are_the_users(monkeypatch):
    monkeypatch.setattr("gong.harness.run.factories.adapter.is_users", lambda _: True)


@pytest.mark.parametrize(("cold_s", "kills"), [(0, False), (7, True)])
def test_nodes_that_all_acknowledge_writes_leave_a_kill_of_the_leader_undecided(run, cold_s, kills):
    system = Leaderless(TRUTH)
    system.cold_s = cold_s
    result = run(system)
    assert result.outcome == "undecided"
    assert "several nodes kept acknowledging writes" in result.reason
    assert "kill-leader needs the adapter's `leads`" in result.reason
    assert bool(result.faults) == kills
    assert (len(result.failovers), len(result.kills), result.leader_changes) == (0, 0, 0)
    assert result.seconds < 20


def test_the_only_node_that_acknowledges_writes_is_followed_through_its_failovers(run):
    result = run(WithoutLeads(TRUTH))
    assert result.outcome == "passed", result.reason
    assert [each.successor for each in result.failovers] == ["n2", "n1", "n2"]


def test_a_restarted_leader_that_only_claims_its_role_is_not_killed_again(run):
    class Remembering(Routed):
        restarted = frozenset()

        async def start(self, node):
            self.restarted = {node.number}
            await super().start(node)

        async def leads(self, node):
            return node.number in self.restarted or await super().leads(node)

    system = Remembering(RoutedTruth(replicas=((1, 2, 3),), names_shards=False, election_s=1))
    run(system, time_limit_s=9, extends_load=False)
    assert system.lost == [[0], [0]]
