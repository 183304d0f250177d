"""Run gong, log each run of its search, and keep a copy of each run that does not pass.

    python logged_search.py LOG run --search …

A search itself keeps only one run for each kind of failure, but two bugs may show as one kind.
"""

import json
import os
import shutil
import sys
from collections.abc import Callable
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import Final
from unittest.mock import patch

from gong.harness.cli import main
from gong.harness.run.result import RunResult
from gong.harness.search.tally import Tally

_LOGGED: Final = (
    *("outcome", "anomaly", "reason", "ok", "operations", "faults", "warnings"),
    *("cluster_size", "restarts", "seconds", "healing_s"),
)


def cpu_seconds(pid: int) -> float:
    """Return the CPU time of a process and its descendants, including those that have ended."""
    total = 0.0
    with suppress(FileNotFoundError, ProcessLookupError):  # its parent has its time by now
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        total = sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
        for task in Path(f"/proc/{pid}/task").iterdir():
            total += sum(cpu_seconds(int(each)) for each in (task / "children").read_text().split())
    return total


def _search(log: Path) -> None:
    add: Callable[..., object] = Tally.add
    numbers = count()

    def log_and_add(tally: Tally, *arguments: object) -> object:
        # Older gongs pass the seed first.
        result = next(each for each in arguments if isinstance(each, RunResult))
        seed = tally.first_seed + next(numbers)  # the search has one job
        entry = {name: getattr(result, name) for name in _LOGGED}
        entry |= {"seed": seed, "cpu_s": cpu_seconds(os.getpid())}
        choices = getattr(result, "choices", {})  # the scoreboard also measures older gongs
        entry["choices"] = [name for name, was_made in choices.items() if was_made]
        if result.run and result.outcome != "passed":
            entry["run"] = str(log.parent / result.outcome / str(seed))
            shutil.copytree(result.run, entry["run"], symlinks=True, copy_function=os.link)
        with log.open("a") as lines:
            print(json.dumps(entry), file=lines)
        return add(tally, *arguments)

    with patch.object(Tally, "add", log_and_add):
        main()


if __name__ == "__main__":
    _search(Path(sys.argv.pop(1)))
