"""Draw from the seed the options that a run with `--vary` was not given."""

from dataclasses import asdict, replace
from typing import Protocol

from gong.harness.planning.chooser import choose
from gong.harness.planning.draft import Draft
from gong.harness.planning.memory import Choices, Experience, Memory
from gong.harness.planning.named_faults import nemesis_with, take_in_turn
from gong.harness.planning.options import OPTIONS, PartialOptions, partial_options, validate
from gong.harness.planning.recipe import Repertoire
from gong.harness.planning.situation import situation_of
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
    drawn = recipe.draw(recipe.faults(situation) or (), replace(situation, required=required))
    if drawn.nemesis is None and situation.options.named_faults:
        drawn = replace(drawn, nemesis=nemesis_with(required, situation.options))
    decided = {name: value for name, value in asdict(drawn).items() if value is not None}
    return draft.chosen | partial_options(decided) | {"choices": tuple(draft.choices.made.items())}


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
