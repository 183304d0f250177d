"""The explanation for a user's model shows the write that was lost or repeated."""

import re

import pytest

import gong
from gong.checker import Anomaly
from gong.checker.formal import check
from tests.support.checker.classes import STEPPING, Bank, Ids, Scheduler, Stock, served
from tests.support.strategies import operation

MODELS = [
    *((kind, gong.model_of(kind)) for kind in (Bank, Ids, Stock, Scheduler)),
    *((kind, model) for kind, model in STEPPING.items() if kind.__name__ != "Seats"),
]


@pytest.mark.slow
@pytest.mark.parametrize("bug", ["lost", "repeated"])
@pytest.mark.parametrize(("kind", "model"), MODELS, ids=[model.name for _, model in MODELS])
def test_the_write_that_a_bug_has_hit_is_shown(kind, model, bug):
    """Some faults leave no trace in the results, so this takes the first history with a violation."""
    cases = (served(kind, seed, length=60, clients=3, crashes=1, bug=bug) for seed in range(9))
    verdicts = ((check(history, model), hit) for history, hit in cases)
    found, hit = next((verdict.counterexample, hit) for verdict, hit in verdicts if not verdict)
    assert hit in [step.operation for step in found.details.steps], found.explanation
    assert hit in found.operations


def counterexample(kind, *rows):
    history = [
        operation(n, f, value, output, call=2 * n, return_=2 * n + 1)
        for n, (f, value, output) in enumerate(rows)
    ]
    return check(history, gong.model_of(kind)).counterexample


def explained(kind, *rows):
    """Return the anomaly, and the operations that the sentences refer to."""
    found = counterexample(kind, *rows)
    numbers = re.findall(r"[Ss]tep (\d+)", f"{found.details.headline} {found.details.reason}")
    return found.anomaly, sorted({found.timeline[int(n) - 1].operation for n in numbers})


ADDS = [("add", ["a", amount], None) for amount in (1, 10, 100)]


def counts(*values):
    return [("count", "a", value) for value in values]


def test_later_results_tell_a_lost_write_from_a_stale_read():
    assert explained(Stock, *ADDS, *counts(101, 101)) == (Anomaly.LOST_WRITE, [1, 3])
    assert explained(Stock, *ADDS, *counts(101, 111)) == (Anomaly.STALE_READ, [1, 3, 4])


def test_a_repeated_write_and_several_lost_ones_are_named():
    assert explained(Stock, *ADDS, *counts(121, 121)) == (Anomaly.DUPLICATE_WRITE, [1, 3])
    assert explained(Stock, *ADDS, *counts(1, 1)) == (Anomaly.LOST_WRITE, [1, 3])


def test_a_write_that_was_read_and_then_rolled_back_is_named():
    rows = [*ADDS, *counts(111, 11), ("add", ["a", 1000], None), *counts(1011)]
    assert explained(Stock, *rows) == (Anomaly.LOST_WRITE, [2, 4])


@pytest.mark.medium
def test_a_rollback_is_not_blamed_on_its_first_write_alone():
    rows = [("add", ["b", 5], None), *ADDS, *counts(111, 0), ("count", "b", 0)]
    headline = counterexample(Stock, *rows).details.headline
    assert headline.endswith("does not show the effect of step 1 and the next 3 writes.")


def test_no_write_is_blamed_for_a_result_that_none_explains():
    assert explained(Stock, *ADDS, *counts(7))[0] == Anomaly.NO_VALID_ORDER


def test_the_lost_update_may_be_the_last_to_return():
    history = [
        operation(0, "take", 5, 5, call=0, return_=3),
        operation(1, "take", 7, 7, call=1, return_=2),
        operation(2, "take", 1, 8, call=4, return_=5),
    ]
    found = check(history, gong.model_of(Ids)).counterexample
    assert found.details.headline.endswith("step 2 does not show the effect of step 1.")


def test_the_culprit_is_called_a_duplicate_only_if_a_later_result_could_show_that():
    class Stack:
        def __init__(self):
            self.items = []

        def push(self, item):
            self.items.append(item)

        def size(self):
            return len(self.items)

        def pop(self):
            return self.items.pop()

    rows = [("push", 4, None), ("push", 5, None), ("size", None, 2), ("pop", None, 4)]
    assert explained(Stack, *rows)[0] != Anomaly.DUPLICATE_WRITE
    assert explained(Stack, *rows, ("size", None, 0))[0] == Anomaly.DUPLICATE_WRITE
