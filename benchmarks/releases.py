"""Compare `gong check` with another release of gong, on the models with versions and transactions.

    python -m benchmarks.releases OTHER_GONG [--scale 1] [--awdit PROGRAM] [--keep DIR] [CASE ...]

At scale 1, the histories have a million operations, 20,000 transactions with predicates, or a million
micro-operations in Plume's format. They are those of `benchmarks.models` and `benchmarks.transactions`.
Each figure is the CPU time or the peak memory of one whole command. The benchmark fails if the two
releases give different verdicts.
"""

import argparse
import json
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from benchmarks.models import history_of
from benchmarks.transactions import AWDIT_LEVELS, lines_of, run, write_once, write_sessions
from gong.history.formats.saving import save
from tests.support.predicates import SimulatedTable
from tests.support.transactions import REGISTERS


class Case(NamedTuple):
    """A history at scale 1, and how to check it."""

    file: str
    write: Callable[[Path, int], None]
    size: int
    model: str
    level: str | None = None


def _simulated(model: str, *, loses_write: bool = False) -> Case:
    def write(path: Path, size: int) -> None:
        save(path, history_of(model, size, loses_write=loses_write))

    return Case(f"{model}-{'lossy' if loses_write else 'valid'}.jsonl", write, 1_000_000, model)


def _write_predicates(path: Path, size: int) -> None:
    steps = SimulatedTable("serializable", is_whole_table=False).run(size)
    write_once(path, lines_of(steps, "jsonl"))


_in_sessions: Final = partial(Case, "sessions.txt", write_sessions, 125_000, REGISTERS.name)

CASES: Final = {
    "versioned-kv": _simulated("versioned-kv"),
    "versioned-kv-lost-write": _simulated("versioned-kv", loses_write=True),
    "revisioned-kv": _simulated("revisioned-kv"),
    "mvcc-kv": _simulated("mvcc-kv"),
    "watch": _simulated("watch"),
    "predicates": Case("predicates.jsonl", _write_predicates, 20_000, REGISTERS.name),
    "read-atomic": _in_sessions("strong-session-read-atomic"),
    "monotonic-atomic-view": _in_sessions("strong-session-monotonic-atomic-view"),
}


def _compared(case: Case, path: Path, other: Path, awdit: Path | None) -> str:
    """Check the file with each program, and return the cells of its row."""
    level = ("--consistency", case.level) if case.level else ()
    arguments = "check", str(path), "--model", case.model, *level, "--json"
    our_output, our_s = run(sys.executable, "-m", "gong", *arguments)
    their_output, their_s = run(other, *arguments)
    ours, theirs = json.loads(our_output), json.loads(their_output)
    if ours["verdict"] != theirs["verdict"]:
        sys.exit(f"{path.name}: the verdict is {ours['verdict']}, but was {theirs['verdict']}")
    peer = ""
    if awdit and case.level:
        peer = f"{run(awdit, 'check', '-i', AWDIT_LEVELS[case.level], path)[1]:.2f} s"
    return (
        f"{ours['verdict']} | {our_s:.2f} s, {ours['peak_rss_mb']:.0f} MB | "
        f"{their_s:.2f} s, {theirs['peak_rss_mb']:.0f} MB | {their_s / our_s:.1f} | {peer}"
    )


def main() -> None:
    """Print a row for each case."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("other", type=Path, help="the gong program of the other release")
    parser.add_argument("cases", nargs="*", default=[*CASES], help=", ".join(CASES))
    parser.add_argument("--scale", type=float, default=1.0)
    parser.add_argument("--awdit", type=Path, help="AWDIT's program, to compare with as well")
    parser.add_argument("--keep", type=Path, help="a directory in which to keep and reuse files")
    options = parser.parse_intermixed_args()
    if unknown := [name for name in options.cases if name not in CASES]:
        parser.error(f"there is no case {unknown[0]}; expected one of {', '.join(CASES)}")
    print("| Case | Size | Verdict | This release | The other | Speedup | AWDIT |")
    print("|---|---|---|---|---|---|---|")
    with TemporaryDirectory() as folder:
        for name in options.cases:
            case = CASES[name]
            size = round(case.size * options.scale)
            path = (options.keep or Path(folder)) / f"{size}-{case.file}"
            if not path.exists():
                case.write(path, size)
            cells = _compared(case, path, options.other, options.awdit)
            print(f"| {name} | {size:,} | {cells} |", flush=True)


if __name__ == "__main__":
    main()
