"""Measure how often a default search finds real, published bugs.

    python -m benchmarks.real_bugs [NAME…] [--cpu SECONDS] [--searches N] [--write PAGE]

Each search that has ended is kept in `--out`, so the same command continues an interrupted
measurement. docs/measurements.md has the method and the results.
"""

import argparse
import sys
from collections.abc import Sequence
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks.real_bugs.catalogue import BUGS, ONLY_BY_NAME, TESTS, Bug
from benchmarks.real_bugs.releases import NotInstalled, Release
from benchmarks.real_bugs.searching import Failure, Record, search
from benchmarks.tables import add_write_option, write_table
from gong.harness.formatting.plurals import count_of

_SEEDS_APART: Final = 10_000
HEADING: Final = (
    "| Real bug | Description | Versions | Found | Runs | CPU seconds | Fixed version |"
)


def _folder(options: argparse.Namespace, release: Release) -> Path:
    """Return the directory of a release's searches. Each `--seed` has its own."""
    return Path(options.out, f"seed-{options.seed}" if options.seed else "", str(release))


def _records(options: argparse.Namespace, release: Release) -> list[Record]:
    return Record.all_in(_folder(options, release))


def _finds(bug: Bug, records: Sequence[Record]) -> list[Failure]:
    """Return the first failure with the bug's symptom of each search that has one."""
    shown = ([f for f in record.failures if bug.is_shown_by(f.description)] for record in records)
    return [each[0] for each in shown if each]


def row(bug: Bug, buggy: Sequence[Record], fixed: Sequence[Record]) -> str:
    """Return a row of the table. A bug counts only if the fixed version lacks its symptom."""
    found, passed = _finds(bug, buggy), sum(each.runs - each.undecided for each in fixed)
    count, runs, cpu, control = f"{len(found)} of {len(buggy)}", "-", "-", "not measured"
    if not any(each.runs > each.undecided for each in buggy):
        count = "no run had a verdict" if buggy else "not measured"
    elif found:
        runs, cpu = f"{median(f.runs for f in found):g}", f"{median(f.cpu_s for f in found):.0f}"
        count += "" if passed and not _finds(bug, fixed) else ", unconfirmed"
    else:
        cpu = f"over {min(each.cpu_s for each in buggy):.0f}"
    if _finds(bug, fixed):
        control = "has the symptom too"
    elif passed:
        how = "other failures in" if any(each.failures for each in fixed) else "passed"
        spent_s = sum(each.cpu_s for each in fixed)
        control = f"{how} {count_of(passed, 'run')}, {spent_s:.0f} CPU s"
    versions = ", ".join(each[0].version for each in (buggy, fixed) if each) or "-"
    return (
        f"| `{bug.name}` | {bug.description} | {versions} | {count} | {runs} | {cpu} | {control} |"
    )


def _measure(
    release: Release, bugs: Sequence[Bug], number: int, cpu_s: float, options: argparse.Namespace
) -> float:
    """Perform one search for these bugs unless it is on record, and return its CPU time."""
    out = _folder(options, release) / str(number)
    file = out.with_suffix(".json")

    def is_done(record: Record) -> bool:
        return all(_finds(bug, [record]) for bug in bugs)

    if file.exists() and (is_done(old := Record.read(file)) or old.budget_s >= cpu_s):
        return 0.0
    print(f"{release}, search {number}", file=sys.stderr)
    record = Record(release.install(options.releases), cpu_s)
    arguments = [*TESTS[bugs[0].test], "--keep-going"]
    if options.rounds:
        arguments.append(f"--rounds={options.rounds}")
    search(
        record,
        arguments,
        environment=release.environment(options.releases),
        seed=options.seed + number * _SEEDS_APART,
        out=out,
        is_done=is_done,
    )
    if is_done(record):  # a later command may ask for other bugs of this release
        record.budget_s = record.cpu_s
    record.write(file)
    return record.cpu_s


def _options() -> argparse.Namespace:
    names = [*TESTS, *(bug.name for bug in BUGS)]
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    usual = [bug.name for bug in BUGS if bug.name not in ONLY_BY_NAME]
    parser.add_argument("names", nargs="*", default=usual, metavar="NAME", help=", ".join(names))
    parser.add_argument("--cpu", type=float, default=600, help="CPU seconds for each search")
    parser.add_argument("--rounds", type=int, help="also end each search after so many rounds")
    parser.add_argument("--fixed-cpu", type=float, help="replaces --cpu for the fixed versions")
    parser.add_argument(
        "--total", type=float, default=4 * 3600, help="CPU seconds for this command"
    )
    parser.add_argument("--searches", type=int, default=3, help="searches of each buggy release")
    parser.add_argument("--seed", type=int, default=0, help="added to each seed")
    parser.add_argument(
        "--out", type=Path, default=Path("runs/real-bugs"), help="where to keep the searches"
    )
    parser.add_argument(
        "--releases", type=Path, default=Path("build/releases"), help="where to install"
    )
    add_write_option(parser, "Real bug")
    options = parser.parse_args()
    if unknown := [name for name in options.names if name not in names]:
        parser.error(f"there is no system or bug {unknown[0]!r}; expected {', '.join(names)}")
    if options.fixed_cpu is None:
        options.fixed_cpu = options.cpu
    if not (options.cpu > 0 and options.fixed_cpu > 0):
        parser.error("--cpu and --fixed-cpu must be greater than 0")
    options.releases = options.releases.resolve()
    return options


def main() -> int:
    """Perform the missing searches and print the table. Return 2 if a release could not be run."""
    options, spent_s, broken = _options(), 0.0, set[Release]()
    releases: dict[Release, list[Bug]] = {}
    chosen = [bug for bug in BUGS if {bug.name, bug.test} & {*options.names}]
    for release, bug in [(b.buggy, b) for b in chosen] + [(b.fixed, b) for b in chosen]:
        releases.setdefault(release, []).append(bug)
    for number in range(1, options.searches + 1):
        for release, bugs in releases.items():
            is_fixed = release == bugs[0].fixed
            cpu_s = options.fixed_cpu if is_fixed else options.cpu
            if release in broken or spent_s + cpu_s > options.total:
                continue
            try:
                spent_s += _measure(release, bugs, 1 if is_fixed else number, cpu_s, options)
            except (NotInstalled, RuntimeError) as why:
                print(f"{release} was not measured: {why}", file=sys.stderr)
                broken.add(release)
    rows = (row(b, _records(options, b.buggy), _records(options, b.fixed)) for b in chosen)
    print(table := "\n".join((HEADING, "|---" * 7 + "|", *rows)))
    if options.write:
        write_table(options.write, table)
    return 2 if broken else 0


if __name__ == "__main__":
    sys.exit(main())
