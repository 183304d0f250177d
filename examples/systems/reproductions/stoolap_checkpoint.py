"""Stoolap 0.4.2 and 0.5.0b2 lose the commits since the last checkpoint if the next one is killed.

strace sends SIGKILL at the checkpoint's second rename, which is that of checkpoint.meta.
As a control, pass --no-fault to end the process abruptly after the checkpoint instead.
"""

import os
import signal
import subprocess
import sys
import tempfile

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

import stoolap  # noqa: E402

FAULT = "--no-fault" not in sys.argv
KILL = ["strace", "-qq", "-e", "trace=/^rename", "-e", "inject=/^rename:signal=KILL:when=2"]

if "write" in sys.argv:
    db = stoolap.Database.open(sys.argv[2])
    db.exec("INSERT INTO t VALUES (2)")
    print("Row 2 is committed.", flush=True)
    db.exec("PRAGMA CHECKPOINT")
    os._exit(0)  # without a clean shutdown

with tempfile.TemporaryDirectory() as directory:
    address = f"file://{directory}?sync_mode=full"
    db = stoolap.Database.open(address)
    db.exec("CREATE TABLE t (i INTEGER PRIMARY KEY); INSERT INTO t VALUES (1)")
    db.close()

    command = [sys.executable, __file__, "write", address]
    writer = subprocess.run([*KILL, *command] if FAULT else command, check=False)
    assert writer.returncode == (-signal.SIGKILL if FAULT else 0)

    db = stoolap.Database.open(address)
    rows = [row["i"] for row in db.query("SELECT i FROM t ORDER BY i")]
    db.close()
    print("After recovery, the table has", rows)
    sys.exit(rows != [1, 2])
