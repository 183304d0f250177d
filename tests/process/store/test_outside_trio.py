"""The client, the log and the replicated object work under asyncio and in blocking code."""

# ruff: noqa: PT012, TID251 - these tests are about blocks outside Trio

import asyncio
from random import Random

import pytest
import trio

import gong
from gong.clients import BlockingKvClient, KvClient
from gong.harness.cluster.network.ports import free_ports
from gong.node.embedded import LogClosed
from gong.node.errors import StorageError
from gong.node.runtime.persistence.journal import Journal
from tests.support.node.loops import nothing_left, on_asyncio
from tests.support.processes import TIMEOUT_S, running_cluster

pytestmark = pytest.mark.process

PAIRS = [(f"key {number}", str(number)) for number in range(9)]


def addresses(count):
    return {n: f"127.0.0.1:{port}" for n, port in enumerate(free_ports(count, Random()), start=1)}


def break_disk(patch):
    def fail(*_):
        raise StorageError("the disk broke")

    patch.setattr(Journal, "sync", fail)


@on_asyncio
async def use_store_on_asyncio(endpoints):
    async with gong.open_client(endpoints, timeout_s=TIMEOUT_S) as client:
        store = KvClient(client)
        await asyncio.gather(*(store.put(*pair) for pair in PAIRS))
        assert [pair async for pair in store.items("key", page_size=2)] == PAIRS
        async with store.session(window=2) as session:
            await session.delete("word")
            for letter in "order":
                await session.wait_room()
                session.append("word", letter)
            await session.wait_all()
            word = session.get("word")
    assert await word == "order"
    with pytest.raises(gong.Rejected, match="closed"):
        await store.put("too", "late")


def use_store_blocking(endpoints):
    with nothing_left(), gong.open_client(endpoints, timeout_s=TIMEOUT_S) as client:
        store = BlockingKvClient(client)
        assert store.cas("word", "order", "re")
        assert list(store.items("key", page_size=2)) == PAIRS
        with store.session() as session:
            session.append("word", "order")
            assert session.get("word").result() == "reorder"
            session.append("word", "ed")
        assert KvClient(client).get("word") == "reordered"
        with pytest.raises(gong.Rejected, match="Unicode"):
            store.put("word", 7)


async def test_the_client_with_listings_and_sessions(tmp_path):
    async with running_cluster(tmp_path, replicas=1, shards=2, protocol="mdl") as running:
        for use in (use_store_on_asyncio, use_store_blocking):
            await trio.to_thread.run_sync(lambda use=use: use(endpoints=running.cluster.shards[0]))


@on_asyncio
async def test_an_asyncio_member_and_a_blocking_one_share_a_log(tmp_path):
    members = addresses(2)
    async with gong.open_log(members, me=1, directory=tmp_path) as log:
        early = log.start(b"early")
        with gong.open_log(members, me=2, directory=tmp_path) as blocking:
            entries = [await early.wait(), blocking.start(b"next").wait(), blocking.propose(b"end")]
            here, there = log.chosen(), blocking.chosen()
            assert [await anext(here) for _ in entries] == [next(there) for _ in entries] == entries
            with pytest.raises(TimeoutError), blocking.timeout(0.01):
                next(there)
        waiting = asyncio.create_task(anext(here))
    with pytest.raises(LogClosed):
        await waiting


@on_asyncio
async def test_a_failing_disk_reaches_the_owner_of_a_log(tmp_path, monkeypatch):
    members = addresses(1)
    with pytest.raises(StorageError, match="broke"), monkeypatch.context() as patch:
        async with gong.open_log(members, me=1, directory=tmp_path) as log:
            entry = await log.propose(b"safe")
            break_disk(patch)
            log.start(b"not safe")
            await asyncio.Future()
    with (
        pytest.raises(StorageError, match="broke"),
        monkeypatch.context() as patch,
        gong.open_log(members, me=1, directory=tmp_path) as log,
    ):
        assert log.read(1) == entry
        break_disk(patch)
        log.propose(b"not safe")
