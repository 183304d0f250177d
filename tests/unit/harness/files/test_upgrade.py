"""The files of every release are read in today's form."""

import json

import pytest

from gong.harness.faults.plan import CallFault, Crash, PlannedFault
from gong.harness.files.upgrade import read_description, upgraded_result
from gong.harness.run.checks.evidence import operation_check
from gong.harness.run.result import RunResult
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.search.stored import read_failures
from tests.support.harness.ended_runs import STALE, judged

OLD_ANOMALY = {
    "name": "G1c",
    "meaning": "circular information flow",
    "transactions": [{}, {}],
    "explanation": "G1c (circular information flow): T1 precedes itself.\n  T1\n  T2\nT1 read T2.",
}


def kinds_and_texts(stored):
    return [(each["level"], each["kind"], each["text"]) for each in stored["findings"]]


@pytest.mark.medium
def test_a_result_of_today_stays_as_it_is(tmp_path):
    for result in (judged(tmp_path), judged(tmp_path, last_read=STALE)):
        assert upgraded_result(result) == result


@pytest.mark.parametrize(
    ("verdict", "reason", "outcome"),
    [
        ("linearizable", None, "passed"),
        ("linearizable", "n1 exited", "failed"),
        ("not-linearizable", None, "failed"),
        ("undecided", "too quiet", "undecided"),
        ("undecided", "stuck: n1 did not serve", "failed"),
    ],
)
def test_the_first_release_had_no_outcome(verdict, reason, outcome):
    assert upgraded_result({"verdict": verdict, "reason": reason})["outcome"] == outcome


def test_texts_become_findings_once():
    stored = {"outcome": "failed", "reason": "stuck: n1", "warnings": ["slow"], "notes": ["cut"]}
    upgraded = upgraded_result(stored)
    assert kinds_and_texts(upgraded) == [
        ("failure", "stuck", "stuck: n1"),
        ("warning", "remark", "slow"),
        ("note", "remark", "cut"),
    ]
    assert upgraded_result(upgraded) == upgraded
    assert "findings" not in stored


def test_the_note_of_a_search_is_not_added_again_with_its_runs():
    found = {"level": "note", "kind": "hint", "text": "slow", "runs": 2}
    stored = {"outcome": "passed", "findings": [found], "notes": ["in 2 runs, such as a: slow"]}
    assert upgraded_result(stored) == stored


def test_errors_get_a_label_and_anomalies_a_summary_and_turns_are_dropped():
    upgraded = upgraded_result(
        {
            "outcome": "passed",
            "errors": [{"message": "refused"}],
            "anomalies": [OLD_ANOMALY],
            "choices": {"clients: 4": True, "clients out of turn: 4": True},
        }
    )
    assert upgraded["errors"] == [{"message": "refused", "label": "refused"}]
    assert upgraded["anomalies"] == [
        OLD_ANOMALY | {"summary": "T1 precedes itself.", "reason": "T1 read T2."}
    ]
    assert upgraded["choices"] == {"clients: 4": True}


@pytest.mark.parametrize("value", [None, 7, "x", [7], [[7]], {"x": 7}])
@pytest.mark.parametrize("name", ["findings", "errors", "anomalies", "choices", "warnings"])
def test_a_value_of_the_wrong_type_is_left_to_the_caller(name, value):
    stored = {"outcome": "passed", name: value}
    assert upgraded_result(stored) == stored


@pytest.mark.parametrize(("options", "model"), [({}, "posix"), ({"disk_model": "ext4"}, "ext4")])
def test_disks_followed_posix_before_that_was_an_option(tmp_path, options, model):
    (tmp_path / "run.json").write_text(json.dumps({"options": options}))
    assert read_description(tmp_path)["options"]["disk_model"] == model


@pytest.mark.parametrize(("reason", "kind"), [("stuck: n1", "stuck"), ("n1: x", "server exited")])
def test_a_result_without_findings_still_has_its_kind(reason, kind):
    assert RunResult.of(upgraded_result({"outcome": "failed", "reason": reason})).anomaly == kind


def test_a_failed_command_names_its_check_in_a_result_and_in_a_failure_file(tmp_path):
    anomaly, check = "failed command main/finally_sum", operation_check("main/finally_sum")
    result = upgraded_result({"outcome": "failed", "counterexample": {"anomaly": anomaly}})
    assert result["checks"] == {check: "failed"}
    stored = {"version": 1, "test": "shop", "anomaly": anomaly, "options": {}, "steps": []}
    (tmp_path / "failure.json").write_text(json.dumps(stored))
    assert [each.checks for each in read_failures(tmp_path).values()] == [(check,)]


@pytest.mark.parametrize("listed", [{}, {"reached": []}])
def test_the_points_of_a_plan_were_reached_unless_the_result_has_a_list(tmp_path, listed):
    run, times = RunDirectory(tmp_path), {"start_s": 1, "length_s": 1}
    call = CallFault(action="lose-response", call="api → db: COMMIT", at="response")
    crash = Crash(point="after fsync wal", how="kill")
    run.write_plan(
        (
            PlannedFault(kind="crash-points", crashes=(crash,), **times),
            PlannedFault(kind="calls", call=call, **times),
        )
    )
    (tmp_path / "result.json").write_text(json.dumps({"outcome": "passed", **listed}))
    assert run.read_result().reached == ([] if listed else [call.place, crash.place])
    (tmp_path / "plan.json").write_text("{")
    assert run.read_result().outcome == "passed"


@pytest.mark.parametrize(
    ("seeds", "is_shrunk", "is_edited"),
    [([2, 1], False, False), ([1], False, True), ([1], True, False)],
)
def test_a_plan_without_a_checksum_is_compared_with_its_copy(tmp_path, seeds, is_shrunk, is_edited):
    def faults(seeds):
        return [{"kind": "kill", "start_s": 1, "length_s": 1, "seed": seed} for seed in seeds]

    run = RunDirectory(tmp_path)
    run.virtual_inputs.parent.mkdir()
    run.virtual_inputs.write_text(json.dumps({"plan": faults([1, 2])}))
    (tmp_path / "plan.json").write_text(json.dumps({"faults": faults(seeds)}))
    if is_shrunk:
        run.virtual_inputs.with_name("changes.json").write_text("{}")
    assert run.has_edited_plan() == is_edited
