"""Decide which requests of processes that are not members may reach the log or the object.

    client ── Request | Query ──▶ leader's client port ── screen ──▶ core ──▶ machine ──▶ client

Such a process is an ordinary client of the runtime, with a session of its own. Only the leader serves
it. Invariant: every body that passes is a call of a public method that all members can execute, since
a member cannot skip an entry of the log.
"""

from gong.node.errors import Diverged
from gong.node.replicated.host import Host
from gong.node.replicated.machine import CHECKPOINT
from gong.node.types import OPEN_SESSION, Query, ReplicaId
from gong.node.wire.messages import Answer, Executed, NotExecuted, Request


def screen(host: Host, request: Request | Query) -> Answer | None:
    """Return the response to a request that must not go to the core, or else None."""
    try:
        reason = _obstacle(host, request)
    except Diverged as error:
        if request.body:  # the client raises what a member would raise
            return Executed(request.client, request.number, host.calls.raised(error))
        reason = str(error)
    if not reason:
        return None
    leader = None if host.leader is None else ReplicaId(host.leader)
    address = None if host.replica is None else host.replica.replies.address(leader)
    return NotExecuted(request.client, request.number, reason, leader, address)


def _obstacle(host: Host, request: Request | Query) -> str:
    """Return why this attempt is refused, or an empty string. Raises Diverged.

    The client repeats it until its time is up, because an election or a deployment may end by then.
    """
    if host.token is None:
        return "this member does not lead"
    if problem := host.why_not_current():
        return f"the leader is not ready: {problem}"
    if request.client == CHECKPOINT.client:
        return f"the session {request.client} is reserved for the members"
    is_read = type(request) is Query
    if not is_read and request.number == OPEN_SESSION:
        return "a request that opens a session must be empty" if request.body else ""
    host.check_is_usable()
    if is_read and not request.body:
        return ""  # a backup asks whether the object is up to date
    if reason := host.state.obstacle(request.body, is_read=is_read):
        return f"this cluster replicates a Python object, which cannot take the request: {reason}"
    return ""
