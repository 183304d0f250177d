"""Show that an aimed fault fails with each bug of a blind set, and passes without it.

    python -m benchmarks.blind.reach [--set NAME] [BUG…]

The exit status is 1 if that does not hold for some bug.
"""

import argparse
import subprocess
import sys
from pathlib import Path
from typing import Final

from benchmarks.blind.catalogue import BUGS, OUTCOMES, SETS, environment, first_test
from benchmarks.blind.primary_backup import bugs as primary_backup
from benchmarks.blind.viewstamped import bugs as viewstamped

GONG: Final = Path(sys.executable).with_name("gong")
FAULTS: Final = {
    "unchecked-commit": "ReturnOfLeader",
    "compacted-conflict": "ProbeBelowSnapshot",
    "old-term-commit": "FigureEight",
    "empty-install": "LeadAfterSnapshot",
    "log-behind-snapshot": "KillInInstall",
    "stale-vote": "LateVote",
    "stale-promise": "LateVote",
    "ignored-disk-error": "FailTwoDisks",
    "tick-lease": "PauseIsolatedLeader",
    "wall-clock-lease": "RewindIsolatedLeader",
    "fatal-torn-record": "TearThenWitness",
    "append-after-tear": "TearThenWitness",
}
"""The class in `aimed.py` for each bug of the first set."""
_BUGS_OF: Final = {"viewstamped": viewstamped, "primary_backup": primary_backup}
_OPTIONS: Final = ("--virtual-time", "--rate=60", "--clients=30", "--keys=30", "--fault-interval=2")


def outcomes(
    bug: str, out: Path, *, seed: int = 1, gong: Path = GONG, time_limit_s: float | None = None
) -> list[str]:
    """Return the outcomes of the bug's aimed fault with the bug, and without it."""
    if bug in BUGS:
        test = first_test(gong, BUGS[bug], out)
        fault = f"{Path(__file__).with_name('aimed.py')}:{FAULTS[bug]}"
        time_limit_s = time_limit_s or 30  # some faults must win a race between election timers
    else:
        server, bugs = next(item for item in _BUGS_OF.items() if bug in item[1].FAULTS)
        test = first_test(gong, server, out)
        fault = f"{test.with_name('aimed.py')}:{bugs.FAULTS[bug]}"
        time_limit_s = time_limit_s or bugs.time_limit_s(bug)
    command = [str(gong), "run", str(test), f"--faults={fault}", f"--seed={seed}", *_OPTIONS]
    command += [f"--time-limit={time_limit_s}", f"--out={out / bug}"]
    found = []
    for name, switch in (("with", bug), ("without", "")):
        with (out / f"{name}-{bug}.txt").open("w") as log:
            status = subprocess.call(command, env=environment(switch), stdout=log, stderr=log)  # noqa: S603
        found.append(OUTCOMES.get(status, f"ended with status {status}"))
    return found


def main() -> int:
    """Print both outcomes for each bug, and return the exit status."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("bugs", nargs="*", metavar="BUG", help="by default, all bugs of the set")
    parser.add_argument("--set", choices=SETS, default="first")
    parser.add_argument("--gong", type=Path, default=GONG, help="the program `gong` to use")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--out", type=Path, default=Path("runs/blind/reach"))
    options = parser.parse_args()
    bugs = SETS[options.set]
    if unknown := [bug for bug in options.bugs if bug not in bugs]:
        parser.error(f"there is no bug {unknown[0]!r}; expected {', '.join(bugs)}")
    status = 0
    for bug in options.bugs or bugs:
        found = outcomes(bug, options.out, seed=options.seed, gong=options.gong.absolute())
        print(f"{bug}: {found[0]} with the bug, and {found[1]} without it", flush=True)
        if found != ["failed", "passed"]:
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
