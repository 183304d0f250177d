"""Record operations from child processes, using one file per process.

Forked workers, and processes that receive a pickled recorded object, each write their own file,
which stays readable however they are killed. The files are kept in a temporary directory until the
recording is garbage-collected.
"""

import os
import shutil
from collections.abc import Callable, Iterator
from itertools import count
from pathlib import Path
from tempfile import gettempdir
lazy import json

from msgspec.structs import replace

from gong.history.clocks import described
from gong.history.event import Event
from gong.history.files.opening import CBOR_SUFFIX
from gong.history.formats import load
from gong.history.operation import Operation
from gong.history.recording.recorder import Recorder
from gong.history.recording.unrecorded import Note


def new_directory() -> Path:
    """Return a unique path. The first process that needs the directory creates it."""
    return Path(gettempdir()) / f"gong-recording-{os.urandom(12).hex()}"


def remove(directory: Path, owner: int) -> None:
    """Remove the directory, unless this process is a fork of its owner."""
    if os.getpid() == owner:
        shutil.rmtree(directory, ignore_errors=True)


def open_recorder(directory: Path, clock: Callable[[], int]) -> Recorder:
    """Open a recorder with a new file for this process.

    Raises:
        RuntimeError: the clock is not shared between processes.
    """
    if not described(clock):
        raise RuntimeError(
            "several processes use this recorded object, but the recording's clock is only valid "
            "within one process; omit the `clock` argument"
        )
    directory.mkdir(mode=0o700, exist_ok=True)
    for number in count():
        try:
            return Recorder(directory / f"{os.getpid()}-{number}{CBOR_SUFFIX}", clock)
        except FileExistsError:  # left by an earlier process with the same ID
            continue
    raise AssertionError("unreachable: the loop never ends")


def read(directory: Path) -> Iterator[tuple[list[Operation], list[Event]]]:
    """Yield each process's operations and annotations. Client names get its ID as a prefix."""
    for path in sorted(directory.glob(f"*{CBOR_SUFFIX}")):
        history = load(path)
        name = path.stem.removesuffix("-0")
        operations = [
            replace(operation, process=f"{name}/{operation.process}", line=None)
            for operation in history.operations
        ]
        yield operations, list(history.annotations)


def note_forwarded(directory: Path, name: str) -> None:
    """Tell the parent that this process has used an operation without recording it."""
    directory.mkdir(mode=0o700, exist_ok=True)
    (directory / f"{name}.forwarded").touch()


def forwarded(directory: Path) -> set[str]:
    """Return the names that any process has passed to `note_forwarded`."""
    return {path.stem for path in directory.glob("*.forwarded")}


def note_unrecorded(directory: Path, note: Note) -> None:
    """Tell the parent that this process is about to call a method without recording it."""
    directory.mkdir(mode=0o700, exist_ok=True)
    with (directory / f"{os.getpid()}.unrecorded").open("a") as file:
        file.write(json.dumps(note) + "\n")


def unrecorded(directory: Path) -> list[Note]:
    """Return what any process has passed to `note_unrecorded`. A call has not begun if its line is torn."""
    files = (path.read_text().split("\n")[:-1] for path in sorted(directory.glob("*.unrecorded")))
    return [tuple(json.loads(line)) for lines in files for line in lines]
