"""Report whether a replica is alive and whether it is ready, for load balancers and supervisors.

A follower is ready, because it redirects clients to the leader. A replica that cannot count towards
a quorum is not ready. A rolling restart that waits for each replica to be ready therefore never
stops too many. Neither is a replica ready while it catches up, because it could not take over.
"""

from collections.abc import Callable
from typing import Any, Final

import msgspec

from gong.node.core.interface import Status
from gong.node.runtime.logs import Sparingly, logger
from gong.node.types import ReplicaId, Role
from gong.node.wire.messages import ConditionReply

_log = logger("replica")

COMPLAIN_TICKS: Final = 500
"""Ticks before a slow rejoin is logged. Most replicas that lost their disks recover sooner."""


def obstacle(status: Status, condition: ConditionReply, *, linked: int, group: int) -> str:
    """Return the reason why a replica is not ready, or an empty string if it is ready.

    `linked` is the number of replicas in its shard to which it has a link, and `group` is the size
    of the shard.
    """
    reasons = [_obstacle_to_voting(status, linked=linked, group=group)]
    if condition.is_disk_full or condition.lag:
        reasons += condition.problems
    return "; ".join(reason for reason in reasons if reason)


def _obstacle_to_voting(status: Status, *, linked: int, group: int) -> str:
    if status.is_rejoining:
        return (
            status.change
            or "it lost its disk, and must recover from the other replicas before it votes again"
        )
    if status.configuration.replicas and status.replica not in status.configuration.members:
        return "it is not a member of the cluster"
    if status.role is Role.EQUAL:
        heard = linked + 1
        return (
            ""
            if 2 * heard > group
            else f"it reaches {heard} of {group} replicas, which is not a majority"
        )
    if status.leader is None:
        return status.change or "it knows of no leader"
    return ""


def told(
    replica: ReplicaId, reason: str, *, asks_whether_ready: bool, has_diverged: bool = False
) -> tuple[int, bytes]:
    """Return a probe's status code and body. Only /ready can fail, so nothing is restarted."""
    answer: dict[str, Any] = {"replica": replica, "alive": True}
    if has_diverged:
        answer["diverged"] = reason
    if asks_whether_ready:
        answer |= {"ready": not reason, "reason": reason or None}
    code = 503 if asks_whether_ready and reason else 200
    return code, msgspec.json.encode(answer) + b"\n"


class Complaints:
    """Logs what a replica that lost its disk is waiting for."""

    def __init__(self, replica: ReplicaId, status: Callable[[], Status]) -> None:
        self._replica = replica
        self._status = status
        self._ticks = 0
        self._sparingly = Sparingly()

    def on_tick(self) -> None:
        """Count a tick, and periodically log the state of an unfinished rejoin."""
        self._ticks += 1
        if self._ticks % COMPLAIN_TICKS == 0 and (status := self._status()).is_rejoining:
            self._sparingly.log(_log, "replica %s does not vote: %s", self._replica, status.change)
