"""LadybugDB 0.22.0 cannot recover the commits that follow a failed write to its log.

A brief limit on the size of files stands in for a full disk.
As a control, pass --no-fault to let the write succeed.
"""

import os
import resource
import subprocess
import sys
import tempfile

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

import ladybug  # noqa: E402

FAULT = "--no-fault" not in sys.argv


def connect(path, **settings):
    return ladybug.Connection(ladybug.Database(path, buffer_pool_size=1 << 27, **settings))


if "write" in sys.argv:
    db = connect(sys.argv[2])
    db.execute("CREATE NODE TABLE t (i INT PRIMARY KEY, text STRING); CREATE (:t {i: 1})")
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    if FAULT:
        resource.setrlimit(resource.RLIMIT_FSIZE, (4096, limits[1]))
    try:
        db.execute("CREATE (:t {i: 2, text: $text})", {"text": "x" * 10_000})
    except RuntimeError as error:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
        print("Commit 2 failed:", error)
    db.execute("CREATE (:t {i: 3})")
    print("Commit 3 succeeded.", flush=True)
    os._exit(0)  # without the checkpoint of a clean shutdown

with tempfile.TemporaryDirectory() as directory:
    subprocess.run(
        [sys.executable, __file__, "write", f"{directory}/db", *sys.argv[1:]], check=True
    )
    try:
        db = connect(f"{directory}/db")
    except RuntimeError as error:
        print("With default settings, the database cannot be opened:", error)
        db = connect(f"{directory}/db", throw_on_wal_replay_failure=False)
    rows = [i for (i,) in db.execute("MATCH (n:t) RETURN n.i").get_all()]
    print("After recovery, the table has", rows)
    sys.exit(3 not in rows)
