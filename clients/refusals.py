"""Interpret the responses of replicas that did not execute a request, alike for all clients."""

from gong.clients import errors
from gong.node.shards import WRONG_SHARD
from gong.node.types import OPEN_SESSION
from gong.node.wire.messages import (
    NO_SPACE,
    Expired,
    Interrupted,
    NotExecuted,
    Overloaded,
    TooLarge,
)

Refusal = NotExecuted | Overloaded | TooLarge | Expired | Interrupted
"""This attempt had no effect, unless the refusal is `Interrupted`, or is `Expired` from an older
replica of a protocol without a leader. An earlier attempt may have had an effect.
"""


def is_final(refusal: Refusal) -> bool:
    """Whether every retry in the same session would be refused too."""
    match refusal:
        case TooLarge():
            return True
        case Expired():
            return refusal.number != OPEN_SESSION  # otherwise there is no room for a session yet
        case NotExecuted():
            return refusal.reason.startswith(WRONG_SHARD)
        case _:
            return False


def problem_of(refusal: Refusal, body: bytes) -> str:
    """Describe the refusal of a request with this body."""
    match refusal:
        case TooLarge():
            return too_large(body, refusal.bytes_max)
        case Expired() if refusal.number == OPEN_SESSION:
            return "the cluster has no room for another session"
        case Expired():
            return "the cluster has forgotten this session"
        case Interrupted():
            return "the leader stepped down"
        case _:
            return f"refused: {refusal.reason}"


def too_large(body: bytes, bytes_max: int) -> str:
    """Describe a request that exceeds a size limit."""
    return f"the command has {len(body)} bytes, but at most {bytes_max} are allowed"


def last_overload(before: Overloaded | None, refusal: Refusal) -> Overloaded | None:
    """Return the overload that explains why a request is waiting, after one more refusal."""
    if isinstance(refusal, Overloaded):
        return refusal
    # A redirect to the leader with the full disk must not hide the real problem.
    is_redirect = isinstance(refusal, NotExecuted) and not is_final(refusal)
    return before if is_redirect and rejection_for(before) is errors.NoSpace else None


def rejection_for(overload: Overloaded | None) -> type[errors.Rejected]:
    """Return the error for a request that was certainly not executed by its deadline."""
    if overload is None:
        return errors.Rejected
    return errors.NoSpace if overload.reason.startswith(NO_SPACE) else errors.Overloaded
