"""A class with one attribute gets the searches that guess, as the same model with a `step` does."""

from random import Random

import pytest

from benchmarks.custom_models.crash_histories import with_crashes
from benchmarks.custom_models.plain_histories import WORKLOADS
from benchmarks.custom_models.twins import TWINS
from gong.checker import Linearizable, model_of
from gong.checker.budget import Budget, Meter
from gong.checker.formal import check
from gong.checker.linearizability.search.lowering import native_search

pytestmark = pytest.mark.skipif(native_search() is None, reason="no native engine in this build")


@pytest.mark.slow
@pytest.mark.parametrize("name", ["text", "bank", "reentrant-lock"])
def test_a_correct_history_with_crashes_takes_little_work(name):
    history = with_crashes(WORKLOADS[name], Random(f"{name}, seed 0"), operations=1000).operations
    budget = Meter(Budget()).allowing(1_500_000).as_budget()
    assert isinstance(
        check(history, model_of(TWINS[name]), budget=budget, engine="native"), Linearizable
    )
