"""Compare the throughput of etcd on gong's file system and on the real one.

    python benchmarks/disk_throughput.py

The two take turns, so that both meet the same background load.
"""

import json
import subprocess
import sys
import tempfile
from pathlib import Path
from random import Random
from statistics import median

from gong.harness.faults.control import ClusterControl
from gong.harness.faults.fault import Fault, Need, Needs

ROUNDS = 3
LOAD = ("--system=etcd", "--workload=register", "--clients=20", "--rate=100000", "--time-limit=5")


class Real(Fault):
    """Does nothing."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Leave the cluster alone."""


class Mounted(Real):
    """Only makes gong mount its file system."""

    needs: Needs = (Need.DISK,)


def throughput(fault: str) -> float:
    """Return the operations per second of one run."""
    gong = Path(sys.executable).with_name("gong")
    with tempfile.TemporaryDirectory(dir=".") as out:  # /tmp may be in memory
        command = [str(gong), "run", *LOAD, f"--nemesis={__file__}:{fault}", "--out", out, "--json"]
        return float(json.loads(subprocess.check_output(command))["throughput"])  # noqa: S603


def main() -> None:
    """Print each round, and the median ratio."""
    ratios = []
    for _ in range(ROUNDS):
        real, mounted = throughput("Real"), throughput("Mounted")
        ratios.append(mounted / real)
        print(f"operations per second: {real:.0f} on the real file system, {mounted:.0f} on gong's")
    print(f"median ratio: {median(ratios):.2f}")


if __name__ == "__main__":
    main()
