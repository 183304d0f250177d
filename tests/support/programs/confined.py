"""Run a command without the right to create namespaces or mounts, as in a default container."""

import ctypes
import errno
import os
import platform
import struct
import sys

NUMBERS = {
    "x86_64": {"unshare": 272, "mount": 165, "clone": 56, "clone3": 435},
    "aarch64": {"unshare": 97, "mount": 40, "clone": 220, "clone3": 435},
}
LOAD, IF_EQUAL, IF_ANY_BIT, RETURN = 0x20, 0x15, 0x45, 0x06
CALL_NUMBER, FIRST_ARGUMENT = 0, 16
FAIL, ALLOW = 0x50000, 0x7FFF0000
NAMESPACE_FLAGS = 0x7E020000
PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, SECCOMP_MODE_FILTER = 22, 38, 2


def instruction(code, operand, *, else_skip=0):
    return struct.pack("HBBI", code, 0, else_skip, operand)


def instructions(numbers):
    yield instruction(LOAD, CALL_NUMBER)
    # A filter cannot read the flags of clone3. After ENOSYS, the C library falls back on clone.
    for call, error in ("unshare", errno.EPERM), ("mount", errno.EPERM), ("clone3", errno.ENOSYS):
        yield instruction(IF_EQUAL, numbers[call], else_skip=1)
        yield instruction(RETURN, FAIL | error)
    yield instruction(IF_EQUAL, numbers["clone"], else_skip=3)
    yield instruction(LOAD, FIRST_ARGUMENT)
    yield instruction(IF_ANY_BIT, NAMESPACE_FLAGS, else_skip=1)
    yield instruction(RETURN, FAIL | errno.EPERM)
    yield instruction(RETURN, ALLOW)


if __name__ == "__main__":
    listed = [*instructions(NUMBERS[platform.machine()])]
    buffer = ctypes.create_string_buffer(b"".join(listed))
    program = struct.pack("HP", len(listed), ctypes.addressof(buffer))
    prctl = ctypes.CDLL(None).prctl
    assert prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0
    assert prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, program, 0, 0) == 0
    os.execvp(sys.argv[1], sys.argv[1:])
