"""Execute a command whose every `connect`, and that of its descendants, waits for gong's decision.

    python connect_filter.py SOCKET NAME COMMAND…

This installs a filter as seccomp_unotify(2) describes, which needs no privileges. It sends NAME and
the filter's descriptor to the abstract Unix socket SOCKET. If the machine does not allow the filter,
it sends NAME and the reason, and the command runs unwatched.

This program imports nothing from gong, so that it starts quickly.
"""

import _socket
import ctypes
import errno
import os
import struct
import sys

_MACHINES = {"x86_64": (0xC000003E, 317, 42), "aarch64": (0xC00000B7, 277, 203)}
"""The architecture in the kernel's audit numbering, and the numbers of `seccomp` and `connect`."""
_LOAD, _JUMP_IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_NOTIFY, _ALLOW = 0x7FC00000, 0x7FFF0000
_SET_MODE_FILTER = 1
_SPEC_ALLOW, _NEW_LISTENER, _WAIT_KILLABLE = 4, 8, 32
_PR_SET_NO_NEW_PRIVS = 38


def _install() -> int:
    """Install the filter, and return the descriptor of its notifications. Raises OSError."""
    machine = os.uname()
    version = [int(part) for part in machine.release.replace("-", ".").split(".")[:2]]
    if machine.machine not in _MACHINES or version < [5, 5]:
        raise OSError(errno.ENOSYS, "that needs Linux 5.5 or newer on x86-64 or Arm64")
    architecture, seccomp, connect = _MACHINES[machine.machine]
    instructions = [
        (_LOAD, 0, 0, 4),
        (_JUMP_IF_EQUAL, 0, 3, architecture),
        (_LOAD, 0, 0, 0),
        (_JUMP_IF_EQUAL, 0, 1, connect),
        (_RETURN, 0, 0, _NOTIFY),
        (_RETURN, 0, 0, _ALLOW),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *i) for i in instructions))
    program = struct.pack("HP", len(instructions), ctypes.addressof(code))
    libc = ctypes.CDLL(None, use_errno=True)
    flags, has_privileges = _SPEC_ALLOW | _NEW_LISTENER | _WAIT_KILLABLE, True
    while (descriptor := libc.syscall(seccomp, _SET_MODE_FILTER, flags, program)) < 0:
        error = ctypes.get_errno()
        if error == errno.EINVAL and flags & _WAIT_KILLABLE:  # it needs Linux 5.19
            flags ^= _WAIT_KILLABLE
        elif error == errno.EACCES and has_privileges:
            has_privileges = False
            libc.prctl(_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
        else:
            raise OSError(error, f"seccomp failed: {os.strerror(error)}")
    return int(descriptor)


def main(address: str, name: str, *command: str) -> None:
    """Tell gong about the filter, and execute the command."""
    gong = _socket.socket(_socket.AF_UNIX, _socket.SOCK_SEQPACKET)
    gong.connect(f"\0{address}")
    try:
        rights = (_socket.SOL_SOCKET, _socket.SCM_RIGHTS, struct.pack("i", _install()))
    except OSError as error:
        gong.send(f"{name}\n{error.strerror}".encode())
    else:
        gong.sendmsg([name.encode()], [rights])
    os.execvp(command[0], command)  # noqa: S606 - a shell would be one more process


if __name__ == "__main__":
    main(*sys.argv[1:])
