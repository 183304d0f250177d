"""Run real clients, each on its own simulated host, and record their history."""

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from functools import partial
from typing import Final

import trio

from gong.clients import Client, ClientError, KvClient, RecordingClient, Rejected, open_client
from gong.harness.simulation.programs import Life
from gong.harness.simulation.programs.draws import Stream, StreamRandom
from gong.harness.simulation.programs.rates import SECOND
from gong.harness.store.simulation.judging.outcome import FailureKind
from gong.harness.store.simulation.replicas.cluster import Cluster
from gong.harness.store.simulation.replicas.configuration import (
    CLUSTER,
    LARGE_CHARACTERS,
    host_name,
)
from gong.harness.store.simulation.worlds.workload import Workload
from gong.harness.store.simulation.worlds.world import FIRST_CLIENT, World
from gong.history import Recorder
from gong.node.runtime.network.screening import Screen
from gong.node.runtime.replica import Replica
from gong.node.wire.kv import Done, Get, Mismatch, Operation, encode_operation

OPERATION_TIMEOUT_S: Final = 2.0
"""The timeout of an operation, which is longer than an election."""

BOUND_S: Final = 20.0
"""The time limit for a read after healing. An election takes under a second, and a client retries
after a second, so this allows for both about a dozen times.
"""

_LARGE: Final = Get("large")


def _has_large_value(replica: Replica) -> bool:
    screen = replica.client_port.screen
    return screen is not None and Screen.response_bytes(screen, encode_operation(_LARGE)) > 0


def _overflows(replica: Replica) -> int:
    """Return how many connections the replica has closed because its buffers were full."""
    closed = replica.counters.ended
    return closed["client: TooMuchHeld"] + closed["client: DoesNotRead"]


class SimulatedClients:
    """Gives each client its next operation until none remain."""

    def __init__(self, cluster: Cluster) -> None:
        world, simulation = cluster.world, cluster.simulation
        self.recorder: Final = Recorder(None, lambda: simulation.agenda.now, keep_events=True)
        self.hosts: Final = {
            FIRST_CLIENT + n: simulation.host(host_name(FIRST_CLIENT + n, world))
            for n in range(world.clients)
        }
        self.timeout_s = OPERATION_TIMEOUT_S
        """The time after which a client abandons an operation."""
        self._workload = self._make_workload(
            world, lambda name, place: simulation.stream(name, FIRST_CLIENT + place)
        )
        self.all_done: Final = trio.Event()
        """Set when all operations have ended."""
        self._closing = trio.Event()
        self._cluster = cluster
        self._simulation = simulation
        self._process = {number: number - FIRST_CLIENT for number in self.hosts}
        self._busy: dict[int, str] = {}
        """What each client waits for."""
        self._at_work: dict[int, None] = {}
        self._reading: dict[int, trio.Event] = {}

    def _make_workload(self, world: World, stream: Callable[[str, int], Stream]) -> Workload:
        return Workload(world, stream)

    def start(self, number: int) -> None:
        """Start a client, for the first time or after a crash, unless it is running."""
        host = self.hosts[number]
        if host.is_up or self._closing.is_set():
            return
        self._at_work[number] = None
        host.start(partial(self._work_as, number))

    def crash(self, number: int) -> bool:
        """Crash a client, leaving its operation unknown. Return False if it was already down."""
        host = self.hosts[number]
        if not host.is_up:
            return False
        host.crash("client-crash")
        self._leave(number)
        self._reading.pop(number, None)
        return True

    async def read_finally(self) -> None:
        """Stop the workload, and wait until every running client has done its final read."""
        self._reading.update({n: trio.Event() for n, host in self.hosts.items() if host.is_up})
        self._closing.set()
        for done in list(self._reading.values()):
            await done.wait()

    @property
    def waiting(self) -> list[str]:
        """Descriptions of the clients that have not finished."""
        return [
            f"client {number} is waiting for {self._busy.get(number, 'nothing')}"
            for number, done in self._reading.items()
            if not done.is_set()
        ]

    async def _work_as(self, number: int, life: Life) -> None:
        random = StreamRandom(self._simulation.stream("client", number, life.number))
        is_restless = number - FIRST_CLIENT < self._cluster.world.restless
        is_open = True
        while is_open:
            async with self._open_client(self.timeout_s, random) as client:
                recording = self._recording(number, client)
                while is_open := await self._turn(number):
                    await self._perform(number, recording, self._workload.next(number), life)
                    if is_restless:
                        break
        self._leave(number)
        await self._closing.wait()
        await self._read_once(number, life, random)

    def _open_client(
        self, timeout_s: float, random: StreamRandom
    ) -> AbstractAsyncContextManager[Client]:
        config = self._cluster.config
        shards = [
            [config.replica(each).client_address for each in shard] for shard in config.shards
        ]
        return open_client(
            cluster=CLUSTER,
            shards=shards,
            protocol=None if self._cluster.world.discovers else self._cluster.world.protocol,
            timeout_s=timeout_s,
            random=random,
        )

    async def _read_once(self, number: int, life: Life, random: StreamRandom) -> None:
        async with self._open_client(BOUND_S, random) as client:
            read = self._workload.last_read(number)
            found = await self._perform(number, self._recording(number, client), read, life)
            if found is None:
                self._blame(number, read)
            elif self._cluster.world.large_reads and number == min(self._reading):
                await self._read_large_value(number, KvClient(client))
        self._reading[number].set()

    async def _read_large_value(self, number: int, store: KvClient) -> None:
        """Write a large value and read it many times at once. The history omits its key."""
        value = "." * LARGE_CHARACTERS
        self._busy[number] = what = "a large value"

        async def read() -> None:
            try:
                if await store.get(_LARGE.key) != value:
                    self._cluster.fail(FailureKind.HISTORY, "large value", "a get missed it")
            except Rejected as error:
                self._blame(number, f"{what}: {error}")

        try:
            await store.put(_LARGE.key, value)
        except ClientError:
            return  # its session may have expired
        # A replica that lags behind cannot foresee the size of its responses.
        informed = [each for each in self._cluster.running.values() if _has_large_value(each)]
        before = [_overflows(each) for each in informed]
        async with trio.open_nursery() as reads:
            for _ in range(self._cluster.world.large_reads):
                reads.start_soon(read)
        if [_overflows(each) for each in informed] != before:
            self._cluster.fail(
                FailureKind.INVARIANT,
                "room for responses",
                f"client {number} was disconnected for unread responses, although it was reading",
            )

    def _blame(self, number: int, what: object) -> None:
        self._cluster.fail(
            FailureKind.LIVENESS,
            "stuck",
            f"client {number} got no response within {BOUND_S:.0f} s although a quorum was "
            f"healed: {what}",
        )

    def _recording(self, number: int, client: Client) -> RecordingClient:
        count = self._cluster.world.clients
        recording = RecordingClient(
            self._asked_through(number, client),
            self.recorder,
            process=number - FIRST_CLIENT,
            concurrency=count,
        )
        recording.process = self._process[number]
        return recording

    def _asked_through(self, number: int, client: Client) -> KvClient:
        return KvClient(client, reads_through_log=self._cluster.world.reads_through_log)

    async def _turn(self, number: int) -> bool:
        """Wait for the think time. Return False if no operations remain."""
        if self._workload.is_given_out:
            return False
        with trio.move_on_after(self._workload.pause(number) / SECOND):
            await self._closing.wait()
        return not (self._closing.is_set() or self._workload.is_given_out)

    async def _perform(
        self, number: int, recording: RecordingClient, operation: Operation, life: Life
    ) -> Done | Mismatch | None:
        life.host.note("invoke", repr(operation))
        self._busy[number] = repr(operation)
        # If the client crashes now, the outcome is unknown and its successor needs a new process.
        self._process[number] = recording.process + self._cluster.world.clients
        result = await recording.perform(operation)
        self._process[number] = recording.process
        del self._busy[number]
        life.host.note("done", repr(result))
        if isinstance(result, Done):
            self._workload.learn(number, operation, result)
        return result

    def _leave(self, number: int) -> None:
        self._at_work.pop(number, None)
        if not self._at_work and self._workload.is_given_out:
            self.all_done.set()
