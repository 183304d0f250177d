"""A counter that returns infinity is a violation, and not an error of the model."""

import math

import pytest

from gong.checker import check, find_model
from gong.checker.linearizability.columnar import IS_NATIVE
from tests.support.strategies import operation


@pytest.mark.parametrize("output", [math.inf, -math.inf])
@pytest.mark.parametrize("engine", ["auto", "reference", *(["native"] if IS_NATIVE else [])])
def test_no_sum_explains_a_read_of_infinity(output: float, engine: str) -> None:
    history = [
        operation(0, "add", 1, None, call=0, return_=1),
        operation(1, "read", None, output, call=2, return_=3),
    ]
    assert not check(history, find_model("counter"), engine=engine)
