"""Measure the way from a failure to a confirmed fix, with the bugs of the scoreboard or the blind set.

    python -m benchmarks.harness.fix_loop [BUG | BUG+BUG …] [--blind] [--out DIR]

For each bug, it searches, shrinks the failure and keeps it, checks the unrepaired server and the repaired
one, and searches both with the kept file. The unrepaired servers of the scoreboard start a little later
than in the failed run, so that an exact replay cannot answer. Of a pair of bugs, first only one is repaired,
and then the other: the check must pass or name a different failure for one, and say "not fixed" for the other.

All limits are CPU times, so a busy machine does not change the results. Each check ends at its first answer.

Each search and each loop that has ended is kept in `--out`, so the same command continues an interrupted
measurement. To repeat a loop with the same failed run, delete its JSON file.
With `--blind`, only the totals are printed. The exit status is 1 if an unrepaired server has passed.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import msgspec
from msgspec import Struct

from benchmarks.blind import catalogue as blind
from benchmarks.cpu_time import children_cpu_s
from benchmarks.scoreboard.__main__ import BUGS
from benchmarks.tables import format_table
from gong.harness.diagnosis.families import families_in
from gong.history import load

_GONG: Final = Path(sys.executable).with_name("gong")
_ROOT: Final = Path(__file__).resolve().parents[2]
_PAIRS: Final = ("follower-reads+early-ack", "deposed-leader-reads+async-failover")
_CPU_GOAL_S: Final = 120
_FAMILIES_MAX: Final = {
    **dict.fromkeys(("follower-reads", "hashicorp-local-reads", "wallet-check-then-act"), 0),
    **dict.fromkeys(("forgotten-term", "forgotten-vote", "buffered-catch-up"), 2),
    # The other nodes repair what one has lost, unless they were cut off.
    **dict.fromkeys(("early-checkpoint", "replay-checkpoint", "large-record"), 2),
}
"""How many families of faults each bug needs by its design. The others need one."""
_ADAPTER: Final = """\
from pathlib import Path

from {module} import {name} as Original

BUGS, DELAY = Path(__file__).with_name("switches").read_text().split()


class System(Original):
    bug = BUGS

    def command(self, node):
        return ["sh", "-c", f'sleep {{DELAY}}; exec "$@"', "sh", *super().command(node)]
"""


class Loop(Struct, kw_only=True):
    """What the commands have answered about one bug or one pair."""

    fingerprint: str | None = None
    """That of the shrunk run, or None if the search has found nothing."""
    families: tuple[str, ...] = ()
    """Those of the faults in the shrunk run."""
    has_finished: bool = False
    """Whether shrinking ended by itself."""
    unrepaired: str = ""
    repaired: str = ""
    half_repaired: list[str] = []
    is_kept: bool = False
    """Whether a search with the kept file fails by that file before the repair, and passes after it."""
    cpu_s: float = 0.0
    """That of shrinking and of the longer check, with or without the repair."""


@dataclass(slots=True)
class Subject:
    """A system in its own directory, whose bugs can be switched on and off."""

    bugs: Sequence[str]
    folder: Path
    test: Sequence[str]
    switch: str
    """How it learns its bugs: from a "file", a "setting" or a "variable"."""

    def gong(self, bugs: Sequence[str], *arguments: str, delay_s: float = 0.001) -> dict[str, Any]:
        """Return the JSON of a command, with only these bugs. Raises RuntimeError."""
        command = [str(_GONG), *arguments, "--jobs=1", "--json"]
        if self.switch == "setting" and arguments[0] != "shrink":
            command.append(f"--setting=BUG={','.join(bugs).partition('-')[2] or 'none'}")
        names = ",".join(bugs)
        variables = blind.environment(names) if self.switch == "variable" else {**os.environ}
        variables["PATH"] = f"{_GONG.parent}{os.pathsep}{variables['PATH']}"
        (self.folder / "switches").write_text(f"{names or 'none'} {delay_s}")
        with (self.folder / "log.txt").open("a") as log:
            print("$", *command, file=log, flush=True)
            done = subprocess.run(  # noqa: S603
                command,
                cwd=self.folder,
                env=variables,
                stdout=subprocess.PIPE,
                stderr=log,
                check=False,
            )
            output = done.stdout
            print(output.decode(), file=log)
        if done.returncode not in {0, 1, 2}:
            raise RuntimeError(f"gong exited with status {done.returncode}; see {log.name}")
        result: dict[str, Any] = json.loads(output)
        return result

    def check(self, run: str, bugs: Sequence[str], cpu_s: float) -> tuple[str, float]:
        """Return the answer of the check of a fix, and its CPU time."""
        limits = ("--search=1", f"--cpu={cpu_s}", "--own-environment")
        began_s = children_cpu_s()
        result = self.gong(bugs, "replay", run, *limits, delay_s=0.037)
        return str(result["search"]["fix"] or "undecided"), children_cpu_s() - began_s


def _subject(name: str, folder: Path) -> Subject:
    bugs = name.split("+")
    shutil.rmtree(folder / "kept", ignore_errors=True)
    folder.mkdir(parents=True, exist_ok=True)
    if name in blind.BUGS:
        test = blind.first_test(_GONG, blind.BUGS[name], folder.parent)
        return Subject(bugs, folder, [str(test)], "variable")
    first, *others = BUGS[bugs[0]]
    if others:
        return Subject(bugs, folder, [first], "setting")
    file, _, bug = first.removeprefix("--system=").partition(":")
    module = ".".join(Path(file).relative_to(_ROOT).with_suffix("").parts)
    adapter = _ADAPTER.format(module=module, name=bug.title().replace("-", ""))
    (folder / "adapter.py").write_text(f"import sys\nsys.path.append({str(_ROOT)!r})\n{adapter}")
    bugs = [each.removeprefix("hashicorp-") for each in bugs]
    return Subject(bugs, folder, ["--system=adapter.py:System"], "file")


def _search(subject: Subject, options: argparse.Namespace) -> str | None:
    """Return the run that has failed, unless the search finds nothing."""
    if not (file := subject.folder / "found.json").exists():
        limits = (f"--seed={options.seed}", f"--cpu={options.cpu}")
        file.write_text(json.dumps(subject.gong(subject.bugs, "search", *subject.test, *limits)))
    found = json.loads(file.read_text())
    return str(found["run"]) if found["outcome"] == "failed" else None


def _loop(subject: Subject, options: argparse.Namespace) -> Loop:
    if (found := _search(subject, options)) is None:
        return Loop()
    bugs, began_s = subject.bugs, children_cpu_s()
    shrunk = subject.gong(bugs, "shrink", found, f"--cpu={options.shrink_cpu}", "--failures=kept")
    run = shrunk["shrunk"] or found
    shrink_s = children_cpu_s() - began_s
    repaired, repaired_s = subject.check(run, [], options.check_cpu)
    unrepaired, unrepaired_s = subject.check(run, bugs, options.check_cpu)
    halves = [[bug] for bug in bugs] if len(bugs) > 1 else []
    search = ("search", *subject.test, f"--seed={options.seed}", "--time=1", "--failures=kept")
    before, after = (subject.gong(on, *search) for on in (bugs, []))
    return Loop(
        fingerprint=shrunk["fingerprint"] or "not reproduced",
        families=families_in(load(subject.folder / run / "history.jsonl")),
        has_finished=shrunk["reproduced"] and shrunk["stopped_by"] != "budget",
        unrepaired=unrepaired,
        repaired=repaired,
        half_repaired=[subject.check(run, left, options.check_cpu)[0] for left in halves],
        is_kept="kept/" in (before["answer"] or "") and after["outcome"] == "passed",
        cpu_s=shrink_s + max(repaired_s, unrepaired_s),
    )


def _has_passed_unrepaired(loop: Loop) -> bool:
    is_never_seen = bool(loop.half_repaired) and {*loop.half_repaired} == {"fixed"}
    return loop.unrepaired == "fixed" or is_never_seen


def _count(families: Sequence[str]) -> int:
    """Count the families. All faults of the network are one."""
    return len({"a network fault" if each == "a partition" else each for each in families})


def _totals(loops: dict[str, Loop]) -> str:
    found = {name: loop for name, loop in loops.items() if loop.fingerprint}
    minimal = sum(
        _count(loop.families) <= max(_FAMILIES_MAX.get(bug, 1) for bug in name.split("+"))
        for name, loop in found.items()
    )
    counts = {
        "unrepaired servers passed": sum(map(_has_passed_unrepaired, found.values())),
        "shrunk runs had no more families of faults than the bug needs": minimal,
        "fingerprints said what the failure needs": sum(
            "; needs " in str(each.fingerprint) for each in found.values()
        ),
        "shrinks ended by themselves": sum(each.has_finished for each in found.values()),
        "repairs were confirmed": sum(each.repaired == "fixed" for each in found.values()),
        "kept files failed before the repair and passed after it": sum(
            each.is_kept for each in found.values()
        ),
        f"loops took at most {_CPU_GOAL_S} CPU seconds": sum(
            each.cpu_s <= _CPU_GOAL_S for each in found.values()
        ),
    }
    lines = (f"  {count} {text}" for text, count in counts.items())
    return "\n".join((f"The search found {len(found)} of {len(loops)}. Of those:", *lines))


def _table(loops: dict[str, Loop]) -> str:
    columns = [
        "Bug to fix",
        "Shrunk failure",
        "Its faults",
        "Unrepaired",
        "One repaired",
        "Repaired",
    ]
    rows = [
        [
            *(f"`{name}`", loop.fingerprint, ", ".join(loop.families)),
            *(loop.unrepaired, "; ".join(loop.half_repaired)),
            *(loop.repaired, "yes" if loop.is_kept else "no", f"{loop.cpu_s:.0f}"),
        ]
        for name, loop in loops.items()
        if loop.fingerprint
    ]
    return format_table([*columns, "Kept", "CPU seconds"], rows)


def _options() -> argparse.Namespace:
    # The tutorial's shop has no switch for its bug.
    names = [*(name for name in BUGS if name != "shop-unsafe-retry"), *_PAIRS]
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("names", nargs="*", default=names, metavar="BUG", help=", ".join(names))
    parser.add_argument("--blind", action="store_true", help="take the bugs of the blind set")
    parser.add_argument("--seed", type=int, default=10_000)
    parser.add_argument("--cpu", type=float, default=240, help="CPU seconds for each search")
    parser.add_argument("--shrink-cpu", type=float, default=60, help="CPU seconds for each shrink")
    parser.add_argument("--check-cpu", type=float, default=90, help="CPU seconds for each check")
    parser.add_argument("--out", type=Path, default=Path("runs/fix-loop"))
    options = parser.parse_args()
    if unknown := [name for name in options.names if name not in names]:
        parser.error(f"there is no bug {unknown[0]!r}; expected {', '.join(names)}")
    return options


def main() -> int:
    """Perform the missing loops, print the results, and return the exit status."""
    options, loops = _options(), dict[str, Loop]()
    for number, name in enumerate(blind.BUGS if options.blind else options.names):
        # A list of processes must not show the name of a blind bug.
        folder = options.out.resolve() / (f"blind-{number}" if options.blind else name)
        if not (file := folder.with_suffix(".json")).exists():
            file.parent.mkdir(parents=True, exist_ok=True)
            try:
                file.write_bytes(msgspec.json.encode(_loop(_subject(name, folder), options)))
            except RuntimeError as why:
                print(f"{folder.name} was not measured: {why}", file=sys.stderr)
                continue
        loops[name] = msgspec.json.decode(file.read_bytes(), type=Loop)
    print(_totals(loops) if options.blind else f"{_table(loops)}\n\n{_totals(loops)}")
    return int(any(map(_has_passed_unrepaired, loops.values())))


if __name__ == "__main__":
    sys.exit(main())
