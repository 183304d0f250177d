"""Turso 0.8.4 silently discards commits if a part of its WAL is unreadable while it recovers.

    sudo unshare --mount "$(which python)" turso_short_read.py

All settings have their defaults. The file system is a real ext4 on a loop device. The device is too
small for a moment, so reads of the second half of the WAL fail with EIO. No stored byte changes.
As a control, pass --no-fault to keep the whole WAL readable.
"""

import fcntl
import os
import struct
import subprocess
import sys
import tempfile
from contextlib import ExitStack, contextmanager, nullcontext
from pathlib import Path

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

import turso  # noqa: E402

FAULT = "--no-fault" not in sys.argv
FIBMAP, BLOCK = 1, 4096
STEPS = ("fill", "recover", "count")


def shell(command):
    subprocess.run(["sh", "-ec", command], check=True)


@contextmanager
def unreadable_second_half(path):
    with path.open("rb") as file:
        middle = struct.pack("i", path.stat().st_size // BLOCK // 2)
        [block] = struct.unpack("i", fcntl.ioctl(file, FIBMAP, middle))
    resize = "losetup --set-capacity $(findmnt -no SOURCE disk)"
    shell(f"cp image copy; truncate -s {block * BLOCK} image; {resize}; cat copy >image")
    try:
        yield
    finally:
        shell(resize)


if sys.argv[1:] and sys.argv[1] in STEPS:
    if sys.argv[1] == "fill":
        db = turso.connect("disk/db", isolation_level=None)
        db.execute("CREATE TABLE t (i INT)")
        for i in range(500):
            db.execute("INSERT INTO t VALUES (?)", (i,))
    elif sys.argv[1] == "recover":
        with unreadable_second_half(Path("disk/db-wal")) if FAULT else nullcontext():
            db = turso.connect("disk/db", isolation_level=None)  # an error would be correct
        db.execute("INSERT INTO t VALUES (500)")
    else:
        db = turso.connect("disk/db")
    print(db.execute("SELECT count(*) FROM t").fetchone()[0], flush=True)
    os._exit(0)  # without the checkpoint of a clean shutdown

with tempfile.TemporaryDirectory() as directory, ExitStack() as stack:
    os.chdir(directory)
    shell("mkdir disk; truncate -s 32M image; mkfs.ext4 -qF -b 4096 image; mount image disk")
    stack.callback(shell, "umount disk")
    counts = []
    for step in STEPS:
        command = [sys.executable, __file__, step, *sys.argv[1:]]
        done = subprocess.run(command, stdout=subprocess.PIPE, check=not FAULT)
        counts += map(int, done.stdout.split())
        shell("umount disk; mount image disk")
    print("Rows before the error, after recovery and an INSERT, and after a restart:", counts)
    sys.exit(counts[-1] < counts[0])
