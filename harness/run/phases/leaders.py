"""Record in the history which node of an adapter's cluster leads."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

import trio

from gong.harness.cluster.nodes import SystemCluster
from gong.harness.cluster.polling import polling
from gong.harness.concurrency.waiting import move_on_when, until
from gong.harness.run.system_under_test import RunContext
from gong.harness.timeline.bands import NO_LEADERS

_PAUSE_S: Final = 0.1
_VARIED_PAUSE_S: Final = 0.3
"""A search is limited by CPU time, and asking for the leader can cost more than its light load."""
_QUIET_PAUSES: Final = 20
"""An election may leave no sign at all, so gong asks after this many pauses anyway."""


@asynccontextmanager
async def recording_leaders(cluster: SystemCluster, context: RunContext) -> AsyncIterator[None]:
    """Record the leader changes during the block, if the adapter implements `leads`."""
    if not cluster.has_leaders:
        context.progress.leader = ""
    async with trio.open_nursery() as watching:
        if cluster.system.implements("leads"):
            watching.start_soon(_record, cluster, context)
            watching.start_soon(
                _ask, cluster, _VARIED_PAUSE_S if context.options.vary else _PAUSE_S
            )
        yield
        watching.cancel_scope.cancel()
    # Later messages may have refuted what earlier ones suggested.
    if cluster.system.implements("leads") and not cluster.has_leaders:
        context.recorder.annotate("nemesis", NO_LEADERS)


async def _record(cluster: SystemCluster, context: RunContext) -> None:
    """Record each new leader, whichever task has asked for it."""
    known = None

    def has_changed() -> bool:
        return cluster.leader != known

    while True:
        await until(has_changed)
        # A node that leads again after a crash is recorded again, because the crash ended its lead.
        if (known := cluster.leader) is None:
            continue
        named = cluster.named(known)
        context.progress.leader = str(named["node"])
        context.recorder.annotate("nemesis", "leader", dict(named))


async def _ask(cluster: SystemCluster, pause_s: float) -> None:
    """Ask for the leader while there is none, and after each sign of a change."""
    with polling(cluster.logs, pause_s / 2, share=0, quiet_s=_QUIET_PAUSES * pause_s) as pauses:
        await cluster.leaders()
        while True:
            await until(lambda: cluster.has_leaders or cluster.leader is not None)
            with move_on_when(lambda: cluster.leader is None):
                await pauses.pause()
            # The servers need a moment to react, and a fault that waits for them asks by itself.
            sign_at = trio.current_time()
            await trio.sleep(pause_s if cluster.leader is None else pause_s / 2)
            if cluster.asked_at <= sign_at:
                await cluster.leaders()
