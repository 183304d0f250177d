"""An explanation names its anomaly, lists its operations, and says which part of the history it is true of."""

import json
import re
from typing import get_args

import pytest
from msgspec import structs

import gong
from gong.checker import Anomaly, find_model
from gong.checker.explain.findings import (
    Finding,
    Incompatible,
    InvalidPrefix,
    NeverAppended,
    NoLinearizationPoint,
    NoStateAllows,
    OnlyInitialState,
    Scope,
    WronglyRefused,
    mention,
)
from gong.checker.explain.wording import explanation_of
from gong.checker.explain.wording.compose import wording_of
from gong.checker.explain.wording.phrases import unworded
from gong.history.positions import Position
from tests.support.paths import ROOT
from tests.support.strategies import operation

LIST, REGISTER = find_model("append-list"), find_model("register")

WRITE = mention(operation(0, "write", 1, call=0, return_=1), REGISTER)
READ = mention(operation(1, "read", None, 7, call=2, return_=3), REGISTER)

LEFT_OUT = "Other operations are left out, because the violation does not depend on them."


def explanation_text(finding, *args, **kwargs):
    return str(explanation_of(finding, *args, **kwargs))


def test_every_kind_of_finding_has_an_explanation() -> None:
    assert [kind for kind in get_args(Finding) if wording_of(kind) is unworded] == []


def test_the_manual_defines_exactly_the_anomalies() -> None:
    glossary = (ROOT / "docs" / "concepts.md").read_text()
    section = next(part for part in glossary.split("\n## ") if "| stale read |" in part)
    assert re.findall(r"^\| ([a-z][^|]*?) \|", section, re.MULTILINE) == list(Anomaly)


def test_a_reason_says_which_operations_were_examined() -> None:
    read = mention(operation(1, "read", None, [7], call=2, return_=3), LIST, there=(7,))
    found = NeverAppended(read, 7)
    words = (
        "Read of a value never written: 7 was found, but it was never appended.\n"
        "  1. A read returned a result that contains 7 (process 1, operation 1).\n"
        "No operation appended 7. Operations that were recorded as failed do not count."
    )
    assert explanation_text(found) == words
    assert explanation_text(found, "x") == words.replace("written:", 'written on key "x":')
    assert (
        explanation_text(found, scope=Scope(elements=(7,))) == f"{words} Only 7 is considered here."
    )
    assert explanation_text(found, scope=Scope(is_part=True)) == f"{words} {LEFT_OUT}"
    assert "added earlier count as part of the initial state" in explanation_text(
        found, scope=Scope(is_settled=True)
    )


def test_the_operation_that_a_part_starts_from_is_a_step() -> None:
    found = NoLinearizationPoint(READ, (1,), origin=NoStateAllows())
    assert explanation_text(found, scope=Scope(is_part=True, since=WRITE)).splitlines()[1:] == [
        "  1. write 1 completed (process 0, operation 0).",
        "  2. Then a read started and returned 7 (process 1, operation 1).",
        (
            "When step 2 completed, the value could only be 1. No earlier state allows this result "
            f"either. The history is considered from step 1 on. {LEFT_OUT}"
        ),
    ]
    assert "at the start, when the value was 7" in explanation_text(
        NoLinearizationPoint(READ, (1,), origin=OnlyInitialState(7, None))
    )


def test_a_finding_that_may_not_name_the_first_culprit_says_so() -> None:
    assert explanation_text(InvalidPrefix(READ), "x").startswith(
        'No valid order on key "x": no order explains all'
    )
    assert explanation_text(InvalidPrefix(READ)).endswith("may be an earlier one.")
    assert "There was no time" in explanation_text(InvalidPrefix(READ, is_brief=True))


def test_steps_give_overlap_outcome_node_and_place() -> None:
    operations = [
        structs.replace(operation(0, "write", 1, call=0, return_=5), node="n1", line=2),
        structs.replace(operation(1, "write", 2, call=1, return_=None), line=Position(3, 40)),
        structs.replace(operation(2, "read", None, 3, call=6, return_=7), node="n2"),
    ]
    details = explanation_of(
        Incompatible(tuple(mention(o, REGISTER) for o in reversed(operations)))
    )
    assert [step.text for step in details.steps] == [
        "write 1 started and later completed (process 0, node n1, line 2).",
        (
            "While step 1 was in flight, write 2 started, and its outcome is unknown (process 1, "
            "line 3, column 40)."
        ),
        "Then a read started and returned 3 (process 2, node n2, operation 2).",
    ]
    assert [(s.operation, s.node, s.line) for s in details.steps] == [
        (0, "n1", 2),
        (1, None, 3),
        (2, "n2", None),
    ]


def test_a_lost_delete_is_called_a_delete() -> None:
    model = find_model("kv")
    delete = mention(operation(0, "delete", None, call=0, return_=1), model)
    cas = mention(operation(1, "cas", [None, "a"], False, call=2, return_=3), model)
    assert "the delete was acknowledged" in explanation_text(WronglyRefused(cas, delete))


@pytest.mark.parametrize(
    ("f", "phrase"),
    [("read", "A read"), ("acquire", "An acquire"), ("balances", "A call to balances")],
)
def test_a_step_is_grammatical_for_any_name_of_an_operation(tmp_path, f, phrase):
    class Zero(gong.Model):
        name, operations, initial = "zero", (f,), 0

        def step(self, state, action):
            return state if action.output in (0, gong.UNKNOWN) else gong.ILLEGAL

    event = {"process": 1, "f": f, "output": 1, "call_ns": 1, "return_ns": 2}
    (path := tmp_path / "history.jsonl").write_text(json.dumps(event))
    assert f"1. {phrase} returned 1" in str(
        gong.check(gong.load(path), Zero()).counterexample.explanation
    )
