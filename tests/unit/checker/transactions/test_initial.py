"""Transactions on registers that start at a value."""

import random

import pytest
from msgspec.structs import replace

import gong
from gong.checker import CheckerError, Invalid, Valid
from gong.checker.formal import check
from gong.checker.models.isolation import LEVEL_NAMES
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import History
from tests.support.checker.transactions import REGISTERS, operations_of, small_history, written
from tests.support.checker.transactions_agreement import certified

FROM_ZERO = REGISTERS.with_initial(0)


def starting_at(initial, operation):
    if operation.output is None:
        return operation
    steps = [[f, key, initial if value is None else value] for f, key, value in operation.output]
    return replace(operation, output=steps)


@pytest.mark.medium
@pytest.mark.parametrize("engine", ["auto", "reference"])
def test_an_initial_value_takes_the_place_of_nil_in_verdicts_and_certificates(engine):
    kinds = set()
    for seed in range(60):
        rng, empty = random.Random(seed), small_history(seed, has_lists=False)
        initial, level = rng.choice([-7, "none", False]), rng.choice(LEVEL_NAMES)
        filled = [starting_at(initial, one) for one in empty]
        expected = check(empty, REGISTERS, consistency=level, engine=engine)
        if isinstance(expected, Valid | Invalid):
            found = certified(filled, REGISTERS.with_initial(initial), level, engine)
            assert (found.kind, found.findings.counts) == (expected.kind, expected.findings.counts)
            kinds.add(type(found))
    assert kinds == {Valid, Invalid}


def test_an_explanation_shows_the_results_as_they_were_recorded():
    history = written("r x 0, w x 1", "r x 0", concurrent=False)
    verdict = certified(history, FROM_ZERO, "strict-serializable")
    assert 'T1 read key "x" as 0, which T0 overwrote with 1' in verdict.counterexample.explanation
    assert [one.operation for one in verdict.findings.anomalies[0].transactions] == history


def test_a_missing_row_is_a_violation():
    verdict = certified(written("w x 1", "r x nil"), FROM_ZERO, "read-uncommitted")
    assert "T1 read nil from key" in verdict.counterexample.explanation
    assert "Every key starts at 0." in verdict.counterexample.explanation


def test_reads_of_the_initial_value_alone_prove_nothing():
    history = written("r x 0, w x 1", "r y 0", "r x 0")
    assert gong.check(history, FROM_ZERO, consistency="serializable").outcome == "undecided"


def test_a_certificate_proves_nothing_for_another_initial_value():
    history = written("r x 0, w x 1", "r x 1")
    certificate = certify(history, check(history, FROM_ZERO), model=REGISTERS.name, initial=0)
    assert verify(history, certificate, FROM_ZERO) is None
    for other in (None, 1, 2):
        assert verify(history, certificate, REGISTERS.with_initial(other)) is not None


@pytest.mark.parametrize(
    ("steps", "initial", "message"),
    [
        ([["w", 1, 0]], 0, "it is also the initial value"),
        ([["delete", 1, None]], 0, "does not say which rows exist"),
        ([["rp", True, []]], 0, "does not say which rows exist"),
        ([["w", 1, 5]], {"1": 0}, "takes one initial value for all keys"),
    ],
)
def test_what_one_initial_value_leaves_unclear_is_refused(steps, initial, message):
    history = operations_of([("invoke", 0, steps), ("ok", 0, steps)])
    with pytest.raises(CheckerError, match=message):
        check(history, REGISTERS, initial=initial)


def test_an_error_quotes_the_recorded_results():
    history = operations_of([("invoke", 0, [["r", 1, None]]), ("ok", 0, [["r", 2, 0]])])
    with pytest.raises(CheckerError, match=r'completed as \[\["r", 2, 0\]\]'):
        check(history, FROM_ZERO)


def test_plumes_format_has_its_own_initial_value():
    with pytest.raises(CheckerError, match="leave out --initial"):
        check(History(operations=written("r x nil"), format="plume"), FROM_ZERO)
