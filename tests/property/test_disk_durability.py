"""The disk that gong mounts keeps exactly what a simple model of durability says that it keeps.

The same random programs run against a `Volume` directly and, with system calls, against a mount.
"""

import ctypes
import errno
import mmap
import os
import platform
import stat
import struct
from copy import copy
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

import pytest

from gong.harness.cluster.disk.mount import open_disks
from gong.harness.cluster.disk.sectors import SECTOR_BYTES
from gong.harness.cluster.disk.volume import Volume
from tests.support.disks import need_disks

DIRECTORIES = ("/a", "/b")
PATHS = [f"{directory}/{name}" for directory in DIRECTORIES for name in "xyz"]
SIZES = (0, 1, 100, 511, 512, 513, 4095, 4096, 4097, 9000)
SYNCED_WRITES = {"O_SYNC": os.O_SYNC, "O_DSYNC": os.O_DSYNC, "RWF_DSYNC": 0, "msync": 0}
AIO_CALLS = {"x86_64": (206, 209, 208, 207), "aarch64": (0, 2, 4, 1)}
"""The numbers of io_setup, io_submit, io_getevents and io_destroy."""


@dataclass(eq=False)
class File:
    data: bytes = b""
    durable: bytes = b""


@dataclass
class Model:
    """Whole copies of every file and of the table of names."""

    names: dict = field(default_factory=dict)
    durable_names: dict = field(default_factory=dict)
    has_moved: bool = False
    last_write: tuple | None = None

    def create(self, path):
        self.names.setdefault(path, File())

    def write(self, path, offset, data):
        file = self.names[path]
        file.data = patched(file.data, offset, data)
        self.last_write = file, offset, len(data)

    def write_synced(self, path, offset, data, how):
        self.write(path, offset, data)
        self.sync(path)

    def truncate(self, path, length):
        file = self.names[path]
        file.data = file.data[:length].ljust(length, b"\0")

    def allocate(self, path, length):
        self.truncate(path, max(length, len(self.names[path].data)))

    def sync(self, path):
        self.names[path].durable = self.names[path].data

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

    def cut_power(self, found):
        """Check the files that were found after a power cut. Return whether a write was torn."""
        assert found.keys() == self.durable_names.keys()
        is_torn = False
        for path, file in self.durable_names.items():
            if found[path] != file.durable:
                written, offset, size = self.last_write
                assert file is written
                ends = range(offset - offset % SECTOR_BYTES, offset + size, SECTOR_BYTES)[1:]
                # The kernel may pass on one write as several, which it divides at pages.
                starts = [offset, *(end for end in ends if end % mmap.PAGESIZE == 0)]
                assert found[path] in [
                    patched(file.durable, start, file.data[start:end])
                    for start in starts
                    for end in ends
                    if start < end
                ]
                is_torn = True
        self.names, self.has_moved, self.last_write = copy(self.durable_names), False, None
        for path, file in self.names.items():
            file.data = file.durable = found[path]
        return is_torn


def patched(data, offset, new):
    return data[:offset].ljust(offset, b"\0") + new + data[offset + len(new) :]


class Direct:
    def __init__(self, backing):
        self.volume = Volume(backing)
        for directory in DIRECTORIES:
            self.volume.link(directory, self.volume.new(stat.S_IFDIR, 0, 0))
        self.volume.sync_all()
        self.rename, self.remove = self.volume.rename, self.volume.remove

    def create(self, path):
        self.volume.link(path, self.volume.new(stat.S_IFREG, 0, 0))

    def write(self, path, offset, data):
        self.volume.write(self.volume.find(path).contents, offset, data)

    def write_synced(self, path, offset, data, how):
        self.write(path, offset, data)
        self.sync(path)

    def truncate(self, path, length):
        self.volume.find(path).contents.truncate(length)

    def allocate(self, path, length):
        self.truncate(path, max(length, self.volume.find(path).contents.length))

    def sync(self, path):
        self.volume.sync(self.volume.find(path))

    sync_directory = sync

    def link(self, path, to):
        self.volume.link(to, self.volume.find(path))

    async def cut_power(self, seed):
        self.volume.cut_power(Random(seed))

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
                os.pwritev(file, [data], offset, os.RWF_DSYNC if how == "RWF_DSYNC" else 0)
                return
            os.ftruncate(file, max(os.fstat(file).st_size, offset + len(data)))
            with mmap.mmap(file, 0) as mapped:
                mapped[offset : offset + len(data)] = data
                mapped.flush()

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


def draw(random, names, *, links):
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
            ("link", path, other) if links and other not in names else ("remove", path),
        ]
    )


async def compare(subject, random, *, cuts, links):
    """Run a random program on the model and the subject. Return the number of torn writes."""
    model, torn = Model(), 0
    for _ in range(cuts):
        for _ in range(random.randint(1, 60)):
            name, *arguments = draw(random, model.names, links=links)
            getattr(model, name)(*arguments)
            getattr(subject, name)(*arguments)
        assert subject.files() == {path: file.data for path, file in model.names.items()}
        await subject.cut_power(random.getrandbits(32))
        torn += model.cut_power(subject.files())
    return torn


@pytest.mark.slow
async def test_a_volume_keeps_what_the_model_keeps(tmp_path):
    subject = Direct(tmp_path)
    assert await compare(subject, Random(1), cuts=500, links=True) > 10
    assert len(os.listdir(tmp_path)) <= len(PATHS), "the bytes of removed files are freed"  # noqa: PTH208


@pytest.mark.process
async def test_a_mounted_disk_keeps_what_the_model_keeps(tmp_path):
    need_disks()
    root = tmp_path / "n1"
    async with open_disks({1: root}, tmp_path / "log") as disks:
        for directory in DIRECTORIES:
            (root / directory[1:]).mkdir()
        await disks[1].sync()
        subject = Mounted(root, disks[1])
        # The kernel caches each name of a file by itself for a moment, so there are no hard links.
        await compare(subject, Random(2), cuts=12, links=False)
        left = subject.files()
    assert left
    assert subject.files() == left, "the files stay in the directory"
    assert "Traceback" not in (tmp_path / "log").read_text()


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
    ways = {"O_DSYNC": (os.O_DSYNC, 0), "RWF_DSYNC": (0, os.RWF_DSYNC), "neither": (0, 0)}
    async with open_disks({1: root}, tmp_path / "log") as disks:
        for name in ways:
            (root / name).write_bytes(b"o" * mmap.PAGESIZE)
        await disks[1].sync()
        for name, flags in ways.items():
            write_asynchronously(root / name, b"n", *flags)
        await disks[1].cut_power(0)
        last_bytes = {name: (root / name).read_bytes()[-1:] for name in ways}
    assert last_bytes == {"O_DSYNC": b"n", "RWF_DSYNC": b"n", "neither": b"o"}


def test_a_failed_sync_loses_its_data_although_the_next_sync_succeeds(tmp_path):
    subject = Direct(tmp_path)
    subject.create("/a/x")
    subject.write("/a/x", 0, b"lost")
    subject.volume.find("/a/x").contents.fail_sync()
    subject.sync("/a/x")
    assert subject.files() == {"/a/x": b"lost"}
    subject.volume.evict()
    assert subject.files() == {"/a/x": bytes(4)}


def test_a_directory_that_was_never_synced_takes_its_synced_files_with_it(tmp_path):
    subject = Direct(tmp_path)
    subject.volume.link("/c", subject.volume.new(stat.S_IFDIR, 0, 0))
    subject.create("/c/x")
    subject.sync_directory("/c")
    with pytest.raises(OSError, match=os.strerror(errno.ENOTEMPTY)):
        subject.remove("/c")
    assert subject.volume.cut_power(Random(0)).names == 1
    assert subject.files() == {}


def test_a_flipped_bit_is_in_the_named_file_and_can_be_repaired(tmp_path):
    subject = Direct(tmp_path)
    assert subject.volume.flip_bit(Random(0)) is None
    subject.create("/a/x")
    subject.write("/a/x", 0, b"\0\0\xff\0")
    assert subject.volume.flip_bit(Random(0)) == ("a/x", 2)
    assert int.from_bytes(subject.files()["/a/x"]).bit_count() == 7
    subject.volume.repair_bit()
    assert subject.files() == {"/a/x": b"\0\0\xff\0"}
