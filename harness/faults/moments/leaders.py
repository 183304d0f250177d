"""New leaders and other changes of role as sources of events.

gong recognizes no message and no log line. A Maelstrom node has changed its role when it sends a type
of message that it has not sent for several heartbeats. Any other server has done so when the
adapter's `leads` becomes true, or when it logs a line that it has not logged for a while.
"""

from collections.abc import Callable
from functools import partial
from math import inf
from typing import Final

import trio

from gong.harness.cluster.leadership import reads_logs, wait_leaders
from gong.harness.cluster.network.traffic import Tap, Traffic, taps_of, traffic_of
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.concurrency.waiting import notify, until
from gong.harness.faults.interface import Cluster
from gong.harness.faults.moments.logs import watch_logs
from gong.harness.faults.moments.traffic import added
from gong.harness.faults.moments.watch import LEADER, SENT, Event, Watch

ASK_PAUSE_S: Final = 0.004
"""The least time between two questions about the leader while a strategy awaits an election."""
_LOG_SILENCE_S: Final = 1.0
_ASK_ALL_BEATS: Final = 10


def has_leaders(cluster: Cluster) -> bool:
    """Return whether gong can tell which node leads, even if none does at the moment."""
    if isinstance(cluster, SystemCluster):
        return cluster.has_leaders
    return any(map(cluster.leads, cluster.nodes))


async def watch_leaders(watch: Watch, *, task_status: trio.TaskStatus[None]) -> None:
    """Offer each node that begins to claim the lead."""
    task_status.started()
    cluster = watch.run.cluster
    if watch.moment.nodes != "others":
        known = [*filter(cluster.leads, cluster.nodes), *await cluster.leaders()]
        await wait_leaders(cluster, partial(_offer_new, watch, known))
        return
    # A successor of the previous targets counts even if it was quicker than gong, but the leaders of
    # other shards do not.
    has_shards = cluster.leadership(*cluster.nodes).shards
    known = await cluster.leaders() if has_shards else []
    await _ask_promptly(cluster, partial(_offer_new, watch, known))


async def watch_roles(
    watch: Watch, *, only_leaders: bool, task_status: trio.TaskStatus[None]
) -> None:
    """Offer each change of role. If gong cannot tell which node leads, `only_leaders` has no effect."""
    cluster = watch.run.cluster
    only_leaders &= has_leaders(cluster)
    taps = None if reads_logs(cluster) else taps_of(cluster.network)
    beat_s = watch.run.fault_stats.heartbeat_s
    async with trio.open_nursery() as nursery:
        nursery.start_soon(_give_up_without_election, watch)
        if traffic := traffic_of(cluster.network):
            tap: Tap = partial(_offer_type, watch, traffic, only_leaders)
            with added(tap, traffic.taps):
                task_status.started()
                await trio.sleep_forever()
        elif only_leaders and beat_s and taps is not None and isinstance(cluster, SystemCluster):
            task_status.started()
            await _ask_senders(watch, cluster, taps, beat_s)
        elif only_leaders:
            task_status.started()
            await _ask_promptly(cluster, partial(_offer_new, watch, await cluster.leaders()))
        else:
            is_new = partial(_is_new_line, watch.run.fault_stats.events.logged_at)
            await watch_logs(watch, is_new, task_status=task_status)


async def _give_up_without_election(watch: Watch) -> None:
    run = watch.run
    while watch.moment.idle_s and not watch.is_over.is_set():
        await trio.sleep(watch.moment.idle_s)
        if not has_leaders(run.cluster) or any(
            run.host_of(node) in watch.hosts for node in await run.cluster.leaders()
        ):
            watch.is_over.set()


async def _ask_promptly(cluster: Cluster, accept: Callable[[list[int]], bool]) -> None:
    if reads_logs(cluster) or taps_of(cluster.network) is not None:
        await wait_leaders(cluster, accept, pause_s=ASK_PAUSE_S)
        return
    # On this network, gong sees no sign of an election among servers that log nothing.
    began = trio.current_time()
    while not accept(await cluster.leaders()):  # noqa: ASYNC110
        await trio.sleep(ASK_PAUSE_S * max(1, trio.current_time() - began))


async def _ask_senders(
    watch: Watch, cluster: SystemCluster, taps: list[Tap], beat_s: float
) -> None:
    """Mostly ask the nodes that have just sent a message, unless they talk only to a leader.

    The links must be slow. Asking all nodes at each sign of an election would cost as much as the rest of
    a drill.
    """
    known, senders = [*filter(cluster.leads, cluster.nodes)], set[int]()
    campaigned_at: dict[int, float] = {}

    def tap(source: int, target: int, _: str) -> None:
        now = trio.current_time()
        if not cluster.leads(source):
            if not cluster.leads(target):
                campaigned_at[source] = now
            if now - campaigned_at.get(source, -inf) < beat_s:
                senders.add(source)
                notify()

    with added(tap, taps):
        all_due = trio.current_time() + _ASK_ALL_BEATS * beat_s
        while True:
            with trio.move_on_at(all_due):
                await until(lambda: bool(senders))
            await trio.sleep(beat_s / 10)  # a message may precede the change of the node's status
            current = {claim.node for claim in cluster.known_leaders.current.values()}
            asked = senders | ({*known} - current)
            senders.clear()
            if trio.current_time() >= all_due:
                asked, all_due = {*cluster.nodes}, trio.current_time() + _ASK_ALL_BEATS * beat_s
            if _offer_new(watch, known, await cluster.update_leaders(asked)):
                return


def _offer_new(watch: Watch, known: list[int], leaders: list[int]) -> bool:
    """Offer the leaders that are not `known`. A node that has stepped down is new if it leads again."""
    cluster, new = watch.run.cluster, [node for node in leaders if node not in known]
    # A leader that has only failed to answer keeps its claim.
    has_claim = (
        cluster.known_leaders.has_claim if isinstance(cluster, SystemCluster) else cluster.leads
    )
    known[:] = leaders or [*filter(has_claim, known)]
    return any(watch.offer(Event(LEADER, node)) for node in new)


def _offer_type(
    watch: Watch, traffic: Traffic, only_leaders: bool, source: int, _: int, kind: str
) -> None:
    is_leader = kind == traffic.leader_type
    if (is_leader or not only_leaders) and traffic.is_new(source, kind):
        watch.offer(Event(LEADER, source) if is_leader else Event(SENT, source, kind))


def _is_new_line(logged_at: dict[tuple[int, str], float], event: Event) -> bool:
    key, now = (event.node, event.point), trio.current_time()
    before, logged_at[key] = logged_at.get(key, -inf), now
    return now - before > _LOG_SILENCE_S
