"""Which node leads each shard, given what the nodes have answered."""

import pytest

from gong.harness.cluster.interface import Term
from gong.harness.cluster.leaders import Leaders, claims_in, led_shards

YES, NO = ("",), ()


def leaders_after_faults_began(answers):
    leaders = Leaders()
    leaders.update(answers)
    leaders.stop_counting()
    return leaders


def nodes(leaders):
    return {shard: claim.node for shard, claim in leaders.current.items()}


@pytest.mark.parametrize(
    ("answer", "expected"),
    [
        *((each, YES) for each in (True, 1, "leader", b"1")),
        *((each, NO) for each in (False, None, 0, "", [], set(), {})),
        ([0], ("0",)),
        ({"b", "a", 3}, ("3", "a", "b")),
        ({"x": 1}.keys(), ("x",)),
    ],
)
def test_an_answer_names_shards_or_is_a_truth_value(answer, expected):
    assert led_shards(answer) == expected


@pytest.mark.parametrize("answer", [{0: False}, [(False,)], [False], [("topic", 0)]])
def test_other_collections_are_refused(answer):
    with pytest.raises(TypeError, match="return a boolean"):
        led_shards(answer)


@pytest.mark.parametrize("led", [YES, ("a",)])
def test_an_isolated_leader_is_replaced_although_it_claims_the_lead(led):
    leaders = leaders_after_faults_began({1: led, 2: NO})
    has_successor = leaders.succession([1])
    leaders.update({1: led, 2: led})
    assert has_successor()
    assert (nodes(leaders), leaders.claimants, leaders.is_contested) == ({led[0]: 2}, [2, 1], True)


@pytest.mark.parametrize("led", [YES, ("a",)])
def test_a_node_that_says_no_only_by_exceptions_can_lead_again(led):
    leaders = leaders_after_faults_began({1: led, 2: None})
    for old, new in (1, 2), (2, 1), (1, 2):
        has_successor = leaders.succession([old])
        for _ in range(2):
            leaders.update({old: None, new: led})
        assert has_successor()
        assert nodes(leaders) == {led[0]: new}


def test_a_leader_that_resumes_does_not_succeed_its_killed_successor():
    leaders = leaders_after_faults_began({1: YES})
    for _ in range(2):
        leaders.update({2: YES}, paused=[1])
    has_successor = leaders.succession([2])
    leaders.update({1: YES}, down=[2])
    assert not has_successor()


@pytest.mark.parametrize("led", [YES, ("a",)])
def test_a_stale_leader_does_not_succeed_its_killed_successor(led):
    leaders = leaders_after_faults_began({1: led})
    leaders.update({1: led, 2: led})
    has_successor = leaders.succession([2])
    leaders.update({1: led}, down=[2])
    leaders.update({1: led, 2: NO})
    assert not has_successor()
    leaders.update({1: NO, 3: led})
    assert has_successor()


def after_a_failover(old, new):
    leaders = leaders_after_faults_began({1: old, 2: NO})
    leaders.update({2: new}, down=[1])
    return leaders


@pytest.mark.parametrize("led", [YES, ("a",), claims_in(Term(7))])
@pytest.mark.parametrize("while_starting", [None, NO])
def test_a_restarted_leader_that_remembers_its_role_does_not_displace_its_successor(
    led, while_starting
):
    leaders = after_a_failover(led, led)
    has_successor = leaders.succession([2])
    leaders.update({1: while_starting, 2: led}, starting=[1])
    leaders.update({1: led, 2: led})
    assert ([*nodes(leaders).values()], leaders.claimants, has_successor()) == ([2], [2], False)
    leaders.update({1: led, 2: NO})
    assert ([*nodes(leaders).values()], has_successor()) == ([1], True)


def test_a_restarted_leader_may_win_an_election_against_an_isolated_successor():
    leaders = after_a_failover(YES, YES)
    leaders.update({1: NO, 2: YES})
    leaders.update({1: YES, 2: YES})
    assert nodes(leaders) == {"": 1}


def test_another_term_shows_that_a_restarted_leader_has_won_an_election():
    first, second, third = (claims_in(Term(number)) for number in (1, 2, 3))
    leaders = after_a_failover(first, second)
    leaders.update({1: third, 2: second}, starting=[1])
    assert nodes(leaders) == {"": 1}


def test_a_numbered_shard_passes_on_when_its_isolated_leader_resigns():
    leaders = leaders_after_faults_began({1: YES, 2: YES})
    has_successor = leaders.succession([2])
    assert not has_successor()
    leaders.update({4: YES})
    assert has_successor()
    leaders.update({2: NO})
    assert nodes(leaders) == {"#1": 1, "#2": 4}


def test_a_handover_in_another_shard_is_no_failover():
    leaders = leaders_after_faults_began({1: YES, 2: YES})
    has_successor = leaders.succession([1])
    leaders.update({}, down=[1])
    leaders.update({2: NO, 4: YES}, down=[1])
    assert not has_successor()


def test_a_leader_that_is_slow_to_come_back_does_not_succeed_another():
    leaders = leaders_after_faults_began({1: YES, 2: YES})
    leaders.update({}, down=[1])
    has_successor = leaders.succession([2])
    leaders.update({1: NO}, down=[2])
    leaders.update({1: YES}, down=[2])
    assert not has_successor()


def test_shards_are_counted_until_the_first_fault():
    leaders = Leaders()
    leaders.update({1: YES})
    leaders.update({2: YES})
    assert leaders.shards == [""]  # this may be a change of the only leader
    leaders.update({})
    assert nodes(leaders) == {"#1": 1, "#2": 2}
    leaders.update({1: NO})
    assert nodes(leaders) == {"": 2}
