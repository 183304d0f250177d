"""Describe a running replica to operators, clients and health checks."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import trio

from gong.node.config import ReplicaConfig
from gong.node.core.interface import Core, Status
from gong.node.runtime.comparison import Comparison
from gong.node.runtime.counters import Counters
from gong.node.runtime.monitoring.health import obstacle
from gong.node.runtime.monitoring.process import gong_version, resident_bytes
from gong.node.runtime.network.peerlink import PeerPort
from gong.node.runtime.network.peers import Peers
from gong.node.runtime.network.replies import Replies
from gong.node.runtime.persistence.journal import Journal
from gong.node.runtime.persistence.snapshotter import Snapshotter
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.types import ReplicaInfo, Role
from gong.node.wire.messages import (
    OTHER_CLUSTER,
    TOO_OLD,
    ConditionReply,
    PeerState,
    StatusReply,
)


@dataclass(kw_only=True, eq=False, repr=False)
class Reporter:
    """Reads the parts of one replica, and changes none of them."""

    own: ReplicaConfig
    group: tuple[ReplicaInfo, ...]
    incarnation: int
    core: Core[Any, Any]
    machine: SessionedStateMachine
    comparison: Comparison | None
    journal: Journal
    snapshots: Snapshotter
    peers: Peers
    peer_port: PeerPort
    replies: Replies
    counters: Counters
    count_clients: Callable[[], int]
    why_not_serving: Callable[[], str]
    started_at: float
    version: str = field(default_factory=gong_version)
    """It is read at the start, so that a status request does not block the replica on file I/O."""

    def status(self) -> StatusReply:
        """Return the current status. This is cheap, apart from one read of /proc."""
        status = self.core.status()
        return StatusReply(
            replica=status.replica,
            role=status.role.value,
            ballot_round=status.ballot.round,
            ballot_replica=status.ballot.replica,
            leader=status.leader,
            chosen_upto=status.chosen_upto,
            executed_upto=self.machine.executed_upto,
            accepted_upto=status.accepted_upto,
            truncated_upto=status.truncated_upto,
            snapshot_slot=status.snapshot_slot,
            peers=tuple(
                PeerState(
                    each.info.replica,
                    each.link.is_connected,
                    each.info.replica in self.peer_port.links,
                    each.outbox.queued_bytes,
                )
                for each in self.peers
            ),
            connections=self.count_clients(),
            requests=len(self.replies),
            refused=self.counters.refused,
            version=self.version,
            uptime_ms=round(1000 * (trio.current_time() - self.started_at)),
            resident_bytes=resident_bytes(),
            incarnation=self.incarnation,
            peer_address=str(self.own.peer_address),
            client_address=str(self.own.client_address),
            members=status.configuration.replicas,
            configured_in=status.configuration.slot,
            is_settled=status.is_settled,
            change=status.change or self._doubt(status),
        )

    def _doubt(self, status: Status) -> str:
        """Describe any unresolved divergence. A leader's `change` is only about membership."""
        if self.comparison is None or status.role is Role.LEADER:
            return ""
        return self.comparison.doubt

    def condition(self) -> ConditionReply:
        """Return what impairs this replica."""
        return ConditionReply(
            is_disk_full=not self.journal.has_space(),
            lacks_snapshot_space=self.snapshots.lacks_space,
            lag=self.core.status().lag,
        )

    def obstacle(self) -> str:
        """Return the reason why this replica is not ready, or an empty string if it is ready."""
        linked = {each.info.replica for each in self.peers if each.link.is_connected}
        reason = obstacle(
            self.core.status(),
            self.condition(),
            linked=sum(info.replica in linked for info in self.group),
            group=len(self.group),
        )
        if not reason:
            return self.why_not_serving()
        refusals = (each.link.refused_because for each in self.peers)
        mismatch = next((it for it in refusals if it.startswith((OTHER_CLUSTER, TOO_OLD))), "")
        return f"{reason}; {mismatch}" if mismatch else reason
