"""Test that zmq-raft applies each update once, in one order, and keeps it.

This needs Node.js 14, for which the binding of ZeroMQ is prebuilt, and
`npm install zmq-raft@0.5.0 debug@4` in this directory or in one above it.

gong search examples/systems/zmq_raft_lists.py --time 300
gong search examples/systems/zmq_raft_lists.py:lost_responses --time 300
"""

import json
import socket
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import gong
from gong.harness.faults import Ability


class Client:
    served_by = None  # the library's client sends each update to the leader

    def __init__(self, node):
        with socket.create_connection((node.host, node.port()), 6) as connection:
            self.stream = connection.makefile("rw")

    def close(self):
        self.stream.close()

    def call(self, *request):
        print(json.dumps(request), file=self.stream, flush=True)
        if not (line := self.stream.readline()):
            raise ConnectionResetError
        response = json.loads(line)
        if "error" in response:
            raise RuntimeError(response["error"])
        return response["result"]

    def read(self, key):
        return self.call("read", key)

    def append(self, key, value):
        self.call("append", key, value)


class ZmqRaft(gong.System):
    cluster_sizes = (3, 5)

    def command(self, node):
        peers = [{"id": peer.name, "url": f"tcp://{peer.address('raft')}"} for peer in node.all]
        options = {"id": node.name, "host": node.host, "port": node.port(), "peers": peers}
        return ["node", Path(__file__).with_name("zmq_raft_server.js"), json.dumps(options)]

    def client(self, node):
        return Client(node)

    def leads(self, node):
        with closing(Client(node)) as client:
            return client.call("leads")


class LoseResponses(gong.Fault):
    """Delay the responses of one follower, and reset its connections while they are on the way."""

    needs = (Ability.SLOW, Ability.BREAK)

    async def inject(self, cluster, random):
        follower = random.choice([node for node in cluster.nodes if not cluster.leads(node)])
        for other in set(cluster.nodes) - {follower}:
            await cluster.set_links(lambda net, to=other: net.slow(follower, to, delay_s=0.05))
        await cluster.sleep(0.5)
        for other in set(cluster.nodes) - {follower}:
            cluster.network.break_connections(follower, other)


test = gong.Test(system=ZmqRaft, workload="append-list", faults=["all"])
lost_responses = replace(test, faults=[LoseResponses], fault_interval_s=1, rate=50)
