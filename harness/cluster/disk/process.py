"""The program that mounts one node's disk, and unmounts it however gong exits.

    python -m gong.harness.cluster.disk.process DIRECTORY

It prints one line of JSON when the disk is mounted, and one in response to each command that it
reads from standard input. When the input closes, it unmounts the disk and leaves its files in
DIRECTORY. If this process is killed, `fusermount3` or gong unmounts the disk, and gong deletes the
backing directory. The files cannot be recovered from it, because only this process knows their names.
"""

import json
import os
import shutil
import subprocess
import sys
import threading  # noqa: TID251 - libfuse blocks the thread that calls it
import traceback
from pathlib import Path
from typing import Final

from gong.harness.cluster.disk.file_system import FileSystem
from gong.harness.cluster.disk.volume import Volume

KERNEL_CACHE_S: Final = 0.1
"""How long the kernel remembers names and lengths. It forgets data whenever a file is opened."""
UNMOUNT: Final = ("fusermount3", "-u", "-z", "--")
"""This unmounts lazily, because servers may still be dying."""


def backing_directory(directory: Path, pid: int) -> Path:
    """Return where the process `pid` stores the contents of the disk that it mounts on `directory`."""
    return directory.with_name(f".{directory.name}-{pid}")


def main(directory: Path) -> None:
    """Serve the disk until standard input closes."""
    os.environ.setdefault("FUSE_LIBRARY_NAME", "fuse3")
    import mfusepy  # noqa: PLC0415 - an optional dependency, which reads that variable

    backing = backing_directory(directory, os.getpid())
    backing.mkdir(mode=0o700)
    volume = Volume(backing)
    file_system = FileSystem(volume, backing, mfusepy.fuse_get_context)

    def serve() -> None:
        mfusepy.FUSE(
            file_system,
            str(directory),
            fsname="gong",
            foreground=True,
            auto_unmount=True,
            allow_other=os.geteuid() == 0,  # root may run a server under another account
            default_permissions=True,
            use_ino=True,
            max_idle_threads=10,
            attr_timeout=KERNEL_CACHE_S,
            entry_timeout=KERNEL_CACHE_S,
        )

    serving = threading.Thread(target=serve, daemon=True)
    serving.start()
    try:
        while not file_system.is_mounted.wait(0.01):
            if not serving.is_alive():
                return  # libfuse has printed the reason
        _respond("mounted")
        for line in sys.stdin:
            _respond(file_system.obey(*json.loads(line)))
    finally:
        if file_system.is_mounted.is_set():
            subprocess.run([*UNMOUNT, directory], check=True)  # noqa: S603
            file_system.mutex.acquire()
            volume.export(directory)
        shutil.rmtree(backing)


def _respond(result: object) -> None:
    sys.stdout.write(json.dumps(result) + "\n")
    sys.stdout.flush()


if __name__ == "__main__":
    # Exit without finalising the interpreter, which the threads of libfuse may still be using.
    try:
        main(Path(sys.argv[1]))
    except Exception:
        traceback.print_exc()
        os._exit(1)
    os._exit(0)
