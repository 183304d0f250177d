"""Claim: processes join and leave a replicated object from Python, and no list has to be edited."""

import shutil
from random import Random

import pytest
import trio
import trustme

import gong
from gong.harness.cluster.network.ports import free_ports
from gong.node.core.interface import Received
from gong.node.core.multipaxos.messages import Learn
from gong.node.errors import ConfigError, Removed
from gong.node.replicated import Timing, Tls, membership
from tests.support.node.certificates import issue
from tests.support.node.objects import OFTEN, Notes, open_group, until
from tests.support.processes import TIMEOUT_S

pytestmark = pytest.mark.process


def members_of(member):
    return member._host.replica.configuration.members


def known_to(client):
    return set(map(str, client._connection._shards[0]._router._selector._replicas))


async def test_all_members_are_replaced_and_restart_with_what_they_first_knew(tmp_path):
    async with open_group(Notes, tmp_path, snapshots=OFTEN) as group, group.connect(1) as client:
        for note in range(20):
            await client.object.add(note)
        for old, new in ((1, 4), (2, 5), (3, 6)):
            await group.join(new, through=old)
            assert new in members_of(group[new])
            await until(lambda: group.addresses[new] in known_to(client))  # noqa: B023
            await group[new].remove_member(old)
            assert type(await until(lambda: group.errors.get(old))) is Removed  # noqa: B023
            await client.object.add(new)
        await group.crash(4, 5, 6)
        for old, new in ((1, 4), (2, 5), (3, 6)):
            await group.join(new, through=old)  # which has been gone for a while
        for caller in (client, *group.values()):
            assert await caller.object.all() == [*range(20), 4, 5, 6]
        await group[4].remove_member(1)
        assert members_of(group[4]) == (4, 5, 6)
        await until(lambda: known_to(client) == {group.addresses[me] for me in (1, 4, 5, 6)})


async def test_processes_join_one_member_at_the_same_time_and_outlive_it(tmp_path):
    async with open_group(Notes, tmp_path, count=1) as group:
        async with trio.open_nursery() as joining:
            for me in (2, 3):
                joining.start_soon(group.join, me, 1)
        await group[3].object.add("a")
        await group.crash(1)
        assert await group[2].object.add("b") == 2
        await group.crash(2, 3)
        for me in (1, 2):
            await group.start(me, members={me: group.addresses[me]})
        assert await group[1].object.all() == ["a", "b"]


@pytest.mark.parametrize("me", [1, 3], ids=["founder", "joiner"])
async def test_a_member_that_lost_its_disk_recovers_with_its_first_arguments(tmp_path, caplog, me):
    async with open_group(Notes, tmp_path, count=1) as group:
        for other in (2, 3):
            await group.join(other, through=1)
        await group[3].object.add("a")
        await group.crash(me)
        shutil.rmtree(tmp_path / f"replica-{me}")
        await group.start(me, members={me: group.addresses[me]}, join=me > 1 and group.addresses[1])
        assert await group[me].object.all() == ["a"]
    assert "it will recover its state from the other replicas before it votes" in caplog.text


async def test_a_join_that_was_interrupted_is_completed_at_the_next_start(tmp_path, monkeypatch):
    async def crash(*_):
        raise ConfigError("crashed")

    async with open_group(Notes, tmp_path, count=1) as group:
        await group[1].object.add("a")
        with monkeypatch.context() as early:
            early.setattr(membership.Membership, "join", crash)
            with pytest.raises(ConfigError, match="crashed"):
                await group.join(2, through=1)
        await group.join(2, through=1)
        assert members_of(group[2]) == (1, 2)
        assert await group[2].object.all() == ["a"]


@pytest.mark.parametrize("who", ["leader", "follower"])
async def test_a_member_that_removes_itself_keeps_its_block(tmp_path, who):
    async with open_group(Notes, tmp_path) as group:
        me = await getattr(group, who)()
        await group[me].remove_member(me)
        with pytest.raises(gong.Rejected, match="has stopped"):
            await group[me].object.add("a")
        assert await group[me % 3 + 1].object.add("b") == 1
        assert not group.errors


async def test_an_old_member_is_told_of_its_removal_and_not_of_the_calls_after_it(tmp_path):
    class Newer(Notes):
        def clear(self):
            self.notes.clear()

    async with open_group(Newer, tmp_path) as group:
        leader, old = group[await group.leader()], await group.follower()
        await group.crash(old)
        await group.start(old, Notes)
        await group[old].object.add("a")
        await group.crash(old)
        await leader.remove_member(old)
        await leader.object.clear()
        # The slots arrive together, as they do if the link is slow.
        entries = leader._host._core.log.entries(1, leader._host.machine.executed_upto)
        await group.start(old, Notes)
        group[old]._host.replica.inbox.post(Received(leader.me, Learn(tuple(entries), 0)))
        assert type(await until(lambda: group.errors.get(old))) is Removed


async def test_the_class_of_a_joiner_is_known_before_it_is_added(tmp_path):
    class Newer(Notes):
        def clear(self):
            self.notes.clear()

    async with open_group(Newer, tmp_path, count=1) as group:
        await group[1].object.add("a")
        host, obstacles = group[1]._host, []
        body, on_executed = host.calls.encode("clear", (), {}), host.machine._on_executed

        def look():
            on_executed()
            if host.machine.configuration and 2 in host.machine.configuration.members:
                obstacles.append(host.state.obstacle(body, is_read=False))

        host.machine._on_executed = look
        await group.join(2, through=1, kind=Notes)
        assert await group[2].object.add("b") == 2
        assert obstacles
        assert all("member 2 cannot execute it" in each for each in obstacles)


@pytest.mark.parametrize("is_related", [True, False])
async def test_a_joiner_that_cannot_execute_the_log_is_not_added(tmp_path, is_related):
    class Newer(Notes):
        def clear(self):
            self.notes.clear()

    class Unrelated:
        def __init__(self):
            self.total = 0

        def add(self, amount):
            self.total += amount

    async with open_group(Newer, tmp_path, count=1) as group:
        await (group[1].object.clear() if is_related else group[1].object.all())
        message = "has no method clear" if is_related else "of another class Newer"
        with pytest.raises(gong.ClassMismatch, match=message):
            await group.join(2, through=1, kind=Notes if is_related else Unrelated)
        assert await group[1].object.add("a") == 1
        assert members_of(group[1]) == (1,)


async def test_blocking_code_joins_saves_and_removes_under_tls(tmp_path):
    authority = trustme.CA()
    for me in (1, 2):
        issue(authority, tmp_path, f"replica-{me}", f"replica-{me}.object")
    files = {"certificate": "{server}.pem", "key": "{server}.key", "authority": "authority.pem"}
    tls = Tls(**{name: tmp_path / file for name, file in files.items()})

    def take_over(own, contact):
        options = {"directory": tmp_path, "join": contact, "tls": tls, "timeout_s": TIMEOUT_S}
        with gong.open_replicated(Notes, {2: own}, me=2, **options) as replica:
            replica.backup(tmp_path / "file.gong")
            replica.remove_member(1)
            return replica.object.add("b")

    async with open_group(Notes, tmp_path, count=1, tls=tls) as group:
        await group[1].object.add("a")
        group.add_addresses(2)
        assert await trio.to_thread.run_sync(take_over, group.addresses[2], group.addresses[1]) == 2
    assert (tmp_path / "file.gong").exists()


async def test_a_removal_that_would_stop_the_object_is_rejected(tmp_path):
    async with open_group(Notes, tmp_path) as group:
        leader, dead = group[await group.leader()], await group.follower()
        [alive] = group.keys() - {leader.me, dead}
        await group.crash(dead)
        with pytest.raises(gong.Rejected, match="it is not a member; the members are 1, 2, 3"):
            await leader.remove_member(9)
        with pytest.MonkeyPatch.context() as impatient:
            impatient.setattr(leader._host.membership, "_timeout_s", 1.5)
            with pytest.raises(gong.Rejected, match="only 1 of the other members"):
                await leader.remove_member(alive)
        await leader.remove_member(dead)
        await leader.remove_member(alive)
        with pytest.raises(gong.Rejected, match="it is the only member"):
            await leader.remove_member(leader.me)
        assert await leader.object.add("a") == 1


async def test_a_join_that_cannot_succeed_says_why(tmp_path, monkeypatch):
    own, nobody = (f"127.0.0.1:{port}" for port in free_ports(2, Random()))
    monkeypatch.setattr(membership, "UNHEARD_S", 1)
    timing = Timing(election_timeout_ticks=150)  # so that the leader stays on a busy machine
    async with open_group(Notes, tmp_path, timing=timing) as group:
        await group[1].remove_member(3)
        for me, options, message in (
            (3, {}, "replica 3 was removed"),
            (2, {}, "replica 2 is already a member"),
            (4, {"members": {4: group.addresses[2]}}, "is already used by replica 2"),
            (4, {"join": own}, "this member's own address"),
            (4, {"join": "nowhere"}, "join: 'nowhere' is not HOST:PORT"),
            (4, {"join": nobody, "timeout_s": 0.3}, f"found no leader through {nobody}"),
            (4, {"name": "other", "timeout_s": 1}, "'other'"),
            (4, {"timing": Timing(lease_ticks=9), "timeout_s": 1}, "leases"),
            (4, {"restore": "file"}, "cannot be combined"),
            (4, {"listen": nobody}, f"the leader does not reach this member at {own}"),
        ):
            usual = {
                "members": {me: own},
                "join": group.addresses[1],
                "directory": tmp_path / "new",
            }
            with pytest.raises(ConfigError, match=message):
                async with gong.open_replicated(Notes, me=me, **usual | options):
                    pass
        assert await group[1].object.add("a") == 1
