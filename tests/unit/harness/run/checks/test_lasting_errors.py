"""A run warns about an operation that never works again after the first fault."""

from types import SimpleNamespace

import pytest
from msgspec import structs

from gong.harness.run.checks.hangs import check_lasting_errors
from gong.history import Outcome
from tests.support.strategies import operation

NS_PER_S = 10**9


def warnings_for(ok_s, failed_s, *, is_probed=False):
    """The only fault lasts from second 10 to second 20."""
    calls = sorted([(s, Outcome.OK) for s in ok_s] + [(s, Outcome.FAILED) for s in failed_s])
    operations = [
        structs.replace(
            operation(at, "put", at, call=2 * at, return_=2 * at + 1, outcome=outcome),
            call_time=seconds * NS_PER_S,
            error="read-only" if outcome is Outcome.FAILED else None,
        )
        for at, (seconds, outcome) in enumerate(calls)
    ]
    run = SimpleNamespace(
        timeline=SimpleNamespace(faults=[SimpleNamespace(start=10 * NS_PER_S, end=20 * NS_PER_S)]),
        observed=SimpleNamespace(asked=["put"], was_probed=is_probed),
        history=SimpleNamespace(operations=operations),
    )
    return [finding.text for finding in check_lasting_errors(run)]


def test_errors_that_outlast_the_fault_get_a_warning():
    (text,) = warnings_for([1], [15, 21, 24])
    assert text.startswith("no put succeeded after the first fault had begun, although 2 were sent")
    assert text.endswith("read-only")


@pytest.mark.parametrize(
    ("ok_s", "failed_s"),
    [([1, 25], [21, 24]), ([1], [11, 19]), ([1], [21, 22]), ([], [1, 9])],
    ids=["recovered", "during the fault", "too short", "before the fault"],
)
def test_other_errors_get_none(ok_s, failed_s):
    assert warnings_for(ok_s, failed_s) == []


def test_a_system_that_is_probed_after_healing_is_left_to_that_probe():
    assert warnings_for([1], [21, 24], is_probed=True) == []
