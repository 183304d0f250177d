"""Signatures of crash points, and the order in which they are tried."""

from collections import Counter
from random import Random

from gong.harness.cluster.disk.fuse import Request
from gong.harness.cluster.disk.inodes import Inode
from gong.harness.cluster.disk.tripwire import Tripwire
from gong.harness.faults.coverage.crashes import CrashCoverage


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
