"""Every effect is explained by a request, and lists as real APIs return them cause no false alarm."""

from decimal import Decimal
from itertools import count
from uuid import UUID

import pytest

import gong
from gong.harness.errors import UserCodeError
from gong.harness.formatting.json_values import as_json_value
from gong.harness.run.checks.invariants import check_invariants
from gong.harness.workloads.effects import record_initial
from gong.history import Ok
from gong.history.history import history_of

OWN_IDS = gong.exactly_once("order", "rows")
SERVER_IDS = gong.exactly_once("order", "rows", id=lambda operation: operation.output["id"])


def anomaly(results, rows, *invariants, before=(), others=()):
    """Check orders 0, 1, … with these results, of which `...` is an unknown outcome."""
    invariants = gong.Workload(gong.Request("x"), invariants=invariants or OWN_IDS).invariants
    recorder = gong.Recorder(None, count(0, 10**9).__next__, keep_events=True)
    if before is not None:
        assert not record_initial(invariants, [Ok(process=0, f="rows", value=before)], recorder)
    for value in others:
        recorder.ok(recorder.invoke(0, "refund", value), None)
    for number, result in enumerate(results):
        call = recorder.invoke(number, "order", number)
        recorder.info(call) if result is ... else recorder.ok(call, result)
    recorder.ok(recorder.invoke(999, "rows"), list(rows))
    events = enumerate(recorder.events, start=1)
    history = history_of(events, source=None, format="gong", warnings=())
    verdict = check_invariants(history, invariants, 10)
    return None if isinstance(verdict, gong.Valid) else verdict.counterexample.anomaly


@pytest.mark.parametrize("unknown", range(3))
@pytest.mark.parametrize("extra", range(3))
def test_each_request_without_a_response_explains_one_effect(unknown, extra):
    found = anomaly([{"id": 50}, *[...] * unknown], range(49, 51 + extra), SERVER_IDS, before=[49])
    assert found == ("surplus effect" if extra > unknown else None)


def test_effects_may_have_other_sources_only_if_the_test_says_so():
    assert anomaly([None], [0, 7]) == "surplus effect"
    assert not anomaly([None], [0, 7], gong.exactly_once("order", "rows", other_sources=True))
    assert not anomaly([None], [0, 7], OWN_IDS, gong.exactly_once("refund", "rows"), others=[7])
    assert not anomaly([5], [5, 6], gong.at_least_once("order", "rows", id=lambda o: o.output))


def test_a_surplus_proves_nothing_if_the_list_was_not_read_before_the_load():
    with pytest.raises(UserCodeError, match="could not read rows before the load"):
        anomaly([None], [0, 7], before=None)


@pytest.mark.parametrize(("copies", "found"), [(1, None), (2, None), (3, "duplicate effect")])
def test_a_row_of_a_fixture_may_have_the_id_of_a_request(copies, found):
    assert anomaly([None, None], [1, 9, 9, *[0] * copies], before=[0, 9, 9]) == found


def test_old_rows_do_not_stand_in_for_the_effects_of_requests():
    with pytest.raises(UserCodeError, match="3 of the 3 acknowledged requests of order may have"):
        anomaly([None] * 3, range(9), before=[*range(9)])
    assert anomaly([None] * 3, [*range(9), 0, 2], before=[*range(9)]) == "lost effect"
    assert not anomaly([None] * 3, [*range(9), 0, 1, 2], before=[*range(9)])


@pytest.mark.parametrize(("copies", "found"), [(0, None), (1, None), (2, "duplicate effect")])
def test_a_result_of_false_leaves_the_outcome_open(copies, found):
    assert anomaly([True, False], [0, *[1] * copies]) == found


@pytest.mark.parametrize("invariant", [OWN_IDS, gong.at_most_once("order", "rows")])
@pytest.mark.parametrize("rows", [range(20), range(40, 60), range(0, 60, 3)])
def test_one_page_of_a_list_is_a_mistake_in_the_test(rows, invariant):
    with pytest.raises(UserCodeError, match="only one page"):
        anomaly([None] * 60, rows, invariant)


def test_a_list_that_is_declared_complete_is_never_taken_for_a_page():
    invariant = gong.exactly_once("order", "rows", all_pages=True)
    assert anomaly([None] * 60, range(20), invariant) == "lost effect"


def test_other_gaps_are_losses_and_a_page_can_show_a_duplicate():
    assert anomaly([None] * 60, range(21)) == anomaly([None] * 21, range(20)) == "lost effect"
    assert anomaly([None] * 60, [0, *range(19)]) == "duplicate effect"


def test_at_most_once_does_not_pass_a_worker_that_has_stopped_permanently():
    invariant = gong.at_most_once("order", "rows")
    assert not anomaly([None] * 30, [0, 1, 28], invariant)
    with pytest.raises(UserCodeError, match="may never have recovered"):
        anomaly([None] * 30, [0, 1, 2], invariant)


def test_the_values_of_drivers_become_json_but_a_set_does_not():
    rows = [(Decimal("7.00"), Decimal("0.5"), b"8", UUID(int=1)), {b"a": {1}}]
    assert as_json_value(rows) == [[7, 0.5, "8", str(UUID(int=1))], {"a": {1}}]
