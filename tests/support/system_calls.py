"""Linux's system calls that some builds of Python, such as conda's, lack."""

import ctypes
import os
import struct
from ctypes import byref, c_int64, c_size_t

RWF_DSYNC, RWF_SYNC = 2, 4
_LIBC = ctypes.CDLL(None, use_errno=True)
_PIDFD_OPEN = 434


def _checked(result):
    if result < 0:
        raise OSError(number := ctypes.get_errno(), os.strerror(number))
    return result


def pwrite_with_flags(file, buffer, offset, flags):
    """The buffer must be writable, and not empty. It is not copied, so it keeps its alignment."""
    vector = struct.pack("PN", ctypes.addressof(ctypes.c_char.from_buffer(buffer)), len(buffer))
    return _checked(_LIBC.pwritev2(file, vector, 1, c_int64(offset), flags))


def copy_file_range(source, target, size, source_offset, target_offset):
    start, place = byref(c_int64(source_offset)), byref(c_int64(target_offset))
    return _checked(_LIBC.copy_file_range(source, start, target, place, c_size_t(size), 0))


def pidfd_open(pid):
    return _checked(_LIBC.syscall(_PIDFD_OPEN, pid, 0))
