"""Print how often a search reaches the conditions that are planted in the correct servers.

    python -m benchmarks.scoreboard.conditions [SERVER…] [--variant 'NAME [PYTHON] [OPTION…]']…

A cell has the hits for each CPU minute, with each seed. Each search that has ended is kept in
`--out`, so give a variant a new name after a change to gong.

The exit status is 1 if a search does not pass, and 2 if one could not be performed.
"""

import argparse
import os
import shlex
import shutil
import sys
import zlib
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import product
from pathlib import Path
from statistics import geometric_mean
from typing import Final

from benchmarks.real_bugs.searching import Record, search
from benchmarks.scoreboard import adapter, probes
from benchmarks.tables import add_write_option, format_table, write_table

_TOLD: Final = "a client would be told"
_LOSS: Final = ("recovery would lose records", "a read meets the damage", _TOLD)
CHAINS: Final[dict[str, dict[str, Sequence[str]]]] = {
    "raft": {
        "elections": (
            "a leader is elected",
            "it inherits open entries of two terms",
            "a candidate's log is long enough, but too old",
        ),
        "logs": ("an entry is replaced", "an older entry replaces it"),
        "late messages": (
            "a leader gets a response of an earlier term",
            "a candidate gets a vote of an earlier term",
        ),
        "forgotten-vote": ("a voter meets a second candidate", "it has restarted since its vote"),
        "stale-next-index": ("a leader is elected again", "it would crash"),
        "deposed-leader-reads": (_TOLD,),
        "new-leader-reads": ("a read precedes the first commit", _TOLD),
        "double-apply": ("a write is committed twice", "its result would differ", _TOLD),
    },
    "paxos": {
        "storage": (
            "a full log is flushed",
            "tables are compacted",
            "a node recovers",
            "a record is torn",
        ),
        "headerless-log": ("recovery would fail",),
        "early-checkpoint": _LOSS,
        "replay-checkpoint": _LOSS,
        "large-record": _LOSS,
    },
}
"""The conditions of each server. Those of a bug lead from its cause to its symptom."""
_SEEDS_APART: Final = 10_000


@dataclass(frozen=True)
class _Variant:
    """One column: a gong, and further options of `gong run`."""

    name: str
    python: str = sys.executable
    arguments: tuple[str, ...] = ()


@dataclass(frozen=True)
class _Measured:
    record: Record
    rates: dict[str, float]


def _variant(text: str) -> _Variant:
    name, *words = shlex.split(text) or ["-"]
    if name.startswith("-"):
        raise argparse.ArgumentTypeError(f"{text!r} must begin with a name for its column")
    python = words.pop(0) if words and not words[0].startswith("-") else sys.executable
    if not shutil.which(python):
        raise argparse.ArgumentTypeError(f"{python} is neither an interpreter nor an option")
    return _Variant(name, python, tuple(words))


def _title(server: str) -> str:
    return f"Condition in `{server}`"


def _measure(server: str, variant: _Variant, number: int, options: argparse.Namespace) -> _Measured:
    """Search once, unless that search is on record. Raises RuntimeError."""
    folder = f"{zlib.crc32(repr((variant, options.cpu)).encode()):08x}"
    out = Path(options.out, server, folder, str(number)).absolute()
    file, reports = out.with_suffix(".json"), out.with_suffix(".probes")
    if not file.exists():
        out.parent.mkdir(parents=True, exist_ok=True)
        reports.write_text("")
        search(
            record := Record(variant.name, options.cpu),
            [f"--system={adapter.__file__}:{server}", *variant.arguments],
            environment={**os.environ, probes.VARIABLE: str(reports)},
            seed=number * _SEEDS_APART,
            out=out,
            is_done=lambda so_far: bool(so_far.failures),
            python=variant.python,
        )
        record.write(file)
    record, hits = Record.read(file), probes.count(reports.read_text().splitlines())
    print(f"{server}, {variant.name}, seed {number}: {record.outcome} ({out})", file=sys.stderr)
    names = [f"{chain}: {link}" for chain, links in CHAINS[server].items() for link in links]
    if unknown := hits.keys() - {*names}:
        raise RuntimeError(f"{reports} has the unknown condition {min(unknown)!r}")
    return _Measured(record, {name: 60 * hits[name] / record.cpu_s for name in names})


def _cell(numbers: Iterable[float]) -> str:
    return ", ".join(f"{number:.0f}" for number in numbers)


def _table(server: str, columns: dict[_Variant, list[_Measured]]) -> str:
    rows: dict[str, list[str]] = {}
    for searches in columns.values():
        for name in searches[0].rates:
            rows.setdefault(name, []).append(_cell(each.rates[name] for each in searches))
        means = [geometric_mean(1 + rate for rate in each.rates.values()) for each in searches]
        rows.setdefault("Geometric mean of 1 + rate", []).append(_cell(means))
    titles = [_title(server), *(variant.name for variant in columns)]
    return format_table(titles, ([name, *cells] for name, cells in rows.items()))


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0], allow_abbrev=False)
    parser.add_argument("servers", nargs="*", default=[*CHAINS], help=", ".join(CHAINS))
    parser.add_argument(
        "--variant",
        action="append",
        type=_variant,
        metavar="'NAME [PYTHON] [OPTION…]'",
        help="a column, perhaps with the interpreter of another gong and options of gong run",
    )
    parser.add_argument("--seeds", type=int, default=3, help="searches for each variant")
    parser.add_argument("--cpu", type=float, default=60, help="CPU seconds for each search")
    parser.add_argument("--out", type=Path, default=Path("runs/conditions"))
    add_write_option(parser, *map(_title, CHAINS))
    options = parser.parse_args()
    if unknown := [name for name in options.servers if name not in CHAINS]:
        parser.error(f"there is no server {unknown[0]!r}; expected {' or '.join(CHAINS)}")
    if options.seeds < 1 or not options.cpu > 0:
        parser.error("--seeds and --cpu must be greater than 0")
    return options


def main() -> int:
    """Perform the missing searches, print the tables, and return the exit status."""
    options, status = _options(), 0
    for server in options.servers:
        columns = {each: list[_Measured]() for each in options.variant or [_Variant("Default")]}
        # The variants alternate, so that they meet the same load on the machine.
        for number, variant in product(range(1, options.seeds + 1), columns):
            try:
                columns[variant].append(measured := _measure(server, variant, number, options))
            except RuntimeError as why:
                print(f"{variant.name} was not measured on {server}: {why}", file=sys.stderr)
                return 2
            if measured.record.outcome != "passed":
                status = 1
        print(table := _table(server, columns), end="\n\n", flush=True)
        if options.write:
            write_table(options.write, table)
    return status


if __name__ == "__main__":
    sys.exit(main())
