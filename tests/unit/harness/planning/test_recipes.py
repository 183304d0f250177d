"""Recipes that exist only here, so that no test depends on gong's tuning."""

from collections import Counter

import pytest

import gong
from gong.harness.faults.plan import PlannedFault
from gong.harness.loading.jobs import prepare
from gong.harness.planning.memory import untried_note
from gong.harness.planning.recipe import Recipe, Repertoire, only
from gong.harness.run.factories import adapter
from gong.harness.run.stored.replay import restated
from tests.support.harness.planned_searches import planned_search, recipe
from tests.support.harness.varied_systems import Server, capable_machine

__all__ = ["capable_machine"]  # an automatic fixture


def made(name, fault="pause", **more):
    return Recipe(name, only(fault), options={"time_limit_s": 3.0}, **more)


@pytest.fixture
def use(monkeypatch):
    def use(*table):
        repertoire = Repertoire(steps=(all_faults,), table=table)
        monkeypatch.setattr(adapter, "FOR_DATABASES", repertoire)

    return use


def all_faults(_):
    return {"faults": ("all",)}


def test_each_round_owes_a_run_of_each_new_recipe_that_suits(use):
    use(made("first"), made("unsuitable", "upgrade"), made("second"))
    runs, _ = planned_search(Server, 99, rounds=2)
    assert Counter(map(recipe, runs))["second"] == 2
    assert "kind of run: second\n" in untried_note(dict(runs[0].options.choices)) + "\n"


def test_a_recipe_owns_its_schedule_even_in_a_replay_that_needs_a_new_plan(use):
    def schedule(kinds, settings, _):
        return (PlannedFault(kind=kinds[0], start_s=1, length_s=1, seed=settings.seed),)

    use(made("new", schedule=schedule))
    (run,) = planned_search(Server, 1, first_seed=7).runs
    assert run.plan == (PlannedFault(kind="pause", start_s=1, length_s=1, seed=7),)
    again = prepare(restated(run.options, {"seed": 8}), test=gong.Test(Server))
    assert [each.seed for each in again.plan] == [8]
