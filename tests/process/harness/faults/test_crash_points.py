"""`--nemesis crash-points` against real processes."""

import json
import sys
from pathlib import Path
from xmlrpc.client import ServerProxy

import msgspec
import pytest

import gong
from gong.harness.cli.shrink import summary
from gong.harness.cluster.disk.mount import open_disks
from gong.harness.faults.plan import Crash, PlannedFault
from gong.harness.loading.jobs import prepare, prepare_replay
from gong.harness.run.launch import launch
from tests.support.harness.disks import need_disks
from tests.support.programs import snapshot_store

pytestmark = pytest.mark.process

GAP = "after `remove state` and before `rename next state`"


@pytest.fixture(autouse=True)
def _can_mount():
    need_disks()


class Client:
    def __init__(self, node):
        self._server = ServerProxy(f"http://{node.address()}")

    def get(self, key):
        return self._server.get(key)

    def put(self, key, value):
        self._server.put(key, value)


class Atomic(gong.System):
    nodes, mode, value_bytes_max = 1, "atomic", 100

    def command(self, node):
        return [sys.executable, "-I", snapshot_store.__file__, node.host, node.port(), self.mode]

    def client(self, node):
        return Client(node)


class WithGap(Atomic):
    mode = "gap"


def run(system, out, plan=None, **changes):
    options = {"faults": "crash-points", "time_limit_s": 8, "rate": 40, "clients": 2, "out": out}
    return launch(prepare({**options, **changes, "system": f"{__file__}:{system}"}, plan=plan))


def run_aimed(system, out, fault):
    return run(system, out, faults=fault, time_limit_s=3, fault_interval_s=1)


def test_a_correct_store_passes_and_its_replay_has_the_points_that_were_tried(tmp_path):
    finished = run("Atomic", tmp_path)
    finished.assert_passed()
    tried = {each["point"] for each in finished.result["crash_points"]["points"] if each["tried"]}
    assert any(point.endswith("during recovery") for point in tried)
    plan = prepare_replay(finished.path, {}).plan
    assert {step.at.point for fault in plan for step in fault.steps} == tried
    assert {name.partition("crash point: ")[2] for name in finished.result["tried"]} == tried


def test_a_replay_repeats_a_crash_that_came_a_few_changes_after_a_recovery(tmp_path):
    crashes = (Crash(point=GAP, how="kill"), Crash(point=GAP, how="kill", changes_since_recovery=4))
    plan = (PlannedFault(kind="crash-points", start_s=1, length_s=0.1, crashes=crashes),)
    tried = run("WithGap", tmp_path, plan).result["tried"]
    assert tried == [f"crash point: {GAP}"] * 2 + [f"kill at crash point: {GAP}"] * 2


def test_a_stored_point_is_hit_and_the_finding_names_it(tmp_path):
    crashes = (Crash(point=GAP, how="kill"),)
    plan = (PlannedFault(kind="crash-points", start_s=2, length_s=0.1, crashes=crashes),)
    result = run("WithGap", tmp_path, plan).result
    assert result["outcome"] == "failed", json.dumps(result)
    assert f"kill {GAP}" in result["counterexample"]["explanation"]
    assert any(f"kill {GAP}" in note for note in result["notes"])
    plan = prepare_replay(Path(result["run"]), {}).plan
    size = {"faults": msgspec.to_builtins(plan), "clients": 2, "time_limit_s": 8}
    search = dict.fromkeys(["reproduced", "attempts", "failures", "measured"], 1)
    shrunk = {"anomaly": "", "original": size, "smallest": size, "stopped_by": None, "replay": ""}
    assert f"kill at the crash point {GAP}" in summary(search | shrunk)


@pytest.mark.parametrize(("fault", "how"), [("kill", "kill"), ("power-cut", "power cut")])
def test_a_crash_can_be_aimed_at_one_point(tmp_path, fault, how):
    finished = run_aimed("WithGap", tmp_path, f"{fault}@point:after `remove .*`$")
    plan = prepare_replay(finished.path, {}).plan
    assert {(s.options["how"], s.at.point) for each in plan for s in each.steps} == {(how, GAP)}


def test_a_disk_error_can_be_aimed_at_one_point(tmp_path):
    finished = run_aimed("Atomic", tmp_path, "disk-sync-error@point:after `rename next state`")
    failures = (finished.path / "disks.log").read_text().splitlines()
    assert failures
    assert all("affected fsync ." in line for line in failures), "it follows the sync of `next`"


@pytest.mark.parametrize("fault", ["kill", "disk-full"])
def test_a_pattern_that_matches_no_point_makes_the_run_undecided(tmp_path, fault):
    result = run_aimed("Atomic", tmp_path, f"{fault}@point:{GAP}").result
    assert result["outcome"] == "undecided"
    assert "no crash point matched" in result["reason"]
    assert result["crash_points"]["seen"]


class Evict(gong.Fault):
    def inject(self, cluster, _random):
        cluster.kill(*cluster.targets)


def test_a_users_fault_acts_while_the_server_is_held_at_a_point(tmp_path):
    faults = [gong.When(Evict(), point=GAP, length_s=0.1)]
    test = gong.Test(WithGap, faults=faults, time_limit_s=3, rate=40, clients=2)
    result = launch(prepare({"out": tmp_path, "fault_interval_s": 3}, test=test)).result
    assert result["outcome"] == "failed"
    assert result["coverage"][0]["moment"] == GAP


async def test_an_adapters_own_writes_are_not_crash_points(tmp_path):
    async with open_disks({1: tmp_path / "n1"}, tmp_path / "log") as disks:
        await disks[1].aim([], is_inverted=True)
        (tmp_path / "n1" / "config").write_text("port 1")
        assert not await disks[1].crash_points()
