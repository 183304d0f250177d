"""Faults that are aimed at the bugs of the second blind set, to show that clients can see each."""

# mypy: disable-error-code="mutable-override"

from collections.abc import Iterator
from random import Random

import trio

import gong
from gong.harness.cluster.network.interface import Network
from gong.harness.faults import Ability, ClusterControl, Moment, Need, Step, Strategy

Link = tuple[int, int]


async def succession(cluster: ClusterControl) -> tuple[int, int, int]:
    """Return the primary, and those of the next two views."""
    while True:
        if len(leaders := await cluster.leaders()) == 1:
            (primary,) = leaders
            return primary, primary % 3 + 1, (primary + 1) % 3 + 1
        await trio.sleep(0.1)


async def cut(cluster: ClusterControl, *links: Link, slow: dict[Link, float] | None = None) -> None:
    """Cut these directed links, give others a delay in seconds, and restore the rest."""

    def change(network: Network) -> None:
        for link in links:
            network.cut(*link)
        for link, delay_s in (slow or {}).items():
            network.slow(*link, delay_s=delay_s)

    await cluster.set_links(change)


async def _wait_logged(cluster: ClusterControl, node: int, pattern: str) -> None:
    """Wait for a new match in a node's log, but no longer than a snapshot or a view change takes."""
    before = cluster.node(node).last_logged(pattern)
    for _ in range(120):
        await trio.sleep(0.05)
        if cluster.node(node).last_logged(pattern) != before:
            return


async def _wait_leader(cluster: ClusterControl, node: int) -> None:
    await _wait_logged(cluster, node, r"became leader .*")


async def _wait_compacted(cluster: ClusterControl, primary: int) -> None:
    """Return when the primary has dropped entries that it does not have yet."""
    await trio.sleep(1)
    await _wait_logged(cluster, primary, r"took a snapshot .*")


class _Script(gong.Fault):
    needs: tuple[Need | Ability, ...] = (Need.LEADER, Need.KILL, Ability.CUT, Ability.SLOW)
    is_momentary = True


class ReturnWithLongLog(_Script):
    """Lets a primary collect entries that it cannot send, and has it vote after a short view."""

    needs = (*_Script.needs, Ability.BREAK)

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, second, third = await succession(cluster)
        await cut(cluster, (first, second), (first, third))
        await trio.sleep(0.5)
        await cluster.isolate(first)
        await _wait_leader(cluster, second)
        await trio.sleep(0.2)
        await cluster.kill(second, third)
        await cluster.start(second)
        await cluster.set_links(None)
        await _wait_leader(cluster, first)
        await trio.sleep(1)


class RestartAll(_Script):
    """Kills all nodes at once, before the last commit number is in any log."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        await cluster.kill(*cluster.nodes)


class LateAcknowledgements(_Script):
    """Delays the responses to the primary more and more, and then cuts its requests."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, second, third = await succession(cluster)
        slow: dict[Link, float] = {}
        for delay_s in (0.8, 1.6, 2.4):
            slow = {(second, first): delay_s, (third, first): delay_s}
            await cut(cluster, slow=slow)
            await trio.sleep(1)
        await cut(cluster, (first, second), (first, third), slow=slow)
        await trio.sleep(2)
        cluster.send_reads(first, 20)
        await trio.sleep(0.5)


class LateSuspicion(_Script):
    """Delays a backup's suspicion until it has granted the primary a lease again."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, second, third = await succession(cluster)
        await cut(cluster, (first, third), (third, second))
        await trio.sleep(1)
        await cut(cluster, (first, second), (second, first), (third, second))
        await trio.sleep(1)
        await cluster.isolate(first)
        await trio.sleep(0.35)
        cluster.send_reads(first, 20)
        await trio.sleep(1)


class BriefIsolation(_Script):
    """Isolates the primary until it has been replaced, but not until its clients give up."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, second, _ = await succession(cluster)
        await cluster.isolate(first)
        await _wait_leader(cluster, second)
        await trio.sleep(0.7)


class RestartTwice(_Script):
    """Restarts a backup twice, so that it gets the results of its previous process's requests."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, second, _ = await succession(cluster)
        await cut(cluster, slow={(second, first): 0.8})
        for length_s in (0.4, 1):
            await cluster.kill(second)
            await cluster.start(second)
            await trio.sleep(length_s)


class RestartOften(_Script):
    """Restarts a backup until it has had ten segments, because each start adds one."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        _, second, _ = await succession(cluster)
        for _ in range(10):
            await cluster.kill(second)
            await cluster.start(second)


class CutPowerAfterRollover(_Script):
    """Cuts a backup's power when it has closed a segment that no snapshot covers."""

    needs = (Need.LEADER, Need.KILL, Need.DISK)

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        _, second, _ = await succession(cluster)
        await cluster.kill(second)
        for disk in cluster.disks(second):
            await disk.cut_power()


class KillInSnapshot(Strategy):
    """Kills a node before it writes the contents of a snapshot."""

    needs = (Need.KILL, Need.DISK)

    def propose(self, cluster: ClusterControl, random: Random) -> Iterator[Step]:
        writing = Moment("file", pattern="before `write snapshot", within_s=6)
        yield Step(kind="kill", at=writing, length_s=0.5)


class RepeatedSnapshot(_Script):
    """Makes a backup request its snapshot twice, and then makes it the primary."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, second, _ = await succession(cluster)
        await cluster.kill(second)
        await _wait_compacted(cluster, first)
        await cut(cluster, slow={(second, first): 0.5})
        await cluster.start(second)
        await trio.sleep(1.3)
        await cluster.kill(first)
        await _wait_leader(cluster, second)
        await trio.sleep(1)


class _BrokenMinority(_Script):
    """A fault that gong undoes only when the other nodes have served a write."""

    is_momentary = False
    marks_start = is_confined = True


class NeedLaggingBackup(_BrokenMinority):
    """Isolates a backup until it is behind the snapshot, and then kills the other backup."""

    needs = (*_Script.needs, Ability.BREAK)

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, second, third = await succession(cluster)
        await cluster.isolate(second)
        await _wait_compacted(cluster, first)
        cluster.network.break_connections(first, second)  # this loses what the cut has held back
        await cluster.set_links(None)
        await cluster.kill(third)


class DeafPrimary(_BrokenMinority):
    """Cuts the links to the primary, but not those from it."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, second, third = await succession(cluster)
        await cut(cluster, (second, first), (third, first))
        cluster.begin(first)
