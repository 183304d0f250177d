"""A client learns the protocol, the shards and the replicas from any one endpoint."""

import pytest

from gong.clients import KvClient, Rejected, open_client
from gong.node.protocols import PROTOCOLS
from gong.node.types import Address
from gong.node.wire.messages import ClusterRequest, Goodbye
from tests.support.node.memory_cluster import key_in, memory_cluster, memory_network
from tests.unit.clients.scripted import A, execute


@pytest.fixture(autouse=True)
def network(monkeypatch):
    return memory_network(monkeypatch)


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


async def test_a_replica_that_is_too_old_to_describe_its_cluster_is_used_as_given(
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
        await KvClient(client).put("k", "v")
        assert client.responder("k") == A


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
