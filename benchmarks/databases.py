"""Count how often runs against real databases give the results that docs/databases/transactions.md lists.

python benchmarks/databases.py [--runs 10] [--time-limit 5] [CASE…]
python benchmarks/databases.py --hermitage [--runs 10] [--time-limit 5]
"""

import argparse
import json
import subprocess
import sys
from statistics import median
from tempfile import TemporaryDirectory
from typing import Any, Final

_SKEW: Final = "--system postgres --isolation repeatable-read"
_SERIAL: Final = "--system postgres --isolation serializable --consistency strict-serializable"

CASES: Final = {
    "mariadb": ("--system mariadb", "lost-update"),
    "mariadb-snapshot": (
        "--system mariadb --setting innodb_snapshot_isolation=ON --consistency snapshot-isolation",
        None,
    ),
    "postgres-skew": (f"{_SKEW} --consistency serializable", "G2-item"),
    "postgres-snapshot": (f"{_SKEW} --consistency snapshot-isolation", None),
    "postgres-serializable": (_SERIAL, None),
    "postgres-kill": (f"{_SERIAL} --nemesis kill --nemesis-interval 3", None),
    "sqlite-kill": ("--system sqlite --nemesis kill --nemesis-interval 3", None),
}
"""The options of each case, and the anomaly that it should find, or None if it should pass."""

_LEVELS: Final = ("read-uncommitted", "read-committed", "repeatable-read", "serializable")
HERMITAGE: Final = {"postgres": _LEVELS[1:], "mariadb": _LEVELS, "sqlite": _LEVELS[3:]}


def run(options: str, time_limit_s: float) -> tuple[int, dict[str, Any]]:
    """Return the exit status and the result of one run."""
    with TemporaryDirectory() as out:
        command = [sys.executable, "-m", "gong", "run", *options.split(), "--json", "--out", out]
        done = subprocess.run(  # noqa: S603 - gong itself
            [*command, "--time-limit", str(time_limit_s)], capture_output=True, check=False
        )
    if not done.stdout:
        sys.exit(done.stderr.decode())
    return done.returncode, json.loads(done.stdout)


def hermitage(runs: int, time_limit_s: float) -> None:
    """Print in how many runs of `txn-predicate` each level shows PMP and G2, and how many pass."""
    print("| database | level | PMP | G2 | passed |\n|---|---|---|---|---|")
    for system, levels in HERMITAGE.items():
        for level in levels:
            options = f"--system {system} --isolation {level} --workload txn-predicate"
            results = [run(options, time_limit_s) for _ in range(runs)]
            found = [result.get("anomaly_counts", {}) for _, result in results]
            cells = [sum(name in counts for counts in found) for name in ("PMP", "G2")]
            cells.append(sum(status == 0 for status, _ in results))
            print(f"| {system} | {level} | {' | '.join(map(str, cells))} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", metavar="CASE", help=", ".join(CASES))
    parser.add_argument("--runs", type=int, default=10)
    parser.add_argument("--time-limit", type=float, default=5.0)
    parser.add_argument("--hermitage", action="store_true", help="look for phantoms at each level")
    arguments = parser.parse_args()
    if arguments.hermitage:
        hermitage(arguments.runs, arguments.time_limit)
        return
    if unknown := [name for name in arguments.cases if name not in CASES]:
        parser.error(f"there is no case {unknown[0]}; expected any of {', '.join(CASES)}")
    for name in arguments.cases or CASES:
        options, anomaly = CASES[name]
        expected, committed = 0, []
        for _ in range(arguments.runs):
            status, result = run(options, arguments.time_limit)
            counts = result.get("anomaly_counts", {})
            committed.append(result["ok"])
            if status == 0 if anomaly is None else status == 1 and anomaly in counts:
                expected += 1
            else:
                print(f"  {name}: exit status {status}, {result['reason']}, {counts}")
        print(
            f"{name}: {anomaly or 'passed'} in {expected} of {arguments.runs} runs, with a median "
            f"of {median(committed):.0f} committed transactions",
            flush=True,
        )


if __name__ == "__main__":
    main()
