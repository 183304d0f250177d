"""Find two published bugs in the watches of etcd 3.4.23 and 3.5.1.

    gong run examples/etcd_watches.py              a watch misses a delete (etcd-io/etcd#18089)
    gong run examples/etcd_watches.py:progress     progress is reported too early (etcd-io/etcd#15220)
    gong run examples/etcd_watches.py:neither      passes, because it avoids both

A compaction at the revision of a delete removes that delete, although a watch may still start there.
And a member answers a request for progress at once, even if the watch has not caught up yet. Neither bug
needs a fault. Both are fixed in 3.5.16.
"""

from dataclasses import replace

import gong
from gong.harness.adapters import etcd


class NoCompaction(etcd.Client):
    def compact(self, revision):
        """Keep the whole history."""


class AskingForProgress(NoCompaction):
    asks_for_progress = True


class WithoutCompaction(etcd.System):
    def client(self, node):
        return NoCompaction(node.address())


class WithProgress(etcd.System):
    def client(self, node):
        return AskingForProgress(node.address())


test = gong.Test(system=etcd.System, workload="watch", faults=[], time_limit_s=10)
progress = replace(test, system=WithProgress)
neither = replace(test, system=WithoutCompaction, faults=["kill", "pause"], fault_interval_s=3)
