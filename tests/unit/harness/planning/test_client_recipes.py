"""When a search makes its clients slow, and which faults meet a paused client."""

from itertools import pairwise

import pytest

from gong.harness.errors import InputError
from gong.harness.loading.jobs import prepare
from tests.support.harness.planned_searches import planned_search
from tests.support.harness.varied_systems import Declaring, capable_machine

__all__ = ["capable_machine"]  # an automatic fixture

pytestmark = pytest.mark.slow


def searched(**given):
    return planned_search(Declaring, 20, workload="txn-list-append", **given).runs


def test_a_client_is_paused_during_maintenance_and_around_each_other_fault():
    run = next(run for run in searched() if "pause-client" in run.kinds)
    assert run.options.maintenance
    assert "crash-points" in {fault.kind for fault in run.plan}
    for pause, fault in pairwise(run.plan):
        if fault.kind != "pause-client":
            assert pause.kind == "pause-client"
            assert pause.start_s < fault.start_s < fault.end_s < pause.end_s


@pytest.mark.parametrize(
    ("left_out", "expected"),
    [
        ("-pause", {"stall-clients", "pause-client"}),
        ("-pause-client", {"stall-clients"}),
        ("-stall-clients", set()),
    ],
)
def test_a_test_can_leave_out_the_pauses_or_all_stalls(left_out, expected):
    kinds = {name for run in searched(faults=("all", left_out)) for name in run.kinds}
    assert kinds & {"stall-clients", "pause-client"} == expected


def test_the_clients_of_the_own_store_cannot_be_stalled():
    with pytest.raises(InputError, match="only the clients of an adapter"):
        prepare({"faults": ("stall-clients",), "virtual_time": True})
