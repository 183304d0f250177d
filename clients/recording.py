"""Clients and sessions that record their requests and responses in a history.

    result                                      recorded as
    executed                                    ok, with the result
    a cas that found a different value          fail, "mismatch": it counts as an observation
    Rejected                                    fail: certainly not executed
    Indeterminate, or cancelled while waiting   info: unknown; the process is retired

After an unknown outcome, the client continues under a new process number. The old operation may
still take effect concurrently with later ones, which a sequential process does not allow.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import assert_never

from msgspec import UNSET, UnsetType

from gong.clients.errors import Indeterminate, Rejected
from gong.clients.handle import Handle
from gong.clients.kv import KvClient, KvSession
from gong.history import MISMATCH, Invocation, Recorder
from gong.history.event import Stamp, Value
from gong.node.types import Address
from gong.node.wire.kv import Append, Cas, Delete, Done, Get, Mismatch, Operation, Put


class RecordingClient:
    """One sequential client of the key-value store, under one process number at a time."""

    def __init__(
        self,
        client: KvClient,
        recorder: Recorder,
        *,
        process: int,
        concurrency: int,
        served_by: Callable[[str], str | None] = lambda _key: None,
    ) -> None:
        """`concurrency` is the number of clients. Stepping by it keeps process numbers distinct.

        `served_by` names the node that has just returned the result for a key.
        """
        assert 0 <= process < concurrency
        self._client = client
        self._recorder = recorder
        self._concurrency = concurrency
        self._served_by = served_by
        self.process = process
        """The process number for the next operation."""

    async def perform(self, operation: Operation) -> Done | Mismatch | None:
        """Execute and record an operation. Return None if it failed or its outcome is unknown.

        The invocation is recorded before anything is sent, and the response as soon as it arrives.
        """
        invocation = record_invocation(self._recorder, self.process, operation)
        try:
            result = await self._client.perform(operation)
        except Rejected as why:
            self._recorder.fail(invocation, str(why))
            return None
        except Indeterminate as why:
            self._abandon(invocation, str(why))
            return None
        except BaseException as error:
            # After a cancellation or a bug, the request may still have been sent.
            self._abandon(invocation, type(error).__name__)
            raise
        record_result(
            self._recorder, invocation, operation, result, node=self._served_by(operation.key)
        )
        return result

    def _abandon(self, invocation: Invocation, why: str) -> None:
        self._recorder.info(invocation, why)
        self.process += self._concurrency


class RecordingSession:
    """A session that records each operation when it is issued and when its outcome is delivered.

    The history therefore shows what the application can know: responses in issue order. A process
    number stands for one session, so a new session needs a new number.
    """

    def __init__(
        self,
        session: KvSession,
        recorder: Recorder,
        *,
        process: int,
        node_names: Mapping[Address | None, str] | None = None,
    ) -> None:
        """`node_names` are the names under which the replicas that respond are recorded."""
        self.session = session
        self._node_names = node_names or {}
        self._recorder = recorder
        self._process = process

    def issue(self, operation: Operation) -> Handle[Done | Mismatch]:
        """Issue and record an operation. If the session is over or full, raise and record nothing."""
        session = self.session
        session.check_may_issue()
        invocation = record_invocation(
            self._recorder,
            self._process,
            operation,
            session=self._process,
            seq=session.next_seq,
        )
        try:
            return session.issue(operation, partial(self._record, invocation, operation))
        except Rejected as why:
            self._recorder.fail(invocation, str(why))
            raise

    def _record(
        self, invocation: Invocation, operation: Operation, handle: Handle[Done | Mismatch]
    ) -> None:
        try:
            result = handle.result()
        except Rejected as why:
            self._recorder.fail(invocation, str(why))
        except Indeterminate as why:
            self._recorder.info(invocation, str(why))
        else:
            stamp = None if handle.stamp is None else (handle.shard, handle.stamp)
            node = self._node_names.get(handle.responder)
            record_result(self._recorder, invocation, operation, result, stamp, node=node)


def record_invocation(
    recorder: Recorder,
    process: int,
    operation: Operation,
    *,
    session: int | None = None,
    seq: int | None = None,
) -> Invocation:
    """Record that an operation of the store is about to be sent."""
    value: Value | UnsetType
    match operation:
        case Get():
            f, value = "get", UNSET
        case Put(_, text):
            f, value = "put", text
        case Cas(_, old, new):
            f, value = "cas", [old, new]
        case Delete():
            f, value = "delete", UNSET
        case Append(_, text):
            f, value = "append", text
        case _:
            assert_never(operation)
    return recorder.invoke(process, f, value, key=operation.key, session=session, seq=seq)


def record_result(
    recorder: Recorder,
    invocation: Invocation,
    operation: Operation,
    result: Done | Mismatch,
    stamp: Stamp | None = None,
    *,
    node: str | None = None,
) -> None:
    """Record the result of an operation of the store."""
    if isinstance(result, Mismatch):
        recorder.fail(invocation, MISMATCH, node=node, stamp=stamp)
    elif isinstance(operation, Get):
        recorder.ok(invocation, result.value, node=node, stamp=stamp)
    else:
        recorder.ok(invocation, invocation.value, node=node, stamp=stamp)
