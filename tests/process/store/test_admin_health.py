"""`gong admin health` passes only a cluster whose members all respond, commit and agree."""

import os
import signal
from itertools import count

import pytest
import trio

from gong.clients.admin import health
from gong.clients.admin.discovery import Contact
from gong.clients.admin.health import check_health
from gong.node.runtime.persistence.journal import Journal
from gong.node.types import Address
from tests.support.node.objects import Notes, open_group
from tests.support.processes import TIMEOUT_S, gong, running_cluster

pytestmark = pytest.mark.process


async def find_problems(contact, *, timeout_s):
    return (await check_health(contact, timeout_s=timeout_s)).problems


async def wait_healthy(contact):
    with trio.fail_after(TIMEOUT_S):
        while await find_problems(contact, timeout_s=TIMEOUT_S):  # noqa: ASYNC110
            await trio.sleep(0.1)


def contact_of(group):
    return Contact.of_replicas(map(Address.parse, group.addresses.values()))


@pytest.mark.parametrize(("protocol", "shards"), [("multipaxos", 1), ("mdl", 2)])
async def test_a_frozen_or_dead_member_is_named_and_no_key_is_left(tmp_path, protocol, shards):
    async with running_cluster(tmp_path, protocol=protocol, shards=shards) as running:
        master = running.cluster.config.master
        await wait_healthy(Contact(master))
        healthy = await gong("admin", "--master", master, "health")
        assert (healthy.code, healthy.out.startswith("healthy")) == (0, True), healthy
        assert (await gong("kv", "--master", master, "list")).out == ""

        victim = running.cluster.replicas[-1]
        os.kill(running.pid(victim), signal.SIGSTOP)
        frozen = await gong("admin", "--master", master, "health")
        hurried = await gong("admin", "--master", master, "health", "--timeout", "0.5")
        running.kill(victim)
        dead = await gong("admin", "--master", master, "health")
        for found in (frozen, dead):
            assert found.code == 1
            assert f"replica {victim}: it is unreachable" in found.out
        assert hurried.code == 1

        await running.cluster.start(victim)
        await wait_healthy(Contact(master))


async def test_a_cluster_whose_disks_hang_cannot_commit(tmp_path, monkeypatch):
    disks_work = trio.Event()
    token = trio.lowlevel.current_trio_token()
    sync = Journal.sync

    def hanging_sync(journal):
        trio.from_thread.run(disks_work.wait, trio_token=token)
        sync(journal)

    async with open_group(Notes, tmp_path) as group:
        await wait_healthy(contact_of(group))
        monkeypatch.setattr(Journal, "sync", hanging_sync)
        try:
            problems = await find_problems(contact_of(group), timeout_s=3)
        finally:
            disks_work.set()
        assert "the cluster cannot commit" in "".join(problems)


async def test_a_rolling_deployment_can_wait_for_health_after_each_member(tmp_path):
    async with open_group(Notes, tmp_path, release=1) as group:
        contact = contact_of(group)
        await wait_healthy(contact)
        for me in (1, 2, 3):
            await group.stop(me)
            await group.start(me, release=2)
            await wait_healthy(contact)
            found = await check_health(contact, timeout_s=TIMEOUT_S)
            reason = "it is outdated, because it has release 1 and the object has release 2"
            assert found.outdated == [
                f"replica {later} was not compared: {reason}" for later in range(me + 1, 4)
            ]


async def test_outdated_members_are_not_healthy_without_an_upgraded_one(tmp_path, monkeypatch):
    async with open_group(Notes, tmp_path, release=1) as group:
        await wait_healthy(contact_of(group))
        await group.stop(1)
        await group.start(1, release=2)
        await wait_healthy(contact_of(group))

        async def stop_the_upgraded_member(*_):
            await group.stop(1)

        monkeypatch.setattr(health, "_uncommitted", stop_the_upgraded_member)
        problems = await find_problems(contact_of(group), timeout_s=TIMEOUT_S)
        assert "replica 2: unknown: it is outdated" in "".join(problems)


TICKETS = count()


class Tickets:
    def __init__(self):
        self.last = None

    def draw(self):
        self.last = next(TICKETS)


async def test_an_object_whose_members_differ_is_not_healthy(tmp_path):
    async with open_group(Tickets, tmp_path, caches=["TICKETS"]) as group:
        await wait_healthy(contact_of(group))
        await group[1].object.draw()
        problems = await find_problems(contact_of(group), timeout_s=TIMEOUT_S)
        assert "differ" in "".join(problems)
