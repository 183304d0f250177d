"""The first runs of a search, and the sizes of its runs."""

import platform
from functools import partial

import pytest

import gong
from gong.harness.cluster.network.interface import Ability
from gong.harness.loading.jobs import prepare, prepare_job
from gong.harness.planning.costs import Costs, Load, Usage, costs_of
from gong.harness.planning.memory import Assignment, Experience
from gong.harness.run.display import summary
from gong.harness.run.job import Job
from gong.harness.run.stored.replay import restated
from tests.support.harness.planned_searches import USUAL, planned_search, usual_cpu_s
from tests.support.harness.varied_systems import (
    Declaring,
    Server,
    capable_machine,
    needs,
)

__all__ = ["capable_machine"]


def search(system, count, **given):
    return planned_search(system or gong.Test(), count, **given).runs


@pytest.mark.parametrize("seed", range(4))
def test_the_first_run_of_the_own_store_kills_the_leader_and_cuts_it_off(seed):
    (run,) = search(None, 1, first_seed=seed)
    assert {fault.kind for fault in run.plan[:2]} == {"kill-leader", "partition-leader"}
    assert run.plan[1].start_s < run.options.time_limit_s
    assert run.options.nodes == 3


@pytest.mark.medium
def test_a_fault_that_the_adapter_adds_comes_after_the_kill_and_the_partition():
    class Timeless(Server):
        varied_faults = ("clock-jump",)

    first, second = search(Timeless, 2)
    assert set(first.kinds) == {"kill-leader", "partition-leader", "kill-all"}
    assert "clock-jump" in second.kinds


@pytest.mark.parametrize("jobs", [1, 2])
def test_a_search_opens_with_a_kill_and_a_partition_and_then_racing_writes(jobs):
    first, second = search(Server, 2, jobs=jobs)
    assert set(first.kinds) == {"kill-leader", "partition-leader", "kill-all"}
    assert second.options.clients > first.options.clients
    assert second.options.rate > first.options.rate
    assert second.options.time_limit_s < first.options.time_limit_s


def test_the_opening_respects_the_faults_of_the_test():
    (first,) = search(Server, 1, faults=("all", "-partition"))
    assert set(first.kinds) == {"kill-leader", "kill-all"}
    assert {kind for run in search(Server, 2, faults=("pause",)) for kind in run.kinds} == {"pause"}


class Store:
    def get(self, key):
        raise NotImplementedError


class Library(gong.Embedded):
    store = Store


@pytest.mark.slow
@pytest.mark.parametrize("given", [{}, {"faults": ("all",)}])
def test_an_embedded_store_gets_no_fault_of_the_connection_to_gong(given):
    runs = search(Library, 25, **given)
    assert set(runs[0].kinds) == {"kill", "power-cut"}
    assert not [need for run in runs for need in needs(run) if isinstance(need, Ability)]
    assert not [name for run in runs for name, _ in run.options.choices if name == "fault: break"]
    assert "break" in search(Library, 1, faults=("break",))[0].kinds


@pytest.mark.slow
@pytest.mark.skipif(platform.machine() != "x86_64", reason="only x86-64 has breakpoints")
def test_runs_with_stalls_at_locks_or_in_clients_have_transactions_that_read_all_keys():
    runs = search(Declaring, 9, nodes=1, workload="txn-list-append")
    reading_all = [run for run in runs if run.options.read_all_share]
    assert {kind for run in reading_all for kind in run.kinds} == {"stall-locks", "stall-clients"}


@pytest.mark.medium
def test_costly_operations_make_later_runs_smaller():
    def operations(runs):
        loads = [run.options for run in runs[2:] if not run.options.trials]
        return sum(each.rate * each.time_limit_s for each in loads[:5])

    costly = search(Server, 16, cpu_s=partial(usual_cpu_s, operation_s=0.1))
    assert operations(costly) < operations(search(Server, 16)) / 2


def test_a_replay_keeps_the_size_that_the_costs_have_decided():
    options, test = {"vary": True, "seed": 1}, gong.Test(Server)
    costly = Experience(
        assignment=Assignment(recipe="kills and partitions"), costs=Costs(operation_s=1)
    )
    run = prepare_job(Job(options=options, experience=costly), test)
    assert run.options.rate < 10
    assert prepare(restated(run.options, {}), test=test).options == run.options


def test_the_rate_and_the_length_of_the_test_are_kept_at_any_cost():
    costly = partial(usual_cpu_s, operation_s=1)
    for run in search(Server, 4, cpu_s=costly, rate=50.0, time_limit_s=40.0):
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


def test_a_measured_start_is_not_blamed_on_the_requests():
    costs = costs_of([Usage(30 + 250 * 0.003 + 30 * 0.03 + 2 * 10, 250, 3, 2, 10, start_cpu_s=30)])
    assert (costs.operation_s, costs.start_s) == pytest.approx((0.003, 10))


@pytest.mark.slow
@pytest.mark.parametrize("start_s", [3, 30])
def test_a_costly_start_takes_at_most_a_quarter_of_a_search(start_s):
    runs, tally = planned_search(Server, 10, start_s=start_s)
    result = tally.result(None)
    assert 0.1 < result.search.start_share <= 0.25
    assert {each.kind for each in runs[1].plan} == {"storm"}
    assert "costly start" in summary(result)


@pytest.mark.slow
def test_a_cheap_start_changes_no_run():
    def cpu_s(run):
        return usual_cpu_s(run) + 0.5 * run.options.nodes

    measured, _ = planned_search(Server, 6, start_s=0.5)
    unmeasured, _ = planned_search(Server, 6, cpu_s=cpu_s)
    assert [run.options for run in measured] == [run.options for run in unmeasured]


def test_a_long_search_affords_full_runs_again():
    wanted, least = Load(rate=50, length_s=20), Load(1, 8)
    costs = Costs(operation_s=0.1, spent_s=3600)
    assert costs.fit(wanted, least=least, nodes=3, has_restarts=True) == wanted


def test_a_run_that_broke_says_nothing_about_costs():
    assert costs_of([Usage(cpu_s=9, operations=0, nodes=0, restarts=0, seconds=0)]) == USUAL
    assert costs_of([Usage(cpu_s=9, operations=5, nodes=0, restarts=0, seconds=3)]) == USUAL
