"""The client, the log and the replicated object work under asyncio and in blocking code."""

# ruff: noqa: PT012, TID251 - these tests are about blocks outside Trio

import asyncio
import signal
import subprocess
import sys
from contextlib import ExitStack, suppress
from random import Random

import pytest
import trio

import gong
from gong.clients import BlockingKvClient, KvClient
from gong.harness.cluster.network.ports import free_ports
from gong.node.embedded import LogClosed
from gong.node.errors import StorageError
from gong.node.runtime.persistence.journal import Journal
from gong.node.settings import Timing
from tests.support.node.loops import nothing_left, on_asyncio
from tests.support.paths import ROOT
from tests.support.processes import TIMEOUT_S, running_cluster, started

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


class Notes:
    def __init__(self):
        self.notes = []

    def add(self, notes):
        self.notes += notes
        return len(self.notes)

    @gong.read_only
    def at(self, index):
        return self.notes[index]


def open_notes(members, me, directory, **options):
    return gong.open_replicated(
        Notes, members, me=me, directory=directory, timeout_s=TIMEOUT_S, **options
    )


@on_asyncio
async def test_an_asyncio_member_and_a_blocking_one_share_an_object(tmp_path):
    members = addresses(2)
    async with open_notes(members, 1, tmp_path) as replica:
        with open_notes(members, 2, tmp_path) as blocking:
            change = asyncio.create_task(replica.changed(0))
            assert blocking.object.add(["first"]) == await change == 1

            notes = ["second"]
            calls = asyncio.gather(*(replica.object.add(notes) for _ in range(50)))
            await asyncio.sleep(0)
            notes.clear()  # the calls have begun, so they do not see this
            assert sorted(await calls) == [*range(2, 52)]
            assert blocking.changed(50) == blocking.version == 51
            assert blocking.call("at", index=1) == await replica.call("at", 1) == "second"
            with pytest.raises(IndexError):
                blocking.object.at(99)
            with pytest.raises(AttributeError, match="it has add, at"):
                blocking.object.remove()
    with pytest.raises(gong.Rejected):
        await replica.object.add(["late"])


@on_asyncio
async def test_a_task_is_cancelled_when_its_member_loses_the_lead(tmp_path):
    members, leaders = addresses(2), asyncio.Queue()

    async def work(me):
        async with open_notes(members, me, tmp_path) as replica, replica.leading() as lead:
            leaders.put_nowait(me)
            await asyncio.Future()
        return lead

    async with asyncio.TaskGroup() as group:
        tasks = {me: group.create_task(work(me)) for me in members}
        leader = await leaders.get()
        tasks[3 - leader].cancel()
    assert tasks[leader].result().is_lost


@nothing_left()
def test_a_thread_is_cancelled_when_its_member_loses_the_lead(tmp_path):
    members = addresses(2)
    timing = Timing(election_timeout_ticks=100)  # so that the first leader stays
    with ExitStack() as first, ExitStack() as second:
        stacks = {1: first, 2: second}
        replicas = {
            me: stacks[me].enter_context(open_notes(members, me, tmp_path, timing=timing))
            for me in members
        }
        replicas[1].object.add([])
        leader = replicas[replicas[1].leader]
        with leader.timeout(TIMEOUT_S), leader.leading() as lead:
            stacks[3 - leader.me].close()
            leader.sleep(2 * TIMEOUT_S)
        assert lead.is_lost


@on_asyncio
async def test_a_failing_disk_ends_a_loop_that_retries_its_calls(tmp_path, monkeypatch):
    members = addresses(1)
    with pytest.raises(StorageError, match="broke"), monkeypatch.context() as patch:
        async with open_notes(members, 1, tmp_path) as replica:
            while True:
                with suppress(gong.ClientError):
                    async with replica.leading():
                        await replica.object.add([1])
                        break_disk(patch)
    with (
        pytest.raises(StorageError, match="broke"),
        monkeypatch.context() as patch,
        open_notes(members, 1, tmp_path) as replica,
    ):
        while True:
            with suppress(gong.ClientError), replica.leading():
                replica.object.add([1])
                break_disk(patch)


@pytest.mark.parametrize("library", ["trio", "asyncio", "uvloop", "blocking"])
async def test_ctrl_c_leaves_nothing_behind(tmp_path, library):
    if library == "uvloop":
        pytest.importorskip(library)
    program = [sys.executable, "-W", "error", "-m", "tests.support.programs.interrupted_member"]
    command = [*program, library, tmp_path, *addresses(3).values()]
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    with trio.fail_after(TIMEOUT_S):
        async with started(command, cwd=ROOT, **pipes) as process:
            said = b""
            async for chunk in process.stdout:
                said += chunk
                if chunk.endswith(b"!"):
                    process.send_signal(signal.SIGINT)
            assert said.decode() == "interrupt me!" * 6
            assert await process.wait() == 0
