"""PySyncObj 0.3.17 discards committed entries if a node stops during a log compaction.

The node stops after it has begun a snapshot, and before it trims its journal. One node suffices to
show the loss. The exit status is 1 if the bug shows. This needs `pip install pysyncobj==0.3.17`.
As a control, pass --no-fault to stop the node after it has trimmed its journal.
"""

import os
import sys
import tempfile

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated  # noqa: E402

FAULT = "--no-fault" not in sys.argv


class Store(SyncObj):
    def __init__(self, directory):
        files = {"journalFile": f"{directory}/journal", "fullDumpFile": f"{directory}/dump"}
        super().__init__("127.0.0.1:14321", [], SyncObjConf(autoTick=False, **files))
        self.data = {}

    @replicated
    def put(self, key, value):
        self.data[key] = value


def commit(store, key, value):
    outcomes = []
    store.put(key, value, callback=lambda _, outcome: outcomes.append(outcome))
    while not outcomes:
        store.doTick(0.001)
    assert outcomes == [FAIL_REASON.SUCCESS]


with tempfile.TemporaryDirectory() as directory:
    store = Store(directory)
    commit(store, "before", os.urandom(500_000))  # the snapshot must take a moment
    store.forceLogCompaction()
    commit(store, "during", 1)
    while not FAULT and store.getStatus()["log_len"] > 3:
        store.doTick(0.001)
    store.destroy()
    if FAULT:
        os.wait()  # for the child process that writes the snapshot

    store = Store(directory)
    commit(store, "after", 1)
    print(f"Committed: before, during, after. Present: {', '.join(store.data)}.")
    sys.exit("during" not in store.data)
