"""Merging the states that no operation observes changes no verdict.

Half of the operations have no answer, and most written values are never read: all that the
reduction is about, and small enough to try every order.
"""

import os
import random
from collections.abc import Sequence

import pytest
from msgspec import structs

from gong.checker import Budget, NotLinearizable, VerdictKind, find_model
from gong.checker.budget import Meter
from gong.checker.formal import check
from gong.checker.linearizability.search.lowering import (
    NO_STATE,
    NativeResult,
    lower,
    native_search,
    run,
)
from gong.checker.linearizability.search.prepare import prepare
from gong.checker.linearizability.search.unobserved_states import merge_unobserved_states
from gong.harness.workloads import SimulatedService, find_workload, simulate
from gong.history import Operation, Outcome
from tests.support.checker.brute_force import exhaustive
from tests.support.strategies import Letter, operation

pytestmark = pytest.mark.skipif(native_search() is None, reason="no native engine in this build")

COUNT = int(os.environ.get("GONG_HISTORIES_COUNT", "1500"))
SEED = int(os.environ.get("GONG_SEED", "1"))

LETTERS: Sequence[Letter] = [
    *(("read", None, value) for value in (None, 1, 2)),
    *(("write", value, None) for value in (1, 2, 6, 7, 8, 9)),
    *(("cas", [old, new], True) for old, new in ((None, 1), (1, 2), (2, 6), (7, 1))),
    *(("cas", [old, 3], False) for old in (None, 1, 2)),
]


def history(rng: random.Random, operations_max: int) -> list[Operation]:
    count = rng.randint(3, operations_max)
    moments = [number for number in range(count) for _ in range(2)]
    rng.shuffle(moments)
    operations = []
    for number in range(count):
        f, value, output = rng.choice(LETTERS)
        call = moments.index(number)
        is_lost = f != "read" and output is not False and rng.random() < 0.5
        operations.append(
            operation(
                number,
                f,
                value,
                output,
                call=call,
                return_=None if is_lost else len(moments) - 1 - moments[::-1].index(number),
                outcome=Outcome.UNKNOWN if is_lost else Outcome.OK,
            )
        )
    return operations


@pytest.mark.slow
def test_the_search_agrees_with_brute_force() -> None:
    model, rng = find_model("cas-register"), random.Random(SEED)
    merged, kinds = 0, dict.fromkeys(VerdictKind, 0)
    for _ in range(COUNT):
        operations = history(rng, 9)
        problem = prepare(operations, model)
        merged += merge_unobserved_states(problem.table, lower(problem)).unseen != NO_STATE
        verdict = check(operations, model, engine="native", shrink=False)
        kinds[verdict.kind] += 1
        if verdict.kind is not VerdictKind.UNDECIDED:
            is_valid = verdict.kind is VerdictKind.LINEARIZABLE
            assert is_valid == exhaustive(operations, model), operations
    assert merged > COUNT // 3, "the reduction applied"
    assert min(kinds[VerdictKind.LINEARIZABLE], kinds[VerdictKind.NOT_LINEARIZABLE]) > COUNT // 20


def broken_history() -> list[Operation]:
    """Long, with many lost writes, and a late read of a value that was replaced long before."""
    workload = find_workload("cas-register", keys=1)
    simulated = simulate(
        workload, clients=20, operations=2000, served=SimulatedService(unknown=0.2)
    )
    operations = list(simulated.history.operations)
    reads = [o for o in operations if o.f == "read" and o.outcome is Outcome.OK and o.output]
    late, early = reads[len(reads) * 9 // 10], reads[len(reads) * 9 // 10 - 60]
    operations[late.index] = structs.replace(late, output=early.output)
    return operations


@pytest.mark.slow
def test_unobserved_writes_with_unknown_outcome_do_not_multiply_the_work() -> None:
    operations, model = broken_history(), find_model("cas-register")
    native = native_search()
    assert native is not None
    problem = prepare(operations, model)
    apart = lower(problem)
    merged = merge_unobserved_states(problem.table, apart)
    meter = Meter(Budget())
    few = run(native, problem.table, merged, meter)
    many = run(native, problem.table, apart, meter)
    assert isinstance(few, NativeResult)
    assert isinstance(many, NativeResult)
    assert few.status == many.status == "stuck"
    assert few.event == many.event
    assert few.configurations * 3 < many.configurations


@pytest.mark.slow
def test_a_violation_is_explained_as_without_the_reduction() -> None:
    verdict = check(broken_history(), find_model("cas-register"), engine="native", shrink=False)
    assert isinstance(verdict, NotLinearizable)
    assert "returned" in verdict.counterexample.explanation
