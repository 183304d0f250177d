"""Choose the recipe of a run, so that each recipe gets its share of a search.

Independent draws would let a short search miss a recipe altogether. A strict rotation would give the
same recipe to all jobs that start together, because they know the same earlier runs. The choice is
therefore random, but a recipe that is a whole run behind its share comes first, and one that is ahead
becomes less likely.
"""

from collections.abc import Mapping, Sequence

from gong.harness.planning.memory import FATIGUE, RECIPE
from gong.harness.planning.recipe import Fixed, OfTheRest, Recipe
from gong.harness.planning.situation import Situation


def choose(recipes: Sequence[Recipe], situation: Situation) -> Recipe:
    """Return one of the recipes that suit the situation, and note the choice."""
    choices = situation.choices
    suitable = [recipe for recipe in recipes if recipe.suits(situation)]
    ready = [recipe for recipe in suitable if recipe.after_runs <= choices.memory.runs]
    shares = _fractions({recipe.name: recipe.share(situation) for recipe in ready})
    weights = _weights(shares, choices.memory.tries(RECIPE))
    (chosen,) = choices.random.choices(ready, [weights[recipe.name] for recipe in ready])
    choices.note(RECIPE, [recipe.name for recipe in suitable], chosen.name)
    return chosen


def _fractions(shares: Mapping[str, Fixed | OfTheRest]) -> dict[str, float]:
    """Return the fraction of all runs that each share amounts to."""
    fixed = {name: share.fraction for name, share in shares.items() if isinstance(share, Fixed)}
    parts = {name: share.weight for name, share in shares.items() if isinstance(share, OfTheRest)}
    assert parts, "no recipe takes the rest of the runs"
    rest = max(0.0, 1 - sum(fixed.values()))
    return fixed | {name: rest * weight / sum(parts.values()) for name, weight in parts.items()}


def _weights(shares: Mapping[str, float], tries: Mapping[str, int]) -> dict[str, float]:
    """Return the relative chance of each recipe for the next run."""
    # Only the runs of these recipes count. They had no chance in the runs that required another.
    runs = sum(tries[name] for name in shares)
    owed = {name: share * runs - tries[name] for name, share in shares.items()}
    overdue = {name: count for name, count in owed.items() if count >= 1}
    if overdue:
        return dict.fromkeys(shares, 0.0) | overdue
    ahead = {name: max(0.0, -count) for name, count in owed.items()}
    return {name: share * FATIGUE ** ahead[name] for name, share in shares.items()}
