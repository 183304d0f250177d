"""An undecided check names a suspect only if it has a reason."""

import pytest

from gong import ILLEGAL, Model
from gong.checker.formal import check
from gong.checker.limits import LimitReached, spend
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.linearizability.user_models import schedule, searches
from gong.checker.linearizability.user_models.finders.greedy.search import GreedySearch
from tests.support.checker.turns import hold_back_exhaustive_search
from tests.support.strategies import operation

pytestmark = pytest.mark.skipif(native_search() is None, reason="no native engine in this build")


class Tickets(Model):
    name, initial = "tickets", 0

    def step(self, state, action):
        return state + 1 if action.output == state else ILLEGAL


@pytest.mark.medium
@pytest.mark.parametrize(("last_repair", "is_named"), [(5, False), (200, True)])
def test_a_limit_during_one_of_many_slow_repairs_names_no_suspect(
    last_repair, is_named, monkeypatch
):
    class Slow(GreedySearch):
        def slices(self):
            for found in super().slices():
                for _ in range(last_repair if self.event == 10 else 5):
                    spend(10_000)
                    yield None
                if self.event == 10:
                    raise LimitReached("the limit of the test was reached")
                yield found

    hold_back_exhaustive_search(monkeypatch, turns=10_000)
    monkeypatch.setattr(searches, "GreedySearch", Slow)
    monkeypatch.setattr(
        schedule, "_IN_TURNS", [schedule._InTurns(schedule._Form.ANY, searches.Searches.greedy)]
    )
    history = [operation(n, "take", None, n, call=2 * n, return_=2 * n + 1) for n in range(20)]
    assert (check(history, Tickets()).suspicion is not None) == is_named
