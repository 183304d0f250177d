"""A pass that rests on little evidence comes with a warning, whichever guarantee was checked."""

import json

import pytest

from tests.support.command_line import caller


@pytest.fixture
def warnings(capsys, tmp_path):
    def check(model, consistency, *operations):
        events = [
            {"type": kind, "process": process, "f": f, "value": value}
            for process, (outcome, f, value) in enumerate(operations)
            for kind in ("invoke", outcome)
        ]
        path = tmp_path / "history.jsonl"
        path.write_text("".join(f"{json.dumps(event)}\n" for event in events))
        code, out, err = caller(capsys)(
            "check", path, "--model", model, "--consistency", consistency
        )
        assert code == (2 if "--known-failure" in out else 0)
        return out if code else err

    return check


@pytest.mark.parametrize(
    ("model", "steps", "is_empty"),
    [
        ("rw-register", [["w", "x", 2]], True),
        ("rw-register", [["r", "x", None]], True),
        ("rw-register", [["w", "x", 2], ["r", "x", 2]], True),
        ("rw-register", [["r", "x", 0]], False),
        ("list-append", [["r", "x", []]], True),
        ("list-append", [["append", "x", 2], ["r", "x", [0, 2]]], False),
    ],
)
def test_transactions_that_never_see_each_other_are_undecided(warnings, model, steps, is_empty):
    write = ["w" if model == "rw-register" else "append", "x", 0]
    found = warnings(model, "causal", ("ok", "txn", [write]), ("ok", "txn", steps))
    assert ("no transaction read a value that another one wrote" in found) == is_empty


@pytest.mark.parametrize(
    ("read", "is_suspect"), [(["r", "x", None], True), (["rp", ["=", 5], []], False)]
)
def test_only_null_results_are_suspected_of_being_missing(warnings, read, is_suspect):
    found = warnings("rw-register", "read-committed", ("ok", "txn", [read, ["w", "x", 0]]))
    assert "no transaction read a value" in found
    assert ("Check that the completions" in found) == is_suspect


@pytest.mark.parametrize(
    ("model", "consistency", "update"),
    [("register", "causal", "write"), ("counter-bounds", "within-bounds", "add")],
)
def test_a_pass_says_that_most_operations_failed(warnings, model, consistency, update):
    succeeded = [("ok", update, 1), ("ok", "read", 1)]
    assert not warnings(model, consistency, *succeeded)
    found = warnings(model, consistency, *succeeded, *[("fail", update, 2)] * 3)
    assert "most operations did not succeed (3 failed out of 5)" in found
