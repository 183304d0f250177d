"""Each anomaly of transactions, the levels that it rules out, and the histories that Elle gets wrong."""

import json
import os
from pathlib import Path

import pytest
from msgspec.structs import replace

from gong.checker import (
    Budget,
    Invalid,
    OperationError,
    Undecided,
    UnsupportedError,
    Valid,
    find_model,
)
from gong.checker.formal import check
from gong.checker.models.isolation import LEVEL_NAMES
from gong.checker.transactions import found as budgets
from gong.history import load
from tests.support.checker.brute_force_transactions import satisfied_levels
from tests.support.checker.transactions import LISTS, REGISTERS, Database, operations_of, written
from tests.support.checker.transactions_agreement import certified

RU, RC, CS = "read-uncommitted", "read-committed", "cursor-stability"
CV, SI, RR = "consistent-view", "snapshot-isolation", "repeatable-read"
MAV, RA = "monotonic-atomic-view", "read-atomic"

# The transactions of a case all overlap, unless it is in IN_SEQUENCE.
CONCURRENT = [
    ("garbage-read", [RU], ["a x 1", "r x [1 9]"]),
    ("garbage-read", [RU], ["w x 1", "r x 9"]),
    ("duplicate-elements", [RU], ["a x 1", "r x [1 1]"]),
    ("misordered-appends", [RU], ["a x 1, a x 2", "a x 3", "r x [2 1 3]"]),
    ("G0", [RU], ["a x 1, a y 1", "a x 2, a y 2", "r x [1 2], r y [2 1]"]),
    ("G0", [RU], ["a x 1, a x 2", "a x 3", "r x [1 3 2]"]),
    # Read uncommitted allows the dirty read of a transaction that may have failed.
    ("G0", [RC], ["info 0: a x 1, a y 1", "a x 2, a y 2", "r x [1 2], r y [2 1]"]),
    ("G1a", [RC], ["fail 0: a x 1", "a x 2", "r x [1 2]"]),
    ("G1a", [RC], ["fail 0: w x 1", "r x 1"]),
    ("G1b", [RC], ["a x 1, a x 2", "r x [1]"]),
    ("G1b", [RC], ["w x 1, w x 2", "r x 1"]),
    ("incompatible-order", [RC], ["a x 1", "a x 2", "r x [1]", "r x [2]"]),
    ("future-read", [RC], ["r x [1], a x 1"]),
    ("future-read", [RC], ["r x 1, w x 1"]),
    ("G1c", [RC], ["a x 1, r y [1]", "a y 1, r x [1]"]),
    ("G1c", [RC], ["r x 2, w x 1", "r x 1, w x 2"]),
    ("lost-update", [CS], ["r x [], a x 1", "r x nil, a x 2"]),
    ("lost-update", [CS], ["w x 1", "r x 1, w x 2", "r x 1, w x 3"]),
    ("non-monotonic-read", [MAV], ["a x 1, a y 1", "r x [1], r y []"]),
    ("non-monotonic-read", [MAV], ["a x 1, a y 1", "a x 2", "r x [1 2], r y []"]),
    ("non-monotonic-read", [MAV], ["info 0: w x 1, w y 1", "r x 1, r y nil"]),
    ("non-monotonic-read", [MAV], ["w x 1", "w x 2", "r x 1, r x 2, r x 1"]),
    ("fractured-read", [RA, CV], ["a x 1, a y 1", "r y [], r x [1]"]),
    ("fractured-read", [RA, CV], ["w x 1, w y 1", "w x 2, w y 2", "r x 1, r y 2"]),
    ("causality-violation", ["causal", CV, RR], ["a x 1", "r x [1], a y 1", "r y [1], r x []"]),
    (
        "causality-violation",
        ["causal", CV, RR],
        ["w x 1", "r x 1, w x 2", "r x 2, w y 1", "r y 1, r x 1"],
    ),
    ("internal", [RA], ["a x 1, r x []"]),
    ("internal", [RA], ["w x 1, w x 2, r x 1"]),
    ("G-nonadjacent-item", [SI, RR], ["a x 1", "a y 1", "r x [1], r y []", "r x [], r y [1]"]),
    ("G-nonadjacent-item", [SI, RR], ["w x 1", "w y 1", "r x 1, r y nil", "r x nil, r y 1"]),
    ("G2-item", [RR], ["r x [], a y 1", "r y [], a x 1"]),
    ("G2-item", [RR], ["r x nil, w y 1", "r y nil, w x 1"]),
    # No read shows the order of the appends to z, but either order is forbidden.
    ("G-single-item", [CV, RR], ["r x [], a y 1, a z 1", "r y [], a x 1, a z 2"]),
]

IN_SEQUENCE = [
    ("G0-process", [RU], ["ok 0: a x 1", "ok 0: a x 2", "r x [2 1]"]),
    ("G0-process", [RC], ["ok 0: a x 1", "info 0: a x 2", "r x [2 1]"]),
    ("G0-realtime", [RU], ["a x 1", "a x 2", "r x [2 1]"]),
    ("G1c-process", [RC], ["ok 0: r x 1", "ok 0: w x 1"]),
    ("G1c-realtime", [RC], ["r x [1]", "a x 1"]),
    ("non-monotonic-read-process", [MAV], ["ok 0: w x 1", "ok 0: w x 2", "r x 2, r x 1"]),
    ("fractured-read-process", [RA], ["ok 0: a x 1", "ok 0: r x []"]),
    ("G-single-item-process", [SI], ["a x 1, a y 1", "ok 0: a x 2", "ok 0: r y []", "r x [1 2]"]),
    ("G-single-item-realtime", [SI], ["a x 1", "r x nil"]),
    ("G-single-item-realtime", [SI], ["w x 1", "w x 2", "r x 1"]),
]


def model_of(transactions):
    return REGISTERS if any("w " in transaction for transaction in transactions) else LISTS


@pytest.mark.medium
@pytest.mark.parametrize("engine", ["auto", "reference"])
@pytest.mark.parametrize(("name", "weakest", "transactions"), CONCURRENT + IN_SEQUENCE)
def test_an_anomaly_is_named_and_rules_out_its_levels(name, weakest, transactions, engine):
    prefix = {"process": "strong-session-", "realtime": "strong-"}.get(name.split("-")[-1], "")
    operations = written(*transactions, concurrent=not prefix)
    model = model_of(transactions)
    verdict = certified(operations, model, prefix + weakest[0], engine)
    assert isinstance(verdict, Invalid)
    assert verdict.counterexample.anomaly == name
    found = verdict.findings
    assert prefix + weakest[0] in found.weakest_ruled_out
    assert prefix or found.weakest_ruled_out == weakest
    expected = satisfied_levels(operations, has_lists=model is LISTS)
    assert set(map(str, found.satisfied)) == expected


@pytest.mark.parametrize("engine", ["auto", "reference"])
def test_a_lost_update_is_shown_instead_of_a_long_cycle_of_a_more_serious_class(engine):
    ring = [f"w k{n} 1, r k{(n + 1) % 10} 1" for n in range(10)]
    operations = written(*ring, "r x nil, w x 1", "r x nil, w x 2")
    verdict = certified(operations, REGISTERS, SI, engine)
    assert verdict.counterexample.anomaly == "lost-update"
    assert verdict.counterexample.operations == (10, 11)
    assert verdict.findings.counts["G1c"] == 1
    # The example must refute the level that the verdict names.
    assert certified(operations, REGISTERS, f"{RC},{SI}", engine).counterexample.anomaly == "G1c"


@pytest.mark.parametrize(
    "transactions",
    [
        ["r x nil"],
        ["r x [], a x 1, a x 2, r x [1 2]"],  # two writes of one transaction lose no update
        ["r x nil, w x 1, w x 2", "r x 2"],
        ["info 0: a x 1", "r x []", "r x [1]"],  # it took effect long after its timeout
        ["info 0: w x 1", "ok 0: w x 2", "r x 1"],
        ["fail 0: a x 1, r x [7]", "info 1: r x [8]", "r x []"],  # only ok reads count
    ],
)
def test_a_history_without_an_anomaly_is_valid(transactions):
    operations = written(*transactions, concurrent=False)
    assert isinstance(certified(operations, model_of(transactions), "strict-serializable"), Valid)


def test_a_writer_that_never_completed_is_committed_once_it_is_read():
    steps = [
        ("invoke", 0, [["append", 1, 1]]),
        ("invoke", 1, [["r", 1]]),
        ("ok", 1, [["r", 1, [1]]]),
    ]
    verdict = certified(operations_of(steps), LISTS, "strict-serializable")
    assert isinstance(verdict, Valid)
    assert verdict.findings.committed == 2


def test_transactions_that_are_not_listed_in_the_order_of_their_calls_keep_their_numbers():
    backwards = reversed(written("w x 1", "r x nil", "w y 1", concurrent=False))
    operations = [replace(operation, index=at) for at, operation in enumerate(backwards)]
    verdict = certified(operations, REGISTERS, "strict-serializable")
    assert sorted(verdict.counterexample.operations) == [1, 2]


def test_the_explanation_lists_the_transactions_and_gives_the_reason_for_each_edge():
    verdict = check(written("w x 1", "w x 2", "r x 1", concurrent=False), REGISTERS)
    assert verdict.counterexample.explanation.split("\n") == [
        (
            "G-single-item-realtime (stale read): the history requires T1 before T2 before T1, "
            "which is impossible."
        ),
        '  1. T0: [w "x" 1] (process 100, line 1)',
        '  2. T1: [w "x" 2] (process 101, line 3)',
        '  3. T2: [r "x" 1] (process 102, line 5)',
        "T1 before T2 (realtime): T1 completed before T2 started.",
        (
            'T2 before T1 (rw): T2 read key "x" as 1, which T1 overwrote with 2. T1\'s write came '
            "after T0's, because T0 completed before T1 started."
        ),
    ]
    assert verdict.findings.summary == [
        "Anomalies: 1 G-single-item-realtime.",
        "Ruled out: strong-snapshot-isolation, and every stronger level.",
        (
            "Proved by replaying a schedule of 3 committed transactions: "
            "strong-session-serializable and strong-read-committed."
        ),
    ]


@pytest.mark.parametrize(
    ("meaning", "transactions"),
    [
        ("write skew", ["r x [], a y 1", "r y [], a x 1"]),
        ("read skew", ["a x 1, a y 1", "r x [1], r y []"]),
        ("lost update", ["r x [], a x 1", "a x 2", "r x [2 1]"]),
        ("non-repeatable read", ["a x 1", "r x [], r x [1]"]),
        ("long fork", ["a x 1", "a y 1", "r x [1], r y []", "r x [], r y [1]"]),
    ],
)
def test_a_cycle_has_its_usual_name(meaning, transactions):
    assert check(written(*transactions), LISTS).findings.anomalies[0].meaning == meaning


def test_a_read_that_only_witnesses_an_order_is_shown_up_to_the_cited_elements():
    later = ", ".join(f"a x {value}" for value in range(3, 10))
    steps = ["r x [], a x 1", "a x 2", later, "r y [], r x [2 1 3 4 5 6 7 8 9]"]
    (anomaly,) = check(written(*steps), LISTS).findings.anomalies
    assert anomaly.transactions[-1].text == '… [r "x" [2 1 …]]'


@pytest.mark.parametrize(("value", "read"), [(-1, "-1"), ("-2", -2)])
@pytest.mark.parametrize("engine", ["auto", "reference"])
def test_a_negative_number_that_is_read_with_another_type_is_refused(value, read, engine):
    micros = [["append", "x", value], ["r", "x", [read]]]
    with pytest.raises(OperationError, match="with the same type"):
        check(operations_of([("invoke", 0, micros), ("ok", 0, micros)]), LISTS, engine=engine)


def test_a_history_in_which_nothing_committed_is_undecided():
    verdict = check(written("fail 0: a x 1", "info 1: a x 2"), LISTS)
    assert isinstance(verdict, Undecided)
    assert verdict.reason.startswith("no transaction succeeded")


def test_a_search_that_gives_up_says_what_is_unknown(monkeypatch):
    operations = written("w x 1, w y 1", "w x 2, w y 2", "r x 1", concurrent=False)
    monkeypatch.setattr(budgets, "STEPS", 0)
    monkeypatch.setattr(budgets, "STEPS_PER_TRANSACTION", 0)
    verdict = check(operations, REGISTERS)
    assert isinstance(verdict, Undecided)
    assert verdict.reason == "no anomaly found; the order of 4 writes to 2 keys is unknown"
    assert verdict.findings.is_unproved
    assert isinstance(check(operations, REGISTERS, budget=Budget(time_limit_s=600)), Invalid)


@pytest.mark.parametrize("engine", ["auto", "reference"])
@pytest.mark.parametrize("budget", [Budget(time_limit_s=1e-9), Budget(memory_limit_mb=1)])
def test_a_limit_leaves_the_history_undecided_and_does_not_count_as_no_anomaly(budget, engine):
    verdict = check(operations_of(Database().run(50)), LISTS, budget=budget, engine=engine)
    assert isinstance(verdict, Undecided)
    assert "limit of" in verdict.reason
    assert verdict.findings is None or not verdict.findings.is_unproved


@pytest.mark.parametrize("name", ["strong-serializable", ":PL-SS", "STRICT SERIALIZABLE", None])
def test_a_level_has_the_names_that_elle_gives_it(name):
    verdict = check(written("a x 1"), find_model("list-append"), consistency=name)
    assert verdict.guarantee == "strict-serializable" == LEVEL_NAMES[0]


@pytest.mark.parametrize("name", ["update-atomic", "causal-cerone", "linearizable"])
def test_another_level_is_refused_by_name(name):
    with pytest.raises(UnsupportedError, match=f"at the level '{name}'; expected one of strict-"):
        check(written("w x 1"), find_model("rw-register"), consistency=name)


PUBLIC = Path(os.environ.get("GONG_HISTORIES", "/nowhere/data")).parent / "transactions"
MANIFEST = PUBLIC / "verdicts.json"
CASES = json.loads(MANIFEST.read_text()) if MANIFEST.is_file() else []


@pytest.mark.slow
@pytest.mark.skipif(not CASES, reason="there is no folder `transactions` next to GONG_HISTORIES")
@pytest.mark.parametrize("case", CASES, ids=[case["file"] for case in CASES])
def test_a_public_history_gets_its_right_verdict(case):
    history, model = load(PUBLIC / case["file"]), find_model(case["model"])
    verdict = certified(history.operations, model, case["consistency"])
    if "DISPUTED" in case.get("note", ""):
        assert verdict.counterexample.anomaly == "garbage-read"
        return
    assert isinstance(verdict, Valid if case["valid"] else Invalid)
    # Elle's cycles in a list with contradictory reads rest on one side of the contradiction.
    if "incompatible-order" not in case["anomaly_types"]:
        known = set(case.get("weakest_levels_ruled_out", ())).intersection(LEVEL_NAMES)
        assert known <= set(map(str, verdict.findings.ruled_out))
