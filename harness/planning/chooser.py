"""Choose the recipe of a run, so that each recipe gets its share of a search.

Independent draws would let a short search miss a recipe altogether. A strict rotation would give the
same recipe to all jobs that start together, because they know the same earlier runs. The choice is
therefore random, but a fixed share that is a whole run behind comes first, and the recipes that
divide the rest become much less likely while they are ahead of each other.
"""

from collections.abc import Mapping, Sequence

from gong.harness.planning.memory import RECIPE, Memory
from gong.harness.planning.recipe import Fixed, OfTheRest, Recipe
from gong.harness.planning.situation import Situation


def choose(recipes: Sequence[Recipe], situation: Situation) -> Recipe:
    """Return one of the recipes that suit the situation, and note the choice."""
    choices = situation.choices
    suitable = [recipe for recipe in recipes if recipe.suits(situation)]
    ready = [recipe for recipe in suitable if recipe.after_runs <= choices.memory.runs]
    weights = _weights({recipe.name: recipe.share(situation) for recipe in ready}, choices.memory)
    (chosen,) = choices.random.choices(ready, [weights[recipe.name] for recipe in ready])
    choices.note(RECIPE, [recipe.name for recipe in suitable], chosen.name)
    return chosen


def _weights(shares: Mapping[str, Fixed | OfTheRest], memory: Memory) -> dict[str, float]:
    """Return the relative chance of each recipe for the next run."""
    fixed = {name: share.fraction for name, share in shares.items() if isinstance(share, Fixed)}
    parts = {name: share.weight for name, share in shares.items() if isinstance(share, OfTheRest)}
    assert parts, "no recipe takes the rest of the runs"

    tries = memory.tries(RECIPE)
    owed = {name: fraction * memory.runs - tries[name] for name, fraction in fixed.items()}
    overdue = {name: runs for name, runs in owed.items() if runs >= 1}
    if overdue:
        return dict.fromkeys(shares, 0.0) | overdue

    rest = max(0.0, 1 - sum(fixed.values()))
    turns = memory.in_rotation(RECIPE, parts)
    return fixed | {name: rest * weight / sum(turns.values()) for name, weight in turns.items()}
