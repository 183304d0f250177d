"""The quick comparison of plain results agrees with converting them first."""

from itertools import product

from gong.checker.models.classes.model import is_match
from gong.checker.models.classes.results import Acknowledgement, Response, as_recorded, plain_match

ATOMS = [None, True, 1, 1.0, "1", float("nan")]
FORMS = [
    lambda one: one,
    lambda one: [one],
    lambda one: (one,),
    lambda one: {one},
    lambda one: [0] * 9 + [one],
    lambda one: [(one,), 0],
    lambda one: [[one], 0],
    lambda one: {one: 0},
    lambda one: {"a": one, "b": 1},
    lambda one: {"b": one, "a": 1},
]
VALUES = [[], {}, *(form(atom) for form in FORMS for atom in ATOMS)]


def test_a_quick_answer_is_the_answer_of_the_conversion():
    answers = set()
    for result, output in product(
        VALUES, [*VALUES, Acknowledgement(None), Response(a=1, b=1, c=0)]
    ):
        answers.add(quick := plain_match(result, output))
        assert quick in (None, is_match(as_recorded(result, output), output)), (result, output)
    assert answers == {None, True, False}


def test_a_quick_answer_about_a_response_of_go_is_the_answer_of_the_conversion():
    items = [None, False, 0, 1, True, "", [], [1], [0], {}, {"a": 0}, {"a": 1}, {1: 1}, {"1": 1}]
    results = [{"is_ok": one} for one in items] + [{"is_ok": one, "n": 1} for one in items]
    results += [{}, {"is_ok": 1, "IsOk": 0}, {1: 1}]
    responses = [Response(N=n, IsOk=one) for one in items for n in (0, 1)]
    responses += [Response(), Response(IsOk=1, is_ok=0)]
    answers = set()
    for result, output in product(results, responses):
        answers.add(quick := plain_match(result, output))
        assert quick in (None, is_match(as_recorded(result, output), output)), (result, output)
    assert answers == {None, True, False}
