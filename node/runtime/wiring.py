"""Create the parts of one replica, and give each its collaborators.

    peer port, client port, ticker ──▶ inbox ──▶ driver ──▶ storage, snapshots, peers, replies

Nothing here starts a task; `gong.node.runtime.replica` does.
"""

from collections.abc import Callable
from functools import partial
from random import Random
from typing import Any, Final

import trio

from gong.node.config import ClusterConfig
from gong.node.core.interface import Add, Core, Propose, Reconfigure, Remove, Transfer
from gong.node.protocols.parts import ReplicaParts
from gong.node.readers import Readers
from gong.node.runtime.bootstrap.recovery import (
    Saved,
    way_back,
)
from gong.node.runtime.bootstrap.rollback_guard import Remembered
from gong.node.runtime.comparison import Comparison, OnCompared
from gong.node.runtime.counters import Counters
from gong.node.runtime.driver import Driver, Event
from gong.node.runtime.identity import tell
from gong.node.runtime.inbox import Inbox
from gong.node.runtime.logs import Sparingly, logger
from gong.node.runtime.monitoring.health import Complaints
from gong.node.runtime.monitoring.status import Reporter
from gong.node.runtime.network.admin_requests import Inquiries
from gong.node.runtime.network.clientport import ClientPort
from gong.node.runtime.network.cluster_guard import ClusterGuard
from gong.node.runtime.network.heard_states import OwnVotes, hard_state_of
from gong.node.runtime.network.peer_probe import check_runs_nowhere_else
from gong.node.runtime.network.peerlink import PeerPort
from gong.node.runtime.network.peers import Peers
from gong.node.runtime.network.replies import Replies
from gong.node.runtime.network.screening import Screen
from gong.node.runtime.network.settings_check import shared_settings
from gong.node.runtime.persistence.disk import Disk
from gong.node.runtime.persistence.snapshots import NEVER, Policy
from gong.node.runtime.persistence.snapshotter import Snapshotter
from gong.node.runtime.persistence.storage import StorageStage
from gong.node.runtime.ticker import Ticker
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.tls.names import replica_name
from gong.node.types import Configuration, ReplicaId, Role
from gong.node.wire.framing import frame
from gong.node.wire.messages import (
    FRAME_BYTES_MAX,
    IdentityReply,
    IdentityRequest,
    leads_not,
)

_log = logger("replica")

_INCARNATION_BITS: Final = 62
"""Enough random bits that two starts of one replica get different incarnation numbers."""


class Replica:
    """The parts of one replica, and the requests that its owner can make."""

    def __init__(
        self,
        config: ClusterConfig,
        replica: ReplicaId,
        core: Core[Any, Any],
        machine: SessionedStateMachine,
        saved: Saved,
        *,
        protocol: ReplicaParts,
        random: Random,
        disk: Disk,
        remembered: Remembered | None,
        why_not_serving: Callable[[], str],
        on_compared: OnCompared | None,
    ) -> None:
        assert saved.cluster_file is not None
        self.config = config
        self.replica = replica
        self.own = config.replica(replica)
        self.group = config.group(self.own.shard)
        self.credentials = config.credentials(replica_name(replica))
        self.incarnation = random.getrandbits(_INCARNATION_BITS)
        self.random = random
        self.core = core
        self.remembered = remembered
        self.founders = saved.members
        self._directory_ids = saved.directory_ids
        self._journal = saved.journal
        self._machine = machine
        self._protocol = protocol

        # Each part is made from those above it. The two references to a later part are lambdas.
        self.counters = Counters()
        self.inbox: Inbox[Event] = Inbox()
        self.readers = Readers()
        self.guard = ClusterGuard(config, saved.cluster_file)
        self.snapshots = self._make_snapshotter(disk, saved)
        self.peers = self._make_peers()
        self.replies = Replies(self.peers.client_addresses, config.limits)
        self.comparison = self._make_comparison(on_compared) if protocol.has_common_states else None
        self.peer_port: PeerPort = self._make_peer_port()
        reporter = self._make_reporter(why_not_serving)
        self.status = reporter.status
        self.obstacle = reporter.obstacle
        self.client_port: ClientPort = self._make_client_port(reporter)
        self._own_votes = OwnVotes(replica, protocol.vouches, self.send_to_shard)
        self._complaints = Complaints(replica, core.status)
        self.ticker = Ticker(config.timing.tick_ms / 1000, self._on_tick)
        self.driver = self._make_driver()

    def _make_snapshotter(self, disk: Disk, saved: Saved) -> Snapshotter:
        wanted = self.config.snapshots
        policy = Policy(slots=wanted.slots, journal_bytes=wanted.journal_bytes)
        return Snapshotter(
            disk=disk,
            journal=saved.journal,
            policy=policy if self._protocol.takes_snapshots else NEVER,
            machine=self._machine,
            inbox=self.inbox,
            newest=saved.snapshot,
            origin=self.guard.affiliation,
        )

    def _make_peers(self) -> Peers:
        status = self.core.status()
        peers = Peers(
            self.config,
            self.replica,
            self.incarnation,
            self.random,
            lambda: self.configuration.removed,
            on_gone=lambda peer, why: self.peer_port.part_from(peer, why),  # noqa: PLW0108 - made later
            hard_state=hard_state_of(status) if self._protocol.vouches else None,
            way_back=way_back(len(self._members()), self._protocol),
            credentials=self.credentials,
            guard=self.guard,
        )
        # A joining replica knows only the replicas in its configuration file.
        peers.turn_to(status.acquainted or self.group)
        return peers

    def _make_comparison(self, on_compared: OnCompared | None) -> Comparison:
        return Comparison(
            self.replica,
            self._machine,
            self._members,
            tell=self.send_to_shard,
            on_doubt=partial(Sparingly().log, _log, "%s"),
            on_compared=on_compared,
        )

    def _make_peer_port(self) -> PeerPort:
        return PeerPort(
            cluster=self.config.cluster,
            replica=self.replica,
            admit=self.peers.admit,
            on_left=self.peers.leave,
            require_version=self.peers.require_version,
            is_dismissed=self._is_dismissed,
            limits=self.config.limits,
            inbox=self.inbox,
            counters=self.counters,
            readers=self.readers,
            protocol=self._protocol,
            settings=shared_settings(self.config),
            identify=self._identify,
            guard=self.guard,
            comparison=self.comparison,
        )

    def _make_reporter(self, why_not_serving: Callable[[], str]) -> Reporter:
        return Reporter(
            own=self.own,
            group=self.group,
            incarnation=self.incarnation,
            core=self.core,
            machine=self._machine,
            comparison=self.comparison,
            journal=self._journal,
            snapshots=self.snapshots,
            peers=self.peers,
            peer_port=self.peer_port,
            replies=self.replies,
            counters=self.counters,
            count_clients=lambda: len(self.client_port.connections),
            why_not_serving=why_not_serving,
            started_at=trio.current_time(),
        )

    def _make_client_port(self, reporter: Reporter) -> ClientPort:
        inquiries = Inquiries(
            self.config,
            self.replica,
            peers=self.peers,
            leader=lambda: self.core.status().leader,
            condition=reporter.condition,
            obstacle=reporter.obstacle,
            machine=self._machine,
            comparison=self.comparison,
            propose=lambda command: self.inbox.post(Propose(command)),
        )
        return ClientPort(
            cluster=self.config.cluster,
            limits=self.config.limits,
            inbox=self.inbox,
            replies=self.replies,
            status=reporter.status,
            change_members=self.change_members,
            counters=self.counters,
            readers=self.readers,
            inquiries=inquiries,
            guard=self.guard,
            screen=Screen(self.config, self.replica, self._machine),
            credentials=self.credentials,
            has_space=self._journal.has_space,
        )

    def _make_driver(self) -> Driver:
        return Driver(
            replica=self.replica,
            core=self.core,
            codec=self._protocol.peer_codec,
            machine=self._machine,
            inbox=self.inbox,
            storage=partial(
                StorageStage,
                self._journal,
                self._protocol.record_codec,
                self.counters.syncs,
                gives_way=len(self.config.hosted(self.own.host)) > 1,
            ),
            outboxes=self.peers.outboxes,
            replies=self.replies,
            counters=self.counters,
            snapshots=self.snapshots,
            turn_to=self.peers.turn_to,
            ticker=self.ticker,
            filling=self._protocol.filling,
            comparison=self.comparison,
            on_own=self._own_votes.observe,
            on_said=None if self.remembered is None else self.remembered.on_said,
        )

    # ── Called by the parts ─────────────────────────────────────────────────────

    def _on_tick(self) -> None:
        if self.comparison is not None:
            self.comparison.on_tick()
        self._own_votes.on_tick()
        self._complaints.on_tick()

    def _members(self) -> tuple[ReplicaId, ...]:
        """Return the replicas whose majority decides which state is correct."""
        return self.configuration.members or tuple(info.replica for info in self.group)

    def _is_dismissed(self, replica: ReplicaId) -> bool:
        """Return whether `replica` was removed and a later slot was chosen without it."""
        status = self.core.status()
        return status.is_settled and replica in status.configuration.removed

    def _identify(self, request: IdentityRequest) -> IdentityReply:
        """Answer the identity request of a replica that has no journal."""
        return tell(self.core.status(), self.founders, self._directory_ids.get(request.sender, 0))

    # ── Called by the replica's owner ───────────────────────────────────────────

    @property
    def configuration(self) -> Configuration:
        """The newest members that this replica knows to be chosen."""
        return self.core.status().configuration

    async def check_against_earlier_starts(self) -> None:
        """Check the disk against the previous incarnation's votes, if they are remembered.

        Raises OldCopy, or TurnedAway if this replica is already running elsewhere.
        """
        if self.remembered is None:
            return
        members = self.configuration.replicas or self.founders
        known = [info.peer_address for info in members if info.replica == self.replica]
        addresses = (str(self.own.peer_address), *known)
        await check_runs_nowhere_else(self.config, self.replica, addresses, self.credentials)
        self.remembered.check(self._protocol.vouches, self.peers.hard_state, self.peers.way_back)

    def alarm(self) -> str:
        """Return why the state cannot be saved, or an empty string. The replica still serves."""
        return self._machine.alarm

    def send_to_shard(self, message: object) -> None:
        """Send a message to the other replicas of the shard, without a turn of the driver."""
        self.peers.send_to_shard(frame(self._protocol.peer_codec.encode(message), FRAME_BYTES_MAX))

    def transfer(self, to: ReplicaId | None) -> None:
        """Start a leadership transfer if this replica leads. `status` shows the outcome."""
        self.inbox.post(Transfer(to))

    def change_members(self, change: Add | Remove) -> str:
        """Start a membership change and return "", or return the reason why it cannot start.

        Only the leader can do this. `status` shows the outcome.
        """
        status = self.core.status()
        if status.role is not Role.LEADER:
            return leads_not(self.replica, status.leader)
        if self.config.acquaintances(self.replica):
            return (
                "the members are fixed when shards coordinate, because each shard must know the"
                " members of the others"
            )
        if self._protocol.obstacle is None:
            return f"the members are fixed with protocol {self.config.protocol}"
        problem = self._protocol.obstacle(status, change)
        if not problem:
            self.inbox.post(Reconfigure(change))
        return problem
