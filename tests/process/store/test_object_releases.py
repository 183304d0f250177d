"""Claim: no release of an application computes an acknowledged call differently."""

import shutil
import signal
import subprocess
import sys
from contextlib import suppress
from itertools import count
from random import Random

import pytest
import trio
import trustme

import gong
from gong.harness.cluster.network.ports import free_ports
from gong.node.errors import ConfigError
from gong.node.replicated import Tls
from gong.node.replicated.caller import Caller
from gong.node.replicated.replay import PairFile
from gong.node.runtime.persistence.disk import OsDisk
from tests.support.node.certificates import issue
from tests.support.node.objects import OFTEN, open_group, until
from tests.support.paths import ROOT
from tests.support.processes import TIMEOUT_S, started

pytestmark = pytest.mark.process


def shop(fee, limit=100):
    class Shop:
        def __init__(self):
            self.orders = []

        def order(self, name, amount):
            if amount > limit:
                raise ValueError(limit)
            self.orders.append((name, amount + fee))

        def order_and_tell(self, name, amount):
            with suppress(ValueError):
                self.order(name, amount)
            return fee

        @gong.read_only
        def all(self):
            return self.orders

    return Shop


async def refusal(group, me, kind, **options):
    """Return the message with which a member refuses, and check that it serves nothing before."""
    try:
        await group.start(me, kind, **options)
    except gong.ClassMismatch as error:
        return str(error)
    with suppress(gong.Rejected, KeyError):
        pytest.fail(f"it has served {await group[me].object.all()}")
    error = await until(lambda: group.errors.get(me))
    assert isinstance(error, gong.ClassMismatch)
    return str(error)


@pytest.mark.parametrize("end", ["stop", "crash"])
async def test_a_new_fee_without_a_release_is_refused_and_the_advice_works(tmp_path, end):
    async with open_group(shop(1), tmp_path, count=1) as group:
        await group[1].object.order("a", 10)
        if end == "crash":
            await until((tmp_path / "replica-1" / "digest").exists)
        await getattr(group, end)(1)
        for release in (None, 2):
            message = await refusal(group, 1, shop(2), release=release)
            assert "another object than before the restart" in message
            assert "previous class with release=1" in message
        await group.start(1, release=1)
        assert await group[1].object.all() == [("a", 11)]
        await group.stop(1)
        await group.start(1, shop(2), release=2)
        await group[1].object.order("b", 10)
        assert await group[1].object.all() == [("a", 11), ("b", 12)]
        await group.stop(1)
        assert "has moved to release 2" in await refusal(group, 1, shop(1), release=1)


@pytest.mark.parametrize("has_disk", [True, False])
async def test_a_member_that_has_missed_the_calls_is_refused_too(tmp_path, has_disk):
    async with open_group(shop(1), tmp_path) as group:
        await group[3].object.all()
        await group.stop(3)
        await group[1].object.order("a", 10)
        if not has_disk:
            shutil.rmtree(tmp_path / "replica-3")
        assert "another object than member" in await refusal(group, 3, shop(2))
        await group.start(3)
        assert await group[3].object.all() == [("a", 11)]


async def test_a_newcomer_with_a_new_fee_needs_a_new_release(tmp_path):
    async with open_group(shop(1), tmp_path, count=1, release=1) as group:
        await group[1].object.order("a", 10)
        with pytest.raises(gong.ClassMismatch, match="another object than member 1"):
            await group.join(2, 1, kind=shop(2))
        await group.join(2, 1, kind=shop(2), release=2)
        await group[2].object.order("b", 10)
        assert await group[2].object.all() == [("a", 11), ("b", 12)]


async def test_the_only_member_names_the_release_that_must_run_after_a_crash(tmp_path):
    async with open_group(shop(1), tmp_path, count=1, release=1) as group:
        await group[1].object.all()
        await group.stop(1)
        await group.start(1)
        await group[1].object.order("a", 10)
        await group.crash(1)
        assert "run release 1" in await refusal(group, 1, shop(2), release=2)
        await group.start(1)
        assert await group[1].object.all() == [("a", 11)]


async def test_one_member_with_the_old_release_frees_all_after_a_crash_of_all(tmp_path):
    async with open_group(shop(1), tmp_path, release=1) as group:
        await group[1].object.order("a", 10)
        await group.crash(1, 2, 3)
        for me in (1, 2, 3):
            await group.start(me, shop(2), release=2)
        await until(lambda: all("run release 1" in it._host.obstacle() for it in group.values()))
        await group.stop(3)
        await group.start(3)
        assert await group[2].object.all() == [("a", 11)]


async def test_a_call_that_no_member_has_executed_does_not_block_the_new_release(tmp_path):
    async with open_group(shop(1), tmp_path, count=2, release=1) as group:
        for member in group.values():
            await member.object.order("a", 10)
        leader = await group.leader()
        status = group[leader]._host.replica.status
        await group.stop(await group.follower())
        async with trio.open_nursery() as calls:
            calls.start_soon(group[leader].object.order, "cut off", 10)
            await until(lambda: status().leader is None)
            calls.cancel_scope.cancel()
        await group.stop(leader)
        for me in (1, 2):
            await group.start(me, shop(2), release=2)
        for member in group.values():
            assert await member.object.all() == [("a", 11)] * 2


async def test_the_last_snapshot_of_an_upgraded_peer_does_not_begin_the_release(
    tmp_path, monkeypatch
):
    async with open_group(shop(1), tmp_path, release=1) as group:
        for member in group.values():
            await member.object.all()
        leader = await group.leader()
        lagging, other = sorted(group.keys() - {leader})
        await group.stop(lagging)
        version = group[leader].version
        await group[leader].object.order("a", 10)
        status = group[leader]._host.replica.status
        await group.stop(other)
        async with trio.open_nursery() as calls:
            calls.start_soon(group[leader].object.order, "cut off", 10)
            await until(lambda: status().leader is None)
            calls.cancel_scope.cancel()
        await group.stop(leader)
        # Until its announcement is in the log, the peer still seems to have release 1.
        with monkeypatch.context() as patched:
            patched.setattr(Caller, "announce", lambda _: None)
            for me in (lagging, leader):
                await group.start(me, shop(2), release=2)
            await until(lambda: group[lagging]._host.state.version > version)
            await trio.sleep(0.5)
        await group.start(other, shop(2), release=2)
        for member in group.values():
            assert await member.object.all() == [("a", 11)]


async def test_a_member_that_stops_before_it_has_caught_up_does_not_vouch_for_the_log(tmp_path):
    stopped = tmp_path / "replica-1" / "stopped"
    async with open_group(shop(1), tmp_path, count=2, release=1) as group:
        await group[1].object.order("a", 10)
        await group.stop(1, 2)
        assert stopped.read_bytes()
        await group.start(1)
        await group.stop(1)
        assert not stopped.read_bytes()


async def test_ctrl_c_is_deferred_while_a_file_is_opened(tmp_path):
    class CheckingDisk(OsDisk):
        def open(self, path):
            assert trio.lowlevel.currently_ki_protected()
            return super().open(path)

    @trio.lowlevel.disable_ki_protection
    def save():
        file = PairFile(CheckingDisk(), tmp_path / "outcomes")
        file.save(1, 2)
        file.close()

    save()
    assert PairFile(OsDisk(), tmp_path / "outcomes").load(is_valid=True) == (1, 2)


@pytest.mark.parametrize("release", [None, 1])
async def test_a_rescued_log_is_not_restored_with_a_new_fee(tmp_path, release):
    async with open_group(shop(1), tmp_path, count=1, release=release) as group:
        await group[1].object.order("a", 10)
        await until((tmp_path / "replica-1" / "digest").exists)
        await group.crash(1)
    file = tmp_path / "rescued"
    rescue = ["admin", "rescue", file, f"--directory={tmp_path}", "--id=1"]
    await trio.run_process([sys.executable, "-m", "gong", *rescue])
    expected = pytest.RaisesExc(
        ConfigError, match="only release 1" if release else "another object"
    )
    with pytest.RaisesGroup(expected):
        async with open_group(shop(2), tmp_path / "new", count=1, restore=file, release=2):
            pass
    async with open_group(shop(1), tmp_path / "new", 1, restore=file, release=release) as group:
        assert await group[1].object.all() == [("a", 11)]


async def deploy(group, random, kind, release):
    """Restart the members together or in turn. In turn, any of them may be killed."""
    members = random.sample(sorted(group), len(group))
    is_together = random.random() < 0.4
    if is_together:
        for me in members:
            await group.stop(me)
    for me in members:
        if not is_together:
            await random.choice([group.stop, group.crash])(me)
        await group.start(me, kind, release=release)
        if random.random() < 0.3:
            await trio.sleep(random.uniform(0, 0.2))
            await (group.stop if is_together else group.crash)(me)
            await group.start(me, kind, release=release)
        if not is_together:
            await group[me].object.all()
    for member in group.values():
        await member.object.all()


@pytest.mark.parametrize("seed", range(4))
async def test_generated_releases_under_load_agree_with_the_plain_objects(tmp_path, seed):
    random = Random(seed)
    kinds = {release: shop(release, random.randint(5, 10)) for release in (1, 2, 3)}
    names = count()
    possible = {}  # for each order, the entries that it may have left

    def plain(release, name, amount):
        alone = kinds[release]()
        alone.order_and_tell(name, amount)
        return alone.all()

    async def load(find_caller):
        newest = 1
        while True:
            await trio.sleep(0.01)
            if (caller := find_caller()) is None:
                continue
            name = next(names)
            amount = name % 11
            possible[name] = [[], *(plain(release, name, amount) for release in kinds)]
            try:
                release = await caller.object.order_and_tell(name, amount)
            except gong.Rejected:
                possible[name] = [[]]
            except gong.Indeterminate:
                continue
            else:
                assert release >= newest
                newest = release
                possible[name] = [plain(release, name, amount)]

    async with open_group(kinds[1], tmp_path, release=1) as group, group.connect() as client:
        async with trio.open_nursery() as loads:
            loads.start_soon(load, lambda: client)
            for me in group:
                loads.start_soon(load, lambda me=me: group.get(me))
            for release in (2, 3):
                await group[1].changed(group[1].version + 20)
                await deploy(group, random, kinds[release], release)
                assert await client.object.order_and_tell(None, 99) == release
            loads.cancel_scope.cancel()
        for member in group.values():
            orders = await member.object.all()
            for name, entries in possible.items():
                assert [order for order in orders if order[0] == name] in entries
        assert not group.errors


async def test_clients_are_served_while_only_one_member_has_the_new_release(tmp_path):
    async with open_group(shop(1), tmp_path, release=1) as group, group.connect() as client:
        await client.object.order("a", 10)
        old, new = await group.leader(), await group.follower()
        await group.stop(new)
        await group.start(new, shop(2), release=2)
        await group[new].object.all()
        assert await client.object.order_and_tell("b", 10) == 2
        assert await group[old].object.order_and_tell("c", 10) == 2
        assert await group[old].object.all() == [("a", 11), ("b", 12), ("c", 12)]
        with pytest.raises(ValueError, match="100"):
            await group[old].object.order("d", 101)
        assert not group[old]._host.replica.obstacle()
        await group.stop(new)
        await until(lambda: "has moved to release 2" in group[old]._host.replica.obstacle())
        group[old]._host._timeout_s = 0.2
        with pytest.raises(gong.Rejected):
            await group[old].object.order("e", 10)


async def test_an_outdated_member_truncates_its_log_and_keeps_an_object_that_it_cannot_decode(
    tmp_path,
):
    class Tag:
        pass

    class Tagged(shop(2)):
        def tag(self):
            self.last_tag = Tag()

    upgraded = {"kind": Tagged, "release": 2, "types": [Tag]}
    async with open_group(shop(1), tmp_path, release=1, snapshots=OFTEN) as group:
        await group[1].object.order("a", 10)
        await group.stop(1)
        await group.start(1, **upgraded)
        await group[1].object.tag()
        tagged_in = group[1]._host.machine.executed_upto
        cores = [group[me]._host.replica.core for me in (2, 3)]
        count = 1
        while min(core.log.truncated_upto for core in cores) < tagged_in:
            await group[2].object.order("b", 10)
            count += 1
        await group.stop(1, 2, 3)
        assert "has moved to release 2" in await refusal(group, 2, shop(1), release=1)
        for me in (2, 3):
            await group.start(me, **upgraded)
        assert len(await group[2].object.all()) == count


async def test_an_outdated_member_forwards_under_tls_to_a_member_that_joins_later(tmp_path):
    authority = trustme.CA()
    for me in (1, 2, 3):
        issue(authority, tmp_path, f"replica-{me}", f"replica-{me}.object")
    files = {"certificate": "{server}.pem", "key": "{server}.key", "authority": "authority.pem"}
    tls = Tls(**{name: tmp_path / file for name, file in files.items()})
    async with open_group(shop(1), tmp_path, count=2, release=1, tls=tls) as group:
        await group[1].object.order("a", 10)
        await group.stop(2)
        await group.start(2, shop(2), release=2)
        await group[2].object.all()
        await group[1].object.order("b", 10)
        await group.join(3, 2, kind=shop(2), release=2)
        await group[3].object.all()
        await group[3].remove_member(2)
        await until(lambda: 2 not in group)
        await group[1].object.order("c", 10)
        assert await group[1].object.all() == [("a", 11), ("b", 12), ("c", 12)]


async def test_a_forwarded_call_that_is_refused_or_cancelled_holds_up_no_other(tmp_path):
    class Older(shop(1)):
        def refund(self):
            self.orders.clear()

    async with open_group(Older, tmp_path, count=2, release=1) as group:
        await group[1].object.order("a", 10)
        await group.stop(2)
        await group.start(2, shop(2), release=2)
        await group[2].object.all()
        await group[1].object.all()
        async with trio.open_nursery() as calls:
            calls.start_soon(group[1].object.refund)
            async with trio.open_nursery() as orders:
                for name in range(200):
                    orders.start_soon(group[1].object.order, name, 10)
            calls.cancel_scope.cancel()
        assert len(await group[1].object.all()) == 201
        assert not group[1]._host.forwarder._calls
        group[1]._host._timeout_s = 3
        with pytest.raises(gong.Rejected, match="has no method refund"):
            await group[1].object.refund()


@pytest.mark.parametrize("library", ["trio", "asyncio", "blocking", "in a method", "in a snapshot"])
async def test_sys_exit_in_a_signal_handler_is_a_clean_stop(tmp_path, library):
    [port] = free_ports(1, Random())
    program = [sys.executable, "-m", "tests.support.programs.terminated_member", library]
    # A method that was cut short leaves no snapshot, and the same release executes it again.
    totals = [(1, 1), (1, 12)] if library == "in a method" else [(1, 1), (2, 3)]
    for release, total in totals:
        command = [*program, tmp_path, f"127.0.0.1:{port}", str(release)]
        with trio.fail_after(TIMEOUT_S):
            async with started(command, cwd=ROOT, stdout=subprocess.PIPE) as process:
                assert await process.stdout.receive_some() == b"%d" % total
                if library in ("asyncio", "blocking"):  # the others signal themselves
                    process.send_signal(signal.SIGTERM)
                assert await process.wait() == 0
