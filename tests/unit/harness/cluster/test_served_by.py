"""A client that chooses its own server says which node served each operation."""

from random import Random
from types import SimpleNamespace

import pytest
import trio

from gong.harness.adapters import System, connection, postgres, redis_sentinel
from gong.harness.cluster.clients import Client
from gong.harness.cluster.network.opening import open_network
from gong.harness.cluster.nodes import open_system
from gong.harness.testing.errors import NoAnswer
from gong.harness.testing.recording import SharedRecording
from gong.harness.workloads import Request
from gong.history import Recorder, pair
from tests.support.harness.manual_runs import running_system
from tests.support.harness.nodes import nodes_below


class Refused(Exception):
    pass


class Routing:
    """Sends each get to the last node. The key says what happens there."""

    def __init__(self, node):
        self.last = node.all[-1]
        self.served_by = None

    async def get(self, key):
        self.served_by = {"name": "db7", "unknown": None, "invalid": 3}.get(key, self.last)
        if key == "refused":
            raise Refused
        if key == "hangs":
            await trio.sleep_forever()


class Proxy:
    """Has every attribute, as an RPC proxy does."""

    def __init__(self, _node):
        pass

    def __getattr__(self, name):
        return lambda *_: None


class Adapter(System):
    definite = (Refused,)
    unique_keys = False

    def __init__(self, make):
        self.make = make

    async def client(self, node):
        return self.make(node)


async def perform(tmp_path, make, key):
    recorder = Recorder(None, keep_events=True)
    client = Client(Adapter(make), nodes_below(tmp_path)[0], recorder, number=0, concurrency=1)
    await client.perform(Request("get", key, None))
    await client.close()
    (operation,) = pair(enumerate(recorder.events, start=1)).operations
    return operation, client.defects


@pytest.mark.parametrize(
    ("key", "node"),
    [("k", "n3"), ("refused", "n3"), ("hangs", "n3"), ("name", "db7"), ("unknown", None)],
)
async def test_the_history_names_the_node_that_the_client_used(tmp_path, autojump_clock, key, node):
    operation, defects = await perform(tmp_path, Routing, key)
    assert (operation.node, defects) == (node, [])


async def test_other_clients_are_served_by_their_own_node(tmp_path):
    operation, defects = await perform(tmp_path, Proxy, "k")
    assert (operation.node, defects) == ("n1", [])


async def test_an_invalid_node_is_a_bug_in_the_adapter_and_keeps_the_outcome(tmp_path):
    operation, (defect,) = await perform(tmp_path, Routing, "invalid")
    assert (operation.node, operation.outcome.name) == (None, "OK")
    assert "served_by must be a Node, a node's name or None" in defect


async def test_a_client_in_pytest_records_the_node_too(tmp_path):
    recording = SharedRecording()
    async with open_system(Adapter(Routing), directory=tmp_path, random=Random()) as cluster:
        client = await running_system(cluster, tmp_path, recording).client(1)
        await client.get("k")
        await client.get("name")
    assert [operation.node for operation in recording.operations] == ["n3", "db7"]


@pytest.mark.slow
async def test_a_node_that_stops_redirecting_is_stuck(tmp_path, mock_clock):
    """Only n1 ever serves, but the clients of n2 succeeded too, so n2 may not refuse later."""
    refusing = set()

    def make(node):
        async def answer(*_):
            await trio.sleep(0.1)
            if node.name in refusing:
                raise Refused

        return SimpleNamespace(
            get=answer, put=answer, close=trio.lowlevel.checkpoint, served_by="n1"
        )

    async with open_system(Adapter(make), directory=tmp_path, nodes=2, random=Random()) as cluster:
        await cluster.start_all()
        mock_clock.autojump_threshold = 0  # not earlier, because starting waits for threads
        with pytest.raises(NoAnswer, match="n2 did not serve the final reads"):  # noqa: PT012
            async with running_system(cluster, tmp_path).load("register", clients=2):
                await trio.sleep(1)
                refusing.add("n2")


async def test_a_follower_that_forwards_writes_may_refuse_the_final_reads(tmp_path, mock_clock):
    def make(node):
        async def put(*_):
            await trio.sleep(0.1)

        async def get(*_):
            await trio.sleep(0.1)
            if node.name == "n2":
                raise Refused

        return SimpleNamespace(get=get, put=put, close=trio.lowlevel.checkpoint)

    recording = SharedRecording()
    async with open_system(Adapter(make), directory=tmp_path, nodes=2, random=Random()) as cluster:
        await cluster.start_all()
        mock_clock.autojump_threshold = 0  # not earlier, because starting waits for threads
        async with running_system(cluster, tmp_path, recording).load("register", clients=2):
            await trio.sleep(3)
    served = {(each.node, each.f) for each in recording.operations if each.error is None}
    assert served >= {("n2", "put"), ("n1", "get")}


def test_a_sentinel_client_names_the_master_that_it_was_sent_to(tmp_path, monkeypatch):
    nodes, system = nodes_below(tmp_path), redis_sentinel.System()
    for node in nodes:
        system.set_up(node)
    monkeypatch.setattr(redis_sentinel, "find_master", lambda _: nodes[1].address())
    monkeypatch.setattr(connection, "connect", refuse)
    client = system.client(nodes[0])
    with pytest.raises(connection.Unreachable):
        client.get("k")
    assert client.served_by is nodes[1]
    monkeypatch.setattr(redis_sentinel, "find_master", lambda _: None)
    with pytest.raises(connection.Unreachable):
        client.get("k")
    assert client.served_by is None


@pytest.mark.parametrize(("adapter", "reader"), [(postgres.System, "n1"), (postgres.Standby, "n2")])
def test_postgres_writes_to_the_primary_from_any_node(tmp_path, monkeypatch, adapter, reader):
    monkeypatch.setattr(postgres.Session, "run", lambda *_: postgres.Result([], "SELECT 0"))
    client = adapter().client(nodes_below(tmp_path)[1])
    client.put("k", "v")
    assert client.served_by.name == "n1"
    client.get("k")
    assert client.served_by.name == reader


def test_postgres_runs_transactions_on_the_primary_from_any_node(tmp_path, monkeypatch):
    cursor = SimpleNamespace(
        execute=lambda _: None, description=True, fetchall=lambda: [["read committed"]]
    )
    system = postgres.Transactions()
    monkeypatch.setattr(system, "connect", lambda _: SimpleNamespace(cursor=lambda: cursor))
    client = system.client(nodes_below(tmp_path)[1])
    client.txn([])
    assert client.served_by.name == "n1"


def refuse(*_):
    raise connection.Unreachable


async def test_any_address_of_a_node_finds_it_behind_proxies(tmp_path):
    class Redirected:
        served_by = None

        async def get(self, key):
            self.served_by = key

        async def close(self):
            pass

    system = Adapter(lambda _: Redirected())
    async with (
        open_network("proxies", nodes=3, random=Random()) as network,
        open_system(system, directory=tmp_path, random=Random(), network=network) as cluster,
    ):
        first, own, seen = cluster.client_places[0], cluster.places[1], cluster.client_places[1]
        assert own.address() != seen.address()
        client = Client(system, first, Recorder(None, keep_events=True), number=0, concurrency=1)
        for address in (
            *(own.address(), seen.address(), own.address("admin"), cluster.places[0].way_to(own)),
            *(f"http://{own.address()}/v1/a:b", f"localhost:{own.port()}"),
        ):
            assert first.find(address) is seen
            assert (await client.perform(Request("get", address, None))).node == "n2"
        assert first.find("db7:1") is None
        assert (await client.perform(Request("get", "db7:1", None))).node == "db7:1"
        await client.close()
