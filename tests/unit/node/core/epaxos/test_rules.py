"""EPaxos, rule by rule: who is enough, what conflicts, and what follows from reports."""

import pytest

from gong.node.core.ballot import NO_BALLOT, Ballot
from gong.node.core.epaxos.conflicts import Conflicts, do_conflict
from gong.node.core.epaxos.log import Phase
from gong.node.core.epaxos.messages import Commands, RecoverReply
from gong.node.core.epaxos.quorums import Quorums
from gong.node.core.epaxos.recovery import NO_OP, FastPathCandidate, Value, decide
from gong.node.core.quorum_reads import Numbers
from gong.node.instances import InstanceSet, instance_at
from gong.node.types import ReplicaId
from tests.support.node.exploration import command

A, B = (command("a"),), (command("b"),)
BALLOT = Ballot(3, ReplicaId(5))


@pytest.mark.parametrize(
    ("members", "slow", "fast"),
    [(1, 1, 1), (2, 2, 2), (3, 2, 2), (4, 3, 3), (5, 3, 3), (6, 4, 4), (7, 4, 5), (9, 5, 6)],
)
def test_quorums(members: int, slow: int, fast: int) -> None:
    quorums = Quorums(members)
    assert (quorums.slow, quorums.fast) == (slow, fast)
    assert 2 * slow > members, "any two slow ones meet"
    assert 2 * fast > members, "any two fast ones meet"
    assert members >= 2 * quorums.fast_path_failures + quorums.crashes - 1


def test_a_set_of_instances_knows_its_prefix() -> None:
    some = InstanceSet()
    for number in (1, 3, 2, 5):
        some.add(instance_at(1, number))
    assert (some.upto, list(some.beyond)) == ([0, 3], [instance_at(1, 5)])
    assert some.highest() == (0, 5)
    assert some.covers((0, 3))
    assert not some.covers((0, 4))
    assert instance_at(1, 4) not in some
    other = some.copy()
    other.add(instance_at(1, 4))
    assert (other.upto, some.upto) == ([0, 5], [0, 3])


def test_conflicts_are_the_latest_instances_that_touched_the_same_key() -> None:
    table = Conflicts(3)
    table.add(instance_at(0, 4), {"x": True, 7: True})
    table.add(instance_at(1, 2), {"x": False, 8: True})
    assert table.of({"x": True}) == [4, 2, 0]
    assert table.of({"x": False}) == [4, 0, 0], "two reads do not conflict"
    assert table.of({8: True}) == [0, 2, 0], "a session conflicts with itself"
    assert table.of({"y": True}) == [0, 0, 0]
    assert table.of(None) == [4, 2, 0], "a checkpoint conflicts with everything"
    table.add(instance_at(2, 1), None)
    assert table.of({"y": False}) == [0, 0, 1]


def test_two_commands_conflict_if_their_order_is_observable() -> None:
    assert do_conflict({"x": True}, {"x": False, "y": True})
    assert not do_conflict({"x": False}, {"x": False})
    assert not do_conflict({"x": True}, {"y": True})
    assert not do_conflict({"x": True}, {})
    assert do_conflict(None, {"x": False})


def report(
    phase: Phase,
    deps: Numbers = (0, 0, 0),
    *,
    value: Commands | None = A,
    voted: Ballot = NO_BALLOT,
) -> RecoverReply:
    first = None if phase is Phase.UNKNOWN else A
    return RecoverReply(64, BALLOT, phase, voted, value, deps, first, (0, 0, 0))


KNOWS = report(Phase.PRE_ACCEPTED)
KNOWS_MORE = report(Phase.PRE_ACCEPTED, (0, 1, 0))
UNKNOWN = report(Phase.UNKNOWN, (), value=None)
VOTED = report(Phase.ACCEPTED, (0, 1, 0), voted=Ballot(1, ReplicaId(2)))
VOTED_LATER = report(Phase.ACCEPTED, (), value=(), voted=Ballot(2, ReplicaId(3)))


@pytest.mark.parametrize(
    ("reports", "members", "expected"),
    [
        ([KNOWS, VOTED], 3, Value(A, (0, 1, 0))),
        ([VOTED, VOTED_LATER], 3, NO_OP),
        ([UNKNOWN, UNKNOWN], 3, NO_OP),
        ([UNKNOWN, KNOWS_MORE], 3, NO_OP),
        ([UNKNOWN, KNOWS], 3, FastPathCandidate(Value(A, (0, 0, 0)), 1)),
        ([KNOWS, KNOWS, UNKNOWN], 5, FastPathCandidate(Value(A, (0, 0, 0)), 2)),
        ([KNOWS, UNKNOWN, UNKNOWN, UNKNOWN], 7, NO_OP),
    ],
)  # fmt: skip
def test_recovery_makes_the_expected_decision_from_reports(
    reports: list[RecoverReply], members: int, expected: Value | FastPathCandidate
) -> None:
    heard = {ReplicaId(number + 2): each for number, each in enumerate(reports)}
    assert decide(heard, ReplicaId(1), Quorums(members)) == expected


def test_recovery_picks_a_no_op_if_the_coordinator_reports_no_commit() -> None:
    heard = {ReplicaId(1): KNOWS, ReplicaId(2): KNOWS}
    assert decide(heard, ReplicaId(1), Quorums(3)) == NO_OP
