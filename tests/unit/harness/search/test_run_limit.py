"""No run takes the budget of a search, and ending one hides nothing."""

import pytest

from gong.findings import Finding
from gong.harness.planning.memory import Experience
from gong.harness.run.result import RunResult
from gong.harness.search.tally import Tally

PASSED = RunResult(outcome="passed", cpu_s=5, cluster_size=3, ok=100)


def costly(*others):
    ended = Finding(level="incomplete", kind="costly run", text="costly run")
    return RunResult(outcome="undecided", reason=ended.text, findings=[ended, *others], ok=100)


@pytest.mark.parametrize(("budget_s", "limit_s"), [(60, 24), (400, 100), (float("inf"), None)])
def test_a_new_run_gets_two_allowances_or_a_quarter_of_the_search(budget_s, limit_s):
    tally = Tally(first_seed=1, limit_s=float("inf"), cpu_limit_s=budget_s)
    assert tally.run_limit_s(Experience()) is None  # the cost of a usual run is still unknown
    tally.add(PASSED)
    assert tally.run_limit_s(Experience()) == limit_s
    assert tally.run_limit_s(None) is None  # it repeats a stored failure


def test_costly_runs_do_not_count_against_the_test():
    tally = Tally(first_seed=1, limit_s=60)
    for result in PASSED, costly(), costly():
        tally.add(result)
    assert tally.deciding_run() is None


@pytest.mark.parametrize(("level", "kind"), [("failure", "crash"), ("suspect", "busy loop")])
def test_a_sign_of_a_defect_in_a_costly_run_decides_the_search(level, kind):
    tally, run = Tally(first_seed=1, limit_s=60), costly(Finding(level=level, kind=kind))
    for result in PASSED, run, PASSED:
        tally.add(result)
    assert tally.deciding_run() is run
