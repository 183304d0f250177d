"""A verdict where a test asks for it: `assert check(…)`, `verdict.kind == "…"`, `assert_linearizable`."""

import inspect
import json
import pickle  # noqa: TID251 - as pools of processes pass errors on

import pytest

from gong.checker import (
    Budget,
    ConsistencyError,
    Linearizable,
    StreamingVerdict,
    Undecided,
    UndecidedError,
    VerdictKind,
    assert_linearizable,
    check,
    find_model,
)
from tests.support.strategies import timeline

REGISTER = find_model("register")
GOOD = timeline(("write", 1, None, 0, 1), ("read", None, 1, 2, 3))
BROKEN = timeline(("write", 1, None, 0, 1), ("read", None, 2, 2, 3))
OUT_OF_TIME = Budget(time_limit_s=0)


def test_a_verdict_is_truthy_when_the_guarantee_holds() -> None:
    assert check(GOOD, REGISTER)
    assert not check(BROKEN, REGISTER)


def test_an_undecided_verdict_is_neither_true_nor_false() -> None:
    verdict = check(GOOD, REGISTER, budget=OUT_OF_TIME)
    assert isinstance(verdict, Undecided)
    with pytest.raises(UndecidedError, match="undecided: the time limit of 0 s was reached"):
        bool(verdict)


def test_the_verdict_of_a_stream_is_true_in_the_same_way() -> None:
    assert StreamingVerdict(kind=VerdictKind.LINEARIZABLE)
    assert not StreamingVerdict(kind=VerdictKind.NOT_LINEARIZABLE)
    with pytest.raises(UndecidedError, match="too many orders"):
        bool(StreamingVerdict(kind=VerdictKind.UNDECIDED, reason="too many orders"))


def test_the_kind_of_a_verdict_is_its_name() -> None:
    verdict = check(BROKEN, REGISTER)
    assert verdict.kind == "not-linearizable"
    assert verdict.kind is VerdictKind.NOT_LINEARIZABLE
    assert verdict.kind.value == "not-linearizable"
    assert {"not-linearizable": 1}[verdict.kind] == 1
    assert json.dumps(verdict.kind) == '"not-linearizable"'
    assert VerdictKind("undecided").name == "UNDECIDED"


def test_an_assertion_fails_with_the_explanation() -> None:
    assert isinstance(assert_linearizable(GOOD, REGISTER), Linearizable)
    with pytest.raises(
        AssertionError, match=r"^not linearizable: Read of a value never written: 2 "
    ):
        assert_linearizable(BROKEN, REGISTER)
    with pytest.raises(AssertionError, match=r"^not sequential: Read of a value never written"):
        assert_linearizable(BROKEN, REGISTER, consistency="sequential")


def test_an_assertion_fails_with_the_reason_when_the_verdict_is_undecided() -> None:
    with pytest.raises(
        AssertionError, match=r"^undecided whether linearizable: the time limit of 0"
    ):
        assert_linearizable(GOOD, REGISTER, budget=OUT_OF_TIME)


def test_the_assertion_takes_what_check_takes() -> None:
    expected = inspect.signature(check).parameters
    assert inspect.signature(assert_linearizable).parameters == expected


def test_the_error_carries_the_evidence_but_not_to_other_processes() -> None:
    with pytest.raises(ConsistencyError) as caught:
        assert_linearizable(iter(BROKEN), REGISTER)
    assert caught.value.history == list(BROKEN)
    assert caught.value.model is REGISTER
    assert caught.value.verdict.kind == "not-linearizable"
    copied = pickle.loads(pickle.dumps(caught.value))
    assert (type(copied), str(copied)) == (AssertionError, str(caught.value))
