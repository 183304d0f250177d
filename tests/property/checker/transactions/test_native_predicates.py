"""The native search for a serial schedule of transactions with predicates agrees with the reference.

`test_predicates.py` compares both with enumeration. `GONG_BUDGET` multiplies the number of histories.
"""

import os
from collections import Counter

import pytest
from msgspec.structs import replace

from gong.checker import Valid
from gong.checker.errors import OperationError
from gong.checker.formal import check
from gong.checker.linearizability.columnar.operations import IS_NATIVE
from gong.checker.models.isolation import LEVEL_NAMES
from gong.checker.transactions import survey
from tests.support.checker.predicates import SimulatedTable, concurrent, history_of, small_history
from tests.support.checker.predicates_agreement import certified
from tests.support.checker.transactions import REGISTERS

pytestmark = pytest.mark.skipif(not IS_NATIVE, reason="no native engines in this build")

BUDGET = int(os.environ.get("GONG_BUDGET", "1"))


def is_native(verdict):
    return "native" in verdict.statistics.engines


@pytest.mark.slow
def test_exactly_the_strictly_serializable_histories_are_proved_natively():
    seen = Counter()
    for seed in range(0, 400 * BUDGET, 2):  # these have no `init`
        operations = small_history(seed, size_max=7)
        verdict = certified(operations, "strict-serializable")
        expected = check(operations, REGISTERS, engine="reference")
        assert type(verdict) is type(expected), seed
        if isinstance(expected, Valid) and expected.statistics.partitions:  # a range needs a key
            assert is_native(verdict), seed
        assert verdict.statistics.partitions == expected.statistics.partitions, seed
        seen[isinstance(verdict, Valid)] += 1
    assert min(seen[True], seen[False]) > 20 * BUDGET


@pytest.mark.slow
@pytest.mark.parametrize("is_whole_table", [False, True], ids=["ranges", "whole-table"])
def test_a_serializable_database_is_proved_natively_until_a_row_is_dropped(is_whole_table):
    for seed in range(BUDGET):
        table = SimulatedTable("serializable", seed=seed, is_whole_table=is_whole_table)
        operations = history_of(table.run(120))
        assert is_native(certified(operations, "strict-serializable"))
        for at in range(50, 56):
            steps = operations[at].output or []
            altered = [[f, key, rows[1:] if f == "rp" else rows] for f, key, rows in steps]
            history = [*operations[:at], replace(operations[at], output=altered or None)]
            history += operations[at + 1 :]
            verdict = check(history, REGISTERS)
            assert not is_native(verdict) or certified(history, "strict-serializable"), (seed, at)


@pytest.mark.medium
@pytest.mark.parametrize("level", LEVEL_NAMES)
def test_the_schedule_is_a_certificate_for_a_level_that_is_checked_alone(level, monkeypatch):
    monkeypatch.setattr(survey, "SURVEYED_MAX", 0)
    operations = concurrent(
        '["w", 1, 5], ["w", 2, 6]', '["rp", true, [[2, 6]]], ["r", 1, null]', '["delete", 1, null]'
    )
    verdict = certified(operations, level)
    assert verdict
    assert is_native(verdict)


@pytest.mark.parametrize(
    ("writes", "predicate", "rows"),
    [
        ('["w", 1, -3]', '["mod", 2, 1]', "[[1, -3]]"),
        ('["w", "a", 1], ["w", "a!", 1], ["w", "é", 1]', '["range", "a!", "z"]', '[["a!", 1]]'),
        ('["w", 9, 1], ["w", 10, 1], ["w", -1, 1]', '["range", null, 10]', "[[9, 1], [-1, 1]]"),
        ('["w", 1, "1"], ["w", 2, true], ["w", 3, 1]', '["=", 1]', "[[3, 1]]"),
    ],
)
def test_predicates_select_the_rows_that_they_select_in_python(writes, predicate, rows):
    assert is_native(
        certified(concurrent(f'{writes}, ["rp", {predicate}, {rows}]'), "serializable")
    )
    assert not certified(concurrent(f'{writes}, ["rp", {predicate}, []]'), "serializable")


@pytest.mark.parametrize(
    "transactions",
    [
        ('["w", 1, "a"]', '["rp", ["<", 3], []]'),
        ('["w", "a", 1]', '["rp", ["range", 1, 2], []]'),
        ('["w", 1, 1]', '["rp", ["range", 1, "b"], []]'),
        ('["w", 1, 1]', '["rp", ["mod", 0, 0], []]'),
        ('["w", 1, 1]', 'fail ["rp", ["=", 1, 2], null]'),
        ('["w", 1, 1]', '["rp", true, null]'),
        ('["w", 1, 1]', '["rp", true, [[1, null]]]'),
        ('["w", 1, 1]', '["delete", 1, 1]'),
    ],
)
def test_input_that_python_refuses_is_not_proved(transactions):
    with pytest.raises(OperationError):
        check(concurrent(*transactions), REGISTERS)
