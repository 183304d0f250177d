"""The state that the components of a replica share in a leaderless protocol."""

from dataclasses import dataclass
from random import Random
from typing import Any, Final

from gong.node.core.ballot import NO_BALLOT
from gong.node.core.interface import LeaderHint
from gong.node.core.outbox import Outbox
from gong.node.core.settings import Settings
from gong.node.core.timeouts import CoordinatorTimeout, RetryTimer
from gong.node.types import ReplicaId, Role, majority

NOBODY_LEADS: Final = LeaderHint(Role.EQUAL, NO_BALLOT, None)


@dataclass(slots=True, kw_only=True)
class GroupContext:
    """A replica's identity, fellow members, settings, outbox and current tick."""

    me: Final[ReplicaId]
    members: Final[tuple[ReplicaId, ...]]
    """The members in ascending order. A member's index here is its row."""
    settings: Final[Settings]
    random: Final[Random]
    outbox: Final[Outbox[Any, object]]
    timeout: Final[CoordinatorTimeout]
    now: int = 0
    """The current tick."""
    is_rejoining: bool = False
    """Whether this replica lost its disk and must not vote yet."""

    @property
    def row(self) -> int:
        """The row of this replica."""
        return self.members.index(self.me)

    @property
    def majority(self) -> int:
        """The number of members that form a majority."""
        return majority(self.members)

    def broadcast(self, message: object) -> None:
        """Send all peers a message that does not depend on any unpersisted record."""
        for member in self.members:
            if member != self.me:
                self.outbox.send(member, message)

    def broadcast_after_persist(self, message: object) -> None:
        """Send all peers a message once the records so far are durable."""
        for member in self.members:
            if member != self.me:
                self.outbox.send_after_persist(member, message)

    def retry_timer(self) -> RetryTimer:
        """Start a retry timer for a request that is sent now. Each retry costs another fsync."""
        return RetryTimer(self.now, max(self.settings.heartbeat_ticks, self.timeout.ticks // 2))
