"""A violation on a floating-point counter is named only if rounding cannot explain it."""

import random
from math import inf

import pytest

from gong.checker import Anomaly, find_model
from gong.checker.explain.diagnosis import diagnose
from gong.checker.formal import check
from tests.support.strategies import operation

COUNTER = find_model("counter")


def in_sequence(amounts, *results):
    calls = [("add", amount, None) for amount in amounts] + [("read", None, r) for r in results]
    return [operation(n, *each, call=2 * n, return_=2 * n + 1) for n, each in enumerate(calls)]


@pytest.mark.parametrize(
    ("amounts", "results", "anomaly"),
    [
        ([0.1, 0.2], [0.1], Anomaly.LOST_UPDATE),
        ([-0.1, -0.2], [-0.2], Anomaly.LOST_UPDATE),
        ([0.1, 0.2], [0.1, 0.3], Anomaly.STALE_READ),
        ([0.1, 0.2], [0.4], Anomaly.OVERCOUNT),
        ([0.1, -0.2], [0.1], Anomaly.NO_VALID_ORDER),
        ([0.1, 0.2], [inf], Anomaly.NO_VALID_ORDER),
    ],
)
def test_the_anomaly_is_named(amounts, results, anomaly) -> None:
    found = check(in_sequence(amounts, *results), COUNTER).counterexample
    assert found.anomaly is anomaly
    assert ("apart from rounding" in found.explanation) is (anomaly is not Anomaly.NO_VALID_ORDER)


@pytest.mark.medium
def test_no_read_that_the_model_accepts_is_reported() -> None:
    rng, accused = random.Random(1), 0
    for _ in range(200):
        amounts = [rng.choice([0.1, 1 / 3, 1e-13, 1, 1e13, 1e17]) for _ in range(3)] + [0.7]
        total = sum(rng.sample(amounts, rng.choice([3, 4])))
        results = [rng.choice([total, float(f"{total:.12g}"), total * (1 - 6e-12), inf]), total]
        part = in_sequence(amounts, *results)
        model = COUNTER.reading(part)
        if diagnose(part, model, range(len(part))) is not None:
            assert not check(part, COUNTER, shrink=False), part
            accused += 1
    assert 20 < accused < 180
