"""Choose the recipe of a run, so that a search goes broad first and then keeps the recipes' shares.

The faults that the user has named come first, and then the opening. After that there is one rule: the
next run goes to the recipe that has had the least CPU time for its weight. A costly run therefore makes
its recipe wait, and a cheap recipe gets many runs.

The choice has no randomness. Concurrent runs still differ, because the search tells each the recipes of
the runs in progress, which count at their estimated cost. A search on other machines does not know those
recipes, so its runs are drawn at random after the opening.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Final

from gong.harness.planning.memory import NAMED, RECIPE, Spent
from gong.harness.planning.recipe import Recipe, Repertoire
from gong.harness.planning.situation import Situation

_HEAD_START: Final = 0.25
"""Each recipe begins as if it had had this part of an average run. With 0, every recipe would precede
the second run of the most important one. With 1, a short search would never reach the rare ones."""


def choose(repertoire: Repertoire, situation: Situation) -> Recipe:
    """Return one of the recipes that suit the situation, and note the choice."""
    choices, memory = situation.choices, situation.choices.memory
    weights = {r: r.weight(situation) for r in repertoire.table if r.suits(situation)}
    if situation.named and not situation.spreads_named:
        weights = {r: w for r, w in weights.items() if r.named(situation) == situation.named}
    names = (*repertoire.opening, *(repertoire.opening_with_leader if situation.has_leader else ()))
    opening = [recipe for name in names for recipe in weights if recipe.name == name]

    if memory.number is None:
        (chosen,) = choices.random.choices(list(weights), list(weights.values()))
    elif None in memory.in_progress:
        due = _owing(weights, situation) or next(iter(opening[memory.number :]), None)
        chosen = due or _drawn(opening, weights, situation)
    else:
        spent = dict(memory.spent)
        for name in filter(None, memory.in_progress):
            before = spent.get(name, Spent())
            spent[name] = before.plus(before.mean_s or _average_s(spent))
        chosen = _owing(weights, situation) or _next(opening, weights, spent, situation)
    by_importance = (*opening, *sorted(weights, key=weights.__getitem__, reverse=True))
    choices.note(RECIPE, [recipe.name for recipe in by_importance], chosen.name)
    return chosen


def _owing(weights: Mapping[Recipe, float], situation: Situation) -> Recipe | None:
    """Return the first recipe that can inject a named fault which no run has had, unless it is running."""
    tries, running = situation.choices.memory.tries(NAMED), situation.choices.memory.in_progress
    owing = (r for r in weights if any(not tries[kind.name] for kind in r.named(situation)))
    first = next(owing, None)
    return None if first and first.name in running else first


def _drawn(
    opening: Sequence[Recipe], weights: Mapping[Recipe, float], situation: Situation
) -> Recipe:
    """Draw a recipe, so that each can expect its share of the CPU time, and the opening is completed."""
    spent = situation.choices.memory.spent
    shares = {**weights, **{r: max(weights.values()) for r in opening if r.name not in spent}}
    odds = [
        w / (spent.get(r.name, Spent()).mean_s or _average_s(spent) or 1) for r, w in shares.items()
    ]
    return situation.choices.random.choices(list(shares), odds)[0]


def _next(
    opening: Sequence[Recipe],
    weights: Mapping[Recipe, float],
    spent: Mapping[str, Spent],
    situation: Situation,
) -> Recipe:
    """Return the next recipe of the opening, one that earlier searches have left over, or one behind."""
    due = Counter[Recipe]()
    for recipe in opening:
        due[recipe] += 1
        if spent.get(recipe.name, Spent()).runs < due[recipe]:
            return recipe
    memory, head_start_s = situation.choices.memory, _HEAD_START * _average_s(spent)

    def rank(recipe: Recipe) -> tuple[bool, float]:
        is_left_over = recipe.name not in spent and memory.is_left_over(RECIPE, recipe.name)
        had_s = head_start_s + spent.get(recipe.name, Spent()).cpu_s
        return not is_left_over, had_s / weights[recipe]

    return min((recipe for recipe, weight in weights.items() if weight), key=rank)


def _average_s(spent: Mapping[str, Spent]) -> float:
    """Return the CPU time of an average run. Before the first has finished, any unit will do."""
    runs = sum(each.runs for each in spent.values())
    return sum(each.cpu_s for each in spent.values()) / runs if runs else 1.0
