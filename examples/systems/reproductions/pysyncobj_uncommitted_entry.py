"""PySyncObj 0.3.17 reports success for a write that was never committed, and then loses it.

Three nodes with default settings run in this process, and a node is paused while the script does
not tick it. The exit status is 1 if the bug shows. This needs `pip install pysyncobj==0.3.17`.
As a control, pass --no-fault to keep the leader running.
"""

import os
import socket
import sys
import time

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated  # noqa: E402

FAULT = "--no-fault" not in sys.argv
BALLAST = os.urandom(300_000)  # the snapshot must take several messages


class Store(SyncObj):
    def __init__(self, address):
        super().__init__(address, addresses, SyncObjConf(autoTick=False))
        self.data = {"ballast": BALLAST}

    @replicated
    def put(self, key, value):
        self.data[key] = value


def free_address():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return f"127.0.0.1:{listener.getsockname()[1]}"


def run(running, until):
    deadline = time.monotonic() + 60
    while not until():
        if time.monotonic() > deadline:
            raise TimeoutError
        for node in running:
            node.doTick(0.005)


def leader(running):
    return next((node for node in running if node.getStatus()["leader"] == node.selfNode), None)


addresses = [free_address() for _ in range(3)]
nodes = [Store(address) for address in addresses]
run(nodes, until=lambda: all(n.isNodeConnected(peer) for n in nodes for peer in n.otherNodes))
run(nodes, until=lambda: leader(nodes) and all(node.raftLastApplied > 1 for node in nodes))

# The leader appends a write to its log, and is paused before it sends it.
old, outcomes = leader(nodes), []
old.put("x", 1, callback=lambda _, outcome: outcomes.append(outcome))
old.doTick()

# The other nodes elect a leader, commit more entries, and compact their logs.
others = [node for node in nodes if node is not old or not FAULT]
resume_at = time.monotonic() + 2 * old.conf.connectionTimeout
run(others, until=lambda: leader(others) and time.monotonic() > resume_at)
for key in "abc":
    leader(others).put(key, 1)
run(others, until=lambda: all("c" in node.data for node in others))
for node in others:
    node.forceLogCompaction()

# The old leader resumes, and receives the snapshot.
run(nodes, until=lambda: "c" in old.data)
acknowledged = outcomes == [FAIL_REASON.SUCCESS]
values = [node.data.get("x") for node in nodes]
print(f"put('x', 1) reported SUCCESS: {acknowledged}. The nodes have x = {values}.")
sys.exit(acknowledged and not any(values))
