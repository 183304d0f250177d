"""An operation that missed a value constrains the order, and the explanation says how.

That nothing else follows is in `tests/property/checker/sequential/test_misses.py`.
"""

from typing import Any

import pytest

from gong.checker import find_model
from gong.checker.budget import Budget, Meter, resident_mb
from gong.checker.linearizability.key_engine import Accepted, Refuted
from gong.checker.sequential import Consistency, validate_order
from gong.checker.sequential.decide import search_history
from gong.checker.sequential.native import native_orders
from gong.history import Operation, Outcome
from tests.support.strategies import operation

pytestmark = pytest.mark.skipif(native_orders() is None, reason="no native engine in this build")

CAS = find_model("cas-register")

Row = tuple[int, str, str, Any, Any]
"""Process, key, function, argument and result."""

FIRST_X = (1, "x", "write", 1, None)
THEN_Y = (1, "y", "write", 1, None)
SEES_Y = (0, "y", "read", None, 1)
MISSES_X = (0, "x", "cas", [1, 9], False)


def one_after_the_other(*rows: Row) -> list[Operation]:
    return [
        operation(n, f, value, output, call=2 * n, return_=2 * n + 1, key=key, process=process)
        for n, (process, key, f, value, output) in enumerate(rows)
    ]


def refuted(operations: list[Operation]) -> str:
    """The words of the native search; the reference agrees."""
    order = Consistency.SEQUENTIAL
    reference = search_history(operations, CAS, order, Meter(Budget()), engine="reference")
    assert isinstance(reference, Refuted)
    found = search_history(operations, CAS, order, Meter(Budget()), explain_work=0)
    assert isinstance(found, Refuted)
    return found.counterexample.explanation


def test_a_failed_cas_before_a_read_of_its_value_must_precede_the_write() -> None:
    rows = (FIRST_X, THEN_Y, SEES_Y, MISSES_X, (0, "x", "read", None, 1))
    words = refuted(one_after_the_other(*rows))
    assert "it comes before step 5, which found a value that only step 1 can have written" in words


def test_a_failed_cas_must_precede_the_write_if_nothing_overwrites_the_value() -> None:
    words = refuted(one_after_the_other(FIRST_X, THEN_Y, SEES_Y, MISSES_X))
    assert "only step 1 wrote, and nothing can have replaced that value in time" in words


def test_a_failed_cas_after_the_write_must_follow_all_reads_of_the_value() -> None:
    operations = one_after_the_other(
        FIRST_X,
        THEN_Y,
        SEES_Y,
        MISSES_X,
        (0, "z", "write", 1, None),
        (2, "z", "read", None, 1),
        (2, "x", "read", None, 1),
        (3, "x", "write", 5, None),
    )
    words = refuted(operations)
    assert "found the value that step 1 wrote, which was gone by step 2" in words


@pytest.mark.parametrize("writes", [1, 2])
def test_a_failed_cas_on_the_initial_value_requires_an_earlier_overwrite(writes: int) -> None:
    operations = one_after_the_other(
        (0, "x", "cas", [None, 9], False),
        (0, "y", "read", None, None),
        (1, "y", "write", 1, None),
        *((1, "x", "write", number, None) for number in range(writes)),
    )
    words = refuted(operations)
    if writes == 1:
        assert "can have replaced the initial value before step 1" in words
    else:
        assert "the initial value was gone by step 1" in words
        assert "or a later operation can have replaced it" in words


def test_a_failed_cas_on_an_unchanged_initial_value_is_reported() -> None:
    rows = ((0, "x", "cas", [None, 9], False), (0, "x", "write", 1, None))
    words = refuted(one_after_the_other(*rows))
    assert words.endswith("nothing can have replaced that value before step 1.")


def test_a_value_that_may_have_been_rewritten_is_not_used_as_evidence() -> None:
    """The read behind the miss may have found the second 1, of which nobody knows when."""
    rows = one_after_the_other(
        FIRST_X,
        (1, "x", "write", 2, None),
        MISSES_X,
        (2, "x", "write", 1, None),
        (0, "x", "read", None, 1),
    )
    lost = operation(3, "write", 1, None, call=6, return_=None, key="x", process=2)
    assert lost.outcome is Outcome.UNKNOWN
    operations = [*rows[:3], lost, rows[4]]
    for order in Consistency:
        found = search_history(operations, CAS, order, Meter(Budget()))
        assert isinstance(found, Accepted)
        assert validate_order(operations, CAS, found.order, order) is None


@pytest.mark.slow
def test_failed_cas_operations_on_long_overwritten_values_take_no_space() -> None:
    """Each of them is known to come after all the writes but the last ones: nothing to remember."""
    operations = one_after_the_other(
        *(
            (n % 10, "x", "write", n, None) if n % 2 == 0 else (n % 10, "x", "cas", [0, -1], False)
            for n in range(20_000)
        )
    )
    operations = operations[:1] + operations[2:]  # the first one did not miss
    limit = Budget(time_limit_s=30, memory_limit_mb=resident_mb() + 200)
    assert isinstance(search_history(operations, CAS, Consistency.MDL, Meter(limit)), Accepted)
