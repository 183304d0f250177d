"""Which claims to lead contradict each other."""

import pytest

from gong import Term
from gong.harness.cluster.leaders import claims_in
from gong.harness.cluster.rivals import Rivalries

FAULT = object()
GUESS = Term(1, is_guess=True)


def found_in(*polls, has_unnamed_shards=False, pause_s=0.6):
    """Each poll has the answers of n1 and n2."""
    rivalries = Rivalries(has_unnamed_shards=has_unnamed_shards)
    for number, poll in enumerate(polls):
        if poll is FAULT:
            rivalries.note_fault()
            continue
        answers = {f"n{n}": None if a is None else claims_in(a) for n, a in enumerate(poll, 1)}
        rivalries.update(answers, asked=number * pause_s, now=number * pause_s)
    return [(each.shard, each.term, each.is_guess) for each in rivalries.found.values()]


@pytest.mark.parametrize(
    ("answers", "expected"),
    [
        ((Term(0), Term(0)), [("", 0, False)]),
        ((Term(1), Term(2)), []),
        ((True, True), [("", None, False)]),
        ((1, 1), [("", None, False)]),
        ((["a"], ["b"]), []),
        ((["a", "b"], ["b"]), [("b", None, False)]),
        ((Term(1, shard="a"), Term(1, shard="b")), []),
        (([Term(1, shard=0), Term(2, shard=1)], [Term(2, shard=1)]), [("1", 2, False)]),
        ((GUESS, GUESS), [("", 1, True), ("", None, True)]),
        ((GUESS, Term(2, is_guess=True)), [("", None, True)]),
    ],
)
def test_only_claims_that_last_are_compared(answers, expected):
    assert found_in(*[answers] * 3) == expected
    assert found_in(*[answers] * 2) == []
    assert found_in(*[answers] * 20, pause_s=0.05) == []
    assert found_in(answers, answers, (answers[0], None), answers, answers) == []


def test_after_a_fault_only_terms_count():
    assert found_in(FAULT, *[(True, True)] * 9) == []
    assert found_in(FAULT, *[(Term(1), Term(1))] * 3) == [("", 1, False)]


def test_a_term_has_one_leader_for_ever():
    assert found_in(*[(Term(1), False)] * 3, *[(None, Term(1))] * 3) == [("", 1, False)]
    assert found_in(*[(True, False)] * 3, *[(None, True)] * 3) == []


def test_the_role_may_have_been_read_before_the_term():
    polls = [*[(Term(1), False)] * 3, (Term(2), Term(2)), *[(False, Term(2))] * 3]
    assert found_in(*polls) == []


def test_a_slow_poll_makes_no_claim_last():
    rivalries, answers = Rivalries(has_unnamed_shards=False), {"n1": {"": None}, "n2": {"": None}}
    rivalries.update(answers, asked=0, now=3)
    rivalries.update(answers, asked=3, now=6)
    assert (rivalries.found, rivalries.is_in_doubt) == ({}, True)


@pytest.mark.parametrize("answer", [True, Term(1)])
def test_claims_without_a_shard_may_be_for_different_ones(answer):
    assert found_in(*[(answer, answer)] * 3, has_unnamed_shards=True) == []


@pytest.mark.parametrize(("number", "shard"), [("7", None), (1, 1.5)])
def test_a_term_of_another_type_is_refused(number, shard):
    with pytest.raises(TypeError, match="integer"):
        claims_in(Term(number, shard=shard))
