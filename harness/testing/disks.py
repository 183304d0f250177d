"""Disk faults that a test injects by hand."""

from collections.abc import Mapping
from random import SystemRandom
from typing import Final, Literal, TypeAlias, get_args

from gong.harness.cluster.disk.mount import Disk
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.testing.errors import Misuse
from gong.harness.testing.recording import SharedRecording

DiskFailure: TypeAlias = Literal[
    "full", "write-error", "sync-error", "read-error", "slow", "corrupt"
]

_NAMES: Final = {"full": "disk-full", "slow": "disk-slow", "corrupt": "corrupt"}
"""The names under which `gong run` injects these faults. The others are `disk-error`."""


class FailingDisks:
    """The disks of a running system, and the faults that are in place on them."""

    def __init__(
        self, disks: Mapping[int, Disk], cluster: SystemCluster, recording: SharedRecording
    ) -> None:
        self._disks = disks
        self._cluster = cluster
        self._recording = recording
        self.failures: dict[int, DiskFailure] = {}

    def of(self, node: int) -> Disk:
        """Return a node's disk, or raise Misuse."""
        if not self._disks:
            raise Misuse("disk faults need gong's file system: use system(Adapter, disks=True)")
        if node not in self._disks:
            raise Misuse(f"there is no node {node}: the nodes are numbered 1 to {len(self._disks)}")
        return self._disks[node]

    async def fail(self, node: int, failure: DiskFailure, delay_s: float) -> None:
        """Inject a fault. See `RunningSystem.fail_disk`."""
        disk = self.of(node)
        if failure not in get_args(DiskFailure):
            raise Misuse(f"{failure!r} is not one of {', '.join(get_args(DiskFailure))}")
        if node in self.failures:
            raise Misuse(f"the disk of node {node} has already failed: call repair_disk first")
        if failure == "corrupt" and self._cluster.is_up(node):
            raise Misuse(f"node {node} is running: kill it before its data is corrupted")
        self._cluster.allow_exit(node, is_allowed=failure != "slow")
        if failure != "corrupt":
            await disk.inject(failure, delay_s)
        elif await disk.flip_bit(SystemRandom().getrandbits(32)) is None:
            raise Misuse(f"node {node} has stored no data that could be corrupted")
        self.failures[node] = failure
        name = _NAMES.get(failure, "disk-error")
        self._recording.mark(name, {"starts": f"disk {node}"}, node=f"n{node}")

    async def repair(self, node: int) -> None:
        """End the fault. See `RunningSystem.repair_disk`."""
        disk = self.of(node)
        if node not in self.failures:
            raise Misuse(f"the disk of node {node} has not failed")
        failure = self.failures.pop(node)
        if failure != "corrupt":
            await disk.heal(failure)
        self._cluster.check_alive()
        self._cluster.allow_exit(node, is_allowed=False)
        if not self._cluster.is_up(node):
            await disk.repair()
        name = _NAMES.get(failure, "disk-error")
        self._recording.mark(f"heal-{name}", {"ends": f"disk {node}"}, node=f"n{node}")
