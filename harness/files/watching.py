"""Wait until a file in a directory has changed, with Linux's inotify.

Libraries such as watchdog and watchfiles run threads that wake up periodically, which is expensive in
virtual time. Where inotify is missing or has reached its limits, a watch falls back to polling.
"""

import ctypes
import errno
import os
import socket
import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Final

import trio

_IN_MODIFY, _IN_MOVED_TO, _IN_CREATE = 0x2, 0x80, 0x100
_READ_BYTES: Final = 1 << 16
_FALLBACK_S: Final = 0.02
_BATCH: Final = 128
_MMSGHDR_BYTES: Final = 64
_DISCARDED: Final = ctypes.create_string_buffer(_MMSGHDR_BYTES * _BATCH)
"""Headers without buffers, with which `recvmmsg` discards the messages that it receives."""

_spare: Final[list[int]] = []
"""The inotify instances that are not in use. Closing one would block for many milliseconds."""
if sys.platform == "linux":
    os.register_at_fork(after_in_child=_spare.clear)


class FileWatch:
    """The changes in some directories, for one task or thread. Created by `watching_files`."""

    def __init__(self, descriptor: int | None, mask: int = 0) -> None:
        self.descriptor = descriptor
        """It is readable while there are changes. None means that the files must be polled."""
        self.numbers: dict[Path, int] = {}
        """The kernel's number for each watched directory."""
        self._mask = mask

    def include(self, directories: Iterable[Path], *, for_writes: bool = False) -> None:
        """Watch further directories in the same way, or with `for_writes` the writes to files."""
        for directory in directories:
            if self.descriptor is not None and directory not in self.numbers:
                name = os.fsencode(directory)
                self.numbers[directory] = _libc().inotify_add_watch(
                    self.descriptor, name, _IN_MODIFY if for_writes else self._mask
                )
                if self.numbers[directory] < 0:
                    self.descriptor = None

    async def wait(self) -> None:
        """Wait until a file may have changed since the last `wait` or `clear`."""
        if self.descriptor is None:
            await trio.sleep(_FALLBACK_S)
        else:
            await trio.lowlevel.wait_readable(self.descriptor)
            self.clear()

    def clear(self) -> None:
        """Forget the changes so far."""
        if self.descriptor is None:
            return
        # In virtual time the descriptor is a socket, from which a read would take only one event.
        arguments = self.descriptor, _DISCARDED, _BATCH, int(socket.MSG_DONTWAIT), None
        while (count := _libc().recvmmsg(*arguments)) == _BATCH:
            pass
        if count < 0 and ctypes.get_errno() == errno.ENOTSOCK:
            with suppress(BlockingIOError):
                while len(os.read(self.descriptor, _READ_BYTES)) > _READ_BYTES // 2:
                    pass


@contextmanager
def watching_files(directory: Path, *, only_new: bool = False) -> Iterator[FileWatch]:
    """Watch for new files in an existing directory and, unless `only_new`, for writes to any."""
    if (descriptor := _instance()) < 0:
        yield FileWatch(None)
        return
    mask = _IN_CREATE | _IN_MOVED_TO | (0 if only_new else _IN_MODIFY)
    (watch := FileWatch(descriptor, mask)).include([directory])
    try:
        yield watch
    finally:
        for number in watch.numbers.values():
            _libc().inotify_rm_watch(descriptor, number)
        FileWatch(descriptor).clear()
        _spare.append(descriptor)


def _instance() -> int:
    """Return an inotify instance, or -1."""
    with suppress(IndexError):
        return _spare.pop()
    return _libc().inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC) if sys.platform == "linux" else -1


@cache
def _libc() -> ctypes.CDLL:
    return ctypes.CDLL(None, use_errno=True)
