"""`/health` and `/ready` of real replicas, while a majority goes and comes back."""

import json
from contextlib import AsyncExitStack
from pathlib import Path
from random import Random

import pytest
import trio

from gong.clients.connection import greeting
from gong.harness.cluster.network.ports import free_ports
from gong.node.types import Address, ReplicaId
from gong.node.wire.framing import frame
from gong.node.wire.messages import CLIENT_CODEC, FRAME_BYTES_MAX, StatusRequest
from tests.support.node.scraping import http_get
from tests.support.processes import (
    LOOK_AGAIN_S,
    TIMEOUT_S,
    Running,
    background,
    gong,
    running_cluster,
    write_config,
)

pytestmark = pytest.mark.process

STATUS_REQUEST = frame(CLIENT_CODEC.encode(StatusRequest()), FRAME_BYTES_MAX)


async def page(running: Running, replica: ReplicaId, path: str) -> tuple[int, dict[str, object]]:
    address = running.cluster.config.replica(replica).metrics_address
    assert address is not None
    head, body = await http_get(address, f"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
    assert b"application/json" in head
    return int(head.split()[1]), json.loads(body)


async def wait_ready(running: Running, replica: ReplicaId, code: int) -> dict[str, object]:
    with trio.fail_after(TIMEOUT_S):
        while True:
            found, told = await page(running, replica, "/ready")
            if found == code:
                return told
            await trio.sleep(LOOK_AGAIN_S)


@pytest.mark.parametrize("protocol", ["multipaxos", "spaxos"])
async def test_a_replica_without_a_majority_is_alive_and_not_ready(
    protocol: str, tmp_path: Path
) -> None:
    async with running_cluster(tmp_path, protocol=protocol, metrics=True) as running:
        one, *others = running.cluster.replicas
        for replica in (one, *others):
            assert (await wait_ready(running, replica, 200))["ready"] is True
        for replica in others:
            running.kill(replica)
        told = await wait_ready(running, one, 503)
        assert told["reason"]
        assert await page(running, one, "/health") == (200, {"replica": one, "alive": True})
        await running.cluster.start(others[0])
        assert (await wait_ready(running, one, 200))["reason"] is None


async def test_a_replica_waiting_to_bootstrap_is_alive_but_not_ready(tmp_path: Path) -> None:
    config = write_config(tmp_path / "cluster.toml", replicas=3)
    metrics = Address("127.0.0.1", free_ports(1, Random())[0])
    async with background(
        "node", "--config", config, "--id", 1, "--metrics", metrics, log=tmp_path / "log"
    ) as one:
        await one.wait_said("has no journal")
        _, alive = await http_get(metrics, b"GET /health HTTP/1.1\r\nHost: x\r\n\r\n")
        assert json.loads(alive) == {"replica": 1, "alive": True}
        head, ready = await http_get(metrics, b"GET /ready HTTP/1.1\r\nHost: x\r\n\r\n")
        assert head.startswith(b"HTTP/1.1 503")
        assert "has no journal" in json.loads(ready)["reason"]


async def test_an_operator_gets_in_at_the_connection_limit(tmp_path: Path) -> None:
    async with (
        running_cluster(
            tmp_path, replicas=1, settings="[limits]\nconnections_max = 4\n"
        ) as running,
        AsyncExitStack() as clients,
    ):
        (address,) = running.cluster.client_addresses
        for _ in range(6):
            stream = await trio.open_tcp_stream(address.host, address.port)
            await clients.enter_async_context(stream)
            await stream.send_all(greeting("test", is_forwarded=False) + STATUS_REQUEST)
            response = await stream.receive_some()
        assert b"4 connections are open" in response
        shown = await gong("admin", "status", "--json", "--endpoints", address)
        assert [each["role"] for each in json.loads(shown.out)["replicas"]] == ["leader"]
