"""Quorums: sets of replicas of which any two intersect. gong uses majorities."""

from collections.abc import Sequence

from gong.node.types import ReplicaId, majority


class Tally:
    """Counts each member's vote once, however often the network delivers it.

    Votes from non-members are ignored, so that any two quorums intersect.
    """

    __slots__ = ("_voters", "members", "size")

    def __init__(self, members: Sequence[ReplicaId]) -> None:
        self.members = members
        """The replicas whose votes count."""
        self.size = majority(members)
        """The number of votes that form a quorum."""
        self._voters: dict[ReplicaId, None] = {}

    def add(self, voter: ReplicaId) -> None:
        """Count `voter`, once, if it is a member."""
        if voter in self.members:
            self._voters[voter] = None

    def has(self, voter: ReplicaId) -> bool:
        """Whether `voter` has voted."""
        return voter in self._voters

    @property
    def count(self) -> int:
        """How many members voted."""
        return len(self._voters)

    @property
    def is_reached(self) -> bool:
        """Whether a quorum has voted."""
        return len(self._voters) >= self.size
