"""Measure the speed of runs in virtual time, and whether they repeat exactly.

    python -m benchmarks.harness.virtual_time speed [--faults all] [--write PAGE] [SYSTEM…]
    python -m benchmarks.harness.virtual_time repeat DIRECTORY [--seeds FIRST LAST] [SYSTEM…]
    python -m benchmarks.harness.virtual_time replay DIRECTORY [--seeds FIRST LAST] [SYSTEM…]

`speed` prints the virtual seconds that a run covers for each second of CPU time. That includes
starting the processes, but not checking the history. `repeat` performs short runs with faults, stores
them in DIRECTORY, and replays each. `replay` replays the stored runs again, for example under another
load. Both exit with status 1 unless every replay is identical.
"""

import argparse
import resource
import shlex
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path
from typing import Any

from benchmarks.tables import add_write_option, table_head, write_table
from gong.harness.loading.jobs import prepare, prepare_replay
from gong.harness.run.launch import perform
from gong.harness.run.observations import Observed
from gong.harness.run.preparation import PreparedRun

ROOT = Path(__file__).resolve().parents[2]
SOURCES = Path(__file__).with_name("gossip_nodes")
LANGUAGES = {
    # Each has the command that builds a Maelstrom node, if any, and the command that starts it.
    "python": ("", "{python} {root}/examples/maelstrom/broadcast.py"),
    "go": ("go build -o {built}/go {sources}/node.go", "{built}/go"),
    "rust": ("rustc --edition 2021 -o {built}/rust {sources}/node.rs", "{built}/rust"),
    "java": ("javac -d {built} {sources}/Node.java", "java -cp {built} Node"),
    "javascript": ("", "node {sources}/node.js"),
}
SERVERS = ("etcd", "redis-sentinel", "nats", "zookeeper", "postgres", "gong")
CLUSTER = {"virtual_time": True, "nodes": 3, "clients": 3}
FAULTS = ("kill", "pause", "partition", "slow")


def system_options(name: str, out: Path) -> dict[str, Any]:
    """Return the options that name a system. A Maelstrom node is built in `out`, once."""
    if name in SERVERS:
        return {"system": name}
    built = out / "nodes" / name
    places = {"python": sys.executable, "root": ROOT, "sources": SOURCES, "built": built}
    quoted = {key: shlex.quote(str(path)) for key, path in places.items()}
    build, start = (command.format(**quoted) for command in LANGUAGES[name])
    built.mkdir(parents=True, exist_ok=True)
    if build and not any(built.iterdir()):
        subprocess.run(shlex.split(build), check=True)  # noqa: S603
    settings = ("recovery-time=3",)
    return {"system": f"maelstrom:{start}", "workload": "broadcast", "settings": settings}


def speed(names: list[str], faults: str | None) -> str:
    """Perform one run of each system, and print and return a table in Markdown."""
    load: dict[str, Any] = {"time_limit_s": 60.0, "rate": 5.0, "faults": ()}
    if faults:
        load = {"time_limit_s": 20.0, "rate": 20.0, "faults": tuple(faults.split(","))}
    rates = ["Virtual seconds per CPU second", "Steps per virtual second"]
    lines = [table_head(["System", *rates, "CPU time in the kernel"])]
    print(*lines)
    with tempfile.TemporaryDirectory() as scratch:
        (out := Path(scratch)).chmod(0o755)  # PostgreSQL may run as another user
        for name in names:
            run = prepare({**CLUSTER, **load, **system_options(name, out), "seed": 1, "out": out})
            before = resource.getrusage(resource.RUSAGE_CHILDREN)
            _, observed = perform(run)
            after = resource.getrusage(resource.RUSAGE_CHILDREN)
            if observed.problem or (virtual := observed.setting.virtual_time) is None:
                sys.exit(f"{name}: {observed.problem}")
            kernel_s = after.ru_stime - before.ru_stime
            cpu_s = after.ru_utime - before.ru_utime + kernel_s
            lines.append(
                f"| `{name}` | {virtual.seconds / cpu_s:.1f} "
                f"| {virtual.steps / virtual.seconds:,.0f} | {kernel_s / cpu_s:.0%} |"
            )
            print(lines[-1], flush=True)
    return "\n".join(lines)


def perform_without_data(run: PreparedRun) -> tuple[Path, Observed]:
    """Perform a run, and keep only what a replay and a comparison need."""
    directory, observed = perform(run)
    if observed.remarks.signal is not None:
        sys.exit(observed.problem)
    directory.remove_data()
    return directory.path, observed


def store(name: str, seed: int, out: Path) -> None:
    """Perform a short run with faults, to which the link `out/NAME/seed-SEED` then points."""
    options = {"time_limit_s": 8.0, "rate": 10.0, "faults": FAULTS, "fault_interval_s": 2.0}
    options |= {**CLUSTER, **system_options(name, out), "seed": seed, "out": out / name}
    path, _ = perform_without_data(prepare(options))
    (link := out / name / f"seed-{seed}").unlink(missing_ok=True)
    link.symlink_to(path.name)


def replay(name: str, seed: int, out: Path) -> bool:
    """Replay a stored run, print the outcome, and return whether it is identical and complete."""
    if not (link := out / name / f"seed-{seed}").exists():
        print(f"{name}, seed {seed}: no run is stored", flush=True)
        return False
    _, observed = perform_without_data(prepare_replay(link.resolve(), {}))
    virtual, faults = observed.setting.virtual_time, observed.faults.faults
    problem = observed.problem or (virtual and virtual.difference)
    if not problem and not faults:
        problem = "the run injected no fault"
    outcome = problem or f"identical, with {', '.join(faults)}"
    print(f"{name}, seed {seed}: {outcome}", flush=True)
    return not problem and virtual is not None and virtual.replay == "identical"


def main() -> int:
    """Carry out the command line, and return the exit status."""
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("command", choices=("speed", "repeat", "replay"))
    parser.add_argument("words", nargs="*")
    parser.add_argument("--seeds", nargs=2, type=int, default=(1, 10))
    parser.add_argument("--faults")
    add_write_option(parser, "System")
    options = parser.parse_intermixed_args()
    if options.command != "speed" and not options.words:
        parser.error("name the directory of the runs")
    names = options.words[options.command != "speed" :]
    if unknown := set(names) - {*LANGUAGES, *SERVERS}:
        parser.error(f"{unknown.pop()} is not one of {', '.join((*LANGUAGES, *SERVERS))}")
    if options.command == "speed":
        table = speed(names or ["python", *SERVERS], options.faults)
        if options.write:
            write_table(options.write, table)
        return 0
    names, out = names or [*LANGUAGES, *SERVERS], Path(options.words[0]).resolve()
    seeds, identical = range(options.seeds[0], options.seeds[1] + 1), Counter[str]()
    for seed in seeds:
        for name in names:
            if options.command == "repeat":
                store(name, seed, out)
            identical[name] += replay(name, seed, out)
    for name, count in identical.items():
        print(f"{name}: {count} of {len(seeds)} replays are identical")
    return int(identical.total() < len(names) * len(seeds))


if __name__ == "__main__":
    sys.exit(main())
