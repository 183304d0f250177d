"""Faults that are aimed at the bugs of the blind set, to show that gong's faults can reach each."""

# mypy: disable-error-code="mutable-override"

from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from itertools import permutations
from random import Random

import trio

import gong
from gong.harness.cluster.network.interface import Network
from gong.harness.faults import Ability, ClusterControl, Moment, Need, Step, Strategy

_DELAY_S = 0.03
"""Links are slow, so that a fault can react to a log line before the next message arrives."""
_POLL_S = 0.02
_LEADER = r"became leader .*"


async def wait_logged(cluster: ClusterControl, pattern: str, *nodes: int, within_s: float) -> int:
    """Return the first of the nodes to log a new match, or 0 if none does in time."""
    before = {node: cluster.node(node).last_logged(pattern) for node in nodes}
    with trio.move_on_after(within_s):
        while True:
            await trio.sleep(_POLL_S)
            for node in nodes:
                if cluster.node(node).last_logged(pattern) != before[node]:
                    return node
    return 0


async def _roles(cluster: ClusterControl) -> list[int]:
    """Return the leader, and then the followers."""
    while True:
        roles = {node: cluster.node(node).last_logged(r"became \w+") for node in cluster.nodes}
        if sorted(roles.values()) == ["became follower", "became follower", "became leader"]:
            return sorted(roles, key=lambda node: roles[node] != "became leader")
        await trio.sleep(0.1)


async def connect_only(cluster: ClusterControl, *nodes: int) -> None:
    """Cut all links but those among these nodes."""

    def change(network: Network) -> None:
        for source, target in permutations(cluster.nodes, 2):
            if source in nodes and target in nodes:
                network.slow(source, target, delay_s=_DELAY_S)
            else:
                network.cut(source, target)

    await cluster.set_links(change)


async def _elect(cluster: ClusterControl, node: int, voter: int) -> None:
    """Return as soon as a node has won the vote of another, whose log must be behind its own."""
    cluster.network.break_connections(node, voter)  # this loses what a cut has held back
    await connect_only(cluster, node, voter)
    await wait_logged(cluster, _LEADER, node, within_s=6)


async def _lead_with(cluster: ClusterControl, node: int) -> None:
    """Let a node catch up, and then serve as the leader for a while."""
    await cluster.set_links(None)
    await trio.sleep(1)
    leader, *followers = await _roles(cluster)
    if node != leader:
        followers.remove(node)
        await connect_only(cluster, leader, node)
        await trio.sleep(0.3)
        await _elect(cluster, node, followers[0])
    await cluster.set_links(None)
    await trio.sleep(1.5)


@asynccontextmanager
async def without_requests(cluster: ClusterControl) -> AsyncIterator[None]:
    async with trio.open_nursery() as holding:
        holding.start_soon(cluster.hold_clients, 60)
        await trio.sleep(0.2)
        yield
        holding.cancel_scope.cancel()


class _Script(gong.Fault):
    needs: tuple[Need | Ability, ...] = (Need.KILL, Ability.CUT, Ability.SLOW, Ability.BREAK)
    is_momentary = True


class ReturnOfLeader(_Script):
    """Isolates the leader with uncommitted entries, and later makes it the leader again."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        leader, *followers = await _roles(cluster)
        await connect_only(cluster, *followers)
        await trio.sleep(2)
        await _lead_with(cluster, leader)


class ProbeBelowSnapshot(_Script):
    """Makes a leader probe below a follower's snapshot, and then elects a leader without it."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, second, third = await _roles(cluster)
        await wait_logged(cluster, r"took a snapshot .*", first, within_s=7)
        await cluster.isolate(third)
        await trio.sleep(0.3)
        await connect_only(cluster)
        await cluster.kill(second)  # a restart puts off its own snapshot
        await cluster.start(second)
        await _elect(cluster, second, third)
        await cluster.kill(third)
        await trio.sleep(0.3)
        await cluster.kill(second)
        await cluster.start(second)
        await _elect(cluster, second, first)
        await wait_logged(cluster, r"discarding .*", first, within_s=1)
        await cluster.kill(second)
        await cluster.start(third)
        await connect_only(cluster, first, third)
        await trio.sleep(4)


class FigureEight(_Script):
    """Plays figure 8 of the Raft paper with three nodes."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        first, *followers = await _roles(cluster)
        await connect_only(cluster, *followers)
        if not (second := await wait_logged(cluster, _LEADER, *followers, within_s=5)):
            return
        followers.remove(second)
        await connect_only(cluster)
        await trio.sleep(0.3)
        async with without_requests(cluster):
            await _elect(cluster, first, followers[0])
            await trio.sleep(0.3)
            await connect_only(cluster)
        await _elect(cluster, second, followers[0])
        await trio.sleep(1)
        await _lead_with(cluster, first)
        await _lead_with(cluster, second)


class LeadAfterSnapshot(_Script):
    """Keeps a follower down until it needs a snapshot, and then makes it the leader."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        leader, follower, _ = await _roles(cluster)
        await cluster.kill(follower)
        await trio.sleep(1)
        await wait_logged(cluster, r"took a snapshot .*", leader, within_s=7)
        await cluster.start(follower)
        await _lead_with(cluster, follower)


class KillInInstall(Strategy):
    """Keeps a follower down until it needs a snapshot, and kills it when it has stored that."""

    needs = (Need.LEADER, Need.KILL, Need.DISK)

    def propose(self, cluster: ClusterControl, random: Random) -> Iterator[Step]:
        yield Step(kind="kill", target="follower", length_s=7)
        pattern = "after `rename snapshot.new snapshot`"
        stored = Moment("file", pattern=pattern, nodes="same", within_s=10)
        yield Step(kind="kill", at=stored, length_s=0.5)


class LateVote(_Script):
    """Delays the answers to a candidate until the others have gone on without it."""

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        leader, voter, candidate = await _roles(cluster)

        def deafen(network: Network) -> None:
            network.cut(leader, voter)
            network.cut(leader, candidate)
            network.cut(voter, candidate)

        await cluster.isolate(voter)  # its log must not be ahead of the candidate's
        await trio.sleep(0.1)
        await cluster.set_links(deafen)
        await trio.sleep(2.5)
        await cluster.isolate(candidate)
        await trio.sleep(4)
        await cluster.set_links(None)
        await trio.sleep(2)


class FailTwoDisks(_Script):
    """Fails the writes of a majority while the third node is down, and then restarts all."""

    needs = (Need.KILL, Need.DISK)

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        *majority, third = await _roles(cluster)
        await cluster.kill(third)
        cluster.allow_exit(*majority)
        for disk in cluster.disks(*majority):
            await disk.inject("write-error")
        await trio.sleep(1)
        await cluster.kill(*majority)
        for disk in cluster.disks(*majority):
            await disk.heal("write-error")


class PauseIsolatedLeader(_Script):
    """Pauses the leader until it has been replaced, and resumes it behind a partition."""

    needs = (Need.PAUSE, Ability.CUT)

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        leader, *_ = await _roles(cluster)
        await cluster.isolate(leader)
        await cluster.pause(leader)
        await trio.sleep(4)
        await cluster.resume()
        cluster.send_reads(leader, 20)
        await trio.sleep(1)


class RewindIsolatedLeader(_Script):
    """Isolates the leader, and sets its clock back."""

    needs = (Need.CLOCK, Ability.CUT)

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        leader, *_ = await _roles(cluster)
        await cluster.isolate(leader)
        cluster.clock(leader).set(-60)
        await trio.sleep(4)
        cluster.clock(leader).set(0)


class TearThenWitness(_Script):
    """Tears a follower's write, and later restarts it as the only witness of further writes."""

    needs = (Need.KILL, Need.DISK)

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        leader, witness, third = await _roles(cluster)
        (disk,) = cluster.disks(witness)
        await disk.aim_at_long_sync()
        with trio.move_on_after(10):
            while not await disk.reached():
                await disk.wait_reached()
        await cluster.kill(witness)
        await disk.aim(())
        await disk.cut_power(tears=True)
        await cluster.start(witness)
        await cluster.kill(third)
        await trio.sleep(1)
        await cluster.kill(leader, witness)
        await cluster.start(witness, third)
        await trio.sleep(3)
