"""The chooser, with recipes that exist only here, so that no test depends on gong's tuning."""

from collections import Counter
from dataclasses import replace

import pytest

import gong
from gong.harness.faults.plan import PlannedFault
from gong.harness.planning.costs import Costs
from gong.harness.planning.memory import Experience, Spent, untried_note
from gong.harness.planning.recipe import Recipe, Repertoire, only
from gong.harness.run.factories import adapter
from gong.harness.run.job import Job
from gong.harness.run.preparation import prepare, prepare_job
from gong.harness.run.stored.replay import restated
from tests.support.harness.planned_searches import planned_search, recipe
from tests.support.harness.varied_systems import Server, capable_machine

__all__ = ["capable_machine"]  # an automatic fixture


def made(name, fault="pause", **more):
    return Recipe(name, 0, only(fault), options={"time_limit_s": 3.0}, **more)


LARGE, SMALL, RARE = map(made, ("large", "small", "rare"))
WEIGHTS = {LARGE: 6, SMALL: 3, RARE: 1}


@pytest.fixture
def use(monkeypatch):
    def use(weights, **more):
        table = [replace(each, weights=weight) for each, weight in weights.items()]
        repertoire = Repertoire(steps=(all_faults,), table=table, **more)
        monkeypatch.setattr(adapter, "FOR_DATABASES", repertoire)

    return use


def all_faults(_):
    return {"nemesis": ("all",)}


def search(count, cpu_s=lambda _: 1, **given):
    return [*map(recipe, planned_search(Server, count, cpu_s=cpu_s, **given).runs)]


@pytest.mark.slow
@pytest.mark.parametrize("jobs", [1, 8])
def test_each_recipe_gets_its_share_of_the_cpu_time(use, jobs):
    use(WEIGHTS)
    costs = {"large": 5, "small": 1, "rare": 2}
    runs = Counter(search(150, lambda run: costs[recipe(run)], jobs=jobs))
    total_s = sum(costs[name] * count for name, count in runs.items())
    shares = {name: costs[name] * count / total_s for name, count in runs.items()}
    assert shares == pytest.approx({"large": 0.6, "small": 0.3, "rare": 0.1}, abs=0.03)


def test_jobs_that_start_together_choose_as_one_job_would(use):
    use(WEIGHTS)
    assert search(10, jobs=8) == search(10, jobs=1, first_seed=100)


@pytest.mark.parametrize("jobs", [1, 4])
def test_a_search_begins_with_the_suitable_recipes_of_its_opening(use, jobs):
    a, b, c = made("a"), made("b", "upgrade"), made("c")
    use(WEIGHTS | {a: 0, b: 0, c: 0}, opening=("a", "b"), opening_with_leader=("c", "a"))
    names = search(8, jobs=jobs)
    assert names[:3] == ["a", "c", "a"]
    assert not {"a", "b", "c"} & set(names[3:])


@pytest.mark.slow
def test_a_very_rare_recipe_gets_one_early_run_and_then_waits(use):
    use(WEIGHTS | {made("very rare"): 0.2})
    names = search(40)
    assert names.index("very rare") < 15
    assert names.count("very rare") == 1


def test_a_recipe_whose_run_was_costly_waits(use):
    use(WEIGHTS)
    assert search(12, lambda run: 30 if recipe(run) == "large" else 1).count("large") == 1


def test_only_suitable_recipes_are_reported_as_untried_with_the_most_important_first(use):
    use({RARE: 1, made("unsuitable", "upgrade"): 9, SMALL: 3, LARGE: 6})
    (run,) = planned_search(Server, 1).runs
    assert "kind of run: small, rare\n" in untried_note(dict(run.options.choices)) + "\n"


def test_a_continued_search_prefers_what_the_earlier_ones_have_left_over(use):
    use(WEIGHTS)

    def first(spent):
        earlier = frozenset({"focus: large", "focus: small", "focus: basics"})
        known = Experience(number=len(spent), costs=Costs(), spent=spent, earlier_choices=earlier)
        return recipe(prepare_job(Job(options={"vary": True}, experience=known), gong.Test(Server)))

    assert (first({}), first({"rare": Spent(1, 1.0)})) == ("rare", "large")


def test_a_recipe_owns_its_schedule_even_in_a_replay_that_needs_a_new_plan(use):
    def schedule(kinds, settings, _):
        return (PlannedFault(kind=kinds[0], start_s=1, length_s=1, seed=settings.seed),)

    use({made("new", schedule=schedule): 1})
    (run,) = planned_search(Server, 1, first_seed=7).runs
    assert run.plan == (PlannedFault(kind="pause", start_s=1, length_s=1, seed=7),)
    again = prepare(restated(run.options, {"seed": 8}), test=gong.Test(Server))
    assert [each.seed for each in again.plan] == [8]
