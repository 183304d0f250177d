"""A history may spell the name of a method in the style of its own language."""

from io import BytesIO

import pytest

import gong
from gong.checker import VerdictKind as Kind
from tests.support.history.file_encodings import lines


@pytest.mark.parametrize("name", ["add-and-get", "addAndGet", "ADD_AND_GET"])
def test_a_name_with_other_separators_names_the_method(name):
    class Counter:
        def __init__(self):
            self.total = 0

        def add_and_get(self, amount):
            self.total += amount
            return self.total

    for second, is_valid in (3, True), (2, False):
        first = {"process": 1, "f": name, "value": 1, "output": 1, "call": 1, "return": 2}
        text = lines([first, first | {"value": 2, "output": second, "call": 3, "return": 4}])
        verdict = gong.check(gong.load(BytesIO(text.encode())), gong.model_of(Counter))
        assert verdict.kind is (Kind.LINEARIZABLE if is_valid else Kind.NOT_LINEARIZABLE)
