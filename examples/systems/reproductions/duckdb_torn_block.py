"""DuckDB 2.0.1 cannot open a database after a checkpoint that was interrupted within a write.

All settings have their defaults. A limit on file offsets makes the kernel store only the first 4 KiB
of a 256 KiB block and then kill the process. A power cut can leave the same state.
As a control, pass --no-fault to kill the process after the checkpoint instead.
"""

import resource
import signal
import subprocess
import sys
import tempfile

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

import duckdb  # noqa: E402

FAULT = "--no-fault" not in sys.argv
FIRST_BLOCK = 3 * 4096  # after the three headers

if "write" in sys.argv:
    db = duckdb.connect(sys.argv[2])
    db.execute("CREATE TABLE t AS SELECT 1 AS i; CHECKPOINT; CREATE TABLE u (i INT)")
    signal.signal(signal.SIGXFSZ, signal.SIG_DFL)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    if FAULT:
        resource.setrlimit(resource.RLIMIT_FSIZE, (FIRST_BLOCK + 4096,) * 2)
    db.execute("CHECKPOINT")
    signal.raise_signal(signal.SIGKILL)

with tempfile.TemporaryDirectory() as directory:
    command = [sys.executable, __file__, "write", f"{directory}/store.db", *sys.argv[1:]]
    writer = subprocess.run(command, check=False)
    assert writer.returncode == -(signal.SIGXFSZ if FAULT else signal.SIGKILL)
    try:
        print(duckdb.connect(f"{directory}/store.db").execute("FROM t").fetchall())
    except duckdb.Error as error:
        sys.exit(f"The database cannot be opened: {error}")
