"""Measure everyday checks: models with two to eight clients and a few crashes, beside Porcupine.

    python -m benchmarks.everyday [--porcupine PROGRAM] [--limit 5] [--seed 0] [--only REGEX]

Each model has two correct histories and four from a server with a bug. The times are the CPU seconds of whole
commands with default options. For a violation, gong has two: until it prints the verdict, and until it ends.
`PROGRAM` is `porcupine/main.go` in this folder, compiled. The benchmark needs Linux.
The commands run from a wheel of HEAD, as in `benchmarks.interfaces`, unless `--python` names another commit or an interpreter.
"""

import argparse
import os
import re
import select
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Final, NamedTuple

import gong
from benchmarks.cpu_time import children_cpu_s
from benchmarks.custom_models.plain_histories import write
from benchmarks.everyday import classes, steps
from benchmarks.everyday.histories import CASES, Bug, Case, history_of
from benchmarks.interfaces import python_of
from benchmarks.tables import add_write_option, format_table, table_head, table_row, write_table

_COLUMNS: Final = (
    "Everyday model", "Checker", "Correct", "Correct", "Lost writes", "Stale reads",
    "Early stale read", "Late stale read", "Memory",
)  # fmt: skip

_BUGS: Final[tuple[Bug, ...]] = ("none", "none", "lost", "stale", "early", "late")

_POLL_S: Final = 0.02

_MEMORY_MAX_MB: Final = 2_000


class Measured(NamedTuple):
    """What one command did within the limits."""

    is_valid: bool | None
    verdict_s: float
    total_s: float | None
    """None if a limit ended the command."""
    peak_mb: float


def measure(command: list[str], limit_s: float) -> Measured:
    """Run a checker, and note when it prints its verdict."""
    before = children_cpu_s()
    output, verdict_s, peak_mb, is_stopped = b"", 0.0, 0.0, False
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:  # noqa: S603 - the user's choice
        assert process.stdout is not None
        while not is_stopped:
            is_readable = bool(select.select([process.stdout], [], [], _POLL_S)[0])
            used_s, used_mb = _usage(process.pid)
            peak_mb = max(peak_mb, used_mb)
            if not output:
                verdict_s = used_s
            if is_readable:
                if not (more := os.read(process.stdout.fileno(), 1 << 16)):
                    break
                output += more
            is_stopped = used_s > limit_s or used_mb > _MEMORY_MAX_MB
        if is_stopped:
            process.kill()
        _, errors = process.communicate()
    assert is_stopped or (output and process.returncode in (0, 1, 2)), errors.decode()
    is_decided = output.startswith((b"linearizable", b"NOT linearizable"))
    is_valid = output.startswith(b"linearizable") if is_decided else None
    return Measured(is_valid, verdict_s, None if is_stopped else children_cpu_s() - before, peak_mb)


def _usage(pid: int) -> tuple[float, float]:
    """Return the CPU seconds and the resident megabytes of a process; see proc(5)."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    user, system, pages = int(fields[11]), int(fields[12]), int(fields[21])
    return (user + system) / os.sysconf("SC_CLK_TCK"), pages * os.sysconf("SC_PAGESIZE") / 2**20


def _cell(found: Measured, bug: Bug, checker: str) -> str:
    if found.is_valid is None:
        return "undecided"
    total = "limit" if found.total_s is None else f"{found.total_s:.2f}"
    if found.is_valid:
        return total if bug == "none" else f"{total} (valid)"
    return total if checker == "Porcupine" else f"{found.verdict_s:.2f}, {total}"


def _commands(name: str, path: Path, options: argparse.Namespace) -> dict[str, list[str]]:
    check = [options.python, "-m", "gong", "check", str(path), "--model"]
    commands = {
        "gong, class": [*check, f"{classes.__file__}:{name}"],
        "gong, `step`": [*check, f"{steps.__file__}:{name}"],
    }
    if options.porcupine:
        commands["Porcupine"] = [options.porcupine, str(path), name]
    return commands


def _measure_case(case: Case, options: argparse.Namespace) -> dict[str, list[Measured]]:
    results: dict[str, list[Measured]] = {}
    with tempfile.TemporaryDirectory(prefix="everyday-") as directory:
        path = Path(directory, "history.jsonl")
        for seed, bug in enumerate(_BUGS, start=len(_BUGS) * options.seed):
            write(history_of(case, bug, seed), path)
            for checker, command in _commands(case.kind.__name__, path, options).items():
                results.setdefault(checker, []).append(measure(command, options.limit))
            verdicts = {each[-1].is_valid for each in results.values()} - {None}
            assert len(verdicts) <= 1, "the checkers disagree"
            assert bug != "none" or False not in verdicts, "a false alarm"
    return results


def _tiny_check_ms() -> float:
    histories = [history_of(CASES[0], "none", seed) for seed in range(400)]
    model = gong.model_of(CASES[0].kind)
    assert gong.check(histories.pop(), model)  # this imports the checker
    started = time.process_time()
    for history in histories:
        assert gong.check(history, model)
    return 1000 * (time.process_time() - started) / len(histories)


def main() -> None:
    """Print the table, how many histories each checker has decided, and the time of a tiny check."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--porcupine", metavar="PROGRAM")
    parser.add_argument("--python", default="HEAD", help="a commit, or an interpreter with gong")
    parser.add_argument("--limit", type=float, default=5, help="CPU seconds for each command")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--only", default="", metavar="REGEX", help="the names of the classes")
    add_write_option(parser, _COLUMNS[0])
    options = parser.parse_args()
    options.python = python_of(options.python)
    rows, decided = [], dict[str, list[bool]]()
    print(table_head(_COLUMNS))
    for case in (one for one in CASES if re.search(options.only, one.kind.__name__)):
        title = f"{case.kind.__name__}, {case.operations:,} operations, {case.clients} clients"
        for checker, results in _measure_case(case, options).items():
            cells = [_cell(one, bug, checker) for one, bug in zip(results, _BUGS, strict=True)]
            peak_mb = max(one.peak_mb for one in results)
            # A command can end before its memory is first read.
            rows.append([title, checker, *cells, f"{peak_mb:,.0f} MB" if peak_mb else ""])
            print(table_row(rows[-1]), flush=True)
            decided.setdefault(checker, []).extend(one.is_valid is not None for one in results)
            title = ""
    for checker, each in decided.items():
        print(f"{checker}: {sum(each)} of {len(each)} histories were decided")
    print(f"A tiny check takes {_tiny_check_ms():.2f} ms in a loop")
    if options.write:
        write_table(options.write, format_table(_COLUMNS, rows))


if __name__ == "__main__":
    main()
