"""Checks agree with brute force for registers with few values.

Larger histories are compared with the general search alone. `GONG_BUDGET` asks for more.
"""

import os
import random
from collections import Counter
from typing import Any

import pytest
from msgspec import structs

from benchmarks.built_in_models.grid_histories import Cell, history_of
from gong.checker import Linearizable, Model, find_model
from gong.checker.budget import Budget, Meter
from gong.checker.formal import check
from gong.checker.linearizability import columnar, plan
from gong.checker.linearizability.key_engine import Accepted
from gong.checker.linearizability.search import observed_writes
from gong.checker.linearizability.search.general import search_key
from gong.checker.linearizability.witness import validate_order
from gong.checker.models.routes import Plan
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import Operation, Outcome
from tests.support.checker.brute_force import brute_force, exhaustive
from tests.support.strategies import ask_cas_register, atomic_history

pytestmark = pytest.mark.skipif(not columnar.IS_NATIVE, reason="no native engine in this build")

BUDGET = int(os.environ.get("GONG_BUDGET", "1500"))


def small(rng: random.Random, model: Model) -> list[Operation]:
    """Up to eight operations of two or three values: any overlaps, failures, crashes and results."""
    count = rng.randrange(1, 9)
    ends = [number for number in range(count) for _ in range(2)]
    rng.shuffle(ends)
    values: list[Any] = rng.choice([[1, None], [1, "b"], [1, 2, None]])
    keys: list[Any] = rng.choice([[None], [None], ["x", "y"]])
    made: list[Operation] = []
    for number in sorted(range(count), key=ends.index):
        call, return_ = (at for at, end in enumerate(ends) if end == number)
        outcome = rng.choices(list(Outcome), [8, 1, 2])[0]
        operation = Operation(
            index=len(made), process=number, f="read", key=rng.choice(keys), outcome=outcome,
            call=call, return_=None if outcome is Outcome.UNKNOWN else return_, call_time=call,
        )  # fmt: skip
        kind = rng.random()
        if kind < 0.35:
            operation = structs.replace(operation, f="write", value=rng.choice(values))
        elif kind < 0.65 and "cas" in model.operations:
            pair = [rng.choice(values), rng.choice(values)]
            operation = structs.replace(operation, f="cas", value=pair, output=rng.random() < 0.5)
        else:
            operation = structs.replace(operation, output=rng.choice(values))
        made.append(operation)
    return made


@pytest.mark.slow
def test_verdicts_on_small_histories_match_brute_force() -> None:
    seen: Counter[str] = Counter()
    for seed in range(BUDGET):
        rng = random.Random(seed)
        model = find_model(rng.choice(["register", "cas-register", "kv"]))
        model = model.with_initial(rng.choice([None, None, 1, "nobody's"]))
        history = small(rng, model)
        if not any(operation.outcome is Outcome.OK for operation in history):
            continue  # nothing to judge, which is for `check` to say
        verdict = check(history, model, shrink=False)
        assert verdict.kind is brute_force(history, model), seed
        seen[verdict.kind.value] += 1
        if isinstance(verdict, Linearizable):
            assert validate_order(history, model, verdict.witness.order) is None, seed
    assert min(seen.values()) > BUDGET // 10, seen


def open_ended(rng: random.Random, model: Model) -> list[Operation]:
    """Up to nine operations, most of which have no answer; and some that say what was not there."""
    count, is_kv = rng.randint(2, 9), model.name == "kv"
    ends = [number for number in range(count) for _ in range(2)]
    rng.shuffle(ends)
    lost = rng.choice([0.3, 0.6, 0.8])
    made: list[Operation] = []
    for number in sorted(range(count), key=ends.index):
        call, return_ = (at for at, end in enumerate(ends) if end == number)
        pair = [rng.choice([None, 1, 2, 3]), rng.choice([1, 2, 3, 4, 5, None])]
        f, value, output = rng.choice(
            [
                ("read", None, pair[1]),
                ("write", pair[1], None),
                ("cas", pair, True),
                ("cas", pair, False),
                ("delete", None, rng.choice([None, False])) if is_kv else ("write", 9, None),
            ]
        )
        is_lost = f != "read" and rng.random() < lost
        made.append(
            Operation(
                index=len(made), process=number, f=f, value=value, call=call, call_time=call,
                output=None if is_lost else output, return_=None if is_lost else return_,
                outcome=Outcome.UNKNOWN if is_lost else Outcome.OK,
            )
        )  # fmt: skip
    return made


@pytest.mark.slow
@pytest.mark.parametrize("unknown_min", [0, 100], ids=["with observed writes", "plain"])
def test_verdicts_on_histories_with_many_timeouts_match_brute_force(monkeypatch, unknown_min):
    monkeypatch.setattr(observed_writes, "_UNKNOWN_MIN", unknown_min)
    monkeypatch.setattr(plan, "plan_of", lambda _: Plan())  # this leaves only the general search
    seen: Counter[str] = Counter()
    for seed in range(BUDGET):
        rng = random.Random(f"open {seed}")
        model = find_model(rng.choice(["cas-register", "kv"]))
        model = model.with_initial(rng.choice([None, None, 1, "nobody's"]))
        history = open_ended(rng, model)
        if not any(operation.outcome is Outcome.OK for operation in history):
            continue
        verdict = check(history, model, shrink=False)
        assert isinstance(verdict, Linearizable) == exhaustive(history, model), seed
        if not verdict:  # the explanation must not show the returns that were only assumed
            plain = check(history, model, engine="native", shrink=False)
            assert verdict.counterexample == plain.counterexample, seed
        seen[verdict.kind.value] += 1
        if isinstance(verdict, Linearizable):
            assert validate_order(history, model, verdict.witness.order) is None, seed
    assert min(seen.values()) > BUDGET // 10, seen


@pytest.mark.medium
@pytest.mark.parametrize("seed", range(24))
def test_verdicts_on_larger_histories_match_the_general_search(seed: int) -> None:
    rng = random.Random(seed)
    model = find_model(rng.choice(["cas-register", "kv"]))
    made = atomic_history(
        rng,
        model,
        ask_cas_register,
        operations=300,
        processes=rng.choice([2, 5, 20]),
        keys=rng.choice([1, 1, 7]),
        crashed=rng.choice([0, 0.03]),
    )
    if seed % 2:
        reads = [o for o in made if o.f == "read" and o.outcome is Outcome.OK]
        for wrong in rng.sample(reads, 3):
            made[wrong.index] = structs.replace(wrong, output=rng.choice([0, 1, 2, 3, 9]))
    by_search = check(made, model, engine="native", shrink=False)
    whole = check(made, model)
    assert whole.kind is by_search.kind
    assert verify(made, certify(made, whole, model=model.name), model) is None


@pytest.mark.slow
def test_thousands_of_timeouts_on_one_key_take_little_work():
    history, meter = history_of(Cell("kv", 20, 30_000, "distinct", 0.1, "valid")), Meter(Budget())
    _, found = search_key(history, find_model("kv"), meter)
    assert isinstance(found, Accepted)
    assert validate_order(history, find_model("kv"), found.order) is None
    assert meter.spent < 50 * len(history)  # 30 for each operation, and 75 without the returns
