"""Give the nodes a fair chance to notice the half-open connections that faults have left.

Once a fault has ended, a node that sends on such a connection gets a reset. A node that only reads
depends on its own timeouts, or on TCP's keepalive probes. By default, Linux sends the first probe after
two hours, which would take too long even in virtual time. gong therefore has the probes sent as soon as
it has healed the system, as on a machine with a shorter `tcp_keepalive_time`. It cannot see the other
timeouts, so it extends its limits on the recovery.
"""

from collections.abc import Iterable, Iterator
from math import inf
from typing import Final

from gong.harness.cluster.network.routed import READ_TIMEOUTS_S, HalfOpenEnd, RoutedProxies
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.run.system_under_test import RunContext

_REMARKABLE_S: Final = 120.0
"""A run does not mention the keepalive probes that were due within this time anyway."""


def hasten_keepalives(cluster: SystemCluster, context: RunContext, *, has_backlog: bool) -> None:
    """Have the probes sent, and allow time for the ends that have none.

    With `has_backlog`, the end that has accepted a connection matters too, because a broker keeps the
    messages of a consumer until it misses that consumer's heartbeats.
    """
    if not isinstance(network := cluster.network, RoutedProxies):
        return
    ends = network.half_open_ends()
    network.probe_half_open()
    if any(end.left_s == inf and (end.is_caller or has_backlog) for end in ends):
        context.fault_stats.backoff_s = max(context.fault_stats.backoff_s, READ_TIMEOUTS_S)
    if slow := [end for end in ends if _REMARKABLE_S < end.left_s < inf and end.is_caller]:
        minutes = max(end.left_s for end in slow) / 60
        context.remarks.note(
            f"Half-open connections ({', '.join(_links(cluster, slow))}) would have lasted for up "
            f"to {minutes:.0f} more minutes unless they were used. gong had their keepalive probes "
            "sent early, so this run does not show that delay."
        )


def unnoticed(cluster: SystemCluster) -> list[str]:
    """Return the links on which a caller still has a half-open connection that TCP will never end."""
    if not isinstance(network := cluster.network, RoutedProxies):
        return []
    ends = [end for end in network.half_open_ends() if end.is_caller and end.left_s == inf]
    return [*_links(cluster, ends)]


def _links(cluster: SystemCluster, ends: Iterable[HalfOpenEnd]) -> Iterator[str]:
    for node, peer in sorted({(end.node, end.peer) for end in ends}):
        yield f"{cluster.places[node - 1].name} → {cluster.places[peer - 1].name}"
