"""The archives in `stored`, each of which holds what a released version wrote into one directory.

`tar tf` lists an archive. In its text files, a placeholder stands for each path of the machine. The trailer
of a snapshot still names the temporary directory in which it was written.
"""

import io
import re
import tarfile
from functools import cache
from pathlib import Path

import pytest

STORED = Path(__file__).with_name("stored")
HERE = "/SAMPLE"
"""The placeholder for the directory itself."""
VALUES = {f"key-{number}": f"välue {number}" for number in range(7)}
"""The contents of each stored cluster."""
_LEFT_OUT = (".html", ".pyc", ".tar")
_OF_THE_MACHINE = re.compile(rb"D:/(dev/shm/gong-files/work/machine/[^\0]*)?\0([^D][^\0]*\0)*")
"""The listings that name the machine's own directories and mounts."""


def with_samples(pattern):
    """Run a test once for each sample, of any version, that has a file with this pattern."""
    names = [
        f"{archive.parent.name}/{archive.name.removesuffix('.tar.xz')}"
        for archive in sorted(STORED.glob("*/*.tar.xz"))
        if any(Path(name).match(pattern) for name in files_of(archive))
    ]
    assert names, f"no sample has {pattern}"
    return pytest.mark.parametrize("sample", names, indirect=True)


def pack(folder, archive, placeholders):
    """Store a directory without reports, images, links, owners and times."""
    archive.parent.mkdir(parents=True, exist_ok=True)
    with tarfile.open(archive, "w:xz") as tar:
        for path in sorted(folder.rglob("*")):
            if path.is_symlink() or not path.is_file() or path.suffix in _LEFT_OUT:
                continue
            data = _replaced(path.name, path.read_bytes(), {str(folder): HERE, **placeholders})
            if path.name.endswith("listings"):
                data = _OF_THE_MACHINE.sub(b"", data)
            entry = tarfile.TarInfo(str(path.relative_to(folder)))
            entry.size = len(data)
            tar.addfile(entry, io.BytesIO(data))


@cache
def files_of(archive):
    """Return the contents of each file by its name."""
    with tarfile.open(archive) as tar:
        return {entry.name: tar.extractfile(entry).read() for entry in tar}


def unpack(archive, folder):
    for name, data in files_of(archive).items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(_replaced(name, data, {HERE: str(folder)}))


def _replaced(name, data, paths):
    if b"\0" not in data or name.endswith(
        "listings"
    ):  # other binary files have lengths and checksums
        for old, new in paths.items():
            data = data.replace(old.encode(), new.encode())
    return data
