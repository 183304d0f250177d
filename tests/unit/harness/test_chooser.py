"""How a search spends its time: its first runs, the turns of its recipes and the sizes of its runs."""

import platform

import pytest
from msgspec.structs import replace

import gong
from gong.harness.cluster.network.interface import Ability
from gong.harness.planning.costs import Costs, Load, Usage, costs_of
from gong.harness.planning.memory import Experience, with_injected
from gong.harness.run.job import Job
from gong.harness.run.preparation import prepare, prepare_job
from gong.harness.run.result import RunResult
from gong.harness.run.stored.replay import restated
from gong.harness.search.tally import Tally
from tests.unit.harness.test_variation import Declaring, Server, capable_machine, needs

__all__ = ["capable_machine"]

USUAL = Costs()


def search(system, count, *, first_seed=0, jobs=1, operation_s=USUAL.operation_s, **given):
    """Return the runs of a search in which `jobs` runs overlap. No server is started."""
    tally, runs, results = Tally(first_seed=first_seed, limit_s=1), [], []
    test = gong.Test() if system is None else gong.Test(system)
    for seed in range(first_seed, first_seed + count):
        options = {"vary": True, "virtual_time": True, "already_tried": tuple(tally.tried)}
        job = Job(options=options | given | {"seed": seed}, experience=tally.start_new_run())
        runs.append(run := prepare_job(job, test))
        results.append(result_of(run, operation_s))
        if len(results) == jobs:
            tally.add_cost(results[0])
            tally.add(seed, results.pop(0))
    return runs


def result_of(run, operation_s):
    options = run.options
    result = RunResult(
        outcome="passed",
        choices=with_injected(dict(options.choices), run.kinds),
        operations=round(options.rate * options.time_limit_s),
        seconds=options.time_limit_s,
        cluster_size=options.replicas,
    )
    idle_s = options.replicas * (USUAL.start_s + result.seconds * USUAL.node_second_s)
    return replace(result, cpu_s=idle_s + result.operations * operation_s)


def recipes(run, *, chosen=(True,)):
    choices = run.options.choices
    return {name for name, was in choices if name.startswith("focus: ") and was in chosen}


@pytest.mark.parametrize("seed", range(4))
def test_the_first_run_of_the_own_store_kills_the_leader_and_cuts_it_off(seed):
    (run,) = search(None, 1, first_seed=seed)
    assert {fault.kind for fault in run.plan[:2]} == {"kill-leader", "partition-leader"}
    assert run.plan[1].start_s < run.options.time_limit_s
    assert run.options.replicas == 3


def test_a_recipe_whose_runs_cost_more_gets_fewer_of_them():
    def elections(cpu_s):
        tally, count = Tally(first_seed=0, limit_s=1), 0
        for seed in range(40):
            options = {"vary": True, "already_tried": tuple(tally.tried), "seed": seed}
            run = prepare_job(Job(options=options, experience=tally.start_new_run()), gong.Test())
            count += (is_costly := "focus: elections" in recipes(run))
            result = replace(result_of(run, 0), cpu_s=cpu_s if is_costly else 1)
            tally.add_cost(result)
            tally.add(seed, result)
        return count

    assert 0 < 2 * elections(10) < elections(1)


@pytest.mark.parametrize("jobs", [1, 2])
def test_a_search_opens_with_the_basic_faults_and_a_burst(jobs):
    first, second = search(Server, 2, jobs=jobs)
    assert set(first.kinds) == {"kill-leader", "partition-leader"}
    assert second.options.clients > first.options.clients
    assert second.options.rate * second.options.time_limit_s < 300


def test_the_opening_respects_the_faults_of_the_test():
    assert set(search(Server, 1, nemesis=("all", "-partition"))[0].kinds) == {"kill-leader"}
    assert {kind for run in search(Server, 2, nemesis=("pause",)) for kind in run.kinds} == {
        "pause"
    }


@pytest.mark.slow
@pytest.mark.parametrize("jobs", [1, 2])
@pytest.mark.parametrize("workload", ["kv", "txn-list-append"])
def test_each_recipe_gets_an_early_run(jobs, workload):
    runs = search(Declaring, 28, jobs=jobs, replicas=3, workload=workload)
    possible = set().union(*(recipes(run, chosen=(True, False)) for run in runs))
    assert set().union(*map(recipes, runs)) == possible


class Store:
    def get(self, key):
        raise NotImplementedError


class Library(gong.Embedded):
    store = Store


@pytest.mark.slow
@pytest.mark.parametrize("given", [{}, {"nemesis": ("all",)}])
def test_an_embedded_store_gets_no_fault_of_the_connection_to_gong(given):
    runs = search(Library, 25, **given)
    assert set(runs[0].kinds) == {"kill", "power-cut"}
    assert not [need for run in runs for need in needs(run) if isinstance(need, Ability)]
    assert not [name for run in runs for name, _ in run.options.choices if name == "fault: break"]
    assert "break" in search(Library, 1, nemesis=("break",))[0].kinds


@pytest.mark.slow
@pytest.mark.skipif(platform.machine() != "x86_64", reason="only x86-64 has breakpoints")
def test_runs_with_stalls_at_locks_have_transactions_that_read_all_keys():
    runs = search(Declaring, 6, workload="txn-list-append")
    reading_all = [run for run in runs if run.options.read_all_share]
    assert {kind for run in reading_all for kind in run.kinds} == {"stall-locks"}


def test_costly_operations_make_later_runs_smaller():
    def operations(runs):
        return sum(run.options.rate * run.options.time_limit_s for run in runs[2:])

    assert operations(search(Server, 8, operation_s=0.1)) < operations(search(Server, 8)) / 2


def test_a_replay_keeps_the_size_that_the_costs_have_decided():
    options, test = {"vary": True, "seed": 1}, gong.Test(Server)
    costly = Experience(number=0, costs=Costs(operation_s=1))
    run = prepare_job(Job(options=options, experience=costly), test)
    assert run.options.rate < 10
    assert prepare(restated(run.options, {}), test=test).options == run.options


def test_the_rate_and_the_length_of_the_test_are_kept_at_any_cost():
    for run in search(Server, 4, operation_s=1, rate=50.0, time_limit_s=40.0):
        assert (run.options.rate, run.options.time_limit_s) == (50, 40)


@pytest.mark.parametrize(("operation_s", "start_s"), [(0.1, 0.3), (0.003, 6.0)])
def test_the_estimate_tells_costly_operations_from_costly_restarts(operation_s, start_s):
    def usage(operations, restarts, seconds):
        cpu_s = operations * operation_s + (3 + restarts) * start_s + 3 * seconds * 0.03
        return Usage(cpu_s, operations, 3, restarts, seconds)

    costs = costs_of([usage(250, 2, 10), usage(200, 0, 1), usage(900, 9, 15), usage(60, 8, 20)])
    wanted = Load(rate=50, length_s=20)
    fitted = costs.fit(wanted, least=Load(1, 8), nodes=3, has_restarts=True)
    if operation_s > USUAL.operation_s:
        assert fitted.rate < 10
        assert fitted.length_s > 12
    else:
        assert fitted.rate > 25
        assert fitted.length_s == 8


def test_a_long_search_affords_full_runs_again():
    wanted, least = Load(rate=50, length_s=20), Load(1, 8)
    costs = Costs(operation_s=0.1, spent_s=3600)
    assert costs.fit(wanted, least=least, nodes=3, has_restarts=True) == wanted


def test_a_run_that_broke_says_nothing_about_costs():
    assert costs_of([Usage(cpu_s=9, operations=0, nodes=0, restarts=0, seconds=0)]) == USUAL
    assert costs_of([Usage(cpu_s=9, operations=5, nodes=0, restarts=0, seconds=3)]) == USUAL
