"""The drill that repeats one outage of a stack: what it hits, and how long it waits in between."""

import pytest
import trio

import gong
from gong.harness.cluster.calls.tracking import Calls
from gong.harness.faults.execution.reconnection import Reconnection
from gong.harness.faults.fault import variant
from gong.harness.faults.kinds import KINDS
from gong.harness.loading.jobs import prepare_job
from gong.harness.planning.costs import Costs, Room
from gong.harness.planning.memory import Assignment, Experience
from gong.harness.run.job import Job
from tests.support.harness.planned_searches import planned_search
from tests.support.harness.varied_systems import capable_machine

__all__ = ["capable_machine"]  # an automatic fixture

STACK = gong.Stack(
    db=gong.Service("db {port}"),
    queue=gong.Service("queue {port}"),
    api=gong.Service("api {port} {db.url} {queue.url}"),
)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("left_out", "expected"),
    [
        ((), {"kill:db", "kill:queue"}),
        (("-kill:db",), {"break:api-db", "kill:queue"}),
        (("-kill", "-break"), set()),
    ],
)
def test_each_run_repeats_one_allowed_outage_of_a_called_role(left_out, expected):
    outages = set()
    for run in planned_search(STACK, 20, faults=("all", *left_out)).runs:
        if run.options.fault_order == "repeated outage":
            assert len(run.plan) >= 10
            (outage,) = {fault.kind for fault in run.plan}
            outages.add(outage)
    assert outages == expected


@pytest.mark.slow
def test_a_costly_start_gives_a_stack_longer_runs_unless_it_has_a_time_limit():
    _, tally = planned_search(STACK, 10, start_s=10)
    assert 0.1 < tally.result(None).search.start_share <= 0.25
    fixed, _ = planned_search(STACK, 3, start_s=10, time_limit_s=30)
    assert {run.options.time_limit_s for run in fixed} == {30}


@pytest.mark.medium
def test_a_longer_run_has_more_outages():
    costs = Costs(room=Room(node_start_s=10, length_max_s=360))
    experience = Experience(assignment=Assignment(recipe="repeated outage"), costs=costs)
    job = Job(options={"vary": True, "virtual_time": True, "seed": 1}, experience=experience)
    run = prepare_job(job, gong.Test(STACK))
    assert (run.options.time_limit_s, len(run.plan)) == (360, 36)


async def test_the_next_outage_waits_for_the_regular_calls_of_its_target(autojump_clock):
    calls = Calls(str)
    calls.seen.update(push=9, pop=9, login=1, elsewhere=9)
    calls.links.update(push={(2, 1)}, pop={(3, 1)}, login={(3, 1)}, elsewhere={(2, 3)})
    reconnection = Reconnection(calls, variant(KINDS["kill"], among=(1,)))

    async def resume(call, after_s):
        await trio.sleep(after_s)
        calls.seen[call] += 2

    async def waited_s(**resumed):
        began = trio.current_time()
        async with trio.open_nursery() as nursery:
            for call, after_s in resumed.items():
                nursery.start_soon(resume, call, after_s)
            await reconnection.wait(20)
            return round(trio.current_time() - began)

    assert await waited_s(push=1, pop=7) == 7
    assert await waited_s(push=1) == 20
    assert await waited_s(push=1) == 1
