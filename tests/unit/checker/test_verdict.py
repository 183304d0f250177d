"""Verdicts are compared, hashed and shown as any frozen dataclass is."""

from gong.checker.verdict import Linearizable, Statistics, Undecided, ViolatedKeys, Witness


def test_only_the_fields_that_compare_decide_equality():
    plain = Linearizable(Witness((0, 1)))
    counted = Linearizable(Witness((0, 1)), Statistics(operations=2), caveat="a note")
    assert (plain == counted, hash(plain) == hash(counted)) == (True, True)
    assert plain != Linearizable(Witness((1, 0)))
    assert Undecided("a limit") != Witness("a limit")


def test_a_verdict_shows_its_fields_but_not_the_hidden_ones():
    assert repr(ViolatedKeys(1, 2)) == "ViolatedKeys(count=1, unchecked=2)"
    shown = repr(Undecided("a limit"))
    assert shown.startswith("Undecided(reason='a limit', statistics=Statistics(operations=0, ")
    assert "formal=" not in shown
