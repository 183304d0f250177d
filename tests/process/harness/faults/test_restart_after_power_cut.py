"""A node that restarts may depend on a peer which still waits on a half-open connection to it."""

import socket
import sys

import pytest

import gong
from gong.harness.cluster.network.interface import Ability
from gong.harness.faults.fault import Need
from gong.harness.virtual.supervisor import why_not
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

SERVER = """
import socket, sys, time, uuid

port, greeting_port, peer, patience = sys.argv[1:]
if peer == "-":  # this node serves only after its peer has called
    greeting = socket.create_server(("", int(greeting_port))).accept()
server = socket.create_server(("", int(port)))

def greet():
    while True:
        try:
            with socket.create_connection(peer.split(":")) as connection:
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, patience == "keepalives")
                connection.settimeout(100 if patience == "timeout" else None)
                connection.recv(1)
        except OSError:
            time.sleep(0.1)

if peer != "-":
    import threading
    threading.Thread(target=greet).start()
while True:
    with server.accept()[0] as client:
        client.sendall(uuid.uuid4().hex.encode())
"""


class Client:
    def __init__(self, node):
        self.node = node

    def generate(self):
        with socket.create_connection((self.node.host, self.node.port()), timeout=1) as connection:
            return int(connection.recv(32), 16)


class Pair(gong.System):
    nodes, start_timeout_s = 2, 5

    def __init__(self, patience):
        self.patience = patience

    def command(self, node):
        peer = node.others[0].address("greeting") if node.number == 1 else "-"
        ports = map(str, (node.port(), node.port("greeting")))
        return [sys.executable, "-I", "-S", "-c", SERVER, *ports, peer, self.patience]

    def client(self, node):
        return Client(node)


class CutSecond(gong.Fault):
    needs = (Need.KILL, Ability.CUT)

    async def inject(self, cluster, random):
        await cluster.cut_power(2)


@pytest.mark.parametrize(
    ("patience", "outcome"), [("keepalives", "passed"), ("timeout", "passed"), ("none", "failed")]
)
def test_a_restart_fails_only_if_the_peer_would_wait_forever(patience, outcome, tmp_path):
    if problem := why_not():
        is_missing(problem)
    test = gong.Test(Pair(patience), "unique-ids", [CutSecond()], rate=20, time_limit_s=4, seed=1)
    finished = gong.run(test, out=tmp_path, virtual_time=True)
    assert finished.outcome == outcome, finished.result["reason"]
    assert ("healthy within" in str(finished.result["reason"])) == (outcome == "failed")
    assert ("exceeds `start_timeout_s`" in str(finished.result["notes"])) == (outcome == "passed")
