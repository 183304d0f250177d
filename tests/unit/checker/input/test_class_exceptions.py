"""A violation that rests on an exception of a user's class names that exception."""

import re

import gong
from tests.support.strategies import timeline


class Tally:
    def __init__(self):
        self.counts = {}

    def start(self):
        self.counts["n"] = 0

    def peek(self):
        return self.counts["n"]


def caveat(*rows):
    spans = [(f, None, output, 2 * n, 2 * n + 1) for n, (f, output) in enumerate(rows)]
    verdict = gong.check(timeline(*spans), gong.model_of(Tally))
    assert isinstance(verdict, gong.NotLinearizable)
    return verdict.caveat


def test_an_exception_that_no_operation_records_is_named_with_its_method():
    expected = r"Tally\.peek raises KeyError .*test_class_exceptions\.py, line \d+"
    assert re.search(expected, caveat(("peek", 0)))


def test_other_violations_have_no_caveat():
    assert caveat(("start", None), ("peek", 1)) is None
    assert caveat(("peek", "KeyError"), ("peek", 0)) is None
