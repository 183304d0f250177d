"""Queries: ask a majority for the highest slot they voted in, and answer once it is executed.

A client can observe a write only after a majority has voted for it. At least one member of any
majority therefore reports that slot or a later one.
"""

from gong.node.core.quorum_reads import Numbers, QuorumRead, QuorumReads
from gong.node.core.spaxos.context import Context


class Reading(QuorumReads):
    """The queries in progress at one replica."""

    def __init__(self, context: Context) -> None:
        super().__init__(context, quorum=context.majority)
        self._log = context.log

    def known(self, request: QuorumRead) -> Numbers:
        """The highest slot in which this replica has voted."""
        return (self._log.accepted_upto,)

    def is_executed(self, numbers: Numbers) -> bool:
        """Whether all slots up to the given one have been handed out for execution."""
        return numbers[0] <= self._log.chosen_upto
