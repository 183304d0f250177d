"""A replica links with 0.10.0, and refuses the earlier versions that have the same handshake."""

import pytest
import trio

from gong.clients import KvClient, open_client
from gong.node.errors import WrongPeer
from gong.node.runtime import wiring
from gong.node.runtime.network import connection
from gong.node.runtime.network.versions import VersionCheck
from gong.node.types import ReplicaInfo
from gong.node.wire.messages import is_too_old
from tests.support.node.memory_cluster import key_in, memory_cluster, memory_network


@pytest.fixture(autouse=True)
def network(monkeypatch):
    return memory_network(monkeypatch)


def test_only_the_versions_before_0_10_are_too_old():
    assert all(map(is_too_old, ["0.1.0", "0.9.0", "0.9.12"]))
    assert not any(map(is_too_old, ["", "0.10.0", "0.11.0.dev1", "1.0.0"]))


@pytest.mark.slow
async def test_an_old_replica_is_cut_off_until_it_is_upgraded(autojump_clock, monkeypatch):
    versions = iter(["0.10.0", "0.10.0", "0.9.0"])
    reporter = wiring.Reporter
    monkeypatch.setattr(
        wiring, "Reporter", lambda **parts: reporter(**parts, version=next(versions, "0.10.0"))
    )
    monkeypatch.setattr(connection, "is_from_recent_peer", lambda _: False)
    async with memory_cluster("multipaxos", replicas=3) as cluster:
        await trio.sleep(2)
        async with open_client("client:1", timeout_s=30) as client:
            await KvClient(client).put(key_in(0), "v")
        assert cluster.running[3].status().executed_upto == 0
        [_, old] = cluster.running[1].peers
        assert "replica 3. Upgrade all members and clients to 0.10.0" in old.link.refused_because

        await cluster.stop(3)
        await cluster.start(3)
        await trio.sleep(5)
        assert cluster.running[3].status().executed_upto > 0
        assert not any(peer.link.refused_because for peer in cluster.running[1].peers)


async def test_an_unreachable_client_port_delays_a_link_unless_it_is_the_peer_port(autojump_clock):
    firewalled = VersionCheck(ReplicaInfo(3, "peer:3", "client:3"), "test", None)
    await firewalled.require()
    with trio.fail_after(0.01):
        await firewalled.require()
    with pytest.raises(WrongPeer, match="has not reported its version"):
        await VersionCheck(ReplicaInfo(3, "peer:3", "peer:3"), "test", None).require()
