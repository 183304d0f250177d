"""The disk's most frequent system calls, which the supervisor of virtual time need not see.

They work like their namesakes in `os`. Use them only for a call that never waits for another thread of
the run, and that creates no file, because the supervisor keeps a record of each new one.

The supervisor's filter lets a call pass if the upper half of its descriptor has a mark, which the
kernel ignores. A mark in an unused argument would stay in its register, and hide later calls too.
"""

import ctypes
import os
import platform
from typing import Final

from gong.harness.virtual.supervised import is_supervised

_MARK: Final = 0x9D6E_C7B3 << 32
"""This is `kUntracedMark` in the supervisor's `calls.cpp`."""
_NUMBERS: Final = {
    "x86_64": {"openat": 257, "write": 1, "pread": 17, "pwrite": 18},
    "aarch64": {"openat": 56, "write": 64, "pread": 67, "pwrite": 68},
}.get(platform.machine(), {})
_AT_FDCWD: Final = ctypes.c_uint32(-100).value
_IS_TRACED: Final = is_supervised()

if _IS_TRACED:
    _syscall = ctypes.CDLL(None, use_errno=True).syscall
    _syscall.argtypes = (ctypes.c_void_p,) * 5
    _syscall.restype = ctypes.c_long


def open_existing(path: str) -> int:
    """Open a file for reading and writing."""
    if not _IS_TRACED:
        return os.open(path, os.O_RDWR)
    return _call("openat", _AT_FDCWD, os.fsencode(path), os.O_RDWR | os.O_CLOEXEC)


def pread(descriptor: int, size: int, offset: int) -> bytes:
    """Read at most `size` bytes."""
    if not _IS_TRACED:
        return os.pread(descriptor, size, offset)
    # ctypes builds a class for each size of buffer, which takes longer than the call.
    buffer = bytearray(size + 1)
    start = ctypes.byref(ctypes.c_char.from_buffer(buffer))
    return bytes(buffer[: _call("pread", descriptor, start, size, offset)])


def pwrite(descriptor: int, data: bytes | bytearray, offset: int) -> int:
    """Write at an offset, and return the number of bytes written."""
    if not _IS_TRACED:
        return os.pwrite(descriptor, data, offset)
    return _call("pwrite", descriptor, bytes(data), len(data), offset)


def writev(descriptor: int, buffers: list[bytes]) -> int:
    """Write the buffers in one call, and return the number of bytes written."""
    if not _IS_TRACED:
        return os.writev(descriptor, buffers)
    data = b"".join(buffers)
    return _call("write", descriptor, data, len(data))


def _call(name: str, descriptor: int, pointer: object, third: int, fourth: int = 0) -> int:
    result: int = _syscall(_NUMBERS[name], _MARK | descriptor, pointer, third, fourth)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result
