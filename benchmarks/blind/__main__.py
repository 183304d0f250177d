"""Print how many bugs of a blind set a gong finds, without naming any.

    python -m benchmarks.blind --gong PATH [--set NAME] --seed N --cpu 180 --results FILE

Each search that has ended is kept in the results file, so the same command continues an interrupted
measurement. The tests and the runs are in the directory of that name without its suffix.

The exit status is 1 if a correct server does not pass, and 2 if the measurement could not be performed.
"""

import argparse
import shutil
import subprocess
import sys
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec
from msgspec import Struct

from benchmarks.blind.catalogue import OUTCOMES, SETS, environment, first_test
from benchmarks.cpu_time import children_cpu_s
from benchmarks.real_bugs.logged_search import cpu_seconds

_SEEDS_APART: Final = 10_000
"""A search starts with this multiple of the seed, so that no two measurements share a run."""
_COUNTED_FACTOR: Final = 1.1
"""A failure counts up to this multiple of the budget, because its report also takes time."""
_ENDED_FACTOR: Final = 1.5
"""A search that overruns its budget is ended at this multiple."""


class Search(Struct):
    """A search that has ended."""

    outcome: str
    cpu_s: float
    summary: str


class Results(Struct):
    """A measurement, which may be incomplete."""

    gong: str
    seed: int
    budget_s: float
    bug_set: str = "first"
    searches: dict[str, Search] = {}

    @property
    def bugs(self) -> dict[str, str]:
        """The server of each bug."""
        return SETS[self.bug_set]

    @property
    def searched(self) -> dict[str, str]:
        """The server of each bug, and the correct servers."""
        return {**self.bugs, **{server: server for server in self.bugs.values()}}

    @property
    def correct(self) -> list[str]:
        """The outcomes of the correct servers."""
        return [search.outcome for name, search in self.searches.items() if name not in self.bugs]

    def totals(self) -> str:
        """Describe the results without naming a bug."""
        bugs = [search for name, search in self.searches.items() if name in self.bugs]
        correct = self.correct
        failed = [search for search in bugs if search.outcome == "failed"]
        found = sum(search.cpu_s <= _COUNTED_FACTOR * self.budget_s for search in failed)
        undecided = sum(search.outcome == "undecided" for search in bugs)
        cpu_s = sum(search.cpu_s for search in bugs)
        return (
            f"{self.bug_set} set, seed {self.seed}, {self.budget_s:g} CPU seconds for each search: "
            f"found {found} of {len(bugs)} bugs in {cpu_s:.0f} CPU seconds; "
            f"{len(failed) - found} more after the budget; {undecided} searches undecided; "
            f"{correct.count('passed')} of {len(correct)} correct servers passed, "
            f"and {correct.count('failed')} failed"
        )


def _search(results: Results, name: str, folder: Path) -> Search:
    """Search one bug or one correct server. Raises RuntimeError."""
    test = first_test(Path(results.gong), results.searched[name], folder)
    out = folder / str(
        [*results.searched].index(name)
    )  # a list of processes must not show the name
    shutil.rmtree(out, ignore_errors=True)
    out.mkdir()
    command = [results.gong, "search", str(test), "--jobs=1", f"--cpu={results.budget_s:g}"]
    command += [f"--seed={results.seed * _SEEDS_APART}", f"--out={out}"]
    variables = environment(name if name in results.bugs else "")
    before_s, seen_s = children_cpu_s(), 0.0
    with (
        (summary := out / "summary.txt").open("w") as log,
        subprocess.Popen(command, cwd=folder, env=variables, stdout=log, stderr=log) as process,  # noqa: S603
    ):
        try:
            while process.poll() is None and seen_s < _ENDED_FACTOR * results.budget_s:
                seen_s = max(seen_s, cpu_seconds(process.pid))
                with suppress(subprocess.TimeoutExpired):
                    process.wait(1)
            has_overrun = process.poll() is None
        finally:
            process.terminate()
    if not has_overrun and process.returncode not in OUTCOMES:
        raise RuntimeError(f"gong search exited with status {process.returncode}; see {summary}")
    outcome = "undecided" if has_overrun else OUTCOMES[process.returncode]
    return Search(outcome, max(seen_s, children_cpu_s() - before_s), summary.read_text())


def _measure(results: Results, names: Iterable[str], file: Path) -> None:
    """Perform those searches that are missing, and store each result. Raises RuntimeError."""
    if file.exists():
        old = msgspec.json.decode(file.read_bytes(), type=Results)
        if msgspec.structs.replace(old, searches={}) != results:
            raise RuntimeError(
                f"{file} is for another gong, set, seed or budget; pass another file"
            )
        results.searches = old.searches
    for name in names:
        if name not in results.searches:
            results.searches[name] = _search(results, name, file.with_suffix(""))
            partial = file.with_suffix(".part")
            partial.write_bytes(msgspec.json.format(msgspec.json.encode(results)))
            partial.replace(file)


def main() -> int:
    """Complete the measurement, print its totals, and return the exit status."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--gong", type=Path, required=True, help="the program `gong` to measure")
    parser.add_argument("--set", choices=SETS, default="first", help="the bugs to search for")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--cpu", type=float, default=180, help="CPU seconds for each search")
    parser.add_argument("--results", type=Path, required=True, help="a file that ends in .json")
    parser.add_argument("--details", action="store_true", help="also print each bug's outcome")
    parser.add_argument("--only-bugs", action="store_true", help="leave out the correct servers")
    options = parser.parse_args()
    if not (gong := shutil.which(options.gong)):
        parser.error(f"--gong: {options.gong} is not a program")
    if not options.cpu > 0:
        parser.error("--cpu must be greater than 0")
    if options.results.suffix != ".json":
        parser.error("--results must end in .json")
    results = Results(str(Path(gong).absolute()), options.seed, options.cpu, options.set)
    names = results.bugs if options.only_bugs else results.searched
    try:
        _measure(results, names, options.results.absolute())
    except RuntimeError as why:
        print(f"The measurement is incomplete: {why}", file=sys.stderr)
        return 2
    if options.details:
        for name, search in results.searches.items():
            print(f"{name}: {search.outcome} after {search.cpu_s:.0f} CPU seconds")
    print(results.totals())
    return int(any(outcome != "passed" for outcome in results.correct))


if __name__ == "__main__":
    sys.exit(main())
