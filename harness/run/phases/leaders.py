"""Record in the history which nodes of an adapter's cluster lead, and which shard has each key."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from typing import Final

import trio

from gong.harness.cluster.leaders import Claim
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.cluster.polling import polling
from gong.harness.cluster.shards import ShardsUnknown, replica_sets_of, shards_of_keys
from gong.harness.concurrency.waiting import move_on_when, until
from gong.harness.run.system_under_test import RunContext
from gong.harness.timeline.access import TXN
from gong.harness.timeline.bands import KEY_SHARDS, NO_LEADERS
from gong.harness.timeline.shards import in_order
from gong.harness.timeline.steps import keys_in
from gong.harness.timeline.successes import column_of

_NAMES_MAX: Final = 4
"""The number of leaders for which the progress line has room."""
_PAUSE_S: Final = 0.1
_VARIED_PAUSE_S: Final = 0.3
"""A search is limited by CPU time, and asking for the leader can cost more than its light load."""
_QUIET_PAUSES: Final = 20
"""An election may leave no sign at all, so gong asks after this many pauses anyway."""


@asynccontextmanager
async def recording_leaders(cluster: SystemCluster, context: RunContext) -> AsyncIterator[None]:
    """Record the leader changes during the block, if gong can tell which node leads."""
    if not cluster.has_leaders:
        context.progress.leader = ""
    may_have_leaders = cluster.has_leaders or cluster.system.implements("leads")
    async with trio.open_nursery() as watching:
        if may_have_leaders:
            watching.start_soon(_record, cluster, context)
            watching.start_soon(_note_first_fault, cluster, context)
            watching.start_soon(
                _ask, cluster, _VARIED_PAUSE_S if context.options.vary else _PAUSE_S
            )
        yield
        watching.cancel_scope.cancel()
    # Later messages or writes may have refuted what earlier ones suggested.
    if may_have_leaders and not cluster.has_leaders:
        context.recorder.annotate("nemesis", NO_LEADERS)
        context.fault_stats.kills.clear()


async def note_replicas(cluster: SystemCluster, context: RunContext) -> None:
    """Ask the adapter for its replicas and routers."""
    system = cluster.system
    if not system.implements("replicated_shards"):
        return
    try:
        declared = await replica_sets_of(system, cluster.places)
    except ShardsUnknown as error:
        problem = str(error)
    else:
        await cluster.leaders()
        claims = cluster.known_leaders.current.values()
        strays = [c for c in claims if c.shard and c.node not in declared.replicas(c.shard)]
        if not strays and not any(claim.node in declared.routers for claim in claims):
            context.fault_stats.replica_sets = declared
            return
        problem = "leaves out a shard that the node leads"
    context.remarks.hint(
        f"gong treats all nodes as replicas, because the adapter's replicated_shards() {problem}"
    )


async def keys_by_node(
    cluster: SystemCluster, context: RunContext, keys: Sequence[object]
) -> dict[int, list[object]]:
    """Return the keys that each node can be asked for. A router serves all."""
    declared, shards = context.fault_stats.replica_sets, {}
    if declared.shards and cluster.system.implements("shard_of"):
        with suppress(ShardsUnknown):  # `record_shards` reports it
            shards = await shards_of_keys(cluster.system, cluster.places[0], keys)
    found = {node: list[object]() for node in cluster.nodes}
    for key in keys:
        replicas = declared.replicas(shards.get(key))
        for node in (*replicas, *declared.routers) if replicas else found:
            found[node].append(key)
    return found


async def record_shards(cluster: SystemCluster, context: RunContext) -> None:
    """Record the shard of each key, if the adapter implements `shard_of`.

    No verdict needs the shards, so a failure is only a hint.
    """
    system = cluster.system
    if not system.implements("shard_of"):
        return
    history = await trio.to_thread.run_sync(context.history)
    keys = column_of(history, "key")
    keys += (key for each in history.operations if each.f == TXN for key in keys_in(each.value))
    try:
        shards = await shards_of_keys(system, cluster.places[0], keys)
    except ShardsUnknown as problem:
        context.remarks.hint(
            f"the figures are for the whole system, because the adapter's shard_of() {problem}"
        )
        return
    keys_by_shard: dict[str, list[object]] = {name: [] for name in in_order({*shards.values()})}
    for key, shard in shards.items():
        keys_by_shard[shard].append(key)
    context.recorder.annotate("nemesis", KEY_SHARDS, keys_by_shard)


async def _note_first_fault(cluster: SystemCluster, context: RunContext) -> None:
    """Any fault may leave a stale leader, including those that do not act through the cluster."""
    await until(lambda: bool(context.fault_stats.faults))
    cluster.note_fault()


async def _record(cluster: SystemCluster, context: RunContext) -> None:
    """Record each new leader, whichever task has asked for it."""
    known = cluster.known_leaders
    # A node that leads again after a crash has a new claim, because the crash ended its lead.
    recorded: dict[str, Claim] = {}
    current: dict[str, Claim] = {}

    def has_changed() -> bool:
        return known.current != current

    while True:
        await until(has_changed)
        if not recorded.keys() <= {*known.shards}:  # gong has numbered the shards anew
            context.recorder.annotate("nemesis", NO_LEADERS)
            recorded.clear()
        current = known.current
        for shard in in_order(current):
            if recorded.get(shard) != current[shard]:
                recorded[shard] = current[shard]
                details = {"shard": shard} if shard else {}
                named = cluster.named(current[shard].node)
                context.recorder.annotate("nemesis", "leader", {**named, **details})
        nodes = sorted({claim.node for claim in current.values()})
        names = " ".join(str(cluster.named(node)["node"]) for node in nodes)
        context.progress.leader = names if len(nodes) <= _NAMES_MAX else f"{len(nodes)} nodes"


async def _ask(cluster: SystemCluster, pause_s: float) -> None:
    """Ask for the leader while a shard has none or may have two, and after each sign of a change."""
    known = cluster.known_leaders
    with polling(cluster.logs, pause_s / 2, share=0, quiet_s=_QUIET_PAUSES * pause_s) as pauses:
        await cluster.leaders()
        while True:
            await until(lambda: cluster.has_leaders or cluster.leader is not None)
            with move_on_when(lambda: not known.is_complete or cluster.rivalries.is_in_doubt):
                await pauses.pause()
            # The servers need a moment to react, and a fault that waits for them asks by itself.
            sign_at = trio.current_time()
            await trio.sleep(pause_s / 2 if known.is_complete else pause_s)
            if cluster.asked_at <= sign_at:
                await cluster.leaders()
