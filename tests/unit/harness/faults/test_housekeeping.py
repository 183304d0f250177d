"""A storage drill works through the table of faults and crash points."""

from collections import Counter
from itertools import pairwise
from random import Random

import pytest

from gong.harness.faults.coverage.crashes import POINT_FAULTS, CrashCoverage, faults_at
from gong.harness.faults.coverage.housekeeping import least_tried

OPERATIONS = ["write log", "fsync log", "create table", "write table", "fsync table", "remove log"]
POINTS = [
    *(f"after `{OPERATIONS[n - 1]}` and before `{each}`" for n, each in enumerate(OPERATIONS)),
    "after `read table` and before `read table`",
]


def test_short_runs_of_a_search_together_try_every_cell():
    tried = []
    for seed in range(6):
        coverage, turns = CrashCoverage(seen=Counter(POINTS * 2)), Counter()
        coverage.remember(tried)
        for _ in POINT_FAULTS:
            cell = least_tried(coverage, turns, [*POINT_FAULTS], POINTS, Random(seed))
            assert cell.accepts(cell.point)
            coverage.note_fault(cell.fault, cell.point)
        assert coverage.injected_errors() == ["disk-error", "disk-full"]
        tried += coverage.tried_names()
    coverage.remember(tried)
    assert {*coverage.met_earlier} == {(f, point) for point in POINTS for f in faults_at(point)}


def test_a_fault_without_an_effect_does_not_take_the_turns_of_the_others():
    coverage, turns = CrashCoverage(seen=Counter(POINTS)), Counter()
    cells = [least_tried(coverage, turns, [*POINT_FAULTS], POINTS, Random(0)) for _ in POINT_FAULTS]
    assert {cell.fault for cell in cells} == {*POINT_FAULTS}


def test_a_run_continues_the_round_of_faults_that_an_earlier_one_has_begun():
    tried, faults = [], []
    for seed in range(len(POINT_FAULTS)):
        coverage = CrashCoverage(seen=Counter(POINTS))
        coverage.remember(tried)
        cell = least_tried(coverage, Counter(), [*POINT_FAULTS], POINTS, Random(seed))
        coverage.note_fault(cell.fault, cell.point)
        tried += coverage.tried_names()
        faults.append(cell.fault)
    assert sorted(faults) == sorted(POINT_FAULTS)


@pytest.mark.parametrize("fault", ["kill", "disk-full"])
def test_all_probes_together_get_one_turn_after_the_other_points(fault):
    probes = [f"{call} {folder}/probe" for folder in "abcd" for call in ("create", "remove")]
    at_probes = [f"after `{a}` and before `{b}`" for a, b in pairwise(probes)]
    points, others = [*at_probes, *POINTS], sum(fault in faults_at(each) for each in POINTS)
    coverage, chosen = CrashCoverage(seen=Counter(points * 2)), []
    for seed in range(2 * (others + 1)):
        cell = least_tried(coverage, Counter(), [fault], points, Random(seed))
        coverage.note_fault(fault, cell.point)
        chosen.append(cell.point in at_probes)
    assert chosen == [*[False] * others, True] * 2
