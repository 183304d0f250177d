"""Members of a cluster of real processes change under load, with `gong admin`."""

import json
import shutil
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import Any

import pytest
import trio

from gong.checker import VerdictKind
from gong.harness.cluster.network.ports import free_ports
from gong.harness.cluster.processes import ChangeRefused
from gong.harness.store.fault_targets import Replicas
from gong.node.types import ReplicaId
from tests.process.store.load import loaded
from tests.support.processes import (
    PATIENT,
    TIMEOUT_S,
    Running,
    background,
    gong,
    running_cluster,
    wait_until,
)

pytestmark = pytest.mark.process

FOUR = ReplicaId(4)


async def test_a_member_is_added_and_the_leader_is_removed_under_load(tmp_path: Path) -> None:
    async with (
        running_cluster(tmp_path, timing=PATIENT) as running,
        loaded(running.cluster, tmp_path) as load,
    ):
        await load.wait_answers(30)
        config, address = with_another(running, tmp_path)
        async with background(
            "node", "--config", config, "--id", FOUR, "--join", log=tmp_path / "four.log"
        ) as four:
            await four.wait_said("replica 4 of test serves")
            added = await admin(running, "add", FOUR, address)
            assert added.code == 0, added.err
            assert "replica 4 is a member; the members are 1, 2, 3, 4" in added.out
            await load.wait_answers(30)

            view = await status(running)
            first = view["leader"]
            assert view["members"] == [1, 2, 3, 4]
            removed = await admin(running, "remove", first)
            assert removed.code == 0, removed.err
            assert f"replica {first} is no longer a member" in removed.out
            assert await running.wait_exit(first) == 0
            assert "was removed from the cluster" in running.cluster.log_of(first).read_text()
            await load.wait_answers(30)
            async with background(
                "node", "--config", tmp_path / "cluster.toml", "--id", first, log=tmp_path / "again"
            ) as again:
                assert await again.wait_end() == 0, "it knows that it is not needed"

            view = await status(running)
            assert view["leader"] != first
            assert view["members"] == [n for n in (1, 2, 3, 4) if n != first]
            moved = await admin(running, "transfer", FOUR)
            assert moved.code == 0, moved.err
            assert (await status(running))["leader"] == FOUR
            await load.wait_answers(30)
            load.end()
            await wait_until(lambda: load.recorder.in_flight == 0, what="the last answers")
            assert load.verdict().kind is VerdictKind.LINEARIZABLE


async def retried(change, node):
    with trio.fail_after(TIMEOUT_S):
        while True:
            with suppress(ChangeRefused):
                return await change(node)


async def test_the_harness_replaces_every_founding_member_under_load(tmp_path: Path) -> None:
    async with (
        running_cluster(tmp_path) as running,
        loaded(running.cluster, tmp_path, clients=2) as load,
    ):
        replicas = Replicas(running.cluster, running.observer)
        for node in (1, 2, 3):
            await retried(replicas.remove_node, node)
            await retried(replicas.add_node, node)
            await load.wait_answers(10)
        running.kill(1)
        await running.cluster.start(1)
        await running.wait_all_serve()
        assert (await status(running))["members"] == [4, 5, 6]
        load.end()
        await wait_until(lambda: load.recorder.in_flight == 0, what="the last answers")
        assert load.verdict().kind is VerdictKind.LINEARIZABLE
    assert running.cluster.unexpected_ends == []


async def test_a_replica_that_was_down_during_its_removal_learns_of_it(
    tmp_path: Path,
) -> None:
    async with running_cluster(tmp_path, replicas=4) as running:
        away, other = running.followers()[:2]
        running.kill(away)
        for replica in (away, other):
            removed = await admin(running, "remove", replica)
            assert removed.code == 0, removed.err
        async with background(
            "node", "--config", tmp_path / "cluster.toml", "--id", away, log=tmp_path / "again"
        ) as again:
            assert await again.wait_end() == 0
        assert (
            f"replica {away} was removed from the cluster and is no longer needed, "
            "according to replica" in again.said
        )


async def test_a_member_that_lost_its_disk_may_not_join_as_if_it_were_new(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as running:
        lost = running.followers()[0]
        running.kill(lost)
        directory = running.cluster.config.journal_path(lost).parent
        shutil.rmtree(directory)
        start = ("node", "--config", tmp_path / "cluster.toml", "--id", lost)
        joined = await gong(*start, "--join")
        assert joined.code == 254
        assert f"--join: replica {lost} is already a member, according to replica" in joined.err
        assert joined.err.splitlines()[-1].endswith("if it is new, give it an unused id")
        assert not directory.exists(), "so that it may come back as it has to"
        async with background(*start, "--lost-disk", log=tmp_path / "again") as again:
            await again.wait_said("votes again")


async def test_an_impossible_membership_change_gets_a_clear_error(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as running:
        unknown = await admin(running, "remove", 9)
        assert (unknown.code, unknown.err) == (
            1,
            "gong: not done: replica 9 is not a member; the members are 1, 2, 3\n",
        )
        member = running.cluster.config.replica(ReplicaId(2)).client_address
        known = await admin(running, "add", 2, member)
        assert (known.code, known.err) == (1, "gong: not done: replica 2 is already a member\n")
        other = await admin(running, "add", FOUR, member)
        assert (other.code, other.err) == (254, f"gong: {member} is replica 2, not replica 4\n")
        table = await admin(running, "status")
        assert table.code == 0
        assert [line.split()[0] for line in table.out.splitlines()] == ["id", "1", "2", "3"]


async def test_a_replica_is_not_added_to_another_shard_than_its_own(tmp_path: Path) -> None:
    async with running_cluster(tmp_path, replicas=1, shards=2) as running:
        address = running.cluster.config.replica(ReplicaId(2)).client_address
        refused = await admin(running, "add", 2, address)
    message = "gong: replica 2 is configured for shard 1, not shard 0; pass --shard 1\n"
    assert (refused.code, refused.err) == (254, message)


async def admin(running: Running, *arguments: object) -> Any:  # noqa: ANN401 - Finished
    return await gong("admin", "--master", running.cluster.config.master, *arguments)


async def status(running: Running) -> dict[str, Any]:
    told = await admin(running, "status", "--json")
    assert told.code == 0, told.err
    found: dict[str, Any] = json.loads(told.out)
    return found


def with_another(running: Running, directory: Path) -> tuple[Path, str]:
    """A file that names a fourth replica, too, and where clients reach that one."""
    peers, clients = free_ports(2, Random())
    path = directory / "with-four.toml"
    path.write_text(
        (directory / "cluster.toml").read_text()
        + f'\n[[replica]]\nid = 4\npeer_address = "127.0.0.1:{peers}"\n'
        + f'client_address = "127.0.0.1:{clients}"\n'
    )
    return path, f"127.0.0.1:{clients}"
