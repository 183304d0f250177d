"""A time limit is kept by the clock, however slow a user's model is: all but the step in progress ends."""

import time

import pytest

from gong.checker import (
    ILLEGAL,
    UNKNOWN,
    Action,
    Budget,
    Linearizable,
    Model,
    NotLinearizable,
    State,
    Undecided,
    cut_down,
    pipeline,
    with_weaker_orders,
)
from gong.checker.formal import check
from gong.history import Operation
from tests.support.strategies import timeline

STEP_S = 0.02
LIMIT_S = 0.1


class Slow(Model):
    """A register that takes its time, and notes when it is asked."""

    name = "slow"

    def __init__(self) -> None:
        self.asked: list[float] = []

    def step(self, state: State, action: Action) -> State:
        self.asked.append(time.monotonic())
        time.sleep(STEP_S)
        if action.f == "write":
            return action.value
        return state if action.output in (state, UNKNOWN) else ILLEGAL

    def steps_after(self, end: float) -> int:
        return sum(asked > end for asked in self.asked)


def history(last: int) -> list[Operation]:
    """Six writes at once, six reads after them, and one more read."""
    return timeline(
        *(("write", n, None, n, 20 + n) for n in range(6)),
        *(("read", None, n % 2, 40 + 2 * n, 41 + 2 * n) for n in range(6)),
        ("read", None, last, 60, 61),
    )


@pytest.mark.parametrize("engine", ["native", "reference"])
@pytest.mark.parametrize("consistency", ["linearizable", "sequential", "mdl"])
@pytest.mark.parametrize("partitioned", [True, False])
def test_a_slow_model_is_not_called_after_the_time_limit(
    engine: str, consistency: str, partitioned: bool
) -> None:
    model = Slow()
    verdict = check(
        history(5), model, engine=engine, consistency=consistency, partitioned=partitioned,
        budget=Budget(time_limit_s=LIMIT_S),
    )  # fmt: skip
    assert isinstance(verdict, Undecided)
    assert "time limit" in verdict.reason
    # The limit begins after the imports, and so at the latest with the first step.
    assert model.steps_after(model.asked[0] + LIMIT_S + 0.005) <= 1


def test_an_order_that_there_was_no_time_to_replay_proves_nothing(monkeypatch) -> None:
    # Only the model's steps take time, so that a busy machine cannot move the limit.
    slept = [time.monotonic()]
    monkeypatch.setattr(time, "sleep", slept.append)
    monkeypatch.setattr(time, "monotonic", lambda: sum(slept))
    model = Slow()
    begun = time.monotonic()
    writes = timeline(*(("write", n, None, 2 * n, 2 * n + 1) for n in range(4)))
    only_search = pipeline.Options(distrusts_model=False)
    verdict = pipeline.run(writes, model, Budget(), only_search)
    assert isinstance(verdict, Linearizable)
    whole = time.monotonic() - begun
    model = Slow()
    end = time.monotonic() + 0.7 * whole
    verdict = pipeline.run(writes, model, Budget(time_limit_s=0.7 * whole), only_search)
    assert isinstance(verdict, Undecided)
    assert verdict.reason.endswith("while the order that was found was replayed")
    assert model.steps_after(end + 0.005) <= 1


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["native", "reference"])
def test_a_violation_stands_when_there_is_no_time_to_explain_it_further(engine: str) -> None:
    """What comes after the verdict keeps to the limit as well, and loses nothing."""
    broken = timeline(*(("write", n, None, 2 * n, 2 * n + 1) for n in range(4)),
                      ("read", None, 0, 8, 9))  # fmt: skip
    model = Slow()
    verdict = check(broken, model, engine=engine, shrink=False)
    assert isinstance(verdict, NotLinearizable)
    assert "returned 0 (process 4, operation 4)" in verdict.counterexample.explanation
    for after in (cut_down, with_weaker_orders):
        model = Slow()
        end = time.monotonic() + LIMIT_S
        told = after(broken, verdict, model, budget=Budget(time_limit_s=LIMIT_S))
        assert isinstance(told, NotLinearizable)
        assert model.steps_after(end + 0.005) <= 1
