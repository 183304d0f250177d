"""The files of every release are read in today's form."""

import json

import pytest

from gong.harness.files.upgrade import read_description, upgraded_result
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
