"""Small programs that use files, for test_virtual_files.py: `python virtual_files.py NAME`.

The assertions of those in `PORTABLE` hold on the real kernel too.
"""

# ruff: noqa: PTH108, PTH116, PTH208, T201, TID251 - the programs make particular system calls

import ctypes
import errno
import fcntl
import mmap
import os
import select
import signal
import socket
import struct
import subprocess
import sys
import time
from functools import partial
from pathlib import Path

LIBC = ctypes.CDLL(None)
COARSE = 5
"""The ID of the clock from which the kernel takes the times of files."""


def error_of(function, *arguments):
    try:
        function(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]
    return None


def start(function, *arguments):
    if (child := os.fork()) == 0:
        os._exit(function(*arguments) or 0)
    return child


def finish(child):
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


def bind(name):
    socket.socket(socket.AF_UNIX).bind(name)


def times():
    def stamped(file, function, *arguments):
        """Return which of the times of modification and change a call sets to the present."""
        before = time.time_ns()
        while (began := time.clock_gettime_ns(COARSE)) <= before:
            time.sleep(0.001)
        function(*arguments)
        status, now = os.stat(file), time.time_ns()
        return "".join(k for k in "mc" if began <= getattr(status, f"st_{k}time_ns") <= now)

    for create in (os.mkdir, os.mkfifo, bind):
        assert stamped(create.__name__, create, create.__name__) == "mc", create
    assert stamped(".", Path("a").touch) == "mc"
    file = os.open("a", os.O_RDWR)
    assert stamped("a", os.write, file, b"x") == stamped(file, os.pwrite, file, b"x", 0) == "mc"
    assert stamped("a", os.pread, file, 1, 0) == stamped("a", os.open, "a", os.O_RDWR) == ""
    assert stamped("a", os.ftruncate, file, 9) == stamped("a", Path("a").write_text, "") == "mc"
    assert stamped("a", os.utime, "a") == stamped("a", os.utime, file) == "mc"
    assert stamped("a", os.link, "a", "b") == stamped("mkdir/c", os.rename, "b", "mkdir/c") == "c"
    assert stamped("mkdir", os.unlink, "mkdir/c") == "mc"
    Path("link").symlink_to(Path("a").absolute())
    assert stamped("a", partial(os.utime, ns=(5, 7 * 10**9)), "link") == "c"
    status = os.stat(f"/proc/self/fd/{file}")
    assert (status.st_atime_ns, status.st_mtime) == (5, 7)
    by_statx = subprocess.check_output(["stat", "-c", "%d %i %Y %Z", "a"]).split()
    assert [*map(int, by_statx)] == [status.st_dev, status.st_ino, 7, status.st_ctime_ns // 10**9]
    assert stamped(file, os.unlink, "a") == "c"
    assert stamped(file, os.fchmod, file, 0o600) == "c"  # this is gunicorn's heartbeat


def durations():
    for work in (partial(Path("a").write_text, "x"), Path("/bin/sh").read_bytes) * 10:
        began = time.time()
        work()
        assert time.time() > began


def other_clocks():
    began, state = int(time.clock_gettime(COARSE)), ctypes.create_string_buffer(512)
    assert LIBC.adjtimex(state) >= 0  # without modes, this only reads
    assert began <= struct.unpack_from("q", state, 72)[0] <= time.time()
    segment = LIBC.shmget(0, 4096, 0o600)
    assert LIBC.shmctl(segment, 2, state) == LIBC.shmctl(segment, 0, None) == 0  # stat, remove
    assert began <= struct.unpack_from("q", state, 72)[0] <= time.time()


def listings():
    names = {f"{number:0200}" for number in range(200)}  # these need two calls
    for name in names:
        os.mknod(name)
    for entry in os.scandir():
        assert entry.inode() == entry.stat().st_ino
        names.remove(entry.name)
        os.unlink(entry)
    assert not names


def named_pipes():
    def send(delay_s, flags):
        time.sleep(delay_s)
        while error_of(lambda: os.write(os.open(pipe, os.O_WRONLY | flags), b"text")) == "ENXIO":
            time.sleep(0.01)

    os.mkfifo(pipe := Path("pipe"))
    assert error_of(os.open, pipe, os.O_WRONLY | os.O_NONBLOCK) == "ENXIO"
    for delay_s, flags in ((0, 0), (0.05, 0), (0.05, os.O_NONBLOCK)):
        sender = start(send, delay_s, flags)
        time.sleep(0.05 - delay_s)
        assert (pipe.read_text(), finish(sender)) == ("text", 0)
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, 0.05, 0.05)
    assert LIBC.open(b"pipe", os.O_RDONLY) == -1
    signal.alarm(0)
    assert error_of(os.open, pipe, os.O_WRONLY | os.O_NONBLOCK) == "ENXIO"


def deadlocks():
    def lock(byte, how=fcntl.LOCK_EX):
        return error_of(fcntl.lockf, file, how, 1, byte)

    def lock_both(first, second, count):
        lock(first)
        os.write(file, b".")
        while os.fstat(file).st_size < count:
            time.sleep(0.01)
        return lock(second) == errno.errorcode[errno.EDEADLK]

    for wanted, expected in (([1, 0], 1), ([1, 2, 0], 1), ([1, 2, 3], 0)):
        file = os.open("locks", os.O_RDWR | os.O_CREAT | os.O_TRUNC | os.O_APPEND)
        children = [start(lock_both, *pair, len(wanted)) for pair in enumerate(wanted)]
        assert sum(map(finish, children)) == expected

    def take_turns():
        return any(lock(0) or time.sleep(0.001) or lock(0, fcntl.LOCK_UN) for _ in range(20))

    assert not any(map(finish, [start(take_turns) for _ in range(3)]))


def terminals():
    near, far = os.openpty()
    with subprocess.Popen(["sh", "-c", 'read word; echo "<$word>"'], stdin=far, stdout=far):
        os.close(far)
        os.write(near, b"text\n")
        parts = []
        while error_of(lambda: parts.append(os.read(near, 100))) != "EIO":
            pass
    assert b"".join(parts) == b"text\r\n<text>\r\n"


def events_of(watcher):
    """Read the pending events of inotify."""
    found = []
    while select.select([watcher], [], [], 0)[0]:
        data = os.read(watcher, 4096)
        while data:
            _, mask, cookie, size = struct.unpack_from("iIII", data)
            found.append((mask, bool(cookie), data[16 : 16 + size].rstrip(b"\0").decode()))
            data = data[16 + size :]
    return found


def watches():
    modify, close_write, moved_from, moved_to, create, delete = 2, 8, 0x40, 0x80, 0x100, 0x200
    Path("watched").mkdir()
    watcher = LIBC.inotify_init1(os.O_NONBLOCK)
    assert LIBC.inotify_add_watch(watcher, b"watched/missing", modify) == -1
    number = LIBC.inotify_add_watch(watcher, b"watched", 0x3CA)
    assert error_of(os.read, watcher, 4096) == "EAGAIN"
    Path("watched/a").write_text("text")
    Path("watched/a").rename("watched/b").unlink()
    assert LIBC.inotify_rm_watch(watcher, number) == 0
    assert events_of(watcher) == [
        (create, False, "a"),
        (modify, False, "a"),
        (close_write, False, "a"),
        (moved_from, True, "a"),
        (moved_to, True, "b"),
        (delete, False, "b"),
        (0x8000, False, ""),
    ]


PORTABLE = (times, durations, other_clocks, listings, named_pipes, deadlocks, terminals, watches)


def lost_updates():
    """Print the result of 100 increments by two processes, without a lock and with one."""

    def count(how):
        file = os.open("counter", os.O_RDWR)
        for _ in range(50):
            if how:
                fcntl.flock(file, how)
            os.pwrite(file, bytes([os.pread(file, 1, 0)[0] + 1]), 0)
            if how:
                fcntl.flock(file, fcntl.LOCK_UN)

    for how in (None, fcntl.LOCK_EX):
        Path("counter").write_bytes(b"\0")
        assert not any(map(finish, [start(count, how), start(count, how)]))
        print(Path("counter").read_bytes()[0])


def choices():
    """Print what the kernel would choose."""
    for name in "abcdefgh":
        Path(name).write_text(name)
    print(os.listdir())
    for file in (".", "a", "/dev/shm", os.pipe()[0], LIBC.memfd_create(b"", 0)):
        print(os.stat(file), os.stat(file).st_ctime_ns)
    print(os.stat("/proc/self").st_mtime, os.ttyname(os.openpty()[1]))


def replaced_contents():
    """Print what each call that can read a file returns for two files that gong replaces."""

    def scattered(read, *arguments):
        buffers = [bytearray(3), bytearray(), bytearray(17)]
        size = read(file, buffers, *arguments)
        return b"".join(buffers)[:size]

    def preadv2(file, buffers):
        """Read at the file's position. Some builds of Python, such as conda's, cannot."""
        arrays = [(ctypes.c_char * len(each)).from_buffer(each) for each in buffers]
        vector = b"".join(struct.pack("PN", ctypes.addressof(each), len(each)) for each in arrays)
        return LIBC.preadv2(file, vector, len(arrays), ctypes.c_int64(-1), 0)

    for path in "/proc/loadavg", "/dev/urandom":
        file = os.open(path, os.O_RDONLY)
        print(scattered(os.readv), scattered(os.preadv, 0), sep="\n")
        os.lseek(file, 0, os.SEEK_SET)
        print(scattered(preadv2))
        copy = os.open("copy", os.O_WRONLY | os.O_CREAT)
        assert error_of(os.sendfile, copy, file, 0, 20) == "EINVAL"


def temporary_files(prefix):
    """Use the entries of the machine's /tmp whose names start with the prefix."""
    old = {kind: Path(f"{prefix}-{kind}") for kind in ("socket", "pid", "log", "full")}
    new = Path(f"{prefix}-new")
    with new.open("w") as file:
        new.rename("moved").rename(new).rename("moved")
        file.write("written later")
    os.link("moved", new)
    assert new.samefile("moved")
    assert new.rename(old["pid"]).read_text() == "written later"
    old["socket"].unlink()
    bind(str(old["socket"]))
    assert old["log"].rename(new).rename("log").read_text() == "old"
    assert not old["log"].exists()
    assert error_of(old["full"].rmdir) == "ENOTEMPTY"
    assert (old["full"].rename(new) / "file").read_text() == "old"
    assert error_of(os.rename, "log", "/dev/shm/log") == "EXDEV"
    if os.geteuid() == 0:
        os.seteuid(65534)
        assert error_of(old["pid"].rename, "taken") in {"EACCES", "EPERM"}


def outside_changes():
    """Wait in real time until another process has used the working directory."""
    watcher = LIBC.inotify_init()
    assert LIBC.inotify_add_watch(watcher, b".", 0xFFF) > 0
    before = sorted(os.listdir()), os.stat(".").st_mtime_ns
    Path("ready").touch()
    changed = os.stat(".").st_mtime_ns
    while not os.access("done", os.F_OK):
        pass
    assert sorted(os.listdir()) == sorted([*before[0], "ready"])
    assert os.stat(".").st_mtime_ns == changed != before[1]
    assert {name for _, _, name in events_of(watcher)} == {"ready"}


def shared_outputs():
    for name in ("sdk.jsonl", "n1.sdk-output-2"):
        with open(name, "w") as first, open(name, "w") as second:  # noqa: PTH123
            print("first", file=first, flush=True)
            second.truncate(0)
            print("second", file=second, flush=True)
        os.truncate(name, 0)
        subprocess.run(f"echo third > {name}", shell=True, check=True)
        assert Path(name).read_text().split() == ["first", "second", "third"]


def cold_pages(path):
    """Fault on pages of the machine just after `close` has sent a request to gong's disk."""
    with Path(path).open("rb") as file:
        pages = mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ)
    pages.madvise(mmap.MADV_RANDOM)
    for offset in range(0, len(pages), 1 << 16):
        Path("state").write_text("text")
        assert pages[offset] == 1
    print(time.monotonic_ns())


def evicted_pages(access, should_evict):
    """Read a file while a child writes another. The supervisor does not see the eviction in between."""
    size, page = 1 << 18, mmap.PAGESIZE
    Path("table").write_bytes(b"\1" * size)
    table = os.open("table", os.O_RDWR)
    pages = mmap.mmap(table, size)
    address = ctypes.c_void_p(ctypes.addressof(ctypes.c_char.from_buffer(pages)))
    is_cached = ctypes.create_string_buffer(1)
    evictions = 0
    with subprocess.Popen(["sh", "-c", "for i in $(seq 50); do echo $i >> log; done"]):
        for offset in range(0, size, 4 * page):
            if int(should_evict):
                pages.madvise(mmap.MADV_DONTNEED)
                os.posix_fadvise(table, 0, 0, os.POSIX_FADV_DONTNEED)
                assert LIBC.mincore(address, ctypes.c_size_t(page), is_cached) == 0
                evictions += is_cached.raw == b"\0"
            data = os.pread(table, 1, offset) if access == "read" else pages[offset : offset + 1]
            assert data == b"\1"
            print(os.fstat(table).st_size, time.monotonic_ns())  # a read expires the attributes
            time.sleep(0.0001)
    assert bool(evictions) == bool(int(should_evict))


def synced_mapping():
    """Print the time that each `msync` takes. Other calls wait for gong's disk in between."""
    with Path("table").open("w+b", buffering=0) as file:
        file.write(b"\0")
        pages = mmap.mmap(file.fileno(), 1)
        for number in range(1, 10):
            file.write(b"\0")
            pages[0] = number
            began = time.monotonic_ns()
            pages.flush()
            print(time.monotonic_ns() - began)


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
