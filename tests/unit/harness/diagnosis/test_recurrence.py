"""How many runs the check of a fix needs."""

from random import Random

import pytest

from gong.harness.diagnosis.recurrence import Recurrence


@pytest.mark.parametrize(
    ("failed", "passed", "needed"), [(0, 0, 19), (3, 0, 4), (3, 3, 6), (1, 19, 72), (0, 20, 399)]
)
def test_a_rarer_failure_needs_more_runs(failed, passed, needed):
    assert Recurrence(failed=failed, passed=passed).runs_needed == needed


@pytest.mark.medium
@pytest.mark.parametrize("rate", [0.02, 0.1, 0.3, 0.6])
def test_a_bug_that_is_still_there_seldom_passes(rate):
    random, misses = Random(1), []
    for _ in range(500):
        failures = []
        while sum(failures) < 3 and len(failures) < 20:
            failures.append(random.random() < rate)
        found = Recurrence(failed=sum(failures), passed=failures.count(False))
        misses.append((1 - rate) ** found.runs_needed)
    assert sum(misses) / len(misses) < 0.11
