"""Looking ahead never changes a verdict, for objects that grow: lists, texts, sums and sets.

A fixed number of histories by default; `GONG_HISTORIES_COUNT` sets another, and `GONG_SEED` where
to begin, for an evening's run.
"""

import os
import random

import pytest

from gong.checker import Budget, Linearizable, VerdictKind
from gong.checker.budget import Meter
from gong.checker.formal import check
from gong.checker.linearizability.search.lowering import NativeResult, lower, native_search, run
from gong.checker.linearizability.search.prepare import prepare
from gong.checker.linearizability.witness import validate_order
from gong.history import Operation, Outcome
from tests.support.checker.brute_force import exhaustive
from tests.support.checker.growing_objects import LETTERS, model_of, nearly_valid
from tests.support.checker.native_search import same_culprit, small_history

pytestmark = [
    pytest.mark.skipif(native_search() is None, reason="no native engine in this build"),
    pytest.mark.slow,
]

COUNT = int(os.environ.get("GONG_HISTORIES_COUNT", "4000"))
SEED = int(os.environ.get("GONG_SEED", "1"))


@pytest.mark.parametrize("name", LETTERS)
def test_verdicts_on_small_histories_match_brute_force(name: str) -> None:
    rng = random.Random(f"{SEED} growing {name}")
    seen = [
        verdict_of(small_history(rng, LETTERS[name], operations_max=8), name)
        for _ in range(COUNT // 2)
    ]
    assert min(seen.count(kind) for kind in set(seen)) > COUNT // 100
    assert len(set(seen)) == 2


@pytest.mark.parametrize("name", LETTERS)
def test_verdicts_on_nearly_valid_histories_match_brute_force(name: str) -> None:
    rng = random.Random(f"{SEED} nearly growing {name}")
    seen = [
        verdict_of(nearly_valid(rng, name, count=rng.randrange(4, 12)), name)
        for _ in range(COUNT // 2)
    ]
    assert min(seen.count(kind) for kind in set(seen)) > COUNT // 100
    assert len(set(seen)) == 2


@pytest.mark.parametrize("name", LETTERS)
def test_each_prefix_gets_the_same_verdict_with_and_without_lookahead(name: str) -> None:
    """What is returned after the end of a prefix is not required, and so nobody waits for it."""
    native, meter = native_search(), Meter(Budget())
    assert native is not None
    rng = random.Random(f"{SEED} prefixes {name}")
    for _ in range(COUNT // 10):
        operations = nearly_valid(rng, name, count=rng.randrange(4, 12))
        problem = prepare(operations, model_of(name))
        lowered, table = lower(problem), problem.table
        for end in range(1, problem.live_count + 1):
            ahead = run(native, table, lowered, meter, end=end)
            plain = run(native, table, lowered, meter, end=end, look_ahead=False)
            assert isinstance(ahead, NativeResult)
            assert isinstance(plain, NativeResult)
            assert ahead.status == plain.status, (end, operations)


def verdict_of(operations: list[Operation], name: str) -> VerdictKind:
    """The verdict of the native search, after comparing it with the others."""
    if not any(operation.outcome is Outcome.OK for operation in operations):
        return VerdictKind.LINEARIZABLE  # nothing to judge, which `check` says
    model = model_of(name)
    verdict = check(operations, model, engine="native", shrink=False)
    assert (verdict.kind is VerdictKind.LINEARIZABLE) is exhaustive(operations, model), operations
    reference = check(operations, model, engine="reference", shrink=False)
    assert verdict.kind is reference.kind
    assert same_culprit(verdict, reference), operations
    if isinstance(verdict, Linearizable):
        assert validate_order(operations, model, verdict.witness.order) is None
    return verdict.kind
