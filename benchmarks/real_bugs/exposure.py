"""Measure, from plans alone, how much of a search could show each real bug.

    python -m benchmarks.real_bugs.exposure [TEST…] [--store]

No server starts, and no release is needed. The chance of a find is about 1 - exp(-reach * exposure),
and `reach` measures the other factor. The exit status is 1 if an exposure is at most half of the one in
exposure.json. If that is intended, or if an exposure has grown, `--store` replaces the stored ones.
"""

import argparse
import sys
from collections.abc import Mapping
from pathlib import Path
from statistics import fmean
from typing import Final

import msgspec
from msgspec import Struct

from benchmarks.real_bugs.opportunities import opportunities_of
from benchmarks.real_bugs.planning import (
    COST_FACTORS,
    SEARCH_CPU_S,
    SEEDS_APART,
    as_if_installed,
    planned_search,
)
from benchmarks.tables import format_table

BASELINE: Final = Path(__file__).with_suffix(".json")
SEARCHES: Final = 30


class Exposure(Struct, frozen=True):
    """What a search devotes to one opportunity."""

    amount: float
    """The mean amount, in the opportunity's unit."""
    cpu_s: float
    """The mean CPU time of the runs that have some of it."""
    searches: int
    """How many of the `SEARCHES` have such a run."""


def measure(test: str) -> dict[str, Exposure]:
    """Return the exposure of each opportunity of a test."""
    with as_if_installed(test):
        searches = [
            [*planned_search(test, seed=number * SEEDS_APART, cpu_s=SEARCH_CPU_S)]
            for number in range(SEARCHES)
        ]
    exposures = {}
    for way in opportunities_of(test):
        suited = [[each for each in runs if way.amount(each.run)] for runs in searches]
        exposures[str(way)] = Exposure(
            amount=round(fmean(sum(way.amount(each.run) for each in runs) for runs in suited), 2),
            cpu_s=round(fmean(sum(each.cpu_s for each in runs) for runs in suited), 1),
            searches=sum(map(bool, suited)),
        )
    return exposures


def read_baseline() -> dict[str, Exposure]:
    """Return the stored exposures."""
    return msgspec.json.decode(BASELINE.read_bytes(), type=dict[str, Exposure])


def halved(measured: Mapping[str, Exposure], baseline: Mapping[str, Exposure]) -> list[str]:
    """Describe each exposure that has halved, or that has no baseline with which to compare it."""
    problems = []
    for name, now in measured.items():
        if name not in baseline:
            problems.append(f"{name}: no exposure is stored")
        elif 2 * now.amount <= (before := baseline[name].amount) and before:
            problems.append(f"{name}: a search has {now.amount:g} instead of {before:g}")
    return problems


def main() -> int:
    """Print the table, and compare it with the baseline or store it."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("tests", nargs="*", metavar="TEST", help=", ".join(COST_FACTORS))
    parser.add_argument("--store", action="store_true", help="make the results the baseline")
    options = parser.parse_args()
    if unknown := [name for name in options.tests if name not in COST_FACTORS]:
        parser.error(f"there is no test {unknown[0]!r}; expected {', '.join(COST_FACTORS)}")
    baseline, measured = read_baseline(), dict[str, Exposure]()
    for test in options.tests or COST_FACTORS:
        measured |= measure(test)
    rows = [
        (
            name,
            f"{now.amount:g}",
            f"{baseline[name].amount:g}" if name in baseline else "-",
            f"{now.cpu_s:g}",
            f"{now.searches} of {SEARCHES}",
        )
        for name, now in measured.items()
    ]
    print(format_table(("Exposure", "Amount", "Baseline", "CPU seconds", "Searches"), rows))
    if options.store:
        stored = baseline | measured if options.tests else measured
        BASELINE.write_bytes(msgspec.json.format(msgspec.json.encode(stored)) + b"\n")
        return 0
    problems = halved(measured, baseline)
    for problem in problems:
        print(problem, file=sys.stderr)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
