"""Only the order of `call` and `return_` matters: their size changes neither the result nor the memory used."""

from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace

from gong.checker import NotLinearizable, cut_down, lint, with_weaker_orders
from gong.checker.formal import check
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import History, Operation, Outcome
from gong.history.files.columnar import columns_of
from gong.history.ranks import with_distinct_ranks
from tests.support.checker.generators import KINDS, SPECIAL, histories
from tests.support.strategies import operation

CLOCKS: dict[str, Callable[[int], Any]] = {
    "nanoseconds below 2**31": lambda rank: rank * 50_000_000,
    "nanoseconds since 1970": lambda rank: 1_800_000_000 * 10**9 + rank * 10**9,
    "beyond 64 bits": lambda rank: rank << 70,
    "negative": lambda rank: rank - 6,
    "seconds": lambda rank: rank / 8,
}


def timed(part: list[Operation], clock: Callable[[int], Any]) -> list[Operation]:
    return [
        replace(o, call=clock(o.call), return_=None if o.return_ is None else clock(o.return_))
        for o in part
    ]


@pytest.mark.parametrize("clock", CLOCKS)
def test_no_array_is_indexed_by_a_timestamp(clock: str) -> None:
    pair = [operation(n, "write", n, call=2 * n, return_=2 * n + 1) for n in range(2)]
    assert columns_of(timed(pair, CLOCKS[clock])) is None
    assert with_distinct_ranks(timed(pair, CLOCKS[clock])) == pair


@pytest.mark.slow
@pytest.mark.parametrize("name", KINDS | SPECIAL)
def test_every_entry_point_gives_the_same_result(name: str) -> None:
    model = (KINDS | SPECIAL)[name].model
    for part in histories(name, 6, seed=35):
        if not any(o.outcome is Outcome.OK for o in part):
            continue
        expected = check(part, model, shrink=False)
        for clock in CLOCKS.values():
            operations = timed(part, clock)
            history = History(operations=operations)
            assert lint(history, model) == lint(History(operations=part), model)
            assert check(history, model, shrink=False).kind is expected.kind
            verdict = check(operations, model, shrink=False)
            assert verdict.kind is expected.kind
            if isinstance(verdict, NotLinearizable):
                assert isinstance(expected, NotLinearizable)
                also = with_weaker_orders(operations, verdict, model).also
                assert also == with_weaker_orders(part, expected, model).also
                verdict = cut_down(operations, verdict, model)
            assert verify(operations, certify(operations, verdict, model=model.name), model) is None
