"""Measure how often the runs that could show a real bug do show it.

    python -m benchmarks.real_bugs.reach NAME… [--finds N] [--cpu SECONDS]

This forces a recipe without naming it: it plans searches, and performs only the runs that have some of
an opportunity, on the buggy release. Reach is the number of finds for each unit of that opportunity. The
predicted chance is that of one default search, by this opportunity alone and with the stored exposure.
Measure again when a drill or a load has changed.
"""

import argparse
import os
import shutil
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from math import exp
from pathlib import Path
from typing import Final
from unittest.mock import patch

import trio

from benchmarks.real_bugs.catalogue import BUGS, Bug
from benchmarks.real_bugs.describing import describe
from benchmarks.real_bugs.exposure import SEARCHES, Exposure, read_baseline
from benchmarks.real_bugs.opportunities import OPPORTUNITIES, Opportunity
from benchmarks.real_bugs.planning import (
    SEARCH_CPU_S,
    SEEDS_APART,
    PlannedRun,
    planned_search,
    without_libraries,
)
from benchmarks.real_bugs.releases import NotInstalled
from benchmarks.tables import table_head, table_row
from gong.harness.errors import InputError
from gong.harness.planning.memory import recipe_of
from gong.harness.workers.local import reusing_workers, run_in_child

_COLUMNS: Final = (
    *("Reach", "Finds", "Other failures", "Undecided", "Amount", "CPU seconds"),
    *("Finds for each unit", "Predicted chance"),
)


@dataclass(slots=True)
class Reach:
    """What the forced runs of one opportunity have shown."""

    runs: int = 0
    finds: int = 0
    other_failures: int = 0
    undecided: int = 0
    amount: float = 0.0
    cpu_s: float = 0.0

    def cells(self, exposure: Exposure) -> list[str]:
        """Return the figures of a row. A run counts once, so a high reach is underestimated."""
        counts = f"{self.finds} in {self.runs} runs", f"{self.other_failures}", f"{self.undecided}"
        spent = f"{self.amount:g}", f"{self.cpu_s:.0f}"
        if self.runs == self.undecided:
            return [*counts, *spent, "not measured", "-"]
        reach = self.finds / self.amount
        # The searches without such a run have no chance, however much the others get.
        share = exposure.searches / SEARCHES
        chance = share and share * (1 - exp(-reach * exposure.amount / share))
        return [*counts, *spent, f"{reach:.2g}", f"{chance:.0%}"]


def forced_runs(bug: Bug, way: Opportunity, seed: int) -> Iterator[PlannedRun]:
    """Yield the runs that have some of the opportunity, until `SEARCHES` searches in a row have none."""
    barren = 0
    while barren < SEARCHES:
        with without_libraries():
            runs = [*planned_search(bug.test, seed=seed, cpu_s=SEARCH_CPU_S)]
        suited = [each for each in runs if way.amount(each.run)]
        yield from suited
        barren = 0 if suited else barren + 1
        seed += SEEDS_APART


def measure(bug: Bug, way: Opportunity, options: argparse.Namespace) -> Reach:
    """Perform forced runs until they have enough finds or have used their time. Raises InputError."""
    reach, out = Reach(), Path(options.out, bug.name).resolve()
    out.mkdir(parents=True, exist_ok=True)
    for planned in forced_runs(bug, way, options.seed):
        result = trio.run(run_in_child, planned.job, out)
        recipe = recipe_of(dict(planned.run.options.choices))
        if result.choices and recipe_of(result.choices) != recipe:
            raise InputError(f"the run {result.run} is not the one that was planned")
        is_failed = result.outcome == "failed"
        is_find = is_failed and bug.is_shown_by(describe(Path(str(result.run))))
        reach.runs += 1
        reach.finds += is_find
        reach.other_failures += is_failed and not is_find
        reach.undecided += result.outcome == "undecided"
        reach.amount += way.amount(planned.run)
        reach.cpu_s += result.cpu_s
        outcome = "found" if is_find else result.outcome
        costs = f"{result.cpu_s:.1f} CPU s, planned with {planned.cpu_s:.1f}"
        print(f"{bug.name}, {recipe}: {outcome} ({costs})", file=sys.stderr)
        if result.outcome == "passed" and result.run:
            shutil.rmtree(result.run)
        if not result.cpu_s:  # such runs would never use up the time
            raise InputError(f"a run broke: {result.reason}")
        if reach.finds >= options.finds or reach.cpu_s >= options.cpu:
            break
    return reach


def _options() -> argparse.Namespace:
    names = [*dict.fromkeys(way.bug for way in OPPORTUNITIES)]
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("names", nargs="+", choices=names, metavar="NAME", help=", ".join(names))
    parser.add_argument("--finds", type=int, default=3, help="finds that end a measurement")
    parser.add_argument("--cpu", type=float, default=200, help="CPU seconds that end it")
    parser.add_argument("--seed", type=int, default=0, help="the first seed")
    parser.add_argument(
        "--out", type=Path, default=Path("runs/reach"), help="where to keep the runs that fail"
    )
    parser.add_argument(
        "--releases", type=Path, default=Path("build/releases"), help="where to install"
    )
    options = parser.parse_args()
    if not (options.finds > 0 and options.cpu > 0):
        parser.error("--finds and --cpu must be greater than 0")
    options.releases = options.releases.resolve()
    return options


def main() -> int:
    """Print a row for each opportunity of the named bugs. Return 2 if one could not be measured."""
    options, baseline, status = _options(), read_baseline(), 0
    print(table_head(_COLUMNS))
    for bug in (each for each in BUGS if each.name in options.names):
        try:
            bug.buggy.install(options.releases)
            with patch.dict(os.environ, bug.buggy.environment(options.releases)), reusing_workers():
                for way in (each for each in OPPORTUNITIES if each.bug == bug.name):
                    cells = measure(bug, way, options).cells(baseline[str(way)])
                    print(table_row([str(way), *cells]), flush=True)
        except (NotInstalled, InputError) as why:
            print(f"{bug.name} was not measured: {why}", file=sys.stderr)
            status = 2
    return status


if __name__ == "__main__":
    sys.exit(main())
