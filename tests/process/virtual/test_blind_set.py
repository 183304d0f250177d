"""The aimed faults of the blind sets still reach a bug of each server."""

import pytest

from benchmarks.blind import reach
from benchmarks.blind.catalogue import SETS
from gong.harness.virtual.supervisor import why_not
from tests.support.harness.disks import need_disks
from tests.support.needed import is_missing

pytestmark = pytest.mark.process


@pytest.mark.parametrize("bug", ["empty-install", "tick-lease"])
def test_an_aimed_fault_fails_with_its_bug_and_passes_without_it(tmp_path, bug):
    if problem := why_not():
        is_missing(problem)
    assert reach.outcomes(bug, tmp_path, time_limit_s=12) == ["failed", "passed"]


def test_the_second_set_has_a_bug_that_its_aimed_fault_reaches(tmp_path):
    if problem := why_not():
        is_missing(problem)
    bug = [*SETS["second"]][4]  # a change of the search runs this test, which must name no bug
    assert reach.outcomes(bug, tmp_path, time_limit_s=4) == ["failed", "passed"]


def test_the_third_set_has_a_bug_that_its_aimed_fault_reaches(tmp_path):
    if problem := why_not():
        is_missing(problem)
    need_disks()
    bug = [*SETS["third"]][10]  # a change of the search runs this test, which must name no bug
    assert reach.outcomes(bug, tmp_path, time_limit_s=4) == ["failed", "passed"]
