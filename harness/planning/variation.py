"""Draw from the seed the options that a run with `--vary` was not given."""

from dataclasses import asdict, replace
from typing import Protocol

from gong.harness.planning.chooser import choose
from gong.harness.planning.draft import Draft
from gong.harness.planning.memory import Choices, Experience, Memory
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
    validate({"seed": given.get("seed")})
    seed = OPTIONS["seed"].default() if given.get("seed") is None else given["seed"]
    memory = Memory(given.get("already_tried", ()), experience)
    choices = Choices(stream(seed, "variation"), memory)
    draft = Draft(
        system=system,
        given=given,
        chosen=given | {"seed": seed},
        recommended=system.recommended,
        declared=system.declared(),
        choices=choices,
    )
    for step in system.repertoire.steps:
        draft = replace(draft, chosen=draft.chosen | step(draft))

    situation = situation_of(draft, system.repertoire.mix)
    drawn = choose(system.repertoire, situation).draw(situation)
    decided = {name: value for name, value in asdict(drawn).items() if value is not None}
    return draft.chosen | partial_options(decided) | {"choices": tuple(choices.made.items())}
