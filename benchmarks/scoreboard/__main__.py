"""Print how often `gong run --nemesis all` finds each injected bug of a small Raft server.

    python -m benchmarks.scoreboard [--runs 10] [--jobs 2] [BUG…]

Run n has seed n. The exit status is 1 if a bug is found in fewer than 9 of 10 runs, or if the
correct server does not pass every run.
"""

import argparse
import json
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

from benchmarks.scoreboard.server import BUGS

CORRECT: Final = "none"
FOUND_SHARE_MIN: Final = 0.9
_ADAPTER: Final = Path(__file__).with_name("adapter.py")


def run(bug: str, seed: int, options: argparse.Namespace) -> str:
    """Test the server once, and return "violation", "passed" or "other"."""
    system = f"{_ADAPTER}:{'System' if bug == CORRECT else bug}"
    command = [
        *(sys.executable, "-m", "gong.harness", "run", "--system", system, "--nemesis", "all"),
        *("--time-limit", str(options.time_limit), "--rate", str(options.rate)),
        *("--seed", str(seed), "--out", str(options.out / bug), "--json"),
    ]
    done = subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603
    if done.returncode not in {0, 1, 2}:
        raise RuntimeError(f"gong exited with status {done.returncode}:\n{done.stderr}")
    result = json.loads(done.stdout)
    outcome = "passed" if done.returncode == 0 else "other"
    if result["verdict"] == "not-linearizable":
        outcome = "violation"
    print(f"{bug}, seed {seed}: {result['reason'] or outcome} ({result['run']})", file=sys.stderr)
    return outcome


def meets_target(bug: str, outcomes: Counter[str]) -> bool:
    """Return whether the runs of one row reach its target."""
    if bug == CORRECT:
        return outcomes["passed"] == outcomes.total()
    return outcomes["violation"] >= FOUND_SHARE_MIN * outcomes.total()


def main() -> int:
    """Perform the runs, print the table, and return the exit status."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("bugs", nargs="*", metavar="BUG", help=", ".join([CORRECT, *BUGS]))
    parser.add_argument("--runs", type=int, default=10, help="runs for each bug")
    parser.add_argument("--jobs", type=int, default=2, help="runs at the same time")
    parser.add_argument("--time-limit", type=float, default=60, help="seconds of load in a run")
    parser.add_argument("--rate", type=float, default=50, help="operations per second")
    parser.add_argument("--out", type=Path, default=Path("runs/scoreboard"))
    options = parser.parse_args()
    if unknown := [bug for bug in options.bugs if bug not in {CORRECT, *BUGS}]:
        parser.error(f"there is no bug {unknown[0]!r}; expected {', '.join([CORRECT, *BUGS])}")
    if options.runs < 1 or options.jobs < 1:
        parser.error("--runs and --jobs must be at least 1")
    bugs, seeds = options.bugs or [CORRECT, *BUGS], range(1, options.runs + 1)
    with ThreadPoolExecutor(options.jobs) as pool:
        runs = [(bug, pool.submit(run, bug, seed, options)) for seed in seeds for bug in bugs]
    tally = {bug: Counter(done.result() for each, done in runs if each == bug) for bug in bugs}
    grades = {bug: "met" if meets_target(bug, tally[bug]) else "missed" for bug in bugs}
    print("| bug | description | violation found | passed | other | target |")
    print("|---|---|---|---|---|---|")
    for bug, outcomes in tally.items():
        counts = " | ".join(str(outcomes[each]) for each in ("violation", "passed", "other"))
        print(f"| `{bug}` | {BUGS.get(bug, 'The server is correct.')} | {counts} | {grades[bug]} |")
    return 1 if "missed" in grades.values() else 0


if __name__ == "__main__":
    sys.exit(main())
