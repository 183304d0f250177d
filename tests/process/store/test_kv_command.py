"""`gong kv`, as a script uses it: what it prints and how it exits."""

from pathlib import Path

import pytest

from gong.clients import KvClient, open_client
from tests.support.processes import TIMEOUT_S, Finished, gong, running_cluster

pytestmark = pytest.mark.process


async def test_operations_print_their_result_and_the_exit_code_gives_their_outcome(
    tmp_path: Path,
) -> None:
    async with running_cluster(tmp_path, replicas=1) as running:

        async def kv(*arguments: str) -> Finished:
            return await gong("kv", "--master", str(running.cluster.config.master), *arguments)

        assert await kv("get", "k") == Finished(1, "", "k is absent\n")
        assert await kv("put", "k", "blue") == Finished(0, "", "")
        assert await kv("get", "k") == Finished(0, "blue\n", "")
        assert await kv("cas", "k", "red", "green") == Finished(1, "", "k does not hold red\n")
        assert await kv("cas", "k", "blue", "green") == Finished(0, "", "")
        assert await kv("append", "k", "ish ✓") == Finished(0, "", "")
        assert await kv("get", "k") == Finished(0, "greenish ✓\n", "")
        assert await kv("delete", "k") == Finished(0, "", "")
        assert await kv("get", "k") == Finished(1, "", "k is absent\n")

        too_much = await kv("put", "k")
        assert too_much.code == 254
        assert "VALUE" in too_much.err


@pytest.mark.parametrize("protocol", ["multipaxos", "mdl", "epaxos", "spaxos"])
async def test_the_commands_name_a_lost_majority(protocol: str, tmp_path: Path) -> None:
    async with running_cluster(tmp_path, protocol=protocol) as running:
        config = ("--config", tmp_path / "cluster.toml")
        assert (await gong("kv", *config, "--timeout", TIMEOUT_S, "put", "k", "1")).code == 0
        for replica in running.cluster.replicas[1:]:
            running.kill(replica)
        problem = "no majority: 2 of the 3 replicas are needed, but replicas 2 and 3 do not respond"
        put = await gong("kv", *config, "--timeout", 1, "put", "k", "2")
        assert problem in put.err
        # Only mdl sends the write without first opening a session in the log.
        assert put.code == 1 or (put.code, protocol) == (2, "mdl")
        status = await gong("admin", "status", *config)
        assert (status.code, status.out.splitlines()[-1]) == (0, problem)


@pytest.mark.parametrize("address", ["nowhere", "127.0.0.1:0", "127.0.0.1:70000"])
async def test_an_invalid_address_is_rejected_as_an_argument(address: str) -> None:
    told = await gong("kv", "--master", address, "get", "k")
    assert told.code == 254
    assert told.err.startswith(f"gong: --master: '{address}' is not HOST:PORT")
    assert told.err.count("\n") == 1


@pytest.mark.parametrize("protocol", ["multipaxos", "mdl", "epaxos", "spaxos"])
async def test_keys_of_all_shards_are_listed_although_the_first_endpoint_is_down(
    protocol: str, tmp_path: Path
) -> None:
    async with running_cluster(tmp_path, shards=2, protocol=protocol) as running:
        config = running.cluster.config
        keys = [f"k{number:02}" for number in range(20)]
        async with open_client(master=config.master, timeout_s=TIMEOUT_S) as client:
            for key in ["a", *reversed(keys), "z"]:
                await KvClient(client).put(key, key.upper())
        running.kill(config.replicas[0].id)
        endpoints = ",".join(str(replica.client_address) for replica in config.replicas)
        options = ("--endpoints", endpoints, "--timeout", TIMEOUT_S)
        assert await gong("kv", *options, "append", "k00", "+") == Finished(0, "", "")
        values = ["K00+", *(key.upper() for key in keys[1:])]
        lines = "".join(f"{key}\n{value}\n" for key, value in zip(keys, values, strict=True))
        assert await gong("kv", "get", "k", "--prefix", *options) == Finished(0, lines, "")
