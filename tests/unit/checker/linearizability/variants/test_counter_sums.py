"""An add to a counter may return the sum after it or the sum before it."""

import random

import pytest

from gong.checker import CONSISTENCIES, Undecided, find_model, lint
from gong.checker.formal import check
from gong.history import Call, History, Operation, record
from tests.support.strategies import operation, timeline

COUNTER = find_model("counter")


def increments(*answers: object, start: int = 0) -> list[Operation]:
    return timeline(*(("add", 1, n, 2 * i, 2 * i + 1) for i, n in enumerate(answers, start)))


@pytest.mark.medium
@pytest.mark.parametrize("engine", ["auto", "native", "reference"])
@pytest.mark.parametrize("consistency", CONSISTENCIES)
def test_adds_that_return_the_old_or_the_new_sum_are_checked(engine: str, consistency: str) -> None:
    def kind(*answers: object) -> str:
        verdict = check(
            increments(*answers), COUNTER, initial=6, engine=engine, consistency=consistency
        )
        return verdict.kind

    assert kind(7, 8, 9) == "linearizable"
    assert kind(6, 7, 8) == "linearizable"
    assert kind(7, None, 9) == "linearizable"
    assert kind(7, 8, 8) == "undecided"
    assert kind(200, 200, 200) == "undecided"


def test_the_reason_names_the_answer_that_fits_nowhere() -> None:
    verdict = check(increments(1, 2, 2), COUNTER)
    assert isinstance(verdict, Undecided)
    assert "add 1 started and returned 2 (process 2, operation 2)" in verdict.reason
    assert "omit them if they mean something else" in verdict.reason


def test_a_read_that_is_wrong_is_a_violation_whatever_adds_answer() -> None:
    history = [*increments(1, 2, 3), operation(3, "read", None, 2, call=10, return_=11)]
    assert check(history, COUNTER).kind == "not-linearizable"


def test_checked_results_are_not_reported_as_unused() -> None:
    assert lint(History(operations=increments(1, 2, 3)), COUNTER) == []
    assert "it is not checked" in lint(History(operations=increments("OK", "OK")), COUNTER)[0]


class Counter:
    def __init__(self) -> None:
        self.value = 0

    def increment(self) -> int:
        self.value += 1
        return self.value


def test_a_python_counter_that_returns_what_it_counted() -> None:
    recording = record(Counter(), {"increment": Call("add", value=lambda: 1)})
    for _ in range(3):
        recording.object.increment()
    assert check(recording, COUNTER)
    lost = record(
        Counter(), {"increment": Call("add", value=lambda: 1, output=lambda n: min(n, 2))}
    )
    for _ in range(3):
        lost.object.increment()
    assert isinstance(check(lost, COUNTER), Undecided)


def test_sums_from_many_clients_are_checked_quickly() -> None:
    """Each answer tells the state, so the search has no choice to make."""
    rng, at, history = random.Random(3), 0, []
    for index in range(2_000):
        amount = rng.choice([1, 2, 5])
        at += amount
        history.append(
            operation(index, "add", amount, at, call=4 * index, return_=4 * (index + 8) + 1)
        )
    assert check(history, COUNTER)
