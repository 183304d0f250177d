"""The example of docs/histories/thread-safe-class.md finds its race."""

from tests.support.history.examples import example


def test_the_naive_counter_has_a_race_and_the_locked_one_has_none() -> None:
    module = example("shared_counter")
    race = module.find_race(module.NaiveCounter, module.ROUNDS)
    assert race is not None
    assert "read returned" in race.counterexample.explanation
    assert module.find_race(module.LockedCounter, 3) is None
