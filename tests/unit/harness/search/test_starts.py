"""A search sizes its runs by what the start of the cluster has cost, and by what is left."""

import json

import pytest
import trio

from gong.harness.planning.costs import Costs
from gong.harness.run.result import RunResult, VirtualTime
from gong.harness.search.starts import Rest, Starts


def costs_after(rest, **fields):
    starts = Starts()
    starts.add(RunResult(outcome="passed", cluster_size=3, **fields))
    return Costs(room=starts.room(rest))


@pytest.mark.parametrize(
    ("rest", "allowance_s"),
    [(Rest(), 290), (Rest(cpu_s=100), 30), (Rest(seconds=200), 30)],
    ids=["makes up for the first run", "fits the CPU time", "fits the time of a busy machine"],
)
def test_the_run_after_a_costly_start(rest, allowance_s):
    exact = VirtualTime(digest="")
    costs = costs_after(rest, start_cpu_s=30, start_s=60, cpu_s=40, virtual_time=exact)
    assert costs.allowance_s(3) == pytest.approx(allowance_s)


@pytest.mark.parametrize(
    ("start_cpu_s", "cpu_s", "is_costly"), [(3, 9, True), (3, 13, False), (1, 2, False)]
)
def test_a_moderate_start_is_costly_if_it_takes_over_a_quarter(start_cpu_s, cpu_s, is_costly):
    exact = VirtualTime(digest="")
    costs = costs_after(Rest(), start_cpu_s=start_cpu_s, start_s=3, cpu_s=cpu_s, virtual_time=exact)
    assert costs.has_costly_start(3) == is_costly


@pytest.mark.parametrize(("rest_s", "length_s"), [(1000, 150), (100, 30)])
def test_a_start_that_only_waits_lengthens_the_runs_in_real_time(rest_s, length_s):
    costs = costs_after(Rest(seconds=rest_s), start_cpu_s=1, start_s=30, cpu_s=3)
    assert costs.has_costly_start(3)
    assert costs.repetitions(3, cpu_s=0.01, seconds=1) == pytest.approx(length_s)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("start_s", "limit_s", "finished", "unfinished"),
    [(30, 100, 2, 0), (20, 110, 3, 0), (1, 110, 2, 1)],
    ids=["no time for a start", "the last run may finish", "a cheap run is cancelled"],
)
def test_a_costly_start_is_not_wasted_at_the_end(
    runs, gong, monkeypatch, *, start_s, limit_s, finished, unfinished
):
    async def perform(job, out):
        await trio.sleep(40)
        return await runs(job, out)

    monkeypatch.setattr("gong.harness.workers.placement.run_in_child", perform)
    runs.fields = lambda _: {"start_s": start_s, "cluster_size": 3}
    options = "--no-virtual-time", "--no-vary", "--seed=1", "--jobs=1", "--json"
    searched = json.loads(gong("search", f"--time={limit_s}", *options).out)["search"]
    assert (searched["runs"], searched["unfinished"]) == (finished, unfinished)
