"""Wait until an adapter's nodes are healthy after the faults, and until they have finished their work."""

import time
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

import trio

from gong.harness.cluster.clients import Client, closing_all
from gong.harness.cluster.final_reads import read_each_node
from gong.harness.cluster.interface import System
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.cluster.polling import polling
from gong.harness.run.observations import DRAINING, Quiet
from gong.harness.run.phases import half_open
from gong.harness.run.phases.quiet import patience_for, wait_quiet
from gong.harness.run.phases.readers import Readers
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.topology import Topology
from gong.harness.streams import stream
from gong.harness.workloads import Load, Played, Workload, play
from gong.history import Event, Recorder

_HEALTH_PAUSE_S: Final = 0.1


def node_down(cluster: SystemCluster) -> str | None:
    """Say which node has exited, if any. Waiting for it would be pointless."""
    cluster.check_alive()
    down = [
        p.name for p in cluster.places if p.number in cluster.nodes and not cluster.is_up(p.number)
    ]
    return f"{down[0]} is not running" if down else None


async def wait_healthy(
    cluster: SystemCluster, context: RunContext, topology: Topology, workload: Workload
) -> str | None:
    """Wait until every node is healthy. Return the problem if one is not."""
    await cluster.settle()
    half_open.hasten_keepalives(cluster, context, has_backlog=topology.waits_for_quiet(workload))
    limit_s = topology.heal_limits(cluster.system).healthy_s + context.fault_stats.backoff_s
    healthy: list[int] = []
    with trio.move_on_after(limit_s), polling(cluster.logs, _HEALTH_PAUSE_S) as pauses:
        while len(healthy := await cluster.healthy()) < len(cluster.nodes):
            if down := node_down(cluster):
                return down
            await pauses.pause()
        return None
    late = topology.not_healthy(cluster, healthy, limit_s)
    if late.is_dependency:
        context.remarks.add_problems([f"the dependency {late.text}"])
    return late.text


async def let_settle(system: System, context: RunContext, workload: Workload) -> None:
    """Wait for as long as the system says, if its final reads need that."""
    if workload.settles:
        await trio.sleep(system.settle_s + context.fault_stats.backoff_s)


async def no_new_work() -> bool:
    """Leave a system idle that has become idle."""
    return False


async def wait_until_quiet(
    cluster: SystemCluster,
    context: RunContext,
    topology: Topology,
    workload: Workload,
    readers: Readers,
    *,
    reads: Callable[[], Load],
    initial_reads: Sequence[Event],
    when_idle: Callable[[], Awaitable[bool]],
) -> tuple[Quiet | None, frozenset[str]]:
    """Repeat the final `reads` with copies of the readers, which the history does not show.

    `gong.harness.run.phases.quiet.wait_quiet` describes the result and the other arguments.
    """

    async def read_all(client: Client) -> Played:
        return await play(reads(), [client.perform], random=stream(context.options.seed, "reads"))

    async def read() -> Sequence[Event] | None:
        scratch = Recorder(None, time.monotonic_ns, keep_events=True)
        copies = [each.with_recorder(scratch) for each in readers.clients]
        async with closing_all(copies):
            problem = await read_each_node(
                copies, read_all, limit_s=readers.limit_s, has_secondaries=readers.has_secondaries()
            )
        return None if problem or node_down(cluster) else scratch.events

    context.progress.phase = DRAINING
    patience = patience_for(
        cluster.system,
        topology,
        is_virtual=context.options.virtual_time,
        backoff_s=context.fault_stats.backoff_s,
    )
    try:
        return await wait_quiet(
            read,
            context.recorder.events,
            workload,
            patience,
            cluster.advance_clocks,
            when_idle=when_idle,
            initial_reads=initial_reads,
        )
    finally:
        context.progress.phase = "final reads"
