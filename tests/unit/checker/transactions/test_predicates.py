"""Phantoms: what each level allows, how gong explains them, and which input it refuses."""

import pytest
from msgspec.structs import replace

from gong.checker import Invalid, OperationError, Undecided, UnsupportedError, Valid
from gong.checker.formal import check
from gong.checker.models.predicates import Predicate
from gong.checker.verifier.transactions.evidence import Schedule
from gong.checker.verifier.transactions.verdicts import flaw_of
from gong.harness.report.anomalies import drawings
from gong.history import load
from tests.support.checker.predicates import concurrent, history_of
from tests.support.checker.predicates_agreement import certified
from tests.support.checker.transactions import LISTS, REGISTERS

SKEW = concurrent(
    '["rp", ["mod", 3, 0], []], ["insert", 3, 30]', '["rp", ["mod", 3, 0], []], ["insert", 4, 42]'
)
PMP = concurrent('["rp", ["=", 30], []], ["rp", ["mod", 3, 0], [[3, 30]]]', '["insert", 3, 30]')
# The read saw key 1 either before its insert or after its delete, and both lead to a cycle.
BETWEEN = concurrent(
    '["insert", 1, 1], ["insert", 2, 2]',
    '["r", 1, 1], ["delete", 1, null], ["insert", 3, 3]',
    '["rp", ["range", 1, 4], [[2, 2]]]',
)


def flaw(operations, level, evidence):
    is_valid = isinstance(evidence, Schedule)
    return flaw_of(operations, evidence, model=REGISTERS.name, level_name=level, is_valid=is_valid)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("operations", "name", "holds", "fails", "words"),
    [
        (SKEW, "G2", "repeatable-read,snapshot-isolation", "serializable",
         "T0's read of [mod 3 0] missed the row {4 42}, which T1 wrote"),
        (PMP, "PMP", "repeatable-read", "consistent-view",
         "the row {3 30} appeared between two reads of T0"),
        (BETWEEN, "G-single", "repeatable-read", "snapshot-isolation",
         "T2's read of [range 1 4] missed the row {1 1}, which T0 wrote"),
        (concurrent('["rp", true, []], ["r", 2, 1]', '["insert", 2, 1]'),
         "G-single", "repeatable-read", "consistent-view", "G-single (phantom)"),
        (concurrent('["rp", true, [[1, 0]]], ["rp", true, []]', '["delete", 1, null]', init={1: 0}),
         "G-single-item", "read-committed", "repeatable-read", "which only T2's delete of key 1"),
        (concurrent('["rp", ["<", 5], []]', init={5: 3}),
         "predicate-read-miss", "repeatable-read", "snapshot-isolation", "did not return key 5"),
        (concurrent('["rp", true, []]', 'fail ["delete", 1, null]', init={1: 0}),
         "G1a", "read-uncommitted", "read-committed", "the failed transaction T2"),
        (concurrent('["r", 1, null]', 'fail ["delete", 1, null]', init={1: 0}),
         "G1a", "read-uncommitted", "read-committed", "the failed transaction T2 deleted"),
        (concurrent('["w", 1, 1], ["rp", true, []]'),
         "internal", "read-committed", "repeatable-read", "missed the row {1 1}"),
        (concurrent('["w", 1, 1]', '["rp", ["range", 2, null], [[1, 1]]]'),
         "predicate-mismatch", None, "read-uncommitted", "the row {1 1}, which does not match"),
        (concurrent('["w", 1, 1]', '["rp", true, [[1, 1], [1, 1]]]'),
         "duplicate-rows", None, "read-uncommitted", "key 1 more than once"),
    ],
)  # fmt: skip
def test_an_anomaly_is_named_and_explained(operations, name, holds, fails, words):
    assert holds is None or isinstance(certified(operations, holds), Valid)
    worst = certified(operations, fails).findings.anomalies[0]
    assert worst.name == name
    assert words in str(worst.explanation)


def test_two_missing_rows_can_rule_out_both_orders_of_two_writes():
    odd = '["rp", ["mod", 2, 1], []]'
    operations = concurrent(
        f'{odd}, ["w", 1, 1]', f'{odd}, ["w", 1, 3]', f'{odd}, ["w", 1, 5]', '["w", 1, 2]'
    )
    (worst, *_) = certified(operations, "snapshot-isolation").findings.anomalies
    assert worst.name == "G-single"
    assert "missed the row" in str(worst.explanation)


def test_an_unknown_delete_explains_an_absent_row():
    steps = [
        (kind, process, [micro])
        for process, outcome, micro in (
            (0, "ok", ["insert", 1, 1]),
            (1, "info", ["delete", 1]),
            (2, "ok", ["rp", True, []]),
        )
        for kind in ("invoke", outcome)
    ]
    assert isinstance(certified(history_of(steps), "strict-serializable"), Valid)
    steps[3] = "fail", *steps[3][1:]
    assert isinstance(certified(history_of(steps), "strict-serializable"), Invalid)


def test_a_level_that_depends_on_an_unknown_version_is_undecided():
    operations = concurrent(
        '["rp", ["=", 0], []], ["w", 2, 1]',
        '["r", 2, 1], ["w", 1, 1]',
        '["r", 2, 1], ["delete", 1, null]',
        init={1: 0},
    )
    verdict = certified(operations, "read-committed")
    assert isinstance(verdict, Undecided)
    assert "which versions" in verdict.reason


def test_the_rows_of_one_read_have_no_order():
    write = '["w", 1, 1], ["w", 2, 1]'
    for rows in ("[[1, 1], [2, 0]]", "[[2, 0], [1, 1]]"):
        operations = concurrent(write, f'["rp", true, {rows}]', init={1: 0, 2: 0})
        assert isinstance(certified(operations, "monotonic-atomic-view"), Valid)
        assert isinstance(certified(operations, "read-atomic"), Invalid)


def test_a_forged_certificate_is_rejected():
    assert "must return the key" in flaw(
        SKEW, "serializable", Schedule(level="serializable", order=(0, 1))
    )
    cycles = certified(SKEW, "serializable").findings.evidence()
    assert "not G2-item" in flaw(SKEW, "repeatable-read", replace(cycles, anomaly="G2-item"))
    cases = certified(BETWEEN, "serializable").findings.evidence()
    assert "do not cover" in flaw(
        BETWEEN, "serializable", replace(cases, missing=cases.missing[1:])
    )
    assert "does not lack" in flaw(BETWEEN, "repeatable-read", replace(cases, anomaly="G2-item"))
    assert "cannot prove" in flaw(BETWEEN, "read-committed", replace(cases, anomaly="G1c"))


@pytest.mark.parametrize(
    ("suffix", "text"),
    [
        ("edn", """{:type :ok, :process 0, :f :init, :value {1 0, :x 0}}
{:type :ok, :process 1, :f :txn, :value [[:delete 1] [:insert 2 4]]}
{:type :ok, :process 2, :f :txn, :value [[:rp [:mod 2 0] {1 0, :x 0, 2 4}]]}"""),
        ("jsonl", """{"type": "ok", "process": 0, "f": "init", "value": {"1": 0}}
{"type": "ok", "process": 1, "f": "txn", "value": [["delete", 1], ["insert", 2, 4]]}
{"type": "ok", "process": 2, "f": "txn", "value": [["rp", "true", {"1": 0, "2": 4}]]}"""),
        ("jsonl", """{"type": "ok", "process": 0, "f": "init", "value": {"1": 0}}
{"type": "ok", "process": 1, "f": "txn", "value": [["delete", "1"], ["insert", "2", 4]]}
{"type": "ok", "process": 2, "f": "txn", "value": [["rp", true, {"1": 0, "2": 4}]]}"""),
    ],
)  # fmt: skip
def test_rows_may_be_a_map(tmp_path, suffix, text):
    (path := tmp_path / f"history.{suffix}").write_text(
        "".join(f"{line.replace('ok', 'invoke')}\n{line}\n" for line in text.splitlines())
    )
    found = check(load(path), REGISTERS, consistency="serializable").findings
    assert "G-single-item" in found.counts
    assert "read-committed" in map(str, found.satisfied)


@pytest.mark.parametrize(
    ("transaction", "complaint"),
    [
        ('["rp", ["like", "a%"], []]', "has a malformed predicate; expected true, "),
        ('["rp", ["mod", 0, 0], []]', "malformed predicate"),
        ('["rp", ["range", 1, "z"], []]', "malformed predicate"),
        ('["rp", true, [1, 2]]', "does not return rows"),
        ('["rp", true, [[1, null]]]', "does not return rows"),
        ('["rp", true, null]', "has no result"),
        ('["delete", 1, 5]', "has a value"),
        ('["w", "a", 1], ["rp", ["range", 0, 5], []]', "needs keys of the type of its bounds"),
        ('["w", 1, "a"], ["rp", ["mod", 2, 0], []]', "needs integer values"),
    ],
)
def test_wrong_input_is_refused(transaction, complaint):
    with pytest.raises(OperationError, match=complaint):
        check(concurrent(transaction), REGISTERS)


def test_lists_and_assumptions_have_no_predicates():
    with pytest.raises(OperationError, match="belongs to the model txn-rw-register"):
        check(SKEW, LISTS)
    with pytest.raises(UnsupportedError, match="does not apply to a history with"):
        check(SKEW, REGISTERS, consistency="read-committed+linearizable-keys")
    assert isinstance(certified(SKEW, "read-committed+wfr-keys"), Valid)


@pytest.mark.slow
def test_a_read_of_the_whole_table_costs_no_time_for_the_keys_that_are_gone(monkeypatch):
    monkeypatch.setattr("gong.checker.transactions.absences.CREDIT", 0)
    calls, matches = [], Predicate.matches
    monkeypatch.setattr(Predicate, "matches", lambda *row: calls.append(row) or matches(*row))
    lives = ([["insert", k, 1], ["rp", True, [[k, 1]]], ["delete", k]] for k in range(400))
    steps = ((kind, 0, [micro]) for life in lives for micro in life for kind in ("invoke", "ok"))
    assert isinstance(check(history_of(steps), REGISTERS, engine="reference"), Valid)
    assert 0 < len(calls) < 100 * 400


def test_a_report_draws_predicate_reads_and_the_init():
    operations = concurrent(
        '["rp", ["range", 0, 2], []], ["rp", ["range", 2, 4], [[2, 0]]]',
        init={1: 0, 2: 0},
    )
    result = certified(operations, "serializable").findings.as_json()
    (drawing,) = drawings(result)
    assert [cell.text for box in drawing.boxes for cell in box.cells] == [
        "write 0 to key 1",
        "write 0 to key 2",
        'read rows ["range",0,2] → {}',
        'read rows ["range",2,4] → {2 0}',
    ]
    (drawing,) = drawings(certified(SKEW, "serializable").findings.as_json())
    assert all(cell.is_marked for box in drawing.boxes for cell in box.cells)


@pytest.mark.parametrize("step", ['["insert", 1, 2]', '["delete", 1]', '["rp", true, []]'])
def test_a_transaction_without_a_name_may_begin_with_any_micro_operation(step, tmp_path):
    path = tmp_path / "history.jsonl"
    events = (
        f'{{"type": "{kind}", "process": 0, "value": [{step}]}}\n' for kind in ("invoke", "ok")
    )
    path.write_text("".join(events))
    assert [operation.f for operation in load(path).operations] == ["txn"]
