"""In real time, gong watches where servers connect to. The outside servers are these tests' own."""

import json
import os
import socket
import subprocess
import sys
from pathlib import Path
from random import Random
from select import select

import pytest
import trio

import gong
from gong.harness.cluster.connections import watching_connections
from gong.harness.cluster.network import connect_filter
from gong.harness.cluster.network.namespaces import why_not
from gong.harness.cluster.network.opening import open_network
from gong.harness.cluster.nodes import open_system
from gong.harness.errors import InputError
from tests.support.programs import forwarder

pytestmark = pytest.mark.process

FORWARDER = f"{sys.executable} -I -S {forwarder.__file__}"
TEST = f"""
import runpy, gong

ask, SERVE = runpy.run_path({forwarder.__file__!r})["ask"], "{FORWARDER} {{host}}:{{port}}"

class Client(gong.StackClient):
    def add(self, number):
        ask(self.api.address, f"ADD {{number}}")

    def stored(self):
        return [*map(int, ask(self.hook.address, "GET"))]

services = dict(hook=gong.Service(SERVE), api=gong.Service(SERVE + " target"))
load = gong.Workload(
    lambda context: gong.Request("add", value=context.serial),
    invariants=gong.exactly_once("add", "stored"),
)
stack = gong.Stack(**services, client=Client, settle_s=0.3, **OPTIONS)
test = gong.Test(stack, load, faults=[], clients=1, rate=20, time_limit_s=3, seed=1)
"""


def run(folder, *flags, **options):
    """Run gong in a process of its own, for which the sockets of this one are outside the test."""
    (folder / "app.py").write_text(TEST.replace("OPTIONS", repr(options)))
    command = [sys.executable, "-m", "gong.harness", "run", "app.py", "--json", *flags]
    done = subprocess.run(command, cwd=folder, capture_output=True, timeout=120, check=False)
    assert done.stdout, done.stderr
    return json.loads(done.stdout)


def test_a_service_cannot_reach_a_server_outside_the_test(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as outside:
        env = {"CACHE_PORT": (port := outside.getsockname()[1])}
        result = run(tmp_path, env=env, migrate="echo localhost:$CACHE_PORT > target")
        assert not select([outside], [], [], 0)[0]
    assert result["outcome"] == "undecided"
    assert result["reason"].startswith(
        f"api tried to connect to 127.0.0.1:{port}, which is outside"
    )
    assert "CACHE_PORT" in result["reason"]


def test_a_migration_reaches_only_the_outside_servers_that_are_allowed(tmp_path):
    with (
        socket.create_server(("127.0.0.1", 0)) as allowed,
        socket.create_server(str(tmp_path / "db"), family=socket.AF_UNIX) as outside,
    ):
        script = f"import socket as s; s.create_connection({allowed.getsockname()}); "
        script += "s.socket(s.AF_UNIX).connect('db')"
        name = f"localhost:{allowed.getsockname()[1]}"
        result = run(tmp_path, migrate=f'{sys.executable} -c "{script}"', allow_outside=[name])
        assert select([allowed, outside], [], [], 0)[0] == [allowed]
    assert f"migrate tried to connect to {tmp_path}/db, which is outside" in result["reason"]


def test_an_allowed_server_needs_a_port():
    with pytest.raises(InputError, match="allow_outside has 'localhost'; expected HOST:PORT"):
        gong.Stack(api=gong.Service("true"), allow_outside="localhost")


@pytest.mark.parametrize("time", ["--virtual-time", "--no-virtual-time"])
def test_calls_to_an_address_that_is_stored_as_data_get_faults(tmp_path, time):
    flags = "--faults=lose-response:hook", "--fault-interval=1", time
    result = run(tmp_path, *flags, migrate="echo {hook.address} > target")
    assert result["outcome"] == "failed", result
    assert "to hook, the response was lost" in result["counterexample"]["explanation"]


@pytest.mark.parametrize(
    ("privileges", "mode", "reason"),
    [("drop", 0o644, ""), ("drop", 0o4644, "helper would lose"), ("keep", 0o644, "needs root")],
)
def test_an_ordinary_user_keeps_the_privileges_of_programs(tmp_path, privileges, mode, reason):
    tmp_path.chmod(0o755)
    (tmp_path / "helper").touch()
    (tmp_path / "helper").chmod(mode)
    (tmp_path / "start.sh").write_text("grep NoNewPrivs /proc/self/status || ./helper")
    program = f"import os, runpy, sys; main = runpy.run_path({connect_filter.__file__!r})['main']; "
    program += "os.geteuid() or os.setuid(65534); main(*sys.argv[1:])"
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
        listener.bind("")
        listener.listen()
        words = listener.getsockname()[1:], "n1", privileges, "sh", "start.sh"
        status = subprocess.check_output([sys.executable, "-Sc", program, *words], cwd=tmp_path)
        with listener.accept()[0] as server:
            assert reason in server.recv(1000).decode()
    inherited = b"NoNewPrivs:\t1" in Path("/proc/self/status").read_bytes()
    assert status.split()[1] == (b"0" if reason and not inherited else b"1")


class Pair(gong.System):
    """The first node passes numbers on to the second, which also has a port for UDP."""

    nodes = 2

    def client(self, node):
        raise NotImplementedError

    def command(self, node):
        if node.number == 1:
            return f"{FORWARDER} {node.address()} target"
        script = (
            "import os, socket, sys; s = socket.socket(type=socket.SOCK_DGRAM); "
            f"s.bind({node.host, node.port()}); s.set_inheritable(True); "
            "os.execv(sys.argv[1], sys.argv[1:])"
        )
        return [sys.executable, "-Sc", script, *FORWARDER.split(), f"own,{node.address()}"]


@pytest.mark.parametrize("kind", ["proxies", "namespaces"])
async def test_traffic_that_bypasses_a_fault_is_reported(tmp_path, kind):
    if kind == "namespaces" and (problem := why_not()):
        pytest.skip(problem)
    if kind == "proxies" and os.geteuid():
        pytest.skip("only root watches the connections of an adapter behind proxies")
    found = []
    async with (
        open_network(kind, nodes=2, random=Random(1)) as network,
        open_system(Pair(), directory=tmp_path, random=Random(), network=network) as cluster,
        watching_connections(cluster, found, lambda _, problem: pytest.fail(problem)),
    ):
        await cluster.start_all()
        first, second = cluster.places
        network.slow(1, 2, delay_s=0.001)
        for target in first.way_to(second), second.address(), "../n2/own":
            (first.data / "target").write_text(target)
            await trio.to_thread.run_sync(forwarder.ask, first.address(), "ADD 1")
    expected = [f"n1 used the Unix socket {second.data}/own to reach n2;"]
    if kind == "proxies":  # the similar case is UDP
        expected += [f"{second.address()} instead of its proxy to reach n2 (and 1 similar case)"]
    for words, finding in zip(expected, found, strict=True):
        assert words in finding.text
