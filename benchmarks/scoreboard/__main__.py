"""Print how often and how soon `gong run --search` finds each injected bug.

    python -m benchmarks.scoreboard [--compare OTHER/bin/python] [NAME…] [OPTIONS OF gong run]

The exit status is 1 if this gong finds a bug in fewer than 9 of 10 searches, or if a correct
version does not pass every search. docs/scoreboard.md has the method and the results.
"""

import argparse
import json
import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from statistics import median
from typing import Final, NamedTuple

from benchmarks.scoreboard import adapter

_SERVERS: Final = (adapter.Raft, adapter.Paxos)
_HERE: Final = Path(__file__).parent
_APPLICATIONS: Final = {
    "shop": ("variants_test.py", ["expired-lock"]),
    "billing": ("billing_test.py", ["no-outbox", "early-ack"]),
    "wallet": ("wallet_test.py", ["check-then-act", "stalled-job"]),
}
"""The test of each application, and the bugs that the variable BUG switches on."""
CORRECT: Final = {
    **{each.module: [f"--system={adapter.__file__}:{each.module}"] for each in _SERVERS},
    **{name: [f"{_HERE}/applications/{name}/{test}"] for name, (test, _) in _APPLICATIONS.items()},
}
BUGS: Final = {
    **{
        each.bug: [f"--system={adapter.__file__}:{each.bug}"]
        for server in _SERVERS
        for each in server.__subclasses__()
    },
    "shop-unsafe-retry": [f"{_HERE.parents[1]}/examples/shop/shop_test.py"],
    **{
        f"{name}-{bug}": [*CORRECT[name], f"--setting=BUG={bug}"]
        for name, (_, bugs) in _APPLICATIONS.items()
        for bug in bugs
    },
}
"""The arguments of `gong run` that select each bug."""
FOUND_SHARE_MIN: Final = 0.9
_SEEDS_APART: Final = 10_000
"""Search n starts with n times this seed, so that no two searches share a run."""


class Score(NamedTuple):
    """The outcome of a search, and what it took."""

    outcome: str
    runs: int = 0
    seconds: float = 0.0


def search(python: str, name: str, number: int, options: argparse.Namespace) -> Score:
    """Search once, with the gong that this interpreter has installed."""
    out = options.out / ("this" if python == sys.executable else "other") / name
    command = [python, "-m", "gong.harness", "run", *(CORRECT | BUGS)[name], *options.passed_on]
    command += [f"--search={options.search}", f"--seed={number * _SEEDS_APART}", f"--out={out}"]
    # The applications' packages are installed next to this interpreter.
    env = {**os.environ, "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
    done = subprocess.run(  # noqa: S603
        [*command, "--json"], env=env, capture_output=True, text=True, check=False
    )
    if done.returncode not in {0, 1, 2} or not done.stdout:
        raise RuntimeError(f"gong exited with status {done.returncode}:\n{done.stderr}")
    result = json.loads(done.stdout)
    score = Score(result["outcome"], result["runs"], result["search"]["seconds"])
    reason = (result["reason"] or result["verdict"]).splitlines()[0]
    print(f"{name}, search {number}: {score}, {reason} ({result['run']})", file=sys.stderr)
    return score


def meets_target(name: str, scores: Sequence[Score]) -> bool:
    """Return whether the searches of one row reach its target."""
    if name in CORRECT:
        return all(each.outcome == "passed" for each in scores)
    return sum(each.outcome == "failed" for each in scores) >= FOUND_SHARE_MIN * len(scores)


def cells(scores: Sequence[Score]) -> str:
    """Return the cells for the number of searches that failed, and for what they took."""
    failed = [each for each in scores if each.outcome == "failed"]
    undecided = sum(each.outcome == "undecided" for each in scores)
    count = f"{len(failed)} of {len(scores)}" + (f", {undecided} undecided" if undecided else "")
    if not failed:
        return f"{count} | - | -"
    runs, seconds = median(each.runs for each in failed), median(each.seconds for each in failed)
    return f"{count} | {runs:g} | {seconds:.0f} s"


def _options() -> argparse.Namespace:
    names = [*CORRECT, *BUGS]
    parser = argparse.ArgumentParser(
        description=__doc__.splitlines()[0],
        epilog="Other options, written as --NAME=VALUE, are passed to gong run.",
        allow_abbrev=False,
    )
    parser.add_argument("names", nargs="*", default=names, metavar="NAME", help=", ".join(names))
    parser.add_argument("--compare", metavar="PYTHON", help="the interpreter of another gong")
    parser.add_argument("--searches", type=int, default=10, help="searches for each name")
    parser.add_argument("--search", type=float, default=120, help="seconds for each search")
    parser.add_argument("--out", type=Path, default=Path("runs/scoreboard"))
    options, passed_on = parser.parse_known_args()
    options.passed_on = passed_on
    if unknown := [name for name in options.names if name not in names]:
        parser.error(
            f"there is no server, application or bug {unknown[0]!r}; expected {', '.join(names)}"
        )
    if options.searches < 1:
        parser.error("--searches must be at least 1")
    return options


def main() -> int:
    """Perform the searches, print the table, and return the exit status."""
    options = _options()
    pythons = [sys.executable, *([options.compare] if options.compare else [])]
    scores: dict[tuple[str, str], list[Score]] = {
        (python, name): [] for name in options.names for python in pythons
    }
    # The installations alternate, so that they meet the same load on the machine.
    for number in range(1, options.searches + 1):
        for (python, name), row in scores.items():
            row.append(search(python, name, number, options))
    met = {name: meets_target(name, scores[sys.executable, name]) for name in options.names}
    columns = ["Failed searches", "Median runs", "Median time"]
    columns += [f"{each} (other)" for each in columns if options.compare]
    print(f"| Name | {' | '.join(columns)} | Target |")
    print("|---" * (2 + len(columns)) + "|")
    for name in options.names:
        figures = " | ".join(cells(scores[python, name]) for python in pythons)
        print(f"| `{name}` | {figures} | {'met' if met[name] else 'missed'} |")
    return 0 if all(met.values()) else 1


if __name__ == "__main__":
    sys.exit(main())
