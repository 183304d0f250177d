"""PostgreSQL takes failed reads during crash recovery for the end of its log, and loses commits.

    python postgres_read_error.py [--no-fault]

The exit status is 1 if the bug shows. This needs `strace` and PostgreSQL's programs on PATH, and a user
other than root.
"""

import subprocess
import sys
import tempfile
from pathlib import Path

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

ROWS = 1000


def run(*command, text=""):
    return subprocess.run(command, input=text, stdout=subprocess.PIPE, text=True, check=True).stdout


def query_and_crash(data, statements):
    options = f"-k {data} -c listen_addresses="
    run("pg_ctl", "start", "-D", data, "-l", data / "server.log", "-o", options)
    try:
        return run("psql", "-XAt", "-v", "ON_ERROR_STOP=1", "-h", data, "postgres", text=statements)
    finally:
        run("pg_ctl", "stop", "-D", data, "-m", "immediate")


def main(data):
    run("initdb", "--auth=trust", data)
    query_and_crash(
        data, "CREATE TABLE t (n int); CHECKPOINT;" + "INSERT INTO t VALUES (1);" * ROWS
    )
    print(f"{ROWS} rows are committed.", flush=True)
    log = min((data / "pg_wal").glob("0*"))
    fault = ["strace", "-o", "/dev/null", "-P", log, "-e", "inject=pread64:error=EIO:when=6..7"]
    # In single-user mode, the server recovers in one process, and then exits.
    run(
        *([] if "--no-fault" in sys.argv else fault), "postgres", "--single", "-D", data, "postgres"
    )
    count = int(query_and_crash(data, "SELECT count(*) FROM t"))
    print(f"After recovery, the table has {count} rows.")
    return count != ROWS


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        sys.exit(main(Path(directory)))
