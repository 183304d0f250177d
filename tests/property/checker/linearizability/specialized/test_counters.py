"""The engines for counters handle unknown outcomes, negative amounts and fractions.

`GONG_BUDGET=40` takes 40,000 random histories.
"""

import os
import random
from collections import Counter
from itertools import combinations_with_replacement, product

import pytest
from msgspec import structs

from gong.checker import Model, find_model
from gong.checker.formal import check
from gong.checker.linearizability.key_engine import Accepted, Declined, KeyEngine, Refuted
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.linearizability.specialized.counters import rising_sums
from gong.checker.linearizability.specialized.counters.different_steps import DifferentSteps
from gong.checker.linearizability.specialized.counters.equal_steps import EqualSteps
from gong.checker.linearizability.witness import validate_order
from gong.history import Operation
from tests.support.checker.brute_force import exhaustive
from tests.support.checker.generators import subset
from tests.support.strategies import timeline

pytestmark = pytest.mark.medium

BUDGET = int(os.environ.get("GONG_BUDGET", "1"))
COUNTER = find_model("counter")

needs_native = pytest.mark.skipif(native_search() is None, reason="no native engine in this build")


def random_counter(rng: random.Random) -> tuple[list[Operation], Model]:
    """Any overlaps; what is read mostly rises by what one or two adds make."""
    count, width = rng.randint(2, 8), rng.choice((0.5, 2.0, 4.0))
    step, initial, lost = rng.choice((1, 1, -1, 2)), rng.choice((0, 3, -1)), rng.choice((0.2, 0.5))
    ends = sorted((at + rng.random() * width, at) for at in range(count) for _ in range(2))
    spans: dict[int, list[int]] = {}
    for rank, (_, number) in enumerate(ends):
        spans.setdefault(number, []).append(rank)
    rows: list[tuple[str, object, object, int, int | None]] = []
    total: float = initial
    for call, end in sorted(spans.values()):
        if rng.random() < 0.5:
            rows.append(("add", step, None, call, None if rng.random() < lost else end))
            continue
        total += step * rng.choice((0, 0, 1, 1, 1, 2, -1))
        answer = rng.choice((total, total, total, float(total)))
        if rng.random() < 0.03:
            answer = rng.choice((total + 0.5, 1e300))
        rows.append(("read", None, answer, call, end if rng.random() < 0.95 else None))
    return timeline(*rows), find_model("counter").with_initial(initial)


def random_amounts(rng: random.Random) -> tuple[list[Operation], Model]:
    """The same with adds that differ, all up or all down; a read saw some of those that overlap it."""
    part, model = random_counter(rng)
    sign, amounts = rng.choice((1, 1, -1)), rng.choice(((1, 2), (1, 2, 5), (2, 3)))
    adds = [structs.replace(o, value=sign * rng.choice(amounts)) for o in part if o.f == "add"]
    changed = list(adds)
    for read in part:
        if read.f == "read" and read.return_ is not None:
            before = [o for o in adds if o.call < read.return_]
            seen = [o for o in before if (o.return_ or 1 << 62) < read.call or rng.random() < 0.5]
            total = (
                model.initial + sum(o.value for o in seen) + rng.choice((0,) * 9 + (sign, -sign))
            )
            changed.append(structs.replace(read, output=total))
    return sorted(changed, key=lambda o: o.index), model


def long_sums(rng: random.Random) -> list[Operation]:
    """What several clients saw of a counter, one of them wrongly or nearly so."""
    amounts, lost = rng.choice(((1, 2, 5), (2, 3), (3, 7, 11))), rng.choice((0.0, 0.05, 0.2))
    width, total = rng.choice((3.0, 6.0, 10.0)), 0
    times: list[tuple[float, int, bool]] = []
    done: list[tuple[str, object, object, bool]] = []
    for number in range(80):
        is_lost = rng.random() < lost
        times.append((number - rng.random() * width, number, False))
        times.append((number + rng.random() * width, number, True))
        if rng.random() < 0.4:
            seen = total + (rng.choice((-3, -1, 1, 2)) if number == 60 else 0)
            done.append(("read", None, seen, is_lost))
            continue
        amount = rng.choice(amounts)
        done.append(("add", amount, None, is_lost))
        total += amount if not is_lost or rng.random() < 0.5 else 0
    spans: dict[int, list[int]] = {}
    for rank, (_, number, _) in enumerate(sorted(times)):
        spans.setdefault(number, []).append(rank)
    return timeline(
        *(
            (f, value, output, spans[number][0], None if is_lost else spans[number][1])
            for number, (f, value, output, is_lost) in enumerate(done)
        )
    )


def assert_right(part: list[Operation], model: Model, engine: KeyEngine | None = None) -> str:
    """The engine's answer, which is that of trying every order; its core is illegal by itself."""
    answer = (engine or EqualSteps()).decide(part, model)
    if engine is not None and isinstance(answer, Declined):
        return "declined"
    return assert_right_answer(part, model, answer)


def assert_right_answer(
    part: list[Operation], model: Model, answer: Accepted | Refuted | Declined
) -> str:
    if isinstance(answer, Accepted):
        assert validate_order(part, model, answer.order) is None, part
        return "accepted"
    assert isinstance(answer, Refuted), part
    assert not exhaustive(part, model), part
    alone = subset(part, answer.counterexample.operations)
    assert not exhaustive(alone, model), (part, answer)
    return answer.rule


def test_verdicts_on_counters_with_unknown_adds_match_brute_force() -> None:
    rules = Counter(
        assert_right(*random_counter(random.Random(seed))) for seed in range(1000 * BUDGET)
    )
    assert set(rules) == {
        "accepted", "no such sum", "too few adds", "too many adds", "count went back"
    }  # fmt: skip


def test_verdicts_on_counters_with_several_amounts_match_brute_force(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """In a build without native parts."""
    monkeypatch.setattr(rising_sums, "_native_search", lambda: None)
    rules = Counter(
        assert_right(*random_amounts(random.Random(seed)), DifferentSteps())
        for seed in range(1000 * BUDGET)
    )
    assert set(rules) == {
        "accepted", "declined", "too few adds", "too many adds", "count went back"
    }  # fmt: skip
    assert rules["declined"] < 150 * BUDGET


@pytest.mark.parametrize("amount", [1, 2])
@pytest.mark.parametrize("seen", [3.0000000000001, 2.9999999999999])
def test_a_sum_rounded_by_the_store_is_not_a_violation(amount: int, seen: float) -> None:
    """One that adds floating-point numbers; the model allows for it."""
    adds = [("add", amount, None, 0, 1), ("add", 3 - amount, None, 2, 3)]
    if amount == 1:
        adds = [("add", 1, None, 2 * at, 2 * at + 1) for at in range(3)]
    assert check(timeline(*adds, ("read", None, seen, 6, 7)), COUNTER)


@pytest.mark.slow
@needs_native
def test_sums_of_several_amounts_are_all_decided() -> None:
    """By the search alone: nothing is known beforehand of what is out of bounds."""
    rules: Counter[str] = Counter()
    for seed in range(1000 * BUDGET):
        part, model = random_amounts(random.Random(f"sums {seed}"))
        sign = -1 if any(o.f == "add" and o.value < 0 for o in part) else 1
        rules[assert_right_answer(part, model, rising_sums.search_sums(part, model, sign))] += 1
    assert set(rules) == {"accepted", "search"}
    assert min(rules.values()) > 200 * BUDGET


@needs_native
@pytest.mark.slow
def test_verdicts_on_long_sums_match_the_general_search() -> None:
    """One late read is altered in each. Here the search goes back, and what it left is tried again."""
    answers: Counter[str] = Counter()
    for number in range(100 * BUDGET):
        part = long_sums(random.Random(number))
        answer = rising_sums.search_sums(part, COUNTER, 1)
        is_legal = bool(check(part, COUNTER, engine="native", shrink=False))
        assert is_legal is isinstance(answer, Accepted), number
        assert (
            not isinstance(answer, Accepted) or validate_order(part, COUNTER, answer.order) is None
        )
        answers[type(answer).__name__] += 1
    assert set(answers) == {"Accepted", "Refuted"}
    assert min(answers.values()) > 15 * BUDGET


@pytest.mark.slow
def test_every_interleaving_of_three_reads_and_three_adds_gets_the_right_verdict() -> None:
    """One client reads three times. An add is called before, between or after, and so returns."""
    spans = [(call, end) for call in range(4) for end in (*range(call, 4), None)]
    rules: Counter[str] = Counter()
    for adds in combinations_with_replacement(spans, 3):
        for seen in product(range(4), repeat=3):
            rows: list[tuple[str, object, object, int, int | None]] = [
                ("read", None, output, 20 * at + 18, 20 * at + 19) for at, output in enumerate(seen)
            ]
            rows += [
                ("add", 1, None, 20 * call + n, None if end is None else 20 * end + 9 + n)
                for n, (call, end) in enumerate(adds)
            ]
            rules[assert_right(timeline(*rows), find_model("counter"))] += 1
    assert rules["count went back"] > 1000
