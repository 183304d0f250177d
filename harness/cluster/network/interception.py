"""In real time, stop each `connect` of some servers until gong has allowed, refused or redirected it.

This guards against accidents. It is not a sandbox: a program that wants to can get around it.
"""

import ctypes
import os
import re
import select
import socket
import struct
import sys
from collections.abc import Collection
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from fcntl import ioctl
from ipaddress import IPv6Address
from pathlib import Path
from typing import Final, Protocol

import trio

from gong.harness.cluster.network.socket_tables import full_name

_RECEIVE, _RESPOND = 0xC0502100, 0xC0182101
_NOTIFICATION: Final = struct.Struct("QI20xi4xQI28x")
"""The ID, the thread and the three arguments in a `seccomp_notif`."""
_RESPONSE: Final = struct.Struct("Q8xiI")
_PIDFD_OPEN, _PIDFD_GETFD = 434, 438
"""Some builds of Python, such as conda's, lack `os.pidfd_open`."""
_ADDRESS_BYTES_MAX: Final = 128

_prefixes: Final[dict[Path, tuple[str, ...]]] = {}


@dataclass(frozen=True, slots=True)
class Attempt:
    """A call of `connect` for a TCP or a Unix socket."""

    thread: int
    descriptor: int
    raw: bytes
    host: str
    """An IP address, the absolute path of a Unix socket, or its abstract name after "@"."""
    port: int | None

    def redirect(self, port: int) -> int:
        """Connect the socket to another port, and return 0 or the error number of that.

        Raises OSError if gong may not use the sockets of other processes, as in many containers.
        """
        libc, status = ctypes.CDLL(None, use_errno=True), Path(f"/proc/{self.thread}/status")
        with ExitStack() as closing:
            pid = int(re.findall(rb"\nTgid:\s*(\d+)", status.read_bytes())[0])
            if (process := libc.syscall(_PIDFD_OPEN, pid, 0)) < 0:
                raise OSError(ctypes.get_errno(), "pidfd_open failed")
            closing.callback(os.close, process)
            if (copy := libc.syscall(_PIDFD_GETFD, process, self.descriptor, 0)) < 0:
                raise OSError(ctypes.get_errno(), "pidfd_getfd failed")
            closing.callback(os.close, copy)
            address = self.raw[:2] + port.to_bytes(2) + self.raw[4:]
            return ctypes.get_errno() if libc.connect(copy, address, len(address)) else 0


class Policy(Protocol):
    """Decides about connections. A server is known by the name of its log."""

    keeps_privileges: bool
    """Whether to leave a server unwatched if setuid programs would otherwise not work in it."""

    async def decide(self, name: str, attempt: Attempt) -> int | None:
        """Return 0 or an error number as the result of the call, or None to let it proceed."""

    def note_unwatched(self, why: str) -> None:
        """Note that some connections of a server proceed without a decision."""


def interception_prefix(log: Path) -> tuple[str, ...]:
    """Return what must precede the command of the server with this log. It is often empty."""
    return _prefixes.get(log, ())


async def intercept(
    logs: Collection[Path], policy: Policy, task_status: trio.TaskStatus[None]
) -> None:
    """Serve the servers with these logs until cancelled. After that, they cannot connect at all."""
    program = sys.executable, "-I", "-S", str(Path(__file__).with_name("connect_filter.py"))
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
        listener.bind("")
        listener.listen()
        address = listener.getsockname()[1:].decode()
        privileges = "keep" if policy.keeps_privileges else "drop"
        _prefixes.update({log: (*program, address, log.stem, privileges) for log in logs})
        try:
            async with trio.open_nursery() as servers:
                task_status.started()
                while True:
                    await trio.lowlevel.wait_readable(listener)
                    servers.start_soon(_serve, listener.accept()[0], policy)
        finally:
            for log in logs:
                del _prefixes[log]


async def _serve(server: socket.socket, policy: Policy) -> None:
    """Serve the processes of one launch, until the last one has ended."""
    with server:
        credentials = server.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
        if struct.unpack("3I", credentials)[1] != os.geteuid():  # anyone can reach an abstract name
            return
        await trio.lowlevel.wait_readable(server)
        message, descriptors, _, _ = socket.recv_fds(server, 4096, 1)
    name, _, problem = message.decode(errors="replace").partition("\n")
    if problem:
        policy.note_unwatched(problem)
    for calls in descriptors:
        os.set_inheritable(calls, False)
        (state := select.poll()).register(calls, select.POLLIN)
        try:
            while (events := dict(state.poll(0)).get(calls, 0)) != select.POLLHUP:
                if events & select.POLLIN:
                    await _answer(calls, name, policy)
                await trio.lowlevel.wait_readable(calls)
        finally:
            os.close(calls)


async def _answer(calls: int, name: str, policy: Policy) -> None:
    try:
        number, *call = _NOTIFICATION.unpack(ioctl(calls, _RECEIVE, bytes(_NOTIFICATION.size)))
    except FileNotFoundError, InterruptedError:  # a signal has ended the call, or this wait
        return
    try:
        attempt = _read_attempt(*call)
    except PermissionError:
        policy.note_unwatched(f"it may not read the memory of {name}")
        attempt = None
    except (
        OSError,
        OverflowError,
    ):  # the thread has ended, or the kernel will refuse the arguments
        attempt = None
    error = None if attempt is None else await policy.decide(name, attempt)
    with suppress(FileNotFoundError):  # the thread was killed in the meantime
        ioctl(calls, _RESPOND, _RESPONSE.pack(number, -(error or 0), error is None))


def _read_attempt(thread: int, descriptor: int, place: int, size: int) -> Attempt | None:
    with Path(f"/proc/{thread}/mem").open("rb", buffering=0) as memory:
        raw = os.pread(memory.fileno(), min(size, _ADDRESS_BYTES_MAX), place)
    family, whole = int.from_bytes(raw[:2], sys.byteorder), raw.ljust(_ADDRESS_BYTES_MAX, b"\0")
    if family == socket.AF_UNIX:
        name = raw[2:].partition(b"\0")[0] if whole[2] else raw[2:].replace(b"\0", b"@")
        return Attempt(thread, descriptor, raw, full_name(thread, os.fsdecode(name)), None)
    protocol = os.getxattr(f"/proc/{thread}/fd/{descriptor}", "system.sockprotoname")
    if family not in {socket.AF_INET, socket.AF_INET6} or b"TCP" not in protocol:
        return None
    host = socket.inet_ntoa(whole[4:8])
    if family == socket.AF_INET6:
        address = IPv6Address(whole[8:24])
        host = str(address.ipv4_mapped or address)
    return Attempt(thread, descriptor, raw, host, int.from_bytes(whole[2:4]))
