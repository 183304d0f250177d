"""Derive from a system what one round of a search owes.

Each obligation gets one run before any gets a second, so their order decides what a short search tests.
The amounts are about what the published bugs of etcd and LevelDB need. Judge a change of either with
`benchmarks/real_bugs/exposure.py`, and not by one search.
"""

from collections.abc import Iterator

from gong.harness.planning.options import PartialOptions
from gong.harness.planning.variation import VariedSystem
from gong.harness.search.rounds.obligation import Measure, Obligation
from gong.harness.search.rounds.possibilities import Possibilities
from gong.harness.search.rounds.servers import of_servers
lazy from gong.harness.search.rounds.stacks import of_stacks


def obligations_of(given: PartialOptions, system: VariedSystem) -> list[Obligation]:
    """Return the obligations of a round, in the order of their first turns. Raises InputError."""
    test = Possibilities(given, system)
    listed = [*of_stacks(test)] if system.repertoire.round == "stacks" else [*of_servers(test)]
    # No kind of run that the test allows is left out.
    used = {each.assignment.recipe for each in listed}
    for recipe in test.recipes:
        if recipe not in used:
            listed += test.owe(recipe, carries_workloads=True)
    # The faults that only the adapter adds must not keep a short search from the usual first run.
    first = () if "faults" in given else listed[:1]
    essentials = (each for each in listed if each.measure is Measure.ESSENTIALS)
    # If an obligation is listed twice, its first entry counts.
    by_name: dict[str, Obligation] = {}
    for each in (*essentials, *first, *_of_named_faults(test), *listed):
        by_name.setdefault(each.name, each)
    return list(by_name.values())


def _of_named_faults(test: Possibilities) -> Iterator[Obligation]:
    usual = test.usual
    for kind in usual.named if usual.spreads_named else ():
        recipes = [r for r in test.recipes.values() if r.suits(usual) and kind in r.named(usual)]
        yield from test.owe(
            recipes[0].name,
            measure=Measure.NAMED,
            name=f"the named fault {kind.name}",
            kinds=[kind.name],
            sizes=[test.usual_size],
        )
