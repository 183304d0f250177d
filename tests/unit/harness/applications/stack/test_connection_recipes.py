"""When a search of a stack cuts responses, silences connections, deploys, or injects nothing."""

import pytest

import gong
from gong.harness.errors import InputError
from gong.harness.loading.jobs import prepare
from tests.support.harness.planned_searches import planned_search

STACK = gong.Stack(db=gong.Service("db {port}"), api=gong.Service("api {port} {db.url}"))
ALONE = gong.Stack(api=gong.Service("api {port}"))


def searched(stack, **given):
    """Return the kinds of fault in each of the first runs of a search."""
    runs = planned_search(stack, 16, **given).runs
    return [{fault.kind.partition(":")[0] for fault in run.plan} for run in runs]


@pytest.mark.slow
@pytest.mark.parametrize("given", [{}, {"time_limit_s": 30.0}])
def test_each_fault_gets_runs_in_which_no_other_hides_its_effect(given):
    runs = [kinds - {"slow"} for kinds in searched(STACK, **given)]
    for kinds in {"cut-response"}, {"half-open"}, {"terminate"}, set():
        assert kinds in runs


@pytest.mark.slow
@pytest.mark.parametrize(
    ("stack", "given", "absent"),
    [
        (STACK, {"faults": ("all", "-half-open", "-kill")}, {"half-open", "terminate"}),
        (STACK, {"virtual_time": False}, {"half-open"}),
        (ALONE, {}, {"half-open", "cut-response"}),
    ],
)
def test_a_search_leaves_out_what_is_excluded_or_impossible(stack, given, absent):
    assert absent.isdisjoint(set().union(*searched(stack, **given)))


@pytest.mark.parametrize(
    ("left_out", "expected"),
    [
        ("-pause", {"terminate:db", "terminate:api"}),
        ("-kill:db", {"terminate:api"}),
        ("-kill", set()),
        ("-terminate", set()),
    ],
)
def test_all_restarts_each_role_gracefully_that_may_be_killed(left_out, expected):
    run = prepare({"faults": ("all", left_out)}, test=gong.Test(STACK))
    assert {name for name in run.kinds if name.startswith("terminate")} == expected


def test_half_open_connections_are_refused_in_real_time():
    with pytest.raises(InputError, match="virtual"):
        prepare({"faults": "half-open", "virtual_time": False}, test=gong.Test(STACK))
