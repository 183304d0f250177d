"""Measure `gong check` on long histories of databases: versions, revisions, predicates and sessions.

    python -m benchmarks.database_histories [--scale 1] [--awdit PROGRAM] [--keep DIR]
                                            [--write PAGE] [CASE ...]

The histories are those of `benchmarks.models` and `benchmarks.transactions`, and `--scale` multiplies
their sizes. Generating them takes longer than checking them, so `--keep` saves time. Each figure is the
CPU time or the peak memory of one whole command. The benchmark fails if a verdict is wrong.

Violations, and predicates in a history that is not strictly serializable, are checked in Python, which
is slower. PROGRAM is a minimal driver for the library of AWDIT 0.2.1.
"""

import argparse
import json
import sys
from collections.abc import Callable
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from benchmarks.models import history_of
from benchmarks.tables import add_write_option, table_head, table_row, write_table
from benchmarks.transactions import lines_of, run, write_once, write_sessions
from gong.history.formats.saving import save
from tests.support.checker.predicates import SimulatedTable
from tests.support.checker.transactions import REGISTERS

TITLE: Final = "Model or level"

AWDIT_LEVELS: Final = {
    "strong-session-monotonic-atomic-view": "read-committed",
    "strong-session-read-atomic": "read-atomic",
    "causal": "causal",
}


class Case(NamedTuple):
    """A kind of history, and how to check it."""

    file: str
    write: Callable[[Path, int], None]
    sizes: tuple[int, ...]
    """Numbers of operations or transactions."""
    model: str
    level: str | None = None
    is_valid: bool = True


def _simulated(model: str, *, loses_write: bool = False) -> Case:
    def write(path: Path, size: int) -> None:
        save(path, history_of(model, size, loses_write=loses_write))

    if loses_write:
        return Case(f"{model}-lossy.jsonl", write, (100_000,), model, is_valid=False)
    return Case(f"{model}-valid.jsonl", write, (100_000, 1_000_000), model)


def _write_predicates(path: Path, size: int) -> None:
    steps = SimulatedTable("serializable", is_whole_table=False).run(size)
    write_once(path, lines_of(steps, "jsonl"))


def _in_sessions(level: str) -> Case:
    return Case("sessions.txt", write_sessions, (125_000,), REGISTERS.name, level)


CASES: Final = {
    "versioned-kv": _simulated("versioned-kv"),
    "versioned-kv-lost-write": _simulated("versioned-kv", loses_write=True),
    "mvcc-kv": _simulated("mvcc-kv"),
    "mvcc-kv-lost-write": _simulated("mvcc-kv", loses_write=True),
    "watch": _simulated("watch"),
    "predicates": Case("predicates.jsonl", _write_predicates, (20_000, 200_000), REGISTERS.name),
    "read-atomic": _in_sessions("strong-session-read-atomic"),
    "monotonic-atomic-view": _in_sessions("strong-session-monotonic-atomic-view"),
    "causal": _in_sessions("causal"),
}


def _by_awdit(awdit: Path, path: Path, level: str, verdict: str) -> str:
    output, seconds = run(awdit, "check", "-i", AWDIT_LEVELS[level], path)
    if (b"Consistent." in output) != (verdict == "valid"):
        sys.exit(f"{path.name}: the verdict is {verdict}, but AWDIT printed {output[-200:]!r}")
    return f"{seconds:.1f} s"


def _measure(case: Case, path: Path, awdit: Path | None) -> list[str]:
    """Check the file with each program, and return the cells of its row."""
    level = ("--consistency", case.level) if case.level else ()
    arguments = "check", str(path), "--model", case.model, *level, "--json"
    output, seconds = run(sys.executable, "-m", "gong", *arguments)
    result = json.loads(output)
    if result["valid"] is not case.is_valid:
        sys.exit(f"{path.name}: the verdict {result['verdict']} is not the expected one")
    return [
        f"{seconds:.1f} s, {result['peak_rss_mb']:,.0f} MB",
        _by_awdit(awdit, path, case.level, result["verdict"]) if awdit and case.level else "",
    ]


def main() -> None:
    """Print a row for each case and size."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("cases", nargs="*", default=[*CASES], help=", ".join(CASES))
    parser.add_argument("--scale", type=float, default=1.0)
    parser.add_argument("--awdit", type=Path, help="AWDIT's program, to compare with")
    parser.add_argument("--keep", type=Path, help="a directory in which to keep and reuse files")
    add_write_option(parser, TITLE)
    options = parser.parse_intermixed_args()
    if unknown := [name for name in options.cases if name not in CASES]:
        parser.error(f"there is no case {unknown[0]}; expected one of {', '.join(CASES)}")
    print(table := table_head([TITLE, "Size", "gong", "AWDIT"]))
    with TemporaryDirectory() as folder:
        for name in options.cases:
            case = CASES[name]
            for size in (round(size * options.scale) for size in case.sizes):
                path = (options.keep or Path(folder)) / f"{size}-{case.file}"
                if not path.exists():
                    case.write(path, size)
                cells = _measure(case, path, options.awdit)
                print(row := table_row([f"`{name}`", f"{size:,}", *cells]), flush=True)
                table += f"\n{row}"
    if options.write:
        write_table(options.write, table)


if __name__ == "__main__":
    main()
