"""Antietcd 1.3.1 loses an acknowledged write in a power cut.

    sudo env PATH="$PATH" unshare --mount python antietcd_unsynced_rename.py

The file system is a real ext4 on a loop device, and a copy of its image holds what a power cut
would leave at that moment. The exit status is 1 if the bug shows. This needs
`npm install --global antietcd@1.3.1`. As a control, pass --no-fault to only kill the server.
"""

import os
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, contextmanager

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

FAULT = "--no-fault" not in sys.argv


def shell(command):
    subprocess.run(["sh", "-ec", command], check=True)


def anticli(*arguments):
    command = ["anticli", "--endpoints", "http://127.0.0.1:14379", *arguments]
    return subprocess.check_output(command, text=True).strip()


@contextmanager
def server():
    command = ["antietcd", "--ip", "127.0.0.1", "--port", "14379", "--data", "disk/data.gz"]
    with subprocess.Popen(command) as process:
        try:
            time.sleep(3)
            yield
        finally:
            process.kill()


with tempfile.TemporaryDirectory() as directory, ExitStack() as stack:
    os.chdir(directory)
    shell("mkdir disk; truncate -s 32M image; mkfs.ext4 -qF image; mount image disk")
    stack.callback(shell, "umount --lazy disk")
    with server():
        anticli("put", "x", "old")
        anticli("put", "x", "new")
    if FAULT:
        shell("cp image after-cut; umount disk; mount after-cut disk")
    with server():
        value = anticli("get", "x", "--print-value-only")
    print(f"The writes of 'old' and 'new' were acknowledged. A read returned {value!r}.")
    sys.exit(value != "new")
