"""Without a fault, random system calls have the same results on gong's disk as on the real one."""

import ctypes
import errno
import fcntl
import mmap
import os
import stat
from contextlib import closing
from random import Random

import pytest

from gong.harness.cluster.disk.mount import open_disks
from tests.support.harness.disks import need_disks
from tests.support.system_calls import copy_file_range

pytestmark = pytest.mark.process

SEEDS = 12
LIBC = ctypes.CDLL(None, use_errno=True)
PATHS = [*"aabbccde", "d/a", "d/b", "d/e", "e/a", "d/e/a", "\udcff \n", "n" * 255, "n" * 256]
SIZES = (0, 1, 100, 512, 4095, 4096, 4097, 9000, 140_000)
FLAGS = (0, 0, os.O_CREAT, os.O_CREAT | os.O_EXCL, os.O_CREAT | os.O_TRUNC, os.O_APPEND, os.O_SYNC)
PUNCH_HOLE = 3


def checked(result):
    if result:
        raise OSError(ctypes.get_errno(), "")


def summary(status):
    """Return the fields of `stat` that do not depend on the type of the file system."""
    if stat.S_ISDIR(status.st_mode):
        return status.st_mode
    return status.st_mode, status.st_nlink, status.st_size, status.st_uid, status.st_mtime_ns == 7


class Program:
    """Makes random calls in one directory, and keeps a few files open."""

    def __init__(self, root, seed):
        root.mkdir()
        self.root, self.random = root, Random(seed)
        self.files = [os.open(root / name, os.O_RDWR | os.O_CREAT) for name in "abca"]

    def close(self):
        for file in self.files:
            os.close(file)

    def open(self, path, flags):
        self.files.append(os.open(path, os.O_RDWR | flags))
        os.close(self.files.pop(0))

    def write_mapped(self, file, data):
        if size := os.fstat(file).st_size:
            with mmap.mmap(file, size) as mapped:
                old, mapped[: len(data)] = mapped[:], data[:size]
                return old
        return None

    def step(self):
        choose = self.random.choice
        path, other = self.root / choose(PATHS), self.root / choose(PATHS)
        file, second, offset, size = map(choose, [self.files, self.files, SIZES, SIZES])
        data, span = self.random.randbytes(size), (ctypes.c_int64(offset), ctypes.c_int64(size))
        calls = {
            "open": lambda: self.open(path, choose(FLAGS)),
            "create": lambda: self.open(path, os.O_CREAT),
            "write": lambda: os.write(file, data),
            "pwrite": lambda: os.pwrite(file, data, offset),
            "pread": lambda: os.pread(file, size, offset),
            "read": path.read_bytes,
            "mmap": lambda: self.write_mapped(file, data),
            "drop cache": lambda: os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED),
            "ftruncate": lambda: os.ftruncate(file, size),
            "fallocate": lambda: checked(LIBC.fallocate(file, choose([0, 1, PUNCH_HOLE]), *span)),
            "copy": lambda: copy_file_range(file, second, size, 0, offset),
            "fsync": lambda: os.fsync(file),
            "flock": lambda: fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB),
            "fstat": lambda: (summary(os.fstat(file)), os.path.sameopenfile(file, second)),
            "lstat": lambda: summary(path.lstat()),
            "chmod": lambda: path.chmod(choose([0o700, 0o755])),
            "utime": lambda: (os.utime(file, ns=(7, 7)), summary(os.fstat(file)), os.utime(file)),
            "mkdir": (self.root / choose(["d", "e", "d/e"])).mkdir,
            "rmdir": path.rmdir,
            "unlink": path.unlink,
            "link": lambda: path.hardlink_to(other),
            "symlink": lambda: path.symlink_to(choose("abd")),
            "readlink": path.readlink,
            "rename": lambda: path.rename(other).name,
            "renameat2": lambda: checked(
                LIBC.renameat2(0, bytes(path), 0, bytes(other), choose([1, 2]))
            ),
            "list": lambda: sorted((e.name, e.is_symlink()) for e in os.scandir(path.parent)),
        }
        name = choose(list(calls))
        try:
            return name, calls[name]()
        except OSError as error:
            return name, errno.errorcode[error.errno]


def tree(root):
    return {
        path.relative_to(root): path.is_file() and path.read_bytes() for path in root.rglob("*")
    }


async def test_system_calls_have_the_same_results_as_on_the_real_file_system(tmp_path):
    need_disks()
    real, mounted = tmp_path / "real", tmp_path / "n1"
    real.mkdir()
    async with open_disks({1: mounted}, tmp_path / "log"):
        for seed in range(SEEDS):
            with (
                closing(Program(real / str(seed), seed)) as expected,
                closing(Program(mounted / str(seed), seed)) as found,
            ):
                for step in range(400):
                    assert found.step() == expected.step(), f"seed {seed}, step {step}"
    assert tree(mounted) == tree(real), "the files stay in the directory"
    assert not (tmp_path / "log").read_text()
