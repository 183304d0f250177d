"""Signatures of crash points, and the order in which they are tried."""

from collections import Counter
from itertools import pairwise
from random import Random

from gong.harness.cluster.disk.fuse import Request
from gong.harness.cluster.disk.inodes import Inode
from gong.harness.cluster.disk.tripwire import Tripwire
from gong.harness.faults.coverage.crashes import CrashCoverage, probe_operations


def holds(tripwire, operation, *arguments):
    return tripwire.holds(Request(operation, 0, 1, 0, 0, arguments), lambda _: Inode(1, 0, 0, 0))


def test_numbers_in_names_make_no_new_points():
    tripwire = Tripwire()
    for name in "table1-009.db", "table22-00a.db", "table3-f3e.db":
        holds(tripwire, "remove", name)
    assert tripwire.seen == {"after `remove table#-#.db` and before `remove table#-#.db`": 2}


def test_random_names_make_few_points():
    tripwire, random = Tripwire(), Random(1)
    for _ in range(1000):
        holds(tripwire, "remove", "".join(random.choices("uvwxyz", k=9)))
    assert len(tripwire.seen) < 40


def test_all_changes_wait_from_the_point_on_except_those_of_mappings():
    tripwire = Tripwire()
    tripwire.aim(["after `remove a` and before `rename b a`"], is_inverted=False)
    assert not holds(tripwire, "remove", "a")
    assert holds(tripwire, "rename", 1, "b", "a")
    assert holds(tripwire, "write", 0, 0, b"x")
    assert not holds(tripwire, "write", 0, 1, 0, b"x"), "this writes back a mapping"
    assert not holds(tripwire, "read", 0, 1)
    tripwire.note_crash()
    assert not holds(tripwire, "fsync")


def test_a_pattern_lets_the_server_pass_all_other_points_even_new_ones():
    tripwire = Tripwire()
    tripwire.aim((), is_inverted=True, pattern="before `remove [cd]`")
    assert [holds(tripwire, "remove", name) for name in "cabd"] == [False, False, False, True]


def spared(coverage, waited_s):
    return [point for point, s in coverage.delays_under_load_s().items() if waited_s < s]


def after(operation):
    return f"after `{operation}` and before `fsync log`"


def test_untried_points_qualify_at_once_and_the_most_worn_ones_last():
    rare, common, once, twice = map(after, ("remove a", "write log", "remove b", "remove c"))
    seen = Counter({rare: 2, common: 500, once: 2, twice: 2})
    coverage = CrashCoverage(seen, Counter({once: 1, twice: 2}))
    assert [spared(coverage, s) for s in (0, 5, 9.5)] == [[once, twice], [once, twice], []]
    coverage.tried.update([rare, common])
    assert [spared(coverage, s) for s in (4.4, 6)] == [[common, twice], []]


def test_points_that_show_a_recovery_nothing_new_wait_only_for_untried_ones_that_do():
    points = [*map(after, ["create a", "write a", "fsync log", "rename a b", "write log"])]
    coverage = CrashCoverage(Counter(points))
    assert [spared(coverage, s) for s in (0, 5)] == [points[:3], []]
    coverage.tried.update(points[3:])
    assert spared(coverage, 0) == points[3:]


def test_a_run_spares_what_earlier_runs_have_tried_even_before_it_sees_it():
    old, new = after("remove a"), after("remove b")
    recovery = [f"{after(f'remove {name}')} during recovery" for name in "abcdef"]
    first = CrashCoverage(tried=Counter([old, old, *recovery[:2]]))
    second = CrashCoverage(Counter([new, *recovery]))
    second.remember([*first.tried_names(), f"event: {new}"])
    assert (second.tries(old), second.tries(new), second.tried_names()) == (2, 0, [])
    assert old in spared(second, 0)
    assert second.spared_in_recovery(Random(1)) == [new, *recovery[:2], old]


def in_recovery(*operations):
    return [f"after `{a}` and before `{b}` during recovery" for a, b in pairwise(operations)]


def test_only_an_empty_file_that_is_removed_at_once_is_a_probe():
    points = in_recovery(
        *("create probe", "remove probe", "create lock", "write log", "remove lock"),
        *("create journal", "remove journal", "create journal", "write journal"),
        *("truncate probe", "remove probe"),
    )
    assert probe_operations(points) == {"create probe", "truncate probe", "remove probe"}


def test_recoveries_crash_at_one_probe_at_most_and_only_after_the_other_points():
    probes = [f"{call} {folder}/probe" for folder in "abcd" for call in ("create", "remove")]
    points = in_recovery(*probes, "write log", "fsync log", "write table", "fsync table")
    coverage, random, crashes = CrashCoverage(Counter(points)), Random(1), []
    for coverage.recoveries in range(20):
        left_alone = coverage.spared_in_recovery(random)
        if point := next((each for each in points if each not in left_alone), None):
            coverage.note_fault("kill", point)
            crashes.append("probe" in point)
    assert crashes[:3] == [False] * 3
    assert crashes.count(True) == 1


def test_a_recovery_passes_the_probes_that_it_is_the_first_to_show():
    coverage = CrashCoverage()
    is_spared = coverage.sparing_in_recovery(Random(1))
    for point in in_recovery("create probe", "remove probe", "write log", "fsync log"):
        coverage.seen[point] += 1
        assert is_spared(point) == ("probe" in point)


def test_under_load_the_points_after_probes_wait_for_the_others():
    points = ["after `create a` and before `remove a`", after("remove a"), after("write log")]
    coverage = CrashCoverage(Counter(points))
    assert (spared(coverage, 0), coverage.untried) == (points[:2], 1)
