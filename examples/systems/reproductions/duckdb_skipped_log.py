"""DuckDB 2.0.1 acknowledges a large INSERT that it never stores, if a checkpoint fails meanwhile.

All settings have their defaults. A brief limit on the size of files stands in for a full disk.
As a control, pass --no-fault to let the checkpoint succeed.
"""

import resource
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

import duckdb  # noqa: E402

FAULT = "--no-fault" not in sys.argv
ROWS = 3_000_000  # the index exceeds checkpoint_threshold, so the commit skips the log
SLOW_INSERT = f"INSERT INTO big SELECT * FROM range({ROWS}) WHERE (SELECT sleep_ms(3000)) IS NULL"

with tempfile.TemporaryDirectory() as directory, ThreadPoolExecutor() as threads:
    with duckdb.connect(f"{directory}/store.db") as db, db.cursor() as other:
        db.execute("CREATE TABLE big (i BIGINT PRIMARY KEY)")
        insert = threads.submit(lambda: other.execute(SLOW_INSERT).fetchall())
        time.sleep(1)

        limits = resource.getrlimit(resource.RLIMIT_FSIZE)
        if FAULT:
            resource.setrlimit(resource.RLIMIT_FSIZE, (100_000, limits[1]))
        try:
            db.execute("CHECKPOINT")
        except duckdb.Error as error:
            print("The checkpoint failed:", error)
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)

        if error := insert.exception():
            print("The INSERT failed, which is correct only after the fault:", error)
            sys.exit(0 if FAULT else 2)
        print("The INSERT succeeded and returned", insert.result())

    with duckdb.connect(f"{directory}/store.db") as db:
        [(count,)] = db.execute("SELECT count(*) FROM big").fetchall()
    print(f"After reopening, the table has {count} rows.")
    sys.exit(count != ROWS)
