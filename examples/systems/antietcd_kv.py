"""Test that Antietcd is linearizable with `--stale_read 0`.

This needs `npm install --global antietcd@1.3.1`.

gong search examples/systems/antietcd_kv.py --time 300                    reads of single keys
gong search examples/systems/antietcd_kv.py:prefix_reads --time 300       reads of key prefixes
gong search examples/systems/antietcd_kv.py:quiet_elections --time 300    elections without writes
"""

import json
from base64 import b64decode, b64encode
from contextlib import closing
from dataclasses import replace
from http import HTTPStatus
from http.client import HTTPConnection

import gong
from gong.harness.faults import Need


def encode(text):
    return b64encode(text.encode()).decode()


class Client:
    def __init__(self, node):
        self.connection = HTTPConnection(node.address(), timeout=6)
        self.connection.connect()

    def close(self):
        self.connection.close()

    def post(self, path, body):
        headers = {"Content-Type": "application/json"}
        self.connection.request("POST", f"/v3/{path}", json.dumps(body), headers)
        response = self.connection.getresponse()
        text = response.read().decode()
        if response.status != HTTPStatus.OK:
            raise RuntimeError(text.strip())
        return json.loads(text)

    def get(self, key):
        return self.first_value({"key": encode(f"{key}/value")})

    def put(self, key, value):
        self.post("kv/put", {"key": encode(f"{key}/value"), "value": encode(value)})

    def first_value(self, query):
        rows = self.post("kv/range", query)["kvs"]
        return b64decode(rows[0]["value"]).decode() if rows else None


class PrefixClient(Client):
    def get(self, key):
        return self.first_value({"key": encode(f"{key}/"), "range_end": encode(f"{key}0")})


class Antietcd(gong.System):
    cluster_sizes = (3, 5)
    options = ("--election_timeout", "1000", "--heartbeat_timeout", "200")

    def command(self, node):
        cluster = ",".join(f"{member.name}=http://{member.address()}" for member in node.all)
        return [
            *("antietcd", "--ip", node.host, "--port", str(node.port()), "--data", "data.gz"),
            *("--node_id", node.name, "--cluster", cluster, "--cluster_key", "gong"),
            *("--stale_read", "0", "--logs", "cluster", *self.options),
        ]

    def client(self, node):
        return Client(node)

    def leads(self, node):
        with closing(Client(node)) as client:
            return client.post("maintenance/status", {})["raftState"] == "leader"


class ShortLease(Antietcd):
    """A leader steps down before its followers give up on it, which hides its stale reads."""

    options = (*Antietcd.options, "--leadership_timeout", "300")


class PrefixReads(ShortLease):
    def client(self, node):
        return PrefixClient(node)


class RestartAfterElections(gong.Fault):
    """Cause elections without writes, pause one node, and restart the others."""

    needs = (Need.KILL, Need.PAUSE)

    async def inject(self, cluster, random):
        paused, *others = random.sample(cluster.nodes, len(cluster.nodes))
        with cluster.steering.taken_over(is_quiet=True):
            await cluster.kill(*others)
            await cluster.sleep(10)  # the last node starts one election after another
            await cluster.start(*others)
            await cluster.sleep(1)
            await cluster.pause(paused)
            await cluster.kill(*others)
            await cluster.start(*others)
        await cluster.sleep(3)


test = gong.Test(system=Antietcd, workload="kv", faults=["all"])
prefix_reads = replace(test, system=PrefixReads, faults=["partition-leader"], rate=30, keys=1)
quiet_elections = replace(test, system=ShortLease, faults=[RestartAfterElections], rate=5)
