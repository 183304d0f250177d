"""Merging the strings that are never read into one state changes no verdict.

Few pieces, appended and replaced again and again, many of them by operations without an answer: small enough
to try every order.
"""

import os
import random
from collections import Counter

import pytest

from gong.checker import find_model
from gong.checker.budget import Budget, Meter
from gong.checker.linearizability.search.lowering import NativeResult, lower, native_search, run
from gong.checker.linearizability.search.prepare import prepare
from gong.checker.linearizability.search.unread_strings import merge_unread_strings
from gong.checker.linearizability.witness import validate_order
from gong.history import Outcome
from tests.support.checker.brute_force import exhaustive
from tests.support.checker.string_histories import texts
from tests.support.strategies import operation, timeline

pytestmark = pytest.mark.skipif(native_search() is None, reason="no native engine in this build")

COUNT = int(os.environ.get("GONG_HISTORIES_COUNT", "1500"))

NAMES = ("append", "append", "append", "put", "delete", "get", "get", "get", "cas")


@pytest.mark.slow
def test_the_search_agrees_with_brute_force() -> None:
    model, native, seen = find_model("kv"), native_search(), Counter[str]()
    assert native is not None
    for seed in range(COUNT):
        part = texts(random.Random(f"texts {seed}"), 9, NAMES)
        problem = prepare(part, model)
        found = merge_unread_strings(problem)
        if found is None or not any(o.outcome is Outcome.OK for o in part):
            continue
        merged, lowered = found
        answer = run(native, merged.table, lowered, Meter(Budget()))
        assert isinstance(answer, NativeResult)
        assert (answer.status == "found") == exhaustive(part, model), (seed, part)
        if answer.status == "found":
            order = [problem.operations[number].index for number in answer.order]
            assert validate_order(part, model, order) is None, (seed, part)
        seen[answer.status] += 1
        seen["merged"] += merged.table.outgrown is not None
    assert min(seen["found"], seen["stuck"], seen["merged"]) > COUNT // 20, seen


def test_unread_strings_do_not_multiply_the_work() -> None:
    """Six appends at once, replaced unseen: many hundred texts, and one state."""
    model, native = find_model("kv"), native_search()
    assert native is not None
    part = [operation(0, "put", "x", call=0, return_=1)]
    part += [operation(n, "append", str(n), call=n + 1, return_=20 + n) for n in range(1, 7)]
    part += [
        operation(10, "put", "y", call=40, return_=41),
        operation(11, "get", None, "z", call=42, return_=43),
    ]
    problem = prepare(part, model)
    found = merge_unread_strings(problem)
    assert found is not None
    few = run(native, found[0].table, found[1], Meter(Budget()))
    many = run(native, problem.table, lower(problem), Meter(Budget()), look_ahead=False)
    assert isinstance(few, NativeResult)
    assert isinstance(many, NativeResult)
    assert few.status == many.status == "stuck"
    assert few.configurations < 100 < many.configurations


def test_an_append_that_an_overwrite_hides_does_not_stand_in_for_an_equal_one_that_is_seen() -> (
    None
):
    """The first one returns earlier, and the second one made the text that both readers saw."""
    part = timeline(
        ("append", "a", None, 0, 50),
        ("put", "b", None, 10, 20),
        ("append", "a", None, 30, 100),
        ("get", None, "ba", 35, 38),
        ("get", None, "ba", 110, 120),
    )
    native, found = native_search(), merge_unread_strings(prepare(part, find_model("kv")))
    assert native is not None
    assert found is not None
    answer = run(native, found[0].table, found[1], Meter(Budget()))
    assert isinstance(answer, NativeResult)
    assert answer.status == "found"
