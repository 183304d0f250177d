"""Claim: a process that is not a member calls an object with the guarantees and errors of a member."""

import asyncio  # noqa: TID251 - a client may use it
from concurrent.futures import ThreadPoolExecutor
from itertools import count

import pytest
import trio
import trustme

import gong
from gong.clients import KvClient
from gong.node.errors import ConfigError
from gong.node.replicated import Tls, machine
from gong.node.replicated.calls import CREATE, Calls
from tests.support.node.certificates import in_one_file, issue
from tests.support.node.objects import OFTEN, Notes, open_group, until
from tests.support.processes import TIMEOUT_S, running_cluster

pytestmark = pytest.mark.process

TICKETS = count()


class Full(Exception):
    pass


class Odd(Notes):
    def refuse(self, why):
        raise Full(why)

    def draw(self):
        self.notes.append(next(TICKETS))

    def pad(self, size):
        self.add(size)
        return bytes(size)

    @gong.read_only
    def padding(self, size):
        return bytes(size)


class Newer(Notes):
    def clear(self):
        self.notes.clear()


class Mistaken(Notes):
    @gong.read_only
    def add(self, note):
        pass


async def test_a_client_of_a_follower_sees_every_update_and_its_reads_skip_the_log(tmp_path):
    async with open_group(Notes, tmp_path) as group:
        async with group.connect(await group.follower()) as client:
            for number in range(0, 12, 2):
                assert await client.object.add(note=number) == number + 1
                assert await group[number % 3 + 1].object.add(number + 1) == number + 2
                assert await client.call("all") == list(range(number + 2))
        assert group[await group.leader()].version == 12
        with pytest.raises(gong.Rejected, match="the client is closed"):
            await client.object.all()


async def test_a_client_that_comes_before_the_members_waits_for_the_object(tmp_path):
    async with open_group(Notes, tmp_path) as group, group.connect() as client:
        assert await client.object.all() == []


async def test_updates_run_once_although_the_only_known_member_leads_and_crashes(tmp_path):
    async with open_group(Notes, tmp_path, snapshots=OFTEN) as group:
        leader, places = await group.leader(), {}
        async with group.connect(leader) as client:

            async def add(first):
                for note in range(first, first + 20):
                    places[await client.object.add(note)] = note

            async with trio.open_nursery() as callers:
                for first in range(0, 400, 20):
                    callers.start_soon(add, first)
                await group[leader].changed(50)
                await group.crash(leader)
                assert len(places) < 400
            assert await client.object.all() == [places[place] for place in range(1, 401)]


async def test_asyncio_and_threads_are_clients_too(tmp_path):
    async def under_asyncio(opening):
        async with opening as client:
            return await asyncio.gather(*map(client.object.add, range(10)))

    def in_threads(opening):
        with opening as client, ThreadPoolExecutor(4) as pool:
            with pytest.raises(Full):
                client.call("refuse", "no")
            return list(pool.map(client.object.add, range(10)))

    async with open_group(Odd, tmp_path, count=1) as group:
        places = await trio.to_thread.run_sync(asyncio.run, under_asyncio(group.connect()))
        places += await trio.to_thread.run_sync(in_threads, group.connect())
    assert sorted(places) == list(range(1, 21))


async def test_errors_are_those_of_a_member(tmp_path):
    async with open_group(Odd, tmp_path) as group, group.connect() as client:
        for caller in (client, group[1]):
            with pytest.raises(Full, match="sold out"):
                await caller.object.refuse("sold out")
            with pytest.raises(TypeError, match="missing a required argument"):
                await caller.object.add()
            with pytest.raises(gong.NotEncodable, match="was not called"):
                await caller.object.add(lambda: None)
        await client.object.draw()
        await until(lambda: all(member._host._doubt() for member in group.values()))
        for call in (client.object.all, client.object.draw):
            with pytest.raises(gong.Diverged, match="not deterministic"):
                await call()


async def test_only_an_update_that_was_sent_has_an_unknown_outcome(tmp_path):
    async with open_group(Notes, tmp_path) as group, group.connect() as client:
        await client.object.add("first")
        client._connection._timeout_s = 0.5
        await group.crash(*group.keys() - {await group.leader()})
        with pytest.raises(gong.Indeterminate):
            await client.object.add("sent")
        await until(lambda: not any(member.leader for member in group.values()))
        for call in (client.object.all, lambda: client.object.add("unsent")):
            with pytest.raises(gong.Rejected):
                await call()


async def test_a_result_that_fits_no_response_is_an_error_of_that_call_alone(tmp_path):
    most = machine.OUTCOME_BYTES_MAX
    async with open_group(Odd, tmp_path, count=1) as group, group.connect() as client:
        for method in (client.object.pad, client.object.padding):
            assert len(await method(most - 100)) == most - 100
            with pytest.raises(gong.NotEncodable, match="was executed, but its result has more"):
                await method(most)
        assert await client.object.all() == [most - 100, most]


async def test_more_clients_than_sessions_lose_and_repeat_nothing(tmp_path, monkeypatch):
    monkeypatch.setattr(machine, "SESSIONS_MAX", 2)
    async with (
        open_group(Notes, tmp_path, count=1) as group,
        group.connect() as first,
        group.connect() as second,
    ):
        for number, caller in enumerate([first, second, group[1]] * 3):
            assert await caller.object.add(number) == number + 1


async def test_what_the_members_cannot_execute_stays_out_of_the_log(tmp_path):
    async with open_group(Notes, tmp_path) as group:
        await group[1].object.add("kept")
        address = group.addresses[await group.leader()]
        async with group.connect(kind=Newer, timeout_s=1) as client:
            with pytest.raises(gong.Rejected, match="no method clear"):
                await client.object.clear()
        async with group.connect(kind=Mistaken, timeout_s=1) as client:
            with pytest.raises(gong.Rejected, match=r"read.only"):
                await client.object.add("behind the log's back")
        async with gong.open_client(address, timeout_s=1) as store:
            with pytest.raises(gong.ClientError, match="replicates a Python object"):
                await KvClient(store).put("a", "b")
        async with group.connect(timeout_s=1) as client:
            create = Calls(Notes).encode(CREATE, (Notes(),), {})
            for body, is_read in ((b"", False), (create, False), (b"2", True)):
                with pytest.raises(gong.Rejected):
                    await client._connection.perform(body, is_read=is_read)
        assert [await member.object.all() for member in group.values()] == [["kept"]] * 3


async def test_a_call_waits_until_the_last_member_has_its_method(tmp_path):
    async with open_group(Newer, tmp_path) as group:
        await group[1].object.add("kept")
        old = await group.follower()
        await group.crash(old)
        await group.start(old, Notes)
        await group[old].object.all()
        async with group.connect(timeout_s=1) as client:
            with pytest.raises(gong.Rejected, match="clear"):
                await client.object.clear()
        assert await group[old].object.all() == ["kept"]
        await group.crash(old)
        await group.start(old)
        async with group.connect() as client:
            await client.object.clear()
        assert await group[old].object.all() == []


async def test_a_client_needs_a_certificate_of_the_members_authority(tmp_path):
    authority = trustme.CA()
    issue(authority, tmp_path, "replica-1", "replica-1.object")
    alice = in_one_file(issue(authority, tmp_path, "alice", "alice"), tmp_path / "all.pem")
    (elsewhere := tmp_path / "elsewhere").mkdir()
    bob = in_one_file(issue(trustme.CA(), elsewhere, "bob", "bob"), elsewhere / "all.pem")
    bob.write_bytes(bob.read_bytes() + authority.cert_pem.bytes())

    def files(name):
        trusted = tmp_path / "authority.pem"
        return Tls(certificate=f"{name}.pem", key=f"{name}.key", authority=trusted)

    async with open_group(Notes, tmp_path, count=1, tls=files(tmp_path / "replica-1")) as group:
        for tls in (None, bob):
            async with group.connect(tls=tls) as client:
                with pytest.raises(gong.Rejected, match=r"TLS|certificate"):
                    await client.object.add("refused")
        for place, tls in enumerate((alice, files(tmp_path / "alice")), start=1):
            async with group.connect(tls=tls) as client:
                assert await client.object.add("trusted") == place


async def test_a_store_is_not_mistaken_for_an_object(tmp_path):
    async with running_cluster(tmp_path, replicas=1) as running:
        address = str(running.cluster.config.replicas[0].client_address)
        async with gong.connect_replicated(Notes, address, timeout_s=TIMEOUT_S) as client:
            with pytest.raises(gong.Rejected, match="is a key-value store"):
                await client.object.add("a")


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"addresses": []}, "addresses: expected a list"),
        ({"addresses": {1: "127.0.0.1:1"}}, "addresses: expected a list"),
        ({"addresses": ["nowhere"]}, "addresses: 'nowhere' is not HOST:PORT"),
        ({"timeout_s": 0}, "timeout_s: expected a number above 0"),
        ({"tls": True}, "tls: expected"),
        ({"kind": Notes()}, "expected a class"),
    ],
)
async def test_a_bad_argument_is_named(options, message):
    with pytest.raises(ConfigError, match=message):
        async with gong.connect_replicated(
            **{"kind": Notes, "addresses": "127.0.0.1:1", **options}
        ):
            pass
