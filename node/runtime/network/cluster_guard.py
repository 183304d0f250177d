"""Compare cluster ids on a replica's connections, and migrate a cluster that has no id.

   link ── Affiliation, Introduction ──▶ peer port     both ends call `meet` before any message
        ◀── Affiliation, again when it changes ──      of the protocol is sent or accepted

`gong.node.runtime.cluster_id` has the rules.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import fields, replace
from functools import partial
from typing import Final

import trio

from gong.node.config import ClusterConfig
from gong.node.core.interface import Status
from gong.node.errors import ClusterMismatch, NoSpace, WrongPeer
from gong.node.marks import sometimes
from gong.node.runtime.cluster_id import (
    belongs_to,
    client_refusal,
    date_s,
    describe,
    is_blank,
    learned,
    may_link,
    new_cluster_id,
    preferred,
    refusal,
)
from gong.node.runtime.logs import logger
from gong.node.runtime.network.connection import Connection
from gong.node.runtime.persistence.cluster_file import ClusterFile, Stored
from gong.node.types import ReplicaId, Role
from gong.node.wire.messages import Affiliation, RecentAffiliation

_log = logger("cluster")

_REFUSED = sometimes("a replica of another cluster is refused")
_MIGRATED = sometimes("a cluster without an id gets one")

CHECK_EVERY_S: Final = 0.25
"""How often a replica without an id checks whether the migration can finish."""

_RETRY_S: Final = 5.0
"""Between attempts to write the file while the disk is full."""


class ClusterGuard:
    """Owns the cluster id of one replica while it runs. `run` is its task."""

    def __init__(self, config: ClusterConfig, file: ClusterFile) -> None:
        self._file = file
        self._shard = file.affiliation.shard
        self._shards = {member.id: member.shard for member in config.replicas}
        self._tokens: dict[ReplicaId, int] = {}
        """The tokens of the unidentified peers of this shard."""
        self._listeners: dict[Connection, ReplicaId | None] = {}
        self._lock = trio.Lock()
        self._thread = trio.CapacityLimiter(1)
        self._is_unsaved = trio.Event()

    def affiliation(self, peer: ReplicaId | None = None) -> Affiliation:
        """What this replica tells `peer`, or a client."""
        expects = self._file.stored.other_shards.get(self._shard_of(peer))
        return replace(self._file.affiliation, expects=expects)

    @contextmanager
    def announcing(self, connection: Connection, peer: ReplicaId | None = None) -> Iterator[None]:
        """Send the affiliation now and whenever it changes, if the other side can read it."""
        if connection.reads_affiliations:
            self._announce(connection, peer)
            self._listeners[connection] = peer
        try:
            yield
        finally:
            self._listeners.pop(connection, None)

    def _announce(self, connection: Connection, peer: ReplicaId | None) -> None:
        ours = self.affiliation(peer)
        if peer is not None and connection.is_recent_peer:
            ours = RecentAffiliation(*(getattr(ours, field.name) for field in fields(ours)))
        connection.post(ours)

    def check_client(self, expected: Affiliation) -> None:
        """Raise WireError unless this replica is of the cluster that a client has used so far."""
        ours = self.affiliation()
        if is_blank(ours):
            raise WrongPeer(f"replica {ours.replica} has not learned its cluster id yet")
        if not belongs_to(expected.cluster_id, ours):
            raise ClusterMismatch(client_refusal(ours, expected))

    async def meet(self, peer: ReplicaId, theirs: Affiliation) -> None:
        """Check a peer's cluster id, and store any id or token learned from it.

        Raises ClusterMismatch for another cluster, WrongPeer if that cannot be decided yet, and
        StorageError.
        """
        async with self._lock:
            ours, shard = self.affiliation(peer), self._shard_of(peer)
            blank = is_blank(ours), is_blank(theirs)
            if all(blank) or (any(blank) and shard != self._shard):
                waiting = ours.replica if blank[0] else peer
                raise WrongPeer(f"replica {waiting} has not learned its cluster id yet")
            self._tokens.pop(peer, None)
            if not may_link(ours, theirs, shard=shard):
                _REFUSED.hit()
                raise ClusterMismatch(refusal(ours, theirs))
            if theirs.token and shard == self._shard:
                self._tokens[peer] = theirs.token
            if (stored := self._after_meeting(ours, theirs, shard)) != self._file.stored:
                try:
                    await self._save(stored, may_wait=not blank[0])
                except NoSpace as error:
                    raise WrongPeer(str(error)) from error

    def _after_meeting(self, ours: Affiliation, theirs: Affiliation, shard: int) -> Stored:
        stored = self._file.stored
        if shard == self._shard:
            known = learned(ours, theirs)
            return replace(stored, cluster_id=known.cluster_id, token=known.token)
        if theirs.cluster_id is None:
            return stored
        other = preferred(ours.expects, theirs.cluster_id)
        return replace(stored, other_shards=stored.other_shards | {shard: other})

    async def run(
        self,
        status: Callable[[], Status],
        first_members: tuple[ReplicaId, ...],
        is_linked: Callable[[ReplicaId], bool],
    ) -> None:
        """Give the cluster an id if it has none, and write the file once a full disk has space.

        `first_members` count where the core has no configuration.
        """
        before = None
        while self._file.stored.cluster_id is None:
            await trio.sleep(CHECK_EVERY_S)
            async with self._lock:
                tokens = self._all_tokens(status(), first_members, is_linked)
                # Twice in a row: a new leader may still be recovering a change of members.
                if tokens is not None and tokens == before:
                    _MIGRATED.hit()
                    cluster_id = new_cluster_id(tokens, now_s=date_s(), is_migrated=True)
                    await self._save(replace(self._file.stored, cluster_id=cluster_id))
                before = tokens
        while True:
            if self._file.is_saved:
                self._is_unsaved = trio.Event()
                await self._is_unsaved.wait()
            await trio.sleep(_RETRY_S)
            async with self._lock:
                await self._save(self._file.stored)

    def _all_tokens(
        self,
        status: Status,
        first_members: tuple[ReplicaId, ...],
        is_linked: Callable[[ReplicaId], bool],
    ) -> list[int] | None:
        """The tokens of all members and then of other peers; None if the id cannot be made now."""
        stored = self._file.stored
        # A follower may not know all members, and a member that is left out would be refused.
        knows_members = status.role in (Role.LEADER, Role.EQUAL) and status.is_settled
        if stored.cluster_id is not None or not stored.token or not knows_members:
            return None
        tokens = {peer: token for peer, token in self._tokens.items() if is_linked(peer)}
        tokens[status.replica] = stored.token
        members = status.configuration.members or first_members
        if any(member not in tokens for member in members):
            return None
        return [tokens[peer] for peer in sorted(tokens, key=lambda p: (p not in members, p))]

    async def _save(self, stored: Stored, *, may_wait: bool = True) -> None:
        before = self._file.stored
        save = partial(self._file.save, stored, may_wait=may_wait)
        await trio.to_thread.run_sync(save, limiter=self._thread)
        if not self._file.is_saved:
            self._is_unsaved.set()
        if (before.cluster_id, before.token) == (stored.cluster_id, stored.token):
            return
        for connection, peer in self._listeners.items():
            self._announce(connection, peer)
        if stored.cluster_id and stored.cluster_id.text != (
            before.cluster_id and before.cluster_id.text
        ):
            _log.info("the cluster id is known now: %s", describe(self.affiliation()))

    def _shard_of(self, peer: ReplicaId | None) -> int:
        """A replica that the configuration does not name was added to this shard."""
        return self._shard if peer is None else self._shards.get(peer, self._shard)
