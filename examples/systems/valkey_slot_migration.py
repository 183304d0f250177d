"""Test that Valkey 9.1.2 loses no write when a node crashes during an atomic slot migration.

This needs `valkey-server` and `pip install valkey==6.2.0`.

gong run examples/systems/valkey_slot_migration.py
gong run examples/systems/valkey_slot_migration.py:no_preamble   `aof-use-rdb-preamble no`

The nodes have `appendfsync always` and no replicas, so asynchronous replication loses nothing.
"""

import json
from contextlib import closing, suppress
from dataclasses import replace

import valkey

import gong
from gong.harness.faults import Ability

TAG, SLOT = "{a}", 15495  # all keys are in one slot


class Client:
    def __init__(self, node):
        self.db = valkey.Valkey(node.host, node.port(), socket_timeout=5, decode_responses=True)
        self.send = self.db.execute_command
        self.send("PING")

    def close(self):
        self.db.close()

    def get(self, key):
        # The old owner pauses only writes while it hands the slot over, so a GET can be stale.
        # GETEX counts as a write.
        return json.loads(self.send("GETEX", TAG + key) or "null")

    def put(self, key, value):
        self.send("SET", TAG + key, json.dumps(value))

    def identify(self):
        return self.send("CLUSTER", "MYID")

    def rewrite_log(self):
        self.send("BGREWRITEAOF")

    def migrate(self, target):
        self.send("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT, "NODE", target)


class ValkeyCluster(gong.System):
    nodes = 2
    preamble = "yes"

    def command(self, node):
        return [
            *("valkey-server", "--bind", node.host, "--port", str(node.port())),
            *("--cluster-enabled", "yes", "--cluster-port", str(node.port("bus"))),
            *("--cluster-announce-ip", node.host, "--protected-mode", "no"),
            *("--appendonly", "yes", "--appendfsync", "always", "--save", ""),
            *("--aof-use-rdb-preamble", self.preamble),
        ]

    def begin(self, nodes):
        first, second = nodes
        with closing(Client(first)) as client:
            client.send("CLUSTER", "ADDSLOTSRANGE", 0, 8191)
        with closing(Client(second)) as client:
            client.send("CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
            client.send("CLUSTER", "MEET", first.host, first.port(), first.port("bus"))

    def client(self, node):
        return Client(node)

    def is_healthy(self, node):
        Client(node).close()  # PING fails until the data is loaded
        return True

    def is_definite(self, error):
        return str(error).startswith(("MOVED", "CLUSTERDOWN"))


class ClusterWithoutPreamble(ValkeyCluster):
    preamble = "no"


class CrashInMigration(gong.Fault):
    """Move the slot, let its target rewrite the AOF, and kill one node or both."""

    needs = (Ability.SLOW,)

    def inject(self, cluster, random):
        # With so few keys, a migration would otherwise be over in milliseconds.
        cluster.set_links(lambda network: network.slow(1, 2, delay_s=0.3))
        for source, target in ((1, 2), (2, 1)):
            with suppress(valkey.ResponseError):  # only the owner of the slot accepts
                cluster.client(source).migrate(cluster.client(target).identify())
                cluster.count_effect(1)
                break
        cluster.sleep(random.uniform(0.5, 2))
        cluster.client(target).rewrite_log()
        cluster.sleep(random.uniform(0, 2))
        cluster.kill(*random.choice([[1], [2], [1, 2]]))


test = gong.Test(
    system=ValkeyCluster,
    faults=[CrashInMigration()],
    fault_interval_s=8,
    clients=4,
    keys=50,
    rate=40,
    time_limit_s=90,
)
no_preamble = replace(test, system=ClusterWithoutPreamble)
