"""Measure which histories gong decides, across models, concurrency, values, timeouts and bugs.

    python -m benchmarks.built_in_models.grid [--only REGEX] [--size 1000 ...] [--limit SECONDS] [--jobs N] [--shrink]
                              [--shapes] [--json FILE] [--porcupine PROGRAM]

Each cell is one history (`benchmarks.built_in_models.grid_histories`), which `gong.check` checks in a separate
process as `gong check` does: without the cyclic garbage collector, and with 1 GB of memory. Times
are CPU seconds from a list of operations to the verdict and its explanation, or to the core with
`--shrink`. They exclude imports and generating the history. `--only` selects the cells whose line
matches a pattern such as "^kv, 5 .*altered". `--json` merges the results into a file, and `--show`
prints that file without running anything. `--shapes` runs the cells of `benchmarks.built_in_models.shapes` instead:
bursts of timeouts, retries, heavy-tailed latency, many clients and a user's model.

`--porcupine` also checks the cells with Porcupine, through the PROGRAM that is described in
`benchmarks.built_in_models.grid_porcupine`. If Porcupine takes only milliseconds, or its time depends on luck, both
checkers run five times in new processes, and the medians are reported.
"""

import argparse
import gc
import json
import multiprocessing
import pkgutil
import re
import sys
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from importlib import import_module
from itertools import product
from multiprocessing.connection import Connection, wait
from multiprocessing.process import BaseProcess
from operator import itemgetter
from pathlib import Path
from statistics import median
from typing import Any, Final

import gong.checker
from benchmarks.built_in_models import grid_porcupine, shapes
from benchmarks.built_in_models.grid_histories import (
    OBJECTS,
    PER_KEY,
    WITHOUT_VALUES,
    Cell,
    history_of,
)
from gong.checker import Budget, Valid, Verdict, peak_resident_mb
from gong.checker.formal import check
from gong.checker.verdict import Linearizable, Undecided

PROCESSES: Final = (5, 20, 100)
SIZES: Final = (1_000, 10_000, 100_000)
VALUES: Final = ("distinct", "few")
UNKNOWN: Final = (0.0, 0.02, 0.1)
FLAWS: Final = ("valid", "altered", "anomaly")

MEMORY_LIMIT_MB: Final = 1_000.0
SLOW_S: Final = 1.0
"""The summary lists the cells that take longer than this."""

TENFOLD: Final = 10
PEER_MIN_S: Final = 0.1
"""Porcupine gets this long, or eleven times gong's time if that is more. Given the whole limit, it
would use it up in most cells.
"""

BRIEF_S: Final = 0.02
ROUNDS: Final = 5
"""The number of rounds for cells that Porcupine decides within `BRIEF_S`, and for violations among
many keys: it checks the keys in random order and stops at the first violation.
"""

WARM_UP: Final = 60
"""The length of a warm-up history, which is checked first."""

WORST: Final = 20
"""The number of cells that the summary lists."""

HANGS_S: Final = 600.0
"""Elapsed time after which a cell counts as hung. Under load, one CPU second may take a minute."""

Result = dict[str, Any]
"""The fields of a cell, with its verdict, engine, seconds, megabytes and reason."""


def cells(sizes: Sequence[int] = SIZES) -> Iterator[Cell]:
    """Yield all cells, the small ones first."""
    for size, model in product(sizes, OBJECTS):
        values = VALUES[:1] if model in WITHOUT_VALUES else VALUES
        yield from (
            Cell(model, processes, size, kind, unknown, flaw)
            for kind, processes, unknown, flaw in product(values, PROCESSES, UNKNOWN, FLAWS)
        )


def judge(cell: Cell, limit_s: float, porcupine: Path | None, *, shrink: bool) -> Result:
    """Generate the cell's history and check it."""
    gc.disable()
    generate = shapes.history_of if cell.shape else history_of
    history, model = generate(cell), shapes.model_of(cell)
    # A process that was just forked copies each page of the interpreter that it touches.
    check(generate(cell._replace(operations=WARM_UP, processes=2, flaw="anomaly")), model)
    # Limits normally use elapsed time. Use CPU time here, so that other load on the machine cannot
    # change a verdict.
    clock, time.monotonic = time.monotonic, time.process_time
    for module in list(sys.modules.values()):
        if getattr(module, "monotonic", None) is clock:
            module.monotonic = time.process_time  # type: ignore[attr-defined]
    budget = Budget(time_limit_s=limit_s, memory_limit_mb=MEMORY_LIMIT_MB)
    started = time.process_time()
    verdict = check(history, model, budget=budget, shrink=shrink)
    seconds = time.process_time() - started
    megabytes = round(peak_resident_mb())
    peer = {}
    if porcupine is not None:
        its_s = min(limit_s, max(PEER_MIN_S, (TENFOLD + 1) * seconds))
        peer["porcupine"] = grid_porcupine.judge(porcupine, history, cell.model, its_s)
    return {
        **cell._asdict(),
        "verdict": verdict.kind.value,
        "engine": ", ".join(verdict.statistics.engines),
        "seconds": round(seconds, 5),
        "megabytes": megabytes,
        "reason": _reason(verdict),
        **peer,
    }


def _reason(verdict: Verdict) -> str:
    if isinstance(verdict, Linearizable | Valid):
        return ""
    if isinstance(verdict, Undecided):
        return verdict.reason
    return verdict.counterexample.explanation


def judge_apart(
    wanted: Sequence[Cell], how: Callable[[Cell], Result], jobs: int = 1
) -> Iterator[Result]:
    """Run each cell in its own process, `jobs` at a time, and kill a process that hangs."""
    for module in pkgutil.walk_packages(gong.checker.__path__, "gong.checker."):
        import_module(module.name)
    fork = multiprocessing.get_context("fork")
    todo = deque(wanted)
    running: dict[Any, tuple[Cell, BaseProcess]] = {}
    while todo or running:
        while todo and len(running) < jobs:
            receiver, sender = fork.Pipe(duplex=False)
            process = fork.Process(target=_send, args=(sender, how, todo[0]), daemon=True)
            process.start()
            sender.close()
            running[receiver] = todo.popleft(), process
        over: list[Any] = wait(running, HANGS_S) or list(running)
        for ready in over:
            yield _result(ready, *running.pop(ready))


def steadied(first: Result, how: Callable[[Cell], Result]) -> Result:
    """Replace the times with medians over several rounds if a single round is unreliable."""
    if "porcupine" not in first:
        return first
    cell = cell_of(first)
    is_luck = cell.flaw != "valid" and cell.operations > PER_KEY.get(cell.model, cell.operations)
    if first["porcupine"][1] >= BRIEF_S and not is_luck:
        return first
    rounds = [first, *judge_apart([cell] * (ROUNDS - 1), how)]
    for result in rounds:
        if result["verdict"] != first["verdict"] or _is_disputed(result):
            return result  # a median must not hide a disagreement
    theirs = sorted((result["porcupine"] for result in rounds), key=itemgetter(1))
    return {
        **first,
        "seconds": median(result["seconds"] for result in rounds),
        "porcupine": theirs[ROUNDS // 2],
    }


def _is_disputed(result: Result) -> bool:
    """Whether both checkers reached a verdict, and the verdicts differ."""
    return is_decided(result) and result["porcupine"][0] not in ("undecided", result["verdict"])


def _send(sender: Connection, how: Callable[[Cell], Result], cell: Cell) -> None:
    sender.send(how(cell))


def _result(receiver: Connection, cell: Cell, process: BaseProcess) -> Result:
    result = {**cell._asdict(), "verdict": "none", "engine": "", "seconds": HANGS_S, "megabytes": 0}
    try:
        if receiver.poll():
            result = receiver.recv()
        else:
            result["reason"] = "the check did not stop at its limits"
    except EOFError:
        result["reason"] = "the process failed"
    receiver.close()
    process.kill()
    process.join()
    return result


def line_of(result: Result) -> str:
    """Format the result of one cell as a line."""
    peer = " porcupine {} {:.3f} s".format(*result["porcupine"]) if "porcupine" in result else ""
    return (
        f"{cell_of(result)!s:<88} {result['verdict']:<16} {result['seconds']:8.3f} s "
        f"{result['megabytes']:5} MB  {result['engine']}{peer}"
    )


def cell_of(result: Result) -> Cell:
    """Return the cell that a result belongs to."""
    return Cell(**{field: result[field] for field in Cell._fields if field in result})


def is_decided(result: Result) -> bool:
    """Whether there is a verdict."""
    return result["verdict"] in ("linearizable", "not-linearizable")


def summary(results: Sequence[Result]) -> str:
    """Count each model's decided cells and quickly decided cells, and list the worst cells."""
    sizes = sorted({result["operations"] for result in results})
    lines = ["", f"{'decided, and within a second':<30}" + "".join(f"{size:>20}" for size in sizes)]
    for model in dict.fromkeys(result["model"] for result in results):
        counts = []
        for size in sizes:
            found = [r for r in results if (r["model"], r["operations"]) == (model, size)]
            decided = [r for r in found if is_decided(r)]
            quick = sum(r["seconds"] < SLOW_S for r in decided)
            counts.append(f"{len(decided)}, {quick} of {len(found)}" if found else "")
        lines.append(f"{model:<30}" + "".join(f"{count:>20}" for count in counts))
    bad = [r for r in results if not is_decided(r) or r["seconds"] >= SLOW_S]
    bad.sort(key=lambda r: (is_decided(r), r["operations"], -r["seconds"]))
    lines += ["", f"the worst {min(WORST, len(bad))} of {len(bad)}:"]
    lines += [line_of(result) for result in bad[:WORST]]
    return "\n".join([*lines, *_beside_porcupine([r for r in results if "porcupine" in r])])


def _beside_porcupine(results: Sequence[Result]) -> list[str]:
    """Compare with Porcupine. Where it has no verdict, its time limit counts as its time."""
    if not results:
        return []
    theirs = [r for r in results if r["porcupine"][0] != "undecided"]
    differ = [r for r in results if _is_disputed(r)]
    slower = [r for r in theirs if not is_decided(r) or r["seconds"] > r["porcupine"][1]]
    slower.sort(key=lambda r: r["porcupine"][1] - r["seconds"])
    tenfold = sum(is_decided(r) and TENFOLD * r["seconds"] <= r["porcupine"][1] for r in results)
    return [
        "",
        f"Porcupine decides {len(theirs)} of {len(results)} cells, and disagrees on {len(differ)}",
        *map(line_of, differ),
        f"gong is at least ten times as fast in {tenfold}, and slower in {len(slower)}",
        *map(line_of, slower[:WORST]),
    ]


def load(path: Path | None) -> dict[Cell, Result]:
    """Results of earlier runs."""
    if path is None or not path.exists():
        return {}
    return {cell_of(result): result for result in json.loads(path.read_text())}


def save(path: Path | None, results: dict[Cell, Result]) -> None:
    """Save one result per line, in grid order."""
    if path is not None:
        order = {cell: place for place, cell in enumerate(cells())}
        rows = sorted(results, key=lambda cell: order.get(cell, len(order)))
        text = ",\n".join(json.dumps(results[cell]) for cell in rows)
        path.write_text(f"[\n{text}\n]\n")


def main() -> None:
    """Run the selected cells and print the summary."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument(
        "--only", default="", help="run only the cells whose line matches this regular expression"
    )
    parser.add_argument("--size", type=int, nargs="+", default=SIZES, help="numbers of operations")
    parser.add_argument("--shapes", action="store_true", help="run the realistic shapes instead")
    parser.add_argument("--limit", type=float, default=10.0, help="CPU seconds allowed per cell")
    parser.add_argument("--jobs", type=int, default=1, help="number of cells to run in parallel")
    parser.add_argument("--shrink", action="store_true", help="shrink each violation to a core")
    parser.add_argument("--json", type=Path, help="the file into which results are merged")
    parser.add_argument(
        "--show", action="store_true", help="print the --json file without running anything"
    )
    parser.add_argument(
        "--porcupine",
        type=Path,
        metavar="PROGRAM",
        help="compare with Porcupine, through a build of benchmarks/porcupine/main.go",
    )
    arguments = parser.parse_args()
    grid = (shapes.cells if arguments.shapes else cells)(arguments.size)
    wanted = [cell for cell in grid if re.search(arguments.only, str(cell))]
    results = load(arguments.json)
    if arguments.show:
        wanted = [cell for cell in wanted if cell in results]
    else:
        how = partial(
            judge, limit_s=arguments.limit, porcupine=arguments.porcupine, shrink=arguments.shrink
        )
        for first in judge_apart(wanted, how, arguments.jobs):
            result = results[cell_of(first)] = steadied(first, how)
            print(line_of(result), flush=True)
            save(arguments.json, results)
    print(summary([results[cell] for cell in wanted]))


if __name__ == "__main__":
    main()
