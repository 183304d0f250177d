"""The servers of the blind sets, their bugs and their tests."""

import compileall
import os
import shlex
import subprocess
import sys
from pathlib import Path
from typing import Final

from benchmarks.blind.primary_backup import bugs as primary_backup
from benchmarks.blind.viewstamped import bugs as viewstamped

_HERE: Final = Path(__file__).resolve().parent
BUGS: Final = {
    "unchecked-commit": "raft",
    "compacted-conflict": "raft",
    "old-term-commit": "raft",
    "empty-install": "raft",
    "log-behind-snapshot": "raft",
    "stale-vote": "raft",
    "stale-promise": "paxos",
    "ignored-disk-error": "paxos",
    "tick-lease": "paxos",
    "wall-clock-lease": "paxos",
    "fatal-torn-record": "paxos",
    "append-after-tear": "paxos",
}
"""The server of each bug of the first set."""
SETS: Final = {
    "first": BUGS,
    "second": dict.fromkeys(viewstamped.FAULTS, "viewstamped"),
    "third": dict.fromkeys(primary_backup.FAULTS, "primary_backup"),
}
"""The server of each bug, for each set that is scored separately."""
SERVERS: Final = {
    "raft": ["--put", "PUT /kv/{key} {value}", "--get", "GET /kv/{key}"],
    "paxos": ["--api", "lines", "--put", "SET {key} {value}", "--get", "GET {key}"],
}
"""The requests of each server that has no adapter, as options of `gong init`."""
OUTCOMES: Final = {0: "passed", 1: "failed", 2: "undecided"}
"""The meanings of gong's exit status."""


def environment(bug: str) -> dict[str, str]:
    """Return the variables that switch on this bug, or none if it is empty."""
    return {**os.environ, "BUG": bug}


def first_test(gong: Path, server: str, folder: Path) -> Path:
    """Return the server's adapter, or the test that gong writes into this folder once.

    Raises RuntimeError.
    """
    test = folder.resolve() / f"{server}_test.py"
    compileall.compile_dir(_HERE, quiet=1)  # servers write no bytecode in virtual time
    folder.mkdir(parents=True, exist_ok=True)
    if server not in SERVERS:
        return _HERE / server / "adapter.py"
    if test.exists():
        return test
    python = shlex.quote(os.path.realpath(sys.executable))
    command = f"PYTHONPATH={shlex.quote(str(_HERE.parents[1]))} {python} -S -u"
    command += f" -m benchmarks.blind.{server} {{id}} {{address}} {{all:{{address.peer}}}}"
    arguments = [str(gong), "init", test.name, "--command", command, *SERVERS[server]]
    with (log := folder / f"{server}_init.txt").open("w") as output:
        status = subprocess.call(  # noqa: S603
            arguments, cwd=folder, env=environment(""), stdout=output, stderr=output
        )
    if status:
        raise RuntimeError(f"gong init exited with status {status}; see {log}")
    return test
