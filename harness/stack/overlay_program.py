"""A program that mounts an overlay without root. Its arguments are the directory and two layers.

An overlay keeps the rights of its creator, which must include CAP_DAC_OVERRIDE. The programs of a
run lack that right, because they could then write to the user's read-only files. A child therefore
creates the overlay in a user namespace of its own, and hands it back to be attached.
"""

import ctypes
import os
import socket
import sys
from pathlib import Path

# Older C libraries have no functions for these calls, whose numbers x86-64 and aarch64 share.
_MOVE_MOUNT, _FSOPEN, _FSCONFIG, _FSMOUNT = 429, 430, 431, 432
_NEW_USER, _NEW_MOUNTS = 0x10000000, 0x20000
_SET_FLAG, _SET_STRING, _CREATE = 0, 1, 6
_AT_FDCWD, _FROM_DESCRIPTOR, _FOLLOW_LINKS = -100, 0x4, 0x10


def _call(*arguments: int | bytes | None, function: str = "syscall") -> int:
    words = (ctypes.c_long(each) if isinstance(each, int) else each for each in arguments)
    if (result := ctypes.CDLL(None, use_errno=True)[function](*words)) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return int(result)


def _create(directory: bytes, upper: bytes, work: bytes) -> int:
    user, group = os.geteuid(), os.getegid()
    _call(_NEW_USER | _NEW_MOUNTS, function="unshare")
    Path("/proc/self/setgroups").write_text("deny")
    Path("/proc/self/uid_map").write_text(f"{user} {user} 1")
    Path("/proc/self/gid_map").write_text(f"{group} {group} 1")
    os.chdir(directory)  # its name may contain the options' separators
    context = _call(_FSOPEN, b"overlay", 0)
    for name, layer in (b"lowerdir", b"."), (b"upperdir", upper), (b"workdir", work):
        _call(_FSCONFIG, context, _SET_STRING, name, layer, 0)
    _call(_FSCONFIG, context, _SET_FLAG, b"userxattr", None, 0)
    _call(_FSCONFIG, context, _CREATE, None, None, 0)
    return _call(_FSMOUNT, context, 0, 0)


def _mount(directory: bytes, upper: bytes, work: bytes) -> None:
    receiver, sender = socket.socketpair()
    if os.fork() == 0:
        socket.send_fds(sender, [b"."], [_create(directory, upper, work)])
    elif os.wait()[1]:
        sys.exit(1)  # the child has printed its error
    else:
        [overlay] = socket.recv_fds(receiver, 1, 1)[1]
        _call(_MOVE_MOUNT, overlay, b"", _AT_FDCWD, directory, _FROM_DESCRIPTOR | _FOLLOW_LINKS)


if __name__ == "__main__":
    try:
        _mount(*map(os.fsencode, sys.argv[1:]))
    except OSError as error:
        sys.exit(error.strerror)
