"""Group operations by the client that issued them, in issue order.

The *issuer* of an operation is its session if it has `session` and `seq`, and otherwise its
process. A session issues operations in `seq` order and may have several in flight. A process issues
them in invocation order, and at equal times in the order of their returns. It usually waits for each
response, but in some histories the operations of one process overlap.

`a` precedes `b` in issue order if the same issuer issued `a` first, with one exception: an
operation with unknown outcome issued by a process (not a session) may take effect after any later
operation of that process. gong's own clients retire such a process, so the exception matters only
for histories from other tools. Without it, a linearizable history of sequential processes might not
be sequentially consistent.
"""

from collections.abc import Hashable, Iterable
from itertools import groupby

from msgspec import Struct

lazy from gong.checker.limits import watched
lazy from gong.checker.values import show, token
lazy from gong.history import Operation


class Chain(Struct, frozen=True):
    """The operations of one issuer in issue order, including failed operations."""

    name: str
    """The name shown in messages, such as `session 7` or `process 3`."""
    is_session: bool
    operations: list[Operation]


def chains(operations: Iterable[Operation]) -> list[Chain]:
    """Return one chain per issuer, sorted by the issuer's first invocation."""
    issuers: dict[Hashable, list[Operation]] = {}
    for operation in watched(operations):
        is_session, name = issuer(operation)
        issuers.setdefault((is_session, token(name)), []).append(operation)
    found = []
    for (is_session, _), issued in issuers.items():  # type: ignore[misc]  # keys are pairs
        issued.sort(key=_by_seq if is_session else _by_call)
        if not is_session:
            order_ties(issued)
        _, name = issuer(issued[0])
        noun = "session" if is_session else "process"
        found.append(Chain(f"{noun} {show(name)}", is_session, issued))
    found.sort(key=lambda chain: min(operation.call for operation in chain.operations))
    return found


def order_ties(issued: list[Operation]) -> None:
    """Order the calls that a process has made within one tick by their returns. They are sorted by rank."""
    known = [at for at, operation in enumerate(issued) if operation.return_ is not None]
    for _, group in groupby(known, key=lambda at: issued[at].call_time):
        places = list(group)
        if len(places) > 1:
            tied = sorted((issued[at] for at in places), key=lambda one: one.return_ or 0)
            for at, operation in zip(places, tied, strict=True):
                issued[at] = operation


def issuer(operation: Operation) -> tuple[bool, int | str]:
    """Return whether a session issued the operation, and the ID of the session or process."""
    if operation.session is not None and operation.seq is not None:
        return True, operation.session
    return False, operation.process


def _by_seq(operation: Operation) -> tuple[int, int]:
    assert operation.seq is not None
    return operation.seq, operation.call


def _by_call(operation: Operation) -> int:
    return operation.call
