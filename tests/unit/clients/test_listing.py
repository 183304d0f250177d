"""A client merges the pages of all shards, and explains why a replica cannot list keys."""

from contextlib import AsyncExitStack

import pytest
from trio.testing import MockClock

from gong.clients import KvClient, Rejected, open_client, shard_of
from gong.node.state_machine import kv
from gong.node.types import Query
from gong.node.wire.kv import Done, Invalid, Result
from tests.support.node.streams import FakeNetwork, fake_network
from tests.unit.clients.scripted import (
    A,
    B,
    ScriptedReplica,
    answers,
    client_of,
    hang_up,
    serving,
)


@pytest.fixture
def network(monkeypatch: pytest.MonkeyPatch) -> FakeNetwork:
    return fake_network(monkeypatch)


@pytest.mark.parametrize("protocol", ["multipaxos", "mdl"])
async def test_the_keys_of_two_shards_come_in_one_order(
    protocol: str, network: FakeNetwork, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(kv, "INDEXED_PER_QUERY", 5)
    keys = [f"{letter}{number}" for letter in "abc" for number in range(12)]
    shards = [
        ScriptedReplica(serving([key for key in keys if shard_of(key, 2) == shard]))
        for shard in range(2)
    ]
    async with AsyncExitStack() as stack:
        await stack.enter_async_context(network.serve(A, shards[0].handle))
        await stack.enter_async_context(network.serve(B, shards[1].handle))
        client = await stack.enter_async_context(open_client(shards=[[A], [B]], protocol=protocol))
        store = KvClient(client, reads_through_log=True)
        assert [key async for key in store.keys(page_size=4)] == sorted(keys)
        assert [pair async for pair in store.items("b", after="b7", page_size=1)] == [
            ("b8", "B8"),
            ("b9", "B9"),
        ]
        assert [key async for key in store.keys("d")] == []
    assert all(isinstance(request, Query) for shard in shards for request in shard.requests)


async def test_a_listing_continues_at_another_replica_without_gaps_or_repeats(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    keys = list("abcde")
    first, second = ScriptedReplica(serving(keys), hang_up), ScriptedReplica(serving(keys))
    async with client_of(network, a=first, b=second) as client:
        assert [key async for key in KvClient(client).keys(page_size=2)] == keys
    assert (len(first.requests), len(second.requests)) == (2, 2)


@pytest.mark.parametrize(
    ("result", "message"),
    [
        (Invalid("tag 6 is not one of [1, 2, 3, 4, 5, 16, 17, 18]"), "to 0.10.0 first"),
        (Invalid("another reason"), "^another reason$"),
        (Done(None), "did not respond with a list of keys"),
    ],
)
async def test_a_replica_that_cannot_list_keys_is_reported(
    result: Result, message: str, network: FakeNetwork
) -> None:
    async with client_of(network, a=ScriptedReplica(answers(result))) as client:
        with pytest.raises(Rejected, match=message):
            await anext(KvClient(client).keys())


async def test_a_page_size_of_zero_is_refused() -> None:
    async with open_client(replicas=[A]) as client:
        with pytest.raises(ValueError, match="page_size must be at least 1, not 0"):
            KvClient(client).items(page_size=0)
