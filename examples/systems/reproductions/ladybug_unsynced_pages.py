"""LadybugDB 0.22.0 loses committed values after a power cut during a checkpoint.

    sudo unshare --mount "$(which python)" ladybug_unsynced_pages.py

strace sends SIGKILL before the checkpoint syncs the data file. The file system is a real ext4 on a
loop device, and a copy of its image holds what a power cut would leave at that moment.
As a control, pass --no-fault to cut the power after the checkpoint instead.
"""

import os
import signal
import subprocess
import sys
import tempfile
from contextlib import ExitStack

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

import ladybug  # noqa: E402

FAULT = "--no-fault" not in sys.argv


def shell(command):
    subprocess.run(["sh", "-ec", command], check=True)


def execute(query):
    with (
        ladybug.Database("disk/db", buffer_pool_size=1 << 27) as db,
        ladybug.Connection(db) as user,
    ):
        return user.execute(query).get_all()  # closing the database makes a checkpoint


if "write" in sys.argv:
    execute("UNWIND range(1, 1000) AS i CREATE (:t {i: i})")
    sys.exit(0)

with tempfile.TemporaryDirectory() as directory, ExitStack() as stack:
    os.chdir(directory)
    shell("mkdir disk; truncate -s 32M image; mkfs.ext4 -qF -b 4096 image; mount image disk")
    stack.callback(shell, "umount --lazy disk")
    execute("CREATE NODE TABLE t (i INT PRIMARY KEY)")
    shell("sync --file-system disk")

    inject = "inject=fsync,fdatasync:error=EIO:signal=KILL"
    kill = ["strace", "-fo", "/dev/null", "-P", f"{directory}/disk/db", "-e", inject]
    command = [sys.executable, __file__, "write"]
    writer = subprocess.run([*kill, *command] if FAULT else command, check=False)
    assert writer.returncode == (-signal.SIGKILL if FAULT else 0)
    shell("cp image after-cut; umount disk; mount after-cut disk")
    try:
        [found] = execute("MATCH (n:t) RETURN count(*), min(n.i), max(n.i)")
    except RuntimeError as error:
        sys.exit(f"The database cannot be read: {error}")
    print("The values 1 to 1000 were committed. Their count, minimum and maximum are", found)
    sys.exit(found != [1000, 1, 1000])
