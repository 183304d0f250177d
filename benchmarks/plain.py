"""Measure `gong check` with models that users write, beside Porcupine and another version of gong.

    python -m benchmarks.plain [--only REGEX] [--scale 10] [--limit SECONDS]
                               [--porcupine PROGRAM] [--kv DIR] [--baseline GONG]

Each time is the CPU time of a whole command, with its start, loading and explanation, as the least of
`--rounds` runs. `--scale` multiplies the lengths of the generated histories. PROGRAM is described in
`benchmarks.grid_porcupine`, DIR is Porcupine's folder `test_data/kv`, and GONG is the command of the other
version. The benchmark fails if two verdicts contradict each other.
"""

import argparse
import json
import random
import re
import resource
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks import grid_porcupine, plain_models
from benchmarks.plain_histories import WORKLOADS, history_of, stalls
from gong.history import Operation, load

OPERATIONS: Final = 2_000

LOADS: Final = ((5, 0.01), (20, 0.0))
"""The number of clients, and the share of unknown outcomes."""

MEMORY_MB: Final = 2_000

UNDECIDED: Final = "undecided"


class Case(NamedTuple):
    """One row of the table."""

    name: str
    model: str
    """The name of a class in `benchmarks.plain_models`."""
    history: Callable[[], list[Operation]] | Path


def cases(scale: int, kv: Path | None) -> Iterator[Case]:
    """Yield the rows."""
    for name in ("c50-ok.txt", "c50-bad.txt"):
        if kv is not None:
            yield Case(name, "Text", kv / name)
    size = 6_000 * scale
    yield Case("list, 29 operations, one stall", "Versions", partial(stalls, 29, every=29))
    yield Case(f"list, {size}, one stall", "Versions", partial(stalls, size, every=size))
    yield Case(f"list, {size}, many stalls", "Versions", partial(stalls, size, every=30 * scale))
    stale = partial(stalls, size, every=30 * scale, is_stale=True)
    yield Case(f"declared list, {size}, many stalls, stale", "DeclaredVersions", stale)
    for name, workload in WORKLOADS.items():
        for clients, unknown in LOADS:
            for is_stale in (False, True):
                history = partial(
                    history_of, workload, random.Random(name), operations=OPERATIONS * scale,
                    clients=clients, unknown=unknown, is_stale=is_stale,
                )  # fmt: skip
                words = f"{name}, {OPERATIONS * scale}, {clients} clients, {unknown:.0%} unknown"
                words += ", stale" if is_stale else ""
                yield Case(words, type(workload.model).__name__, history)


def write(history: Sequence[Operation], path: Path) -> None:
    """Write one finished operation on each line."""
    with path.open("w") as file:
        for o in history:
            row = {"process": o.process, "f": o.f, "value": o.value, "call": o.call}
            print(json.dumps(row | {"return": o.return_, "output": o.output}), file=file)


def by_gong(gong: Sequence[str], path: Path, model: str, limit_s: float) -> str:
    """Return the verdict of a `gong check`."""
    options = "--model", f"{plain_models.__file__}:{model}", "--time-limit", str(limit_s), "--json"
    command: list[str | Path] = [*gong, "check", path, *options, "--memory-limit", str(MEMORY_MB)]
    done = subprocess.run(command, stdout=subprocess.PIPE, check=False)  # noqa: S603 - a given gong
    return str(json.loads(done.stdout)["verdict"])


def by_porcupine(program: Path, history: list[Operation], model: str, limit_s: float) -> str:
    """Return Porcupine's verdict."""
    return grid_porcupine.judge(program, history, model.removeprefix("Declared"), limit_s)[0]


def timed(command: Callable[[], str], rounds: int) -> tuple[str, float]:
    """Return the verdict, and the least CPU time of the child processes."""

    def used() -> float:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime

    times: list[float] = []
    while True:
        before, verdict = used(), command()
        times.append(used() - before)
        if verdict == UNDECIDED or len(times) == rounds:
            return verdict, min(times)


def measure(case: Case, directory: Path, arguments: argparse.Namespace) -> list[tuple[str, float]]:
    """Run gong, the other version and Porcupine on one history."""
    if isinstance(case.history, Path):
        path, history = case.history, list(load(case.history).operations)
    else:
        path, history = directory / "history.jsonl", case.history()
        write(history, path)
    commands = [partial(by_gong, (sys.executable, "-m", "gong"), path)]
    if arguments.baseline:
        commands.append(partial(by_gong, (arguments.baseline,), path))
    if arguments.porcupine:
        commands.append(partial(by_porcupine, arguments.porcupine, history))
    return [timed(partial(one, case.model, arguments.limit), arguments.rounds) for one in commands]


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--only", default="", help="a regular expression that selects rows")
    parser.add_argument("--scale", type=int, default=1, help="a factor for the lengths")
    parser.add_argument("--limit", type=float, default=5.0, help="seconds for each check")
    parser.add_argument("--rounds", type=int, default=1, help="runs of each command")
    parser.add_argument("--porcupine", type=Path, metavar="PROGRAM")
    parser.add_argument("--kv", type=Path, metavar="DIR")
    parser.add_argument("--baseline", metavar="GONG")
    arguments = parser.parse_args()
    peers = [name for name in ("baseline", "porcupine") if getattr(arguments, name)]
    print("| " + " | ".join(("history", "verdict", "gong", *peers)) + " |")
    print("|---" * (3 + len(peers)) + "|")
    with tempfile.TemporaryDirectory(prefix="plain-") as directory:
        for case in cases(arguments.scale, arguments.kv):
            if not re.search(arguments.only, case.name):
                continue
            results = measure(case, Path(directory), arguments)
            verdicts = sorted({verdict for verdict, _ in results} - {UNDECIDED}) or [UNDECIDED]
            if len(verdicts) > 1:
                sys.exit(f"{case.name}: the verdicts differ: {results}")
            cells = [UNDECIDED if one == UNDECIDED else f"{s:.2f} s" for one, s in results]
            print("| " + " | ".join((case.name, *verdicts, *cells)) + " |", flush=True)


if __name__ == "__main__":
    main()
