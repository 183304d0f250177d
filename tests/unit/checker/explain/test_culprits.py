"""An explanation names the operation that caused a violation, not one that merely came later."""

import pytest

from gong.checker import (
    ILLEGAL,
    UNKNOWN,
    Model,
    NotLinearizable,
    check,
    find_model,
)
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from tests.support.strategies import timeline


class Basket(Model):
    """A user's set, of which the shrinker knows nothing."""

    name = "basket"
    initial = frozenset[str]()

    def step(self, state, action):
        if action.f == "add":
            return state | {action.value}
        return state if action.output in (UNKNOWN, action.value in state) else ILLEGAL


ADDS = (("add", "apple", None, 1, 2), ("add", "pear", None, 3, 4), ("add", "pear", None, 5, 6))


@pytest.mark.parametrize("engine", ["auto", "reference"])
@pytest.mark.parametrize("last", [("contains", "apple", False), ("read", None, ["pear"])])
def test_a_set_whose_adds_return_nothing_is_shrunk_to_the_missed_element(engine, last):
    history, model = timeline(*ADDS, (*last, 7, 8)), find_model("set")
    verdict = check(history, model, engine=engine)
    assert isinstance(verdict, NotLinearizable)
    assert verdict.counterexample.operations == (0, 3)
    assert 'add "apple"' in verdict.counterexample.explanation
    assert verify(history, certify(history, verdict, model="set"), model) is None


@pytest.mark.parametrize("engine", ["auto", "reference"])
def test_the_search_blames_the_operation_that_made_the_result_impossible(engine):
    verdict = check(timeline(*ADDS, ("contains", "apple", False, 7, 8)), Basket(), engine=engine)
    assert isinstance(verdict, NotLinearizable)
    assert 'add "apple"' in verdict.counterexample.explanation
    assert 'add "pear"' not in verdict.counterexample.explanation
