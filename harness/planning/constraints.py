"""Find the recipes that the user's options rule out, so that a search can name them.

No recipe has to explain itself. This module compares the recipes that suit the test with those that
would suit it without each option.
"""

from dataclasses import replace
from itertools import product
from typing import Any, Final

from gong.harness.errors import InputError
from gong.harness.planning.draft import FOR_ONE_WORKLOAD, fit_size
from gong.harness.planning.memory import Experience
from gong.harness.planning.options import PartialOptions, flags_of, without
from gong.harness.planning.recipe import TIMING
from gong.harness.planning.situation import Situation, situation_of
from gong.harness.planning.variation import VariedSystem, drafted

_CONSTRAINTS: Final = (
    *("faults", "time_limit_s", "rate", "fault_interval_s", "max_unavailable_s"),
    *("nodes", "network"),
)
"""The options that can rule out a recipe. The system and its workload define the test instead."""


def ruled_out(given: PartialOptions, system: VariedSystem, *, is_virtual: bool) -> dict[str, str]:
    """Return the recipes and workloads that no run of the search can have, each with the cause.

    `is_virtual` says whether the search is in virtual time. Raises InputError.
    """
    search = given | {"virtual_time": is_virtual}
    situations = situations_of(search, system)
    return (
        _workloads_by_flags(situations[0])
        | _by_recommendations(situations, system)
        | _by_flags(given, search, system)
    )


def _workloads_by_flags(situation: Situation) -> dict[str, str]:
    """Return the declared workloads that are lost although the user has not named a workload."""
    draft = situation.draft
    flags = ", ".join(flags_of(name)[0] for name in FOR_ONE_WORKLOAD if name in draft.given)
    if not flags or draft.declared is None or "workload" in draft.given:
        return {}
    lost = [name for name in draft.declared.workloads if name != situation.options.workload]
    return {f"the workload {name}": flags for name in lost}


def _by_recommendations(situations: list[Situation], system: VariedSystem) -> dict[str, str]:
    """Return the recipes that would suit if the adapter recommended neither a timing nor a rate."""
    draft = situations[0].draft
    advised = draft.recommended.keys() - draft.given.keys()
    unset: dict[str, Any] = {name: None for name in (*TIMING, "rate") if name in advised}
    free = []
    for each in situations:
        chosen = without(each.draft.chosen, advised & {"time_limit_s"})
        options = replace(each.options, **unset)
        free.append(replace(each, options=options, draft=replace(each.draft, chosen=chosen)))
    return {
        recipe.name: "the adapter's recommended options"
        for recipe in system.repertoire.table
        if any(map(recipe.suits, free)) and not any(map(recipe.suits, situations))
    }


def _by_flags(
    given: PartialOptions, search: PartialOptions, system: VariedSystem
) -> dict[str, str]:
    flags: dict[str, str] = {
        name: flags_of(name)[0]
        for name in _CONSTRAINTS
        if name in given and _if_valid(without(search, [name]), system) is not None
    }
    free = without(search, flags)
    if given.get("virtual_time") is False:
        flags["virtual_time"], free["virtual_time"] = "--no-virtual-time", True
    if not flags:
        return {}
    possible = possible_recipes(search, system)
    lost = [name for name in _if_valid(free, system) or () if name not in possible]
    causes: dict[str, list[str]] = {name: [] for name in lost}
    for option, flag in flags.items() if lost else ():
        alone = _if_valid(free | without(search, search.keys() - {option}), system)
        for name in (name for name in lost if alone is not None and name not in alone):
            causes[name].append(flag)
    # If no option suffices by itself, they rule the recipe out together.
    return {name: ", ".join(causes[name] or flags.values()) for name in lost}


def _if_valid(options: PartialOptions, system: VariedSystem) -> list[str] | None:
    """Return the recipes for options that the user has not given, or None if gong would refuse those."""
    try:
        return possible_recipes(options, system)
    except InputError:
        return None


def omitted_faults(given: PartialOptions, system: VariedSystem) -> dict[str, str]:
    """Return the faults that a search omits although its options allow them, each with the remedy."""
    pairs = product(system.repertoire.table, situations_of(given, system))
    return {name: why for recipe, each in pairs for name, why in recipe.omitted(each).items()}


def situations_of(given: PartialOptions, system: VariedSystem) -> list[Situation]:
    """Return a situation for each size and each workload."""
    draft = drafted(given | {"seed": 0}, system, Experience())
    sizes = [PartialOptions(nodes=size) for size in dict.fromkeys(draft.sizes)]
    workloads = [PartialOptions(workload=name) for name in dict.fromkeys(draft.workloads)]
    situations = []
    for size, workload in product(sizes or [PartialOptions()], workloads or [PartialOptions()]):
        each = replace(draft, chosen=draft.chosen | size | workload)
        each = replace(each, chosen=each.chosen | fit_size(each))
        situations.append(situation_of(each, system.repertoire.mix))
    return situations


def possible_recipes(given: PartialOptions, system: VariedSystem) -> list[str]:
    """Return the recipes that suit some size and some workload."""
    situations = situations_of(given, system)
    table = system.repertoire.table
    return [recipe.name for recipe in table if any(map(recipe.suits, situations))]
