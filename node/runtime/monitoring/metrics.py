"""Build a replica's Prometheus metrics from its counters when they are scraped.

A running replica only increments plain integers (`gong.node.runtime.counters`), and
prometheus-client produces the text format. This module is imported only if there is a metrics port,
because that library and h11 add 0.1 s to startup.
"""

from collections.abc import Iterable
from typing import Any, Protocol

from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.metrics_core import (
    CounterMetricFamily as Counter,
    GaugeMetricFamily as Gauge,
    HistogramMetricFamily,
    Metric,
)
from prometheus_client.registry import Collector

from gong.node.runtime.counters import Counters, Durations
from gong.node.runtime.inbox import Inbox
from gong.node.runtime.monitoring.process import resident_bytes
from gong.node.runtime.network.clientport import ClientPort
from gong.node.runtime.network.peerlink import PeerPort
from gong.node.runtime.network.peers import Peers
from gong.node.runtime.network.replies import Replies
from gong.node.types import Role
from gong.node.wire.messages import StatusReply


class Measured(Protocol):
    """The parts of a replica that the metrics read."""

    counters: Counters
    inbox: Inbox[Any]
    replies: Replies
    client_port: ClientPort
    peer_port: PeerPort
    peers: Peers

    def status(self) -> StatusReply:
        """Return the current status."""

    def obstacle(self) -> str:
        """Return why the replica is not ready, or an empty string."""

    def alarm(self) -> str:
        """Return why the state cannot be saved, or an empty string."""


class ReplicaMetrics(Collector):
    """A prometheus-client collector for one replica."""

    def __init__(self, replica: Measured) -> None:
        self._replica = replica

    def text(self) -> bytes:
        """Return all metrics in Prometheus' text format."""
        registry = CollectorRegistry(auto_describe=False)
        registry.register(self)
        return generate_latest(registry)

    def collect(self) -> Iterable[Metric]:
        """Yield the current metrics."""
        yield from self._consensus()
        yield from self._load()
        yield from self._connections()
        yield _histogram(
            "gong_fsync_seconds", "Duration of journal fsync calls", self._replica.counters.syncs
        )

    def _consensus(self) -> Iterable[Metric]:
        status, counters = self._replica.status(), self._replica.counters
        role = Gauge(
            "gong_role",
            "1 for the role that this replica believes it has, otherwise 0",
            labels=["role"],
        )
        for one in Role:
            role.add_metric([one.value], float(one.value == status.role))
        yield role
        yield Gauge(
            "gong_ballot_round",
            "Round of the highest ballot that this replica has promised",
            status.ballot_round,
        )
        yield Gauge(
            "gong_leader",
            "Id of the leader known to this replica, or 0 if there is none",
            status.leader or 0,
        )
        yield Gauge("gong_chosen_upto", "All slots up to this one are chosen", status.chosen_upto)
        yield Gauge("gong_executed_upto", "The last executed slot", status.executed_upto)
        yield Gauge("gong_accepted_upto", "The highest accepted slot", status.accepted_upto)
        yield Gauge(
            "gong_snapshot_slot", "Last slot covered by the newest snapshot", status.snapshot_slot
        )
        yield Gauge(
            "gong_ready",
            "1 while the probe /ready succeeds, otherwise 0",
            float(not self._replica.obstacle()),
        )
        yield Gauge(
            "gong_alarm",
            "1 while the state cannot be saved as a snapshot, otherwise 0",
            float(bool(self._replica.alarm())),
        )
        yield Gauge(
            "gong_truncated_upto",
            "Last slot that has been removed from the log",
            status.truncated_upto,
        )
        yield Counter(
            "gong_proposals", "Client commands passed to the protocol core", counters.proposals
        )
        yield Counter("gong_slots", "Executed slots", counters.slots)
        yield Counter("gong_commands", "Executed commands", counters.commands)
        yield Counter(
            "gong_leaderships",
            "Number of times this replica became the leader",
            counters.leaderships,
        )
        refused = Counter(
            "gong_requests_refused", "Requests refused without being executed", labels=["reason"]
        )
        for reason, count in counters.refused_requests.items():
            refused.add_metric([reason], count)
        yield refused

    def _load(self) -> Iterable[Metric]:
        replica = self._replica
        replies, port = replica.replies, replica.client_port.connections
        yield Gauge("gong_requests_in_flight", "Requests not yet answered", len(replies))
        yield Gauge(
            "gong_requests_in_flight_bytes", "Size of the requests not yet answered", replies.bytes
        )
        yield Gauge("gong_inbox_events", "Events waiting for the driver", len(replica.inbox))
        yield Gauge(
            "gong_output_held_bytes",
            "Buffered responses, on client connections that hold more than 64 KiB",
            port.output.total,
        )
        yield Gauge(
            "gong_input_held_bytes",
            "Partly received frames, on client connections that hold more than 64 KiB",
            port.input.total,
        )
        queued = Gauge(
            "gong_outbox_bytes", "Size of the messages queued for a peer", labels=["peer"]
        )
        dropped = Counter(
            "gong_outbox_dropped",
            "Messages dropped because a peer was slow or unreachable",
            labels=["peer"],
        )
        for peer, outbox in replica.peers.outboxes.items():
            queued.add_metric([str(peer)], outbox.queued_bytes)
            dropped.add_metric([str(peer)], outbox.dropped_count)
        yield queued
        yield dropped
        yield Gauge(
            "gong_resident_memory_bytes", "Resident memory of the process", resident_bytes()
        )

    def _connections(self) -> Iterable[Metric]:
        replica, counters = self._replica, self._replica.counters
        is_open = Gauge("gong_connections", "Open connections", labels=["port"])
        is_open.add_metric(["client"], len(replica.client_port.connections))
        is_open.add_metric(["peer"], len(replica.peer_port.connections))
        yield is_open
        linked = Gauge(
            "gong_link_up", "1 if the link is open, otherwise 0", labels=["peer", "direction"]
        )
        for each in replica.peers:
            peer, link = each.info.replica, each.link
            linked.add_metric([str(peer), "to"], float(link.is_connected))
            linked.add_metric([str(peer), "from"], float(peer in replica.peer_port.links))
        yield linked
        accepted = Counter("gong_connections_accepted", "Accepted connections", labels=["port"])
        for port, count in counters.accepted.items():
            accepted.add_metric([port], count)
        yield accepted
        ended = Counter("gong_connections_ended", "Closed connections", labels=["port", "reason"])
        for name, count in counters.ended.items():
            ended.add_metric(name.split(": "), count)
        yield ended


def _histogram(name: str, what: str, durations: Durations) -> Metric:
    buckets: list[tuple[str, float]] = []
    below = 0
    for bound, count in zip([*map(str, durations.bounds_s), "+Inf"], durations.counts, strict=True):
        below += count
        buckets.append((bound, below))
    return HistogramMetricFamily(name, what, buckets=buckets, sum_value=durations.sum_s)
