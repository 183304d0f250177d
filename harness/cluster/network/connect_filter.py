"""Execute a command whose every `connect`, and that of its descendants, waits for gong's decision.

    python connect_filter.py SOCKET NAME PRIVILEGES COMMAND…

This installs a filter as seccomp_unotify(2) describes. It sends NAME and
the filter's descriptor to the abstract Unix socket SOCKET. If the machine does not allow the filter,
it sends NAME and the reason, and the command runs unwatched.

Without root, Linux allows the filter only if setuid programs gain no privileges under it. The command
therefore also runs unwatched if it names such a program, or if PRIVILEGES is `keep` and not `drop`.

This program imports nothing from gong, so that it starts quickly.
"""

# ruff: noqa: PTH116, PTH118, PTH119, PTH123 - importing pathlib would slow down each start

import _socket
import ctypes
import errno
import os
import stat
import struct
import sys

_MACHINES = {"x86_64": (0xC000003E, 317, 42), "aarch64": (0xC00000B7, 277, 203)}
"""The architecture in the kernel's audit numbering, and the numbers of `seccomp` and `connect`."""
_LOAD, _JUMP_IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_NOTIFY, _ALLOW = 0x7FC00000, 0x7FFF0000
_SET_MODE_FILTER = 1
_SPEC_ALLOW, _NEW_LISTENER, _WAIT_KILLABLE = 4, 8, 32
_PR_SET_NO_NEW_PRIVS = 38
_WITH_SETUID_HELPERS = ("podman", "snap")
_SEPARATORS = str.maketrans(dict.fromkeys(";&|()`'\"", " "))


def _privileged_program(text: str, folders: list[str], depth: int = 2) -> str:
    """Return a program that gains privileges, if a command or one of its shell scripts names one."""
    words = text.translate(_SEPARATORS).split()
    folders = [*folders, *filter(os.path.isdir, words)]
    paths = dict.fromkeys(os.path.join(folder, word) for word in words for folder in folders)
    for path in filter(os.path.isfile, paths):
        try:
            if (
                os.stat(path).st_mode & (stat.S_ISUID | stat.S_ISGID)
                or os.path.basename(os.path.realpath(path)) in _WITH_SETUID_HELPERS
                or "security.capability" in os.listxattr(path)
            ):
                return path
            with open(path, errors="replace") as file:
                lines = file.read(64 * 1024).split("\n")
        except OSError:  # this user could not run it as a script either
            continue
        if depth and (path.endswith(".sh") or (lines[0].startswith("#!") and "sh" in lines[0])):
            script = " ".join(line.partition("#")[0] for line in lines)
            if found := _privileged_program(script, folders, depth - 1):
                return found
    return ""


def _drop_privileges(libc: ctypes.CDLL, privileges: str, command: tuple[str, ...]) -> None:
    """Keep setuid programs from gaining privileges, or raise OSError if they may need them."""
    if os.geteuid():
        if privileges == "keep":
            raise OSError(errno.EACCES, "that needs root, namespaces or virtual time")
        if program := _privileged_program(" ".join(command), [".", *os.get_exec_path()]):
            raise OSError(errno.EACCES, f"{program} would lose its privileges")
    libc.prctl(_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)


def _install(privileges: str, command: tuple[str, ...]) -> int:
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
            _drop_privileges(libc, privileges, command)
        else:
            raise OSError(error, f"seccomp failed: {os.strerror(error)}")
    return int(descriptor)


def main(address: str, name: str, privileges: str, *command: str) -> None:
    """Tell gong about the filter, and execute the command."""
    gong = _socket.socket(_socket.AF_UNIX, _socket.SOCK_SEQPACKET)
    gong.connect(f"\0{address}")
    try:
        descriptor = struct.pack("i", _install(privileges, command))
    except OSError as error:
        gong.send(f"{name}\n{error.strerror}".encode())
    else:
        gong.sendmsg([name.encode()], [(_socket.SOL_SOCKET, _socket.SCM_RIGHTS, descriptor)])
    os.execvp(command[0], command)  # noqa: S606 - a shell would be one more process


if __name__ == "__main__":
    main(*sys.argv[1:])
