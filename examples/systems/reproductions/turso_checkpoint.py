"""Turso 0.8.4 in MVCC mode cannot open a database that was killed near the end of a checkpoint.

strace sends SIGKILL at the first truncation of the WAL, then at the second, and so on.
As a control, pass --no-fault to end the process abruptly after the checkpoint instead.
"""

import itertools
import os
import signal
import subprocess
import sys
import tempfile
from contextlib import closing

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

import turso  # noqa: E402

FAULT = "--no-fault" not in sys.argv

if "write" in sys.argv:
    db = turso.connect(sys.argv[2], isolation_level=None)
    db.execute("CREATE TABLE t (i INT)")
    db.execute("INSERT INTO t VALUES (1)")
    print("The row is committed.", flush=True)
    db.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()
    os._exit(0)  # without a clean shutdown

for number in itertools.count(1):
    with tempfile.TemporaryDirectory() as directory:
        path = f"{directory}/store{number}.db"
        with closing(turso.connect(path)) as db:
            db.execute("PRAGMA journal_mode = mvcc").fetchall()
        del db  # releases the lock on the file
        inject = f"inject=ftruncate:signal=KILL:when={number}"
        strace = ["strace", "-o", "/dev/null", "-P", f"{path}-wal", "-e", inject]
        command = [sys.executable, __file__, "write", path]
        writer = subprocess.run([*strace, *command] if FAULT else command, check=False)
        assert writer.returncode in (0, -signal.SIGKILL)
        end = f"a kill at truncation {number}" if writer.returncode else "a complete checkpoint"
        try:
            turso.connect(path).close()
        except turso.Error as error:
            sys.exit(f"After {end}, the database cannot be opened: {error}")
        print(f"After {end}, the database opens.", flush=True)
        if writer.returncode == 0:
            break
