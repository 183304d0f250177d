"""Inspect the open files and working directories of server processes through /proc."""

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

_OF_THE_SYSTEM: Final = ("/dev/", "/proc/", "/sys/", "/memfd:")


def output_of(process: int) -> Path | None:
    """Return the file that the process's standard error goes to, or None if it is not a file."""
    with suppress(OSError):
        target = Path(f"/proc/{process}/fd/2").readlink()
        if target.is_absolute():  # otherwise it is a pipe or a socket
            return target
    return None


def written_by(process: int) -> Iterator[Path]:
    """Yield the files that the process has open for writing."""
    for place in Path(f"/proc/{process}/fd").glob("*"):
        with suppress(OSError):  # the process has closed this descriptor
            target = str(place.readlink())
            if not target.startswith("/") or target.startswith(_OF_THE_SYSTEM):
                continue
            if target.endswith(" (deleted)"):
                continue  # no other process can open it
            for line in Path(f"/proc/{process}/fdinfo/{place.name}").read_text().splitlines():
                if line.startswith("flags:") and int(line.split()[1], 8) & os.O_ACCMODE:
                    yield Path(target)


def living_in(folder: Path) -> Sequence[int]:
    """Return the processes whose working directory is `folder` or lies under it."""
    found = []
    for place in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if (place / "cwd").readlink().is_relative_to(folder.resolve()):
                found.append(int(place.name))
    return found
