"""No violation rests on the tracer alone. These tests put bugs into it."""

import operator
import random
from dataclasses import dataclass

import pytest

from benchmarks.custom_models.plain_histories import WORKLOADS, history_of
from gong import ILLEGAL, UNKNOWN, Model
from gong.checker import NotLinearizable, Undecided
from gong.checker.budget import Budget, Meter
from gong.checker.formal import check
from gong.checker.linearizability import confirmation
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.models.source import symbols
from gong.checker.support.shrink_steps import Rule, Step
from gong.checker.verifier.certificate import CoreEvidence
from gong.checker.verifier.verify import flaw_of_core
from tests.support.checker.brute_force import exhaustive
from tests.support.checker.turns import hold_back_exhaustive_search
from tests.support.strategies import operation

pytestmark = pytest.mark.skipif(native_search() is None, reason="no native engine in this build")


@dataclass(frozen=True)
class Order:
    name: str
    amount: int


class Orders(Model):
    name, initial = "orders", ()

    def step(self, state, action):
        if action.f == "place":
            return (*state, Order(*action.value))
        expected = [state[0].name, state[0].amount] if state else None
        return state if action.output in (expected, UNKNOWN) else ILLEGAL


def orders(peeked):
    """The order of the calls is not valid, so a walk in that order never finds the peek legal."""
    return [
        operation(0, "place", ["a", 1], None, call=0, return_=2),
        operation(1, "place", ["b", 2], None, call=1, return_=3),
        operation(2, "peek", None, peeked, call=4, return_=5),
    ]


@pytest.fixture
def wrong_trace(monkeypatch):
    """The tracer takes `amount` for a constant."""
    attribute = symbols.Symbol.attribute
    monkeypatch.setattr(
        symbols.Symbol,
        "attribute",
        lambda self, name: "method" if name == "amount" else attribute(self, name),
    )


def flaw_of_part(history):
    steps = Step(rule=Rule.KEY, operation=2), Step(rule=Rule.PART, parts=())
    core = CoreEvidence(
        operations=(0, 1, 2), steps=steps, is_minimal=False, found_by="search", found=(2,),
        explanation="",
    )  # fmt: skip
    return flaw_of_core(history, Orders(), core, 1_000)


def test_the_verifier_confirms_a_true_proof_in_a_part():
    assert flaw_of_part(orders(["b", 1])) is None


@pytest.mark.usefixtures("wrong_trace")
def test_the_verifier_rejects_a_proof_from_a_wrong_trace():
    assert "rules out operation 2, which `step` allows" in flaw_of_part(orders(["b", 2])).reason


@pytest.mark.usefixtures("wrong_trace")
def test_a_search_drops_a_wrong_trace_and_says_so(monkeypatch):
    hold_back_exhaustive_search(monkeypatch, turns=20, then_stops=True)
    verdict = check(orders(["b", 1]), Orders())
    assert verdict.suspicion.obstacle == "what it derives for peek differs from what `step` does"


@pytest.mark.medium
@pytest.mark.parametrize("shrink", [True, False])
def test_a_traced_proof_is_a_violation_only_if_the_verifier_confirms_it(monkeypatch, shrink):
    hold_back_exhaustive_search(monkeypatch, turns=20)
    verdict = check(orders(["b", 1]), Orders(), shrink=shrink)
    assert isinstance(verdict, NotLinearizable)
    assert verdict.is_confirmed
    assert Rule.PART in map(operator.attrgetter("rule"), verdict.counterexample.steps)
    monkeypatch.setattr(confirmation, "CONFIGURATIONS_MAX", 0)
    verdict = check(orders(["b", 1]), Orders(), shrink=shrink)
    assert isinstance(verdict, Undecided)
    assert (verdict.doubt, verdict.suspicion.operation) == ("unconfirmed violation", 2)
    assert "its verifier could not confirm it\nSuspected violation: " in verdict.explanation


def test_an_unconfirmed_proof_names_the_limit_that_the_check_has_reached(monkeypatch):
    hold_back_exhaustive_search(monkeypatch, turns=20)
    history = orders(["b", 1])
    found = check(history, Orders())
    monkeypatch.setattr(confirmation, "CONFIGURATIONS_MAX", 0)
    late = Meter(Budget(time_limit_s=60), deadline=0)
    verdict = confirmation.confirmed(found, None, history, Orders(), late)
    assert verdict.reason.endswith("could not confirm it before the time limit of 60 s was reached")


@pytest.mark.slow
def test_a_proof_in_a_window_with_many_unknown_appends_is_confirmed():
    text = WORKLOADS["text"]
    history = history_of(
        text, random.Random("text"), operations=2000, clients=5, unknown=0.01, is_stale=True
    )
    verdict = check(history, text.model)
    assert verdict.is_confirmed
    assert [step.rule for step in verdict.counterexample.steps[1:3]] == [Rule.PART, Rule.AFTER]


@pytest.mark.slow
def test_merging_unread_parts_changes_no_result_of_the_verifier():
    text, verdicts = WORKLOADS["text"], set()
    steps = Step(rule=Rule.KEY, operation=0), Step(rule=Rule.PART, parts=())
    core = CoreEvidence(
        operations=tuple(range(8)), steps=steps, is_minimal=False, found_by="search", found=(),
        explanation="",
    )  # fmt: skip
    for seed in range(100):
        rng = random.Random(seed)
        history = history_of(text, rng, operations=8, clients=2, unknown=0.3, is_stale=seed % 2)
        verdicts.add(is_valid := exhaustive(history, text.model))
        assert (flaw_of_core(history, text.model, core, 100_000) is not None) == is_valid, seed
    assert verdicts == {False, True}
