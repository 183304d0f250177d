"""Disk faults: power cuts, a full disk, I/O errors, slow syncs and a flipped bit.

A server may exit when its disk fails, and may refuse to start with damaged data. Neither counts as
a failure. When the fault ends, the disk is repaired and the node is restarted.
"""

from collections.abc import Sequence
from typing import ClassVar, Final

import trio

from gong.harness.cluster.disk.file_system import DiskFault
from gong.harness.cluster.disk.mount import Disk
from gong.harness.errors import StartError
from gong.harness.faults.fault import Fault
from gong.harness.faults.interface import Target
from gong.harness.faults.process import KillAll, Kills

_SYNC_DELAYS_S: Final = (0.02, 0.05, 0.15, 0.5)


def _disks_of(target: Target, nodes: Sequence[int]) -> list[Disk]:
    """Return the disks of these nodes, and of the nodes that share a process with them."""
    hosts = [target.host_of(node) for node in nodes]
    return [disk for node, disk in target.disks.items() if target.host_of(node) in hosts]


class PowerCut(Kills):
    """Kills a node and discards what it had not synced."""

    name = "power-cut"

    async def heal(self) -> None:
        """Discard the unsynced data, and restart the nodes."""
        if self._fault is not None:
            seed = self._target.random.getrandbits
            disks = _disks_of(self._target, self._fault.nodes)
            losses = [await disk.cut_power(seed(32)) for disk in disks]
            self._effects = {
                "files_with_lost_data": sum(loss.files for loss in losses),
                "lost_names": sum(loss.names for loss in losses),
                "torn_writes": sum(loss.is_torn for loss in losses),
            }
        await super().heal()


class PowerCutAll(PowerCut, KillAll):
    """Cuts the power of all nodes at once, so that only synced data survives anywhere."""

    name = "power-cut-all"


class _Failure(Kills):
    """The base class of faults after which an operator would repair a disk and restart its node."""

    async def heal(self) -> None:
        """Repair the disks, and restart the nodes that noticed the fault."""
        target, cluster = self._target, self._target.cluster
        if self._fault is not None:
            nodes = self._fault.nodes
            hits = await self._heal_disks(nodes)
            target.fault_stats.count_effect(self.name, hits)
            self._effects = {"affected_operations": hits}
            for node in self._running(nodes) if hits else ():
                if cluster.is_up(node):  # it may have shared a process with another node
                    cluster.kill(node)
            for node in nodes:
                cluster.allow_exit(node, is_allowed=False)
            if cluster.is_up(nodes[0]):
                self._annotate_end(f"heal-{self.name}", nodes)
            else:
                for disk in _disks_of(target, nodes):
                    await disk.repair()
        await super().heal()

    async def _heal_disks(self, nodes: Sequence[int]) -> int:
        """End the fault, and return the number of operations that it affected."""
        raise NotImplementedError

    def _take_over(self, nodes: Sequence[int]) -> None:
        """Begin the fault. From now on the nodes may exit, and no other fault restarts them."""
        self._begin(nodes).keeps_down = True
        for node in nodes:
            self._target.cluster.allow_exit(node, is_allowed=True)


class _Errors(_Failure):
    errors: ClassVar[tuple[DiskFault, ...]]

    async def strike(self) -> None:
        """Make the target's disk return errors for the planned length."""
        if nodes := self._running(await self._choose()):
            self._take_over(nodes)
            error = self._target.random.choice(self.errors)
            for disk in _disks_of(self._target, nodes):
                await disk.inject(error)
            self._annotate_start(self.name, nodes, {"fault": error})
            await self._hold()
            await self.heal()

    async def _heal_disks(self, nodes: Sequence[int]) -> int:
        disks = _disks_of(self._target, nodes)
        return sum([await disk.heal(error) for disk in disks for error in self.errors])


class DiskFull(_Errors):
    """Makes everything that needs more space fail with ENOSPC."""

    name = "disk-full"
    errors: ClassVar[tuple[DiskFault, ...]] = ("full",)


class DiskErrors(_Errors):
    """Makes either every write or every sync fail with EIO."""

    name = "disk-error"
    errors: ClassVar[tuple[DiskFault, ...]] = ("write-error", "sync-error")


class Corrupt(_Failure):
    """Kills a node, flips a bit of its data, and starts it."""

    name = "corrupt"
    _has_flipped = False

    async def strike(self) -> None:
        """Let the target run with the damaged data for the planned length, if it starts at all."""
        target = self._target
        nodes = self._running(await self._choose())[:1]
        if not nodes:
            return
        target.cluster.kill(nodes[0])
        self._take_over(nodes)
        place = await target.disks[nodes[0]].flip_bit(target.random.getrandbits(32))
        self._has_flipped = place is not None
        self._annotate_start(self.name, nodes, place and {"file": place[0], "offset": place[1]})
        try:
            await target.cluster.start(*nodes)
        except StartError as error:
            refusal = {**self._named(nodes), "reason": str(error)}
            target.recorder.annotate("nemesis", "refused-damaged-data", refusal)
        await self._hold()
        await self.heal()

    async def _heal_disks(self, nodes: Sequence[int]) -> int:
        del nodes
        await trio.lowlevel.checkpoint()
        return int(self._has_flipped)


class DiskSlow(Fault):
    """Delays every sync, by a different amount on each node."""

    name = "disk-slow"

    async def strike(self) -> None:
        """Delay the syncs for the planned length."""
        self._begin(())
        delays_ms = []
        for disk in self._target.disks.values():
            delay_s = self._target.random.choice(_SYNC_DELAYS_S)
            await disk.inject("slow", delay_s)
            delays_ms.append(delay_s * 1000)
        self._annotate_start(self.name, (), {"delays_ms": delays_ms})
        await self._hold()
        await self.heal()

    async def heal(self) -> None:
        """End the delays."""
        if self._fault is not None:
            hits = sum([await disk.heal("slow") for disk in self._target.disks.values()])
            self._target.fault_stats.count_effect(self.name, hits)
            self._annotate_end(f"heal-{self.name}")
            self._end()
