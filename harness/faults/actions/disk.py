"""Disk faults: power cuts, a full disk, I/O errors, slow syncs and a flipped bit.

A server may exit when its disk fails, and may refuse to start with damaged data. Neither counts as
a failure. When the fault ends, the disk is repaired and the node is restarted. A transient error
ends long before that, so the restart reveals what a server that carried on has done to its files.
"""

from collections.abc import Sequence
from random import Random
from typing import ClassVar, Final

import trio

from gong.harness.cluster.disk.failures import DiskFault
from gong.harness.cluster.disk.mount import Disk
from gong.harness.cluster.disk.volume import Loss
from gong.harness.errors import StartError
from gong.harness.faults.actions.process import KillAll, KillOne, NodeFault
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.exclusions import DISK_ERRORS
from gong.harness.faults.fault import Fault, Kind, Need, Needs, Placement, Role
from gong.harness.faults.moments.watch import FILE

_SYNC_DELAYS_S: Final = (0.02, 0.05, 0.15, 0.5)
_LONG_SYNC_WAIT_S: Final = 2.0
"""Small records seldom cross the end of a block, and some servers never sync."""
_TRANSIENT_SHARE: Final = 0.6
_SPARED_READS: Final = (0, 1, 2, 4, 8)
"""A recovery may get this far before its reads fail."""
_QUEUE_MAX_S: Final = 0.05
"""At a crash point, the operation fails only after a while, so that concurrent requests queue up."""


class PowerCut(KillOne):
    """Kills a node and discards some or all of what it had not synced."""

    needs: Needs = (Need.KILL, Need.DISK)
    placement: tuple[Placement, ...] = ()
    family = "disk"
    affects = "data under node.data"
    during = "disk-slow"  # the power then fails in the middle of a sync

    def __init__(self, *, loses_all: bool = False) -> None:
        self._loses_all = loses_all

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Kill the targets."""
        self._random = random
        await super().inject(cluster, random)

    async def _kill(self, cluster: ClusterControl, nodes: Sequence[int]) -> None:
        await cluster.cut_power(*nodes)

    async def heal(self, cluster: ClusterControl) -> None:
        """Discard unsynced data."""
        # A later step of a strategy may have restarted a node.
        down = [node for node in cluster.affected if not cluster.running(node)]
        losses = [await self._cut_power(disk) for disk in cluster.disks(*down)]
        cluster.results |= {
            "files_with_lost_data": sum(loss.files for loss in losses),
            "lost_names": sum(loss.names for loss in losses),
            "torn_writes": sum(loss.is_torn for loss in losses),
        }
        cluster.count_effect(await self._effects(cluster.disks(*down), losses))

    async def _effects(self, disks: Sequence[Disk], losses: Sequence[Loss]) -> int:
        """Count the disks that had data at stake. A correct server may have synced all of it."""
        return sum([(await disk.usage()).is_written for disk in disks])

    async def _cut_power(self, disk: Disk) -> Loss:
        """A disk's first cut loses all unsynced data, and so does every third."""
        keeps_some = len(disk.losses) % 3 and not self._loses_all
        return await disk.cut_power(self._random.getrandbits(32) if keeps_some else None)


class TornWrite(PowerCut):
    """Cuts a node's power in a sync of several blocks, so that only the last of them is lost."""

    variant_of, during = "power-cut", ""
    in_all = tests_failover = False
    chooses_moment = True
    affects = "sync of several blocks"

    async def wait(self, cluster: ClusterControl) -> None:
        """Do nothing, because `inject` waits for the disk."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Wait for such a sync, and kill the targets."""
        nodes = cluster.running(*cluster.targets)
        for disk in cluster.disks(*nodes)[:1]:
            async with disk.aiming:
                try:
                    await disk.aim_at_long_sync()
                    with trio.move_on_after(_LONG_SYNC_WAIT_S):
                        while not await disk.reached():
                            await disk.wait_reached()
                    await super().inject(cluster, random)
                finally:
                    with trio.CancelScope(shield=True):  # a server that is held cannot be killed
                        await disk.aim(())

    async def _effects(self, disks: Sequence[Disk], losses: Sequence[Loss]) -> int:
        """Without a write that was torn, this was only a power cut."""
        return int(any(loss.is_torn for loss in losses))

    async def _cut_power(self, disk: Disk) -> Loss:
        return await disk.cut_power(tears=True)


class PowerCutAll(PowerCut, KillAll):
    """Cuts the power of all nodes at once, so that only synced data survives anywhere."""

    variant_of = "power-cut"
    in_stacks = False

    async def heal(self, cluster: ClusterControl) -> None:
        """Discard the unsynced data, and restart the nodes."""
        await PowerCut.heal(self, cluster)
        await KillAll.heal(self, cluster)


class _Failure(NodeFault):
    """The base class of faults after which an operator would repair a disk and restart its node."""

    needs = (Need.DISK,)
    affects = "disk I/O"
    excuses_crashes, family = True, "disk"
    errors: ClassVar[tuple[DiskFault, ...]] = ()
    retry_may_fail = False
    """Whether a transient error may hit a second call, even if the first is not a short write."""
    _flipped_bits = 0

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Make the targets' disks return errors."""
        errors = [each for each in self.errors if not cluster.leaves_out(f"disk-{each}")]
        if not (nodes := cluster.running(*cluster.targets)):
            return
        if is_at_point := cluster.event is not None and cluster.event.source == FILE:
            await trio.sleep(random.uniform(0, _QUEUE_MAX_S))
        cluster.allow_exit(*nodes)
        error = random.choice(errors or self.errors)  # a fault that was named is injected
        is_transient = random.random() < _TRANSIENT_SHARE
        is_read = error == "read-error"
        # A fault that looks for a write to cut short could let the aimed one pass.
        may_be_short = error in ("full", "write-error") and not is_at_point
        is_short = may_be_short and random.choice([False, True])
        # The kernel retries a failed read, and most libraries retry the rest of a short write.
        times_max = 2 if is_short or self.retry_may_fail else 1
        times = (2 if is_read else random.randint(1, times_max)) if is_transient else None
        spared = random.choice(_SPARED_READS) if is_read else 0
        # A short recovery may need no further reads, and a run without any effect is undecided.
        after = spared if cluster.stats.effects.get(self.name) else 0
        cluster.begin(
            *nodes, details={"fault": error, "transient": is_transient, "short": is_short}
        )
        if is_read:  # many servers read only while they recover
            await cluster.kill(*nodes)
        for disk in cluster.disks(*nodes):
            await disk.inject(error, times=times, after=after, is_short=is_short)
        if is_read:
            await _try_to_run(cluster, nodes, "failed-to-start")

    async def heal(self, cluster: ClusterControl) -> None:
        """Stop the nodes if they noticed the fault, and repair their disks."""
        nodes, hits = cluster.affected, self._flipped_bits
        disks = cluster.disks(*nodes)
        hits += sum([await disk.heal(error) for disk in disks for error in self.errors])
        cluster.count_effect(hits)
        cluster.results["affected_operations"] = hits
        if hits:
            await cluster.kill(*nodes)
        if not cluster.running(*nodes):
            for disk in disks:
                await disk.repair()


class DiskFull(_Failure):
    """Makes operations that need more space fail with ENOSPC, once or for a while."""

    errors = ("full",)


class DiskErrors(_Failure):
    """Makes writes, syncs or reads fail with EIO, once or for a while."""

    name = "disk-error"
    errors = ("write-error", "sync-error", "read-error")

    @classmethod
    def without(cls, kind: str) -> Kind | None:
        """Accept that some of the errors are left out. `inject` chooses among the others."""
        return cls if kind in DISK_ERRORS else None


class DiskWriteError(_Failure):
    """Makes only writes fail with EIO."""

    errors, in_all = ("write-error",), False


class DiskSyncError(_Failure):
    """Makes only syncs fail with EIO."""

    errors, in_all = ("sync-error",), False
    retry_may_fail = True  # a server may sync again while it closes the file after an error


class DiskReadError(_Failure):
    """Restarts a node, and makes only its reads fail with EIO."""

    errors, in_all = ("read-error",), False


class Corrupt(_Failure):
    """Kills a node, flips a bit of its data, and starts it."""

    in_all = False

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Let the target run with the damaged data for the planned length, if it starts at all."""
        for node in cluster.running(*cluster.targets)[:1]:
            cluster.begin(node)
            await cluster.kill(node)
            cluster.allow_exit(node)
            disk = cluster.disks(node)[cluster.colocated(node).index(node)]
            if place := await disk.flip_bit(random.getrandbits(32)):
                self._flipped_bits = 1
                cluster.note("flipped-bit", node, file=place[0], offset=place[1])
            await _try_to_run(cluster, [node], "refused-damaged-data")


async def _try_to_run(cluster: ClusterControl, nodes: list[int], refusal: str) -> None:
    """Start nodes that may refuse their data, and wait for the planned length of the fault."""
    for node in nodes:
        try:
            await cluster.start(node)
        except StartError as error:
            cluster.note(refusal, node, reason=str(error))
    await cluster.sleep(cluster.length_s)


class DiskSlow(Fault):
    """Delays every sync, by a different amount on each node."""

    role, family = Role.BACKGROUND, "disk"
    needs = (Need.DISK,)
    affects = "disk I/O"
    marks_start = True

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Delay the syncs."""
        delays_ms = []
        for disk in cluster.disks(*cluster.nodes):
            delay_s = random.choice(_SYNC_DELAYS_S)
            await disk.inject("slow", delay_s)
            delays_ms.append(delay_s * 1000)
        cluster.begin(details={"delays_ms": delays_ms})

    async def heal(self, cluster: ClusterControl) -> None:
        """End the delays."""
        for disk in cluster.disks(*cluster.nodes):
            cluster.count_effect(await disk.heal("slow"))
