"""What an operator sees: logs, metrics, exit codes, and how a server stops."""

import json
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from random import Random

import pytest
import trio

from gong.clients import ClientError, KvClient, open_client
from gong.clients.connection import ask_status
from gong.harness.cluster.network.ports import free_ports
from gong.node.config import load_config
from gong.node.types import Address
from gong.node.wire.messages import PeerState
from tests.process.store.load import loaded
from tests.support.needed import is_missing
from tests.support.node.scraping import http_get, scrape, total
from tests.support.processes import (
    GONG,
    LOOK_AGAIN_S,
    PATIENT,
    TIMEOUT_S,
    background,
    gong,
    running_cluster,
    started,
    wait_until,
    write_config,
)

pytestmark = pytest.mark.process


async def test_a_log_in_json_is_one_object_a_line(tmp_path: Path) -> None:
    path = write_config(tmp_path / "cluster.toml")
    address = load_config(path).replicas[0].client_address
    arguments = ("node", "--config", path, "--id", 1, "--log-format", "json")
    async with background(*arguments, log=tmp_path / "log") as replica:
        await replica.wait_said("serves")
        async with await trio.open_tcp_stream(*address) as stream:
            await stream.send_all(b'GET /"\n HTTP/1.1\r\n')
            assert await stream.receive_some()
        await replica.wait_said("ForeignBytes")
        os.kill(replica.pid, signal.SIGTERM)
        assert await replica.wait_end() == 0
        entries = [json.loads(line) for line in replica.said.splitlines()]
    assert {entry["server"] for entry in entries} == {"replica-1"}
    assert all(entry["time"].endswith("Z") and entry["level"] for entry in entries)
    founding, refusal = [entry for entry in entries if entry["level"] == "warning"]
    assert founding["fields"]["cluster_id"]
    assert refusal["part"] == "clients"
    assert refusal["fields"] == {"port": "client", "reason": "ForeignBytes"}
    assert "not gong's protocol" in refusal["message"]


async def test_metrics_say_what_happened(tmp_path: Path) -> None:
    path = write_config(tmp_path / "cluster.toml")
    path.write_text(path.read_text() + "[snapshots]\nslots = 5\nslots_kept = 2\n")
    config = load_config(path)
    metrics = Address("127.0.0.1", free_ports(1, Random())[0])
    arguments = ("node", "--config", path, "--id", 1, "--metrics", metrics)
    async with background(*arguments, log=tmp_path / "log") as replica:
        await replica.wait_said("serves")
        async with open_client(
            replicas=[config.replicas[0].client_address], timeout_s=TIMEOUT_S
        ) as client:
            for number in range(7):
                await KvClient(client).put("k", str(number))
            with trio.fail_after(TIMEOUT_S):
                # The snapshot is saved beside everything else.
                while not total(samples := await scrape(metrics), "gong_truncated_upto"):  # noqa: ASYNC110
                    await trio.sleep(LOOK_AGAIN_S)
            status = await ask_status(config.replicas[0].client_address, "test", timeout_s=9)
        assert total(samples, "gong_role", role="leader") == 1
        assert total(samples, "gong_commands_total") == 8, "seven, and a session was opened"
        assert total(samples, "gong_executed_upto") == status.executed_upto
        assert total(samples, "gong_snapshot_slot") == status.snapshot_slot >= 5
        assert total(samples, "gong_truncated_upto") == status.truncated_upto
        assert status.truncated_upto == status.snapshot_slot - 2
        assert total(samples, "gong_fsync_seconds_count") > 0
        assert total(samples, "gong_connections", port="client") == 1
        assert total(samples, "gong_resident_memory_bytes") > 10_000_000
        assert total(samples, "gong_leaderships_total") == 1
        for request, answer in {
            b"GET / HTTP/1.1\r\nHost: x\r\n\r\n": b"404",
            b"POST /metrics HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n": b"405",
            b"HEAD /metrics HTTP/1.1\r\nHost: x\r\n\r\n": b"200",
            b"\x00\xff nonsense\r\n\r\n": b"400",
        }.items():
            head, body = await http_get(metrics, request)
            assert head.split()[1] == answer, head
            assert body == b"" or answer in (b"404", b"405")
        assert (await ask_status(config.replicas[0].client_address, "test", timeout_s=9)).replica


async def test_the_status_says_all_that_an_operator_asks_for(tmp_path: Path) -> None:
    async with running_cluster(tmp_path, timing=PATIENT) as running:
        await running.wait_all_serve()
        leader = running.observer.leader
        assert leader is not None

        def peers() -> Sequence[PeerState]:
            """Nobody at a moment at which the leader does not answer."""
            status = running.observer.statuses.get(leader)
            return () if status is None else status.peers

        linked = {peer for peer in running.cluster.replicas if peer != leader}
        await wait_until(
            lambda: (
                [(peer.is_sending, peer.is_receiving) for peer in peers()] == [(True, True)] * 2
            ),
            what="links in both directions",
        )

        found = running.observer.statuses[leader]
        assert {peer.replica for peer in found.peers} == linked
        assert found.role == "leader"
        assert found.version
        assert found.uptime_ms > 0
        assert found.resident_bytes > 10_000_000
        assert found.connections >= 1
        running.kill(running.followers()[0])
        await wait_until(
            lambda: [peer.is_receiving for peer in peers()].count(True) == 1,
            what="the dead peer is seen as gone",
        )


async def test_servers_under_load_shut_down_promptly_and_cleanly(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as running, loaded(running.cluster, tmp_path) as load:
        await load.wait_answers(60)
        assert load.recorder.in_flight > 0
        for pid in running.cluster.pids.values():
            os.kill(pid, signal.SIGTERM)
        for replica in running.cluster.replicas:
            assert await running.wait_exit(replica) == 0
            said = running.cluster.log_of(replica).read_text()
            assert said.rstrip().endswith("stopped")
            assert "Traceback" not in said
        await running.cluster.start(*running.cluster.replicas)
        await load.wait_answers(10)
        load.end()


async def test_a_second_signal_ends_a_server_that_takes_its_time(tmp_path: Path) -> None:
    """The disk hangs: it is a pipe that nobody reads, so that a write never comes back."""
    path = write_config(tmp_path / "cluster.toml")
    script = (
        "import sys, time, gong.node.runtime.persistence.journal as journal\n"
        "def hang(self): sys.stderr.write('hangs\\n'); sys.stderr.flush(); time.sleep(3600)\n"
        "journal.Journal.sync = hang\n"
        "from gong.harness.cli import main; main()\n"
    )
    with (tmp_path / "log").open("wb") as log:
        running = started(
            [sys.executable, "-P", "-c", script, "node", "--config", path, "--id", 1],
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            start_new_session=True,
        )
        async with running as process:
            await wait_until(lambda: "hangs" in (tmp_path / "log").read_text(), what="a sync")
            process.send_signal(signal.SIGINT)
            await wait_until(lambda: "received" in (tmp_path / "log").read_text(), what="a signal")
            process.send_signal(signal.SIGINT)
            with trio.fail_after(TIMEOUT_S):
                assert await process.wait() == -signal.SIGINT
            assert "exiting immediately" in (tmp_path / "log").read_text()


BROKEN_DISK = """
#define _GNU_SOURCE
#include <errno.h>
#include <sys/syscall.h>
#include <unistd.h>

int fdatasync(int file) {
    static int calls;
    if (++calls <= 20) return syscall(SYS_fdatasync, file);
    errno = EIO;
    return -1;
}
"""
"""In front of the C library: after a while nothing becomes durable any more."""


async def test_a_disk_that_fails_ends_a_replica_with_its_own_exit_status(tmp_path: Path) -> None:
    compiler = shutil.which("cc")
    if compiler is None:
        is_missing("a C compiler, to break a disk with")
    broken = tmp_path / "broken.so"
    build = [compiler, "-shared", "-fPIC", "-x", "c", "-", "-o", str(broken)]
    await trio.run_process(build, stdin=BROKEN_DISK.encode())
    path = write_config(tmp_path / "cluster.toml")
    config = load_config(path)
    said = b""
    with (tmp_path / "log").open("wb") as log:
        async with (
            started(
                [*GONG, "node", "--config", path, "--id", 1],
                env={**os.environ, "LD_PRELOAD": str(broken)},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.PIPE,
                start_new_session=True,
            ) as process,
            trio.open_nursery() as nursery,
            open_client(replicas=[config.replicas[0].client_address], timeout_s=1) as client,
        ):

            async def write() -> None:
                while True:
                    try:
                        await KvClient(client).put("k", "v" * 1000)
                    except ClientError:
                        await trio.sleep(0.05)

            nursery.start_soon(write)
            assert process.stderr is not None
            with trio.fail_after(TIMEOUT_S):
                async for chunk in process.stderr:
                    said += bytes(chunk)
                assert await process.wait() == 1
            nursery.cancel_scope.cancel()
    last = said.decode().splitlines()[-1]
    assert last.startswith("gong: replica 1 stopped: ")
    assert "Input/output error" in last


@pytest.mark.parametrize(
    ("more", "reason"),
    [
        ("[limits]\nconnections_max = 0\n", "limits.connections_max: 0: Expected `int` >= 1"),
        ("[limits]\ncoffee = 3\n", "unknown field `coffee`"),
        ("[limits]\noutput_bytes_max = 1000\n", "1000 is less than the maximum size of one frame"),
        ("[limits]\nrequest_bytes_max = 4096\n", "less than sixteen times command_bytes_max"),
    ],
    ids=["too small", "unknown", "below a frame", "do not fit"],
)
async def test_invalid_limits_get_a_clear_error(tmp_path: Path, more: str, reason: str) -> None:
    path = write_config(tmp_path / "cluster.toml")
    path.write_text(path.read_text() + more)
    ended = await gong("node", "--config", path, "--id", 1)
    assert ended.code == 254
    assert reason in ended.err
    assert ended.err.count("\n") == 1


async def test_an_invalid_metrics_address_gets_a_clear_error(tmp_path: Path) -> None:
    path = write_config(tmp_path / "cluster.toml")
    ended = await gong("node", "--config", path, "--id", 1, "--metrics", "nine-thousand")
    assert ended.code == 254
    assert (
        ended.err
        == "gong: --metrics: 'nine-thousand' is not HOST:PORT with a port from 1 to 65535\n"
    )
