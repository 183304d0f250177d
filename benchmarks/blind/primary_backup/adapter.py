"""The test of the primary-backup server. The servers inherit the variable `BUG`."""

import os
import sys
from pathlib import Path

import gong

sys.path.append(str(Path(__file__).resolve().parents[3]))  # gong loads this file by its path

from benchmarks.blind.viewstamped import adapter


class PrimaryBackup(adapter.Viewstamped):
    """Three replicas with the second set's client protocol and guarantee of progress."""

    def command(self, node: gong.Node) -> list[str]:
        """Start the server with the addresses of all nodes."""
        addresses = {other.number: node.way_to(other, "peer") for other in node.others}
        addresses[node.number] = node.address("peer")
        peers = ",".join(address for _, address in sorted(addresses.items()))
        python = [os.path.realpath(sys.executable), "-S", "-u"]
        own = [str(node.number), node.address()]
        return [*python, "-m", "benchmarks.blind.primary_backup.replica", *own, peers]

    def leads(self, node: gong.Node) -> bool:
        """Read the node's role from its log."""
        return node.last_logged(r"became (primary|backup)") == "became primary"


test = gong.Test(PrimaryBackup, workload="kv")
