"""A client that issues bursts of operations in a session, and opens a new one after a failure."""

from collections.abc import Callable, Mapping
from random import Random
from typing import Final

from gong.clients import ClientError, Handle, KvClient, RecordingSession, Rejected
from gong.harness.own_store.bursts import Bursts
from gong.harness.own_store.kv_workload import KvWorkload
from gong.harness.own_store.pacer import Pacer
from gong.history import Recorder
from gong.node.types import Address
from gong.node.wire.kv import Done, Mismatch, Operation

WINDOW: Final = 12
"""The maximum number of operations in flight: two bursts of the largest size."""

GOES_ON_SHARE: Final = 0.3
"""The share of bursts after which the client continues without waiting for the results."""

Count = Callable[[bool, bool], None]
"""Counts an operation. The arguments say whether it succeeded and whether its outcome is unknown.
"""


class SessionClient:
    """A client that uses one session at a time. Each session is a new process in the history."""

    def __init__(
        self,
        store: KvClient,
        recorder: Recorder,
        *,
        bursts: Bursts,
        workload: KvWorkload,
        pacer: Pacer,
        process: int,
        concurrency: int,
        random: Random,
        count: Count,
        node_names: Mapping[Address | None, str],
    ) -> None:
        self._store = store
        self._recorder = recorder
        self._bursts = bursts
        self._workload = workload
        self._pacer = pacer
        self._process = process
        self._concurrency = concurrency
        self._random = random
        self._count = count
        self._node_names = node_names
        self._waiting: list[tuple[Operation, Handle[Done | Mismatch]]] = []
        self.retries = 0
        """The number of operations that were resent, over all sessions."""

    async def run(self) -> None:
        """Issue bursts until the pacer has no more turns."""
        goes_on = True
        while goes_on:
            async with self._store.session(window=WINDOW) as session:
                recording = RecordingSession(
                    session, self._recorder, process=self._process, node_names=self._node_names
                )
                while goes_on and not session.is_over:
                    goes_on = await self._pacer.turn()
                    if goes_on:
                        await self._issue(recording)
                        if self._random.random() >= GOES_ON_SHARE:
                            await self._collect()
                await self._collect()
                self.retries += session.retries
            self._process += self._concurrency

    async def _issue(self, recording: RecordingSession) -> None:
        """Issue the operations of one burst, stopping early if the session has ended."""
        for operation in self._bursts.next():
            await recording.session.wait_room()
            try:
                self._waiting.append((operation, recording.issue(operation)))
            except Rejected:
                return  # the session has ended, so this operation was never issued

    async def _collect(self) -> None:
        """Wait for all results."""
        waiting, self._waiting = self._waiting, []
        for operation, handle in waiting:
            try:
                result = await handle
            except ClientError as error:
                self._count(False, not isinstance(error, Rejected))
            else:
                self._count(True, False)
                if isinstance(result, Done):
                    self._workload.done(operation, result)
