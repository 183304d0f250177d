"""Draw from the seed the options that a run with `--vary` was not given."""

from dataclasses import replace
from typing import Protocol

from gong.harness.planning.draft import Draft
from gong.harness.planning.memory import RECIPE, Choices, Experience, Memory
from gong.harness.planning.named_faults import nemesis_with, take_in_turn
from gong.harness.planning.options import OPTIONS, PartialOptions, validate, without
from gong.harness.planning.recipe import Recipe, Repertoire
from gong.harness.planning.situation import Situation, situation_of
from gong.harness.planning.system import PlannedSystem
from gong.harness.streams import stream


class VariedSystem(PlannedSystem, Protocol):
    """A system that says how a search varies its runs."""

    repertoire: Repertoire


def varied(
    given: PartialOptions, system: VariedSystem, experience: Experience | None = None
) -> PartialOptions:
    """Return `given` with the options that the seed decides. Raises InputError.

    The options of a stored run are returned as they are, because they are complete.
    """
    if not given.get("vary") or "drawn_faults" in given:
        return given
    draft = drafted(given, system, experience)
    situation = situation_of(draft, system.repertoire.mix)
    recipe = choose(system.repertoire, situation)
    required = take_in_turn(recipe.named(situation), recipe.named_max, situation)
    situation = replace(situation, recipe=recipe.name, required=required)
    faults = recipe.pick(recipe.faults(situation) or (), situation)
    drawn = PartialOptions(drawn_faults=tuple(faults))
    if situation.options.named_faults:
        drawn["faults"] = nemesis_with(required, situation.options)
    drawn |= recipe.options | recipe.load(faults, situation)
    # A recipe may narrow the faults and add settings, but it overrules no other option of the user.
    drawn = without(drawn, given.keys() - {"faults", "settings"})
    return draft.chosen | drawn | {"choices": tuple(draft.choices.made.items())}


def choose(repertoire: Repertoire, situation: Situation) -> Recipe:
    """Return the recipe that the search has assigned if it suits, and otherwise draw one that does."""
    choices = situation.choices
    suitable = [recipe for recipe in repertoire.table if recipe.suits(situation)]
    if situation.named and not situation.spreads_named:
        suitable = [recipe for recipe in suitable if recipe.named(situation) == situation.named]
    assigned = [recipe for recipe in suitable if recipe.name == situation.assignment.recipe]
    chosen = choices.random.choice(assigned or suitable)
    choices.note(RECIPE, [recipe.name for recipe in suitable], chosen.name)
    return chosen


def drafted(given: PartialOptions, system: VariedSystem, experience: Experience | None) -> Draft:
    """Draw the options that do not depend on the recipe. Raises InputError."""
    validate({"seed": given.get("seed")})
    seed = OPTIONS["seed"].default() if given.get("seed") is None else given["seed"]
    memory = Memory(given.get("already_tried", ()), experience)
    draft = Draft(
        system=system,
        given=given,
        chosen=given | {"seed": seed},
        recommended=system.recommended,
        declared=system.declared(),
        choices=Choices(stream(seed, "variation"), memory),
    )
    for step in system.repertoire.steps:
        draft = replace(draft, chosen=draft.chosen | step(draft))
    return draft
