"""When a search chooses thin quorums, and with how many nodes."""

import pytest

from tests.support.harness.planned_searches import planned_search
from tests.support.harness.varied_systems import Server, capable_machine

__all__ = ["capable_machine"]  # an automatic fixture

pytestmark = pytest.mark.slow


def drills(sizes=(3, 3, 5), **given):
    system = type("Sized", (Server,), {"cluster_sizes": sizes})
    runs = planned_search(system, 60, **given).runs
    return [run for run in runs if "thin-quorums" in run.kinds]


def test_most_drills_of_a_default_search_have_five_nodes():
    assert [run.options.nodes for run in drills()][:3] == [5, 3, 5]


@pytest.mark.parametrize("given", [{"nodes": 3}, {"sizes": (1, 3, 3)}, {"sizes": ()}])
def test_the_user_and_the_adapter_decide_the_size(given):
    assert {run.options.nodes for run in drills(**given)} == {3}


def test_the_users_clients_and_time_limit_are_kept():
    runs = drills(clients=7, time_limit_s=9.0)
    assert {(run.options.clients, run.options.time_limit_s) for run in runs} == {(7, 9.0)}


@pytest.mark.parametrize("nemesis", ["all,-partition", "all,-thin-quorums", "kill"])
def test_a_test_without_partitions_has_no_drill(nemesis):
    assert drills(faults=nemesis) == []


def test_named_partitions_allow_no_resets():
    assert {run.kinds["thin-quorums"].left_out for run in drills(faults="partition")} == {
        ("break",)
    }
