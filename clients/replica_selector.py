"""Choose the replica that a client contacts next: the leader if known, otherwise each in turn."""

from collections.abc import Sequence
from random import Random

from gong.clients.reachability import Reachability
from gong.node.types import Address


class ReplicaSelector:
    """The replicas that one client knows, and the one that it currently sends requests to."""

    def __init__(self, replicas: Sequence[Address], random: Random) -> None:
        self._replicas = list(replicas)
        self._next = random.randrange(len(self._replicas)) if self._replicas else 0
        self._reach = Reachability()
        self.is_forwarding = False
        """Whether the current replica forwards requests to a leader that this client cannot reach."""

    def __len__(self) -> int:
        return len(self._replicas)

    @property
    def current(self) -> Address:
        """The replica that the client is using, or should try next."""
        return self._replicas[self._next % len(self._replicas)]

    def learn(self, replica: Address, *, leads: bool = False) -> None:
        """Add a replica if it is new, and switch to it if it is the leader."""
        if replica not in self._replicas:
            self._replicas.append(replica)
        if leads:
            self._next = self._replicas.index(replica)

    def keep_only(self, replicas: Sequence[Address]) -> None:
        """Replace the known replicas. The current one stays current if it is among them."""
        current, self._replicas = self.current, list(dict.fromkeys(replicas))
        if current in self._replicas:
            self._next = self._replicas.index(current)

    def note(self, address: Address, *, since: float, is_reached: bool) -> None:
        """Record the result of a connection attempt that began at `since`."""
        self._reach.note(address, since=since, is_reached=is_reached)

    def try_next(self) -> None:
        """Move on to the next replica."""
        self._next += 1

    def switch_to(self, leader: Address | None) -> None:
        """Switch to the leader that the current replica named, or else to the next replica.

        If the leader is unreachable from this client, have a follower forward the requests.
        """
        if leader is not None and self._reach.is_unreachable(leader):
            self._next += self.is_forwarding  # this follower cannot reach the leader either
            self.is_forwarding = True
            return
        self.is_forwarding = False
        if leader is None:
            self.try_next()
        else:
            self.learn(leader, leads=True)
