"""The reports of etcd's robustness tests are read from their directory, and checked as `mvcc-kv`."""

import json

import pytest

import gong
from gong.harness.cli.files import HistoryFile
from gong.history import HistoryError

LONG, HASH = "a value of more than twenty bytes", 684236440


def put(key, value, revision, *, lease=0, failure=False, **condition):
    step = {
        "Type": "put-operation",
        "Put": {"Key": key, "Value": {"Value": value}, "LeaseID": lease},
    }
    txn = {
        "Conditions": [{"Key": key, **condition}] if condition else None,
        "OperationsOnSuccess": [step],
    }
    result = {
        "Txn": {"Failure": failure, "Results": [] if failure else [{"KVs": None}]},
        "Revision": revision,
    }
    return {"Type": "txn", "LeaseGrant": None, "Txn": txn}, result if revision else {
        "Error": "deadline exceeded"
    }


def read(revision, *rows, **options):
    found = [{"Key": key, "Value": value, "ModRevision": made} for key, value, made in rows]
    request = {"Type": "range", "Range": {"Start": "a", "End": "\0", **options}}
    return request, {"Range": {"KVs": found, "Count": len(rows)}, "Revision": revision}


def revoke(revision):
    return {"Type": "leaseRevoke", "LeaseRevoke": {"LeaseID": 7}}, {"Revision": revision}


@pytest.fixture
def check(tmp_path):
    def call(*operations, events=()):
        (client := tmp_path / "client-1").mkdir(exist_ok=True)
        records = [
            {
                "ClientId": 0,
                "Input": request,
                "Call": 2 * n,
                "Output": response,
                "Return": 2 * n + 1,
            }
            for n, (request, response) in enumerate(operations)
        ]
        (client / "operations.json").write_text("\n".join(json.dumps(r, indent=2) for r in records))
        request = {"Key": "", "Revision": 1, "WithPrefix": True}
        watch = {
            "Request": request,
            "Responses": [{"Events": events, "Time": 99}, {"Error": "EOF", "Time": 99}],
        }
        (client / "watch.json").write_text(json.dumps(watch))
        history = gong.load(HistoryFile().convert(tmp_path, None, None))
        model = gong.find_model(history.header["model"])
        return gong.check(history, model, consistency=history.header["consistency"])

    return call


def test_a_correct_report_passes_and_says_what_was_left_out(check, tmp_path):
    assert check(
        put("a", "1", 2, lease=7),
        put("b", "2", 3, lease=7),
        put("b", LONG, None, ExpectedRevision=3),
        put("b", "4", 4, ExpectedRevision=3, failure=True),
        put("b", "5", 4, ExpectedVersion=1, failure=True),
        revoke(5),
        revoke(5),
        ({"Type": "compact"}, {"Revision": -1}),
        read(5, ("b", {"Hash": HASH}, 4)),
        read(5, ("a", {}, 2), Revision=2, KeysOnly=True),
    )
    assert "version of a key (1), compactions (1)" in gong.load(tmp_path).warnings[0]


@pytest.mark.parametrize(
    ("operations", "words"),
    [
        ([put("a", "2", 3, ExpectedRevision=0)], "its condition was false"),
        (
            [put("a", "2", None, ExpectedRevision=0), read(3, ("a", {"Value": "2"}, 3))],
            "its condition was false",
        ),
        ([put("a", "2", 2, ExpectedRevision=2, failure=True)], "its condition was true"),
        (
            [put("a", "2", 2, ExpectedRevision=0, failure=True), read(3, ("a", {"Value": "2"}, 3))],
            "reported that its condition failed",
        ),
        ([revoke(3), read(3, ("a", {"Value": "1"}, 2))], "a row that had been deleted"),
        ([put("a", "2", 3), revoke(4)], "Skipped revision"),
        ([read(1)], "(process client-1/operations, line 1)"),
    ],
)
def test_a_violation_is_explained(check, operations, words):
    assert words in check(put("a", "1", 2, lease=7), *operations).counterexample.explanation


def test_a_watch_that_ended_with_an_error_is_checked(check):
    event = {"Type": "put-operation", "Key": "b", "Value": {"Value": "2"}, "Revision": 3}
    assert (
        check(put("a", "1", 2), put("b", "2", 3), events=[event]).counterexample.anomaly
        == "missed event"
    )


def test_an_unknown_request_or_a_part_of_a_report_is_refused(check, tmp_path):
    with pytest.raises(HistoryError, match=r"operations.json.*unknown field `CountOnly`"):
        check(put("a", "1", 2), read(2, CountOnly=True))
    path = tmp_path / "client-1/operations.json"
    with pytest.raises(HistoryError, match="pass the report's directory"):
        gong.load(path)
    path.write_text(path.read_text()[:50])
    with pytest.raises(HistoryError, match="expected a complete JSON object"):
        gong.load(tmp_path)
