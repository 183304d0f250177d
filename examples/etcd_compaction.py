"""Test etcd while a custom fault compacts its history and defragments a member.

    gong run examples/etcd_compaction.py           passes
    gong run examples/etcd_compaction.py:unsafe    finds a read that misses a key

The clients read at a fixed revision, as a program does that lists keys page by page. A compaction
can remove that revision. The unsafe client then concludes that the key does not exist.
"""

import time
from base64 import b64decode, b64encode
from dataclasses import replace

import gong
from gong.harness.adapters import etcd
from gong.harness.adapters.connection import Declined
from gong.harness.faults import Role


class Client(etcd.Client):
    def revision(self):
        return self.ask("/v3/kv/range", {"key": "AA=="})["header"]["revision"]

    def get(self, key):
        request = {"key": b64encode(key.encode()).decode(), "revision": self.revision()}
        time.sleep(0.2)  # the program works on an earlier page
        found = self.ask("/v3/kv/range", request).get("kvs")
        return b64decode(found[0]["value"]).decode() if found else None


class UnsafeClient(Client):
    def get(self, key):
        try:
            return super().get(key)
        except Declined:  # "required revision has been compacted"
            return None


class Etcd(etcd.System):
    def client(self, node):
        return Client(node.address())


class UnsafeEtcd(etcd.System):
    def client(self, node):
        return UnsafeClient(node.address())


class Compact(gong.Fault):
    """Discards all old revisions, and has one member rewrite its database file."""

    role = Role.NODE  # the plan aims at each node in turn

    def inject(self, cluster, _random):
        client = cluster.client(cluster.targets[0])
        client.ask("/v3/kv/compaction", {"revision": client.revision(), "physical": True})
        client.ask("/v3/maintenance/defragment", {})


test = gong.Test(
    system=Etcd,
    workload="register",
    faults=[Compact(), "kill-leader"],
    fault_interval_s=2,
    keys=3,
    rate=100,
    time_limit_s=15,
)
unsafe = replace(test, system=UnsafeEtcd)
