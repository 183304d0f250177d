"""Ballots: totally ordered proposal numbers. Two replicas never use the same ballot."""

from typing import Final, NamedTuple

from gong.node.types import ReplicaId


class Ballot(NamedTuple):
    """`(round, replica)`, compared in that order: the replica breaks ties between rounds."""

    round: int
    replica: ReplicaId

    def __str__(self) -> str:
        return f"{self.round}.{self.replica}"

    def next_for(self, replica: ReplicaId) -> Ballot:
        """The smallest ballot of `replica` in a round above this one."""
        return Ballot(self.round + 1, replica)


NO_BALLOT: Final = Ballot(0, ReplicaId(0))
"""Lower than every real ballot. It means that nothing has been promised or accepted."""
