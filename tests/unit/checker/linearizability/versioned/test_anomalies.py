"""The models whose writes return a result name each anomaly, and refuse results that they cannot use."""

import pytest

import gong
from gong.checker import OperationError
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from tests.support.strategies import operation

A, B = ("put", "a", 1), ("put", "b", 2)


def in_turn(*rows):
    return [
        operation(index, f, value, output, call=2 * index, return_=2 * index + 1)
        for index, (f, value, output) in enumerate(rows)
    ]


@pytest.mark.parametrize(
    ("name", "rows", "anomaly"),
    [
        ("versioned-kv", [A, B, ("get", None, ["a", 1])], "stale read"),
        ("versioned-kv", [A, B, ("get", None, ["a", 1]), ("get", None, ["a", 1])], "lost write"),
        ("versioned-kv", [A, B, ("cas", [1, "c"], 3)], "lost update"),
        ("versioned-kv", [A, ("put", "b", 1)], "duplicate version"),
        ("versioned-kv", [B, A], "reordered writes"),
        ("versioned-kv", [("get", None, ["a", 1]), A], "read from the future"),
        ("versioned-kv", [A, ("get", None, ["a", 2])], "duplicate write"),
        ("revisioned-kv", [A, ("get", None, ["z", 2])], "read of a value never written"),
        ("revisioned-kv", [A, ("cas", [1, "c"], False)], "false mismatch"),
        ("offset-log", [("append", "a", 0), ("append", "b", 0)], "duplicate offset"),
        ("offset-log", [("append", "a", 0), ("append", "b", 2)], "skipped offset"),
        ("offset-log", [("append", "a", 0), ("read", None, [])], "stale read"),
        ("swap-register", [("put", 1, None), ("put", 2, 1), ("put", 3, 1)], "lost update"),
    ],
)
def test_an_anomaly_is_named_and_its_certificate_verifies(name, rows, anomaly):
    history, model = in_turn(*rows), gong.find_model(name)
    verdict = gong.check(history, model)
    assert verdict.counterexample.anomaly == anomaly
    assert verify(history, certify(history, verdict, model=name), model) is None


def test_a_put_that_returns_the_previous_value_is_shown_as_it_was_recorded():
    history = in_turn(("put", 1, None), ("put", 2, 1), ("put", 3, 1))
    explanation = gong.check(history, gong.find_model("swap-register")).counterexample.explanation
    assert "put 3 started and returned the previous value 1" in explanation
    assert "cas" not in explanation


def test_versions_that_start_at_zero_need_an_initial_state():
    history, model = in_turn(("put", "a", 0), ("cas", [0, "b"], 1)), gong.find_model("versioned-kv")
    with pytest.raises(OperationError, match=r"put returned 0, but .* pass --initial"):
        gong.check(history, model)
    assert gong.check(history, model, initial=[None, -1])


def test_a_jepsen_put_whose_response_replaces_its_argument_is_refused(tmp_path):
    def load(f):
        path = tmp_path / f"{f}.edn"
        path.write_text(
            f'{{:process 0, :type :invoke, :f :{f}, :value "a"}}\n'
            f"{{:process 0, :type :ok, :f :{f}, :value 7}}\n"
        )
        return gong.load(path)

    with pytest.raises(OperationError, match="name it :set"):
        gong.check(load("put"), gong.find_model("versioned-kv"))
    assert gong.check(load("set"), gong.find_model("versioned-kv"))
