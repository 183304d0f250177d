"""Record in the history which node of an adapter's cluster leads."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

import trio

from gong.harness.cluster.nodes import SystemCluster
from gong.harness.cluster.supervisor import LOOK_AGAIN_S
from gong.harness.run.system_under_test import RunContext

_VARIED_POLL_S: Final = 0.25
"""A search is limited by CPU time, and asking for the leader can cost more than its light load."""


@asynccontextmanager
async def recording_leaders(cluster: SystemCluster, context: RunContext) -> AsyncIterator[None]:
    """Poll for leader changes during the block, if the adapter implements `leads`."""
    if not cluster.has_leaders:
        context.progress.leader = ""
    async with trio.open_nursery() as watching:
        if cluster.system.implements("leads"):
            watching.start_soon(_watch, cluster, context)
        yield
        watching.cancel_scope.cancel()
    if not cluster.has_leaders:  # later messages may have refuted what earlier ones suggested
        context.observed.leader_changes = 0


async def _watch(cluster: SystemCluster, context: RunContext) -> None:
    before, is_varied = None, context.options.vary
    while True:
        leader = await cluster.wait_leader(_VARIED_POLL_S if is_varied else LOOK_AGAIN_S)
        if leader != before:
            if before is not None:
                context.observed.leader_changes += 1
            before = leader
            named = cluster.named(leader)
            context.progress.leader = str(named["node"])
            context.recorder.annotate("nemesis", "leader", dict(named))
        await trio.sleep(_VARIED_POLL_S if is_varied else 2 * LOOK_AGAIN_S)
