"""Describe the violation that the greedy search suspects, for a check that stays undecided."""

from itertools import pairwise

lazy from gong.checker.explain.diagnosis.own_models import suspected_difference
lazy from gong.checker.explain.findings import mentions_in
lazy from gong.checker.explain.hard_keys import Suspicion
lazy from gong.checker.explain.wording import explanation_of
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.search.causes import mention
lazy from gong.checker.linearizability.user_models.finders.greedy.search import GreedySearch
lazy from gong.checker.linearizability.user_models.finders.guessed import GuessedSearch
lazy from gong.checker.linearizability.user_models.guessed_declarations import Guesser
lazy from gong.checker.linearizability.user_models.pasted_declarations import (
    assumption_of,
    source_of,
)


def suspicion_of(
    greedy: GreedySearch, guesser: Guesser, guessed: GuessedSearch, obstacle: str | None
) -> Suspicion:
    """Describe the response at which the search is stuck. `obstacle` says why `step` cannot be traced."""
    problem = greedy.prefixes.problem
    culprit, closest = mention(problem, greedy.event), greedy.prefixes.closest(greedy.path[-1])
    finding = suspected_difference(culprit, closest.state, problem.operations)
    involved = [one.operation for one in mentions_in(finding)]
    # The valid order tests the guesses. A search with true ones gets as far as that order, or, because
    # it looks ahead, as far as the update that the rejected result lacks.
    steps = [(prefix.state, one) for prefix in greedy.path for one in prefix.observed]
    steps += [(before.state, after.move) for before, after in pairwise(greedy.path)]
    fitting = [guesser.fits(state, problem.classes[one]) for state, one in watched(steps)]
    end = min(greedy.event, guessed.reached + 2 * len(greedy.path[-1].pending))
    returns = [one.return_ for one in involved if one.return_ is not None]
    is_as_far = (mention(problem, end).operation.return_ or 0) >= min(returns, default=0)
    guesses = guesser.missing_by_family()
    is_probable = guessed.is_refuted and is_as_far and all(fitting) and bool(guesses)
    return Suspicion(
        operation=culprit.operation.index,
        operations=tuple(sorted({one.index for one in involved})),
        details=explanation_of(finding, culprit.operation.key),
        assumption=assumption_of(guesses) if is_probable else None,
        declarations=source_of(guesses),
        obstacle=obstacle,
    )
