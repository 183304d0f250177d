"""The supervisor explains failed starts, reports crashes, and changes members and versions."""

import os
import signal
import sys
from contextlib import asynccontextmanager
from random import Random

import pytest

import gong
from gong.harness.adapters.programs import find_program
from gong.harness.cluster.nodes import open_system
from gong.harness.cluster.processes import ChangeRefused
from gong.harness.errors import StartError
from tests.support.processes import wait_until

pytestmark = pytest.mark.process

SERVER = """
import signal, socket, sys
signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
listener = socket.create_server((sys.argv[1], int(sys.argv[2])))
print("started", *sys.argv[3:], flush=True)
while True:
    listener.accept()[0].close()
"""


def listen(*arguments):
    return [sys.executable, "-I", "-S", "-c", SERVER, *arguments]


class Listener(gong.System):
    nodes = 1

    def command(self, node):
        return listen(node.host, node.port())

    def client(self, node):
        return node


@asynccontextmanager
async def started(system, directory):
    async with open_system(system, directory=directory, random=Random()) as cluster:
        await cluster.start_all()
        await wait_starts(cluster, 1)
        yield cluster


async def wait_starts(cluster, count):
    log = cluster.logs / "n1.log"
    await wait_until(
        lambda: log.exists() and log.read_text().count("started") == count, what="n1 has started"
    )
    return log.read_text().splitlines()


async def crash(cluster):
    os.kill(cluster.processes(1)[0], signal.SIGUSR1)
    server = cluster._members[1].server
    await wait_until(lambda: server.exit_status() is not None, what="n1 has ended")


@pytest.mark.parametrize("host", ["127.0.0.1", "127.0.0.2"], ids=["port", "host"])
async def test_a_wrong_address_is_named_beside_the_expected_one(tmp_path, host):
    class Misplaced(Listener):
        def command(self, node):
            return listen(host, 0 if host == node.host else node.port())

    async with open_system(Misplaced(), directory=tmp_path, random=Random()) as cluster:
        (node,) = cluster.places
        node.data.mkdir(parents=True)
        await cluster.launch(1)
        await wait_starts(cluster, 1)
        message = rf"it listens on {host}:\d+, but gong expected {node.address()};"
        with pytest.raises(StartError, match=message):
            await cluster._wait_ready(1, grace_s=-Misplaced.start_timeout_s)


@pytest.mark.parametrize("fault", ["kill", "kill_main"])
async def test_a_fault_does_not_hide_a_crash(tmp_path, fault):
    async with started(Listener(), tmp_path) as cluster:
        await crash(cluster)
        getattr(cluster, fault)(1)
    assert cluster.unexpected_ends == ["n1 exited unexpectedly with status -10 (SIGUSR1): started"]


async def test_programs_in_sbin_are_found_without_it_on_the_path(tmp_path, monkeypatch):
    class FromSbin(Listener):
        def command(self, node):
            return ["ldconfig", "--no-such-option"]

    monkeypatch.setenv("PATH", str(tmp_path))
    assert find_program("ldconfig").endswith("/sbin/ldconfig")
    with pytest.raises(StartError, match="no-such-option"):
        async with started(FromSbin(), tmp_path):
            pass


@pytest.mark.parametrize("starts_first", [False, True])
async def test_a_removed_node_may_exit_and_rejoins_without_its_data(tmp_path, starts_first):
    calls = []

    class Changing(Listener):
        nodes = 2
        start_before_add = starts_first

        def set_up(self, node):
            (node.data / "settings").mkdir()  # fails unless the directory was erased

        def join_command(self, node):
            return [*self.command(node), "to join"]

        def remove_node(self, node, members):
            calls.append((node.name, [each.name for each in members]))

        def add_node(self, node, members):
            calls.append(cluster.is_up(node.number))
            if len(calls) == 2:
                raise OSError(f"{members[0].name} is busy")

    async with started(Changing(), tmp_path) as cluster:
        await cluster.remove_node(1)
        await crash(cluster)
        with pytest.raises(ChangeRefused, match="n2 is busy"):
            await cluster.add_node(1)
        await cluster.add_node(1)
        await wait_starts(cluster, 2)
        assert calls == [("n1", ["n2"]), starts_first, starts_first]
        assert cluster.unexpected_ends == []
        await crash(cluster)
        cluster.check_alive()
        assert len(cluster.unexpected_ends) == 1
        await cluster.start(1)
        assert await wait_starts(cluster, 3) == ["started", "started to join", "started"]


async def test_an_upgrade_stops_one_node_gracefully_and_starts_its_new_version(tmp_path):
    class Versioned(Listener):
        nodes = 2
        versions = ("old", "new")

        def command(self, node):
            return listen(node.host, node.port(), node.version)

    async with started(Versioned(), tmp_path) as cluster:
        await cluster.upgrade(1)
        assert await wait_starts(cluster, 2) == ["started old", "terminated", "started new"]
        assert [node.version for node in cluster.client_places] == ["new", "old"]
    assert cluster.unexpected_ends == []
