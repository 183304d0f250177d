"""A counter that adds floating-point numbers is correct in whatever order it rounds."""

import random
from collections.abc import Callable
from decimal import Decimal
from pathlib import Path

import msgspec
import pytest

from gong.checker import Linearizable, NotLinearizable, StreamingChecker, VerdictKind, find_model
from gong.checker.formal import check
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import Operation, load
from gong.history.unpairing import events_of
from tests.support.strategies import timeline

COUNTER = find_model("counter")

AMOUNTS: dict[str, Callable[[random.Random], float]] = {
    "thirds": lambda rng: rng.choice([1 / 3, 2 / 3, 1 / 7, 1]),
    "money": lambda rng: rng.randrange(-9999, 9999) / 100,
    "tiny": lambda rng: rng.random() * 1e-15,
    "cancelling": lambda rng: rng.choice([1e16, -1e16, 1.0, 0.1, 10**15, -(10**15)]),
    "any size": lambda rng: rng.uniform(-1, 1) * 10 ** rng.randrange(-20, 20),
}


def correct_history(
    rng: random.Random, amount: Callable[[random.Random], float]
) -> list[Operation]:
    """What a store that adds doubles answers to overlapping requests, some of which time out."""
    total, rows = 0.0, []
    for moment in range(100, 100 + 10 * rng.randrange(3, 12), 10):
        call, end = moment - rng.randrange(1, 25), moment + rng.randrange(1, 25)
        if rng.random() < 0.6:
            total += (value := float(amount(rng)))
            rows.append(("add", value, None, call, None if rng.random() < 0.1 else end))
        else:
            rows.append(("read", None, total, call, end))
    return timeline(*sorted([*rows, ("read", None, total, 900, 901)], key=lambda row: row[3]))


def in_sequence(*amounts: float, seen: float) -> list[Operation]:
    rows = [*(("add", amount, None) for amount in amounts), ("read", None, seen)]
    return timeline(*((*row, 2 * i, 2 * i + 1) for i, row in enumerate(rows)))


@pytest.mark.medium
@pytest.mark.parametrize("name", AMOUNTS)
def test_no_order_of_additions_is_reported(name):
    for seed in range(15):
        history = correct_history(random.Random(seed), AMOUNTS[name])
        for options in ({}, {"engine": "reference"}, {"consistency": "sequential"}):
            assert isinstance(check(history, COUNTER, **options), Linearizable), (seed, options)
        certificate = certify(history, check(history, COUNTER), model="counter")
        assert verify(history, certificate, COUNTER) is None
        stream = StreamingChecker(COUNTER)
        for event in events_of(history):
            stream.feed(event)
        assert stream.finish().kind is VerdictKind.LINEARIZABLE, seed


@pytest.mark.parametrize(
    ("amounts", "seen"),
    [
        ((1 / 3, 1 / 3), 2 / 3),
        ((1 / 3, 1 / 3), 0.666666666667),  # printed with 12 digits
        ((0.07,) * 3, float(Decimal("0.07") * 3)),
        ((1e16, 1.0, -1e16), 0.0),
        ((1e308, 1e308), float("inf")),
    ],
)
def test_rounded_sums_are_accepted(amounts, seen):
    assert check(in_sequence(*amounts, seen=seen), COUNTER)


@pytest.mark.parametrize(
    ("amounts", "seen"),
    [
        ((1 / 3, 1 / 3), 1 / 3),
        ((1 / 3, 1 / 3), 0.6667),
        ((1e-15, 1e-15), 1e-15),
        ((1e15, 1.0, 1.0), 1e15 + 1),
        ((10**20, 1), 10**20),
        ((1e9, 0.01, 0.01), 1e9 + 0.01),
        ((0.5, 0.25), float("inf")),
    ],
)
def test_a_lost_addition_is_a_violation_with_a_valid_certificate(amounts, seen):
    history = in_sequence(*amounts, seen=seen)
    verdict = check(history, COUNTER)
    assert isinstance(verdict, NotLinearizable)
    assert verify(history, certify(history, verdict, model="counter"), COUNTER) is None


def test_an_initial_fraction_is_rounded_too():
    assert check(in_sequence(seen=0.333333333333), COUNTER, initial=1 / 3)
    assert check(in_sequence(1, 1, seen=1 / 3 + 1 + 1), COUNTER, initial=1 / 3)
    assert not check(in_sequence(1, 1, seen=1 / 3 + 1), COUNTER, initial=1 / 3)


def test_adds_that_return_the_sum_may_be_rounded():
    third = 1 / 3
    history = timeline(("add", third, third, 0, 1), ("add", third, third + third, 2, 3))
    assert check(history, COUNTER)


def test_fractions_in_a_file_are_noticed(tmp_path: Path):
    rows = [{"f": "add", "value": 1 / 3}] * 2 + [{"f": "read", "output": 2 / 3}]
    lines = [{"process": 0, "call": 2 * i, "return": 2 * i + 1, **r} for i, r in enumerate(rows)]
    (tmp_path / "thirds.jsonl").write_bytes(msgspec.json.Encoder().encode_lines(lines))
    assert check(load(tmp_path / "thirds.jsonl"), COUNTER)


@pytest.mark.parametrize("engine", ["auto", "native", "reference"])
def test_a_fraction_read_from_a_counter_of_integers_is_a_violation(engine: str) -> None:
    rows = [("read", None, 1, 0, 4), ("read", None, 1.5, 1, 2), ("add", 1, None, 3, 7)]
    history = timeline(*rows, ("add", 1, None, 10, None))
    assert isinstance(check(history, COUNTER, engine=engine), NotLinearizable)
