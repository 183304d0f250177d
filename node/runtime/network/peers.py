"""Track the changing set of peers, each with an outbox and a link.

   core ──Ready.acquainted──▶ driver ──▶ Peers ── starts and ends links ──▶ peers
                                           └─ decides which senders the peer port admits
   unknown replica ── hello ──▶ peer port ── admit? ──▶ Peers: a guest while it stays connected

A lagging replica does not know about newer members, but must still exchange messages with them,
because one of them may be the leader. So any replica that gives its address is admitted, unless it
is known to have been removed. This is safe because only members count in quorums.

Where shards coordinate, replicas of other shards are also peers, but not members. They come from
the configuration file and never change, and clients are not redirected to them.

The log determines membership. A replica's address comes from the configuration file if it is listed
there, and otherwise from the log, so an address can change without a membership change.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from random import Random
from typing import Final

import trio

from gong.node.config import ClusterConfig
from gong.node.errors import WrongPeer
from gong.node.marks import sometimes
from gong.node.runtime.alarm import Later
from gong.node.runtime.logs import logger
from gong.node.runtime.network.cluster_guard import ClusterGuard
from gong.node.runtime.network.delay import sent_late
from gong.node.runtime.network.outbox import PeerOutbox
from gong.node.runtime.network.peerlink import PeerLink
from gong.node.runtime.network.settings_check import shared_settings
from gong.node.runtime.network.versions import VersionCheck
from gong.node.tls.credentials import Credentials
from gong.node.tls.names import replica_name
from gong.node.types import Address, ReplicaId, ReplicaInfo
from gong.node.wire.messages import HardState, Introduction, PeerHello

_log = logger("peers")

_COMES = sometimes("a link to a replica begins that the file does not have to name")
_GUEST = sometimes("a replica is let in that this one has not heard of")
_GOES = sometimes("a link ends because a replica is no peer any more")


GUESTS_MAX: Final = 16
"""The limit on unknown replicas that are admitted. Each one costs an outbox and a link."""


@dataclass(slots=True)
class Peer:
    """One peer and its outgoing link."""

    info: ReplicaInfo
    outbox: PeerOutbox
    link: PeerLink
    version: VersionCheck
    life: trio.CancelScope
    is_guest: bool
    """Whether the peer is known only from its own hello."""


class Peers:
    """All other replicas that this one knows of. `run` owns the links."""

    def __init__(
        self,
        config: ClusterConfig,
        replica: ReplicaId,
        incarnation: int,
        random: Random,
        removed: Callable[[], tuple[ReplicaId, ...]] = tuple,
        *,
        on_gone: Callable[[ReplicaId, WrongPeer], None],
        hard_state: HardState | None = None,
        way_back: str = "",
        credentials: Credentials | None = None,
        guard: ClusterGuard | None = None,
    ) -> None:
        """`hard_state` holds the promises and votes that were recovered at this start.

        `way_back` tells the operator what to do if they are out of date. `removed` returns the
        known former members, which can never return.
        """
        self.later: Final = Later()
        """Schedules the artificial delays of peer and client connections. If any delays are
        configured, the owner of the links must run it.
        """
        self._config = config
        self._credentials = credentials
        self._guard = guard
        self._replica = replica
        self._incarnation = incarnation
        self._random = random
        self._settings = shared_settings(config)
        self.hard_state = hard_state
        self.way_back = way_back
        shard = config.replica(replica).shard
        self._named = {info.replica: info for info in config.group(shard)}
        self._elsewhere = {info.replica: info for info in config.acquaintances(replica)}
        self._all: dict[ReplicaId, Peer] = {}
        self._links: trio.Nursery | None = None
        self._removed: Callable[[], tuple[ReplicaId, ...]] = removed
        self.outboxes: dict[ReplicaId, PeerOutbox] = {}
        """The outboxes of the current peers. The dictionary is updated in place."""
        self.client_addresses: dict[ReplicaId, str] = {}
        """The client addresses of this shard's replicas, including this one, for redirects."""
        self._own = self._named[replica]
        self.client_addresses[replica] = self._own.client_address
        self._on_gone = on_gone
        """Called when a replica ceases to be a peer."""

    def __iter__(self) -> Iterator[Peer]:
        return iter(self._all.values())

    def turn_to(self, acquainted: Iterable[ReplicaInfo]) -> None:
        """Replace the set of peers. `acquainted` may include this replica. This never waits."""
        wanted = {info.replica: info for info in acquainted if info.replica != self._replica}
        wanted |= self._elsewhere
        removed = self._removed()
        for peer in list(self._all.values()):
            replica = peer.info.replica
            if replica in wanted:
                peer.is_guest = False
            elif replica in removed or not peer.is_guest:
                self._part_from(replica)
        for info in wanted.values():
            if info.replica not in self._all:
                self._meet(self._named.get(info.replica, info), is_guest=False)

    def admit(self, hello: PeerHello) -> str:
        """Return the reason for refusing the sender, or "". An unknown sender becomes a guest."""
        sender = hello.sender
        if sender in self._all:
            return ""
        if sender in self._removed():
            return f"replica {sender} was removed from this cluster; shut it down"
        guests = sum(peer.is_guest for peer in self._all.values())
        try:
            Address.parse(hello.peer_address)
            Address.parse(hello.client_address)
        except ValueError:
            return f"replica {sender} is not a peer of this replica"
        if sender == self._replica or guests >= GUESTS_MAX:
            return f"replica {sender} is not a peer of this replica"
        _GUEST.hit()
        info = ReplicaInfo(sender, hello.peer_address, hello.client_address)
        self._meet(self._named.get(sender, info), is_guest=True)
        return ""

    async def require_version(self, replica: ReplicaId) -> None:
        """Raise WrongPeer if a replica that has just been admitted is too old."""
        await self._all[replica].version.require()

    def send_to_shard(self, frame: bytes) -> None:
        """Send a frame to this shard's peers."""
        for replica, peer in self._all.items():
            if replica not in self._elsewhere:
                peer.outbox.put(frame)
                peer.outbox.flush()

    def is_linked(self, replica: ReplicaId) -> bool:
        """Whether the link to `replica` is open."""
        return replica in self._all and self._all[replica].link.is_connected

    def leave(self, replica: ReplicaId) -> None:
        """Note that `replica` has disconnected, and drop it if it is a guest."""
        if replica in self._all and self._all[replica].is_guest:
            self._part_from(replica)

    async def run(self) -> None:
        """Keep the links until cancelled."""
        async with trio.open_nursery() as links:
            self._links = links
            for peer in self._all.values():
                links.start_soon(self._keep, peer)
            try:
                await trio.sleep_forever()
            finally:
                self._links = None  # the driver outlives the links, and may still add a member

    def _meet(self, info: ReplicaInfo, *, is_guest: bool) -> None:
        if self._links is not None:
            _COMES.hit()
            _log.info("replica %s is now a peer, at %s", info.replica, info.peer_address)
        outbox = PeerOutbox(self._config.limits.peer_outbox_bytes_max)
        secured = None
        if self._credentials is not None:
            server = replica_name(info.replica)
            secured = partial(self._credentials.call, cluster=self._config.cluster, server=server)
        delay_s = self._config.delay_s(self._replica, info.replica)
        version = VersionCheck(info, self._config.cluster, self._credentials)
        link = PeerLink(
            hello=PeerHello(
                self._config.cluster,
                self._replica,
                info.replica,
                self._incarnation,
                self._own.peer_address,
                self._own.client_address,
            ),
            address=Address.parse(info.peer_address),
            outbox=outbox,
            random=self._random,
            introduce=lambda hello: Introduction(hello, self._settings, self.hard_state),
            way_back=self.way_back,
            guard=self._guard,
            version=version,
            secured=secured,
            slowed=partial(sent_late, delay_s=delay_s, later=self.later) if delay_s else None,
        )
        peer = Peer(info, outbox, link, version, trio.CancelScope(), is_guest)
        self._all[info.replica] = peer
        self.outboxes[info.replica] = outbox
        if info.replica not in self._elsewhere:
            self.client_addresses[info.replica] = info.client_address
        if self._links is not None:
            self._links.start_soon(self._keep, peer)

    def _part_from(self, replica: ReplicaId) -> None:
        _GOES.hit()
        _log.info("replica %s is no longer a peer", replica)
        peer = self._all.pop(replica)
        del self.outboxes[replica]
        self.client_addresses.pop(replica, None)
        peer.life.cancel()
        self._on_gone(
            replica, WrongPeer(f"replica {replica} is no longer a member of this cluster")
        )

    async def _keep(self, peer: Peer) -> None:
        with peer.life:
            await peer.link.run()
