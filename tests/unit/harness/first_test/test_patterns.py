"""A learned pattern accepts later successes, and no errors."""

import re

import pytest

from gong.harness.first_test.patterns import pattern_of


@pytest.mark.parametrize(
    ("seen", "later", "error"),
    [
        (["200", "201"], "201", "500"),
        (["OK 7", "OK 8"], "OK 1234", "ERR 7"),
        ([":1"], ":1", ":0"),
        (["200 1"], "200 1", "200 0"),
        (["200 7", "200 8", "200 9"], "200 10", "200 -1"),
        (['{"code": 0, "term": 1}'], '{"code": 0, "term": 2}', '{"code": 1, "term": 1}'),
        (['{"ok": true, "by": "n1"}'], '{"ok": true, "by": "n2"}', '{"ok": false, "by": "n1"}'),
        (["took 1.5ms, acks [1, 2]"], "took 0s, acks [1, 2, 3]", "took 0s, acks []"),
        (["k1", "k2"], "k77", "BUSY"),
        (["v7000001"], "v3", "BUSY"),
        (["a.*"], "a.*", "ab"),
    ],
)
def test_only_what_may_vary_is_widened(seen, later, error):
    assert re.fullmatch(pattern_of(seen), later)
    assert not re.fullmatch(pattern_of(seen), error)


def test_a_refusal_that_differs_by_a_number_narrows_only_that_number():
    seen = [f"applied=1 term=1 index={index}" for index in range(1, 5)]
    pattern = pattern_of(seen, refusals=["applied=0 term=1 index=4"])
    assert re.fullmatch(pattern, "applied=1 term=2 index=99")
    assert not re.fullmatch(pattern, "applied=0 term=2 index=99")


def test_the_current_value_is_captured_and_not_the_previous_one():
    pattern = pattern_of(["was v7000001, is v7000002"], values=["v7000002"])
    assert re.fullmatch(pattern, "was v1, is v2").groups() == ("v2",)
