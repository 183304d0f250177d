"""More clients than a process may have open files: they are refused, and the replica goes on."""

import resource
import signal
from collections.abc import Iterator
from contextlib import AsyncExitStack
from pathlib import Path
from random import Random

import pytest
import trio

from gong.clients import KvClient, open_client
from gong.harness.cluster.network.ports import free_ports
from gong.node.config import load_config
from gong.node.runtime.descriptors import raise_limit
from gong.node.types import Address
from gong.node.wire.framing import frame
from gong.node.wire.messages import CLIENT_CODEC, FRAME_BYTES_MAX, ClientHello
from gong.node.wire.preface import Speaker, preface
from tests.support.node.scraping import scrape, total
from tests.support.processes import (
    LOOK_AGAIN_S,
    TIMEOUT_S,
    background,
    running_cluster,
    wait_until,
    write_config,
)

pytestmark = pytest.mark.process

LIMIT = 64
USUAL = 1024
"""The soft limit of most Linux systems, and of some the hard one."""

HELLO = preface(Speaker.CLIENT) + frame(CLIENT_CODEC.encode(ClientHello("test")), FRAME_BYTES_MAX)


@pytest.fixture
def usual_limit() -> Iterator[None]:
    """What is started meanwhile begins with it."""
    before = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(USUAL, before[1]), before[1]))
    yield
    resource.setrlimit(resource.RLIMIT_NOFILE, before)


async def test_clients_cannot_exhaust_the_file_descriptors_needed_for_storage(
    tmp_path: Path,
) -> None:
    path = write_config(tmp_path / "cluster.toml")
    path.write_text(path.read_text() + "[snapshots]\nslots = 5\nslots_kept = 2\n")
    address = load_config(path).replicas[0].client_address
    metrics = Address("127.0.0.1", free_ports(1, Random())[0])
    arguments = ("node", "--config", path, "--id", 1, "--metrics", metrics)
    async with (
        background(*arguments, log=tmp_path / "log") as replica,
        AsyncExitStack() as guests,
    ):
        await replica.wait_said("serves")
        async with open_client(replicas=[address], timeout_s=TIMEOUT_S) as client:
            store = KvClient(client)
            await store.put("k", "before")
            resource.prlimit(replica.pid, resource.RLIMIT_NOFILE, (LIMIT, LIMIT))
            for _ in range(2 * LIMIT):
                guest = await guests.enter_async_context(await trio.open_tcp_stream(*address))
                await guest.send_all(HELLO)
            await wait_until(lambda: "files are open" in replica.said, what="a client is refused")
            with trio.fail_after(TIMEOUT_S):
                for number in range(20):  # some snapshots, and another journal after each
                    await store.put("k", str(number))
            assert await store.get("k") == "19"
            # Snapshots are saved, and guests turned away, beside all that.
            await wait_counted(metrics, refused=LIMIT + 1)
        replica.process.send_signal(signal.SIGTERM)
        assert await replica.wait_end() == 0


async def wait_counted(metrics: Address, *, refused: int) -> None:
    """Wait until a replica has truncated its log, and refused so many connections for want of files."""
    with trio.fail_after(TIMEOUT_S):
        while True:
            samples = await scrape(metrics)
            if (
                total(samples, "gong_truncated_upto") > 0
                and total(samples, "gong_connections_ended_total", reason="TooManyFiles") >= refused
            ):
                return
            await trio.sleep(LOOK_AGAIN_S)


@pytest.mark.usefixtures("usual_limit")
async def test_three_replicas_survive_a_thousand_clients_each(tmp_path: Path) -> None:
    settings = "[snapshots]\nslots = 5\nslots_kept = 2\n"
    async with (
        running_cluster(tmp_path, metrics=True, settings=settings) as running,
        AsyncExitStack() as guests,
    ):
        cluster = running.cluster
        raise_limit()  # of this process, which is all the guests
        async with open_client(
            cluster="test", replicas=cluster.client_addresses, timeout_s=TIMEOUT_S
        ) as client:
            store = KvClient(client)
            await store.put("k", "before")
            for replica in cluster.replicas:
                soft, hard = resource.prlimit(running.pid(replica), resource.RLIMIT_NOFILE)
                assert soft == hard, "as many as it may allow itself"
                few = (USUAL, USUAL)
                resource.prlimit(running.pid(replica), resource.RLIMIT_NOFILE, few)
            for address in cluster.client_addresses * 1000:
                guest = await guests.enter_async_context(await trio.open_tcp_stream(*address))
                await guest.send_all(HELLO)
            with trio.fail_after(TIMEOUT_S):
                for number in range(20):
                    await store.put("k", str(number))
        for member in cluster.config.replicas:
            assert member.metrics_address is not None
            await wait_counted(member.metrics_address, refused=1)
        cluster.check_alive()
        assert cluster.unexpected_ends == []
