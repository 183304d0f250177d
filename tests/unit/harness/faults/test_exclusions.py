"""A kind that `--faults` leaves out is not injected as a part of another kind either."""

from random import Random
from unittest.mock import AsyncMock, MagicMock

import pytest

import gong
from gong.harness.cluster.calls.tracking import Call
from gong.harness.faults.actions import crashes
from gong.harness.faults.exclusions import DISK_ERRORS, effects_of
from gong.harness.faults.fault import Strategy
from gong.harness.faults.kinds import KINDS
from gong.harness.faults.moments.watch import FILE
from gong.harness.faults.plan import Step
from gong.harness.faults.selection import requested
from gong.harness.loading.jobs import prepare
from tests.support.harness.fault_schedule import Cluster, Run, fault
from tests.support.harness.varied_systems import STACK, capable_machine

__all__ = ["capable_machine"]  # an automatic fixture


class PauseAndCut(Strategy):
    def propose(self, cluster, random):
        yield Step(kind="pause", target=1, length_s=1)
        yield Step(kind="partition-one", target=2, length_s=1)


@pytest.mark.parametrize(
    ("left_out", "injected"),
    [
        ((), {"n1", "n2"}),
        (("pause",), {"n2"}),
        (("partition",), {"n1"}),
    ],
)
async def test_a_users_strategy_skips_the_steps_that_are_left_out(
    left_out, injected, autojump_clock
):
    kinds = {"pause-and-cut": PauseAndCut}
    run = Run(Cluster(), fault("pause-and-cut", 1, 1), kinds=kinds, left_out=left_out)
    await run.schedule.run(10)
    assert {node for _, _, node in run.events if node} == injected
    assert ("--faults leaves out" in str(run.stats.caveats)) == bool(left_out)


async def test_a_partition_of_any_shape_avoids_the_shapes_that_are_left_out(autojump_clock):
    async def shapes(*left_out):
        plan = [fault("partition", at, 0.5, seed=at) for at in range(1, 30)]
        run = Run(Cluster(), *plan, left_out=left_out)
        await run.schedule.run(40)
        return {value["shape"] for value in run.values if "shape" in value}

    assert await shapes() - await shapes("partition-bridge") == {"bridge"}


@pytest.mark.parametrize(
    ("how", "left_out", "is_together"),
    [
        ("kill", "pause", True),
        ("kill", "kill-all", False),
        ("power cut", "power-cut-all", False),
    ],
)
async def test_nodes_crash_together_only_if_all_may_crash(monkeypatch, how, left_out, is_together):
    monkeypatch.setattr(crashes, "_gather", gather := AsyncMock(return_value=[]))
    cluster = MagicMock(event=MagicMock(source=FILE, text="a point"), leaves_out=left_out.__eq__)
    cluster.running.return_value = []
    await crashes.crash(cluster, Random(0), how=how, together=True)
    assert gather.await_args.kwargs == {"together": is_together}


def test_a_role_that_may_not_be_killed_is_not_killed_at_its_calls():
    calls = prepare({"faults": "all"}, test=gong.Test(STACK)).kinds["calls"]()
    link = next(link for link in calls.links if all(link))

    def actions(left_out):
        calls._cluster = MagicMock(leaves_out=left_out.__eq__, has_finished=lambda _: False)
        return {*calls._actions_on(Call("api", "db", MagicMock(words="GET")), *link)}

    assert actions("kill:db") - actions("kill:api") == {"kill-caller"}
    assert actions("pause:db") - actions("pause:api") == {"pause-caller"}


def test_disk_error_is_left_out_with_the_last_of_its_errors():
    names = ["all", *(f"-{name}" for name in DISK_ERRORS)]
    assert "disk-error" in requested(names[:-1], KINDS)
    assert "disk-error" not in requested(names, KINDS)
    assert requested(["disk-error", "-disk-read-error"], KINDS) == ["disk-error"]


@pytest.mark.parametrize(
    ("step", "effects"),
    [
        (Step(kind="crash", options={"how": "torn write"}), {"torn-write", "power-cut"}),
        (Step(kind="crash", options={"how": "kill", "together": True}), {"kill-all"}),
        (Step(kind="fail", options={"fault": "disk-full"}), {"disk-full"}),
        (Step(kind="kill-caller"), {"kill"}),
        (Step(kind="disk-error"), {*DISK_ERRORS}),
    ],
)
def test_the_effects_of_a_stored_fault_include_those_of_its_steps(step, effects):
    assert effects_of(fault("own", 1, 1, steps=(step,))) == {"own", step.kind, *effects}
