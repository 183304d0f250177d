"""A fault is not spent on a node that has finished its work."""

import trio

from gong.harness.faults import KINDS
from gong.harness.faults.fault import variant
from tests.support.harness.fault_schedule import Cluster, Run, fault

AIMED = KINDS | {
    f"{base}:n{node}": variant(KINDS[base], name=f"{base}:n{node}", variant_of=base, among=(node,))
    for base in ("kill", "pause")
    for node in (1, 2, 3)
}


async def perform(*plan, required=()):
    cluster = Cluster()
    cluster.finished = (3,)
    run = Run(cluster, *plan, kinds=AIMED, required=required)
    await run.schedule.run(trio.current_time() + 30)
    return run


async def test_the_same_fault_hits_another_role_and_the_plan_says_so(autojump_clock):
    run = await perform(
        fault("kill:n3", 1, 1, 3), fault("pause:n2", 3, 1, 2), fault("kill:n1", 5, 1, 1)
    )
    assert run.events[0] == (1, "kill", "n1")
    assert [each.kind for each in run.stored] == ["kill:n1", "pause:n2", "kill:n1"]


async def test_a_fault_without_a_role_hits_another_node(autojump_clock):
    run = await perform(fault("pause", 1, 1, 3))
    assert run.events[0] in [(1, "pause", "n1"), (1, "pause", "n2")]


async def test_a_named_fault_is_left_out_with_its_reason(autojump_clock):
    run = await perform(fault("kill:n3", 1, 1, 3), fault("kill:n1", 5, 1, 1), required=["kill:n3"])
    assert run.stats.faults == {"kill:n1": 1}
    assert run.stats.not_injected == {"kill:n3": "its target had already finished"}
