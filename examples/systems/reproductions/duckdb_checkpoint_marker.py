"""DuckDB 2.0.1 cannot open a database if an INSERT commits after a checkpoint failed to write the WAL.

All settings have their defaults. A brief limit on the size of files stands in for a full disk.
As a control, pass --no-fault to let the checkpoint succeed.
"""

import resource
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

import duckdb  # noqa: E402

FAULT = "--no-fault" not in sys.argv
SLOW_INSERT = "INSERT INTO t SELECT 2 WHERE (SELECT sleep_ms(3000)) IS NULL"

with tempfile.TemporaryDirectory() as directory, ThreadPoolExecutor() as threads:
    with duckdb.connect(f"{directory}/store.db") as db, db.cursor() as other:
        db.execute("CREATE TABLE t AS SELECT 1 AS i")
        insert = threads.submit(lambda: other.execute(SLOW_INSERT).fetchall())
        time.sleep(1)

        # The WAL cannot grow, so the checkpoint's marker stays in DuckDB's write buffer.
        wal_bytes = Path(directory, "store.db.wal").stat().st_size
        limits = resource.getrlimit(resource.RLIMIT_FSIZE)
        if FAULT:
            resource.setrlimit(resource.RLIMIT_FSIZE, (wal_bytes, limits[1]))
        checkpoint_error = threads.submit(db.execute, "CHECKPOINT").exception()
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)

        print("CHECKPOINT:", checkpoint_error or "succeeded")
        print("INSERT:", insert.exception() or "succeeded")

    try:
        with duckdb.connect(f"{directory}/store.db") as db:
            print("After reopening, the table has", db.execute("FROM t").fetchall())
    except duckdb.Error as error:
        sys.exit(f"The database cannot be opened: {error}")
