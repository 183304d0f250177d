"""Backups of real clusters: taken under load, put into new ones, and saved from one that lost its majority."""

from pathlib import Path

import pytest
import trio

from gong.clients import KvClient, open_client
from gong.clients.admin.shard_copy import copying
from gong.clients.connection import CannotConnect
from gong.node.backup_file import Writer, check, pairs
from tests.support.processes import PATIENT, TIMEOUT_S, Running, gong, running_cluster

pytestmark = pytest.mark.process


def door(running: Running) -> tuple[str, str]:
    """Some follower, where there is a leader."""
    replica = running.followers()[0]
    return "--replica", str(running.cluster.config.replica(replica).client_address)


@pytest.mark.parametrize(
    ("protocol", "shards"), [("multipaxos", 1), ("mdl", 2), ("epaxos", 1), ("spaxos", 1)]
)
async def test_a_backup_under_load_restores_every_acknowledged_write(
    protocol: str, shards: int, tmp_path: Path
) -> None:
    file = tmp_path / "b.gong"
    (tmp_path / "old").mkdir()
    (tmp_path / "new").mkdir()
    long = "é" * 300_000
    async with running_cluster(tmp_path / "old", protocol=protocol, shards=shards) as running:
        acknowledged = 0
        async with (
            open_client(master=running.cluster.config.master, timeout_s=TIMEOUT_S) as client,
            trio.open_nursery() as load,
        ):
            kv = KvClient(client)
            await kv.put("long", long)
            for _ in range(2):
                await kv.append("long", long)

            async def write() -> None:
                nonlocal acknowledged
                while True:
                    await kv.put(f"k{acknowledged}", str(acknowledged))
                    acknowledged += 1

            load.start_soon(write)
            while acknowledged < 50:  # noqa: ASYNC110 - a counter
                await trio.sleep(0.01)
            before = acknowledged
            taken = await gong("admin", *door(running), "backup", file)
            assert taken.code == 0, taken.err
            load.cancel_scope.cancel()
        again = await gong("admin", *door(running), "backup", file)
        assert again.code == 254
        assert "already exists" in again.err
        refused = await gong("admin", *door(running), "restore", file)
        assert refused.code == 254
        assert "this cluster holds keys" in refused.err
    assert check(file).header.cluster == "test"
    found = dict(pairs(file))
    assert found.pop("long") == long * 3
    assert {f"k{number}": str(number) for number in range(before)}.items() <= found.items()
    if shards == 1:
        assert found == {f"k{number}": str(number) for number in range(len(found))}, "no holes"

    async with running_cluster(tmp_path / "new", replicas=1) as running:
        config = tmp_path / "new" / "cluster.toml"
        restored = await gong("admin", "restore", file, "--config", config)
        assert restored.code == 0, restored.err
        assert f"restored {len(found) + 1} keys of test" in restored.out
        value = await gong("kv", "--master", running.cluster.config.master, "get", "long")
        assert value.out == long * 3 + "\n"
        if protocol == "multipaxos":
            again = await gong("admin", "restore", file, "--config", config, "--continue")
            assert again.code == 0, again.err
            await gong("kv", "--master", running.cluster.config.master, "put", "other", "1")
            other = await gong("admin", "restore", file, "--config", config, "--continue")
            assert other.code == 254
            assert "such as the key 'other'" in other.err


async def test_the_leader_reports_why_a_backup_is_unavailable(tmp_path: Path) -> None:
    async with running_cluster(tmp_path, timing=PATIENT) as running:
        replicas = running.cluster.config.group(0)
        async with copying(replicas, timeout_s=TIMEOUT_S), copying(replicas, timeout_s=TIMEOUT_S):
            with pytest.raises(CannotConnect, match="already serving 2 copies of its state"):
                async with copying(replicas, timeout_s=3):
                    pass


async def test_a_restore_interrupted_inside_a_value_resumes(tmp_path: Path) -> None:
    file = tmp_path / "b.gong"
    writer = Writer(file)
    writer.begin(cluster="old", protocol="multipaxos", shards=1)
    writer.begin_shard(0, 1)
    writer.add([("long", "é" * 200_000)])
    writer.finish()
    async with running_cluster(tmp_path, replicas=1) as running:
        restore = ("admin", "restore", file, "--config", tmp_path / "cluster.toml", "--continue")
        async with open_client(master=running.cluster.config.master, timeout_s=TIMEOUT_S) as client:
            kv = KvClient(client)
            await kv.put("long", "é" * 1000)
            foreign = await gong(*restore)
            assert foreign.code == 254
            assert "such as the key 'long'" in foreign.err
            await kv.put("long", "é" * 2**16)
            restored = await gong(*restore)
            assert restored.code == 0, restored.err
            assert "restored 1 key of old" in restored.out
            assert await kv.get("long") == "é" * 200_000


async def test_rescue_is_refused_while_a_majority_is_alive_even_without_a_leader(
    tmp_path: Path,
) -> None:
    file = tmp_path / "last.gong"
    async with running_cluster(tmp_path, protocol="spaxos") as running:
        config = tmp_path / "cluster.toml"
        running.kill(running.cluster.replicas[0])
        rescue = ("admin", "rescue", file, "--config", config, "--id")
        needless = await gong(*rescue, running.cluster.replicas[0])
        assert needless.code == 254
        assert "2 of 3 replicas are running, so the majority is not lost" in needless.err
        unknown = await gong(*rescue, 9)
        assert unknown.code == 254
        assert "--id: no replica has id 9" in unknown.err


@pytest.mark.parametrize(("protocol", "shards"), [("mdl", 2), ("epaxos", 1), ("spaxos", 1)])
async def test_a_replica_of_each_shard_is_rescued_whatever_the_protocol(
    protocol: str, shards: int, tmp_path: Path
) -> None:
    file = tmp_path / "last.gong"
    async with running_cluster(tmp_path, protocol=protocol, shards=shards) as running:
        async with open_client(master=running.cluster.config.master, timeout_s=TIMEOUT_S) as client:
            for number in range(50):
                await KvClient(client).put(f"k{number}", str(number))
        await running.wait_all_serve()
        for process in set(map(running.cluster.process_of, running.cluster.replicas)):
            running.kill(running.cluster.config.hosted(process)[0])
        chosen = [part for shard in running.cluster.config.shards for part in ("--id", shard[-1])]
        saved = await gong("admin", "rescue", file, "--config", tmp_path / "cluster.toml", *chosen)
        assert saved.code == 0, saved.err
    found = dict(pairs(file))
    assert found.items() <= {f"k{number}": str(number) for number in range(50)}.items()
    assert len(found) >= 40, "that the last ones were chosen it may not have heard"


async def test_the_last_replicas_data_is_rescued_when_the_majority_is_lost(tmp_path: Path) -> None:
    file = tmp_path / "last.gong"
    async with running_cluster(tmp_path, timing=PATIENT) as running:
        last = running.followers()[0]
        config = tmp_path / "cluster.toml"
        async with open_client(master=running.cluster.config.master, timeout_s=TIMEOUT_S) as client:
            for number in range(50):
                await KvClient(client).put(f"k{number}", str(number))
        await running.wait_all_serve()
        rescue = ("admin", "rescue", file, "--config", config, "--id", last)
        needless = await gong(*rescue)
        assert needless.code == 254
        assert "leads, so the majority is not lost" in needless.err
        for replica in running.cluster.replicas:
            if replica != last:
                running.kill(replica)
        early = await gong(*rescue)
        assert early.code == 254
        assert f"replica {last} is still running; stop it first" in early.err
        running.kill(last)
        directory = running.cluster.config.journal_path(last).parent
        before = {path: path.read_bytes() for path in directory.iterdir()}
        saved = await gong(*rescue)
        assert saved.code == 0, saved.err
        assert before == {path: path.read_bytes() for path in directory.iterdir()}
    assert dict(pairs(file)) == {f"k{number}": str(number) for number in range(50)}
