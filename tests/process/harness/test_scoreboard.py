"""A plan with overlapping faults, carried out against the scoreboard's correct Raft server."""

import pytest
from msgspec import UNSET
from msgspec.structs import replace

from benchmarks.scoreboard import adapter
from gong.harness.faults.plan import PlannedFault
from gong.harness.loading.jobs import prepare
from gong.harness.run.launch import launch

pytestmark = pytest.mark.process

FAULTS = (
    PlannedFault(kind="partition-leader", start_s=0.5, length_s=1, target="leader"),
    PlannedFault(kind="kill", start_s=1.4, length_s=0.2, target="others"),
    PlannedFault(kind="kill-main", start_s=0.5, length_s=0.1, target=1),
    PlannedFault(kind="kill-voters", start_s=0.5, length_s=1, target="leader"),
)


# Each plan has one restart, because a slow restart could leave no time for a later fault.
@pytest.mark.parametrize("plan", [FAULTS[:2], FAULTS[2:3], FAULTS[3:]])
def test_a_given_plan_is_carried_out_and_stored(tmp_path, plan):
    given = {"system": adapter.__file__, "network": "proxies", "rate": 60.0, "time_limit_s": 3.0}
    finished = launch(prepare(given | {"clients": 6, "seed": 1, "out": tmp_path}, plan=plan))
    assert finished.result["faults"] == {fault.kind: 1 for fault in plan}
    assert finished.result["outcome"] != "failed", finished.result["reason"]
    assert tuple(replace(each, steps=UNSET) for each in finished.directory.read_plan()) == plan
