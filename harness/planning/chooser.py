"""Choose the recipe of a run, so that a search tries each recipe early and then keeps their shares.

A search has three stages. It opens with a few short runs in a fixed order. Then two of three runs go
to recipes that it has not tried, because the first run of a recipe finds more than any later one. All
other runs go to the tried recipes, by their shares. These are shares of CPU time, so a costly run
uses up several turns of its recipe, and a cheap one, as on a single node, only a part of one.

Independent draws would let the shares drift. A strict rotation would give the same recipe to all jobs
that start together, because they know the same earlier runs. The choice is therefore random, but a
fixed share comes first if it is a whole run behind, and waits while it is ahead. The recipes that
divide the rest become much less likely while they are ahead of each other.
"""

from collections.abc import Mapping, Sequence

from gong.harness.planning.memory import RECIPE, Memory, in_rotation
from gong.harness.planning.recipe import Fixed, OfTheRest, Recipe, Repertoire
from gong.harness.planning.situation import Situation


def choose(repertoire: Repertoire, situation: Situation) -> Recipe:
    """Return one of the recipes that suit the situation, and note the choice."""
    choices = situation.choices
    suitable = [recipe for recipe in repertoire.recipes if recipe.suits(situation)]
    chosen = _next_of_opening(repertoire.opening, situation) or _draw(suitable, situation)
    choices.note(RECIPE, [recipe.name for recipe in (*suitable, chosen)], chosen.name)
    return chosen


def _next_of_opening(opening: Sequence[Recipe], situation: Situation) -> Recipe | None:
    """Return the first recipe of the opening that neither a finished run nor a current one has."""
    memory = situation.choices.memory
    if not memory.is_opening:
        return None
    tries = memory.tries(RECIPE)
    left = [recipe for recipe in opening if not tries[recipe.name] and recipe.suits(situation)]
    return next(iter(left[memory.runs_in_progress :]), None)


def _draw(suitable: Sequence[Recipe], situation: Situation) -> Recipe:
    memory = situation.choices.memory
    ready = {recipe.name: recipe for recipe in suitable if recipe.after_runs <= memory.runs}
    shares = {name: recipe.share(situation) for name, recipe in ready.items()}
    fractions = _fractions(shares)
    weights = _untried(fractions, memory) or _by_share(shares, fractions, memory)
    (chosen,) = situation.choices.random.choices(list(weights), list(weights.values()))
    return ready[chosen]


def _fractions(shares: Mapping[str, Fixed | OfTheRest]) -> dict[str, float]:
    """Return the fraction of the search that each recipe should get.

    Many small fixed shares must not starve the recipes that find most bugs. Those therefore get at
    least half of what the largest fixed share leaves, and the fixed shares shrink to make room.
    """
    fixed = {name: share.fraction for name, share in shares.items() if isinstance(share, Fixed)}
    parts = {name: share.weight for name, share in shares.items() if isinstance(share, OfTheRest)}
    assert parts, "no recipe takes the rest of the runs"

    rest_min = (1 - max(fixed.values(), default=0)) / 2
    rest = max(rest_min, 1 - sum(fixed.values()))
    excess = max(1.0, sum(fixed.values()) / (1 - rest_min))
    fractions = {name: fraction / excess for name, fraction in fixed.items()}
    return fractions | {name: rest * weight / sum(parts.values()) for name, weight in parts.items()}


def _untried(fractions: Mapping[str, float], memory: Memory) -> dict[str, float]:
    """Return the chances of the recipes that have had no run, if this run is for one of them."""
    if memory.number is None or memory.number % 3 == 0:
        return {}
    untried = {name: fractions[name] for name in memory.untried(RECIPE, fractions)}
    if untried and not memory.runs_in_progress:  # no other job can have made the same choice
        return {max(untried, key=untried.__getitem__): 1.0}
    return untried


def _by_share(
    shares: Mapping[str, Fixed | OfTheRest], fractions: Mapping[str, float], memory: Memory
) -> dict[str, float]:
    """Return the relative chance of each recipe for the next run."""
    tries = memory.tries(RECIPE)
    tried = {name: share for name, share in shares.items() if tries[name]}
    if memory.number is not None and any(isinstance(each, OfTheRest) for each in tried.values()):
        shares = tried  # the untried recipes have turns of their own
    fixed = {name: fractions[name] for name, share in shares.items() if isinstance(share, Fixed)}
    parts = {name: share.weight for name, share in shares.items() if isinstance(share, OfTheRest)}

    turns = memory.turns_of_recipes()
    owed = {name: fraction * memory.runs - turns[name] for name, fraction in fixed.items()}
    if overdue := {name: runs for name, runs in owed.items() if runs >= 1}:
        return overdue

    not_ahead = {name: fraction for name, fraction in fixed.items() if owed[name] + fraction > 0}
    rest = max(0.0, 1 - sum(not_ahead.values()))
    due = in_rotation(parts, turns)
    return not_ahead | {name: rest * weight / sum(due.values()) for name, weight in due.items()}
