"""Each failover has one true result, however the clients reach the leader and whichever command asks."""

import gc
from dataclasses import replace
from itertools import product
from pathlib import Path

import pytest

from gong.harness.loading.jobs import prepare
from gong.harness.run.display import summary
from gong.harness.run.stored.replay import restated
from gong.harness.stats.limits import judge
from gong.harness.stats.sources import Source
from gong.harness.stats.summary import Limits, measure
from gong.history import load
from tests.support.harness.routed_cluster import Routed, RoutedTruth
from tests.support.harness.sharded_runs import runner

pytestmark = pytest.mark.slow
ONE, TWO = ((1, 2, 3),), ((1, 2, 3), (4, 5, 6))
FAULTS = ("kill-leader", "pause-leader", "partition-leader")
WAYS = [*product(FAULTS, ("pinned", "forwarded", "finding", "routed"))]


@pytest.fixture
def run(tmp_path, monkeypatch):
    perform = runner(tmp_path, monkeypatch)

    def run(system, *faults, **given):
        system = system.system() if isinstance(system, RoutedTruth) else system
        usual = {"fault_interval_s": None, "time_limit_s": 6, "extends_load": True, "rate": 15}
        return perform(system, faults=faults, **usual | given)

    return run


def stats(result, limit_s):
    history, limits = load(Path(result.run) / "history.jsonl"), Limits(limit_s)
    found = measure(Source(name=""), history, is_compared=False, is_plotted=False, limits=limits)
    assert found.summary.failovers == result.failovers
    return judge([found], [], limits).outcome


def truths(clients, **fields):
    """An isolated leader serves for a while, and the client may or may not say which node it asked."""
    usual = {"replicas": TWO, "lease_s": 1, "declares_replicas": True, "clients": clients}
    return [RoutedTruth(has_served_by=each, **usual | fields) for each in (False, True)]


def warnings(result):
    return [each for each in result.warnings if "`partition` hook" not in each]


@pytest.mark.parametrize(("fault", "clients"), WAYS)
def test_each_shard_gets_its_turn_and_its_true_time(run, fault, clients):
    for truth in truths(clients, election_s=5, warm_up_s=1):
        result = run(truth, fault, progress_within_s=9)
        assert result.outcome == "passed", result.reason
        assert sorted(each.shard for each in result.failovers) == ["0", "1"]
        for each in result.failovers:
            assert (each.outcome, each.reason) == ("served", "")
            assert 6 <= each.seconds < (8 if clients == "pinned" else 7)
            recoveries = result.shards[each.shard].recoveries
            assert each.seconds in [one.recovery_s.get("writes") for one in recoveries]
        assert stats(result, 3) == "failed"


@pytest.mark.parametrize(("fault", "clients"), WAYS)
def test_a_missing_failover_is_called_that_once(run, fault, clients):
    for truth in truths(clients, without_failover=frozenset({1}), lease_s=99, restart_s=2):
        result = run(truth, fault)
        assert {(f.shard, f.outcome) for f in result.failovers} == {
            ("0", "served"),
            ("1", "missing"),
        }
        assert (result.outcome, stats(result, 60)) == ("undecided", "undecided")
        assert result.reason.startswith("shard 1 had no failover within 12.5 s")
        assert not [each for each in warnings(result) if "served_by" not in each]
        assert "too quiet" not in summary(result, is_verbose=True)


@pytest.mark.parametrize(("fault", "clients"), WAYS)
def test_a_missing_failover_breaks_a_promise(run, fault, clients):
    for truth in truths(clients, without_failover=frozenset({1})):
        result = run(truth, fault, progress_within_s=5)
        [failure] = result.failures
        assert failure.startswith("no progress: shard 1 had no failover")


@pytest.mark.parametrize("has_shard_of", [False, True])
@pytest.mark.parametrize(("limit_s", "outcome"), [(2, "failed"), (6, "passed")])
def test_a_run_and_its_statistics_agree_on_a_limit(run, has_shard_of, limit_s, outcome):
    truth = RoutedTruth(replicas=TWO, election_s=3, has_shard_of=has_shard_of, has_served_by=True)
    result = run(truth, "pause-leader", max_unavailable_s=limit_s)
    assert (result.outcome, stats(result, limit_s), warnings(result)) == (outcome, outcome, [])
    longest_s = max(max(each.seconds, each.first_read_s or 0) for each in result.failovers)
    assert (f"{longest_s:.2f} s" in str(result.reason)) == (outcome == "failed")


def test_a_new_leader_that_serves_only_after_the_healing_is_no_failover(run):
    for truth in truths("finding", replicas=ONE, warm_up_s=99, restart_s=2):
        assert "its new leader served no write" in run(truth, "kill-leader").reason
        assert run(truth, "kill-leader", progress_within_s=5, rate=40).outcome == "failed"


@pytest.mark.parametrize("has_served_by", [False, True])
def test_leaders_that_serve_only_their_own_keys_are_not_called_stuck(run, has_served_by):
    truth = RoutedTruth(replicas=TWO, clients="pinned", has_served_by=has_served_by)
    result = run(truth, "kill-leader", rate=60)
    assert result.outcome == "undecided"
    assert "each node refused keys that another one served" in result.reason


def test_a_node_of_a_sharded_cluster_that_serves_nothing_after_its_restart_is_stuck(run):
    # n1 is never killed, so some final reads succeed, as they do if the nodes divide the keys.
    truth = RoutedTruth(replicas=((2, 1, 3), (5, 4, 6)), clients="forwarded", sticks=True)
    result = run(truth, "kill-leader")
    assert result.outcome == "failed"
    assert result.reason.startswith("stuck:")


def test_gong_sends_the_writes_that_a_slow_load_lacks(run):
    result = run(RoutedTruth(replicas=TWO), "kill-leader", rate=1)
    assert [2 <= each.seconds < 3 for each in result.failovers] == [True, True]


def test_a_garbage_collection_during_the_load_skips_the_older_objects(run, request):
    class Visited(list):
        def append(self, _request):
            super().append(any(each is self for each in gc.get_objects()))

    gc.unfreeze()  # conftest.py has frozen the collected tests
    request.addfinalizer(gc.freeze)
    system = RoutedTruth(replicas=ONE).system()
    system.requests = Visited()
    run(system, time_limit_s=1)
    *during_load, at_final_read = system.requests
    assert during_load.count(False) > 5
    assert at_final_read


def test_an_election_counts_however_long_it_takes(run):
    result = run(RoutedTruth(replicas=ONE, election_s=25), "kill-leader", progress_within_s=40)
    assert result.outcome == "passed"
    assert 25 <= result.kills[0].new_leader_s < 26


def test_a_shard_without_keys_has_the_time_of_its_election(run):
    truth = RoutedTruth(replicas=(*TWO, (7, 8, 9)), keyless=1, has_served_by=True)
    result = run(truth, "kill-leader", progress_within_s=8)
    [failover] = [each for each in result.failovers if each.shard == "2"]
    assert (result.outcome, result.warnings) == ("passed", [])
    assert failover.result.startswith("new leader after 2.")
    assert all(each.seconds < 8 for each in result.coverage)


def test_a_given_time_limit_is_kept(run):
    result = run(RoutedTruth(replicas=ONE, election_s=8), "pause-leader", extends_load=False)
    assert result.seconds < 7
    assert result.failovers[0].result == "not measured, because the load ended first"


@pytest.mark.parametrize("given", [{}, {"progress_within_s": 30}])
def test_the_table_has_the_missing_failover_of_a_short_run(run, given):
    truth = RoutedTruth(replicas=ONE, without_failover=frozenset({0}))
    result = run(truth, "kill-leader", extends_load=False, **given)
    assert [each.result for each in result.failovers] == ["no failover within 10.0 s"]
    assert (result.outcome, stats(result, 60)) == ("undecided", "undecided")
    assert result.reason.endswith("leave out --time-limit")


def test_an_election_that_the_adapter_misses_is_no_stall(run):
    class Blind(Routed):
        async def leads(self, node):
            return node.number == 1 and await super().leads(node)

    result = run(Blind(RoutedTruth(replicas=ONE, has_served_by=True)), "partition-leader", rate=4)
    assert 0 < result.failovers[0].first_write_s < 10
    assert [each.level for each in result.findings if each.kind == "no failover"] == [
        "inconclusive"
    ]
    assert "although other nodes served writes" in result.reason


def test_a_search_without_an_election_after_a_named_kill_is_undecided(run):
    truth = RoutedTruth(replicas=ONE, without_failover=frozenset({0}))
    result = run(truth, "kill-leader", extends_load=False, vary=True)
    assert result.outcome == "undecided"
    assert "gong saw no new leader" in result.reason


def test_only_a_run_without_a_time_limit_is_extended():
    options = prepare({"faults": ("kill-leader",)}).options
    assert options.extends_load
    assert prepare(restated(options, {})).options.extends_load
    assert not prepare(restated(options, {"time_limit_s": 5})).options.extends_load
    assert not prepare({"faults": ("kill-leader",), "time_limit_s": 20}).options.extends_load


@pytest.mark.parametrize("given", [{}, {"fault_interval_s": 5}])
def test_within_a_time_limit_no_interval_cuts_a_failover_short(run, given):
    options = prepare({"faults": ("kill-leader",), "time_limit_s": 12} | given).options
    result = run(
        RoutedTruth(replicas=TWO, election_s=1, warm_up_s=1),
        "kill-leader",
        time_limit_s=12,
        fault_interval_s=5,
        extends_load=options.extends_load,
        awaits_failovers=options.awaits_failovers,
    )
    assert [each.outcome for each in result.failovers[:2]] == ["served", "served"]
    assert result.seconds < 13


def test_a_replay_waits_for_the_same_failovers_unless_it_gets_an_interval():
    options = prepare({"faults": ("kill-leader",)}).options
    assert prepare(restated(options, {"time_limit_s": 5})).options.awaits_failovers
    assert not prepare(restated(options, {"fault_interval_s": 2})).options.awaits_failovers
    older = replace(options, awaits_failovers=False)
    assert not prepare(restated(older, {})).options.awaits_failovers


def test_a_long_failover_leaves_each_kind_of_fault_its_turn(run):
    result = run(RoutedTruth(replicas=ONE, election_s=9), *FAULTS, time_limit_s=20, rate=4)
    served = {each.fault for each in result.failovers if each.outcome == "served"}
    assert served == {*FAULTS}, summary(result)


def test_a_shard_that_is_never_hit_leaves_the_run_undecided(run):
    result = run(RoutedTruth(replicas=TWO, restart_s=20), "kill-leader", rate=2)
    assert result.outcome == "passed"
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("gong.harness.faults.execution.trials._OVERTIME_MAX_S", 10)
        result = run(RoutedTruth(replicas=TWO, restart_s=20), "kill-leader", rate=2)
    assert result.reason.startswith("kill-leader never hit shard")


def test_a_router_stays_with_the_isolated_leader_if_it_is_declared(run):
    truth = truths("routed", replicas=ONE, lease_s=99, loses_writes=True)[1]
    assert run(truth, "partition-leader").verdict == "not-linearizable"
    result = run(replace(truth, declares_replicas=False), "partition-leader")
    assert result.outcome == "undecided"
    assert "no request reached the leader" in result.reason


def test_the_final_reads_ask_a_replica_only_for_its_own_keys(run):
    system = RoutedTruth(replicas=TWO, clients="forwarded", declares_replicas=True).system()
    assert run(system, time_limit_s=1).outcome == "passed"
    assert system.requests[-7:] == [(1, 0), (2, 0), (3, 0), (4, 1), (5, 1), (6, 1), (1, 0)]


def test_a_shard_without_replication_has_no_majority_to_keep_a_promise(run):
    truth = RoutedTruth(replicas=((1, 2, 3), (4,)), declares_replicas=True)
    result = run(truth, "kill-leader", progress_within_s=5)
    assert result.outcome == "undecided"
    assert result.reason.startswith("shard 1 had no failover")


@pytest.mark.parametrize("fault", FAULTS)
def test_shards_with_a_boolean_leads_pass_once_that_is_accepted(run, fault):
    truth = RoutedTruth(replicas=TWO, names_shards=False, has_shard_of=False, clients="forwarded")
    result = run(truth, fault, progress_within_s=5, known_failure="two leaders")
    assert result.outcome == "passed", result.reason
    assert [each.anomaly for each in result.known_failures] == ["two leaders"]


@pytest.mark.parametrize(
    "other",
    [lambda _: ["a"], lambda *_: None, lambda *_: 2, lambda *_: ["a"]],
    ids=["no node", "nothing", "count", "other shards"],
)
def test_a_faulty_hook_for_the_replicas_gets_a_hint(run, other):
    faulty = type("Faulty", (Routed,), {"replicated_shards": other})
    result = run(faulty(RoutedTruth(replicas=ONE, has_served_by=True)), "kill-leader")
    assert result.outcome == "passed"
    assert any("replicated_shards" in each for each in result.notes)
