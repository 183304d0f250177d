"""zmq-raft 0.5.0 cannot open its log after a power cut during an append.

    sudo env PATH="$PATH" unshare --mount python zmq_raft_torn_append.py

strace sends SIGKILL before the append syncs the log, and the script writes the file's pages to the
disk, as that sync would do first. The file system is a real ext4 on a loop device, and a copy of
its image holds what a power cut would leave at that moment. The exit status is 1 if the bug shows.
This needs Node.js 14, and `npm install zmq-raft@0.5.0 debug@4` in the working directory.
As a control, pass --no-fault to cut the power after the append instead.
"""

import ctypes
import signal
import subprocess
import sys
import tempfile
from contextlib import ExitStack

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

FAULT = "--no-fault" not in sys.argv
WRITE_AND_WAIT = 7  # the flags of sync_file_range, which does not commit the file's size
APPEND = """
const raft = require("zmq-raft");
const path = process.argv[1];
new raft.server.FileLog(`${path}/log`, `${path}/snap`).ready().then(async (log) => {
  await log.appendState(Buffer.from(raft.utils.id.genIdent(), "hex"), 1, Buffer.from("an update"));
  console.log(`The log has ${log.lastIndex} entries.`);
  process.exit(0);
}).catch((error) => {
  console.log(`The log does not open: ${error.message}`);
  process.exit(1);
});
"""


def shell(command):
    subprocess.run(["sh", "-ec", command], cwd=directory, check=True)


def append(*prefix):
    command = [*prefix, "node", "--eval", APPEND, f"{directory}/disk"]
    return subprocess.run(command, check=False).returncode


with tempfile.TemporaryDirectory() as directory, ExitStack() as stack:
    shell("mkdir disk; truncate -s 32M image; mkfs.ext4 -qF -b 4096 image; mount image disk")
    stack.callback(shell, "umount --lazy disk")
    assert append() == 0
    shell("sync --file-system disk")

    log = f"{directory}/disk/log/00000/00/00/00000000000001.rlog"
    kill = ["strace", "-fo", "/dev/null", "-P", log, "-e", "inject=fdatasync:error=EIO:signal=KILL"]
    assert append(*kill) == -signal.SIGKILL if FAULT else append() == 0
    with open(log, "rb") as file:  # noqa: PTH123
        whole = ctypes.c_int64(0)
        assert ctypes.CDLL(None).sync_file_range(file.fileno(), whole, whole, WRITE_AND_WAIT) == 0
    shell("cp image after-cut; umount disk; mount after-cut disk")
    sys.exit(append())
