"""Let the other searches of a user's model decide histories that the exhaustive search would decide at once."""

from gong.checker.limits import LimitReached
from gong.checker.linearizability.search.exhaustive import ExhaustiveSearch
from gong.checker.linearizability.user_models import schedule, searches


def hold_back_exhaustive_search(monkeypatch, *, turns, then_stops=False):
    """It waits for some turns. After them it searches, or with `then_stops` it ends the check as a limit would.

    The live search does not run either.
    """
    advance = ExhaustiveSearch.advance

    def first_look(self, work):
        advance(self, min(work, 30))  # the guesses need a few states
        self.replace_with(self.lowered)

    def slices(self):
        yield from [None] * turns
        if then_stops:
            raise LimitReached("the limit of the test was reached")
        while True:
            yield advance(self)

    monkeypatch.setattr(ExhaustiveSearch, "advance", first_look)
    monkeypatch.setattr(ExhaustiveSearch, "slices", slices)
    monkeypatch.setattr(searches, "_STUCK_WORK", 10_000)
    monkeypatch.setattr(schedule, "suits", lambda _model: False)
