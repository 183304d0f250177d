"""An undecided verdict says which keys are hard, where, and what is known about the rest."""

import json

import pytest

from gong.checker import ILLEGAL, UNKNOWN, Budget, Model, Undecided, check
from gong.checker.limits import LimitReached
from gong.checker.linearizability.search.lowering import native_search
from gong.harness.cli.verdict_text import in_words
from gong.harness.formatting.verdict_json import as_json
from tests.support.strategies import operation


class Exhausting(Model):
    """A register that reaches a limit whenever it is asked about a read of 99."""

    name, operations = "exhausting", ("write", "read")

    def step(self, state, action):
        if action.output == 99:
            raise LimitReached("the time limit of 1 s was reached")
        if action.f == "write":
            return action.value
        return state if action.output in (state, UNKNOWN) else ILLEGAL


def history():
    rows = [("write", 1, None, key, 2 * n, 2 * n + 1) for n, key in enumerate("abc")]
    rows += [("write", n, None, "b", 10 + n, None) for n in range(9)]
    rows += [("read", None, 99, "b", 30, 32), ("write", 5, None, "b", 31, 33)]
    return [
        operation(n, f, value, output, key=key, call=call, return_=end, line=n + 1)
        for n, (f, value, output, key, call, end) in enumerate(rows)
    ]


@pytest.fixture
def verdict() -> Undecided:
    if native_search() is None:
        pytest.skip("no native engine in this build")
    found = check(history(), Exhausting(), budget=Budget(time_limit_s=600))
    assert isinstance(found, Undecided)
    return found


def test_the_terminal_names_the_key_the_place_and_what_to_change(verdict: Undecided) -> None:
    text = in_words(verdict, "linearizable", 1.0, history())
    assert 'The hard part is on key "b" at line 13' in text
    assert "Other operations in flight: 1. Unknown outcomes so far: 9." in text
    assert "The other 2 keys are linearizable." in text
    assert "Leave fewer outcomes unknown" in text
    assert "fewer clients" not in text


def test_the_json_has_the_same_facts(verdict: Undecided) -> None:
    hard = json.loads(json.dumps(as_json(verdict)))
    assert hard["linearizable_keys"] == 2
    (one,) = hard["hard_keys"]
    assert (one["key"], one["operations"]) == ("b", 12)
    assert (one["span"]["operation"], one["span"]["is_ordered_before"]) == (12, True)


def test_nothing_is_claimed_if_the_keys_were_not_checked() -> None:
    verdict = check(history(), Exhausting(), budget=Budget(time_limit_s=0))
    assert isinstance(verdict, Undecided)
    assert "linearizable" not in verdict.explanation
