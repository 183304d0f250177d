"""A search says what the machine keeps it from testing, and does not try that in vain."""

import json

import pytest

from gong.harness.cluster.disk import mount
from gong.harness.cluster.network import namespaces
from gong.harness.loading.jobs import prepare_job
from gong.harness.planning import faults
from tests.support.harness import varied_systems
from tests.support.harness.planned_searches import ESSENTIALS, result_of
from tests.support.harness.varied_systems import capable_machine

__all__ = ["capable_machine"]  # an automatic fixture

SYSTEM = f"--system={varied_systems.__file__}:Cluster"
SEARCH = ("search", SYSTEM, "--seed=1", "--jobs=1", "--no-virtual-time")


@pytest.mark.medium
@pytest.mark.parametrize(("named", "is_told"), [("all", True), ("kill", False)])
def test_a_missing_package_is_named_at_the_start_and_the_end(
    runs, gong, monkeypatch, named, is_told
):
    monkeypatch.setattr(faults, "why_no_disks", lambda _: "install fuse3")
    monkeypatch.setattr(mount, "why_not", lambda _: "install fuse3")
    runs.fields = lambda _: {"rows": ESSENTIALS}
    done = gong(*SEARCH, "--time=1", f"--faults={named}")
    line = "this machine cannot test power cuts and disk errors: install fuse3\n"
    assert (done.code, line in done.err, line in done.out) == (0, is_told, is_told)


@pytest.mark.slow
@pytest.mark.parametrize("links", ["idle", "used"])
def test_partitions_leave_the_checklist_if_the_nodes_bypass_them(runs, gong, monkeypatch, links):
    monkeypatch.setattr(faults, "why_not", lambda: "allow namespaces")
    monkeypatch.setattr(namespaces, "why_not", lambda: "allow namespaces")
    injected = []

    async def perform(job, _out):
        result = result_of(prepare_job(job), 1)
        result.choices[f"links between nodes: {links}"] = True
        injected.append({*result.faults})
        return result

    monkeypatch.setattr("gong.harness.workers.placement.run_in_child", perform)
    search = json.loads(gong(*SEARCH, "--rounds=1", "--json").out)["search"]
    assert (search["rounds"], search["unmet"]) == (1, [])
    [(what, why)] = search["machine_limits"].items()
    assert (what.startswith("partitions"), why) == (links == "idle", "allow namespaces")
    later = set().union(*injected[1:])
    assert later.isdisjoint({"partition-one", "thin-quorums", "catching-up"}) == (links == "idle")
