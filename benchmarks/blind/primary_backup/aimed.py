"""Faults that are aimed at the bugs of the third blind set, to show that clients can see each."""

# mypy: disable-error-code="mutable-override"

import sys
from itertools import permutations
from pathlib import Path
from random import Random

import trio

import gong
from gong.harness.faults import Ability, ClusterControl, Need

sys.path.append(str(Path(__file__).resolve().parents[3]))  # gong loads this file by its path

from benchmarks.blind.aimed import connect_only, wait_logged, without_requests
from benchmarks.blind.viewstamped.aimed import cut, succession

_PRIMARY = r"became primary .*"
_CHECKPOINT = r"took a checkpoint .*"


async def _elect(cluster: ClusterControl, *nodes: int) -> int:
    """Connect only these nodes, and return the next primary as soon as it is elected, or 0."""
    await connect_only(cluster, *nodes)
    return await wait_logged(cluster, _PRIMARY, *nodes, within_s=5)


async def _lead_with(cluster: ClusterControl, node: int) -> None:
    """Put a backup ahead of the other backup, and then let it serve as the primary."""
    primary, *backups = await succession(cluster)
    if node != primary:
        await connect_only(cluster, primary, node)
        await trio.sleep(0.5)
        async with without_requests(cluster):
            await _elect(cluster, *backups)
    await trio.sleep(1)


async def _brief_primary(cluster: ClusterControl) -> int:
    """Return an isolated node whose epoch has no entry elsewhere, after the next failover."""
    first, *backups = await succession(cluster)
    await connect_only(cluster, *backups)
    if not (brief := await wait_logged(cluster, _PRIMARY, *backups, within_s=5)):
        return 0
    backups.remove(brief)
    await connect_only(cluster)
    await trio.sleep(0.7)
    for pair in permutations(cluster.nodes, 2):
        cluster.network.break_connections(*pair)  # this loses what a cut has held back
    await _elect(cluster, first, *backups)
    return brief


class _Script(gong.Fault):
    needs: tuple[Need | Ability, ...] = (
        *(Need.LEADER, Need.KILL, Need.PAUSE),
        *(Ability.CUT, Ability.SLOW, Ability.BREAK),
    )
    is_momentary = True


class QuickFailovers(_Script):
    """Lets a primary return with entries that its brief successor lacks, which then leads again."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        primary, *backups = await succession(cluster)
        await cut(cluster, *((primary, backup) for backup in backups))
        await trio.sleep(0.5)
        if brief := await _brief_primary(cluster):
            await cluster.set_links(None)
            await _lead_with(cluster, brief)


class ReconnectAfterVote(_Script):
    """Lets a backup hear its old primary between its vote and the winner's announcement."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        if not await cluster.leaders():  # the bug can crash two nodes in turn
            return
        first, *backups = await succession(cluster)
        async with without_requests(cluster):  # equal logs, but unequal election timers
            await cut(cluster, (first, backups[0]))
            await trio.sleep(0.3)
            await connect_only(cluster, *backups)
        if voter := await wait_logged(cluster, r"voting for .*", *backups, within_s=3):
            backups.remove(voter)
            (winner,) = backups
            await cut(cluster, (first, winner), (winner, first), (winner, voter))
            await trio.sleep(0.5)
            await cluster.set_links(None)
            await trio.sleep(0.5)


class LongIsolation(_Script):
    """Isolates the primary until its successor has dropped the entries at which they diverge."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, *backups = await succession(cluster)
        await cluster.isolate(first)
        second = await wait_logged(cluster, _PRIMARY, *backups, within_s=5)
        for _ in range(2):
            await wait_logged(cluster, _CHECKPOINT, second or first, within_s=8)


class QuickRestart(_Script):
    """Restarts the primary while it has not synced what it has sent, and then replaces it."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, *backups = await succession(cluster)
        await cut(cluster, slow={(backup, first): 0.3 for backup in backups})
        await trio.sleep(0.8)
        await cluster.kill(first)
        await cluster.set_links(None)
        await cluster.start(first)
        await trio.sleep(1)
        await cluster.kill(first)
        await trio.sleep(3)


class ElectLaggingBackup(_Script):
    """Kills the primary when one backup has missed its last writes."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, second, _ = await succession(cluster)
        await cut(cluster, (first, second))
        await trio.sleep(0.5)
        await cluster.kill(first)
        await trio.sleep(3)


class FailoverInCopy(_Script):
    """Restarts the primary while a backup copies its checkpoint, and then elects that backup."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, second, _ = await succession(cluster)
        await cluster.kill(second)
        await trio.sleep(2)
        await wait_logged(cluster, _CHECKPOINT, first, within_s=8)
        await cut(cluster, slow={(second, first): 0.3})
        await cluster.start(second)
        await wait_logged(cluster, r"copying .*", second, within_s=3)
        await cluster.isolate(second)
        await trio.sleep(1.5)
        await cluster.set_links(None)
        await trio.sleep(0.5)
        await _lead_with(cluster, second)


class RestartAfterCatchUp(_Script):
    """Restarts a backup that has taken a checkpoint while it caught up, and then elects it."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, second, _ = await succession(cluster)
        await cut(cluster, slow={(first, second): 0.3})
        await wait_logged(cluster, _CHECKPOINT, first, within_s=8)
        await cluster.kill(second)
        await cluster.set_links(None)
        await trio.sleep(3.05)  # it then hears the primary long before its own next tick
        await cluster.start(second)
        for _ in range(30):  # each request makes it apply more entries before its next tick
            cluster.send_reads(second, 1)
            await trio.sleep(0.01)
        await cluster.kill(second)
        await cluster.start(second)
        await _lead_with(cluster, second)


class FailBackupDisks(_Script):
    """Fails the disks of both backups."""

    needs = (Need.LEADER, Need.KILL, Need.DISK)

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        _, *backups = await succession(cluster)
        cluster.allow_exit(*backups)
        for disk in cluster.disks(*backups):
            await disk.inject("write-error")
        await trio.sleep(1)
        await cluster.kill(*backups)
        for disk in cluster.disks(*backups):
            await disk.heal("write-error")


class _BrokenMinority(_Script):
    """A fault that gong undoes only when the other nodes have served a write."""

    is_momentary = False
    marks_start = is_confined = True


class IsolateAllThenKill(_BrokenMinority):
    """Cuts all links until each node has begun an election, and then kills one node."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, *_ = await succession(cluster)
        await connect_only(cluster)
        await trio.sleep(2)
        for pair in permutations(cluster.nodes, 2):
            cluster.network.break_connections(*pair)
        await cluster.set_links(None)
        await cluster.kill(first)


class PauseInHandshake(_BrokenMinority):
    """Pauses the primary before it receives the handshake of a backup that had lost it."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, second, _ = await succession(cluster)
        await cut(cluster, (first, second))
        await trio.sleep(1.6)
        await cut(cluster, (second, first))
        await trio.sleep(0.6)
        await cluster.pause(first)
        await cluster.set_links(None)


class FailoverInRejoin(_BrokenMinority):
    """Kills a primary when its predecessor has just begun to follow it."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, *backups = await succession(cluster)
        if second := await _elect(cluster, *backups):
            await cut(cluster, slow={(first, second): 0.3})
            await wait_logged(cluster, r"following .*", first, within_s=2)
            await cluster.kill(second)
        await cluster.set_links(None)


class NeedBriefPrimary(_BrokenMinority):
    """Lets a primary's epoch end without a replicated write, and then needs it for a majority."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        brief = await _brief_primary(cluster)
        await cluster.set_links(None)
        await trio.sleep(1)
        _, *backups = await succession(cluster)
        await cluster.kill(next(backup for backup in backups if backup != brief))
