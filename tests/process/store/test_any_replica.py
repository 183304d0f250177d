"""A cluster is operated through any of its replicas, and says which of them is not heard."""

import json
from pathlib import Path

import pytest

from gong.node.types import ReplicaId
from tests.support.processes import Finished, Running, background, gong, running_cluster

pytestmark = pytest.mark.process

TWO = ReplicaId(2)


def client_address(running: Running, replica: int) -> str:
    return str(running.cluster.config.replica(ReplicaId(replica)).client_address)


async def test_any_replica_leads_to_all_others(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as running:
        follower = running.followers()[0]
        door = ("--replica", client_address(running, follower))

        async def admin(*arguments: object) -> Finished:
            return await gong("admin", *door, *arguments)

        assert await gong("kv", *door, "put", "k", "blue") == Finished(0, "", "")
        assert await gong("kv", *door, "get", "k") == Finished(0, "blue\n", "")
        told = json.loads((await admin("status", "--json")).out)
        assert told["members"] == [1, 2, 3]
        assert [each["not_heard"] for each in told["replicas"]] == ["", "", ""]
        moved = await admin("transfer", follower)
        assert (moved.code, moved.out) == (0, f"replica {follower} leads\n"), moved.err
        # The one that is asked goes, and somebody else tells of the end.
        gone = await admin("remove", follower)
        assert gone.code == 0, gone.err
        assert f"replica {follower} is no longer a member" in gone.out


async def test_an_address_of_the_wrong_kind_of_server_is_explained(tmp_path: Path) -> None:
    async with running_cluster(tmp_path) as running:
        config = running.cluster.config
        replica, master = client_address(running, 2), str(config.master)
        for command in (("admin", "status"), ("kv", "get", "k")):
            wrong = await gong(command[0], "--master", replica, *command[1:])
            assert wrong == Finished(
                254,
                "",
                f"gong: --master: {replica} is replica 2, not the master; pass --endpoints "
                f"{replica}\n",
            )
            wrong = await gong(command[0], "--replica", master, *command[1:])
            assert wrong == Finished(
                254,
                "",
                f"gong: --replica: {master} is the master, not a replica; pass --master {master}\n",
            )
        peer_port = config.replica(TWO).peer_address
        wrong = await gong("admin", "--replica", peer_port, "status")
        assert wrong.code == 254
        assert f"{peer_port} is not the client address" in wrong.err


@pytest.mark.parametrize("which", ["peer_address", "client_address"])
async def test_an_address_changed_in_only_one_config_is_reported_as_unreachable(
    which: str, tmp_path: Path
) -> None:
    async with running_cluster(tmp_path, replicas=3) as running:
        config = running.cluster.config
        old, new = (
            str(getattr(config.replica(TWO), which)),
            str(config.master).replace("127.0.0.1", "127.0.0.2"),
        )
        text = (tmp_path / "cluster.toml").read_text()
        edited = tmp_path / "edited.toml"
        edited.write_text(text.replace(f'{which} = "{old}"', f'{which} = "{new}"'))
        assert edited.read_text() != text
        running.kill(TWO)
        async with background(
            "node", "--config", edited, "--id", 2, log=tmp_path / "two.log"
        ) as two:
            await two.wait_said("replica 2 of test serves")
            asked = await gong("admin", "--replica", client_address(running, 1), "status")
            assert asked.code == 0, asked.err
            assert "replica 2 is unreachable" in asked.out, asked.out
            (line,) = [line for line in asked.out.splitlines() if "is unreachable" in line]
            assert old in line
            assert which == "client_address" or f"its own file says {new}" in line
