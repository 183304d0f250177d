"""A full disk: writes are refused, questions answered, and all is well again when there is space."""

import json
import resource
from pathlib import Path

import pytest
import trio

from gong.clients import Indeterminate, KvClient, NoSpace, Rejected, open_client
from gong.node.protocols import PROTOCOLS
from gong.node.settings import Timing
from gong.node.types import ReplicaId
from tests.support.node.scraping import wait_ready
from tests.support.processes import PATIENT, TIMEOUT_S, Running, gong, running_cluster, wait_until

pytestmark = pytest.mark.process

VALUE = "x" * 50_000


def fill(running: Running, *replicas: ReplicaId) -> None:
    """No file of these may become longer than their journals are: what a full disk is to them, too."""
    for replica in replicas:
        journal = running.cluster.config.journal_path(replica)
        _, hard = resource.prlimit(running.pid(replica), resource.RLIMIT_FSIZE)
        now = (journal.stat().st_size, hard)
        resource.prlimit(running.pid(replica), resource.RLIMIT_FSIZE, now)


def make_space(running: Running, *replicas: ReplicaId) -> None:
    for replica in replicas:
        _, hard = resource.prlimit(running.pid(replica), resource.RLIMIT_FSIZE)
        resource.prlimit(running.pid(replica), resource.RLIMIT_FSIZE, (hard, hard))


async def write_until_refused(store: KvClient) -> list[str]:
    """The keys that were acknowledged."""
    written: list[str] = []
    with trio.fail_after(TIMEOUT_S):
        while True:
            key = f"k{len(written)}"
            try:
                await store.put(key, VALUE)
            except NoSpace:
                return written
            except Indeterminate, Rejected:
                continue  # the leader has changed, or a busy machine has used up the timeout
            written.append(key)


async def test_writes_are_refused_and_reads_answered_until_there_is_space(tmp_path: Path) -> None:
    # Nobody could be elected while the disks are full.
    async with running_cluster(tmp_path, timing=PATIENT) as running:
        cluster = running.cluster
        addresses = cluster.client_addresses
        async with (
            open_client(cluster="test", replicas=addresses, timeout_s=TIMEOUT_S) as client,
            open_client(cluster="test", replicas=addresses, timeout_s=2) as hasty,
        ):
            store = KvClient(client)
            await store.put("k", "before")
            fill(running, *cluster.replicas)
            written = await write_until_refused(KvClient(hasty))
            assert await store.get("k") == "before"
            assert [await store.get(key) for key in written] == [VALUE] * len(written)

            make_space(running, *cluster.replicas)
            await store.put("k", "after")
            assert await store.get("k") == "after"
        cluster.check_alive()
        assert cluster.unexpected_ends == []
        logs = [path.read_text() for path in (tmp_path / "logs").glob("replica-*.log")]
        assert any("the disk is full" in log for log in logs)
        assert all(log.count("the disk is full") < 10 for log in logs)


@pytest.mark.parametrize("protocol", PROTOCOLS)
async def test_every_protocol_reports_full_disks_and_serves_reads_from_them(
    protocol: str, tmp_path: Path
) -> None:
    async with running_cluster(
        tmp_path, protocol=protocol, metrics=True, timing=Timing(election_timeout_ticks=100)
    ) as running:
        cluster = running.cluster
        addresses = cluster.client_addresses
        async with open_client(replicas=addresses, protocol=protocol, timeout_s=20) as client:
            await KvClient(client).put("k", "before")
        fill(running, *cluster.replicas)
        async with open_client(replicas=addresses, protocol=protocol, timeout_s=2) as hasty:
            await write_until_refused(KvClient(hasty))

        async def read() -> str | None:
            async with open_client(replicas=addresses, protocol=protocol, timeout_s=20) as client:
                return await KvClient(client).get("k")

        assert await read() == "before"
        shown = await gong("admin", "status", "--json", "--endpoints", addresses[0])
        full = [each["id"] for each in json.loads(shown.out)["replicas"] if each["is_disk_full"]]
        assert full, shown
        for replica in full:
            told = await wait_ready(cluster.config.replica(replica).metrics_address, 503)
            assert "its disk is full" in told["reason"]
        running.kill(running.observer.leader or cluster.replicas[0])
        assert await read() == "before", "a new leader must not need space"

        make_space(running, *(each for each in cluster.replicas if cluster.processes(each)))
        for replica in filter(cluster.processes, cluster.replicas):
            await wait_ready(cluster.config.replica(replica).metrics_address, 200)


async def test_replicas_with_space_continue_when_the_leaders_disk_is_full(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as running:
        addresses = running.cluster.client_addresses
        async with open_client(cluster="test", replicas=addresses, timeout_s=10) as client:
            store = KvClient(client)
            with trio.fail_after(TIMEOUT_S):
                await store.put("k", "before")
            (full,) = set(running.cluster.replicas) - set(running.followers())
            fill(running, full)
            with trio.fail_after(TIMEOUT_S):
                for number in range(40):
                    await store.put("k", f"{number} {VALUE}")
            await wait_until(
                lambda: running.observer.leader not in (None, full), what="another one leads"
            )
            make_space(running, full)
        running.cluster.check_alive()
        assert running.cluster.unexpected_ends == []
