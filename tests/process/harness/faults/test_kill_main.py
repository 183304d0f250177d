"""Killing only the main process of a server, whose children live on."""

import sys
from contextlib import asynccontextmanager
from pathlib import Path
from random import SystemRandom

import pytest

import gong
from gong.harness.cluster.network.namespaces import why_not
from gong.harness.cluster.network.opening import open_network
from gong.harness.cluster.nodes import open_system
from gong.harness.errors import StartError
from tests.support.processes import wait_until

pytestmark = pytest.mark.process

SERVER = """
import fcntl, os, socket, sys, time
host, port, child = sys.argv[1:]
lock = open("lock", "w")
fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
if child == "serves":
    lock.close()
is_child = os.fork() == 0
if is_child and child == "idles":
    lock.close()
if is_child == (child == "serves"):
    listener = socket.create_server((host, int(port)))
time.sleep(1000)
"""


class Forking(gong.System):
    def __init__(self, child):
        self._child = child

    def command(self, node):
        return [sys.executable, "-S", "-c", SERVER, node.host, node.port(), self._child]

    def client(self, node):
        raise NotImplementedError


def is_alive(process):
    try:
        return Path(f"/proc/{process}/stat").read_text().split()[2] != "Z"
    except FileNotFoundError, ProcessLookupError:
        return False


@asynccontextmanager
async def one_node(system, directory, network):
    if network == "namespaces" and why_not():
        pytest.skip(f"no network namespaces: {why_not()}")
    random = SystemRandom()
    async with (
        open_network(network, nodes=1, random=random) as links,
        open_system(system, directory=directory, nodes=1, random=random, network=links) as cluster,
    ):
        yield cluster


@pytest.mark.parametrize("network", ["proxies", "namespaces"])
@pytest.mark.parametrize(
    ("child", "survives"), [("idles", True), ("serves", False), ("holds the lock", False)]
)
async def test_a_child_lives_on_unless_it_prevents_the_restart(tmp_path, child, survives, network):
    async with one_node(Forking(child), tmp_path, network) as cluster:
        await cluster.start_all()
        main, orphan = cluster.processes(1)
        cluster.kill_main(1)
        await wait_until(lambda: not is_alive(main), what="the main process ends")
        assert is_alive(orphan)
        await cluster.start(1)
        assert is_alive(orphan) == survives
        cluster.check_alive()
        assert (cluster.is_up(1), cluster.unexpected_ends) == (True, [])
    assert not is_alive(orphan)


async def test_a_node_in_a_namespace_is_not_healthy_before_it_listens_again(tmp_path):
    system = Forking("idles")
    async with one_node(system, tmp_path, "namespaces") as cluster:
        await cluster.start_all()
        processes = cluster.processes(1)
        cluster.kill(1)
        await wait_until(lambda: not any(map(is_alive, processes)), what="the server ends")
        system.command = lambda _: ["sleep", "1000"]
        system.start_timeout_s = 0.3
        with pytest.raises(StartError, match="n1 was not healthy"):
            await cluster.start(1)
