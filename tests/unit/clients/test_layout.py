"""A client learns the protocol, the shards and the replicas from any one endpoint."""

from dataclasses import replace

import pytest

from gong.clients import ClientError, KvClient, Rejected, open_client
from gong.node.protocols import PROTOCOLS
from gong.node.types import Address
from gong.node.wire.kv import Put
from gong.node.wire.messages import ClusterId, ClusterRequest, Goodbye
from tests.support.node.memory_cluster import key_in, memory_cluster, memory_network
from tests.unit.clients.scripted import A, execute


@pytest.fixture(autouse=True)
def network(monkeypatch):
    return memory_network(monkeypatch)


@pytest.mark.medium
@pytest.mark.parametrize("protocol", PROTOCOLS)
@pytest.mark.parametrize(
    "arguments",
    [
        {"replicas": "client:2"},
        {"replicas": "down:1, client:1"},
        {"replicas": [Address("client", 1), "client:2"], "protocol": "multipaxos"},
        {"shards": [["client:2"], ["client:1"]]},
    ],
)
async def test_any_endpoints_lead_to_all_shards(autojump_clock, protocol, arguments):
    keys = [key_in(0), key_in(1)]
    async with memory_cluster(protocol) as cluster:
        async with open_client(**arguments) as client:
            for key in keys:
                await KvClient(client).put(key, key)
        async with open_client(shards=cluster.shards, protocol=protocol) as client:
            assert [await KvClient(client).get(key) for key in keys] == keys


@pytest.mark.slow
@pytest.mark.parametrize("protocol", PROTOCOLS)
async def test_a_client_outlives_its_only_endpoint(autojump_clock, protocol):
    async with (
        memory_cluster(protocol, replicas=3) as cluster,
        open_client("client:1", timeout_s=30) as client,
    ):
        await KvClient(client).append(key_in(0), "1")
        await cluster.stop(1)
        await KvClient(client).append(key_in(0), "2")
        assert await KvClient(client).get(key_in(0)) == "12"


async def test_a_replica_that_is_too_old_to_describe_its_cluster_is_refused(
    autojump_clock, network
):
    async def old_replica(talker):
        await talker.hear()
        while (request := await talker.hear()) is not None:
            if request == ClusterRequest():
                await talker.say(Goodbye("tag 100 is not one of [65, 66]"))
                return
            await talker.say(execute(request))

    async with network.serve(A, old_replica), open_client([A]) as client:
        with pytest.raises(Rejected, match="Upgrade all members and clients"):
            await KvClient(client).put("k", "v")


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["multipaxos", "mdl"])
@pytest.mark.parametrize("name", ["test", "remote"])
async def test_a_reported_address_does_not_lead_into_another_cluster(
    autojump_clock, network, protocol, name
):
    """The endpoint is a tunnel to a cluster with the same addresses as a local cluster."""
    key = key_in(0 if name == "test" else 1)  # only the endpoint's shard has a known id

    async def tunnel(talker):
        await talker.hear()
        await talker.say(theirs)
        if await talker.hear() == ClusterRequest():
            await talker.say(replace(description, cluster=name))

    async with memory_cluster(protocol) as local, open_client("client:1") as user:
        await KvClient(user).put(key, "local")
        description = local.running[1].client_port.inquiries.cluster()
        ours = local.running[1].guard.affiliation()
        other_id = ClusterId("f" * 16, 0, is_migrated=False, tokens=(ours.token + 1,))
        theirs = replace(ours, cluster=name, cluster_id=other_id, token=ours.token + 1)
        async with network.serve(A, tunnel), open_client([A]) as client:
            with pytest.raises(ClientError):
                await KvClient(client).put(key, "remote")
            if protocol == "mdl":
                async with KvClient(client).session() as session:
                    with pytest.raises(ClientError):
                        await session.issue(Put(key, "remote"))
        assert await KvClient(user).get(key) == "local"


async def test_the_error_names_every_endpoint(autojump_clock):
    async with open_client("a:1,b:2", timeout_s=0.1) as client:
        with pytest.raises(Rejected, match=r"none of the 2 endpoints(?=.*a:1)(?=.*b:2)"):
            await KvClient(client).put("k", "v")


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({}, "a client needs replicas, shards or a master"),
        ({"replicas": "http://a:1"}, "replicas: 'http://a:1' is not HOST:PORT"),
        ({"master": "a"}, "master: 'a' is not HOST:PORT"),
        ({"replicas": "a:1", "shards": [["a:1"]]}, "either replicas or shards"),
        ({"shards": [["a:1"], []]}, "shard 1 has no address"),
        ({"replicas": "a:1", "timeout_s": 0}, "timeout_s must be greater than 0"),
        ({"replicas": "a:1", "protocol": "raft"}, "protocol: there is no protocol 'raft'"),
    ],
)
async def test_a_bad_argument_is_refused(autojump_clock, arguments, message):
    with pytest.raises(ValueError, match=message):
        await open_client(**arguments).__aenter__()
