"""Machines that an operator starts, stops and changes by hand, each with a file and a directory of its own."""

import shutil
from collections.abc import AsyncIterator, Iterable
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager
from pathlib import Path
from random import Random

from gong.clients import Client, KvClient, open_client
from gong.clients.errors import ClientError
from gong.harness.cluster.network.ports import free_ports
from gong.node.types import Address
from tests.support.processes import TIMEOUT_S, Background, background


class Machines:
    """Up to five replicas; leaving the block of `open_machines` ends those that run."""

    def __init__(self, directory: Path, processes: AsyncExitStack) -> None:
        self._directory = directory
        self._processes = processes
        self._ports = free_ports(10, Random())
        self._lives: dict[int, int] = {}
        self.running: dict[int, Background] = {}

    def client_address(self, number: int) -> Address:
        """Where clients reach one."""
        return Address("127.0.0.1", self._ports[2 * number - 1])

    def peer_address(self, number: int) -> Address:
        """Where other replicas reach one."""
        return Address("127.0.0.1", self._ports[2 * number - 2])

    def data(self, number: int) -> Path:
        """What one has stored."""
        return self._directory / str(number) / "data" / f"replica-{number}"

    def write_file(
        self, number: int, names: Iterable[int], settings: str = "", *, cluster: str = "test"
    ) -> None:
        """Give one machine a file that names these replicas."""
        lines = [f'cluster = "{cluster}"', 'data_dir = "data"', settings]
        for name in names:
            lines += [
                "[[replica]]",
                f"id = {name}",
                f'peer_address = "{self.peer_address(name)}"',
                f'client_address = "{self.client_address(name)}"',
            ]
        place = self._directory / str(number)
        place.mkdir(exist_ok=True)
        (place / "cluster.toml").write_text("\n".join(lines) + "\n")

    async def start(self, *numbers: int, options: Iterable[str] = ()) -> None:
        """Start `gong node` on these, as a supervisor does; waits for nothing."""
        for number in numbers:
            life = self._lives[number] = self._lives.get(number, 0) + 1
            place = self._directory / str(number)
            self.running[number] = await self._processes.enter_async_context(
                background(
                    "node", "--config", place / "cluster.toml", "--id", number, *options,
                    log=place / f"log-{life}",
                )
            )  # fmt: skip

    async def stop(self, number: int) -> None:
        """Tell one to stop, and wait until it has: until then it has its ports and its disk."""
        stopping = self.running.pop(number)
        stopping.process.terminate()
        assert await stopping.wait_end() == 0, stopping.said

    async def kill(self, *numbers: int) -> None:
        """The power fails."""
        for number in numbers:
            self.running[number].process.kill()
        for number in numbers:
            await self.running.pop(number).wait_end()

    def wipe(self, number: int) -> None:
        """Its disk is replaced by an empty one."""
        shutil.rmtree(self.data(number))

    async def put(self, key: str, value: str, *numbers: int, timeout_s: float = TIMEOUT_S) -> None:
        """Write, and have it acknowledged."""
        async with self._client(numbers, timeout_s) as client:
            await KvClient(client).put(key, value)

    async def read(self, key: str, number: int, *, timeout_s: float = TIMEOUT_S) -> str | None:
        """What one replica answers; "refused" if it does not in time."""
        try:
            async with self._client([number], timeout_s) as client:
                value = await KvClient(client).get(key)
                return None if value is None else str(value)
        except ClientError:
            return "refused"

    def _client(
        self, numbers: Iterable[int], timeout_s: float
    ) -> AbstractAsyncContextManager[Client]:
        """Skip discovery, so that the client contacts other replicas only if it is redirected."""
        addresses = [self.client_address(number) for number in numbers]
        return open_client(shards=[addresses], protocol="multipaxos", timeout_s=timeout_s)


@asynccontextmanager
async def open_machines(directory: Path) -> AsyncIterator[Machines]:
    """Machines with nothing on them."""
    async with AsyncExitStack() as processes:
        yield Machines(directory, processes)
