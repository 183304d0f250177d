"""With predicates, the transaction checker agrees with Adya's definitions, and cannot be forged.

`GONG_BUDGET` multiplies the number of random histories.
"""

import os
import random

import pytest
from msgspec import UNSET
from msgspec.structs import replace

from gong.checker import Invalid, Valid
from gong.checker.models.isolation import ANOMALIES, PHANTOMS, level_named
from gong.checker.models.predicates import RowTable, predicate_of
from gong.checker.transactions import absences
from gong.checker.verifier.transactions.evidence import BadReads, Cycles, Schedule
from gong.checker.verifier.transactions.verdicts import flaw_of
from gong.history import Outcome
from tests.support.checker.brute_force_predicates import LEVELS, Enumeration, matches
from tests.support.checker.predicates import SimulatedTable, history_of, small_history
from tests.support.checker.predicates_agreement import certified, compare
from tests.support.checker.transactions import REGISTERS

pytestmark = pytest.mark.slow

BUDGET = int(os.environ.get("GONG_BUDGET", "1"))


def test_every_level_agrees_with_enumeration():
    results = [found for seed in range(250 * BUDGET) if (found := compare(seed)) is not None]
    names = {name for found in results for name in found.counts}
    assert names >= {"PMP", "G-single", "G2", "G2-item", "predicate-read-miss"}
    assert sum(not found.counts for found in results) > len(results) / 4


def test_the_search_alone_decides_reads_that_are_too_wide_for_edges(monkeypatch):
    monkeypatch.setattr(absences, "CREDIT", 0)
    monkeypatch.setattr(absences, "CREDIT_PER_ROW", 0)
    results = [compare(-seed - 10**6, "reference") for seed in range(100 * BUDGET)]
    assert any(not PHANTOMS.isdisjoint(found.counts) for found in results if found is not None)


def forgeries(operations, rng):
    """Yield evidence with a verdict: random schedules, and real refutations that were altered."""
    kept = [o.index for o in operations if o.outcome is not Outcome.FAILED]
    for level in LEVELS:
        order = kept * (2 if "snapshot" in level else 1)
        yield (
            level,
            Schedule(level=level, order=tuple(sorted(order, key=lambda n: n + 3 * rng.random()))),
        )
        for anomaly in rng.sample(ANOMALIES[:22], 3):
            reader = rng.choice(kept or [0])
            reads = tuple((reader, rng.randrange(3)) for _ in range(rng.randint(1, 2)))
            yield level, BadReads(anomaly=anomaly, reads=reads, key=rng.choice((0, 1, UNSET)))
    verdict = certified(operations, "strict-serializable")
    evidence = verdict.findings.evidence() if isinstance(verdict, Invalid) else None
    for level in LEVELS if isinstance(evidence, Cycles) else ():
        for name in filter(level_named(level).forbids, ANOMALIES):
            yield level, replace(evidence, anomaly=name)
            missing = [
                replace(one, before=tuple(rng.sample(kept, 1))) for one in evidence.missing or ()
            ]
            cycles = [
                [
                    replace(e, scan=rng.choice((None, 0)), assumes=rng.choice((None, e.assumes)))
                    for e in cycle
                ]
                for cycle in evidence.cycles
            ]
            yield level, replace(evidence, anomaly=name, cycles=cycles, missing=missing)


def test_the_verifier_accepts_no_evidence_for_a_false_verdict():
    accepted = rejected = 0
    for seed in range(40 * BUDGET):
        operations = small_history(seed)
        expected = Enumeration(operations).satisfied()
        for level, evidence in forgeries(operations, random.Random(seed)):
            is_valid = isinstance(evidence, Schedule)
            flaw = flaw_of(
                operations, evidence, model=REGISTERS.name, level_name=level, is_valid=is_valid
            )
            assert flaw is not None or is_valid == (level in expected), (seed, level, evidence)
            accepted, rejected = accepted + (flaw is None), rejected + (flaw is not None)
    assert 0 < accepted < rejected


@pytest.mark.parametrize("is_whole_table", [False, True], ids=["ranges", "whole-table"])
@pytest.mark.parametrize(
    ("isolation", "holds", "fails"),
    [
        ("serializable", "strict-serializable", None),
        ("snapshot", "strong-snapshot-isolation", "serializable"),
        ("read-committed", "strong-read-committed", "consistent-view"),
    ],
)
def test_a_simulated_database_has_its_level_and_no_more(isolation, holds, fails, is_whole_table):
    for seed in range(BUDGET):
        table = SimulatedTable(isolation, seed=seed, is_whole_table=is_whole_table)
        operations = history_of(table.run(250))
        assert isinstance(certified(operations, holds), Valid)
        assert fails is None or isinstance(certified(operations, fails), Invalid)


def test_a_table_selects_the_rows_that_match():
    rng = random.Random(1)
    rows = [(key, value) for key in range(-50, 250) for value in rng.sample(range(-20, 20), 5)]
    table, state = RowTable(rows), {}
    for _ in range(100 * BUDGET):
        for key, value in rng.sample(rows, 5):
            state[key] = rng.choice((value, value, None))
            table.put(key, state[key])
        low, number = rng.randrange(-60, 260), rng.randrange(-21, 21)
        given = rng.choice(
            (
                ["range", rng.choice((None, low)), rng.choice((None, low + number))],
                ["mod", rng.randint(1, 40), number % 3],
                [rng.choice(("=", "<", "<=", ">", ">=")), number],
            )
        )
        predicate = predicate_of(given)
        assert {*table.select(predicate)} == {row for row in state.items() if matches(given, *row)}
        assert {*table.possible(predicate)} == {row for row in rows if matches(given, *row)}
