"""Turso in MVCC mode and SQLite in WAL mode lose a commit that follows a failed fsync.

    sudo unshare --mount "$(which python)" failed_sync.py turso        or: sqlite

The file system is a real ext4 on a sparse image, like a thinly provisioned volume. The storage
under the image is full during commit 2, so its writes succeed and its fsync fails.
As a control, pass --no-fault to leave room in that storage.
"""

import os
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from importlib import import_module

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

FAULT = "--no-fault" not in sys.argv
MODULE, MODE = {"turso": ("turso", "mvcc"), "sqlite": ("sqlite3", "wal")}[sys.argv[1]]
library = import_module(MODULE)


def shell(command):
    subprocess.run(["sh", "-ec", command], check=True)


def connect():
    db = library.connect("disk/db", isolation_level=None)
    db.execute(f"PRAGMA journal_mode = {MODE}").fetchall()
    db.execute("PRAGMA synchronous = full")
    return db


def rows(db):
    return [i for (i,) in db.execute("SELECT i FROM t").fetchall()]


def write():
    db = connect()
    db.execute("CREATE TABLE t (i INT, padding TEXT)")
    db.execute("INSERT INTO t VALUES (1, '')")
    if FAULT:
        shell("! cat /dev/zero >pool/filler 2>/dev/null")
    try:
        db.execute("INSERT INTO t VALUES (2, ?)", ("x" * 20_000,))
    except Exception as error:
        print("Commit 2 failed:", error)
    if MODULE == "sqlite3":  # SQLite is affected only if all connections close now
        db.close()
        db = connect()
    shell("rm -f pool/filler")
    db.execute("INSERT INTO t VALUES (3, '')")
    print("Commit 3 succeeded, and the table has", rows(db), flush=True)
    os._exit(0)  # without the checkpoint of a clean shutdown


if "write" in sys.argv:
    write()

with tempfile.TemporaryDirectory() as directory, ExitStack() as stack:
    writer = [sys.executable, __file__, *sys.argv[1:], "write"]
    os.chdir(directory)
    shell("mkdir pool disk; mount -t tmpfs -o size=40M none pool")
    stack.callback(shell, "umount --lazy pool")
    shell("truncate -s 32M pool/image; mkfs.ext4 -qF -b 4096 pool/image")
    shell("fallocate -l 32M pool/image; mount -o loop pool/image disk")
    stack.callback(shell, "umount --lazy disk")
    shell("fstrim disk")  # only the free blocks are sparse, so the journal keeps working
    subprocess.run(writer, check=True)
    shell("umount disk; mount -o loop pool/image disk")
    found = rows(connect())
    print("After remounting, the table has", found)
    sys.exit(3 not in found)
