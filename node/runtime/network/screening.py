"""Inspect a request before it is accepted: whether its key belongs here, and what it will cost.

A refusal here never reaches the log, so replicas of any version execute a journal in the same way.
"""

from typing import cast

from gong.node.config import ClusterConfig
from gong.node.shards import misdirection
from gong.node.state_machine.interface import KeyedStateMachine
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.types import Query, ReplicaId
from gong.node.wire.messages import Request


class Screen:
    """Inspects the requests of one replica's clients, without changing the state."""

    def __init__(
        self, config: ClusterConfig, replica: ReplicaId, machine: SessionedStateMachine
    ) -> None:
        self._shard = config.replica(replica).shard
        self._shards = len(config.shards)
        self.own = machine.screen
        """The application's own screen, which replaces the methods below."""
        self._operation_in = machine.operation_in
        self._application = cast("KeyedStateMachine", machine.application)

    def operation_of(self, request: Request | Query) -> bytes:
        """Return the bytes that the application would receive."""
        return self._operation_in(request.body) if type(request) is Request else request.body

    def misdirection(self, operation: bytes) -> str:
        """Return why the operation belongs to another shard, or an empty string."""
        if self._shards == 1:
            return ""
        touched = self._application.touches(operation)
        return "" if touched is None else misdirection(touched[0], self._shard, self._shards)

    def response_bytes(self, operation: bytes, ahead_bytes: int = 0) -> int:
        """Estimate the size of the response, if a command of `ahead_bytes` may come first."""
        return self._application.response_bytes(operation, ahead_bytes)
