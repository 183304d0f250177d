"""Compare EPaxos with Multi-Paxos by conflict rate: `python -m benchmarks.conflicts DIRECTORY`.

Each cell runs a cluster of real processes with its journals in DIRECTORY, and 50 `gong bench`
clients with one put in flight each. The protocols alternate, and the table shows medians over the
rounds. In the wide-area setting, each message between replicas takes 45 ms. EPaxos clients are 1 ms
away from a replica. Multi-Paxos is measured with clients 1 ms and 45 ms away from the leader.

A client receives its response when its put has been executed. EPaxos commits the put earlier. That
commit latency is measured in the client's replica, from the moment the put gets an instance.
"""

import argparse
import dataclasses
import json
import os
import sys
import tempfile
import time
from array import array
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from statistics import median
from typing import Any, Final

import trio

from benchmarks.bars import Series, bars
from benchmarks.tables import add_write_option, format_table, write_table
from gong.harness.store.bench.runner import BenchOptions, measure
from gong.harness.store.placement import preferred_leaders
from gong.node.core.epaxos.messages import Commands
from gong.node.core.epaxos.replica import EPaxos
from gong.node.core.quorum_reads import Numbers
from gong.node.delays import Delay
from gong.node.protocols.epaxos import EPAXOS
from gong.node.protocols.registry import PROTOCOLS
from gong.node.types import ReplicaId

LOADS: Final[dict[str, dict[str, Any]]] = {
    "0 %": {},
    "2 %": {"conflict_fraction": 0.02},
    "25 %": {"conflict_fraction": 0.25},
    "100 %": {"conflict_fraction": 1.0},
    "zipf 0.9": {"zipf": 0.9},
}
COLUMNS: Final = (
    "Conflicts",
    "EPaxos, until commit",
    "EPaxos, until response",
    "Multi-Paxos, near the leader",
    "Multi-Paxos, far from the leader",
)
FAR_MS: Final = 45.0
NEAR_MS: Final = 1.0
TIMES: Final = "GONG_BENCHMARK_TIMES"
"""The environment variable that names the directory for commit latencies, in nanoseconds."""
_WARM_UP_NS: Final = 1_500_000_000


class Timed(EPaxos):
    """An EPaxos core that records how long its own instances take to be durably committed."""

    def __init__(self, **named: Any) -> None:  # noqa: ANN401 - as its parent
        self._began: dict[int, int] = {}
        self._first = time.perf_counter_ns()
        self._file = (Path(os.environ[TIMES]) / str(os.getpid())).open("ab", buffering=0)
        super().__init__(**named)

    def _begin(self, commands: Commands) -> None:
        now = time.perf_counter_ns()
        super()._begin(commands)
        self._began[next(reversed(self._own))] = now

    def learn(self, instance: int, commands: Commands | None, deps: Numbers) -> None:
        """Record the latency if the commit is already durable; otherwise `_on_saved` does."""
        super().learn(instance, commands, deps)
        self._look(instance)

    def _on_saved(self, instance: int) -> None:
        super()._on_saved(instance)
        self._look(instance)

    def _look(self, instance: int) -> None:
        entry = self.log.entries.get(instance)
        if instance in self._began and (entry is None or (entry.is_committed and entry.is_saved)):
            now, began = time.perf_counter_ns(), self._began.pop(instance)
            if began - self._first > _WARM_UP_NS:
                self._file.write(array("q", [now - began]).tobytes())


PARTS: Final = dataclasses.replace(EPAXOS, core=Timed)
TIMED: Final = dataclasses.replace(
    PROTOCOLS["epaxos"], name="epaxos", replica="benchmarks.conflicts:PARTS"
)


@dataclass(frozen=True, slots=True)
class Place:
    """A protocol, and the distances between its clients and replicas."""

    name: str
    protocol: str
    delay_ms: float = 0.0
    near: str = ""
    """The replicas that are close to the clients: "all", "leader", or "" for none."""

    def options(self, replicas: int) -> dict[str, Any]:
        """Return the corresponding arguments of `BenchOptions`."""
        members = tuple(ReplicaId(number + 1) for number in range(replicas))
        near = {"all": members, "leader": preferred_leaders((members,)), "": ()}[self.near]
        return {
            "delay_ms": self.delay_ms,
            "delays": tuple(Delay(between=("clients", each), ms=NEAR_MS) for each in near),
            "waits_for_a_batch": not self.delay_ms,
        }


OURS: Final = "benchmarks.conflicts:TIMED"
LOCAL: Final = (Place("EPaxos", OURS), Place("Multi-Paxos", "multipaxos"))
WIDE: Final = (
    Place("EPaxos", OURS, FAR_MS, "all"),
    Place("Multi-Paxos, near the leader", "multipaxos", FAR_MS, "leader"),
    Place("Multi-Paxos, far from it", "multipaxos", FAR_MS),
)


@dataclass(frozen=True, slots=True)
class Cell:
    """Medians over the rounds."""

    area: str
    replicas: int
    load: str
    system: str
    puts_per_s: float
    p50_ms: float
    p99_ms: float
    commits_ms: list[float]
    """The p50 and p99 commit latency, or empty if it is not measured."""


def run(place: Place, replicas: int, load: str, seconds: float, below: Path) -> tuple[float, ...]:
    """Return puts per second, latency (p50, p99) and, for EPaxos, commit latency (p50, p99)."""
    with tempfile.TemporaryDirectory(prefix="conflicts-", dir=below) as directory:
        os.environ[TIMES] = directory
        options = BenchOptions(
            protocol=place.protocol, replicas=replicas, time_limit_s=seconds,
            **LOADS[load], **place.options(replicas),
        )  # fmt: skip
        result = trio.run(measure, options, Path(directory))
        commits = array("q")
        for file in Path(directory).iterdir():
            if file.is_file() and file.name.isdigit():
                commits.frombytes(file.read_bytes())
    if place.protocol == OURS and not commits:
        raise SystemExit("no commit was measured after the warm-up; pass a longer --seconds")
    ordered = sorted(commits)
    took = [ordered[int(len(ordered) * share)] / 1e6 for share in (0.5, 0.99)] if ordered else []
    return result.ops_per_s, result.latency_ms.p50, result.latency_ms.p99, *took


def cells(args: argparse.Namespace) -> Iterator[Cell]:
    """Measure all cells in sequence."""
    for area, places in (("one machine", LOCAL), ("wide area", WIDE)):
        for replicas in args.replicas:
            for load in LOADS:
                found: dict[str, list[tuple[float, ...]]] = {place.name: [] for place in places}
                for _ in range(args.rounds):
                    for place in places:
                        found[place.name].append(
                            run(place, replicas, load, args.seconds, args.directory)
                        )
                for name, results in found.items():
                    rate, p50, p99, *commits = map(median, zip(*results, strict=True))
                    yield Cell(area, replicas, load, name, rate, p50, p99, commits)


def table(found: list[Cell]) -> str:
    """Format all results as a Markdown table."""
    rows = [
        "| | replicas | conflicts | system | puts/s | response p50, p99 | commit p50, p99 |",
        "|---|---|---|---|---|---|---|",
    ]
    for each in found:
        commits = ", ".join(f"{took:.1f}" for took in each.commits_ms)
        rows.append(
            f"| {each.area} | {each.replicas} | {each.load} | {each.system} | "
            f"{each.puts_per_s:,.0f} | {each.p50_ms:.1f}, {each.p99_ms:.1f} | {commits} |"
        )
    return "\n".join(rows)


def wide_area_table(found: list[Cell]) -> str:
    """Format the manual's table, which has the latencies of the smallest cluster in a wide area."""
    replicas = min(each.replicas for each in found)
    own = [each for each in found if (each.area, each.replicas) == ("wide area", replicas)]
    rows = []
    for load in LOADS:
        epaxos, *others = (each for each in own if each.load == load)
        latencies = [epaxos.commits_ms, *([each.p50_ms, each.p99_ms] for each in (epaxos, *others))]
        rows.append([load, *(", ".join(f"{ms:.0f}" for ms in pair) for pair in latencies)])
    return format_table(COLUMNS, rows)


def figure(found: list[Cell], area: str, what: str, title: str) -> str:
    """Draw one group of bars for each load, using the results of the smallest cluster."""
    replicas = min(each.replicas for each in found)
    own = [each for each in found if (each.area, each.replicas) == (area, replicas)]
    series = {
        name: [getattr(each, what) for each in own if each.system == name]
        for name in dict.fromkeys(each.system for each in own)
    }
    return bars(title, list(LOADS), [Series(name, values) for name, values in series.items()])


def main() -> None:
    """Print the table, and write the figures if `--figures` is given."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("directory", type=Path, help="a directory on a real disk")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3.0)
    parser.add_argument("--replicas", type=int, nargs="+", default=[3, 5])
    parser.add_argument(
        "--figures", type=Path, help="the directory in which to write two SVG figures"
    )
    add_write_option(parser, COLUMNS[0])
    args = parser.parse_args()
    args.directory.mkdir(parents=True, exist_ok=True)
    found = []
    for cell in cells(args):
        found.append(cell)
        print(json.dumps(asdict(cell)), file=sys.stderr, flush=True)
    print(table(found))
    if args.write:
        write_table(args.write, wide_area_table(found))
    if args.figures:
        (args.figures / "conflicts-rate.svg").write_text(
            figure(found, "one machine", "puts_per_s", "Puts a second, by conflicts (one machine)")
        )
        (args.figures / "conflicts-latency.svg").write_text(
            figure(found, "wide area", "p50_ms", "Median latency in ms, by conflicts (wide area)")
        )


if __name__ == "__main__":
    main()
