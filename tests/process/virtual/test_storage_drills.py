"""The storage drills against real processes in virtual time."""

import json

import msgspec
import pytest

from gong.harness.faults.coverage.crashes import POINT_FAULTS
from gong.harness.faults.coverage.handover import Focus, Handover
from gong.harness.loading.jobs import prepare, prepare_replay
from gong.harness.run.launch import launch
from gong.harness.virtual.supervisor import why_not
from tests.support.harness.disks import need_disks
from tests.support.needed import is_missing
from tests.support.paths import ROOT
from tests.support.programs import compacting_store

pytestmark = pytest.mark.process

STORE = compacting_store.__file__


@pytest.fixture(autouse=True)
def _can_run():
    if problem := why_not():
        is_missing(problem)
    need_disks()


def only(fault, drill="sole-witness"):
    return ",".join([drill, *(f"-{other}" for other in POINT_FAULTS if other != fault)])


def run(out, system, nemesis, *settings, **changes):
    options = {
        "system": system if ":" in system else f"{STORE}:{system}",
        "faults": nemesis,
        "settings": settings,
        "virtual_time": True,
        "seed": 1,
        "rate": 10,
        "time_limit_s": 750,
        "trials": 5,
        "drill_writes": 12,
        "out": out,
    }
    return launch(prepare(options | changes))


def injected(result):
    points = result["crash_points"]["points"]
    return {fault for each in points for fault, tries in each["actions"].items() if tries}


def test_a_correct_store_meets_each_fault_and_passes_and_the_run_repeats(tmp_path):
    finished = run(tmp_path, "Maintained", "sole-witness", trials=9)
    finished.assert_passed()
    assert finished.result["warnings"] == []
    assert injected(finished.result) >= {*POINT_FAULTS} - {"torn-write"}  # its records fit a block
    assert launch(prepare_replay(finished.path, {})).result["replay"] == "identical"


@pytest.mark.parametrize("workload", ["kv", f"{STORE}:own"], ids=["kv", "own"])
def test_a_read_fails_in_a_compaction(tmp_path, workload):
    nemesis = only("disk-read-error")
    result = run(
        tmp_path, "Maintained", nemesis, "bug=ignored-read-error", workload=workload
    ).result
    assert injected(result) == {"disk-read-error"}
    assert "and before `read " in result["counterexample"]["explanation"]


def test_a_node_that_survives_a_disk_error_is_read_before_its_restart(tmp_path):
    result = run(tmp_path, "Maintained", only("disk-read-error"), "bug=forgotten-values").result
    assert result["verdict"] == "not-linearizable"
    assert "disk-read-error" in result["counterexample"]["explanation"]


def test_a_node_crashes_again_after_it_has_appended_to_a_torn_log(tmp_path):
    result = run(
        tmp_path, "Plain", "sole-witness,-kill,-disk-error,-disk-full", "bug=torn-log", trials=14
    ).result
    assert "torn-write" in injected(result)
    assert result["verdict"] == "not-linearizable"


@pytest.mark.parametrize(("trigger", "writes"), [("size", 150), ("timer", 12)])
def test_a_compaction_is_broken_that_needs_much_data_or_idle_minutes(tmp_path, trigger, writes):
    settings = "bug=early-truncation", f"trigger={trigger}"
    nemesis = only("kill", "housekeeping")
    result = run(tmp_path, "Plain", nemesis, *settings, drill_writes=writes).result
    assert result["verdict"] == "not-linearizable"


def test_bulk_writes_reach_a_compaction_whose_loss_shows_after_a_restart(tmp_path):
    settings = "bug=dropped-key", "trigger=size"
    result = run(tmp_path, "Plain", "kill-after-bulk", *settings, trials=1, drill_writes=200).result
    assert result["verdict"] == "not-linearizable"


def test_only_the_victim_is_on_both_sides(tmp_path):
    system = f"{ROOT}/benchmarks/scoreboard/adapter.py:large-record"
    finished = run(tmp_path, system, only("kill"), trials=4)
    assert finished.result["verdict"] == "not-linearizable"
    events = map(json.loads, (finished.path / "history.jsonl").read_text().splitlines())
    values = [each.get("value") or {} for each in events if each.get("process") == "nemesis"]
    writing, crash, *_, reading = (each for each in values if each.get("starts") == 2)
    assert finished.result["injections"] == sum("starts" in each for each in values) > 4
    cut_in_both = {*writing["cut"]} & {*reading["cut"]}
    assert len(cut_in_both) == 2
    assert not any(crash["node"] in link for link in cut_in_both)


def test_a_run_that_takes_over_a_survey_strikes_at_once_and_repeats(tmp_path):
    first = run(tmp_path, "Maintained", "sole-witness", trials=3)
    handover = msgspec.convert(first.result["handover"], Handover)
    second = run(tmp_path, "Maintained", "sole-witness", trials=2, handover=handover)
    second.assert_passed()
    assert '"survey"' in (first.path / "plan.json").read_text()
    assert '"survey"' not in (second.path / "plan.json").read_text()
    assert injected(second.result) - injected(first.result)
    assert launch(prepare_replay(second.path, {})).result["replay"] == "identical"


def test_a_focus_on_maintenance_brings_each_open_kind_of_error_to_it(tmp_path):
    handover = Handover(focus=Focus(method="compact", met=("crash",)))
    finished = run(tmp_path, "Maintained", "sole-witness", trials=4, handover=handover)
    finished.assert_passed()
    errors = dict.fromkeys(["disk-read-error", "disk-write-error", "disk-sync-error"], 1)
    assert finished.result["handover"]["hits"] == {"crash": 0, **errors}
    assert launch(prepare_replay(finished.path, {})).result["replay"] == "identical"


def test_a_focus_on_writes_crashes_the_node_after_each_of_their_file_operations(tmp_path):
    result = run(
        tmp_path, "Plain", "sole-witness", trials=3, handover=Handover(focus=Focus())
    ).result
    hits = result["handover"]["hits"]
    assert {name.split()[0]: count for name, count in hits.items()} == {"write": 1, "fsync": 1}


def test_a_focus_on_writes_also_owes_a_compaction_that_the_survey_has_seen_once(tmp_path):
    changes = {"trials": 2, "drill_writes": 150, "handover": Handover(focus=Focus())}
    result = run(tmp_path, "Plain", "sole-witness", "trigger=size", **changes).result
    assert [name for name in result["handover"]["hits"] if name.startswith("rename ")]
