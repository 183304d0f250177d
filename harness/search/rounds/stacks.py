"""What a round owes to a stack of services, in the order of the first turns."""

from collections.abc import Iterator

from gong.harness.applications import recipes
from gong.harness.search.rounds.obligation import Measure, Obligation
from gong.harness.search.rounds.possibilities import Possibilities, in_turns


def of_stacks(test: Possibilities) -> Iterator[Obligation]:
    """Count whole runs, because a stack takes long to start, and each run has many faults."""
    outages, midnights = [*test.owe_each_kind("repeated outage", 2)], [*_of_midnight(test)]
    yield from test.owe("all faults", 2)
    yield from outages[:1]
    yield from midnights[:1]
    # One run with all faults reaches only some of the calls.
    yield from test.owe("all faults", 2, name="faults at further calls")
    yield from test.owe("named faults", 4)
    yield from in_turns(
        _of_commands(test),
        test.owe_each_kind("long outage"),
        test.owe("lock races", 4),
        outages[1:],
        test.owe_each_kind("cut responses"),
        test.owe_each_kind("half-open connections"),
        test.owe("deploys"),
        test.owe("no faults"),
        midnights[1:],
    )


def _of_commands(test: Possibilities) -> Iterator[Obligation]:
    recipe = test.plain_recipe(test.usual_size)
    for command in test.commands:
        yield from test.owe(
            recipe, 1, Measure.COMMAND, name=f"the command {command}", command=command
        )


def _of_midnight(test: Possibilities) -> Iterator[Obligation]:
    if not recipes.has_midnight_variants(test.usual):
        yield from test.owe("midnight")
        return
    for variant, faults in enumerate(recipes.MIDNIGHTS):
        yield from test.owe("midnight", name=f"midnight with {faults}", variant=variant)
