"""DuckDB 2.0.1 returns the row of another key if a checkpoint fails during a lookup by primary key.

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
SLOW_SELECT = "SELECT v FROM kv WHERE k = 5 AND (SELECT sleep_ms(3000)) IS NULL"
FIRST_BLOCK = 3 * 4096  # after the three headers

with tempfile.TemporaryDirectory() as directory, ThreadPoolExecutor() as threads:
    with duckdb.connect(f"{directory}/store.db") as db, db.cursor() as other:
        # The next checkpoint after these statements merges two row groups and renumbers their rows.
        db.execute("CREATE TABLE kv (k INT PRIMARY KEY, v TEXT)")
        db.execute("INSERT INTO kv SELECT i, 'value of ' || i FROM range(10) AS keys(i)")
        db.execute("CHECKPOINT")
        db.execute("INSERT INTO kv VALUES (10, 'value of 10')")
        db.execute("DELETE FROM kv WHERE k = 0")

        select = threads.submit(lambda: other.execute(SLOW_SELECT).fetchall())
        time.sleep(1)

        limits = resource.getrlimit(resource.RLIMIT_FSIZE)
        if FAULT:
            resource.setrlimit(resource.RLIMIT_FSIZE, (FIRST_BLOCK, limits[1]))
        checkpoint_error = threads.submit(db.execute, "CHECKPOINT").exception()
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
        print("CHECKPOINT:", checkpoint_error or "succeeded")

        if error := select.exception():
            print("The SELECT failed, which is correct only after the fault:", error)
            sys.exit(0 if FAULT else 2)
        print("The SELECT of key 5 returned", select.result())

    with duckdb.connect(f"{directory}/store.db") as db:
        print("After reopening, it returns", db.execute("SELECT v FROM kv WHERE k = 5").fetchall())
    sys.exit(select.result() != [("value of 5",)])
