"""The native zones agree with brute force, and their evidence can be verified.

Small histories are compared with every order, larger ones with the Python engine. `GONG_BUDGET`
asks for more of the small ones.
"""

import io
import json
import os
import random
from collections import Counter
from typing import Any

import pytest

from gong.checker import Linearizable, Model, NotLinearizable, find_model
from gong.checker.formal import check
from gong.checker.linearizability import columnar
from gong.checker.linearizability.columnar.operations import columns_for
from gong.checker.linearizability.witness import validate_order
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import History, Operation, Outcome
from gong.history.formats import operations
from tests.support.checker import native_replay
from tests.support.checker.brute_force import brute_force
from tests.support.checker.engines import on_columns
from tests.support.strategies import ask_unique_register, atomic_history

pytestmark = pytest.mark.skipif(not columnar.IS_NATIVE, reason="no native engine in this build")

BUDGET = int(os.environ.get("GONG_BUDGET", "1200"))


def columns_of(lines: list[dict[str, Any]]) -> History:
    history = operations.read(io.BytesIO("\n".join(map(json.dumps, lines)).encode()))
    assert history.columns is not None
    return history


class Values:
    """Numbers and strings, nearly all different, and what may be found of them."""

    def __init__(self, rng: random.Random, again: float) -> None:
        self._rng = rng
        self._again = again
        self._known: list[Any] = [None]

    def fresh(self) -> int | str:
        number, kind = len(self._known), self._rng.random()
        value: Any = number if kind < 0.8 else f"s{number}"
        if kind > 1 - self._again:
            value = self._known[-1] or 0
        self._known.append(value)
        return value  # type: ignore[no-any-return]

    def found(self) -> Any:  # noqa: ANN401 - any JSON value
        return self._rng.choice([*self._known, *self._known, len(self._known)])


def small(rng: random.Random, model: Model, *, again: float = 0.03) -> list[dict[str, Any]]:
    """Up to seven operations: any overlaps, ties, crashes and results. `again`: values written twice."""
    count = rng.randrange(1, 8)
    ends = [number for number in range(count) for _ in range(2)]
    rng.shuffle(ends)
    values, lines = Values(rng, again), []
    keys: list[Any] = rng.choice([[None], [None], ["x", "y"], [1, True]])
    coarse = rng.choice([1, 1, 2]) if count > 2 else 1
    for number in range(count):
        call, return_ = (at // coarse for at, end in enumerate(ends) if end == number)
        line: dict[str, Any] = {"process": number, "key": rng.choice(keys), "call": call}
        line["return"] = None if rng.random() < 0.2 else return_
        kind = rng.random()
        if kind < 0.35:
            line |= {"f": "write", "value": values.fresh()}
        elif kind < 0.6 and "cas" in model.operations:
            old = values.found()
            line |= {"f": "cas", "value": [old, values.fresh()], "output": rng.random() < 0.6}
        else:
            line |= {"f": "read", "output": values.found()}
        lines.append(line)
    rng.shuffle(lines)
    return lines


@pytest.mark.slow
def test_verdicts_on_small_histories_match_brute_force() -> None:
    seen: Counter[str] = Counter()
    for seed in range(BUDGET):
        rng = random.Random(seed)
        model = find_model(rng.choice(["register", "cas-register", "kv"]))
        history = columns_of(small(rng, model))
        model = model.with_initial(rng.choice([None, None, 1, "s1", "nobody's"]))
        verdict = on_columns(history, model, shrink=rng.random() < 0.5)
        if verdict is None:
            seen["declined"] += 1
            continue
        everything = list(history.operations)
        if not any(operation.outcome is Outcome.OK for operation in everything):
            continue  # nothing to judge, which is for `check` to say
        assert verdict.kind is brute_force(everything, model), seed
        seen[verdict.kind.value] += 1
        if isinstance(verdict, Linearizable):
            assert validate_order(everything, model, verdict.witness.order) is None, seed
        elif isinstance(verdict, NotLinearizable):
            seen[verdict.counterexample.rule] += 1
    assert seen["declined"] < BUDGET // 4, seen
    assert min(seen["linearizable"], seen["not-linearizable"]) > BUDGET // 10, seen


@pytest.mark.slow
def test_violations_on_unique_values_are_certified_among_repeated_values() -> None:
    """Deletes, and values that come back: no order is found here, but what refutes has a certificate."""
    seen: Counter[str] = Counter()
    for seed in range(BUDGET):
        rng = random.Random(f"again {seed}")
        model = find_model(rng.choice(["cas-register", "kv"]))
        lines = small(rng, model, again=0.2)
        for line in lines:
            if model.name == "kv" and line["f"] == "write" and rng.random() < 0.4:
                line |= {"f": "delete", "value": None}
        everything = list(columns_of(lines).operations)
        columns = columns_for(History(operations=everything), model)
        if columns is None or not any(o.outcome is Outcome.OK for o in everything):
            continue
        verdict = on_columns(everything, model, "zones", "contradiction")
        if isinstance(verdict, NotLinearizable):
            assert verdict.kind is brute_force(everything, model), seed
            if not verdict.counterexample.is_brief:
                certificate = certify(everything, verdict, model=model.name)
                assert verify(everything, certificate, model) is None, seed
        seen["declined" if verdict is None else verdict.kind.value] += 1
    assert min(seen["declined"], seen["not-linearizable"]) > BUDGET // 10, seen


@pytest.mark.slow
def test_an_order_is_replayed_natively_as_by_the_witness() -> None:
    """Right orders, and the same with operations exchanged, lost, doubled and added."""
    seen: Counter[bool] = Counter()
    for seed in range(BUDGET):
        rng = random.Random(seed)
        model = find_model(rng.choice(["register", "cas-register", "kv"]))
        history = columns_of(small(rng, model))
        everything = list(history.operations)
        verdict = on_columns(history, model, shrink=False)
        order = list(range(len(everything)))
        if isinstance(verdict, Linearizable) and rng.random() < 0.9:
            order = list(verdict.witness.order)
        for _ in range(rng.choice([0, 1, 1, 2])):
            at, other = rng.randrange(len(order) or 1), rng.randrange(len(everything))
            match rng.randrange(3):
                case 0:
                    order[at : at + 1] = []
                case 1:
                    order.insert(at, other)
                case _:
                    order[at : at + 2] = reversed(order[at : at + 2])
        assert history.columns is not None
        natively = native_replay.validate_order(history.columns, model, order)
        assert (natively is None) == (validate_order(everything, model, order) is None), (
            seed,
            natively,
        )
        seen[natively is None] += 1
    assert min(seen.values()) > BUDGET // 10, seen


def lines_of(some: list[Operation]) -> list[dict[str, Any]]:
    return [
        {
            "process": o.process,
            "key": o.key,
            "f": o.f,
            "value": o.value,
            "output": o.output,
            "call": o.call,
            "return": o.return_,
        }
        for o in some
    ]


@pytest.mark.medium
@pytest.mark.parametrize("seed", range(24))
def test_verdicts_on_larger_histories_match_the_python_engine(seed: int) -> None:
    """Histories of an atomic register, and the same with a few reads exchanged."""
    rng, model = random.Random(seed), find_model("register")
    made = atomic_history(
        rng,
        model,
        ask_unique_register,
        operations=300,
        processes=rng.choice([2, 5, 20]),
        keys=rng.choice([1, 1, 7]),
        crashed=rng.choice([0, 0.1]),
    )
    lines = lines_of(made)
    if seed % 2:
        reads = [line for line in lines if line["f"] == "read" and line["return"] is not None]
        for _ in range(rng.choice([1, 3])):
            one, other = rng.sample(reads, 2)
            one["output"], other["output"] = other["output"], one["output"]
    rng.shuffle(lines)
    history = columns_of(lines)
    verdict = on_columns(history, model, shrink=True)
    everything = list(history.operations)
    assert verdict is not None
    assert verdict.kind is check(everything, model).kind
    assert verify(everything, certify(everything, verdict, model="register"), model) is None
