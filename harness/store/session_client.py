"""A client that issues bursts of operations in a session, and opens a new one after a failure."""

from collections.abc import Callable, Mapping, Sequence
from random import Random
from typing import Final

import trio

from gong.clients import ClientError, Handle, KvClient, RecordingSession, Rejected
from gong.harness.store.bursts import BURST
from gong.harness.store.requests import operation_of
from gong.harness.workloads import Request
from gong.history import Info, Ok, Recorder, Response
from gong.node.types import Address
from gong.node.wire.kv import Append, Cas, Delete, Done, Mismatch, Operation, Put

WINDOW: Final = 12
"""The maximum number of operations in flight: two bursts of the largest size."""

CONTINUING_SHARE: Final = 0.3
"""The share of bursts after which the client continues without waiting for the results."""


class SessionClient:
    """A client that uses one session at a time. Each session is a new process in the history."""

    def __init__(
        self,
        store: KvClient,
        recorder: Recorder,
        *,
        process: int,
        concurrency: int,
        random: Random,
        count: Callable[..., None],
        node_names: Mapping[Address | None, str],
    ) -> None:
        """`count` is the run's `Progress.count`, and is called for each operation that ends."""
        self._store = store
        self._recorder = recorder
        self._process = process
        self._concurrency = concurrency
        self._random = random
        self._count = count
        self._node_names = node_names
        self._waiting: list[tuple[Operation, Handle[Done | Mismatch]]] = []
        self._to_session, self._bursts = trio.open_memory_channel[Sequence[Operation]](1)
        self._to_load, self._seen = trio.open_memory_channel[dict[str, str | None]](1)
        self.retries = 0
        """The number of operations that were resent, over all sessions."""

    async def perform(self, request: Request) -> Response:
        """Have `run` issue a burst or one operation. Return when the client is ready for more."""
        process, f, key = self._process, request.f, request.key
        if f == BURST:
            await self._to_session.send(request.value)
            return Ok(process=process, f=f, value=await self._seen.receive())
        await self._to_session.send([operation_of(request)])
        seen = await self._seen.receive()
        return (
            Ok(process=process, f=f, value=seen[key]) if key in seen else Info(process=process, f=f)
        )

    def close(self) -> None:
        """Let `run` return once the operations in flight have ended."""
        self._to_session.close()

    async def run(self) -> None:
        """Issue the bursts that `perform` receives, until `close` is called."""
        is_open = True
        while is_open:
            async with self._store.session(window=WINDOW) as session:
                recording = RecordingSession(
                    session, self._recorder, process=self._process, node_names=self._node_names
                )
                async for burst in self._bursts:
                    await self._issue(recording, burst)
                    continues = len(burst) > 1 and self._random.random() < CONTINUING_SHARE
                    continues &= not session.is_over
                    self._to_load.send_nowait({} if continues else await self._collect())
                    if session.is_over:
                        break
                else:
                    is_open = False
                    await self._collect()
                self.retries += session.retries
            self._process += self._concurrency

    async def _issue(self, recording: RecordingSession, burst: Sequence[Operation]) -> None:
        """Issue the operations of one burst, stopping early if the session has ended."""
        for operation in burst:
            await recording.session.wait_room()
            try:
                self._waiting.append((operation, recording.issue(operation)))
            except Rejected:
                return  # the session has ended, so this operation was never issued

    async def _collect(self) -> dict[str, str | None]:
        """Wait for all results, and return the last value that was seen for each key."""
        waiting, self._waiting = self._waiting, []
        seen: dict[str, str | None] = {}
        for operation, handle in waiting:
            try:
                result = await handle
            except ClientError as error:
                self._count(False, not isinstance(error, Rejected))
                continue
            match operation, result:
                case (Put(key, value) | Cas(key, _, value), Done()):
                    self._count(True, False)
                    seen[key] = value
                case (Append(key) | Delete(key), Done()):
                    self._count(True, False)
                    seen[key] = None  # no cas follows on such a key, so its value is not needed
                case _:
                    self._count(True, False, is_read=True)
                    if isinstance(result, Done):
                        seen[operation.key] = result.value
        return seen
