"""The histories of the grid are what they claim to be."""

from functools import partial

import pytest

from benchmarks.built_in_models.grid import (
    BRIEF_S,
    Result,
    cells,
    judge,
    judge_apart,
    steadied,
    summary,
)
from benchmarks.built_in_models.grid_histories import OBJECTS, Cell, history_of
from gong.checker import VerdictKind, find_model
from gong.checker.formal import check

pytestmark = pytest.mark.medium


@pytest.mark.parametrize("name", OBJECTS)
@pytest.mark.parametrize("values", ["distinct", "few"])
def test_a_valid_cell_is_linearizable_and_the_same_every_time(name: str, values: str) -> None:
    cell = Cell(name, 4, 60, values, 0.05, "valid")
    history = history_of(cell)
    assert history == history_of(cell)
    assert check(history, find_model(name.partition(" ")[0])).kind is VerdictKind.LINEARIZABLE


def test_a_stale_read_is_found_and_shown() -> None:
    cell = Cell("register", 5, 1_000, "distinct", 0.0, "anomaly")
    assert cell in set(cells())
    (result,) = judge_apart([cell], partial(judge, limit_s=5.0, porcupine=None, shrink=True))
    assert result["verdict"] == "not-linearizable", result
    assert "1, 1 of 1" in summary([result])
    beside = [
        result | {"seconds": 0.01, "porcupine": there}
        for there in (("undecided", 1.0), ("not-linearizable", 0.005), ("linearizable", 0.02))
    ]
    assert "Porcupine decides 2 of 3 cells, and disagrees on 1" in summary(beside)
    assert "at least ten times as fast in 1, and slower in 1" in summary(beside)


@pytest.mark.slow
def test_brief_times_are_medians_and_no_other_verdict_is_lost_among_them() -> None:
    cell = Cell("register", 5, 1_000, "distinct", 0.0, "valid")

    def result(seconds: float, theirs: float, verdict: str = "linearizable") -> Result:
        times = {"seconds": seconds, "porcupine": ("linearizable", theirs)}
        return {**cell._asdict(), "verdict": verdict, **times}

    usual, odd = result(0.001, 0.004), result(0.001, 0.004, "undecided")
    assert steadied(result(0.003, 0.002), lambda _: usual) == usual
    assert steadied(result(0.003, BRIEF_S), lambda _: usual) == result(0.003, BRIEF_S)
    assert steadied(usual, lambda _: odd) == odd
    disputed = usual | {"porcupine": ("not-linearizable", 0.004)}
    assert steadied(usual, lambda _: disputed) == disputed


def test_one_unlucky_run_of_porcupine_over_many_keys_does_not_count() -> None:
    cell = Cell("append-list", 5, 1_000, "distinct", 0.0, "anomaly")
    ours = {**cell._asdict(), "verdict": "not-linearizable", "seconds": 0.001}
    usual = ours | {"porcupine": ("not-linearizable", 0.004)}
    assert steadied(ours | {"porcupine": ("undecided", 0.1)}, lambda _: usual) == usual
