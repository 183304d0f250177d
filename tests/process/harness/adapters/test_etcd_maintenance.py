"""Compaction, membership changes and upgrades of real etcd clusters."""

from contextlib import closing
from dataclasses import replace
from runpy import run_path

import pytest

import gong
from gong.harness.adapters import etcd
from gong.harness.faults.plan import PlannedFault
from gong.harness.loading.jobs import prepare
from gong.harness.run.launch import launch
from tests.support.needed import is_missing
from tests.support.paths import ROOT

pytestmark = pytest.mark.process


@pytest.mark.parametrize(("name", "outcome"), [("test", "passed"), ("unsafe", "failed")])
def test_the_compaction_example_fails_only_with_the_unsafe_client(tmp_path, name, outcome):
    if missing := etcd.System().missing():
        is_missing(missing)
    test = run_path(str(ROOT / "examples/etcd_compaction.py"))[name]
    # A compaction need not hit a read, so the unsafe run goes on until the first violation.
    limits = {"time_limit_s": 60, "fail_fast": True} if name == "unsafe" else {"time_limit_s": 4}
    test = replace(test, faults=test.faults[:1], fault_interval_s=1, **limits)
    assert gong.run(test, out=tmp_path).outcome == outcome


@pytest.mark.parametrize(
    ("kind", "adapter", "changed"),
    [("membership", etcd.System, "member_id"), ("upgrade", etcd.Upgrade, "version")],
)
def test_only_the_target_changes_its_identity_or_its_version(tmp_path, kind, adapter, changed):
    seen = {1: set(), 2: set(), 3: set()}

    class Watched(adapter):
        def is_healthy(self, node):
            with closing(etcd.Client(node.address())) as client:
                status = client.ask("/v3/maintenance/status", {})
            seen[node.number].add((status | status["header"])[changed])
            return super().is_healthy(node)

    if missing := Watched().missing():
        is_missing(missing)
    test = gong.Test(Watched, "register", clients=6, rate=50, time_limit_s=4)
    plan = (PlannedFault(kind=kind, start_s=1.5, length_s=1, target=2),)
    result = launch(prepare({"out": tmp_path}, plan=plan, test=test)).result
    assert result["outcome"] == "passed", result
    assert [len(values) for values in seen.values()] == [1, 2, 1]
    assert ("only 1 of 3 nodes" in str(result["notes"])) == (kind == "upgrade")
    assert result["bites"].get("upgrade", 0) == int(kind == "upgrade")


def test_a_run_with_trials_writes_new_keys_and_goes_on_after_its_last_restart(tmp_path):
    if missing := etcd.System().missing():
        is_missing(missing)
    test = gong.Test(etcd.System, "register", nodes=1, clients=4, rate=30, time_limit_s=1000)
    plan = (PlannedFault(kind="kill", start_s=1, length_s=0.5, target=1),)
    options = {"out": tmp_path, "trials": 1, "write_once_keys": 5, "keys": 1}
    launch(prepare(options, plan=plan, test=test))
    history = gong.load(next((tmp_path / "latest").glob("history.*")))
    times = {each.f: each.time for each in history.annotations}
    writes = [o for o in history.operations if o.f == "put" and o.outcome is gong.Outcome.OK]
    assert len({o.key for o in history.operations if o.f == "put"}) == 5
    assert 5 < sum(each.call_time > times["restart"] for each in writes) < 500
