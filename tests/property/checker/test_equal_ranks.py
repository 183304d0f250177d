"""Operations made by hand have times for ranks, and some are equal: those that only touch overlap."""

import random

import pytest
from msgspec.structs import replace

from gong.checker import VerdictKind
from gong.checker.formal import check
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import Operation, Outcome
from tests.support.checker.brute_force import exhaustive
from tests.support.checker.generators import KINDS, histories

ENGINES = ("auto", "reference") if native_search() is None else ("auto", "reference", "native")


def tied(part: list[Operation]) -> list[Operation]:
    """By a clock that is three times as coarse."""
    return [
        replace(o, call=o.call // 3, return_=None if o.return_ is None else o.return_ // 3)
        for o in part
    ]


@pytest.mark.parametrize("name", KINDS)
@pytest.mark.slow
def test_all_engines_match_brute_force_on_equal_ranks(name: str) -> None:
    model, seen = KINDS[name].model, set[VerdictKind]()
    for part in histories(name, 150, seed=random.Random(name).randrange(1_000)):
        if not any(o.outcome is Outcome.OK for o in part):
            continue  # of nothing there is no verdict
        operations = tied(part)
        for engine in ENGINES:
            verdict = check(operations, model, engine=engine)
            assert bool(verdict) is exhaustive(operations, model), (engine, operations)
            assert verify(operations, certify(operations, verdict, model=model.name), model) is None
            seen.add(verdict.kind)
    assert len(seen) == 2
