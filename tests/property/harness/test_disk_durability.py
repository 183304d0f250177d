"""The disk that gong mounts keeps what was synced, and invents nothing.

The same random programs run against a `Volume` directly and, with system calls, against a mount.
"""

import ctypes
import mmap
import os
import platform
import stat
import struct
from copy import copy
from dataclasses import dataclass, field
from itertools import combinations
from pathlib import Path
from random import Random

import pytest

from gong.harness.cluster.disk.mount import open_disks
from gong.harness.cluster.disk.sectors import pieces
from gong.harness.cluster.disk.volume import Volume
from tests.support.harness.disks import need_disks
from tests.support.system_calls import RWF_DSYNC, pwrite_with_flags

DIRECTORIES = ("/a", "/b")
PATHS = [f"{directory}/{name}" for directory in DIRECTORIES for name in "xyz"]
BLOCK = 4096
SIZES = (0, 1, 100, 511, 512, 513, 4095, 4096, 4097, 9000)
SYNCED_WRITES = {"O_SYNC": os.O_SYNC, "O_DSYNC": os.O_DSYNC, "RWF_DSYNC": 0, "msync": 0}
AIO_CALLS = {"x86_64": (206, 209, 208, 207), "aarch64": (0, 2, 4, 1)}
"""The numbers of io_setup, io_submit, io_getevents and io_destroy."""


@dataclass(eq=False)
class File:
    data: bytes = b""
    versions: list = field(default_factory=lambda: [b""])
    """The synced bytes, and all that the file has held since."""
    durable: bytes = b""
    """The bytes that POSIX guarantees."""
    resized_to: int | None = None
    shortest: int | None = None
    """The last and the least length that the file has been given since it was synced."""
    synced: list = field(default_factory=list)
    """The offset and the data of each synchronous write that nothing has changed since."""


@dataclass
class Model:
    """Whole copies of every file and of the table of names."""

    names: dict = field(default_factory=dict)
    durable_names: dict = field(default_factory=dict)
    """The names that POSIX guarantees."""
    tables: list = field(default_factory=lambda: [{}])
    """The names at the last sync of anything, and after each later step."""
    has_moved: bool = False

    def step(self, name, *arguments):
        getattr(self, name)(*arguments)
        self.tables = [*([] if "sync" in name else self.tables), copy(self.names)]
        for file in self.names.values():
            if file.data != file.versions[-1]:
                file.versions.append(file.data)

    def create(self, path):
        self.names.setdefault(path, File())

    def write(self, path, offset, data):
        file = self.names[path]
        file.data = patched(file.data, offset, data)
        file.synced = [(o, d) for o, d in file.synced if not -len(data) < offset - o < len(d)]

    def write_synced(self, path, offset, data, how):
        """Sync the file's truncations, and only the blocks of this write."""
        if how == "msync":
            self.allocate(path, offset + len(data))
        self.write(path, offset, data)
        file, end = self.names[path], offset + len(data)
        if file.resized_to is not None:
            file.durable = file.durable[: file.shortest].ljust(file.resized_to, b"\0")
        start = offset - offset % BLOCK
        file.durable = patched(file.durable, start, file.data[start : end + -end % BLOCK])
        file.resized_to = file.shortest = None
        file.versions.append(file.durable)
        file.synced.append((offset, data))

    def truncate(self, path, length):
        file = self.names[path]
        file.data = file.data[:length].ljust(length, b"\0")
        file.resized_to = length
        file.shortest = length if file.shortest is None else min(length, file.shortest)
        file.synced = [(o, d) for o, d in file.synced if o + len(d) <= length]

    def allocate(self, path, length):
        if length > len(self.names[path].data):
            self.truncate(path, length)

    def sync(self, path):
        file = self.names[path]
        file.versions, file.durable = [file.data], file.data
        file.resized_to = file.shortest = None

    def sync_directory(self, directory):
        prefix = "" if self.has_moved else directory
        kept = {p: f for p, f in self.durable_names.items() if not p.startswith(prefix)}
        self.durable_names = kept | {p: f for p, f in self.names.items() if p.startswith(prefix)}
        self.has_moved = False

    def rename(self, path, to):
        if self.names.get(to) is not self.names[path]:
            self.names[to] = self.names.pop(path)
            self.has_moved |= Path(path).parent != Path(to).parent

    def link(self, path, to):
        self.names[to] = self.names[path]

    def remove(self, path):
        del self.names[path]

    def check(self, found, crash_model):
        """Check the files that were found after a power cut, which on POSIX was the worst case."""
        if crash_model == "posix":
            assert found == {path: file.durable for path, file in self.durable_names.items()}
        else:
            assert any(
                found.keys() == table.keys()
                and all(is_mixture(found[path], file.versions) for path, file in table.items())
                and all(found[p].startswith(d, o) for p, f in table.items() for o, d in f.synced)
                for table in self.tables
            )


def is_mixture(data, versions):
    """Return whether each sector could be left from one of the versions."""
    padded = [version.ljust(len(data), b"\0") for version in versions]
    # A truncation may be durable without the writes that came before it.
    padded += [a[: len(b)].ljust(len(data), b"\0") for a, b in combinations(versions, 2)]
    return min(map(len, versions)) <= len(data) <= max(map(len, versions)) and all(
        any(version.startswith(sector, start) for version in padded)
        for start, sector in pieces(0, data)
    )


def patched(data, offset, new):
    return data[:offset].ljust(offset, b"\0") + new + data[offset + len(new) :]


class Direct:
    def __init__(self, backing, crash_model):
        self.volume = Volume(backing, crash_model)
        for directory in DIRECTORIES:
            self.volume.link(self.volume.root, directory[1:], self.volume.new(stat.S_IFDIR, 0, 0))
        self.volume.sync_all()

    def find(self, path):
        return dict(self.volume.walk())[path]

    def place(self, path):
        directory, _, name = path.rpartition("/")
        return self.find(directory), name

    def rename(self, path, to):
        self.volume.rename(*self.place(path), *self.place(to))

    def remove(self, path):
        self.volume.remove(*self.place(path))

    def create(self, path):
        self.volume.link(*self.place(path), self.volume.new(stat.S_IFREG, 0, 0))

    def write(self, path, offset, data):
        self.volume.write(self.find(path), offset, data)

    def write_synced(self, path, offset, data, how):
        if how == "msync":
            self.allocate(path, offset + len(data))
        self.write(path, offset, data)
        self.find(path).file.begin_sync(range(offset, offset + len(data)))
        self.volume.finish_sync(self.find(path))

    def truncate(self, path, length):
        self.volume.truncate(self.find(path), length)

    def allocate(self, path, length):
        if length > self.find(path).contents.length:
            self.truncate(path, length)

    def sync(self, path):
        self.volume.sync(self.find(path))

    sync_directory = sync

    def link(self, path, to):
        self.volume.link(*self.place(to), self.find(path))

    async def cut_power(self, seed):
        return self.volume.cut_power(seed and Random(seed))

    def files(self):
        return {p: i.contents.read(0, 10**6) for p, i in self.volume.walk() if i.contents}


class Mounted:
    def __init__(self, root, disk):
        self.root = root
        self.cut_power = disk.cut_power

    def place(self, path):
        return self.root / path[1:]

    def using(self, path, flags, action):
        descriptor = os.open(self.place(path), flags)
        try:
            action(descriptor)
        finally:
            os.close(descriptor)

    def create(self, path):
        self.place(path).touch()

    def write(self, path, offset, data):
        self.using(path, os.O_RDWR, lambda file: os.pwrite(file, data, offset))

    def write_synced(self, path, offset, data, how):
        def write(file):
            if how != "msync":
                pwrite_with_flags(
                    file, bytearray(data), offset, RWF_DSYNC if how == "RWF_DSYNC" else 0
                )
                return
            if offset + len(data) > os.fstat(file).st_size:
                os.ftruncate(file, offset + len(data))
            with mmap.mmap(file, 0) as mapped:
                mapped[offset : offset + len(data)] = data
                mapped.flush(offset - offset % BLOCK, offset % BLOCK + len(data))

        self.using(path, os.O_RDWR | SYNCED_WRITES[how], write)

    def truncate(self, path, length):
        os.truncate(self.place(path), length)

    def allocate(self, path, length):
        self.using(path, os.O_RDWR, lambda file: os.posix_fallocate(file, 0, length))

    def sync(self, path):
        self.using(path, os.O_RDONLY, os.fsync)

    sync_directory = sync

    def rename(self, path, to):
        self.place(path).rename(self.place(to))

    def link(self, path, to):
        self.place(to).hardlink_to(self.place(path))

    def remove(self, path):
        self.place(path).unlink()

    def files(self):
        return {f"/{p.relative_to(self.root)}": p.read_bytes() for p in self.root.glob("*/*")}


def draw(random, names):
    path, other = random.choice(PATHS), random.choice(PATHS)
    if path not in names:
        return "create", path
    write = path, random.choice(SIZES), random.randbytes(random.choice(SIZES[1:]))
    return random.choice(
        [
            *[("write", *write)] * 3,
            ("write_synced", *write, random.choice(sorted(SYNCED_WRITES))),
            ("truncate", path, random.choice(SIZES)),
            ("allocate", path, random.choice(SIZES[1:])),
            ("sync", path),
            *[("sync_directory", directory) for directory in DIRECTORIES],
            ("rename", path, other),
            ("link", path, other) if other not in names else ("remove", path),
        ]
    )


async def compare(subject, crash_model, *, cuts):
    """Run random programs on the model and the subject. Return the number of torn writes."""
    random, torn = Random(1), 0
    for _ in range(cuts):
        for path in subject.files():
            subject.remove(path)
        for directory in DIRECTORIES:
            subject.sync_directory(directory)
        model = Model()
        for _ in range(random.randint(1, 80)):
            name, *arguments = draw(random, model.names)
            model.step(name, *arguments)
            getattr(subject, name)(*arguments)
        assert subject.files() == {path: file.data for path, file in model.names.items()}
        seed = None if crash_model == "posix" else random.getrandbits(32)
        torn += (await subject.cut_power(seed)).is_torn
        model.check(subject.files(), crash_model)
    return torn


@pytest.mark.slow
@pytest.mark.parametrize("crash_model", ["ext4", "posix"])
async def test_a_volume_keeps_what_the_model_keeps(tmp_path, crash_model):
    subject = Direct(tmp_path, crash_model)
    torn = await compare(subject, crash_model, cuts=300)
    assert (torn > 0) == (crash_model == "ext4")
    assert len(os.listdir(tmp_path)) <= len(PATHS), "the bytes of removed files are freed"  # noqa: PTH208


@pytest.mark.process
@pytest.mark.parametrize("crash_model", ["ext4", "posix"])
async def test_a_mounted_disk_keeps_what_the_model_keeps(tmp_path, crash_model):
    need_disks()
    root = tmp_path / "n1"
    async with open_disks({1: root}, tmp_path / "log", crash_model) as disks:
        for directory in DIRECTORIES:
            (root / directory[1:]).mkdir()
        await disks[1].sync()
        await compare(Mounted(root, disks[1]), crash_model, cuts=30)


def write_asynchronously(path, byte, flags, write_flags):
    """Overwrite the first page of a file with Linux's asynchronous direct I/O."""
    set_up, submit, wait, destroy = AIO_CALLS[platform.machine()]
    call, context, one = ctypes.CDLL(None).syscall, ctypes.c_ulong(), ctypes.c_long(1)
    page = mmap.mmap(-1, mmap.PAGESIZE)
    page.write(byte * len(page))
    address = ctypes.addressof(ctypes.c_char.from_buffer(page))
    with os.fdopen(os.open(path, os.O_WRONLY | os.O_DIRECT | flags), "wb") as file:
        iocb = struct.pack("12xIH2xIQQ24x", write_flags, 1, file.fileno(), address, len(page))
        assert call(set_up, one, ctypes.byref(context)) == 0
        assert call(submit, context, one, ctypes.byref(ctypes.c_char_p(iocb))) == 1
        assert call(wait, context, one, one, ctypes.create_string_buffer(32), None) == 1
        assert call(destroy, context) == 0


@pytest.mark.process
@pytest.mark.skipif(platform.machine() not in AIO_CALLS, reason="unknown system call numbers")
async def test_an_asynchronous_direct_write_is_durable_if_it_asks_for_a_sync(tmp_path):
    need_disks()
    root = tmp_path / "n1"
    ways = {"O_DSYNC": (os.O_DSYNC, 0), "RWF_DSYNC": (0, RWF_DSYNC), "neither": (0, 0)}
    async with open_disks({1: root}, tmp_path / "log") as disks:
        for name in ways:
            (root / name).write_bytes(b"o" * mmap.PAGESIZE)
        await disks[1].sync()
        for name, flags in ways.items():
            write_asynchronously(root / name, b"n", *flags)
        await disks[1].cut_power()
        last_bytes = {name: (root / name).read_bytes()[-1:] for name in ways}
    assert last_bytes == {"O_DSYNC": b"n", "RWF_DSYNC": b"n", "neither": b"o"}
