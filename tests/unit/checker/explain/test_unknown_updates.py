"""An explanation shows the updates with unknown outcomes on which its arithmetic rests."""

import pytest
from msgspec.structs import replace

import gong
from gong.checker.linearizability.user_models.provers.entries.search import EntrySearch
from gong.history import Outcome
from tests.support.strategies import operation


class Counter:
    def __init__(self):
        self.total = 0

    def add(self, amount):
        self.total += amount

    @gong.read_only
    def read(self):
        return self.total


def history_with(result):
    """The second add times out. Each of the others is acknowledged, and their sum is 1009."""
    calls = [("add", n, None) for n in (-1, 100, *[1] * 10, 1000)] + [("read", None, result)]
    history = [operation(n, *one, call=2 * n, return_=2 * n + 1) for n, one in enumerate(calls)]
    history[1] = replace(history[1], outcome=Outcome.UNKNOWN, return_=None)
    return history


@pytest.mark.medium
@pytest.mark.parametrize(
    "model", [gong.model_of(Counter), gong.find_model("counter")], ids=["class", "built-in"]
)
@pytest.mark.parametrize("result", [109, 555])
def test_a_sum_comes_with_its_unknown_update(model, result):
    found = gong.check(history_with(result), model).counterexample
    assert 1 in [step.operation for step in found.timeline]
    assert "which may or may not have taken effect" in found.explanation


class Counters:
    def __init__(self):
        self.totals = {}

    def add(self, name, amount):
        self.totals[name] = min(self.totals.get(name, 0) + amount, 10_000)

    @gong.read_only
    def read(self, name):
        return self.totals.get(name)


def test_so_does_the_content_of_an_entry():
    *adds, read = history_with(555)
    history = [replace(add, value=["ab"[add.index % 2], add.value]) for add in adds]
    history.append(replace(read, value="b"))
    refuted = next(filter(None, EntrySearch(gong.model_of(Counters), history).steps()))
    assert 1 in [step.operation for step in refuted.counterexample.timeline]


def test_an_unknown_update_that_a_lost_write_does_not_need_is_left_out():
    found = gong.check(history_with(9), gong.model_of(Counter)).counterexample
    assert [step.operation for step in found.timeline] == [12, 13]


def test_the_updates_of_a_long_core_are_not_called_irrelevant():
    history = [*history_with(555), operation(14, "read", None, 555, call=28, return_=29)]
    found = gong.check(history, gong.model_of(Counter)).counterexample
    assert "does not depend on them" not in found.explanation
