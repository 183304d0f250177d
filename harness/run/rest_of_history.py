"""Look for further violations in the history of a run, with the guarantees and the limits of the run."""

from gong.checker import Model
from gong.checker.known import rest_of_history
from gong.checker.known.declarations import UNDECIDED, Sighting
from gong.checker.known.rest_of_history import sightings_in
from gong.harness.planning.options import RunOptions
from gong.harness.run.checks.history import budget_of, check_model, guarantees_of
from gong.history import History

__all__ = ["UNDECIDED", "RestOfHistory", "Sighting", "sightings_in"]


class RestOfHistory(rest_of_history.RestOfHistory):
    """The further checks of a run's history."""

    def __init__(self, history: History, model: Model, options: RunOptions) -> None:
        super().__init__(
            history,
            model,
            guarantees_of(options, history.header, model),
            lambda part, guarantee: check_model(model, part, guarantee, budget_of(options)),
        )
