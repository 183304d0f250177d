"""Gates: a run that proves nothing is told apart from one that does."""

from gong.harness.workloads.validity import (
    too_few_successes,
    too_slow_before,
)
from gong.history import Operation, Outcome


def operation(
    f: str,
    outcome: Outcome = Outcome.OK,
    *,
    at: float = 0.0,
    output: object = None,
    error: str | None = None,
) -> Operation:
    call = round(at * 1e9)
    return Operation(
        index=0,
        process=0,
        f=f,
        outcome=outcome,
        output=output,
        error=error,
        call=call,
        return_=call + 1,
        call_time=call,
        return_time=call + 1,
    )


def test_each_kind_has_to_succeed() -> None:
    done = [
        operation("read"),
        operation("write", Outcome.UNKNOWN),
        operation("write", Outcome.FAILED),
    ]
    assert too_few_successes(done, ("read",)) is None
    reason = too_few_successes(done, ("read", "write"))
    assert reason == "too quiet: no write succeeded, of 2 attempted"


def test_a_refusal_that_the_model_checks_is_a_result() -> None:
    assert too_few_successes([operation("cas", output=False)], ("cas",)) is None


def test_a_fault_has_to_hit_a_busy_system() -> None:
    done = [operation("read", at=second / 10) for second in range(100)]
    assert too_slow_before(done, 5e9, rate=9) is None
    assert too_slow_before(done, None, rate=9) is None
    reason = too_slow_before(done, 5e9, rate=20)
    assert reason is not None
    assert "10.0 operations per second succeeded before the first fault" in reason
    assert too_slow_before(done, 0, rate=1) is not None


def test_the_wait_for_the_first_election_does_not_make_a_system_slow() -> None:
    refused = [operation("read", Outcome.FAILED, at=second) for second in range(12)]
    done = [operation("read", at=12 + second / 5) for second in range(10)]
    assert too_slow_before(refused + done, 14e9, rate=5) is None
    assert "5.0 operations" in too_slow_before(refused + done, 14e9, rate=6)
    assert "0.0 operations" in too_slow_before(refused + done, 11.5e9, rate=1)
