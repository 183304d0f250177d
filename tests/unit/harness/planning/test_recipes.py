"""The chooser, with recipes that exist only here, so that no test depends on gong's tuning."""

from collections import Counter
from dataclasses import replace
from random import Random
from types import SimpleNamespace

import pytest

import gong
from gong.harness.planning.chooser import choose
from gong.harness.planning.costs import Costs
from gong.harness.planning.memory import Choices, Experience, Memory, untried_note
from gong.harness.planning.recipe import Drawn, Fixed, OfTheRest, Recipe, Repertoire
from gong.harness.planning.variation import varied
from gong.harness.run.preparation import prepare


class Made(Recipe):
    def __init__(self, name, share, *, after_runs=0, suits=True):
        self.name, self._share, self.after_runs, self._suits = name, share, after_runs, suits

    def suits(self, situation):
        return self._suits

    def share(self, situation):
        return self._share

    def draw(self, situation):
        return Drawn(drawn_faults=("pause",), rate=123.0)


RECIPES = (Made("large", OfTheRest(3)), Made("small", OfTheRest(1)), Made("rare", Fixed(0.1)))


def choice(recipes, earlier, random, *, number=None, opening=()):
    experience = None if number is None else Experience(number=number, costs=Costs())
    choices = Choices(random, Memory((f"focus: {name}" for name in earlier), experience))
    repertoire = Repertoire(steps=(), recipes=recipes, opening=opening)
    return choose(repertoire, SimpleNamespace(choices=choices)).name, choices.made


def search(recipes, runs, *, seed=0, jobs=1, opening=()):
    """Return the names of the recipes. The jobs of one round know nothing of each other."""
    random, names = Random(seed), []
    while len(names) < runs:
        numbers = range(len(names), len(names) + jobs)
        names += [choice(recipes, names, random, number=n, opening=opening)[0] for n in numbers]
    return names


@pytest.mark.parametrize("jobs", [1, 4])
def test_each_recipe_gets_its_share(jobs):
    made = Counter(search(RECIPES, 1000, jobs=jobs))
    assert made == pytest.approx({"large": 675, "small": 225, "rare": 100}, rel=0.2)


def test_no_search_misses_a_rare_recipe_for_long():
    assert all("rare" in search(RECIPES, 13, seed=seed) for seed in range(50))


@pytest.mark.parametrize("jobs", [1, 4])
def test_a_search_begins_with_the_suitable_recipes_of_its_opening(jobs):
    opening = [Made(name, Fixed(0), suits=name != "b") for name in "abc"]
    names = search(RECIPES, 8, jobs=jobs, opening=opening)
    assert names[:2] == ["a", "c"]
    assert not {"a", "b", "c"} & set(names[2:])


def test_very_rare_recipes_get_one_early_run_and_then_wait():
    recipes = (*RECIPES, *(Made(name, Fixed(0.01)) for name in "abcd"))
    for seed in range(20):
        names = search(recipes, 50, seed=seed)
        assert set("abcd") <= set(names[:11])
        assert not set("abcd") & set(names[11:])


def test_many_fixed_shares_cannot_starve_the_rest():
    recipes = (Made("usual", OfTheRest(1)), *(Made(str(n), Fixed(0.1)) for n in range(15)))
    assert search(recipes, 200).count("usual") > 70


def test_jobs_that_start_together_differ():
    assert set(search(RECIPES, 60, jobs=60)) == {"large", "small", "rare"}


def test_a_recipe_waits_for_its_turn_and_is_reported_as_untried_meanwhile():
    recipes = (*RECIPES, Made("late", Fixed(0.5), after_runs=6))
    assert search(recipes, 8).index("late") in {6, 7}
    assert "late" in untried_note(choice(recipes, [], Random(0))[1])


def test_an_unsuitable_recipe_is_neither_chosen_nor_reported():
    recipes = (*RECIPES, Made("unsuitable", Fixed(0.5), suits=False))
    assert "unsuitable" not in search(recipes, 30)
    assert "focus: unsuitable" not in choice(recipes, [], Random(0))[1]


def test_the_main_recipe_gets_a_second_run_before_all_others_have_had_their_first():
    recipes = [Made("main", OfTheRest(3)), *(Made(name, OfTheRest(1)) for name in "abcde")]
    for seed in range(20):
        names = search(recipes, 8, seed=seed, opening=[Made(name, Fixed(0)) for name in "xy"])
        assert names[2] == "main"
        assert names[: names.index("c")].count("main") > 1


def test_a_new_recipe_needs_only_its_class_and_an_entry_in_a_list():
    class Server(gong.System):
        def command(self, node):
            return ["server"]

        def client(self, node):
            raise NotImplementedError

    system = prepare({}, test=gong.Test(Server)).system
    recipes = (*system.repertoire.recipes, Made("new", Fixed(0.2)))
    system.repertoire = replace(system.repertoire, recipes=recipes)
    tried, new = [], []
    for seed in range(10):
        given = varied({"vary": True, "seed": seed, "already_tried": tuple(tried)}, system)
        tried += [name for name, was_made in given["choices"] if was_made]
        if ("focus: new", True) in given["choices"]:
            new.append(system.configure(given))
    assert {(options.rate, options.drawn_faults) for options in new} == {(123, ("pause",))}
