"""A model is not blamed for failing in a state that the guided search merely guessed."""

from gong.checker import ILLEGAL, Model
from gong.checker.budget import Budget, Meter
from gong.checker.linearizability.search.causes import explain
from gong.checker.linearizability.search.guided import guide_of
from gong.checker.linearizability.search.lowering import lower
from gong.checker.linearizability.search.prepare import prepare
from gong.checker.linearizability.search.wing_gong import search
from tests.support.strategies import operation


class Stock(Model):
    """The result of `items` looks like a state, but is not one."""

    name = "stock"
    initial = (("bolts", 4), ("nuts", 7))

    def step(self, state, action):
        counts = dict(state)
        result = list(counts) if action.f == "items" else counts[action.value]
        return state if action.output == result else ILLEGAL


def test_an_explanation_does_not_step_from_a_guess():
    history = [
        operation(0, "items", None, ["bolts", "nuts"], call=0, return_=1),
        operation(1, "count", "nuts", 8, call=2, return_=3),
    ]
    problem = prepare(history, Stock())
    assert guide_of(problem.table, lower(problem)) is None
    assert explain(problem, search(problem, Meter(Budget()))).counterexample.operation == 1
