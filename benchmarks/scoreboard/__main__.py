"""Print how often and how soon `gong run --search` finds each injected bug.

    python -m benchmarks.scoreboard [NAME…] [--cpu SECONDS] [--write PAGE] [OPTIONS OF gong run]

Each search that has ended is kept in `--out`, so the same command continues an interrupted
measurement. Delete that directory after a change to gong.

The exit status is 1 if this gong finds a bug in fewer than 9 of 10 searches, or if a correct
version does not pass every search, and 2 if a search could not be performed. docs/measurements.md
has the method and the results.
"""

import argparse
import os
import sys
import zlib
from collections.abc import Sequence
from itertools import product
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks.real_bugs.searching import Record, search
from benchmarks.scoreboard import adapter
from benchmarks.scoreboard.hashicorp import adapter as hashicorp
from benchmarks.tables import add_write_option, table_head, table_row, write_table

_SERVERS: Final = (adapter.Raft, adapter.Paxos)
_HERE: Final = Path(__file__).parent
_APPLICATIONS: Final = {
    "shop": ("variants_test.py", ["expired-lock"]),
    "billing": ("billing_test.py", ["no-outbox", "early-ack"]),
    "wallet": ("wallet_test.py", ["check-then-act", "stalled-job"]),
}
"""The test of each application, and the bugs that the variable BUG switches on."""
CORRECT: Final = {
    **{each.module: [f"--system={adapter.__file__}:{each.module}"] for each in _SERVERS},
    "hashicorp": [f"--system={hashicorp.__file__}"],
    **{name: [f"{_HERE}/applications/{name}/{test}"] for name, (test, _) in _APPLICATIONS.items()},
}
BUGS: Final = {
    **{
        each.bug: [f"--system={adapter.__file__}:{each.bug}"]
        for server in _SERVERS
        for each in server.__subclasses__()
    },
    **{
        f"hashicorp-{each.bug}": [f"--system={hashicorp.__file__}:{each.bug}"]
        for each in hashicorp.Hashicorp.__subclasses__()
    },
    "shop-unsafe-retry": [f"{_HERE.parents[1]}/examples/shop/shop_test.py"],
    **{
        f"{name}-{bug}": [*CORRECT[name], f"--setting=BUG={bug}"]
        for name, (_, bugs) in _APPLICATIONS.items()
        for bug in bugs
    },
}
"""The arguments of `gong run` that select each bug."""
_TABLES: Final = {
    ("Injected bug", "Found", "Runs", "CPU seconds"): BUGS,
    ("Without a bug", "Failed searches", "Runs with a verdict", "CPU seconds"): CORRECT,
}
"""The columns and the rows of each table."""
FOUND_SHARE_MIN: Final = 0.9
_SEEDS_APART: Final = 10_000
"""Search n starts with n times this seed, so that no two searches share a run."""


def _folder(python: str, name: str, options: argparse.Namespace) -> Path:
    """Return where the searches of one row are kept. Another gong or other options get their own."""
    unusual = [python] * (python != sys.executable) + options.passed_on
    variant = f"{zlib.crc32(repr(unusual).encode()):08x}" if unusual else "default"
    return Path(options.out, variant, name)


def _measure(python: str, name: str, number: int, options: argparse.Namespace) -> None:
    """Search once with the gong of this interpreter, unless that search is on record."""
    out = _folder(python, name, options) / str(number)
    file = out.with_suffix(".json")
    if file.exists() and ((old := Record.read(file)).failures or old.budget_s >= options.cpu):
        return
    # The applications' packages are installed next to this interpreter.
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    arguments = [*(CORRECT | BUGS)[name], *options.passed_on]
    if options.rounds:
        arguments.append(f"--rounds={options.rounds}")
    search(
        record := Record(name, options.cpu),
        arguments,
        environment={**os.environ, "PATH": path},
        seed=number * _SEEDS_APART,
        out=out,
        is_done=lambda so_far: bool(so_far.failures),
        python=python,
    )
    record.write(file)
    print(f"{name}, search {number}: {record.outcome} ({out})", file=sys.stderr)


def _meets_target(name: str, records: Sequence[Record]) -> bool:
    outcomes = [each.outcome for each in records]
    if name in CORRECT:
        return all(each == "passed" for each in outcomes)
    return outcomes.count("failed") >= FOUND_SHARE_MIN * len(outcomes)


def _cells(name: str, records: Sequence[Record]) -> list[str]:
    """Return how many searches failed, and their medians, or the totals of a correct version."""
    if not records:
        return ["not measured", "-", "-"]
    found = [each.failures[0] for each in records if each.failures]
    undecided = [each.outcome for each in records].count("undecided")
    count = f"{len(found)} of {len(records)}" + f", {undecided} undecided" * bool(undecided)
    if name in CORRECT:
        runs = sum(each.runs - each.undecided for each in records)
        return [count, str(runs), f"{sum(each.cpu_s for each in records):.0f}"]
    if not found:
        return [count, "-", f"over {min(each.cpu_s for each in records):.0f}"]
    return [count, f"{median(f.runs for f in found):g}", f"{median(f.cpu_s for f in found):.0f}"]


def _table(
    columns: Sequence[str],
    names: Sequence[str],
    pythons: Sequence[str],
    options: argparse.Namespace,
) -> str:
    lines = [table_head([*columns, *[f"{c} (other)" for c in columns[1:] if pythons[1:]]])]
    for name in names:
        records = [Record.all_in(_folder(python, name, options)) for python in pythons]
        lines.append(table_row([f"`{name}`", *(c for each in records for c in _cells(name, each))]))
    return "\n".join(lines)


def _options() -> argparse.Namespace:
    names = [*CORRECT, *BUGS]
    parser = argparse.ArgumentParser(
        description=__doc__.splitlines()[0],
        epilog="Other options, written as --NAME=VALUE, are passed to gong run.",
        allow_abbrev=False,
    )
    parser.add_argument("names", nargs="*", default=names, metavar="NAME", help=", ".join(names))
    parser.add_argument("--compare", metavar="PYTHON", help="the interpreter of another gong")
    parser.add_argument("--searches", type=int, default=10, help="searches for each name")
    parser.add_argument("--cpu", type=float, default=240, help="CPU seconds for each search")
    parser.add_argument("--rounds", type=int, help="also end each search after so many rounds")
    parser.add_argument("--out", type=Path, default=Path("runs/scoreboard"))
    add_write_option(parser, *(columns[0] for columns in _TABLES))
    options, passed_on = parser.parse_known_args()
    options.passed_on = passed_on
    if unknown := [name for name in options.names if name not in names]:
        parser.error(
            f"there is no server, application or bug {unknown[0]!r}; expected {', '.join(names)}"
        )
    if options.searches < (0 if options.write else 1):  # with 0, it writes what is on record
        parser.error("--searches must be at least 1")
    if not options.cpu > 0:
        parser.error("--cpu must be greater than 0")
    if {each.partition("=")[0] for each in passed_on} & {"--search", "--seed", "--jobs"}:
        parser.error("the scoreboard sets --search, --seed and --jobs itself; pass --cpu instead")
    if options.write and passed_on:
        parser.error(f"--write is for searches with the default options; remove {passed_on[0]}")
    return options


def main() -> int:
    """Perform the missing searches, print the tables, and return the exit status."""
    options, broken = _options(), set[tuple[str, str]]()
    pythons = [sys.executable, *([options.compare] if options.compare else [])]
    # The installations alternate, so that they meet the same load on the machine.
    for number, name, python in product(range(1, options.searches + 1), options.names, pythons):
        try:
            if (name, python) not in broken:
                _measure(python, name, number, options)
        except RuntimeError as why:
            print(f"{name} was not measured: {why}", file=sys.stderr)
            broken.add((name, python))
    for columns, names in _TABLES.items():
        if chosen := [name for name in names if name in options.names]:
            print(_table(columns, chosen, pythons, options), end="\n\n")
        if options.write:
            write_table(options.write, _table(columns, [*names], pythons[:1], options))
    own = {name: Record.all_in(_folder(sys.executable, name, options)) for name in options.names}
    if missed := [name for name, records in own.items() if not _meets_target(name, records)]:
        print(f"These missed their target: {', '.join(missed)}")
    return 2 if broken else 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
