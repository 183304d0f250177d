"""The program that mounts the nodes' disks, and unmounts them however gong exits.

    python -m gong.harness.cluster.disk.process MODEL [DIRECTORY INPUT OUTPUT]…

It imports its modules once, and forks a process for each disk. INPUT and OUTPUT are descriptors.

That process prints one line of JSON when the disk is mounted, and one in response to each command that
it reads. When the input closes, it unmounts the disk and leaves its files in
DIRECTORY. If this process is killed, `fusermount3` or gong unmounts the disk, and gong deletes the
backing directory. The files cannot be recovered from it, because only this process knows their names.
"""

import json
import os
import shutil
import sys
import threading  # noqa: TID251 - see file_system
import traceback
from pathlib import Path
from typing import NoReturn

from gong.harness.cluster.disk.file_system import FileSystem
from gong.harness.cluster.disk.fuse import Connection
from gong.harness.cluster.disk.tripwire import harness_session
from gong.harness.cluster.disk.volume import Volume


def backing_directory(directory: Path, pid: int) -> Path:
    """Return where the program `pid` stores the contents of the disk that it mounts on `directory`."""
    return directory.with_name(f".{directory.name}-{pid}")


def main(model: str, *disks: str) -> NoReturn:
    """Serve the disks, and exit with status 1 if the process of any has failed."""
    harness_session()  # the children have another parent
    pid, pipes = os.getpid(), [*zip(map(int, disks[1::3]), map(int, disks[2::3]), strict=True)]

    def close_pipes() -> None:
        for descriptor in (each for pair in pipes for each in pair if each > 2):
            os.close(descriptor)

    for directory, (commands, responses) in zip(map(Path, disks[::3]), pipes, strict=True):
        if not os.fork():
            os.dup2(commands, 0)
            os.dup2(responses, 1)
            close_pipes()
            _serve(directory, backing_directory(directory, pid), model)
    close_pipes()
    statuses = [os.wait()[1] for _ in pipes]
    os._exit(any(statuses))


def _serve(directory: Path, backing: Path, model: str) -> NoReturn:
    """Serve the disk until standard input closes."""
    connection = Connection(directory)
    backing.mkdir(mode=0o700)
    volume = Volume(backing, model)
    file_system = FileSystem(volume, connection)
    threading.Thread(target=file_system.serve).start()
    try:
        _respond("mounted")
        for line in sys.stdin:
            _respond(file_system.obey(*json.loads(line)))
    finally:
        connection.unmount()
        file_system.mutex.acquire()
        volume.export(directory)
        shutil.rmtree(backing)
    os._exit(0)  # a dying server may still keep the other threads waiting


def _respond(result: object) -> None:
    sys.stdout.write(json.dumps(result) + "\n")
    sys.stdout.flush()


def _crash(error: BaseException | None) -> NoReturn:
    """End all threads, so that gong reports the failure and does not blame the server."""
    traceback.print_exception(error)
    os._exit(1)


if __name__ == "__main__":
    threading.excepthook = lambda failure: _crash(failure.exc_value)
    sys.excepthook = lambda _type, error, _traceback: _crash(error)
    main(*sys.argv[1:])
