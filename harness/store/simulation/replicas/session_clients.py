"""Clients that run real sessions with many operations in flight, and record their history.

    think ─▶ some operations, issued as soon as the window has room ─▶ results, in issue order

A session ends after a failed or unknown operation, and a new one begins. In half of their
incarnations, clients continue while operations are in flight. A restless client opens a new session
for each burst. Read-only clients may have no session, and then use queries.
"""

from collections import deque
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from itertools import count
from typing import Final

from gong.clients import Client, KvClient, RecordingClient, RecordingSession, open_client
from gong.clients.errors import ClientError
from gong.clients.handle import Handle, nobody
from gong.clients.kv import KvSession, Told
from gong.clients.ordered import OrderedSession
from gong.clients.shards import shard_of
from gong.harness.simulation.programs import Life
from gong.harness.simulation.programs.draws import MILLION, Stream, StreamRandom
from gong.harness.simulation.programs.rates import SECOND
from gong.harness.store.simulation.judging.orders import Tag
from gong.harness.store.simulation.replicas.cluster import Cluster
from gong.harness.store.simulation.replicas.configuration import CLUSTER
from gong.harness.store.simulation.replicas.simulated_clients import BOUND_S, SimulatedClients
from gong.harness.store.simulation.tagged import with_tag
from gong.harness.store.simulation.worlds.batches import BatchWorkload
from gong.harness.store.simulation.worlds.world import FIRST_CLIENT, World
from gong.node.types import Address
from gong.node.wire.kv import Done, Mismatch, Operation, decode_result, encode_operation

Learn = Callable[[Operation, Done | Mismatch], None]


class TaggedSession(KvSession):
    """A session whose operations carry its name and their numbers into the application."""

    def __init__(self, session: OrderedSession, name: int, learn: Learn) -> None:
        """`learn` is called with each result."""
        super().__init__(session)
        self._name = name
        self._learn = learn

    def issue(
        self, operation: Operation, told: Told[Done | Mismatch] = nobody
    ) -> Handle[Done | Mismatch]:
        """Issue a tagged operation, like `KvSession.issue`."""

        def on_completion(handle: Handle[Done | Mismatch]) -> None:
            told(handle)
            if has_result(handle):
                self._learn(operation, handle.result())

        body = with_tag((self._name, self.next_seq), encode_operation(operation))
        return self._session.issue(operation.key, body, _result, on_completion)


class TaggedReader(KvClient):
    """A client whose queries carry a tag."""

    def __init__(self, client: Client, tag: Callable[[], Tag]) -> None:
        super().__init__(client)
        self._tag = tag

    async def perform(self, operation: Operation) -> Done | Mismatch:
        """Perform a get as a tagged query."""
        body = with_tag(self._tag(), encode_operation(operation))
        return _result(await self._client.query(body, key=operation.key))


def _result(body: bytes) -> Done | Mismatch:
    result = decode_result(body)
    assert isinstance(result, Done | Mismatch), result
    return result


def has_result(handle: Handle[Done | Mismatch]) -> bool:
    """Whether a finished operation has a result instead of an error."""
    try:
        handle.result()
    except ClientError:
        return False
    return True


class SessionClients(SimulatedClients):
    """Runs clients with sessions, and maps keys to shards."""

    _batches: BatchWorkload

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self._asked: dict[int, int] = {}
        """The number of queries of each process that has no session."""
        self._tags: dict[int, Tag] = {}
        """The tag of the current query of each client that has no session."""
        self.timeout_s = cluster.world.client_timeout / SECOND
        self._shards: Final = [
            [cluster.config.replica(replica).client_address for replica in shard]
            for shard in cluster.config.shards
        ]

    def _make_workload(self, world: World, stream: Callable[[str, int], Stream]) -> BatchWorkload:
        self._batches = BatchWorkload(world, stream, lambda number: key_of(number, world.shards))
        return self._batches

    async def _work_as(self, number: int, life: Life) -> None:
        if not self._batches.has_session(number):
            await super()._work_as(number, life)
            return
        random = StreamRandom(self._simulation.stream("client", number, life.number))
        overlaps = self._simulation.stream("overlap", number, life.number).chance(MILLION // 2)
        is_restless = number - FIRST_CLIENT < self._cluster.world.restless
        queue: deque[Operation] = deque()
        is_misdirected = number - FIRST_CLIENT < self._cluster.world.misdirected
        shards = self._shards[:1] if is_misdirected else self._shards
        async with self._open_for_sessions(shards, self.timeout_s, random) as client:
            while await self._fill(queue, number):
                async with client.session(window=self._cluster.world.window) as session:
                    recording = self._record(session, number, life)
                    while not session.is_over and await self._fill(queue, number):
                        await self._issue(recording, queue)
                        if not overlaps:
                            await session.wait_all()
                        if is_restless:
                            break
        self._leave(number)
        await self._closing.wait()
        await self._read_all(number, life, random)

    async def _fill(self, queue: deque[Operation], number: int) -> bool:
        """Refill `queue` if it is empty. Return False if no operations remain."""
        if self._closing.is_set():
            return False
        if not queue and await self._turn(number):
            queue.extend(self._batches.next_batch(number))
        return bool(queue)

    async def _issue(
        self, recording: RecordingSession, queue: deque[Operation]
    ) -> list[tuple[Operation, Handle[Done | Mismatch]]]:
        """Issue all queued operations, unless the session ends first."""
        session, issued = recording.session, []
        while queue:
            await session.wait_room()
            if session.is_over:
                break
            operation = queue.popleft()
            issued.append((operation, recording.issue(operation)))
        return issued

    def _record(self, session: OrderedSession, number: int, life: Life) -> RecordingSession:
        """Record a session as its own process, since its outcomes may stay unknown."""
        process = self._process[number]
        self._process[number] += self._cluster.world.clients

        def learn(operation: Operation, result: Done | Mismatch) -> None:
            life.host.note("done", repr(result))
            if isinstance(result, Done):
                self._workload.learn(number, operation, result)

        life.host.note("session", str(process))
        return RecordingSession(
            TaggedSession(session, process, learn), self.recorder, process=process
        )

    async def _read_all(self, number: int, life: Life, random: StreamRandom) -> None:
        """Read every key, retrying reads without a result, which no fault excuses any more."""
        left = deque(self._batches.last_reads(number))
        deadline = self._simulation.now_s + BOUND_S
        async with self._open_for_sessions(self._shards, BOUND_S, random) as client:
            while left and self._simulation.now_s < deadline:
                async with client.session(window=self._cluster.world.window) as session:
                    self._busy[number] = repr(list(left))
                    issued = await self._issue(self._record(session, number, life), left)
                    await session.wait_all()
                left.extendleft(op for op, handle in reversed(issued) if not has_result(handle))
        if left:
            self._blame(number, list(left))
        self._reading[number].set()

    def _open_for_sessions(
        self, shards: list[list[Address]], timeout_s: float, random: StreamRandom
    ) -> AbstractAsyncContextManager[Client]:
        return open_client(
            cluster=CLUSTER,
            shards=shards,
            protocol=self._cluster.world.protocol,
            timeout_s=timeout_s,
            random=random,
        )

    def _asked_through(self, number: int, client: Client) -> KvClient:
        return TaggedReader(client, lambda: self._tags[number])

    async def _perform(
        self, number: int, recording: RecordingClient, operation: Operation, life: Life
    ) -> Done | Mismatch | None:
        """Tag a query with its position in its process, and perform it."""
        process = recording.process
        self._asked[process] = self._asked.get(process, 0) + 1
        self._tags[number] = (process, self._asked[process])
        return await super()._perform(number, recording, operation, life)


def key_of(number: int, shards: int) -> str:
    """Return a key that clients route to shard `number` modulo `shards`."""
    return next(
        name
        for attempt in count()
        if shard_of(name := f"k{number}.{attempt}", shards) == number % shards
    )
